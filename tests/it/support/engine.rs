//! Applications without an operator: the real reconciler and sandbox in this process, on a [`TestCluster`].

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use barbless_cluster::{ApplicationEvent, ApplicationStatus, Cluster, crd};
use barbless_devcluster::Config;
use barbless_engine::bundle::Bundles;
use barbless_engine::progress::Notices;
use barbless_engine::reconciler::Grants;
use barbless_engine::reconciler::{self, Handle, Instance, Services};
use barbless_engine::run_store::RunLog;
use barbless_lifecycle::event::{Event, Failure};
use barbless_lifecycle::pipeline::App;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::package::PackageSource;
use barbless_package::package::requirement::{Platform, parse_version};
use barbless_package::run::RunRecord;
use barbless_sandbox::Sandbox;
use futures::StreamExt as _;
use futures::future::BoxFuture;
use serde_json::{Value, json};
use tokio::sync::watch;

use super::cluster::deletions;
use super::{PATIENCE, Polling, TestCluster, eventually};

/// Bundles that a test can exchange.
#[derive(Default)]
pub(crate) struct TestBundles(Mutex<Option<PackageSource>>);

impl Bundles for TestBundles {
    fn fetch<'a>(&'a self, _version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        let source = self.0.lock().unwrap().clone();
        Box::pin(async move { Ok(source.expect("a planted bug")) })
    }
}

/// A cluster and a sandbox that applications share.
#[derive(Clone)]
pub(crate) struct TestEngine {
    /// The cluster as a user sees it. The program has `services.cluster`.
    pub(crate) cluster: Cluster,
    pub(crate) services: Arc<Services>,
    /// The API behind the cluster.
    pub(crate) api: TestCluster,
    platform: Arc<watch::Sender<Platform>>,
    /// The newest loop of each application, by name.
    loops: Arc<Mutex<BTreeMap<String, Handle>>>,
}

/// The sandbox of all tests: the cache of compiled components is shared, as between applications.
pub(crate) fn sandbox() -> Sandbox {
    // The same folder as that of the programs that tests start with this `XDG_CACHE_HOME`.
    let cache = Path::new(env!("CARGO_TARGET_TMPDIR")).join("barbless/components");
    barbless_engine::setup::sandbox_with(PathBuf::from(env!("CARGO_BIN_EXE_barbless")), Some(cache)).unwrap()
}

impl TestEngine {
    pub(crate) async fn new() -> Self {
        Self::with_runs(RunLog::in_memory()).await
    }

    /// With records that are kept in a folder, or wherever else.
    pub(crate) async fn with_runs(runs: RunLog) -> Self {
        let api = TestCluster::start(Config::default()).await;
        let cluster = Cluster::new(api.client());
        cluster.establish_crds().await.unwrap();
        // With the client of a slow observer, the engine would be as slow as the test.
        let of_the_program = match api.has_faults() || deletions::has_slow_observer() {
            true => {
                let router = api.seen_by_the_program(api.router());
                Cluster::new(barbless_engine::setup::client_by(router, api.namespace()))
            }
            false => cluster.clone(),
        };
        let (platform, facts) = watch::channel(Platform::default());
        let services = Arc::new(Services {
            library: reconciler::Library::default(),
            health: barbless_engine::health::Assessor::default(),
            cluster: of_the_program,
            sandbox: sandbox(),
            runs,
            notices: Notices::default(),
            metrics: barbless_engine::metrics::Metrics::default(),
            owner: "tests".to_owned(),
            platform: facts,
        });
        Self { cluster, services, api, platform: Arc::new(platform), loops: Arc::default() }
    }

    /// The namespace of all applications.
    pub(crate) fn namespace(&self) -> &str {
        self.api.namespace()
    }

