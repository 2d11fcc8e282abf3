//! What the tests run against: a development cluster of their own, or a namespace of a real control plane.
//!
//! `BARBLESS_TARGET=real` chooses the real one. Without it the tests run on development clusters, and `targets` runs them
//! again on the other. So a test that takes its cluster from here runs on both.
//!
//! A real server is asked through a [`Relay`], which gives it the journal and the faults of the development cluster.
//!
//! With `BARBLESS_FAULTS=7` and a chosen target (`devcluster` or `real`) there are faults of seed 7 between the program and
//! the API: requests are delayed, refused and cut off, and answers are lost. What a test asks for itself comes through. At the end of a test every write that was not
//! heard of must have been made once.

pub(crate) mod deletions;

use std::cell::RefCell;
use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, Weak};

use axum::http::StatusCode;
use axum::response::IntoResponse as _;
use barbless_devcluster::{Config, DevCluster, Fault, FaultInjector, FaultRates, Relay, Request};

use super::envtest::{self, Alone, ControlPlane};

/// The variable that chooses the target.
pub(crate) const TARGET: &str = "BARBLESS_TARGET";
/// The variable with the seed of the faults.
pub(crate) const FAULTS: &str = "BARBLESS_FAULTS";
/// Names the log of a pass, to which its scenarios append lines. Such a process ends when its input does, so that it does
/// not outlive the runner.
pub(crate) const LOG: &str = "BARBLESS_PASS_LOG";
/// Prefix of the log line of a test that has started a target.
pub(crate) const BEGAN: &str = "began ";
/// Prefix of the log line of a test whose target was dropped, and checked for repeated writes.
pub(crate) const ENDED: &str = "ended ";
/// Prefix of the log line of a write that was made twice.
pub(crate) const TWICE: &str = "twice ";
/// A real server takes at most 3 MiB.
const BODY_BYTES_MAX: usize = 4 << 20;

/// The API that a test runs against. Cheap to clone; what is made for the test goes with the last clone.
#[derive(Clone)]
pub(crate) struct TestCluster {
    scenario: Arc<Scenario>,
}

/// Filled by [`TestCluster::alone`].
type AloneSlot = Arc<Mutex<Option<Alone>>>;

enum Front {
    Dev(DevCluster),
    Real(Relay),
}

impl TestCluster {
    /// A place of its own for a test. The configuration is for a development cluster; a real one is as it is.
    pub(crate) async fn start(config: Config) -> Self {
        let name = std::thread::current().name().unwrap_or("?").to_owned();
        end_with_the_runner();
        super::diagnostics::capture_log();
        let alone = AloneSlot::default();

        if std::env::var(TARGET).is_ok_and(|it| it == "real") {
            let plane = envtest::control_plane().await;
            let namespace = plane.make_namespace().await;
            let front = Front::Real(relay(&plane.config(), Arc::clone(&alone)));
            return Self { scenario: Scenario::begin(name, front, namespace, Some(plane), alone) };
        }
        let front = Front::Dev(DevCluster::start(config).await.unwrap());
        Self { scenario: Scenario::begin(name, front, "default".to_owned(), None, alone) }
    }

    /// Whether this is a real control plane.
    pub(crate) fn is_real(&self) -> bool {
        matches!(self.scenario.front, Front::Real(_))
    }

    /// The namespace of the test.
    pub(crate) fn namespace(&self) -> &str {
        &self.scenario.namespace
    }

    /// Waits until no other test of a real control plane has objects that are in no namespace, since their names are the
    /// same in all tests. What such objects this one makes goes with it.
    pub(crate) async fn alone(&self) {
        let is_alone = self.scenario.alone.lock().unwrap().is_some();
        if let Some(plane) = self.scenario.plane.filter(|_| !is_alone) {
            let alone = plane.alone().await;
            *self.scenario.alone.lock().unwrap() = Some(alone);
        }
    }

    /// The API as a tower service.
    pub(crate) fn router(&self) -> axum::Router {
        match &self.scenario.front {
            Front::Dev(devcluster) => match log() {
                Some(log) => deletions::record(devcluster.router(), self.scenario.name.clone(), log, self.has_faults()),
                None => devcluster.router(),
            },
            Front::Real(relay) => relay.router(),
        }
    }

