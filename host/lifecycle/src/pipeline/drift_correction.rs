//! Decides what follows from a drift check: a report, a correction, or a reconciliation.

use std::collections::BTreeMap;
use std::time::Duration;

use super::Tracked;
use super::inputs::Inputs;
use super::lifecycle::Lifecycle;
use super::outbox::Outbox;
use crate::effect::{Effect, Work};
use crate::event::{Answer, Failure};
use barbless_package::identity::ObjectRef;
use barbless_package::queue::Time;
use barbless_package::reason::Code;
use barbless_release::approval::APPROVAL_REQUIRED;
use barbless_release::drift::{self, Correction, DriftReport, EditState, OBJECTS_EDITED, ObjectEdit};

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
    /// The objects that differ from the release, one line each.
    edited: Tracked<Vec<String>>,
}

/// What a check may do.
#[derive(Debug, Clone, Copy)]
pub(super) struct Latitude {
    detects: bool,
    corrects: bool,
    /// It runs in front of a change that waits. The active package and settings are then those of the change, or unknown.
    precedes_change: bool,
}

impl Latitude {
    pub(super) fn of(inputs: &Inputs, lifecycle: &Lifecycle, is_frozen: bool) -> Self {
        let is_wanted = inputs.selected().and_then(|it| it.drift()).is_some_and(|it| it.corrects);
        Self {
            detects: inputs.detects_drift(),
            // A correction would change the plan that somebody is about to approve.
            corrects: is_wanted && !lifecycle.has_operation_failed_with(APPROVAL_REQUIRED) && !is_frozen,
            precedes_change: lifecycle.current_operation().is_some() || is_frozen,
        }
    }
}

/// What follows an answer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Sequel {
    /// The same task goes on.
    Correction,
    Reconciliation,
    NextCheck,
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

    /// Whether the task has only stored the edits of Secrets.
    pub(super) fn finish_storing_edits(&mut self) -> bool {
        let is_storing = self.step == Step::StoreEdits;
        if is_storing {
            self.step = Step::Check;
        }
        is_storing
    }

    /// Allows corrections again after a user's change or retry.
    pub(super) fn reset(&mut self) {
        self.recent.clear();
    }

    pub(super) fn edited(&self) -> &[String] {
        &self.edited
    }

    pub(super) fn forget_edits(&mut self) {
        self.edited.clear();
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.edited.take_touched()
    }

    /// The check, or the correction that follows it.
    pub(super) fn next_work(&self, latitude: Latitude) -> Work {
        let edits = Vec::from_iter(self.step.edits().iter().filter(|it| latitude.corrects && self.is_due(it)).cloned());
        match (&self.step, latitude.precedes_change) {
            (Step::StoreEdits, _) => Work::StoreSecretEdits,
            (Step::Recreate(_), true) => Work::RepairDeployed { edits },
            (Step::Recreate(_), false) => Work::RecreateMissing { edits },
            (_, true) if edits.is_empty() => Work::CheckDeployed,
            (_, true) => Work::RepairDeployed { edits },
            (_, false) if edits.is_empty() => Work::CheckDrift,
            (_, false) => Work::CorrectDrift { edits },
        }
    }

    /// Takes any answer to [`Self::next_work`]. A failed check is repeated at the next regular time.
    pub(super) fn answered(&mut self, answer: Answer, latitude: Latitude, now: Time, out: &mut Outbox) -> Sequel {
        let step = std::mem::take(&mut self.step);
        let pending = step.edits();
        let was_recreating = matches!(step, Step::Recreate(_));
        let reconciles = match answer {
            Answer::Drifted(DriftReport { missing, is_repairable, edits, .. }) => {
                // A contested object stays so for as long as it is edited.
                let contested = Vec::from_iter(edits.iter().filter(|it| self.is_contested(it)));
                self.recent.retain(|target, times| {
                    if !contested.iter().any(|it| it.target == *target) {
                        times.retain(|at| at.after(WINDOW) > now);
                    }
                    !times.is_empty()
                });
                if missing > 0 && (is_repairable || latitude.precedes_change) {
                    self.step = Step::Recreate(edits);
                    return Sequel::Correction;
                }
                if missing == 0 && latitude.corrects && edits.iter().any(|it| self.is_due(it)) {
                    self.step = Step::Correct(edits);
                    return Sequel::Correction;
                }
                self.report_edits(&edits, None, latitude, out);
                missing > 0
            }
            Answer::Corrected(correction) => {
                self.report_edits(pending, None, latitude, out);
                let is_corrected = |edit: &&ObjectEdit| match &correction {
                    Correction::Applied(targets) => targets.contains(&edit.target),
                    Correction::RenderChanged => self.is_due(edit),
                };
                let corrected = Vec::from_iter(pending.iter().filter(is_corrected));
                for edit in &corrected {
                    self.recent.entry(edit.target.clone()).or_default().push(now);
                }
                if correction != Correction::RenderChanged && !corrected.is_empty() {
                    let lines = Vec::from_iter(corrected.iter().map(|it| drift::describe(&it.target, &it.fields)));
                    out.push(Effect::Warn(Code::DriftCorrected.failure(lines.join("; "))));
                }
                correction == Correction::RenderChanged
            }
            Answer::Failed(failure) | Answer::Refused(failure) if !pending.is_empty() || was_recreating => {
                self.report_edits(pending, Some(&failure.reason), latitude, out);
                if was_recreating {
                    let message = format!("missing objects are not recreated: {}", failure.message);
                    out.push(Effect::Warn(Failure { message, ..failure }));
                }
                // A reconciliation shows the failure in the status, and retries.
                was_recreating
            }
            _ => false,
        };
        if reconciles && !latitude.precedes_change { Sequel::Reconciliation } else { Sequel::NextCheck }
    }

    /// Sets the condition `Drifted` from the edits that stay. `failure` is the reason why the correction failed.
    fn report_edits(&mut self, edits: &[ObjectEdit], failure: Option<&str>, latitude: Latitude, out: &mut Outbox) {
        let line = |edit: &ObjectEdit| {
            let why = match &edit.state {
                EditState::Rejected(reason) => {
                    return Some(format!("{}: the API server refuses to apply it ({reason})", edit.target));
                }
                EditState::Taken(owner) => return Some(format!("{}: it now belongs to {owner}", edit.target)),
                _ if !latitude.corrects => return Some(drift::describe(&edit.target, &edit.fields)),
                EditState::WouldDeleteData => "that would delete PVCs",
                EditState::Correctable if self.is_contested(edit) => CONTESTED,
                EditState::Correctable => failure?,
            };
            Some(format!("{} (not corrected: {why})", drift::describe(&edit.target, &edit.fields)))
        };
        let lines = Vec::from_iter(edits.iter().filter(|_| latitude.detects).filter_map(line));
        if lines != *self.edited {
            if !lines.is_empty() {
                out.push(Effect::Warn(Failure::new(OBJECTS_EDITED, lines.join("; "))));
            }
            *self.edited = lines;
        }
    }
}
