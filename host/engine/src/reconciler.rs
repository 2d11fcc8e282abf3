//! The loop of one application: take an event, ask the domain what to do, do it, feed the answer back.
//!
//! Each application has a task of its own and a bounded channel. An effect runs in a task of its own too, so a panic in
//! one ends that effect and nothing else. Nothing here decides what happens next.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use barbless_domain::effect::{Cause, Effect};
use barbless_domain::event::{Answer, Desired, Event, Failure};
use barbless_domain::hook::{Stage, Trigger};
use barbless_domain::input::{ApplicationInput, Intent};
use barbless_domain::pipeline::{self, App, DeletionStep};
use barbless_domain::queue::{Moments, Ticket, Time};
use barbless_domain::status::Status;
use futures::future::BoxFuture;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::Instrument as _;

use crate::metrics::Registration;
use crate::progress::Notice;
use crate::state::Changes;

mod adoption;
pub mod approval;
mod bindings;
mod capabilities;
pub(crate) mod crds;
mod delete_hooks;
mod drift;
pub mod dry_run;
mod executor;
pub mod external;
mod filter_retries;
mod gate;
mod generated;
pub mod health;
mod hooks;
mod inbox;
pub mod inspect;
pub mod instance;
pub mod jq;
pub mod library;
mod log;
mod lookup;
mod manifests;
pub(crate) mod package;
pub mod permission_approval;
pub mod permissions;
mod policy;
pub mod records;
mod release;
mod removal;
mod render;
pub mod report;
mod requests;
mod seed;
mod selection;
pub mod settings;
pub mod settings_from;
mod snapshot_memory;
pub mod spans;
mod steps;
pub mod survey;
mod terminating;
pub mod test_runner;
pub mod webhooks;

use crate::state::State;
pub use instance::{Instance, Services};
pub use library::Library;
pub use release::cluster_failure;
pub use render::{View, render_offline, render_package};
pub use seed::Seed;

/// Events that wait for an application. A sender beyond that waits, and so do the watches behind it.
const EVENTS: usize = 1024;
/// Longest sleep without looking at the clock: the clock of the machine may jump.
const SLEEP_MAX: Duration = Duration::from_secs(30);

/// Pause after the object of an application could not be read.
const INPUT_RETRY: Duration = Duration::from_secs(1);

/// A running application.
#[derive(Debug, Clone)]
pub struct Handle {
    /// Weak: a handle does not keep the package and the snapshots of a loop that has ended.
    context: std::sync::Weak<Context>,
    events: inbox::EventSender,
    state: State,
    objects: Arc<AtomicUsize>,
    stop: CancellationToken,
    drain: CancellationToken,
    /// Cancelled when no effect is under way and nobody writes its status any more.
    told: CancellationToken,
}

impl Handle {
    /// Ends the loop, its watches and its schedules; the application stays as it is, for another process to go on with.
    pub fn stop(&self) {
        self.stop.cancel();
    }

    /// The same, but delete hooks that have begun end first, and that is written down: another process does not repeat them.
    pub fn drain(&self) {
        self.drain.cancel();
    }

    /// Waits until the loop and its effects have ended and its last status is written, or cannot be.
    /// Call [`Self::stop`] before.
    pub async fn ended(&self) {
        self.told.cancelled().await;
    }

    /// Tells the application of something that happened. Waits while too much is waiting already; does nothing once the
    /// application is gone.
    pub async fn send(&self, event: Event) {
        let _ = self.events.send(event).await;
    }

    /// Its state now.
    #[must_use]
    pub fn state(&self) -> Arc<App> {
        self.state.copy()
    }

    /// Reads its state without copying it.
    pub fn read<T>(&self, look: impl FnOnce(&App) -> T) -> T {
        self.state.read(look)
    }

    /// Its own values, once it has had valid settings.
    pub fn values(&self) -> Option<Arc<serde_json::Value>> {
        Some(self.context.upgrade()?.instance.data().valid_values()?.own())
    }

