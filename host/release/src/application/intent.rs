//! What an effect is performed with.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use barbless_api::crd::{ChangeKind, ChangeStatus, CrdPolicy};
use serde_json::{Value, json};

use super::{AnnotationRequests, ApplicationInput, Retention};
use crate::release::conflict::{self, Rule};
use crate::release::scope::PlanScope;
use crate::release::{Plan, ReleaseAction};
use barbless_package::failure::Failure;
use barbless_package::request::{ROLLBACK_CLEARED, ROLLBACK_TO};

/// For how long an application is reconciled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ReconcileMode {
    /// For as long as its Application exists.
    #[default]
    Continuous,
    /// Once, by a command. No hook runs on a schedule or an event. There is no Application, so the release record stores the
    /// input, and a change of the input makes a revision even if the objects stay the same.
    Once,
}

/// What the lifecycle is doing with the release.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Undertaking {
    /// It brings the release in line with the input, or suspends it.
    #[default]
    Reconciliation,
    /// A rollback is queued or running.
    Rollback,
    /// A rollback has to load the package, so that an action of an earlier process can end first.
    RollbackAfterAction,
    /// The ModuleConfig disables the module.
    Disabling,
    /// The object is being deleted, and no step of that is stored yet.
    RequestedDeletion,
    /// The first step of the deletion is stored.
    Deletion,
    /// The object is being deleted, and its release stays.
    Retention(Retention),
}

/// The input and the decisions that an effect is performed with, as of the step that asked for it.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Intent {
    /// The newest input.
    pub input: Arc<ApplicationInput>,
    /// For how long the application is reconciled.
    pub mode: ReconcileMode,
    /// What the effect is a part of.
    pub undertaking: Undertaking,
    /// The newest change. A module has none.
    pub change: Option<Box<ChangeStatus>>,
    /// How long the apply may take, if it continues an attempt that was interrupted.
    pub time_left: Option<Duration>,
    /// How many actions have ended in this process. The snapshots for a render must be newer than all of them.
    pub ended_actions: u64,
    /// What the run of a hook is a part of.
    pub task: Option<barbless_package::run::facts::RunTask>,
    /// Where the schedules continue when the bindings start.
    pub schedules: Vec<barbless_api::crd::ScheduleStatus>,
}

impl Intent {
    /// The intent of a command that has not begun any step.
    #[must_use]
    pub fn of_command(input: ApplicationInput) -> Self {
        Self { input: Arc::new(input), mode: ReconcileMode::Once, ..Self::default() }
    }

    /// The intent of a repair, which no confirmed plan restricts.
    #[must_use]
    pub fn for_repair(&self) -> Self {
        let mut input = ApplicationInput::clone(&self.input);
        input.requests.confirmation.take_if(|it| !it.is_for_uninstall());
        Self { input: Arc::new(input), ..self.clone() }
    }

    /// The ID of the newest change. Empty for a module.
    #[must_use]
    pub fn change_id(&self) -> &str {
        self.change.as_ref().map_or("", |it| &it.id)
    }

    fn unfinished_change(&self) -> Option<&ChangeStatus> {
        self.change.as_deref().filter(|it| !it.phase.is_result())
    }

    /// Whether the newest change has ended, so that nobody has asked for what happens now.
    #[must_use]
    pub fn is_follow_up(&self) -> bool {
        self.change.as_ref().is_some_and(|it| it.phase.is_result())
    }

    /// Whether a user asked for the removal of the release by name.
    #[must_use]
    pub fn is_removal_explicit(&self) -> bool {
        matches!(self.undertaking, Undertaking::Disabling | Undertaking::RequestedDeletion | Undertaking::Deletion)
    }

    /// Whether nothing can stop the deletion of the object any more.
    #[must_use]
    pub fn is_deletion_begun(&self) -> bool {
        matches!(self.undertaking, Undertaking::Deletion | Undertaking::Retention(_))
    }