    /// Waits until the cluster has the current status of every application; it is written behind the loop.
    pub(crate) async fn statuses_written(&self) {
        let gist = |status: &Value| {
            ["/observedGeneration", "/currentVersion", "/summary/state", "/tracking", "/health/status"]
                .map(|pointer| status.pointer(pointer).cloned())
        };
        let loops = self.loops.lock().unwrap().clone();
        for (name, handle) in loops {
            let target = ObjectRef { gvk: crd::gvk("Application"), namespace: self.namespace().to_owned(), name };
            eventually(&format!("the status of {target}"), async || {
                let Some(stored) = self.cluster.get(&target).await.unwrap() else { return Ok(()) };
                let current = json!(ApplicationStatus::from(&handle.state().status()));
                let (stored, current) = (gist(&stored["status"]), gist(&current));
                if stored == current { Ok(()) } else { Err(format!("{stored:?} is not {current:?}")) }
            })
            .await;
        }
    }

    /// The cluster is of this version from now on.
    pub(crate) fn kubernetes(&self, version: &str) {
        let kubernetes_version = Some(parse_version(version).unwrap());
        self.platform.send_modify(|platform| platform.kubernetes_version = kubernetes_version);
    }

    /// Installs a package as an application.
    pub(crate) async fn install(&self, name: &str, source: PackageSource, settings: Value) -> TestApplication {
        self.install_with(name, source, settings, Grants::AsAsked).await
    }

    pub(crate) async fn install_with(
        &self,
        name: &str,
        source: PackageSource,
        settings: Value,
        grants: Grants,
    ) -> TestApplication {
        let id = ApplicationId::new(self.namespace(), name).unwrap();
        let bundles = Arc::new(TestBundles(Mutex::new(Some(source))));
        let running = self.begin(&id, &bundles, grants);
        self.cluster.create_application(&id, "a-package", "1.0.0", &settings).await.unwrap();
        running
    }

    /// Begins the loop of an application, as a process that starts does.
    pub(crate) fn begin(&self, id: &ApplicationId, bundles: &Arc<TestBundles>, grants: Grants) -> TestApplication {
        let instance = Instance::new(id.clone(), Arc::clone(bundles) as Arc<dyn Bundles>, grants);
        let handle = reconciler::start(Arc::clone(&self.services), instance);
        self.loops.lock().unwrap().insert(id.name().to_owned(), handle.clone());
        let (cluster, seen, id) = (self.services.cluster.clone(), handle.clone(), id.clone());
        let own = id.clone();
        let observer = tokio::spawn(async move {
            let events = cluster.watch_applications(Some(own.namespace().to_owned()));
            let mut events = std::pin::pin!(events);
            while let Some(event) = events.next().await {
                let applications = match event {
                    ApplicationEvent::Applied(seen) => vec![*seen],
                    ApplicationEvent::Synced { applications, .. } => applications,
                    _ => continue,
                };
                for one in applications.into_iter().filter(|one| one.id == own) {
                    let mut input = one.input();
                    if one.is_deleting() {
                        input.observed.retention = retention(&cluster, &one).await;
                    } else {
                        cluster.ensure_finalizer(&own).await.unwrap();
                    }
                    seen.send(barbless_lifecycle::event::Event::Input(Box::new(input))).await;
                }
            }
        });
        TestApplication { engine: self.clone(), id, handle, bundles: Arc::clone(bundles), observer }
    }
}

/// Why a deletion keeps the release. Like the operator, it asks until the API server answers.
async fn retention(
    cluster: &barbless_cluster::Cluster,
    seen: &barbless_cluster::SeenApplication,
) -> Option<barbless_release::application::Retention> {
    loop {
        match Box::pin(cluster.retention(seen)).await {
            Ok(retention) => return retention,
            Err(_) => tokio::time::sleep(std::time::Duration::from_millis(50)).await,
        }
    }
}

/// An application that runs.
pub(crate) struct TestApplication {
    pub(crate) engine: TestEngine,
    pub(crate) id: ApplicationId,
    pub(crate) handle: Handle,
    pub(crate) bundles: Arc<TestBundles>,
    observer: tokio::task::JoinHandle<()>,
}

