//! Decides what follows from a drift check: a report, a correction, or a reconciliation.

use std::collections::BTreeMap;
use std::time::Duration;

use super::App;
use super::outbox::Outbox;
use crate::approval::APPROVAL_REQUIRED;
use crate::drift::{self, Correction, DriftReport, EditState, OBJECTS_EDITED, ObjectEdit};
use crate::effect::{Cause, Effect, Work};
use crate::event::{Answer, Failure};
use crate::identity::ObjectRef;
use crate::queue::Time;
use crate::reason::Code;

/// An object that is edited again after this many corrections within [`WINDOW`] is no longer corrected.
const CORRECTIONS_MAX: usize = 5;
const WINDOW: Duration = Duration::from_secs(600);
const CONTESTED: &str =
    "another controller keeps changing it; add a rule to spec.driftDetection.ignore, or run `barbless retry`";

/// The corrections of one application.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Corrections {
    step: Step,
    /// When each object was corrected.
    recent: BTreeMap<ObjectRef, Vec<Time>>,
}

/// How far the check at the head of the lifecycle queue is.
#[derive(Debug, Clone, Default, PartialEq)]
enum Step {
    #[default]
    Check,
    /// These edits are undone after another render.
    Correct(Vec<ObjectEdit>),
    /// Missing objects are recreated from the deployed revision, and these edits are undone.
    Recreate(Vec<ObjectEdit>),
    /// Only the edits of Secrets are looked for, and stored.
    StoreEdits,
}

impl Step {
    fn edits(&self) -> &[ObjectEdit] {
        match self {
            Self::Check | Self::StoreEdits => &[],
            Self::Correct(edits) | Self::Recreate(edits) => edits,
        }
    }
}

impl Corrections {
    fn is_contested(&self, edit: &ObjectEdit) -> bool {
        self.recent.get(&edit.target).is_some_and(|times| times.len() >= CORRECTIONS_MAX)
    }

    fn is_due(&self, edit: &ObjectEdit) -> bool {
        edit.state == EditState::Correctable && !self.is_contested(edit)
    }

    /// Forgets a correction that was interrupted.
    pub(super) fn begin_check(&mut self) {
        self.step = Step::Check;
    }

    pub(super) fn begin_storing_edits(&mut self) {
        self.step = Step::StoreEdits;
    }

    /// Allows corrections again after a user's change or retry.
    pub(super) fn reset(&mut self) {
        self.recent.clear();
    }
}

impl App {
    /// Whether the check runs in front of a change that waits. The active package and settings are then those of the change, or
    /// unknown.
    fn precedes_change(&self) -> bool {
        self.current_operation().is_some() || self.is_frozen_application()
    }

    fn is_change_awaiting_approval(&self) -> bool {
        self.current_operation().and_then(|it| it.failure.as_ref()).is_some_and(|it| it.reason == APPROVAL_REQUIRED)
    }

    /// The check, or the correction that follows it.
    pub(super) fn drift_effect(&self) -> Work {
        let corrections = &self.drift.corrections;
        let is_due = |edit: &&ObjectEdit| self.corrects_drift() && corrections.is_due(edit);
        let edits = Vec::from_iter(corrections.step.edits().iter().filter(is_due).cloned());
        match (&corrections.step, self.precedes_change()) {
            (Step::StoreEdits, _) => Work::StoreSecretEdits,
            (Step::Recreate(_), true) => Work::RepairDeployed { edits },
            (Step::Recreate(_), false) => Work::RecreateMissing { edits },
            (_, true) if edits.is_empty() => Work::CheckDeployed,
            (_, true) => Work::RepairDeployed { edits },
            (_, false) if edits.is_empty() => Work::CheckDrift,
            (_, false) => Work::CorrectDrift { edits },
        }
    }

