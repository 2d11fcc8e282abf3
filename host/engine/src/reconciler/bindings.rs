//! Watches and schedules of the hooks in force.
//!
//! A watch projects each object before it is kept and tells the application only of changes that count. What changes
//! before the application knows that all bindings are synchronised is held back and told right after.

use std::collections::BTreeMap;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use barbless_cluster::Observation;
use barbless_lifecycle::event::{Answer, Event, Failure};
use barbless_lifecycle::pipeline::NOT_SYNCHRONISED;
use barbless_package::hook::controller::ControlledObjects;
use barbless_package::hook::declaration::Hook;
use barbless_package::hook::own_writes::{ObjectVersion, OwnWrites};
use barbless_package::hook::schedule::ScheduleStatus;
use barbless_package::hook::schedule::{Agenda, Schedule, Zone};
use barbless_package::hook::snapshot::{self, Projected, SnapshotStore};
use barbless_package::hook::{Change, HookDeclaration, KubernetesBinding, Projection};
use barbless_package::limits::{
    CHANGES_PER_RUN, FILTER_PAUSE_FIRST, FILTER_PAUSE_MAX, SYNCHRONISATION_WAIT, WATCH_INTERRUPTED, WATCH_QUIET,
};
use barbless_package::reason::Code;
use barbless_package::run::SnapshotState;
use futures::StreamExt as _;
use serde_json::Value;
use tokio::sync::{oneshot, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use self::filter_retries::FilterRetries;
use self::relisting::{Relist, RelistRequests, Requester};
use self::selection::{Selection, Sharing};
use self::snapshot_memory::SnapshotMemory;
use super::environment::clock::{SLEEP_MAX, now};
use super::environment::{Environment, locked};
use super::package::{LoadedPackage, Packages, settings_bindings};
use crate::redaction::secrets::output::is_sensitive;

mod controllers;
mod filter_retries;
pub(crate) mod listing;
mod relisting;
mod selection;
mod snapshot_memory;

/// The watches, schedules and snapshots of one application.
pub(crate) struct Bindings {
    env: Arc<Environment>,
    packages: Arc<Packages>,
    /// By hook and binding.
    snapshots: Mutex<BTreeMap<String, BTreeMap<String, SnapshotStore>>>,
    /// By hook, for those with watches.
    own_writes: Mutex<BTreeMap<String, OwnWrites>>,
    /// By hook, for controllers. Lock it after `snapshots`.
    controlled: Mutex<BTreeMap<String, ControlledObjects>>,
    running: tokio::sync::Mutex<Option<Running>>,
    /// How many actions had ended when the snapshots were last listed for that reason.
    seen_actions: AtomicU64,
}

impl Bindings {
    pub(crate) fn new(env: Arc<Environment>, packages: Arc<Packages>) -> Self {
        Self {
            env,
            packages,
            snapshots: Mutex::default(),
            own_writes: Mutex::default(),
            controlled: Mutex::default(),
            running: tokio::sync::Mutex::default(),
            seen_actions: AtomicU64::new(0),
        }
    }

    /// The snapshots that a run of a hook gets.
    pub(crate) fn snapshots_of(&self, package: &LoadedPackage, hook: &str) -> BTreeMap<String, SnapshotState> {
        let mut all = locked(&self.snapshots);
        let stores = all.get_mut(hook).into_iter().flatten();
        let mut snapshots = BTreeMap::from_iter(stores.map(|(binding, store)| (binding.clone(), store.view())));
        // The onStartup hooks of a module run before its watches.
        for binding in package.declaration(hook).into_iter().flat_map(HookDeclaration::kubernetes) {
            let off = || SnapshotState::NotSynchronised("the watch is not running".to_owned());
            snapshots.entry(binding.name.clone()).or_insert_with(off);
        }
        snapshots
    }

    /// `None` for a hook without watches. A controller has them for each object.
    pub(crate) fn with_own_writes<T>(&self, hook: &str, act: impl FnOnce(&mut OwnWrites) -> T) -> Option<T> {
        match locked(&self.controlled).get_mut(hook) {
            Some(objects) => objects.own_writes().map(act),
            None => locked(&self.own_writes).get_mut(hook).map(act),
        }
    }

    pub(crate) async fn barrier(&self) -> Option<EventBarrier> {
        self.running.lock().await.as_ref().map(|running| running.barrier.clone())
    }

    /// Stops everything; returns when no task is left.
    pub(crate) async fn stop(&self) {
        let running = self.running.lock().await.take();
        if let Some(Running { mut tasks, .. }) = running {
            tasks.shutdown().await;
        }
        locked(&self.snapshots).clear();
        locked(&self.controlled).clear();
    }

    /// The loop has ended. Watches that start at this very moment end by themselves, since nobody receives their events.
    pub(crate) fn abort(&self) {
        if let Ok(mut running) = self.running.try_lock() {
            *running = None;
        }
    }
}

/// The tasks of all bindings. They end when this is dropped.
struct Running {
    tasks: JoinSet<()>,
    barrier: EventBarrier,
    relists: Vec<Requester>,
}

/// Holds back what bindings have to tell.
#[derive(Clone)]
pub(crate) struct EventBarrier(Arc<watch::Sender<bool>>);

impl EventBarrier {
    /// The application knows that the bindings are there: from now on it is told of changes.
    pub(crate) fn open(&self) {
        self.0.send_replace(true);
    }
}

struct Waiting {
    name: String,
    synced: oneshot::Receiver<()>,
    problem: watch::Receiver<Trouble>,
}

/// Starts everything and waits until every snapshot is there.
pub(crate) async fn start(bindings: &Arc<Bindings>, positions: &[ScheduleStatus], token: &CancellationToken) -> Answer {
    bindings.stop().await;
    let mut tasks = JoinSet::new();
    match begin(bindings, positions, token, &mut tasks).await {
        Ok((barrier, relists)) => {
            *bindings.running.lock().await = Some(Running { tasks, barrier, relists });
            Answer::Done
        }
        Err(answer) => {
            // None of them has a word to say any more, and nobody takes what they had for the state of the cluster.
            tasks.shutdown().await;
            for store in locked(&bindings.snapshots).values_mut().flat_map(BTreeMap::values_mut) {
                store.fail("its watch could not be started".to_owned());
            }
            answer
        }
    }
}

async fn begin(
    bindings: &Arc<Bindings>,
    positions: &[ScheduleStatus],
    token: &CancellationToken,
    tasks: &mut JoinSet<()>,
) -> Result<(EventBarrier, Vec<Requester>), Answer> {
    let package = settings_bindings::refresh(&bindings.packages).await?;
    let (open, opened) = watch::channel(false);
    let mut waiting = Vec::new();
    let mut relists = Vec::new();
    let mut stores: BTreeMap<String, BTreeMap<String, SnapshotStore>> = BTreeMap::new();
    for hook in package.all_hooks().map(|(_, hook)| &hook.declaration) {
        for binding in hook.kubernetes() {
            let store = SnapshotStore::new(binding).with_sensitive_items(is_sensitive);
            stores.entry(hook.name.clone()).or_default().insert(binding.name.clone(), store);
        }
    }
    *locked(&bindings.own_writes) = stores.keys().map(|hook| (hook.clone(), OwnWrites::default())).collect();
    *locked(&bindings.snapshots) = stores;
    package.all_hooks().for_each(|(_, hook)| bindings.index_objects(&hook.declaration));
    let all_bytes = Arc::default();
    for (package, Hook { declaration: hook, .. }) in package.all_hooks() {
        for binding in hook.kubernetes() {
            let selection = Selection::of(&bindings.env, package, hook, binding).await?;
            let (tell, synced) = oneshot::channel();
            let (problem, problems) = watch::channel(Trouble::Silence);
            waiting.push(Waiting { name: format!("{}/{}", hook.name, binding.name), synced, problem: problems });
            let watched = Watched {
                bindings: Arc::clone(bindings),
                package: Arc::clone(package),
                hook: hook.name.clone(),
                binding: binding.clone(),
                state_bytes: hook.controller().map_or(0, |it| it.state_bytes(&binding.name)),
                problem,
                memory: SnapshotMemory::new(&bindings.env, &all_bytes),
            };
            let opened = opened.clone();
            let (requester, requests) = RelistRequests::new();
            relists.push(requester);
            tasks.spawn(async move { watched.run(&selection, tell, opened, requests).await });
        }
    }
    tasks.spawn(schedules(Arc::clone(&bindings.env), Arc::clone(&package), positions.to_vec(), opened));
    let deadline = Instant::now() + SYNCHRONISATION_WAIT;
    for Waiting { name, synced, problem } in waiting {
        tokio::select! {
            result = synced => if result.is_err() {
                let message = format!("the watch of binding '{name}' ended");
                return Err(Answer::Failed(Code::InternalError.failure(message)));
            },
            () = token.cancelled() => return Err(Answer::Cancelled),
            () = tokio::time::sleep_until(deadline) => {
                let trouble = problem.borrow().clone();
                return Err(Answer::Failed(not_synchronised(&name, &trouble)));
            }
        }
    }
    Ok((EventBarrier(Arc::new(open)), relists))
}

/// The failure of a binding whose snapshot is not there.
pub(crate) fn not_synchronised(binding: &str, trouble: &Trouble) -> Failure {
    let (why, hint) = match trouble {
        Trouble::Silence => ("the API server has not responded", WATCH_HINT),
        Trouble::Watch(why) => (why.as_str(), WATCH_HINT),
        Trouble::Filter(why) => {
            (why.as_str(), "fix the filter to handle this object, or narrow the binding's selectors to exclude it")
        }
        Trouble::TooLarge(why) => (why.as_str(), "narrow the binding's selectors or its filter, or raise the limit"),
    };
    Failure::new(NOT_SYNCHRONISED, format!("binding '{binding}' is not synchronised: {why}")).hint(hint)
}

const WATCH_HINT: &str = "is the kind served by this cluster, and may the host list it?";

/// What keeps a binding from being synchronised.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) enum Trouble {
    /// Nothing has been heard yet.
    #[default]
    Silence,
    /// The objects cannot be watched.
    Watch(String),
    /// The filter failed for one of them.
    Filter(String),
    /// The snapshot needs too much memory.
    TooLarge(String),
}