impl Drop for TestApplication {
    fn drop(&mut self) {
        self.observer.abort();
    }
}

impl TestApplication {
    /// Waits until its state is as wanted.
    pub(crate) async fn wait(&self, what: &str, holds: impl FnMut(&App) -> bool) -> Arc<App> {
        match tokio::time::timeout(PATIENCE, self.handle.wait_for(holds)).await {
            Ok(Some(app)) => app,
            Ok(None) => panic!("{} is gone before: {what}", self.id),
            Err(_) => panic!("{} is not {what}: {:#?}", self.id, self.handle.state().status()),
        }
    }

    /// Waits until it is installed and at rest.
    pub(crate) async fn ready(&self) -> Arc<App> {
        self.wait("ready", |app| app.is_idle() && app.status().summary.state == "Ready").await
    }

    /// Waits for a failure and says its reason and message.
    pub(crate) async fn failure(&self) -> Failure {
        let failed = |app: &App| {
            let lifecycle = app.lifecycle().head().and_then(|head| head.failure.clone());
            let hook = app.hook_queues().values().find_map(|queue| queue.head()?.failure.clone());
            lifecycle.or(hook)
        };
        let app = self.wait("failed", |app| failed(app).is_some()).await;
        failed(&app).unwrap()
    }

    /// Runs a hook of a schedule now and gives its record.
    pub(crate) async fn run(&self, hook: &str) -> Arc<RunRecord> {
        let before = self.records().len();
        self.handle.send(Event::ScheduleDue { hook: hook.to_owned(), schedule: "schedule".to_owned() }).await;
        let polling = Polling::every_millis(10).timeout(Duration::from_secs(300));
        let new_record = async || {
            let record = self.records().into_iter().skip(before).find(|record| record.hook == hook);
            record.ok_or_else(|| "it has not run".to_owned())
        };
        polling.eventually(&format!("hook '{hook}'"), new_record).await
    }

    pub(crate) fn records(&self) -> Vec<Arc<RunRecord>> {
        self.engine.services.runs.of(&self.id.to_string())
    }

    pub(crate) async fn object(&self, api_version: &str, kind: &str, name: &str) -> Option<Value> {
        let gvk = Gvk::parse(api_version, kind).unwrap();
        let target = ObjectRef { gvk, namespace: self.id.namespace().to_owned(), name: name.to_owned() };
        self.engine.cluster.get(&target).await.unwrap()
    }

    pub(crate) async fn change(&self, settings: Value) {
        self.engine.cluster.change_settings(&self.id, &settings).await.unwrap();
    }

    pub(crate) async fn delete(&self) {
        self.engine.cluster.delete_application(&self.id).await.unwrap();
        self.wait("gone", App::is_finished).await;
    }

    /// Replaces the package that the next fetch returns.
    pub(crate) fn set_package(&self, source: PackageSource) {
        *self.bundles.0.lock().unwrap() = Some(source);
    }

    /// Makes each fetch panic until [`Self::set_package`] is called.
    pub(crate) fn panic_on_fetch(&self) {
        *self.bundles.0.lock().unwrap() = None;
    }

    pub(crate) async fn names(&self, api_version: &str, kind: &str) -> Vec<String> {
        let gvk = Gvk::parse(api_version, kind).unwrap();
        let objects = self.engine.cluster.list(&gvk, Some(self.id.namespace()), "").await.unwrap();
        objects.iter().map(|object| object["metadata"]["name"].as_str().unwrap_or_default().to_owned()).collect()
    }
}

/// Stops a loop, and waits until it writes no more.
pub(crate) async fn stop(handle: &Handle) {
    handle.stop();
    tokio::time::timeout(PATIENCE, handle.ended()).await.expect("a stopped loop ends");
}
