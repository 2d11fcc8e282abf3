//! Performs effects against the cluster. Each runs in a task of its own, so a panic ends that effect and nothing else.

use std::collections::{BTreeMap, VecDeque};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Instant;

use barbless_lifecycle::effect::{Effect, Work};
use barbless_lifecycle::event::{Answer, Event, Failure};
use barbless_lifecycle::gate::AdmittedProtection;
use barbless_lifecycle::pipeline::App;
use barbless_lifecycle::status::Status;
use barbless_package::hook::Trigger;
use barbless_package::package::requirement::Platform;
use barbless_package::queue::{Ticket, Time};
use barbless_package::reason::Code;
use barbless_release::application::Intent;
use futures::FutureExt as _;
use tokio::sync::{mpsc, watch};
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::Instrument as _;

use super::actions::resume_actions;
use super::effects::act;
use super::profile::{Kind, Profile};
use super::spans::Spans;
use super::status::{package_conditions, write_statuses};
use super::{Parts, Performer, derived_request, run_loop};
use crate::progress::Notice;
use crate::reconciler::environment::clock::{LoopClock, elapsed_ms};
use crate::reconciler::environment::locked;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::gate::approvals;
use crate::reconciler::health;
use crate::reconciler::package::requirements::check_requirements;
use crate::reconciler::release::repair;
use crate::state::{Changes, State};

pub(super) struct LivePerformer {
    parts: Arc<Parts>,
    /// Events that come before those of the inbox.
    ready: VecDeque<Event>,
    inbox: mpsc::Receiver<Box<Event>>,
    platform: watch::Receiver<Platform>,
    /// The platform that the application was last told of.
    known_platform: Platform,
    status: watch::Sender<Option<Status>>,
    flying: BTreeMap<Ticket, Stop>,
    stop: CancellationToken,
    drain: CancellationToken,
    clock: LoopClock,
    spans: Spans,
    /// Held by everything that `Handle::ended` waits for.
    busy: Arc<DropGuard>,
}

impl LivePerformer {
    /// Also starts the task that writes the status.
    pub(super) fn new(
        parts: Arc<Parts>,
        state: State,
        inbox: mpsc::Receiver<Box<Event>>,
        (stop, drain, busy): (CancellationToken, CancellationToken, DropGuard),
    ) -> Self {
        let ((status, statuses), busy) = (watch::channel(None), Arc::new(busy));
        let (written, writing) = (Arc::clone(&parts), Arc::clone(&busy));
        tokio::spawn(async move {
            write_statuses(written, state, statuses).await;
            drop(writing);
        });
        let mut platform = parts.env.services.platform.clone();
        let known_platform = platform.borrow_and_update().clone();
        let spans = Spans::new(parts.env.id.clone(), parts.env.services.metrics.clone());
        let ((ready, flying), clock) = (Default::default(), LoopClock::start());
        Self { parts, ready, inbox, platform, known_platform, status, flying, stop, drain, clock, spans, busy }
    }

    pub(super) async fn run(&mut self, state: &Changes) {
        let env = Arc::clone(&self.parts.env);
        run_loop(&env, state, self).await;
        self.flying.values().for_each(|stop| stop.now(None));
        self.parts.bindings.abort();
        self.parts.health.stop();
        if state.read(App::is_finished) {
            env.services.runs.retire(&env.id.to_string());
        }
    }

    fn warn(&self, warning: Failure) {
        let (env, busy) = (Arc::clone(&self.parts.env), Arc::clone(&self.busy));
        tokio::spawn(async move {
            env.warn(warning).await;
            drop(busy);
        });
    }

    /// It does not delay a shutdown, because the next process repeats it.
    fn protect(&self, admitted: AdmittedProtection) {
        let parts = Arc::clone(&self.parts);
        let work = async move { repair::protect(&parts.release, &admitted).await };
        let work = self.drain.clone().run_until_cancelled_owned(Box::pin(work));
        tokio::spawn(self.stop.clone().run_until_cancelled_owned(work));
    }