impl Trouble {
    /// The filter failed for this object.
    pub(crate) fn of_filter(object: &Value, why: &str) -> Self {
        let (namespace, name) = snapshot::key_of(object);
        Self::Filter(format!("the filter failed for {namespace}/{name}: {why}"))
    }

    fn text(&self) -> &str {
        match self {
            Self::Silence => "",
            Self::Watch(why) | Self::Filter(why) | Self::TooLarge(why) => why,
        }
    }
}

/// An object could not be projected or kept.
struct OutOfSync;

/// The objects of a list that has not ended yet.
#[derive(Default)]
struct Listing {
    objects: Vec<Projected>,
    memory_bytes: u64,
}

struct Watched {
    bindings: Arc<Bindings>,
    package: Arc<LoadedPackage>,
    hook: String,
    binding: KubernetesBinding,
    /// What a controller keeps for each object of the binding.
    state_bytes: u64,
    problem: watch::Sender<Trouble>,
    memory: SnapshotMemory,
}

/// Since when a watch is interrupted. It goes on by itself without a word, so silence is a good sign.
#[derive(Default)]
struct Interruption {
    since: Option<Instant>,
    last: Option<Instant>,
    told: bool,
}

impl Interruption {
    /// It failed once more; whether the snapshot has been without news for too long by now.
    fn failed(&mut self) -> bool {
        let now = Instant::now();
        self.last = Some(now);
        now - *self.since.get_or_insert(now) >= WATCH_INTERRUPTED && !self.told
    }