    /// How many objects the release had when it was applied last.
    #[must_use]
    pub fn objects(&self) -> usize {
        self.objects.load(Ordering::Relaxed)
    }

    /// Waits until its state satisfies this. Nothing if the application is gone before.
    pub async fn wait_for(&self, holds: impl FnMut(&App) -> bool) -> Option<Arc<App>> {
        self.state.wait_for(holds).await
    }
}

/// The moment of the machine's clock.
#[must_use]
pub fn now() -> Time {
    let since = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap_or_default();
    Time(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

/// The clock of a loop: moments for waiting, see [`Moments`].
pub struct LoopClock {
    moments: Moments,
    started: tokio::time::Instant,
}

impl LoopClock {
    pub fn start() -> Self {
        Self { moments: Moments::new(now(), Duration::ZERO), started: tokio::time::Instant::now() }
    }

    /// How long to sleep for a moment that may never come.
    pub fn until(&mut self, wake: Option<Time>) -> Duration {
        let now = self.now();
        wake.map_or(SLEEP_MAX, |at| Duration::from_millis(at.0.saturating_sub(now.0)).min(SLEEP_MAX))
    }

    pub fn now(&mut self) -> Time {
        self.moments.at(now(), self.started.elapsed())
    }
}

/// Starts the loop of an application.
#[must_use]
pub fn start(mut services: Arc<Services>, instance: Instance) -> Handle {
    // The loop of a module outlives its Module object, which is recreated if somebody deletes it.
    if let Some(uid) = instance.uid.as_deref().filter(|_| !instance.id.is_module()) {
        Arc::make_mut(&mut services).cluster = services.cluster.with_application_uid(uid);
    }
    let (events, inbox) = inbox::channel(EVENTS);
    let (shown, state) = State::new(App::with_intervals(instance.id.clone(), instance.intervals));
    let (status, statuses) = watch::channel(None);
    let objects = Arc::new(AtomicUsize::new(0));
    let exported = services.metrics.begin(&instance.id.to_string(), shown.clone());
    let context = Arc::new(Context { services, instance, events: events.clone(), objects: Arc::clone(&objects) });
    let told = CancellationToken::new();
    let busy = Arc::new(told.clone().drop_guard());
    let writer = Arc::clone(&busy);
    // Both futures are made inside their tasks: one that is moved in, or that takes `self`, is stored twice.
    let (written, watched) = (Arc::clone(&context), shown.clone());
    tokio::spawn(async move {
        report::write_statuses(written, watched, statuses).await;
        drop(writer);
    });
    let (stop, drain) = (CancellationToken::new(), CancellationToken::new());
    let inspected = Arc::downgrade(&context);
    let mut driver = Driver {
        spans: spans::Spans::new(context.instance.id.clone(), context.services.metrics.clone()),
        context,
        state,
        inbox,
        status,
        flying: BTreeMap::new(),
        stop: stop.clone(),
        drain: drain.clone(),
        clock: LoopClock::start(),
        busy,
        _exported: exported,
    };
    tokio::spawn(async move { driver.run().await });
    Handle { context: inspected, events, state: shown, objects, stop, drain, told }
}

/// Removes the webhooks and the release of a module whose package is gone. No hook of any kind runs.
pub async fn purge_module(services: Arc<Services>, instance: Instance) -> Result<(), Answer> {
    let (events, _) = inbox::channel(1);
    let context = Arc::new(Context { services, instance, events, objects: Arc::default() });
    // Even while the removal waits: nothing answers them any more.
    webhooks::unregister(&context).await?;
    Box::pin(removal::uninstall(&context, &Intent::default(), true, &CancellationToken::new())).await
}

/// The failure that an unsuccessful answer stands for.
pub fn into_failure(answer: &Answer) -> Failure {
    answer.failure().cloned().unwrap_or_else(|| Failure::new("Interrupted", "it was interrupted"))
}

/// What performers of effects work with.
pub struct Context {
    services: Arc<Services>,
    instance: Instance,
    events: inbox::EventSender,
    objects: Arc<AtomicUsize>,
}

impl Context {
    fn notice(&self, mut notice: Notice) {
        self.instance.redactor.redact_notice(&mut notice);
        log::notice(&self.instance.id, &notice);
        self.services.notices.send(&self.instance.id.to_string(), notice);
    }
}

struct Driver {
    context: Arc<Context>,
    state: Changes,
    inbox: mpsc::Receiver<Box<Event>>,
    status: watch::Sender<Option<Status>>,
    flying: BTreeMap<Ticket, Stop>,
    stop: CancellationToken,
    drain: CancellationToken,
    clock: LoopClock,
    spans: spans::Spans,
    /// Held by everything that [`Handle::ended`] waits for.
    busy: Arc<DropGuard>,
    /// Its measurements, as long as the loop goes on.
    _exported: Registration,
}

/// Stops one effect, and says why.
#[derive(Debug, Clone, Default)]
struct Stop {
    token: CancellationToken,
    cause: Arc<OnceLock<Cause>>,
    /// What a hook that has ended asked for is no longer wanted either.
    operations: CancellationToken,
    operations_cause: Arc<OnceLock<Cause>>,
}

impl Stop {
    fn now(&self, cause: Option<Cause>) {
        if let Some(cause) = cause {
            // The first cause stands.
            let _ = self.cause.set(cause);
            if cause.stops_operations() {
                let _ = self.operations_cause.set(cause);
                self.operations.cancel();
            }
        }
        self.token.cancel();
    }

    /// Why what a hook asked for is no longer wanted.
    fn operations_why(&self) -> &'static str {
        self.operations_cause.get().map_or("HostStopping", |cause| cause.as_str())
    }

    /// Why it was stopped, as users see it.
    fn why(&self) -> &'static str {
        self.cause.get().map_or("HostStopping", |cause| cause.as_str())
    }
}

