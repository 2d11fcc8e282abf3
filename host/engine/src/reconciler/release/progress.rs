//! The options of an operation on a release, and the reports of its progress.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Change, Progress, ReleaseOptions};
use barbless_health::readiness;
use barbless_lifecycle::event::Event;
use barbless_package::grant::{self, Grant, Request, Scope};
use barbless_package::identity::ObjectRef;
use barbless_release::release::Readiness;
use barbless_release::release::tracking::Tracking;
use serde_json::Value;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::CancellationToken;

use super::Release;
use crate::reconciler::environment::Environment;

/// Field manager of everything that is rendered.
pub(crate) const MANAGER: &str = "barbless";
/// Progress that nobody has read yet; what does not fit is dropped, the result has everything.
const PROGRESS: usize = 256;

/// How an operation is carried out, and what ends when all that it told has been passed on: once nobody has the options
/// any more.
pub(crate) fn reporting_options(
    release: &Release,
    deadline: Duration,
    token: &CancellationToken,
) -> (ReleaseOptions, impl Future<Output = ()> + use<>) {
    let (progress, happens) = mpsc::channel(PROGRESS);
    let (tracking, how_far) = watch::channel(Tracking::default());
    let told = tokio::spawn(tell(Arc::clone(&release.env), happens));
    let tracked = tokio::spawn(track(Arc::clone(&release.env), how_far));
    let options = ReleaseOptions {
        manager: MANAGER.to_owned(),
        ready: Arc::new(readiness_of),
        may_see: Arc::new(may_see(release)),
        rules: Vec::new(),
        deadline,
        cancel: token.clone(),
        progress,
        tracking,
    };
    let passed_on = async move {
        // A panic in one of them loses lines, and no result.
        let _ = tokio::join!(told, tracked);
    };
    (options, passed_on)
}

/// Passes on how far an operation is. What is not read in time gives way to what is newer; the last is always read.
async fn track(env: Arc<Environment>, mut how_far: watch::Receiver<Tracking>) {
    while how_far.changed().await.is_ok() {
        let tracking = how_far.borrow_and_update().clone();
        let _ = env.events.send(Event::Tracking(tracking)).await;
    }
}

async fn tell(env: Arc<Environment>, mut progress: mpsc::Receiver<Progress>) {
    // What is as it was, and what became ready without anybody waiting for it, is no news.
    let mut waiting = BTreeSet::new();
    while let Some(step) = progress.recv().await {
        if let Some(warning) = step.warning() {
            Box::pin(env.warn_user(warning)).await;
            continue;
        }
        let news = match &step {
            Progress::Applied { change, .. } => *change != Change::Unchanged,
            Progress::Waiting { target, .. } => {
                waiting.insert(target.clone());
                true
            }
            Progress::Ready { target } => waiting.remove(target),
            _ => true,
        };
        if news {
            env.progress(step.to_string());
        }
    }
}

/// A package may wait for what its grant lets it see; it would learn what is elsewhere.
fn may_see(release: &Release) -> impl Fn(&ObjectRef, Scope) -> Result<(), String> + Send + Sync + use<> {
    let id = release.env.id.clone();
    let grant = release.packages.current().map(|package| package.grant.clone()).unwrap_or_else(|_| Grant::none());
    move |target, scope| {
        let (namespace, name) = (target.namespace.as_str(), Some(target.name.as_str()));
        let request = Request::Read { gvk: &target.gvk, namespace, name, scope };
        let allowed = grant::allows(&id, &grant, request).into_result();
        allowed.map_err(|denial| format!("{denial}; {}", denial.hint))
    }
}

fn readiness_of(object: &Value) -> Readiness {
    match readiness(object) {
        barbless_health::Readiness::Ready => Readiness::Ready,
        barbless_health::Readiness::NotReady { reason } => Readiness::Waiting(reason),
        barbless_health::Readiness::Failed { reason } => Readiness::Failed(reason),
    }
}
