//! Decides what the outcome of a run leads to. The operator, `plan`, `test` and `replay` all use this one rule.

use std::borrow::Cow;

use super::{Clock, Measurement, RunEnd, RunOutcome, Usage, ValuesChange};
use crate::failure::Failure;
use crate::limits::Limit;
use crate::patch_collector::Operation;
use crate::reason::{Code, ExitClass};

/// The part of a run's output that takes effect, provided that all of it passes the grant and the values schema.
#[derive(Debug, Clone, PartialEq)]
pub struct RunEffects<'a> {
    /// The operations to apply, in order.
    pub operations: Vec<&'a Operation>,
    /// The changes to commit. A release stores the outputs with the values of their hook.
    pub values: Cow<'a, [ValuesChange]>,
    /// The metrics to export.
    pub metrics: &'a [Measurement],
    /// The failure to report, if the hook did not succeed.
    pub failure: Option<Failure>,
}

impl RunOutcome {
    /// An outcome without any output.
    #[must_use]
    pub fn new(end: RunEnd, usage: Usage) -> Self {
        let (operations, values, outputs, log, metrics, reply) = Default::default();
        Self { end, operations, values, outputs, log, metrics, reply, usage }
    }

    /// A successful run takes full effect. Of a failed run, only the operations marked `on_failure` are applied. Of one
    /// that answered "not yet", all operations are.
    #[must_use]
    pub fn effects(&self, hook: &str) -> RunEffects<'_> {
        if self.end.is_ok() {
            let operations = self.operations.iter().collect();
            return RunEffects { operations, values: self.stored_changes(), metrics: &self.metrics, failure: None };
        }
        let (reason, retry_after_ms) = match &self.end {
            RunEnd::HookError(error) => (error.code.as_str(), error.retry_after_ms),
            other => (other.reason(), None),
        };
        let message = match &self.end {
            // Its code is the reason, which is shown beside the message.
            RunEnd::HookError(error) if !self.end.is_not_yet() => format!("hook '{hook}': {}", error.message),
            end => format!("hook '{hook}': {end}"),
        };
        RunEffects {
            operations: self
                .operations
                .iter()
                .filter(|operation| operation.on_failure || self.end.is_not_yet())
                .collect(),
            values: Cow::Borrowed(&[]),
            metrics: &[],
            failure: Some(Failure { reason: reason.to_owned(), message, hint: self.end.hint(), retry_after_ms }),
        }
    }

    /// The operations that a failed run discards, if others would be applied. They must pass the grant too.
    pub fn discarded_operations(&self) -> impl Iterator<Item = &Operation> {
        let applies_some = self.end.is_failure() && self.operations.iter().any(|it| it.on_failure);
        self.operations.iter().filter(move |it| applies_some && !it.on_failure)
    }

    /// The failure of this run, if the refusal of a discarded operation keeps the others from being applied. It does
    /// if the operation is denied or malformed, but not if its kind is not served: the run may have failed for that reason.
    #[must_use]
    pub fn withheld_by(&self, hook: &str, refusal: &Failure) -> Option<Failure> {
        let what = match Code::parse(&refusal.reason) {
            Some(Code::BadOperation | Code::BadPatch | Code::JqBadProgram) => "malformed",
            _ if ExitClass::of(&refusal.reason) == ExitClass::Denied => "denied",
            _ => return None,
        };
        let failure = self.effects(hook).failure?;
        let why = format!("no operation is applied, because one is {what}: {}", refusal.message);
        let hint = Vec::from_iter(failure.hint.iter().cloned().chain([why])).join("; ");
        Some(failure.hint(hint))
    }
}