    /// Takes any answer to [`Self::drift_effect`]. A failed check is repeated at the next regular time.
    pub(super) fn drift_answered(&mut self, answer: Answer, now: Time, out: &mut Outbox) {
        let step = std::mem::take(&mut self.drift.corrections.step);
        if step == Step::StoreEdits {
            return self.edits_answered(&answer, now, out);
        }
        let pending = step.edits();
        let was_recreating = matches!(step, Step::Recreate(_));
        let reconciles = match answer {
            Answer::Drifted(DriftReport { missing, is_repairable, is_prunable, edits }) => {
                if is_prunable {
                    self.protection.requested.get_or_insert(now);
                }
                // A contested object stays so for as long as it is edited.
                let contested = Vec::from_iter(edits.iter().filter(|it| self.drift.corrections.is_contested(it)));
                self.drift.corrections.recent.retain(|target, times| {
                    if !contested.iter().any(|it| it.target == *target) {
                        times.retain(|at| at.after(WINDOW) > now);
                    }
                    !times.is_empty()
                });
                if missing > 0 && (is_repairable || self.precedes_change()) {
                    self.drift.corrections.step = Step::Recreate(edits);
                    return;
                }
                if missing == 0 && self.corrects_drift() && edits.iter().any(|it| self.drift.corrections.is_due(it)) {
                    self.drift.corrections.step = Step::Correct(edits);
                    return;
                }
                self.report_edits(&edits, None, out);
                missing > 0
            }
            Answer::Corrected(correction) => {
                self.report_edits(pending, None, out);
                let is_corrected = |edit: &&ObjectEdit| match &correction {
                    Correction::Applied(targets) => targets.contains(&edit.target),
                    Correction::RenderChanged => self.drift.corrections.is_due(edit),
                };
                let corrected = Vec::from_iter(pending.iter().filter(is_corrected));
                for edit in &corrected {
                    self.drift.corrections.recent.entry(edit.target.clone()).or_default().push(now);
                }
                if correction != Correction::RenderChanged && !corrected.is_empty() {
                    let lines = Vec::from_iter(corrected.iter().map(|it| drift::describe(&it.target, &it.fields)));
                    out.push(Effect::Warn(Code::DriftCorrected.failure(lines.join("; "))));
                }
                correction == Correction::RenderChanged
            }
            Answer::Failed(failure) | Answer::Refused(failure) if !pending.is_empty() || was_recreating => {
                self.report_edits(pending, Some(&failure.reason), out);
                if was_recreating {
                    let message = format!("missing objects are not recreated: {}", failure.message);
                    out.push(Effect::Warn(Failure { message, ..failure }));
                }
                // A reconciliation shows the failure in the status, and retries.
                was_recreating
            }
            _ => false,
        };
        self.lifecycle.pop();
        if reconciles && !self.precedes_change() {
            self.reschedule(Cause::DriftDetected, now, out);
        } else {
            self.plan_drift_check(now);
        }
    }

    /// A correction would change the plan that somebody is about to approve.
    fn corrects_drift(&self) -> bool {
        self.input().and_then(|it| it.drift()).is_some_and(|it| it.corrects)
            && !self.is_change_awaiting_approval()
            && !self.is_frozen_application()
    }

    /// Sets the condition `Drifted` from the edits that stay. `failure` is the reason why the correction failed.
    fn report_edits(&mut self, edits: &[ObjectEdit], failure: Option<&str>, out: &mut Outbox) {
        let line = |edit: &ObjectEdit| {
            let why = match &edit.state {
                EditState::Rejected(reason) => {
                    return Some(format!("{}: the API server refuses to apply it ({reason})", edit.target));
                }
                EditState::Taken(owner) => return Some(format!("{}: it now belongs to {owner}", edit.target)),
                _ if !self.corrects_drift() => return Some(drift::describe(&edit.target, &edit.fields)),
                EditState::WouldDeleteData => "that would delete PVCs",
                EditState::Correctable if self.drift.corrections.is_contested(edit) => CONTESTED,
                EditState::Correctable => failure?,
            };
            Some(format!("{} (not corrected: {why})", drift::describe(&edit.target, &edit.fields)))
        };
        let lines = Vec::from_iter(edits.iter().filter(|_| self.detects_drift()).filter_map(line));
        if lines != self.facts.edited {
            if !lines.is_empty() {
                out.push(Effect::Warn(Failure::new(OBJECTS_EDITED, lines.join("; "))));
            }
            self.facts.edited = lines;
        }
    }
}