    /// It works again, or there was no interruption; whether the application was told of one.
    fn over(&mut self) -> bool {
        std::mem::take(self).told
    }

    /// When silence means that it is over.
    fn quiet_at(&self) -> Option<Instant> {
        self.last.map(|last| last + WATCH_QUIET)
    }
}

impl Watched {
    async fn run(
        &self,
        selection: &Selection,
        tell: oneshot::Sender<()>,
        mut opened: watch::Receiver<bool>,
        mut relists: RelistRequests,
    ) {
        let mut tell = Some(tell);
        let mut held: Vec<Change> = Vec::new();
        let mut list = Listing::default();
        let mut pause = FILTER_PAUSE_FIRST;
        let mut interruption = Interruption::default();
        let mut broken = false;
        let mut retries = FilterRetries::default();
        let mut is_listing = false;
        let mut events = selection.observe(&self.bindings.env, Sharing::Shared);
        loop {
            let is_open = *opened.borrow_and_update();
            if is_open && !held.is_empty() {
                self.tell(std::mem::take(&mut held)).await;
            }
            let quiet = interruption.quiet_at();
            let event = tokio::select! {
                event = events.next() => event,
                Some(object) = retries.due(), if !is_listing => match Box::pin(self.put(&object, &mut retries)).await {
                    Ok(changes) => {
                        held.extend(changes);
                        continue;
                    }
                    // It fails again below, which starts a new list.
                    Err(OutOfSync) => Some(Observation::Applied(Arc::new(Value::clone(&object)))),
                },
                Some(relist) = relists.next() => {
                    match relist {
                        Relist::Requested => events = selection.observe(&self.bindings.env, Sharing::Shared),
                        Relist::TimedOut => {
                            self.fail(Trouble::Watch("no list since the last action".to_owned()));
                            relists.finish();
                        }
                    }
                    continue;
                }
                changed = opened.changed(), if !is_open => match changed {
                    Ok(()) => continue,
                    Err(_) => return,
                },
                () = tokio::time::sleep_until(quiet.unwrap_or_else(Instant::now)), if quiet.is_some() => {
                    if interruption.over() && !broken {
                        self.tell_state(None).await;
                    }
                    continue;
                }
                // The loop of the application has ended.
                () = self.bindings.env.events.closed() => return,
            };
            // The stream never ends by itself.
            let Some(event) = event else { return };
            if let Observation::Failed { reason, message } = &event {
                let problem = format!("{reason}: {message}");
                tracing::warn!(application = %self.bindings.env.id, hook = self.hook, binding = self.binding.name,
                    reason, message, "a watch is interrupted");
                self.problem.send_replace(Trouble::Watch(problem.clone()));
                if interruption.failed() {
                    interruption.told = true;
                    self.tell_state(Some(format!("no updates for {} seconds: {problem}", WATCH_INTERRUPTED.as_secs())))
                        .await;
                }
                continue;
            }
            let synced = matches!(event, Observation::ListEnds);
            // The beginning of a list is no news: an attempt at one fails after it.
            let news = !matches!(event, Observation::ListBegins | Observation::Listed(_));
            is_listing = !news;
            match Box::pin(self.take(event, &mut list, &mut retries)).await {
                Ok(changes) => held.extend(changes),
                Err(OutOfSync) => {
                    broken = true;
                    relists.finish();
                    list = Listing::default();
                    self.release_unused_memory();
                    let why = self.problem.borrow().text().to_owned();
                    self.tell_state(Some(why)).await;
                    // Only a complete list makes the snapshot whole again, and nobody knows when the next would come. Those
                    // who share the watch neither wait for this one nor list with it.
                    drop(std::mem::replace(&mut events, futures::stream::pending().boxed()));
                    tokio::time::sleep(pause).await;
                    pause = (pause * 2).min(FILTER_PAUSE_MAX);
                    events = selection.observe(&self.bindings.env, Sharing::Alone);
                    continue;
                }
            }
            if news && interruption.over() && !broken {
                self.tell_state(None).await;
            }
            if synced && let Some(tell) = tell.take() {
                // Whatever was told of the watch before this one is over.
                self.tell_state(None).await;
                // The synchronization run sees all of this; after a list whose filter failed it would count as new.
                held = self.bindings.follow_first_list(&self.hook, &self.binding.name);
                // Nobody waits any more if the step was cancelled.
                let _ = tell.send(());
            }
            if synced {
                relists.finish();
                pause = FILTER_PAUSE_FIRST;
                if std::mem::take(&mut broken) {
                    self.tell_state(None).await;
                }
            }
            // A controller runs for each change, and not for the whole snapshot.
            if self.state_bytes == 0 {
                let over = held.len().saturating_sub(CHANGES_PER_RUN);
                held.drain(..over);
            }
        }
    }