impl RunEnd {
    /// What the author can do about it.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        let hint = match self {
            Self::HookError(error) => return error.hint.clone(),
            // The engine tells no more than that. In safe Rust nothing else gets beyond the memory: the stack comes first in
            // it, and grows towards its beginning. What ends the stack of calls has a reason of its own.
            Self::Trap { message, panic: None, .. } if message.contains("out of bounds memory access") => {
                "the component probably overflowed its stack, through unbounded recursion or large values on the \
                 stack; the log lines before the trap are in the run record"
            }
            Self::Trap { .. } => "the log lines before the trap are in the run record",
            Self::OutOfMemory { what, .. } if what == "stack" => "reduce the recursion; the stack size is fixed",
            Self::OutOfMemory { what, .. } if what == Self::OUTPUT_MEMORY => {
                "hand over fewer or smaller objects and values in one run; each map takes 640 bytes, and a YAML alias \
                 counts each time that it is used"
            }
            Self::TimedOut { clock: Clock::Cpu, .. } => {
                "look for an endless loop, starting at the end of the run's log; if the work is needed, reduce the data \
                 of one run"
            }
            Self::TimedOut { .. } => "look for a slow request or a long sleep, starting at the end of the run's log",
            Self::OutOfMemory { .. } => "reduce the work or data of one run, for example with a filter on its bindings",
            Self::TooManyCalls { .. } => {
                "make fewer host calls, for example by reading a whole snapshot or document at once"
            }
            Self::BadOutput { .. } => {
                "correct the hook; if the message names a limit, do less in one run or raise that limit"
            }
            Self::Ok
            | Self::Denied { .. }
            | Self::OperationRefused { .. }
            | Self::Unsettled { .. }
            | Self::Cancelled { .. }
            | Self::HostFault { .. } => return None,
        };
        Some(self.limit().map_or_else(|| hint.to_owned(), |limit| format!("{hint}; or {}", limit.how_to_raise())))
    }

    /// The limit that ended the run, if it is one that can be set.
    #[must_use]
    pub fn limit(&self) -> Option<Limit> {
        match self {
            Self::TimedOut { clock: Clock::Cpu, .. } => Some(Limit::CpuTime),
            Self::TimedOut { clock: Clock::Wall, .. } => Some(Limit::WallTime),
            Self::OutOfMemory { what, .. } if what == "memory" => Some(Limit::Memory),
            Self::OutOfMemory { what, .. } if what == Self::OUTPUT_MEMORY => Some(Limit::OutputMemory),
            Self::OutOfMemory { what, .. } if what == "table" => Some(Limit::TableElements),
            Self::OutOfMemory { what, .. } if what == "handles" => Some(Limit::Handles),
            Self::TooManyCalls { .. } => Some(Limit::HostCalls),
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::identity::ObjectRef;
    use crate::patch_collector::Action;
    use crate::run::{HookError, MetricKind};

    fn outcome(end: RunEnd) -> RunOutcome {
        let operation = |name: &str, on_failure| {
            let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
            let (target, action) = (ObjectRef::of(&object).unwrap(), Action::Apply { object });
            Operation { target, action, subresource: None, ignore_missing_object: false, on_failure }
        };
        RunOutcome {
            end,
            operations: vec![operation("work", false), operation("status", true)],
            values: vec![ValuesChange { pointer: "/a".to_owned(), value: Some(json!(1)) }],
            outputs: Vec::new(),
            log: Vec::new(),
            metrics: vec![Measurement { name: "m".to_owned(), kind: MetricKind::Gauge, value: 1.0, labels: vec![] }],
            reply: None,
            usage: Usage::default(),
        }
    }

    fn summary<'a>(effects: &RunEffects<'a>) -> (Vec<&'a str>, usize, usize) {
        let names = effects.operations.iter().map(|operation| operation.target.name.as_str());
        (names.collect(), effects.values.len(), effects.metrics.len())
    }

    #[test]
    fn a_successful_run_takes_full_effect() {
        let outcome = outcome(RunEnd::Ok);
        let effects = outcome.effects("h");
        assert_eq!(summary(&effects), (vec!["work", "status"], 1, 1));
        assert_eq!(effects.failure, None);
    }

    #[test]
    fn a_failed_run_applies_only_its_on_failure_operations() {
        let error = HookError {
            code: "Busy".to_owned(),
            message: "later".to_owned(),
            hint: Some("wait".to_owned()),
            retry_after_ms: Some(5),
        };
        for (end, reason, retry_after_ms) in [
            (RunEnd::HookError(error), "Busy", Some(5)),
            (RunEnd::TooManyCalls { limit: 1 }, "HookCallsExceeded", None),
        ] {
            let outcome = outcome(end);
            let effects = outcome.effects("h");
            assert_eq!(summary(&effects), (vec!["status"], 0, 0));
            let failure = effects.failure.unwrap();
            assert_eq!((failure.reason.as_str(), failure.retry_after_ms), (reason, retry_after_ms));
            assert!(failure.message.starts_with("hook 'h': ") && failure.hint.is_some(), "{failure:?}");
        }
    }

    #[test]
    fn discarded_operations_matter_only_if_a_failed_run_applies_others() {
        let discarded = |it: &RunOutcome| Vec::from_iter(it.discarded_operations().map(|it| it.target.name.clone()));
        let mut failed = outcome(RunEnd::TooManyCalls { limit: 1 });
        assert_eq!(discarded(&failed), ["work"]);
        assert!(discarded(&outcome(RunEnd::Ok)).is_empty());
        failed.operations.pop();
        assert!(discarded(&failed).is_empty());
    }

    #[test]
    fn only_a_denied_or_malformed_operation_withholds_those_of_a_failed_run() {
        let failed = outcome(RunEnd::TooManyCalls { limit: 1 });
        let withheld = failed.withheld_by("h", &Failure::new("NotGranted", "create Secret")).unwrap();
        assert_eq!(withheld.reason, "HookCallsExceeded");
        assert!(withheld.hint.unwrap().ends_with("; no operation is applied, because one is denied: create Secret"));
        assert!(failed.withheld_by("h", &Failure::new("BadPatch", "no such op")).is_some());
        assert_eq!(failed.withheld_by("h", &Failure::new("KindNotServed", "Widget")), None);
    }

    #[test]
    fn what_to_do_about_an_exhausted_stack_is_told_apart_from_other_traps() {
        let trap = |message: &str| RunEnd::Trap { message: message.to_owned(), panic: None, backtrace: Vec::new() };
        let hint = |end: &RunEnd| end.hint().unwrap_or_default();
        assert!(hint(&trap("wasm trap: out of bounds memory access")).contains("stack"));
        assert!(!hint(&trap("wasm trap: wasm `unreachable` instruction executed")).contains("stack"));
        assert!(hint(&RunEnd::TooManyCalls { limit: 3 }).contains("fewer host calls"));
        assert_eq!(RunEnd::Ok.hint(), None);
    }

    #[test]
    fn the_hint_of_a_limit_names_its_key() {
        let out_of = |what: &str| RunEnd::OutOfMemory { what: what.to_owned(), limit: 1 };
        for (end, key) in [
            (RunEnd::TimedOut { clock: Clock::Cpu, limit_ms: 1 }, "cpuTime"),
            (RunEnd::TimedOut { clock: Clock::Wall, limit_ms: 1 }, "wallTime"),
            (out_of("memory"), "memory"),
            (out_of(RunEnd::OUTPUT_MEMORY), "outputMemory"),
            (out_of("table"), "tableElements"),
            (out_of("handles"), "handles"),
            (RunEnd::TooManyCalls { limit: 1 }, "hostCalls"),
        ] {
            let hint = end.hint().unwrap();
            assert!(hint.contains(&format!("limits.{key} ")) && hint.contains(&format!("--limit {key}=")), "{hint}");
        }
        assert!(!out_of("stack").hint().unwrap().contains("raise"));
    }
}
