//! Health of what was applied: the objects of the release are watched and judged, and the application is told whenever a
//! status or a message changes. The cluster is not polled.
//!
//! Verdicts are kept, not objects. The exception is an object whose check read the clock or ran out of time: it is judged
//! again every [`HEALTH_RECHECK`].

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use barbless_cluster::{Observation, WatchSpec};
use barbless_health::{Health, Member, Verdict};
use barbless_lifecycle::event::Event;
use barbless_lifecycle::health::ApplicationHealth;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::hook::LabelSelector;
use barbless_package::identity::Gvk;
use barbless_package::limits::{HEALTH_INTERVAL, HEALTH_MESSAGE_BYTES, HEALTH_RECHECK, HEALTH_RESOURCES};
use barbless_release::application::Intent;
use barbless_release::release::claim_uids::has_lasting_claims;
use barbless_release::release::{ReleaseObject, ReleaseStatus};
use futures::StreamExt as _;
use futures::stream::select_all;
use serde_json::Value;
use tokio::time::{Instant, sleep_until};
use tokio_util::task::AbortOnDropHandle;

use self::fingerprints::Fingerprints;
use self::recheck::{KeptObject, RecheckMemory};
use super::environment::{Environment, locked};
use super::package::{LinkedComponent, Packages};
use crate::health::{Assessed, Assessor, Component, summarize};

mod fingerprints;
mod observe;
mod recheck;

/// How long a new revision is not reported as degraded, unless its predecessor is known to have been healthy. A Deployment keeps its
/// failure for a moment after it has observed a new generation.
const RECOVERY: Duration = Duration::from_secs(5);

/// The health of one application.
pub(crate) struct HealthMonitor {
    env: Arc<Environment>,
    packages: Arc<Packages>,
    watch: Mutex<Option<Monitor>>,
    /// Whether the last report of this process was Healthy.
    was_healthy: Arc<AtomicBool>,
}

impl HealthMonitor {
    pub(crate) fn new(env: Arc<Environment>, packages: Arc<Packages>) -> Self {
        Self { env, packages, watch: Mutex::default(), was_healthy: Arc::default() }
    }

    pub(crate) fn stop(&self) {
        *locked(&self.watch) = None;
    }
}

/// Watches the objects of a release; ends when it is dropped.
struct Monitor {
    /// Of the release and of the components that judge it: verdicts are valid for these alone.
    digests: Vec<String>,
    detects_drift: bool,
    task: AbortOnDropHandle<()>,
}

/// Watches the objects of a release, unless just that is watched already.
pub(crate) fn watch(health: &HealthMonitor, intent: &Intent, digest: &str, objects: &[ReleaseObject]) {
    start(health, intent, digest, objects, None);
}

fn start(
    health: &HealthMonitor,
    intent: &Intent,
    digest: &str,
    objects: &[ReleaseObject],
    recovers_until: Option<Instant>,
) {
    let components = health.packages.current().map(|package| package.assessors.clone()).unwrap_or_default();
    let digests: Vec<String> = components.iter().map(|it| it.digest.clone()).chain([digest.to_owned()]).collect();
    let detects_drift = intent.input.detects_drift();
    let mut monitor = locked(&health.watch);
    if monitor.as_ref().is_some_and(|monitor| monitor.digests == digests && monitor.detects_drift == detects_drift) {
        return;
    }
    // Kinds without a check have no verdict and do not count. Only drift detection watches them.
    let watched = objects.iter().filter_map(|one| {
        let is_judged = health.env.services.health.covers(&one.object)
            || (!components.is_empty() && Assessor::is_for_components(&one.object));
        (is_judged || detects_drift).then(|| (one.clone(), is_judged))
    });
    let task = tokio::spawn(run(
        Arc::clone(&health.env),
        watched.collect(),
        components,
        detects_drift,
        Arc::clone(&health.was_healthy),
        recovers_until,
    ));
    *monitor = Some(Monitor { digests, detects_drift, task: AbortOnDropHandle::new(task) });
}

/// Watches a revision that has just been applied. The health of its predecessor no longer counts.
pub(crate) async fn watch_applied(health: &HealthMonitor, intent: &Intent, digest: &str, objects: &[ReleaseObject]) {
    let earlier = locked(&health.watch).take_if(|it| it.digests.last().is_none_or(|it| it != digest));
    if let Some(Monitor { task, .. }) = earlier {
        task.abort();
        // No report of it may follow the event.
        let _ = task.await;
        let _ = health.env.events.send(Event::HealthOutdated).await;
    }
    let may_recover = !health.was_healthy.swap(false, Ordering::Relaxed);
    start(health, intent, digest, objects, may_recover.then(|| Instant::now() + RECOVERY));
}