impl Driver {
    async fn run(&mut self) {
        let mut platform = self.context.services.platform.clone();
        let mut known = platform.borrow_and_update().clone();
        // A module hears of changes from its scheduler.
        let follows = !self.context.instance.id.is_module();
        while !self.state.read(App::is_finished) {
            let pause = self.clock.until(self.state.read(App::wake));
            let event = tokio::select! {
                Ok(()) = platform.changed(), if follows => {
                    platform.mark_changed();
                    Event::Tick
                }
                event = self.inbox.recv() => match event {
                    Some(event) => *event,
                    None => break,
                },
                () = self.stop.cancelled() => break,
                () = self.drain.cancelled(), if !self.state.read(App::would_repeat_hooks) => break,
                () = tokio::time::sleep(pause) => Event::Tick,
            };
            // Before the event, which may be the end of the pause in which it changed. The beginning of one comes first.
            if follows && event != Event::Paused(true) && platform.borrow().has_changed() {
                let before = std::mem::replace(&mut known, platform.borrow_and_update().clone());
                let unmet = self.check_requirements();
                self.step(Event::Requirements(unmet));
                if !known.renders_like(&before) {
                    self.step(Event::PlatformChanged);
                }
            }
            let event = match event {
                Event::Observed(desired) => {
                    match self.stop.run_until_cancelled(Box::pin(complete_input(&self.context, desired))).await {
                        Some(input) => Event::Input(Box::new(input)),
                        None => break,
                    }
                }
                event => event,
            };
            match &event {
                Event::Answered(ticket, _) => {
                    self.flying.remove(ticket);
                }
                // No status of this process may take back the step of a deletion that an earlier one began.
                Event::Input(input) if input.desired.deleting && self.state.read(|app| app.desired().is_none()) => {
                    *self.context.instance.deletion_step.lock().await = input.desired.deletion_step;
                }
                _ => {}
            }
            self.step(event);
        }
        for stop in self.flying.values() {
            stop.now(None);
        }
        self.context.instance.stop();
        if self.state.read(App::is_finished) {
            self.context.services.runs.retire(&self.context.instance.id.to_string());
        }
    }