    async fn tell(&self, changes: Vec<Change>) {
        let event = self.bindings.event_of(&self.hook, &self.binding.name, changes);
        let _ = self.bindings.env.events.send(event).await;
    }

    /// Whether the snapshot can be trusted. It is told at once, whatever else is held back.
    async fn tell_state(&self, problem: Option<String>) {
        let event = Event::BindingState { hook: self.hook.clone(), binding: self.binding.name.clone(), problem };
        let _ = self.bindings.env.events.send(event).await;
    }

    fn with_store<T>(&self, act: impl FnOnce(&mut SnapshotStore) -> T) -> Option<T> {
        locked(&self.bindings.snapshots).get_mut(&self.hook)?.get_mut(&self.binding.name).map(act)
    }

    async fn take(
        &self,
        event: Observation,
        list: &mut Listing,
        retries: &mut FilterRetries,
    ) -> Result<Vec<Change>, OutOfSync> {
        Ok(match event {
            Observation::ListBegins => {
                *list = Listing::default();
                *retries = FilterRetries::default();
                Vec::new()
            }
            Observation::Listed(object) => {
                if let Some(entry) = self.project(&object, retries).await? {
                    list.memory_bytes += entry.memory_bytes() + self.state_bytes;
                    // The list replaces the snapshot, so only the larger one counts.
                    self.reserve(list.memory_bytes.max(self.stored_bytes()))?;
                    list.objects.push(entry);
                }
                Vec::new()
            }
            Observation::ListEnds => {
                let changes = self.with_store(|store| store.replace(std::mem::take(list).objects));
                self.release_unused_memory();
                self.bindings.follow_changes(&self.hook, changes.unwrap_or_default(), None)
            }
            Observation::Applied(object) => {
                let changes = self.put(&object, retries).await?;
                self.bindings.follow_changes(&self.hook, changes, Some(ObjectVersion::of(&object)))
            }
            Observation::Deleted(object) => {
                retries.forget(&object);
                let (namespace, name) = snapshot::key_of(&object);
                let change = self.with_store(|store| store.remove(&namespace, &name));
                self.release_unused_memory();
                let changes = Vec::from_iter(change.flatten());
                self.bindings.follow_changes(&self.hook, changes, Some(ObjectVersion::of_deleted(&object)))
            }
            Observation::Failed { .. } => Vec::new(),
        })
    }

