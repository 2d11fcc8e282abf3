//! One watch with a connection of its own. It finds the kind, lists, watches, and starts again after a failure.

use std::time::Duration;

use barbless_package::grant::Scope;
use barbless_package::reason::Code;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use kube::api::Api;
use kube::runtime::utils::{Backoff, ResetTimerBackoff};
use kube::runtime::{WatchStreamExt as _, watcher};
use tower::util::rng::{HasherRng, Rng as _};

use super::memory::{Excess, WatchMeter};
use super::object::WatchedObject;
use super::timeouts::Unanswered;
use super::{Observation, WatchSpec, field_selector, label_selector, selected};
use crate::Cluster;
use crate::discovery::Resource;
use crate::error::{Error, chain};
use crate::limits::{
    PAGE, UNSERVED_PAUSE, UNSERVED_PAUSE_MAX, WATCH_PAGE_DIVISOR, WATCH_PAUSE, WATCH_PAUSE_MAX, WATCH_REFUSED_PAUSE,
    WATCH_WELL,
};

type Events = BoxStream<'static, Result<watcher::Event<WatchedObject>, watcher::Error>>;

enum State {
    /// The kind is to be looked up, after this pause.
    Resolving {
        pause: Duration,
    },
    Watching {
        resource: Resource,
        events: Events,
        meter: WatchMeter,
    },
}

pub(super) struct Watch {
    cluster: Cluster,
    spec: WatchSpec,
    /// Objects in a page of a list. It only shrinks.
    page: u32,
    state: State,
}

impl Watch {
    pub(super) fn new(cluster: Cluster, spec: WatchSpec) -> Self {
        Self { cluster, spec, page: PAGE, state: State::Resolving { pause: Duration::ZERO } }
    }

    pub(super) async fn next(&mut self) -> Observation {
        loop {
            if let Some(seen) = self.step().await {
                return seen;
            }
        }
    }

    /// Drops the objects in transit, and starts again after a pause.
    pub(super) fn refuse(&mut self, why: &str) -> Observation {
        self.state = State::Resolving { pause: WATCH_REFUSED_PAUSE };
        Observation::Failed {
            reason: Code::WatchTooLarge.as_str().to_owned(),
            message: format!("{}: {why}", self.spec.gvk),
        }
    }

    async fn step(&mut self) -> Option<Observation> {
        let (resource, events, meter) = match &mut self.state {
            &mut State::Resolving { pause } => return self.resolve(pause).await,
            State::Watching { resource, events, meter } => (resource, events, meter),
        };
        let event = meter.scope(events.next()).await;
        match event {
            Some(Ok(watcher::Event::Init)) => Some(Observation::ListBegins),
            Some(Ok(watcher::Event::InitApply(it))) => selected(&self.spec, resource, it).map(Observation::Listed),
            Some(Ok(watcher::Event::InitDone)) => Some(Observation::ListEnds),
            Some(Ok(watcher::Event::Apply(it))) => selected(&self.spec, resource, it).map(Observation::Applied),
            Some(Ok(watcher::Event::Delete(it))) => selected(&self.spec, resource, it).map(Observation::Deleted),
            Some(Err(error)) => {
                let excess = meter.excess();
                self.recover(&error, excess)
            }
            None => {
                self.state = State::Resolving { pause: UNSERVED_PAUSE };
                None
            }
        }
    }

    fn recover(&mut self, error: &watcher::Error, excess: Option<Excess>) -> Option<Observation> {
        match excess {
            Some(Excess::Page) => {
                self.page = (self.page / WATCH_PAGE_DIVISOR).max(1);
                self.state = State::Resolving { pause: Duration::ZERO };
                None
            }
            Some(excess @ Excess::Namespace) => Some(self.refuse(&excess.to_string())),
            None => {
                let event = watch_failed(error);
                // A definition that was removed and came back may have another plural or scope.
                if matches!(&event, Observation::Failed { reason, .. } if reason == "NotFound") {
                    self.cluster.inner.discovery.forget_version(&self.spec.gvk.api_version());
                    self.state = State::Resolving { pause: UNSERVED_PAUSE };
                }
                Some(event)
            }
        }
    }