    fn start(&mut self, effect: Effect) {
        let env = &self.parts.env;
        match effect {
            Effect::Cancel(ticket, cause) => {
                tracing::debug!(application = %env.id, ticket = ticket.0, cause = cause.as_str(), "cancelling");
                self.flying.get(&ticket).inspect(|stop| stop.now(Some(cause)));
            }
            Effect::Signal(signal) => {
                if let Some(scheduler) = &env.instance.scheduler {
                    scheduler(signal);
                }
            }
            Effect::Warn(warning) => self.warn(warning),
            Effect::RepairDuringHook => self.parts.release.repair_due.notify_one(),
            Effect::ProtectObjects(admitted) => self.protect(admitted),
            Effect::WriteStatus(status) => {
                env.notice(Notice::Status(status.clone()));
                self.status.send_replace(Some(*status));
            }
            // Answered next, so that no change of the platform overtakes the answer.
            Effect::Perform { ticket, work: work @ Work::CheckRequirements, .. } => {
                let (unmet, unknown) = check_requirements(&self.parts.packages);
                let answer = Answer::Requirements(unmet);
                env.notice(Notice::Ended { what: Profile::of(&work).words, ms: 0, outcome: outcome(&answer) });
                self.ready.push_front(Event::Answered(ticket, answer));
                self.ready.push_front(Event::Unsettled(unknown));
            }
            Effect::Perform { ticket, work, intent } => {
                let (parts, busy) = (Arc::clone(&self.parts), Arc::clone(&self.busy));
                let (stop, span) = (Stop::default(), self.spans.of(ticket, &work));
                self.flying.insert(ticket, stop.clone());
                let work = async move {
                    answer(parts, *intent, work, ticket, stop).await;
                    drop(busy);
                };
                tokio::spawn(work.instrument(span));
            }
        }
    }
}

impl Performer for LivePerformer {
    async fn next_event(&mut self, state: &Changes) -> Option<Event> {
        if let Some(event) = self.ready.pop_front() {
            return Some(event);
        }
        // A module hears of changes from its scheduler.
        let follows = !self.parts.env.id.is_module();
        let pause = self.clock.until(state.read(App::wake));
        let event = tokio::select! {
            Ok(()) = self.platform.changed(), if follows => {
                self.platform.mark_changed();
                Event::Tick
            }
            event = self.inbox.recv() => *event?,
            () = self.stop.cancelled() => return None,
            () = self.drain.cancelled(), if !state.read(App::would_repeat_hooks) => return None,
            () = tokio::time::sleep(pause) => Event::Tick,
        };
        // No status of this process may take back the step of a deletion that an earlier one began.
        if let Event::Input(input) = &event
            && input.observed.is_deleting
            && state.read(|app| app.input().is_none())
        {
            *self.parts.deletion_step.lock().await = input.observed.deletion_step;
        }
        // Before the event, which may be the end of the pause in which it changed. The beginning of one comes first.
        if !follows || event == Event::Paused(true) || !self.platform.borrow().has_changed() {
            let Some(usage) = locked(&self.parts.env.meter).take() else { return Some(event) };
            self.ready.push_back(event);
            return Some(Event::Spent(usage));
        }
        let before = std::mem::replace(&mut self.known_platform, self.platform.borrow_and_update().clone());
        let (unmet, unknown) = check_requirements(&self.parts.packages);
        let changed = (!self.known_platform.renders_like(&before)).then_some(Event::PlatformChanged);
        self.ready.extend([Some(Event::Requirements(unmet)), changed, Some(event)].into_iter().flatten());
        Some(Event::Unsettled(unknown))
    }

    fn begin_step(&mut self, event: &Event) -> Time {
        if let Event::Answered(ticket, _) = event {
            self.flying.remove(ticket);
        }
        if self.ready.is_empty() {
            // Events are large, and an operator has thousands of loops.
            self.ready.shrink_to_fit();
        }
        self.spans.before(event);
        self.clock.now()
    }

    fn perform(&mut self, effects: Vec<Effect>, state: &Changes) {
        state.read(|app| self.spans.after(app));
        effects.into_iter().for_each(|effect| self.start(effect));
    }
}

/// Does the work, and repeats it if what it lacked has been approved meanwhile.
async fn act_with_approvals(parts: Arc<Parts>, intent: Intent, work: Work, stop: Stop) -> Answer {
    loop {
        let approved = approvals::of_application(&parts.env, &intent);
        let answer = act(Arc::clone(&parts), intent.clone(), work.clone(), stop.clone()).await;
        let answer = derived_request::complete(&parts, &intent, answer).await;
        if answer.failure().is_none()
            || approvals::of_application(&parts.env, &intent).iter().all(|it| approved.contains(it))
        {
            return answer;
        }
    }
}