    fn step(&mut self, mut event: Event) {
        self.context.instance.redactor.redact_event(&mut event);
        let now = self.clock.now();
        self.spans.before(&event);
        let effects = self.state.step(|app| pipeline::step(app, event, now));
        self.state.read(|app| self.spans.after(app));
        let mut asked = None;
        for effect in effects {
            match effect {
                Effect::CheckRequirements { ticket } => asked = Some((ticket, words(&effect))),
                effect => self.perform(effect),
            }
        }
        // Answered here and now, so that no change of the platform overtakes the answer.
        if let Some((ticket, what)) = asked {
            let answer = Answer::Requirements(self.check_requirements());
            self.context.notice(Notice::Ended { what, ms: 0, outcome: outcome(&answer) });
            self.step(Event::Answered(ticket, answer));
        }
    }

    /// Returns the unmet requirements, after telling the application whether they are only unknown.
    fn check_requirements(&mut self) -> Vec<String> {
        let (unmet, unknown) = package::check_requirements(&self.context);
        self.step(Event::Unsettled(unknown));
        unmet
    }

    fn report_missing_package(&self) {
        let Some(why) = self.state.read(|app| app.deleted_without_package().cloned()) else { return };
        let message = format!("delete hooks do not run and orphan resources stay: {}: {}", why.reason, why.message);
        self.warn(Failure::new("DeleteHooksNotRun", message));
    }

    fn warn(&self, warning: Failure) {
        let (context, busy) = (Arc::clone(&self.context), Arc::clone(&self.busy));
        tokio::spawn(async move {
            report::warn(&context, warning).await;
            drop(busy);
        });
    }

    fn perform(&mut self, effect: Effect) {
        match effect {
            Effect::Cancel { ticket, cause } => {
                tracing::debug!(application = %self.context.instance.id, ticket = ticket.0, cause = cause.as_str(), "cancelling");
                if let Some(stop) = self.flying.get(&ticket) {
                    stop.now(Some(cause));
                }
            }
            Effect::Signal(signal) => {
                if let Some(scheduler) = &self.context.instance.scheduler {
                    scheduler(signal);
                }
            }
            Effect::Warn(warning) => self.warn(warning),
            Effect::WriteStatus(status) => {
                self.context.notice(Notice::Status(status.clone()));
                self.status.send_replace(Some(*status));
            }
            effect => {
                let Some(ticket) = effect.ticket() else { return };
                // Hooks of other queues run beside a step of the lifecycle, whose input must not change under it.
                if !matches!(effect, Effect::RunHook { .. } | Effect::SetWebhooks { .. }) {
                    let intent = self.state.read(App::intent);
                    self.context.instance.data().intent = intent;
                }
                if matches!(effect, Effect::Uninstall { .. }) {
                    self.report_missing_package();
                }
                let stop = Stop::default();
                self.flying.insert(ticket, stop.clone());
                let span = self.spans.of(&effect);
                tokio::spawn(
                    answer(Arc::clone(&self.context), effect, ticket, stop, Arc::clone(&self.busy)).instrument(span),
                );
            }
        }
    }
}

/// Adds to [`Event::Observed`] the options that it has no fields for. Each of them changes [`Desired::retry`] or matters only
/// in a deletion. It waits for the API server: acting without them could repeat a rotation or delete a kept release.
async fn complete_input(context: &Context, desired: Desired) -> ApplicationInput {
    if desired.retry.is_empty() && !desired.deleting {
        return desired.into();
    }
    loop {
        match context.services.cluster.live_input(&context.instance.id).await {
            Ok(live) => return ApplicationInput { desired, ..live },
            Err(error) => {
                tracing::warn!(application = %context.instance.id, error = error.chain(), "cannot read its annotations yet")
            }
        }
        tokio::time::sleep(INPUT_RETRY).await;
    }
}