    /// Whether a load has to find out if a rollback holds. A queued rollback reports what it restores by itself.
    #[must_use]
    pub fn looks_for_hold(&self) -> bool {
        self.mode == ReconcileMode::Continuous
            && self.input.restored().is_none()
            && matches!(self.undertaking, Undertaking::Reconciliation | Undertaking::Disabling)
    }

    /// Whether the application is being deleted, or an earlier process has begun to suspend it.
    #[must_use]
    pub fn is_uninstalling(&self) -> bool {
        self.input.observed.is_deleting || self.input.observed.recorded.suspension_step.is_some()
    }

    /// The plan that a command has confirmed for this input. It does not restrict a suspension.
    #[must_use]
    pub fn confirmed_plan(&self, action: ReleaseAction) -> Option<&Arc<PlanScope>> {
        let confirmation = self.input.requests.confirmation.as_ref()?;
        let is_other_work = action == ReleaseAction::Uninstall || self.is_uninstalling();
        confirmation.scope_for(&self.input).filter(|_| confirmation.is_for_uninstall() || !is_other_work)
    }

    /// Whether `spec.autoRollback` or `--rollback-on-failure` asked for the rollback to this revision.
    #[must_use]
    pub fn is_rollback_automatic(&self, revision: u32) -> bool {
        match self.input.requests.rollback_to {
            Some(requested) => requested == revision && self.input.requests.undo.is_some(),
            None => self.input.observed.automatic_rollback == Some(revision),
        }
    }

    /// Whether an Application without a status continues a release that it has found. Nobody has asked for an upgrade.
    #[must_use]
    pub fn is_restore(&self) -> bool {
        let is_first_change = self.unfinished_change().is_some_and(|it| it.kind == ChangeKind::Install);
        is_first_change && self.mode == ReconcileMode::Continuous && self.input.requests.upgrade.is_none()
    }

    /// The annotations that remove the request for a rollback, unless `live` has a newer request than this intent knows.
    #[must_use]
    pub fn rollback_removal(&self, live: &BTreeMap<String, String>, revision: u32) -> Option<Value> {
        let (live, _) = AnnotationRequests::read(live);
        let is_newer =
            live.rollback_cleared.as_deref() == Some(self.change_id()) || live.command != self.input.requests.command;
        (live.rollback_to == Some(revision) && !is_newer)
            .then(|| json!({ROLLBACK_TO: null, ROLLBACK_CLEARED: self.change_id()}))
    }

    /// The conflict rules of an apply, in order of precedence. `of_maintenance` are those of that mode.
    ///
    /// # Errors
    /// If the user's rules cannot be read.
    pub fn conflict_rules(
        &self,
        plan: &Plan,
        of_maintenance: &[Rule],
        purpose: conflict::ApplyPurpose,
    ) -> Result<Vec<Rule>, Failure> {
        let mut rules = conflict::read(&self.input.requests.field_conflicts)?;
        let drift = self.input.drift();
        rules.extend(drift.iter().flat_map(|it| it.apply_rules(&plan.objects)));
        rules.extend_from_slice(of_maintenance);
        if self.input.requests.forces_conflicts {
            rules.extend(conflict::restoring(&plan.objects));
            rules.extend(conflict::take_all(&plan.definitions));
        }
        if self.input.release().crds == Some(CrdPolicy::Replace) {
            rules.extend(conflict::take_all(&plan.definitions));
        }
        if purpose == conflict::ApplyPurpose::Recreation {
            rules.extend(drift.iter().flat_map(|it| it.recreation_rules(&plan.objects)));
        }
        Ok(rules)
    }

    /// The conflict rules of a drift check. They settle every conflict.
    ///
    /// # Errors
    /// If the user's rules cannot be read.
    pub fn drift_rules(&self, plan: &Plan) -> Result<Vec<Rule>, Failure> {
        let mut rules = conflict::read(&self.input.requests.field_conflicts)?;
        rules.extend(self.input.drift().iter().flat_map(|it| it.ignore_rules(&plan.objects)));
        rules.extend(conflict::restoring(&plan.objects));
        Ok(rules)
    }
}