/// Watches what an earlier process has deployed, for one that does not get as far as rendering: those objects still serve.
pub(crate) async fn watch_deployed(health: &HealthMonitor, intent: &Intent) {
    if locked(&health.watch).is_some() {
        return;
    }
    // If it cannot be read now, it is asked for again after the next attempt.
    if let Ok(Some(last)) = health.env.cluster.latest_release(&health.env.id).await
        && last.status == ReleaseStatus::Deployed
    {
        watch(health, intent, &last.digest, &last.objects);
    }
}

/// Each object comes with whether its health counts.
async fn run(
    env: Arc<Environment>,
    objects: Vec<(ReleaseObject, bool)>,
    components: Vec<Arc<LinkedComponent>>,
    detects_drift: bool,
    was_healthy: Arc<AtomicBool>,
    recovers_until: Option<Instant>,
) {
    let components: Vec<Component<'_>> = components.iter().map(|it| (it.path.as_str(), &it.prepared)).collect();
    let judge = Judge { env: &env, components: &components, detects_drift, recheck_memory: RecheckMemory::new() };
    let has_claims = objects.iter().any(|(it, _)| has_lasting_claims(it));
    let mut has_been_healthy = false;
    let (specs, mut selections) = Box::pin(judge.select(objects)).await;
    let mut events = select_all(specs.into_iter().enumerate().map(|(index, spec)| {
        let (cluster, instance) = (env.cluster.clone(), env.id.label());
        // Each list means a drift check, and a shared watch lists whenever a neighbour joins.
        let begin = move || match detects_drift {
            true => cluster.observe_alone(spec.clone()).boxed(),
            false => cluster.observe_instance(spec.gvk.clone(), spec.namespace.clone(), instance.clone()).boxed(),
        };
        observe::relisting(begin).map(move |seen| (index, seen)).boxed()
    }));
    let mut told: Option<(Arc<ApplicationHealth>, Instant)> = None;
    let mut recheck_at = None;
    loop {
        if recheck_at.is_none() && selections.iter().flat_map(|it| &it.resources).any(|it| it.kept.is_some()) {
            recheck_at = Some(Instant::now() + HEALTH_RECHECK);
        }
        let mut tell_at = None;
        match (judge.summary(&selections), &told) {
            (None, _) => {}
            (Some(health), Some((last, _))) if health == **last => {}
            (Some(health), _)
                if health.status == "Degraded" && recovers_until.is_some_and(|it| Instant::now() < it) =>
            {
                tell_at = recovers_until
            }
            // Each report is a write of the status, and the messages of a rollout change with every Pod.
            (Some(health), Some((last, at))) if health.status == last.status && at.elapsed() < HEALTH_INTERVAL => {
                tell_at = Some(*at + HEALTH_INTERVAL);
            }
            (Some(health), _) => {
                let is_healthy = health.status == "Healthy";
                let has_recovered = !was_healthy.swap(is_healthy, Ordering::Relaxed) && is_healthy && has_been_healthy;
                has_been_healthy |= is_healthy;
                if has_recovered && has_claims {
                    // A Pod of a StatefulSet may have come back on an empty PVC.
                    let _ = env.events.send(Event::ObjectsTouched).await;
                }
                let (health, _) = told.insert((Arc::new(health), Instant::now()));
                let _ = env.events.send(Event::Health(Arc::clone(health))).await;
            }
        }
        tokio::select! {
            Some((index, seen)) = events.next() => {
                if detects_drift && selections[index].fingerprints.note(&seen) {
                    let _ = env.events.send(Event::ObjectsTouched).await;
                }
                Box::pin(selections[index].take(seen, &judge)).await;
            }
            () = moment(tell_at) => {}
            () = moment(recheck_at) => {
                for selection in &mut selections {
                    Box::pin(selection.recheck(&judge)).await;
                }
                recheck_at = None;
            }
            // The application is gone, or its loop has stopped.
            () = env.events.closed() => return,
        }
    }
}

async fn moment(at: Option<Instant>) {
    match at {
        Some(at) => sleep_until(at).await,
        None => std::future::pending().await,
    }
}

/// The objects of one kind in one namespace, which have one watch.
struct Selection {
    /// Sorted by name.
    resources: Vec<Resource>,
    /// While a list is under way: the resources that it has had.
    listed: Option<BTreeSet<usize>>,
    fingerprints: Fingerprints,
}

struct Resource {
    name: String,
    /// What counts while it is not in the cluster.
    absent: Assessed,
    live: Option<Assessed>,
    /// The object, if its verdict is transient.
    kept: Option<KeptObject>,
}