/// Performs an effect and sends its answer, whatever happens.
async fn answer(context: Arc<Context>, effect: Effect, ticket: Ticket, stop: Stop, _busy: Arc<DropGuard>) {
    let what = words(&effect);
    let shown = !matches!(
        effect,
        Effect::RunHook { .. }
            | Effect::PersistDeletion { .. }
            | Effect::PersistSuspension { .. }
            | Effect::CheckDrift { .. }
            | Effect::ClearApproval { .. }
    );
    let describes_package = matches!(effect, Effect::Deploy { .. } | Effect::Adopt { .. } | Effect::Load { .. });
    if shown {
        context.notice(Notice::Began { what: what.clone() });
    }
    let prepares = matches!(effect, Effect::Deploy { .. } | Effect::Load { .. } | Effect::Configure { .. });
    let token = stop.token.clone();
    let starts_bindings = matches!(effect, Effect::StartBindings { .. });
    let is_probe = hooks::is_readiness_probe(&context, &effect);
    let begun = Instant::now();
    let work = tokio::spawn(act(Arc::clone(&context), effect, stop).in_current_span());
    let answer = work.await.unwrap_or_else(|error| {
        tracing::error!(application = %context.instance.id, %error, "an effect panicked: this is a bug in Barbless");
        Answer::Failed(Failure::new("InternalError", format!("{what}: the host failed ({error})")))
    });
    if shown {
        let (mut text, failed) = match (&answer, answer.failure()) {
            (_, Some(it)) => (format!("[{}] {}", it.reason, it.message), true),
            (Answer::Cancelled, _) => ("cancelled".to_owned(), false),
            (other, _) => (outcome(other), false),
        };
        context.instance.redactor.redact(&mut text);
        context.instance.data().steps.push(&what, elapsed_ms(begun), &text, failed);
    }
    match (&answer, answer.failure()) {
        // Not being ready is a state, which the status reports.
        (Answer::Failed(_), _) if is_probe => {}
        (_, Some(failure)) => {
            crate::spans::fail(&tracing::Span::current(), &failure.reason);
            context.notice(Notice::Failed { what, failure: failure.clone() });
        }
        (Answer::Cancelled, _) => {
            context.notice(Notice::Ended { what, ms: elapsed_ms(begun), outcome: "cancelled".into() })
        }
        (other, _) if shown => {
            context.notice(Notice::Ended { what, ms: elapsed_ms(begun), outcome: outcome(other) });
        }
        _ => {}
    }
    if describes_package {
        let _ = context.events.send(Event::PackageConditions(report::package_conditions(&context))).await;
    }
    if prepares && answer.failure().is_some() {
        token.run_until_cancelled(Box::pin(health::watch_deployed(&context))).await;
    }
    // Taken before the answer: after it, other bindings may have taken the place of these.
    let gate = if starts_bindings && answer == Answer::Done { bindings::gate(&context).await } else { None };
    let _ = context.events.send(Event::Answered(ticket, answer)).await;
    if let Some(gate) = gate {
        gate.open();
    }
}

fn elapsed_ms(begun: Instant) -> u64 {
    u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX)
}

