//! Three processes are killed, paused and given other shard counts, while every write is checked against the Leases.

use std::collections::{BTreeMap, BTreeSet};

use axum::extract::{Request, State};
use axum::middleware::{Next, from_fn_with_state};
use axum::response::Response;
use barbless_package::replicas::shard::COUNT_ANNOTATION;
use rustix::process::{Pid, Signal, kill_process};
use tokio::process::Child;
use tokio::sync::Mutex;

use super::*;

/// One replica's hold on one Lease.
#[derive(Debug, Clone, PartialEq)]
struct Tenure {
    holder: String,
    /// Absent for a leader that has shards.
    shard: Option<Shard>,
    acquired: Value,
}

#[derive(Default)]
struct WriteLog {
    leases: BTreeMap<String, Tenure>,
    /// The tenure under which each namespace was last written.
    writers: BTreeMap<String, Tenure>,
    violations: Vec<String>,
}

impl WriteLog {
    fn lease_written(&mut self, lease: &Value) {
        let name = lease["metadata"]["name"].as_str().unwrap();
        let count = lease["metadata"]["annotations"][COUNT_ANNOTATION].as_str().map_or(1, |it| it.parse().unwrap());
        let shard = Shard::index_of(name).map(|index| Shard { index, count }).or((count == 1).then_some(Shard::ALL));
        self.leases.remove(name);
        if let Some(holder) = lease["spec"]["holderIdentity"].as_str().filter(|it| !it.is_empty()) {
            let tenure = Tenure { holder: holder.to_owned(), shard, acquired: lease["spec"]["acquireTime"].clone() };
            self.leases.insert(name.to_owned(), tenure);
        }
    }

    fn object_written(&mut self, writer: &str, namespace: &str, path: &str) {
        let covers = |it: &&Tenure| it.holder == writer && it.shard.is_some_and(|shard| shard.contains(namespace));
        let Some(tenure) = self.leases.values().find(covers) else {
            return self.violations.push(format!("{writer} wrote {path} without a Lease"));
        };
        let before = self.writers.insert(namespace.to_owned(), tenure.clone());
        if let Some(other) = before.filter(|it| it.holder != writer && self.leases.values().any(|held| held == it)) {
            self.violations.push(format!("{writer} wrote {path} beside {other:?}"));
        }
    }
}

/// Between one process and the API: its name, the namespace of the test, and the log of all processes.
type Observer = (String, String, Arc<Mutex<WriteLog>>);

async fn observe(State((replica, own, log)): State<Observer>, mut request: Request, next: Next) -> Response {
    let path = request.uri().path().to_owned();
    if request.method() == "GET" {
        // Other tests share a real control plane.
        if path == "/apis/deckhouse.io/v1alpha1/applications" {
            let query = request.uri().query().unwrap_or_default();
            *request.uri_mut() = format!("{path}?labelSelector=test%3D{own}&{query}").parse().unwrap();
        }
        if path == "/apis/coordination.k8s.io/v1/leases" {
            let query = request.uri().query().unwrap_or_default();
            *request.uri_mut() =
                format!("/apis/coordination.k8s.io/v1/namespaces/{own}/leases?{query}").parse().unwrap();
        }
        return next.run(request).await;
    }
    if path.contains("/leases") {
        // A claim to all namespaces would refuse the operators of the other tests.
        let (mut parts, body) = request.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap_or_default();
        let body = String::from_utf8_lossy(&body).replace(r#""*""#, &format!(r#""{own}-none""#));
        parts.headers.remove("content-length");
        let request = Request::from_parts(parts, body.into());
        let mut log = log.lock().await;
        let (parts, body) = next.run(request).await.into_parts();
        let body = axum::body::to_bytes(body, usize::MAX).await.unwrap();
        if parts.status.is_success() {
            log.lease_written(&serde_json::from_slice(&body).unwrap());
        }
        return Response::from_parts(parts, body.into());
    }
    let namespace = path.split_once("/namespaces/").and_then(|(_, rest)| rest.split('/').next());
    if let Some(namespace) = namespace.filter(|it| *it != own) {
        log.lock().await.object_written(&replica, namespace, &path);
    }
    next.run(request).await
}

/// Plays the kubelet: a process that ends, on a busy machine by losing its Lease, is started again.
struct Replicas<'a> {
    env: &'a OperatorEnv,
    count: u32,
    running: Mutex<BTreeMap<String, Child>>,
    log: Arc<Mutex<WriteLog>>,
    namespaces: Vec<String>,
}