    /// An API as the program sees it: through the fault injector, if there is one.
    pub(crate) fn seen_by_the_program(&self, router: axum::Router) -> axum::Router {
        match &self.scenario.injector {
            Some(injector) => injector.over(router),
            None => router,
        }
    }

    /// Says that the program was killed: the next one runs Helm hooks again, whatever became of their last answers.
    pub(crate) fn program_died(&self) {
        self.scenario.injector.iter().for_each(FaultInjector::client_died);
    }

    /// Whether faults are injected.
    pub(crate) fn has_faults(&self) -> bool {
        self.scenario.injector.is_some()
    }

    /// A client whose namespace is that of the test.
    pub(crate) fn client(&self) -> kube::Client {
        barbless_engine::setup::client_by(deletions::observed(self.router()), self.namespace())
    }

    /// What was asked, oldest first. What was answered and not heard is left out: it was asked again.
    pub(crate) fn journal(&self) -> Vec<Request> {
        let mut journal = match &self.scenario.front {
            Front::Dev(devcluster) => devcluster.journal(),
            Front::Real(relay) => relay.journal(),
        };
        journal.retain(|request| !request.lost);
        journal
    }

    /// What was asked that meant to change something.
    pub(crate) fn writes(&self) -> Vec<Request> {
        self.journal().into_iter().filter(Request::is_write).collect()
    }

    /// Forgets what was asked.
    pub(crate) fn clear_journal(&self) {
        match &self.scenario.front {
            Front::Dev(devcluster) => devcluster.clear_journal(),
            Front::Real(relay) => relay.clear_journal(),
        }
    }

    /// Makes something go wrong.
    pub(crate) fn inject(&self, fault: Fault) {
        match &self.scenario.front {
            Front::Dev(devcluster) => devcluster.inject(fault),
            Front::Real(relay) => relay.inject(fault),
        }
    }

    /// Nothing goes wrong any more.
    pub(crate) fn heal(&self) {
        match &self.scenario.front {
            Front::Dev(devcluster) => devcluster.heal(),
            Front::Real(relay) => relay.heal(),
        }
    }
}

thread_local! {
    /// The scenarios of the test that runs on this thread.
    static SCENARIOS: RefCell<Vec<Weak<Scenario>>> = const { RefCell::new(Vec::new()) };
}

/// A client for each cluster of the current test, with the test's namespace if other tests share that cluster.
pub(super) fn clients_of_this_test() -> Vec<(kube::Client, Option<String>)> {
    SCENARIOS.with_borrow(|all| {
        let clusters = all.iter().filter_map(Weak::upgrade).map(|scenario| TestCluster { scenario });
        clusters.map(|it| (it.client(), it.is_real().then(|| it.namespace().to_owned()))).collect()
    })
}

/// Whether a request may create an object that the end of another test would delete.
fn writes_swept_object(request: &axum::http::request::Parts, body: &[u8]) -> bool {
    if request.uri.query().is_some_and(|it| it.contains("dryRun")) {
        return false;
    }
    let path = request.uri.path();
    match request.method.as_str() {
        "PATCH" => path.rsplit_once('/').is_some_and(|(collection, name)| envtest::is_swept(collection, name)),
        "POST" => {
            let object: serde_json::Value = serde_json::from_slice(body).unwrap_or_default();
            envtest::is_swept(path, object["metadata"]["name"].as_str().unwrap_or_default())
        }
        _ => false,
    }
}