/// Each effect is a future of its own on the heap: together they would be a very large one.
async fn act(context: Arc<Context>, effect: Effect, stop: Stop) -> Answer {
    fn boxed(future: impl Future<Output = Answer> + Send + 'static) -> BoxFuture<'static, Answer> {
        Box::pin(future)
    }
    fn done(result: Result<(), impl Into<Answer>>) -> Answer {
        result.map_or_else(Into::into, |()| Answer::Done)
    }
    let intent = context.instance.intent();
    // These only read, or write with a precondition, so they can be dropped at any point: a registry that hangs does not hold up a newer wish.
    let droppable = matches!(
        effect,
        Effect::Deploy { .. } | Effect::Load { .. } | Effect::CheckDrift { .. } | Effect::CorrectDrift { .. }
    );
    let dropped = droppable.then(|| stop.token.clone());
    let work = match effect {
        Effect::Deploy { version, .. } => boxed(async move {
            terminating::mark_unavailable_package(&context, done(package::deploy(&context, &version).await)).await
        }),
        Effect::Load { version, .. } => boxed(async move {
            let answer = package::load(&context, &version).await.map_or_else(|answer| answer, Answer::Loaded);
            terminating::mark_unavailable_package(&context, answer).await
        }),
        Effect::Adopt { .. } => return done(package::adopt(&context)),
        Effect::Configure { settings, .. } => boxed(async move { done(package::configure(&context, settings).await) }),
        Effect::StartBindings { .. } => boxed(async move { bindings::start(&context, &stop.token).await }),
        Effect::StopBindings { .. } => boxed(async move {
            bindings::stop(&context).await;
            Answer::Done
        }),
        Effect::RunHook { hook, trigger, attempt, .. } => boxed(async move {
            let deletes = matches!(trigger, Trigger::Lifecycle(Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm));
            let answer = hooks::run(&context, &hook, trigger, attempt, &stop).await;
            if deletes && answer.failure().is_some() {
                Box::pin(terminating::report(&context)).await;
            }
            answer
        }),
        // Whether objects are taken over, and what is done about fields of others, is for the plan to use.
        Effect::Render { maintenance, take_over, .. } => boxed(async move {
            let rendered = release::render(&context, maintenance, take_over).await;
            rendered.map_or_else(Answer::Failed, Answer::Rendered)
        }),
        Effect::Apply { .. } => boxed(async move { done(release::apply(&context, &intent, &stop.token).await) }),
        Effect::CheckDrift { .. } => {
            boxed(async move { drift::check(&context, &intent).await.map_or_else(Answer::Failed, Answer::Drifted) })
        }
        Effect::CorrectDrift { edits, .. } => boxed(async move {
            drift::correct(&context, &intent, &edits).await.map_or_else(|answer| answer, Answer::Corrected)
        }),
        Effect::ClearApproval { id, .. } => boxed(async move {
            approval::clear(&context, &id).await;
            Answer::ApprovalCleared
        }),
        Effect::PinRollback { .. } => {
            boxed(async move { requests::pin_rollback(&context).await.unwrap_or_else(Answer::Failed) })
        }
        Effect::Rollback { revision, .. } => {
            boxed(async move { requests::roll_back(&context, &intent, revision, &stop.token).await })
        }
        Effect::SettleRollback { revision, .. } => {
            boxed(async move { done(requests::settle_rollback(&context, revision).await) })
        }
        Effect::Uninstall { skip_hooks, .. } => {
            boxed(async move { done(removal::uninstall(&context, &intent, skip_hooks, &stop.token).await) })
        }
        Effect::Purge { .. } => boxed(async move { done(release::purge(&context, &intent).await) }),
        Effect::Undeploy { .. } => boxed(async move { done(package::undeploy(&context).await) }),
        Effect::PersistDeletion { step, .. } => {
            boxed(async move { done(report::persist_deletion(&context, step).await) })
        }
        Effect::PersistSuspension { step, .. } => boxed(async move {
            let skips_hooks = context.instance.id.is_module() && intent.desired.skip_delete_hooks;
            if step == Some(DeletionStep::BeforeHooks)
                && let Err(answer) = Box::pin(removal::check_data_loss(&context, &intent, skips_hooks)).await
            {
                return answer;
            }
            report::persist_suspension(&context, step).await
        }),
        Effect::RemoveFinalizer { .. } => {
            boxed(async move { done(removal::remove_finalizer(&context, &intent).await) })
        }
        Effect::CheckEnabled { platform, .. } => boxed(async move {
            package::check_enabled(&context, &platform).await.map_or_else(Answer::Failed, Answer::Requirements)
        }),
        Effect::EnsureCrds { .. } => boxed(async move { done(crds::ensure(&context).await) }),
        Effect::SetWebhooks { registered, .. } => boxed(async move {
            let set =
                if registered { webhooks::register(&context).await } else { webhooks::unregister(&context).await };
            set.map_or_else(Answer::Failed, |()| Answer::Registered(registered))
        }),
        // The loop does these itself.
        Effect::CheckRequirements { .. }
        | Effect::Warn(_)
        | Effect::Signal(_)
        | Effect::Cancel { .. }
        | Effect::WriteStatus(_) => {
            return Answer::Done;
        }
    };
    match dropped {
        Some(token) => token.run_until_cancelled(work).await.unwrap_or(Answer::Cancelled),
        None => work.await,
    }
}

/// An effect in words.
fn words(effect: &Effect) -> String {
    match effect {
        Effect::Deploy { version, .. } => format!("fetch package {version}"),
        Effect::Load { version, .. } => format!("load package {version}"),
        Effect::Adopt { .. } => "activate the loaded package".to_owned(),
        Effect::CheckRequirements { .. } => "check requirements".to_owned(),
        Effect::Configure { .. } => "check settings".to_owned(),
        Effect::StartBindings { .. } => "start schedules and watches".to_owned(),
        Effect::StopBindings { .. } => "stop schedules and watches".to_owned(),
        Effect::RunHook { hook, trigger, .. } => format!("hook '{hook}' ({})", trigger.as_str()),
        Effect::Render { .. } => "render templates".to_owned(),
        Effect::Apply { .. } => "apply objects".to_owned(),
        Effect::CheckDrift { .. } => "check for missing objects".to_owned(),
        Effect::CorrectDrift { .. } => "correct edited objects".to_owned(),
        Effect::ClearApproval { .. } => "clear the used approval".to_owned(),
        Effect::Warn(_) => "write a warning".to_owned(),
        Effect::PinRollback { .. } => "look up the revision to roll back to".to_owned(),
        Effect::Rollback { revision, .. } => format!("roll back to revision {revision}"),
        Effect::SettleRollback { .. } => "clear the rollback request".to_owned(),
        Effect::Uninstall { .. } => "remove objects".to_owned(),
        Effect::Purge { .. } => "delete orphans".to_owned(),
        Effect::Undeploy { .. } => "unload package".to_owned(),
        Effect::PersistDeletion { step, .. } => format!("record deletion step {}", step.as_str()),
        Effect::PersistSuspension { .. } => "record suspension step".to_owned(),
        Effect::RemoveFinalizer { .. } => "remove finalizer".to_owned(),
        Effect::CheckEnabled { .. } => "check whether it is enabled".to_owned(),
        Effect::EnsureCrds { .. } => "apply CRDs".to_owned(),
        Effect::SetWebhooks { registered: true, .. } => "register webhooks".to_owned(),
        Effect::SetWebhooks { registered: false, .. } => "remove webhooks".to_owned(),
        Effect::Signal(_) => "notify the scheduler".to_owned(),
        Effect::Cancel { .. } => "cancel".to_owned(),
        Effect::WriteStatus(_) => "write status".to_owned(),
    }
}

fn outcome(answer: &Answer) -> String {
    match answer {
        Answer::Loaded(loaded) if loaded.hooks.len() == 1 => "1 hook".to_owned(),
        Answer::Loaded(loaded) => format!("{} hooks", loaded.hooks.len()),
        Answer::Requirements(unmet) if unmet.is_empty() => "all met".to_owned(),
        Answer::Requirements(unmet) => unmet.join("; "),
        Answer::Rendered(rendered) => match &rendered.released {
            Some(last) if last.digest == rendered.digest && rendered.missing == 0 => "unchanged".to_owned(),
            Some(last) if last.holds_against(&rendered.digest) => "superseded by a rollback".to_owned(),
            Some(_) => "changed".to_owned(),
            None => "new".to_owned(),
        },
        Answer::Missing(count) => format!("{count} missing"),
        Answer::Revision(revision) => format!("revision {revision}"),
        _ => "done".to_owned(),
    }
}