impl Replicas<'_> {
    fn spawn(&self, name: &str) -> Child {
        let flags = [&format!("--shards={}", self.count), &format!("--identity={name}"), "--lease-duration=12s"];
        let mut program = self.env.program();
        program.env("KUBECONFIG", self.env.path(name)).args(self.env.arguments(&flags));
        program.stderr(operator_log(self.env.path(&format!("{name}.log")))).spawn().unwrap()
    }

    async fn start(&self, name: &str) {
        self.running.lock().await.insert(name.to_owned(), self.spawn(name));
    }

    /// The process is not started again.
    async fn signal(&self, name: &str, signal: Signal) -> Child {
        let process = self.running.lock().await.remove(name).unwrap();
        send(&process, signal);
        process
    }

    async fn restart_ended(&self) {
        for (name, process) in self.running.lock().await.iter_mut() {
            if process.try_wait().unwrap().is_some() {
                *process = self.spawn(name);
            }
        }
    }

    /// Changes every application, and waits until that is applied and `writers` replicas have done it.
    async fn work(&self, word: &str, writers: usize) -> BTreeSet<String> {
        eventually(&format!("{writers} replicas to hold {} shards", self.count), async || {
            self.restart_ended().await;
            let (log, running) = (self.log.lock().await, self.running.lock().await);
            let current = log.leases.values().filter(|it| it.shard.is_some_and(|shard| shard.count == self.count));
            let holders = BTreeSet::from_iter(current.map(|it| &it.holder).filter(|it| running.contains_key(*it)));
            if holders.len() == writers { Ok(()) } else { Err(format!("{:?}", log.leases)) }
        })
        .await;
        self.change(word).await;
        eventually(word, async || {
            self.restart_ended().await;
            all_show(self.env, &self.namespaces, &json!(word)).await
        })
        .await;
        let log = self.log.lock().await;
        assert_eq!(log.violations, [] as [String; 0]);
        log.writers.values().map(|it| it.holder.clone()).collect()
    }

    async fn change(&self, word: &str) {
        for namespace in &self.namespaces {
            let id = ApplicationId::new(namespace, "web").unwrap();
            self.env.cluster.patch_application(&id, &json!({"settings": {"word": word}})).await.unwrap();
        }
    }

    /// A write that has passed the fence cannot be stopped by it, so processes are paused between their writes.
    async fn idle(&self) {
        eventually("all applications to be ready", async || {
            let gvk = Gvk::parse("deckhouse.io/v1alpha1", "Application").unwrap();
            let all = self.env.cluster.list(&gvk, None, &format!("test={}", self.env.api.namespace())).await.unwrap();
            let is_ready = |it: &Value| {
                it["status"]["observedGeneration"] == it["metadata"]["generation"]
                    && condition(it, "Ready") == "True/Ready"
                    && !condition(it, "Reconciling").starts_with("True")
            };
            if all.iter().all(is_ready) { Ok(()) } else { Err(json!(all).to_string()) }
        })
        .await;
        tokio::time::sleep(std::time::Duration::from_secs(2)).await;
    }
}

fn send(process: &Child, signal: Signal) {
    kill_process(Pid::from_raw(process.id().unwrap().cast_signed()).unwrap(), signal).unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn no_application_ever_has_two_writers() {
    let env = OperatorEnv::new().await;
    env.api.alone().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let (names, log, mut servers) = (["a", "b", "c"], Arc::<Mutex<WriteLog>>::default(), Vec::new());
    let namespaces = install_in_each_shard(&env, 3).await;
    let mut replicas = Replicas { env: &env, count: 3, running: Mutex::default(), log, namespaces };
    for name in names {
        let observer = (name.to_owned(), env.api.namespace().to_owned(), Arc::clone(&replicas.log));
        servers.push(env.serve(env.api.router().layer(from_fn_with_state(observer, observe))).await);
        std::fs::rename(env.path("kubeconfig"), env.path(name)).unwrap();
        replicas.start(name).await;
    }
    assert_eq!(replicas.work("spread", 3).await.len(), 3);

    replicas.change("in flight").await;
    replicas.signal("a", Signal::KILL).await.wait().await.unwrap();
    assert!(!replicas.work("killed", 2).await.contains("a"));
    replicas.start("a").await;
    replicas.work("returned", 3).await;

    // It wakes up to changes that it has not handled, and still believes in its Lease.
    replicas.idle().await;
    let mut paused = replicas.signal("b", Signal::STOP).await;
    assert!(!replicas.work("paused", 2).await.contains("b"));
    send(&paused, Signal::CONT);
    assert!(!with_timeout("the paused replica to exit", paused.wait()).await.unwrap().success());
    replicas.start("b").await;

    // Rolling updates, with work in flight while the counts differ.
    for count in [2, 1, 3] {
        replicas.count = count;
        for name in names {
            replicas.change(&format!("{count} {name}")).await;
            replicas.signal(name, Signal::TERM).await.wait().await.unwrap();
            replicas.start(name).await;
        }
        replicas.work(&format!("{count} shards"), count as usize).await;
    }
    replicas.idle().await;
    assert_eq!(replicas.log.lock().await.violations, [] as [String; 0]);
}

#[test]
fn the_log_notices_a_second_writer() {
    let lease = |name: &str, holder: &str, count: &str| json!({"metadata": {"name": name, "annotations": {COUNT_ANNOTATION: count}}, "spec": {"holderIdentity": holder}});
    let mut log = WriteLog::default();
    log.lease_written(&lease("barbless", "a", "1"));
    log.lease_written(&lease(&Shard::lease_name(Shard::of("shop", 2).index), "b", "2"));
    ["a", "a", "b", "c"].into_iter().for_each(|writer| log.object_written(writer, "shop", "/x"));
    let starts = Vec::from_iter(log.violations.iter().map(|it| &it[..17]));
    assert_eq!(starts, ["b wrote /x beside", "c wrote /x withou"]);
}