/// The way to a server, for the runtime that this is called in.
fn relay(config: &kube::Config, alone: AloneSlot) -> Relay {
    let client = barbless_engine::setup::client(config).unwrap();
    Relay::new(move |request| {
        let client = client.clone();
        let is_alone = alone.lock().unwrap().is_some();

        Box::pin(async move {
            let (parts, body) = request.into_parts();
            let Ok(bytes) = axum::body::to_bytes(body, BODY_BYTES_MAX).await else {
                return StatusCode::PAYLOAD_TOO_LARGE.into_response();
            };
            if !is_alone && writes_swept_object(&parts, &bytes) {
                let message = "another test can delete this object: call TestCluster::alone first";
                return (StatusCode::BAD_REQUEST, message).into_response();
            }
            let request = axum::http::Request::from_parts(parts, kube::client::Body::from(bytes));
            match client.send(request).await {
                Ok(mut response) => {
                    // The body is decoded already. Served on a port, it gets a framing of its own.
                    response.headers_mut().remove(axum::http::header::TRANSFER_ENCODING);
                    response.map(axum::body::Body::new)
                }
                Err(error) => (StatusCode::BAD_GATEWAY, error.to_string()).into_response(),
            }
        })
    })
}

/// A test that has a target. A test may have several, one after the other.
struct Scenario {
    name: String,
    front: Front,
    namespace: String,
    plane: Option<&'static ControlPlane>,
    alone: AloneSlot,
    injector: Option<FaultInjector>,
}

fn log() -> Option<PathBuf> {
    std::env::var_os(LOG).map(PathBuf::from)
}

/// Appends a line to the log of a pass, in one write.
fn append(log: &Path, line: &str) {
    std::fs::File::options().append(true).open(log).unwrap().write_all(format!("{line}\n").as_bytes()).unwrap();
}

impl Scenario {
    fn begin(
        name: String,
        front: Front,
        namespace: String,
        plane: Option<&'static ControlPlane>,
        alone: AloneSlot,
    ) -> Arc<Self> {
        if let Some(log) = log() {
            append(&log, &format!("{BEGAN}{name}"));
        }
        let is_chosen = std::env::var_os(TARGET).is_some();
        let injector =
            seed().filter(|_| is_chosen).map(|seed| FaultInjector::new(seed ^ number_of(&name), FaultRates::default()));
        let scenario = Arc::new(Self { name, front, namespace, plane, alone, injector });
        SCENARIOS.with_borrow_mut(|all| all.push(Arc::downgrade(&scenario)));
        scenario
    }
}

impl Drop for Scenario {
    fn drop(&mut self) {
        if let (Some(injector), Some(seed)) = (&self.injector, seed()) {
            // Not a panic: this may be dropped on a thread whose panic the harness does not see.
            for write in injector.made_twice() {
                let line = format!("{TWICE}{} (seed {seed}): {write}", self.name);
                match log() {
                    Some(log) => append(&log, &line),
                    None => drop(writeln!(std::io::stderr(), "{line}")),
                }
            }
            if std::thread::panicking() {
                let struck = injector.struck().iter().map(|struck| format!("  {struck}\n")).collect::<String>();
                let said = format!("{FAULTS}={seed} went before, with these faults:\n{struck}");
                let _ = std::io::Write::write_all(&mut std::io::stderr(), said.as_bytes());
            }
        }
        if let Some(log) = log() {
            append(&log, &format!("{ENDED}{}", self.name));
        }
        if let Some(plane) = self.plane {
            let alone = self.alone.lock().unwrap_or_else(std::sync::PoisonError::into_inner).take();
            plane.drop_namespace(self.namespace.clone(), alone);
        }
    }
}

/// The seed of the faults, if one is given.
pub(crate) fn seed() -> Option<u64> {
    let seed = std::env::var(FAULTS).ok()?;
    Some(seed.parse().unwrap_or_else(|_| panic!("{FAULTS} is no number: {seed:?}")))
}

/// A number for a test, so that each has its own faults, which are the same when it runs alone.
fn number_of(name: &str) -> u64 {
    name.bytes().fold(0xCBF2_9CE4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01B3))
}

/// Ends this process when its input ends, if it is a pass of the runner.
fn end_with_the_runner() {
    static WATCHING: std::sync::Once = std::sync::Once::new();
    if log().is_none() {
        return;
    }
    WATCHING.call_once(|| {
        std::thread::spawn(|| {
            let mut byte = [0];
            while std::io::stdin().read(&mut byte).is_ok_and(|count| count > 0) {}
            std::process::exit(1);
        });
    });
}
