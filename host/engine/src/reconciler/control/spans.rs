//! Where a reconciliation begins and ends, for traces, metrics and the log; and the span of each effect.
//!
//! A reconciliation is one attempt to empty the lifecycle queue. It ends when the queue is empty, a task fails or a newer
//! wish cancels it; a retry is a new one. The periodic look for missing objects is none, and like a run of a hook for an
//! event or a schedule it is a trace of its own.

use std::time::Instant;

use barbless_lifecycle::effect::Work;
use barbless_lifecycle::event::{Answer, Event};
use barbless_lifecycle::pipeline::{App, Task};
use barbless_package::hook::Trigger;
use barbless_package::identity::ApplicationId;
use barbless_package::queue::Ticket;
use tracing::Span;
use tracing::field::Empty;

use super::profile::Profile;
use crate::metrics::{Metrics, Reconciling};
use crate::reconciler::environment::clock::elapsed_ms;
use crate::reconciler::environment::log::APPLICATION;
use crate::spans::{self, SPANS};

/// Follows the reconciliations of one application.
pub(super) struct Spans {
    application: ApplicationId,
    metrics: Metrics,
    current: Option<Reconciliation>,
}

struct Reconciliation {
    span: Span,
    cause: &'static str,
    begun: Instant,
    counted: Reconciling,
    /// The effect that it waits for.
    running: Option<Ticket>,
    cancelled: bool,
    /// Reason with which its last task was given up for good.
    refused: Option<String>,
}

impl Spans {
    pub(super) fn new(application: ApplicationId, metrics: Metrics) -> Self {
        Self { application, metrics, current: None }
    }

    /// Sees an event before the domain does: a task that is refused leaves no trace in the queue.
    pub(super) fn before(&mut self, event: &Event) {
        if let (Some(current), Event::Answered(ticket, Answer::Refused(failure))) = (&mut self.current, event)
            && current.running == Some(*ticket)
        {
            current.refused = Some(failure.reason.clone());
        }
    }

    /// Sees the state after an event.
    pub(super) fn after(&mut self, app: &App) {
        let head = app.lifecycle().head().filter(|head| head.task != Task::CheckDrift);
        let running = head.and_then(|head| head.running);
        if let Some(current) = &self.current {
            let failure = head.filter(|_| running.is_none()).and_then(|head| head.failure.as_ref());
            if current.cancelled && current.running != running {
                self.end("cancelled", None);
            } else if let Some(reason) = current.refused.as_ref().or(failure.map(|it| &it.reason)).cloned() {
                self.end("error", Some(&reason));
            } else if head.is_none() {
                self.end("success", None);
            }
        }
        if self.current.is_none() && running.is_some() {
            self.begin(app);
        }
        if let Some(current) = &mut self.current {
            (current.running, current.cancelled) = (running, head.is_some_and(|head| head.cancelled));
        }
    }

    fn begin(&mut self, app: &App) {
        let cause = app.last_cause().as_str();
        let span = tracing::info_span!(target: SPANS, parent: None, "application.reconcile", application = %self.application,
            cause, version = app.input().map(|it| it.version()), result = Empty, otel.status_code = Empty,
            "error.type" = Empty);
        let (begun, counted) = (Instant::now(), self.metrics.process().reconciling());
        self.current =
            Some(Reconciliation { span, cause, begun, counted, running: None, cancelled: false, refused: None });
    }

    fn end(&mut self, result: &'static str, reason: Option<&str>) {
        let Some(Reconciliation { span, cause, begun, counted, .. }) = self.current.take() else { return };
        counted.end(result, begun.elapsed());
        span.record("result", result);
        if let Some(reason) = reason {
            spans::fail(&span, reason);
        }
        let _entered = span.enter();
        tracing::info!(target: APPLICATION, application = %self.application, cause, result, error.code = reason,
            duration_ms = elapsed_ms(begun), "reconciliation ended");
    }

    /// The span in which an effect is performed.
    pub(super) fn of(&self, ticket: Ticket, work: &Work) -> Span {
        let (hook, trigger) = match work {
            Work::RunHook { hook, trigger, .. } => (Some(hook.as_str()), Some(trigger)),
            _ => (None, None),
        };
        // These are in the queues of their hooks, but the reconciliation has asked for them.
        let synchronises = matches!(trigger, Some(Trigger::Synchronization { .. }));
        let within = self.current.as_ref().filter(|current| synchronises || current.running == Some(ticket));
        let parent = within.and_then(|current| current.span.id());
        tracing::info_span!(target: SPANS, parent: parent, "effect", otel.name = Profile::of(work).span, application = %self.application,
            code.function.name = hook, binding = trigger.map(Trigger::as_str), faas.invocation_id = Empty,
            otel.status_code = Empty, "error.type" = Empty)
    }
}
