//! The objects of one commit arrive and go in any order. See `docs/guides/gitops.md`.

use barbless_cluster::{WatchEvent, WatchSpec, crd};
use barbless_package::identity::ObjectRef;
use futures::StreamExt as _;
use tokio::time::{Duration, Instant};

use super::*;
use crate::charts::standalone::run;
use crate::support::chart_server::{ChartServer, archive_with, entry, index};

const FAREWELL: &str = "{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Release.Name }}-farewell', annotations: {helm.sh/hook: pre-delete}}}";
/// The position of the Application among the objects.
const APPLICATION: usize = 2;

struct GitFixture {
    env: OperatorEnv,
    server: ChartServer,
    _tasks: [AbortOnDropHandle<()>; 2],
}

impl GitFixture {
    async fn start() -> Self {
        let server = ChartServer::start(|_, _| None).await;
        let entries = ["1.0.0", "2.0.0", "3.0.0"].map(|version| {
            let archive = archive_with(version, "default", FAREWELL);
            server.put(&format!("/{version}.tgz"), archive.clone());
            entry(version, &format!("{version}.tgz"), &archive)
        });
        server.put("/index.yaml", index(&entries));
        let env = OperatorEnv::new().await;
        env.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true}]));
        Self { _tasks: [env.serve(env.api.router()).await, scanner(&env).await], env, server }
    }

    /// The generated repository, approval and Application.
    async fn generate(&self, name: &str) -> Vec<Value> {
        let line = format!("install {name} web --repo http://{} --version 1.0.0 -o json", self.server.host);
        let printed = run(&self.env, &line, 0).await;
        let list: Value = serde_json::Deserializer::from_str(&printed).into_iter().next().unwrap().unwrap();
        list["items"].as_array().unwrap().clone()
    }

    async fn apply(&self, object: &Value) -> Value {
        self.env.cluster.apply_object("git", self.env.api.namespace(), object).await.unwrap()
    }

    async fn wait(&self, object: &Value, holds: impl Fn(&Value) -> bool) {
        let target = ObjectRef::of(object).unwrap();
        eventually(&target.to_string(), async || {
            let live = self.env.cluster.get(&target).await.unwrap().unwrap_or_default();
            holds(&live).then_some(()).ok_or_else(|| live.to_string())
        })
        .await;
    }

    /// The operator gets to react to each object before the next one comes or goes.
    async fn play(&self, order: [usize; 4]) {
        let env = &self.env;
        let name = &format!("a{}", order.map(|it| it.to_string()).concat());
        let mut objects = self.generate(name).await;
        objects[APPLICATION]["spec"]["settingsFrom"] = json!([{"kind": "ConfigMap", "name": name}]);
        objects.push(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"values.yaml": "word: given"}}));
        let reasons = ["RepositoryNotFound", "AwaitingApproval", "", "SettingsSourceNotFound"];
        let awaits = |it: &Value, absent: &[usize]| {
            absent.iter().any(|index| it["status"].to_string().contains(reasons[*index]))
        };

        let arrival = async {
            for (step, index) in order.into_iter().enumerate() {
                objects[index] = self.apply(&objects[index]).await;
                let absent = &order[step + 1..];
                if !absent.is_empty() && !absent.contains(&APPLICATION) {
                    env.wait_for_application(name, "waiting", |it| awaits(it, absent)).await;
                }
            }
            env.ready(name).await;
        };
        tokio::select! {
        () = arrival => {}
        status = self.early_failure(name) => panic!("{name}: {status}"),
        }
        assert_eq!(env.config_map(&format!("{name}-config")).await["data"]["word"], "given");
        assert_eq!(env.cluster.release_history(&env.id(name)).await.unwrap().len(), 1);

        self.wait(&objects[0], |it| it["metadata"]["finalizers"].is_array()).await;
        for (step, index) in order.into_iter().enumerate() {
            env.cluster.delete_for_user(&objects[index]).await.unwrap();
            if index != 0 && !order[..=step].contains(&APPLICATION) {
                env.wait_for_application(name, "stopped", |it| awaits(it, &order[..=step])).await;
            }
        }
        for object in &objects {
            self.wait(object, Value::is_null).await;
        }
        assert!(env.config_map(&format!("{name}-config")).await.is_null());
        assert!(env.config_map(&format!("{name}-farewell")).await.is_object(), "{name} has run no delete hook");
    }

    /// The first `Stalled` status, unless the machine is so slow that it is due.
    async fn early_failure(&self, name: &str) -> Value {
        let begun = Instant::now();
        let all = WatchSpec::all(crd::gvk("Application"), Some(self.env.api.namespace().to_owned()));
        let mut events = self.env.cluster.watch(WatchSpec { names: vec![name.to_owned()], ..all }).boxed();
        loop {
            if let Some(WatchEvent::Applied(it)) = events.next().await
                && condition(&it, "Stalled").starts_with("True")
                && begun.elapsed() < Duration::from_secs(30)
            {
                return it["status"].clone();
            }
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "sweeps: tries every order"]
async fn every_order_has_the_same_result() {
    let git = GitFixture::start().await;
    let operator = git.env.operator(&[]).await;
    let tuples = (0..256).map(|number| [0, 2, 4, 6].map(|shift| (number >> shift) % 4));
    let orders = Vec::from_iter(tuples.filter(|order: &[usize; 4]| (0..4).all(|it| order.contains(&it))));
    assert_eq!(orders.len(), 24);
    futures::stream::iter(orders).for_each_concurrent(8, |order| Box::pin(git.play(order))).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_edits_one_line_and_only_a_recent_approval_serves_the_deletion() {
    let git = GitFixture::start().await;
    let env = &git.env;
    let operator = env.operator(&[]).await;
    let mut objects = git.generate("a").await;
    for object in &mut objects {
        *object = git.apply(object).await;
    }
    env.ready("a").await;
    env.change("a", json!({"packageVersion": "2.0.0"})).await;
    super::updates::runs(env, "2.0.0").await;
    let version = format!("{}-web-v2.0.0", objects[0]["metadata"]["name"].as_str().unwrap());
    wait_for_catalog_object(env, Kind::Version, &version, |it| it["status"]["bundle"]["digest"].is_string()).await;
    assert!(!git.server.requests().concat().contains("3.0.0.tgz"));

    env.cluster.delete_for_user(&objects[1]).await.unwrap();
    env.wait_for_application("a", "revoked", |it| it["status"]["approvalRevokedTime"].is_string()).await;
    operator.stop().await;
    env.cluster.write_revocation(&env.id("a"), Some("2020-01-01T00:00:00Z".to_owned())).await.unwrap();
    env.cluster.delete_application(&env.id("a")).await.unwrap();
    let operator = env.operator(&[]).await;
    env.stalled("a", "DeletionFailed").await;
    assert!(env.config_map("a-farewell").await.is_null());

    operator.stop().await;
    env.cluster.write_revocation(&env.id("a"), Some(jiff::Timestamp::now().to_string())).await.unwrap();
    let operator = env.operator(&[]).await;
    env.cluster.delete_for_user(&objects[0]).await.unwrap();
    git.wait(&objects[0], Value::is_null).await;
    assert!(env.config_map("a-farewell").await.is_object());
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approval_that_is_not_from_git_is_revoked_at_once() {
    let git = GitFixture::start().await;
    let env = &git.env;
    let operator = env.operator(&[]).await;
    let mut objects = git.generate("a").await;
    objects[1]["metadata"].as_object_mut().unwrap().remove("annotations").unwrap();
    for object in &mut objects {
        *object = git.apply(object).await;
    }
    env.ready("a").await;

    env.cluster.delete_for_user(&objects[1]).await.unwrap();
    env.wait_for_application("a", "stopped", |it| it["status"].to_string().contains("AwaitingApproval")).await;
    env.cluster.delete_application(&env.id("a")).await.unwrap();
    env.stalled("a", "DeletionFailed").await;
    assert!(env.config_map("a-farewell").await.is_null());

    env.cluster
        .annotate_application(&env.id("a"), barbless_package::request::SKIP_DELETE_HOOKS, Some("true"))
        .await
        .unwrap();
    env.cluster.delete_for_user(&objects[0]).await.unwrap();
    git.wait(&objects[0], Value::is_null).await;
    operator.stop().await;
}