    async fn resolve(&mut self, pause: Duration) -> Option<Observation> {
        if !pause.is_zero() {
            tokio::time::sleep(pause).await;
        }
        match self.cluster.resolve(&self.spec.gvk).await {
            // A watch that names a namespace may not see the objects of the whole cluster.
            Ok(resource) if self.spec.namespace.is_some() && resource.scope == Scope::Cluster => {
                self.state = State::Resolving { pause: UNSERVED_PAUSE_MAX };
                Some(Observation::Failed {
                    reason: Code::ScopeMismatch.as_str().to_owned(),
                    message: format!("{} is cluster-scoped, but a namespace was specified", self.spec.gvk),
                })
            }
            Ok(resource) => {
                let meter =
                    WatchMeter::new(self.cluster.inner.watch_memory.reservation(self.spec.namespace.as_deref()));
                self.state = State::Watching { events: self.open(&resource), resource, meter };
                None
            }
            Err(error) => {
                self.state = State::Resolving { pause: (pause * 2).clamp(UNSERVED_PAUSE, UNSERVED_PAUSE_MAX) };
                Some(failed(&error))
            }
        }
    }

    fn open(&self, resource: &Resource) -> Events {
        let client = self.cluster.watch_client().clone();
        let api: Api<WatchedObject> = match &self.spec.namespace {
            Some(namespace) => Api::namespaced_with(client, namespace, &resource.api),
            None => Api::all_with(client, &resource.api),
        };
        let mut config = watcher::Config::default().page_size(self.page);
        let fields = field_selector(&self.spec);
        if !fields.is_empty() {
            config = config.fields(&fields);
        }
        if let Some(labels) = self.spec.labels.as_ref().map(label_selector)
            && !labels.is_empty()
        {
            config = config.labels(&labels);
        }
        // The library's backoff grows with every watch that breaks within two minutes of the one before. Those of a quiet kind
        // behind a proxy do, and each break would hide changes for half a minute.
        watcher(api, config).backoff(ResetTimerBackoff::new(Pauses::default(), WATCH_WELL)).boxed()
    }
}

/// Pauses before a watch is begun again: each is twice as long as the one before, and up to half as long again, so that not
/// all watches come at once to an API server that has just come back.
struct Pauses {
    next: Duration,
    dice: HasherRng,
}

impl Default for Pauses {
    fn default() -> Self {
        Self { next: WATCH_PAUSE, dice: HasherRng::default() }
    }
}

impl Iterator for Pauses {
    type Item = Duration;

    fn next(&mut self) -> Option<Duration> {
        let pause = self.next;
        self.next = (pause * 2).min(WATCH_PAUSE_MAX);
        Some(pause.mul_f64(1.0 + self.dice.next_f64() / 2.0))
    }
}

impl Backoff for Pauses {
    fn reset(&mut self) {
        self.next = WATCH_PAUSE;
    }
}

fn failed(error: &Error) -> Observation {
    Observation::Failed { reason: error.reason().to_owned(), message: error.chain() }
}

fn watch_failed(error: &watcher::Error) -> Observation {
    let status = match error {
        watcher::Error::InitialListFailed(kube::Error::Api(status))
        | watcher::Error::WatchStartFailed(kube::Error::Api(status))
        | watcher::Error::WatchFailed(kube::Error::Api(status))
        | watcher::Error::WatchError(status) => Some(status),
        _ => None,
    };
    match status {
        Some(status) => Observation::Failed {
            reason: if status.reason.is_empty() { Code::ApiError.as_str().to_owned() } else { status.reason.clone() },
            message: status.message.clone(),
        },
        None => {
            let reason = Unanswered::behind(error).map_or(Code::ApiUnreachable.as_str(), |_| Unanswered::REASON);
            Observation::Failed { reason: reason.to_owned(), message: chain(error) }
        }
    }
}