    fn stored_bytes(&self) -> u64 {
        self.with_store(|store| store.memory_bytes() + store.len() as u64 * self.state_bytes).unwrap_or(0)
    }

    fn reserve(&self, bytes: u64) -> Result<(), OutOfSync> {
        self.memory.resize(bytes).map_err(|why| self.fail(Trouble::TooLarge(why)))
    }

    fn release_unused_memory(&self) {
        // The store never has more than was reserved.
        let _ = self.memory.resize(self.stored_bytes());
    }

    /// The snapshot cannot be trusted until the next complete list.
    fn fail(&self, trouble: Trouble) -> OutOfSync {
        let reason = trouble.text().to_owned();
        tracing::warn!(application = %self.bindings.env.id, hook = self.hook, binding = self.binding.name, reason,
            "a binding is not synchronised");
        self.problem.send_replace(trouble);
        self.with_store(|store| store.fail(reason));
        OutOfSync
    }

    async fn put(&self, object: &Value, retries: &mut FilterRetries) -> Result<Vec<Change>, OutOfSync> {
        let Some(entry) = self.project(object, retries).await? else { return Ok(Vec::new()) };
        self.reserve(self.stored_bytes() + entry.memory_bytes() + self.state_bytes)?;
        let change = self.with_store(|store| store.put(entry));
        self.release_unused_memory();
        Ok(change.flatten().into_iter().collect())
    }