/// Does the work and sends its answer, whatever happens.
async fn answer(parts: Arc<Parts>, intent: Intent, work: Work, ticket: Ticket, stop: Stop) {
    let Profile { words: what, kind, .. } = Profile::of(&work);
    let shown = kind.is_shown();
    if shown {
        parts.env.notice(Notice::Began { what: what.clone() });
    }
    let token = stop.token.clone();
    let is_probe = matches!(work, Work::RunHook { trigger: Trigger::Readiness, .. });
    let begun = Instant::now();
    let (acting, wanted) = (Arc::clone(&parts), intent.clone());
    let work = async move {
        match kind.needs_approval() {
            true => act_with_approvals(acting, wanted, work, stop).await,
            false => act(acting, wanted, work, stop).await,
        }
    };
    let answer = AssertUnwindSafe(Box::pin(work)).catch_unwind().await.unwrap_or_else(|panic| {
        let error = panic.downcast_ref::<String>().map(String::as_str).or(panic.downcast_ref::<&str>().copied());
        let error = error.unwrap_or("a panic");
        tracing::error!(application = %parts.env.id, error, "an effect panicked: this is a bug in Barbless");
        Answer::Failed(Code::InternalError.failure(format!("{what}: the host failed ({error})")))
    });
    for warning in parts.env.cluster.take_warnings() {
        Box::pin(parts.env.warn_user(Code::ApiWarning.failure(warning))).await;
    }
    if shown {
        let (mut text, failed) = match (&answer, answer.failure()) {
            (_, Some(it)) => (format!("[{}] {}", it.reason, it.message), true),
            (Answer::Cancelled, _) => ("cancelled".to_owned(), false),
            (other, _) => (outcome(other), false),
        };
        parts.env.instance.redactor.redact(&mut text);
        locked(&parts.steps).push(&what, elapsed_ms(begun), &text, failed);
    }
    match (&answer, answer.failure()) {
        // Not being ready is a state, which the status reports.
        (Answer::Failed(_), _) if is_probe => {}
        // The record of the run has said so.
        (_, Some(failure)) if failure.reason == Code::HookNotYet => {}
        (_, Some(failure)) => {
            crate::spans::fail(&tracing::Span::current(), &failure.reason);
            parts.env.notice(Notice::Failed { what, failure: failure.clone() });
        }
        (Answer::Cancelled, _) => {
            parts.env.notice(Notice::Ended { what, ms: elapsed_ms(begun), outcome: "cancelled".into() })
        }
        (other, _) if shown => {
            parts.env.notice(Notice::Ended { what, ms: elapsed_ms(begun), outcome: outcome(other) });
        }
        _ => {}
    }
    if kind.describes_package() {
        let _ = parts.env.events.send(Event::PackageConditions(package_conditions(&parts))).await;
    }
    let answer = match answer {
        Answer::Loaded(_) => Box::pin(resume_actions(&parts)).await.map_or_else(Answer::Failed, |()| answer),
        _ => answer,
    };
    if kind.precedes_health() && (answer.failure().is_some() || intent.input.spec.paused) && !intent.is_uninstalling() {
        token.run_until_cancelled(Box::pin(health::watch_deployed(&parts.health, &intent))).await;
    }
    // Taken before the answer: after it, other bindings may have taken the place of these.
    let barrier =
        if kind == Kind::BindingStart && answer == Answer::Done { parts.bindings.barrier().await } else { None };
    let _ = parts.env.events.send(Event::Answered(ticket, answer)).await;
    if let Some(barrier) = barrier {
        barrier.open();
    }
}

fn outcome(answer: &Answer) -> String {
    match answer {
        Answer::Loaded(loaded) if loaded.hooks.len() == 1 => "1 hook".to_owned(),
        Answer::Loaded(loaded) => format!("{} hooks", loaded.hooks.len()),
        Answer::Requirements(unmet) if unmet.is_empty() => "all met".to_owned(),
        Answer::Requirements(unmet) => unmet.join("; "),
        Answer::Rendered(rendered, _) => match &rendered.released {
            Some(last) if last.digest == rendered.digest && rendered.missing == 0 => "unchanged".to_owned(),
            Some(last) if last.holds_against(&rendered.digest) => "superseded by a rollback".to_owned(),
            Some(_) => "changed".to_owned(),
            None => "new".to_owned(),
        },
        Answer::Revision(revision) => format!("revision {revision}"),
        _ => "done".to_owned(),
    }
}
