//! Keeps the record of a run, and finds the secrets in it.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_package::hook::{Stage, Trigger};
use barbless_package::patch_collector::OperationResult;
use barbless_package::run::{InputOutline, RunEnd, RunRecord, Usage};
use barbless_sandbox::EndedRun;
use serde_json::json;

use super::{Callee, HookRunner, Ran, Refusal};
use crate::reconciler::package::provisional;
use crate::redaction::hook_values::{ProvisionalRun, mentioned};
use crate::redaction::secrets::output::{RunOutput, told, told_of_responses};
use crate::run_store::{Circumstances, Inputs, shown};

impl Ran<'_> {
    fn end(&self) -> Option<RunEnd> {
        self.verdict.as_ref().err().and_then(Refusal::end)
    }

    /// The secrets that occur in what came out of the run, or in these messages about its operations.
    pub(crate) fn told<'m>(&self, messages: impl Iterator<Item = &'m String>) -> Vec<String> {
        let Callee { runner, package, hook } = self.callee;
        let mut said = RunOutput::of(&self.guest.outcome);
        if let Trigger::Action(call) = &self.input.trigger {
            said.add(&json!(call.parameters).to_string());
        }
        if let Some(end) = self.end() {
            said.end(&end);
        }
        messages.for_each(|message| said.add(message));
        let mut told = told(&self.input, package.declaration(hook), &said);
        told.extend(told_of_responses(&self.guest.exchanges, &said));
        told.extend(said.matches(&runner.env.instance.redactor.secrets()));
        told.sort_unstable();
        told.dedup();
        told
    }

    /// Keeps the record, and what a replay needs. Returns it with the verdict.
    pub(crate) fn record(self) -> (Arc<RunRecord>, Result<bool, Refusal>) {
        let Callee { runner, package, .. } = self.callee;
        let env = &runner.env;
        let messages = self.results.iter().filter_map(|(_, result)| match result {
            OperationResult::Failed { message, .. } => Some(message),
            _ => None,
        });
        let (told, search_time) = env.services.sandbox.share().charged(|| self.told(messages));
        let end = self.end().unwrap_or_else(|| self.guest.outcome.end.clone());
        let Self { component, digests, input, guest, results: operations, verdict, .. } = self;
        let EndedRun { outcome, exchanges, memory: _memory } = guest;
        let outline = InputOutline::of(&input, digests.values, digests.settings);
        let values = outcome.stored_changes().into_owned();
        let cpu_us = outcome.usage.cpu_us.saturating_add(search_time.as_micros().try_into().unwrap_or(u64::MAX));
        let mut record = RunRecord {
            id: 0,
            application: env.id.to_string(),
            hook: input.hook.clone(),
            trigger: match &input.trigger {
                Trigger::Review(review) => Trigger::Review(Arc::new(review.outline())),
                trigger => trigger.to_stored(),
            },
            attempt: input.attempt,
            component: component.digest.clone(),
            input_digest: outline.digest(&input.hook, &input.trigger, input.attempt, input.now_unix_ms),
            input: outline,
            started_unix_ms: input.now_unix_ms,
            returned: (end != outcome.end).then_some(outcome.end),
            end,
            log: outcome.log,
            operations,
            values,
            metrics: outcome.metrics,
            told,
            usage: Usage { cpu_us, ..outcome.usage },
        };
        // A webhook sees the objects of others, and a render registers the edits of an `afterRender` hook itself.
        if !matches!(input.trigger, Trigger::Review(_) | Trigger::Lifecycle(Stage::AfterRender)) {
            env.instance.redactor.add_found(&shown::secrets_of(&record, false));
        }
        let mut new_texts = provisional::of_changes(&runner.packages, &record.values);
        let withheld = withhold(runner, &mut record, &new_texts);
        if !record.end.is_ok() {
            new_texts.clear();
        }
        let inputs = Inputs {
            input: Arc::clone(&input),
            package: Arc::clone(&package.package),
            component: component.path.clone(),
        };
        env.services.metrics.ran(&record);
        let limits = env.services.sandbox.overrides().clone();
        let circumstances = Circumstances { limits, exchanges, process_options: component.prepared.process_options() };
        let (record, kept) = env.services.runs.add_with(record, Some(inputs), circumstances);
        if let Err(error) = kept {
            tracing::warn!(application = %env.id, error = crate::report::chain(&error), "a run record is lost");
        }
        env.instance.redactor.add_provisional_run(ProvisionalRun { id: record.id, committed: new_texts, withheld });
        (record, verdict)
    }
}

/// Lists as secret what the log or the error of a run has of the provisionally secret values, and returns those texts.
fn withhold(runner: &HookRunner, record: &mut RunRecord, new_texts: &BTreeSet<String>) -> Vec<String> {
    let end = record.returned.as_ref().unwrap_or(&record.end);
    if record.log.is_empty() && end.is_ok() {
        return Vec::new();
    }
    let mut withheld = mentioned(&provisional::of_values(&runner.packages) | new_texts, &record.log, end);
    withheld.retain(|it| !record.told.contains(it));
    record.told.extend_from_slice(&withheld);
    record.told.sort_unstable();
    withheld
}