impl Selection {
    async fn take(&mut self, seen: Observation, judge: &Judge<'_>) {
        match seen {
            Observation::ListBegins => self.listed = Some(BTreeSet::new()),
            Observation::Listed(object) | Observation::Applied(object) => {
                let Some(index) = self.find(&object) else { return };
                if let Some(listed) = &mut self.listed {
                    listed.insert(index);
                }
                let resource = &mut self.resources[index];
                if !resource.live.as_ref().is_some_and(|live| live.member.is_current(&object)) {
                    judge.assess(resource, object).await;
                }
            }
            Observation::Deleted(object) => {
                if let Some(index) = self.find(&object) {
                    self.resources[index].set(None);
                }
            }
            Observation::ListEnds => {
                let Some(listed) = self.listed.take() else { return };
                let gone = self.resources.iter_mut().enumerate().filter(|(index, _)| !listed.contains(index));
                gone.for_each(|(_, resource)| resource.set(None));
            }
            Observation::Failed { reason, message } => {
                self.listed = None;
                let health = Health::new(Verdict::Unknown, format!("it cannot be watched: {reason}: {message}"));
                for resource in &mut self.resources {
                    let member = resource.verdict().member.unobserved(&health);
                    resource.set(Some(Assessed::unchecked(member)));
                }
            }
        }
    }

    async fn recheck(&mut self, judge: &Judge<'_>) {
        for resource in &mut self.resources {
            if let Some(kept) = resource.kept.take() {
                judge.assess(resource, kept.into_object()).await;
            }
        }
    }

    /// Children, such as the Jobs of a CronJob, may have the label of the application too; they are not found.
    fn find(&self, object: &Value) -> Option<usize> {
        let name = object["metadata"]["name"].as_str()?;
        self.resources.binary_search_by(|resource| resource.name.as_str().cmp(name)).ok()
    }
}

impl Resource {
    fn verdict(&self) -> &Assessed {
        self.live.as_ref().unwrap_or(&self.absent)
    }

    fn set(&mut self, live: Option<Assessed>) {
        (self.live, self.kept) = (live, None);
    }
}

struct Judge<'a> {
    env: &'a Environment,
    components: &'a [Component<'a>],
    detects_drift: bool,
    recheck_memory: RecheckMemory,
}

impl Judge<'_> {
    async fn select(&self, mut objects: Vec<(ReleaseObject, bool)>) -> (Vec<WatchSpec>, Vec<Selection>) {
        objects.sort_by(|one, other| one.0.target.name.cmp(&other.0.target.name));
        let mut groups: BTreeMap<(Gvk, String), (Vec<Resource>, Fingerprints)> = BTreeMap::new();
        for (ReleaseObject { target, object, .. }, is_judged) in objects {
            let (resources, fingerprints) = groups.entry((target.gvk, target.namespace)).or_default();
            if self.detects_drift {
                fingerprints.add(&target.name);
            }
            if is_judged {
                let absent = self.env.services.health.absent(&object, self.components).await;
                resources.push(Resource { name: target.name, absent, live: None, kept: None });
            }
        }
        let label = (INSTANCE_LABEL.to_owned(), self.env.id.label());
        let selections = groups.into_iter().map(|((gvk, namespace), (mut resources, fingerprints))| {
            let labels = Some(LabelSelector { match_labels: vec![label.clone()], match_expressions: Vec::new() });
            let spec = WatchSpec { labels, ..WatchSpec::all(gvk, Some(namespace).filter(|it| !it.is_empty())) };
            resources.shrink_to_fit();
            (spec, Selection { resources, listed: Some(BTreeSet::new()), fingerprints })
        });
        selections.unzip()
    }

    async fn assess(&self, resource: &mut Resource, object: Arc<Value>) {
        let (services, begun) = (&self.env.services, Instant::now());
        let mut assessed = services.health.assess(&object, self.components).await;
        if object["kind"] == "PersistentVolumeClaim"
            && object["status"]["phase"] == "Pending"
            && &*assessed.check == "built-in"
        {
            if services.cluster.awaits_first_consumer(&object).await {
                assessed.member =
                    Member::live(&object, Some(Health::new(Verdict::Healthy, "Waiting for first consumer")));
            } else {
                // Its StorageClass may be created, or become readable, later.
                assessed.is_transient = true;
            }
        }
        let status = assessed.member.health().map_or("None", |health| health.status.as_str());
        services.metrics.process().health_checked(status, begun.elapsed());
        let is_transient = assessed.is_transient;
        resource.set(Some(assessed));
        if is_transient {
            resource.kept = self.recheck_memory.keep(object);
        }
    }

    /// None while a list is under way.
    fn summary(&self, selections: &[Selection]) -> Option<ApplicationHealth> {
        let verdicts = selections.iter().flat_map(|selection| &selection.resources).map(Resource::verdict);
        let compatibility = self.env.services.health.compatibility();
        let is_complete = selections.iter().all(|selection| selection.listed.is_none());
        is_complete.then(|| summarize(verdicts, compatibility, HEALTH_RESOURCES, HEALTH_MESSAGE_BYTES))
    }
}