    /// The snapshot entry of an object, if it gets one.
    async fn project(&self, object: &Value, retries: &mut FilterRetries) -> Result<Option<Projected>, OutOfSync> {
        let Self { bindings, package, hook, binding, .. } = self;
        match project(bindings, package, hook, binding, object).await {
            Ok(entry) => {
                retries.forget(object);
                Ok(Some(entry))
            }
            Err(reason) if is_cluster_wide(&bindings.env, binding, object) => {
                if retries.failed(object) {
                    let trouble = Trouble::of_filter(object, &reason);
                    let message = format!("binding '{hook}/{}': {}", binding.name, trouble.text());
                    bindings.env.warn(Code::FilterFailed.failure(message)).await;
                }
                Ok(self.with_store(|store| store.fallback(object, binding.keep_full_objects)).flatten())
            }
            Err(reason) => Err(self.fail(Trouble::of_filter(object, &reason))),
        }
    }
}

/// Whether a binding can select the objects of several tenants, none of whom may stop it for the others.
pub(crate) fn is_cluster_wide(env: &Environment, binding: &KubernetesBinding, object: &Value) -> bool {
    let (namespace, _) = snapshot::key_of(object);
    namespace.is_empty() || (env.id.is_module() && binding.namespace_names.len() != 1)
}

/// What the snapshot of a binding keeps of an object.
pub(crate) async fn project(
    bindings: &Bindings,
    package: &LoadedPackage,
    hook: &str,
    binding: &KubernetesBinding,
    object: &Value,
) -> Result<Projected, String> {
    let redacted = |message: String| crate::redaction::filter_error(object, &message);
    let projection = match (&binding.filter, snapshot::project(&binding.filter, object)) {
        (_, Some(projection)) => projection,
        (Projection::Jq(program), None) => {
            let projected = package.filters.project(&bindings.packages.jq, program, object).await;
            projected.map_err(|error| format!("{} ({})", redacted(crate::report::chain(&error)), error.hint()))?
        }
        (Projection::Component | Projection::Whole | Projection::Fields(_), None) => {
            let component = package.components.get(hook).ok_or("the component is gone")?;
            component
                .prepared
                .project(hook, &binding.name, object)
                .await
                .answer
                .map_err(|error| redacted(crate::report::chain(&error)))?
        }
    };
    let (namespace, name) = snapshot::key_of(object);
    let object = binding.keep_full_objects.then(|| object.clone());
    Ok(Projected { namespace, name, projection, object })
}

/// Tells the application of each schedule that is due.
async fn schedules(
    env: Arc<Environment>,
    package: Arc<LoadedPackage>,
    positions: Vec<ScheduleStatus>,
    mut opened: watch::Receiver<bool>,
) {
    let mut entries: Vec<((String, String), Schedule)> = Vec::new();
    for (_, hook) in package.all_hooks() {
        for (name, schedule) in &hook.schedules {
            entries.push(((hook.name().to_owned(), name.clone()), schedule.clone()));
        }
    }
    if entries.is_empty() || !env.instance.has_schedule_timers || opened.wait_for(|open| *open).await.is_err() {
        return;
    }
    // Schedules follow the clock of the machine; those without a zone of their own mean UTC, wherever the host runs.
    let moment = || i64::try_from(now().0).unwrap_or(i64::MAX);
    let mut agenda = Agenda::new(entries, moment(), Zone::utc());
    for position in positions {
        let hook = package.all_hooks().map(|(_, it)| &it.declaration).find(|it| it.name == position.hook);
        if let Some(binding) = hook.and_then(|it| it.schedules().find(|it| it.name == position.name)) {
            agenda.resume(&position, &binding.crontab);
        }
    }
    while let Some(first) = agenda.next() {
        let wait = u64::try_from(first.saturating_sub(moment())).unwrap_or(0);
        // The clock may be set: a long wait looks at it again.
        tokio::select! {
            () = tokio::time::sleep(Duration::from_millis(wait).min(SLEEP_MAX)) => {}
            // The loop of the application has ended.
            () = env.events.closed() => return,
        }
        for ((hook, schedule), occurrence) in agenda.occurrences(moment()) {
            let event = Event::ScheduleFired { hook: hook.clone(), schedule: schedule.clone(), occurrence };
            if env.events.send(event).await.is_err() {
                return;
            }
        }
    }
}
