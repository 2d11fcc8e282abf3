//! Connects a revision with the earlier attempts of its change, through the [`HookJournal`] in their records.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, PoisonError};

use barbless_package::identity::ObjectRef;
use barbless_package::queue::Time;
use barbless_release::application::AttemptProgress;
use barbless_release::release::claim_uids::ExpectedClaims;
use barbless_release::release::hook_journal::{HookJournal, JournalEntry, ObjectStage, RetryLimit};
use barbless_release::release::request::ReleaseRequest;
use barbless_release::release::secret_edits::{DeletedSecrets, GeneratedKeys};
use barbless_release::release::{Plan, ReleaseStatus};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::{HookPhase, Record, RecordedHook, chart_files};

/// A file of the chart, so that the signature covers it.
const FILE: &str = "barbless-hooks.json";

/// One attempt at a change. In it, Helm hooks that are running or have succeeded do not start again.
#[derive(Debug)]
pub struct ChangeAttempt {
    /// What it is an attempt at.
    pub request: ReleaseRequest,
    /// Whether it waits beyond its timeout for a hook of an earlier attempt. A command does not, and neither does a module, whose
    /// turn holds up the others.
    pub is_patient: bool,
    /// Whether failing containers end the wait for a workload that has no annotation about it.
    pub fails_early: bool,
    /// The keys of Secrets whose edit may be a chosen password.
    pub generated_keys: GeneratedKeys,
    /// What those had that are deleted meanwhile.
    pub deleted_secrets: Arc<Mutex<DeletedSecrets>>,
    /// The PVCs that it must not go on without.
    pub expected_claims: ExpectedClaims,
    /// The missing objects that are the reason for the revision, and that its Helm hooks may need. They come back only once it has
    /// a record, without which the next process would not know that it is due.
    pub repaired_first: Vec<ObjectRef>,
    /// How often a hook may fail for the request.
    pub retry_limit: RetryLimit,
    /// When it times out.
    pub deadline: Time,
    /// A revision that it must not prune.
    pub protected_revision: Option<u32>,
    /// Gets its revision, and what it waits for.
    pub progress: watch::Sender<AttemptProgress>,
}

impl ChangeAttempt {
    /// The keys with generated values, if the target is such a Secret of the attempt's release.
    pub(crate) fn generated_keys(&self, target: &ObjectRef) -> Option<&BTreeSet<String>> {
        self.generated_keys.get(&target.name).filter(|_| target.gvk.is_core("Secret"))
    }

    /// The last state of such a Secret that is gone.
    pub(crate) fn deleted_secret(&self, target: &ObjectRef) -> Option<Value> {
        self.deleted_secrets.lock().unwrap_or_else(PoisonError::into_inner).get(target).cloned()
    }
}

impl Record {
    /// The Helm hooks that this revision and the attempts before it have started.
    #[must_use]
    pub fn hook_journal(&self) -> HookJournal {
        chart_files::read(&self.document, FILE).unwrap_or_default()
    }

    pub(crate) fn set_hook_journal(&mut self, journal: &HookJournal) {
        chart_files::write(
            &mut self.document,
            FILE,
            (*journal != HookJournal::default()).then(|| json!(journal)).as_ref(),
        );
    }

    /// The journal with which an attempt at `plan` continues from this revision.
    pub(crate) fn journal_for(&self, attempt: &ChangeAttempt, plan: &Plan) -> HookJournal {
        if !self.is_authentic() || self.written_by_helm {
            return HookJournal::default();
        }
        let journal =
            chart_files::read(&self.document, FILE).unwrap_or_else(|| self.journal_of_last_runs(attempt, plan));
        HookJournal { objects: ObjectStage::at_start(plan), ..journal.continued(&attempt.request, attempt.deadline) }
    }

    /// The journal of a revision that 0.1.3 or an earlier version has not finished.
    fn journal_of_last_runs(&self, attempt: &ChangeAttempt, plan: &Plan) -> HookJournal {
        if !self.status.is_pending() && self.status != ReleaseStatus::Failed {
            return HookJournal::default();
        }
        let work = if self.digest == plan.digest { attempt.request.work() } else { "" };
        let entry = |RecordedHook { hook, last_run, .. }: &RecordedHook| {
            let run = last_run.filter(|it| hook.runs_once() && it.phase != HookPhase::Failed)?;
            let (event, _) = plan.running_hooks().find(|(_, it)| it.target == hook.target)?;
            Some(JournalEntry {
                has_succeeded: run.phase == HookPhase::Succeeded,
                started_unix_s: Some(run.started_at?.as_second()),
                ttl_seconds: None,
                ..JournalEntry::new(work, event, hook, attempt.deadline)
            })
        };
        HookJournal { runs: self.hooks.iter().filter_map(entry).collect(), ..HookJournal::default() }
    }
}
