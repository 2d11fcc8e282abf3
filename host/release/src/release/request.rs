//! The one answer to "was this requested?".
//!
//! The cause of a revision, the count of a hook's failures and the skipping of hooks that have succeeded all follow from a
//! [`ReleaseRequest`]. Rotations, skipped hooks and the values of hooks are no part of it, so none of them runs a migration.

use barbless_api::crd::ChangePhase;
use serde_json::{Value, json};

use super::RecordedChange;
use super::earlier_run::Relation;
use super::hook_journal::{HookFailures, JournalEntry};
use crate::application::{Intent, ReconcileMode};
use barbless_package::values::digest;

#[cfg(test)]
mod tests;

/// What users have asked of a release, and how far that is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReleaseRequest {
    /// The inputs and the package. The same command again has the same work.
    work: Fingerprint,
    /// The same, and the policy for CRDs.
    decision: Fingerprint,
    /// The ID of the newest change. Empty for a module.
    change: String,
    /// The value of `barbless retry`.
    retry: String,
    standing: Standing,
}

/// How far the newest change is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Standing {
    /// No attempt has failed, so one before this was only interrupted.
    FirstTry,
    /// An attempt has failed or succeeded, or a module stores nothing about that.
    Tried,
    /// It was refused or withdrawn, so it asks for nothing. The failures of the change before it stay in force.
    Void,
}

/// A digest that the release records store.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Fingerprint {
    current: String,
    /// As 0.1.5 and earlier stored it, with the rotations or the skipped hooks.
    former: String,
}

impl Fingerprint {
    fn named(name: String) -> Self {
        Self { former: name.clone(), current: name }
    }

    fn of(parts: &[Value], formerly: Value) -> Self {
        let with = |last: Value| digest(&parts.iter().cloned().chain([last]).collect());
        Self { current: with(json!([])), former: with(formerly) }
    }

    fn matches(&self, stored: &str) -> bool {
        stored == self.current || stored == self.former
    }
}

impl ReleaseRequest {
    /// The request to apply the current input with this package.
    #[must_use]
    pub fn to_apply(intent: &Intent, package_digest: &str) -> Self {
        Self::of_inputs(intent, &intent.input.inputs_digest(), package_digest)
    }

    /// The request that the inputs of a revision stand for.
    pub(super) fn of_revision(intent: &Intent, change: &RecordedChange) -> Self {
        Self::of_inputs(intent, &change.inputs, &change.package)
    }

    /// The request for a rollback to this revision.
    #[must_use]
    pub fn to_roll_back(intent: &Intent, revision: u32) -> Self {
        Self::named(intent, format!("rollback {revision}"))
    }

    /// The request for an uninstall. A command that is run again has a backup to take again.
    #[must_use]
    pub fn to_uninstall(intent: &Intent) -> Self {
        let owner = if intent.mode == ReconcileMode::Once { intent.change_id() } else { &intent.input.observed.uid };
        Self::named(intent, format!("uninstall {owner}"))
    }

    fn of_inputs(intent: &Intent, inputs: &str, package: &str) -> Self {
        let requested = intent.input.requested();
        let work = Fingerprint::of(&[json!(inputs), json!(package)], json!(intent.input.requests.rotations));
        let decided = [json!(inputs), json!(package), json!(requested.release().crds)];
        Self::new(intent, work, Fingerprint::of(&decided, json!(requested.requests.skip_hooks)))
    }

    fn named(intent: &Intent, name: String) -> Self {
        let work = Fingerprint::named(name);
        Self::new(intent, work.clone(), work)
    }

    fn new(intent: &Intent, work: Fingerprint, decision: Fingerprint) -> Self {
        let standing = match intent.change.as_deref() {
            Some(change) if matches!(change.phase, ChangePhase::Refused | ChangePhase::Withdrawn) => Standing::Void,
            Some(change) if !change.phase.is_result() && change.failures == 0 => Standing::FirstTry,
            _ => Standing::Tried,
        };
        let (change, retry) = (intent.change_id().to_owned(), intent.input.requests.retry.clone());
        Self { work, decision, change, retry, standing }
    }

    /// What all attempts at it have in common.
    #[must_use]
    pub fn work(&self) -> &str {
        &self.work.current
    }

    /// The ID of its change. Empty for a module.
    #[must_use]
    pub fn change(&self) -> &str {
        &self.change
    }

    /// What a revision stores, so that the next one can tell whether somebody has asked for it.
    pub(super) fn decision(&self) -> &str {
        &self.decision.current
    }

    /// Whether a revision with this [`Self::decision`] was made for the same request.
    pub(super) fn has_decided(&self, stored: &str) -> bool {
        self.decision.matches(stored)
    }

    /// Whether a hook has run for the same inputs, so that its success counts.
    #[must_use]
    pub fn shares_work_with(&self, run: &JournalEntry) -> bool {
        self.work.matches(&run.work)
    }

    /// How an attempt at this request is related to a run.
    #[must_use]
    pub fn relation_to(&self, run: &JournalEntry) -> Relation {
        if !self.shares_work_with(run) {
            Relation::OtherWork
        } else if run.change == self.change && self.standing == Standing::FirstTry {
            Relation::Resumed
        } else {
            Relation::SameWork
        }
    }

    /// Whether the failure of a run counts against this request. A request that follows the failure gets a run of its own.
    #[must_use]
    pub fn answers_for(&self, run: &JournalEntry) -> bool {
        self.shares_work_with(run) && self.continues(&run.change)
    }

    /// What the count of its failures is stored under.
    pub(super) fn counter(&self) -> String {
        self.counter_of(&self.work.current)
    }

    /// Whether these failures are its own.
    pub(super) fn has_caused(&self, failures: &HookFailures) -> bool {
        let is_counter = |work: &String| self.counter_of(work) == failures.request;
        self.continues(&failures.change) && (is_counter(&self.work.current) || is_counter(&self.work.former))
    }

    fn counter_of(&self, work: &str) -> String {
        digest(&json!([work, self.retry]))
    }

    fn continues(&self, change: &str) -> bool {
        self.standing == Standing::Void || self.change == change
    }
}
