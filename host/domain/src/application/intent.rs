//! What an effect is performed with.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use barbless_api::crd::CrdPolicy;
use serde_json::{Value, json};

use super::{AnnotationRequests, ApplicationInput, Retention};
use crate::failure::Failure;
use crate::release::conflict::{self, Rule};
use crate::release::scope::PlanScope;
use crate::release::{Plan, ReleaseAction};
use crate::request::{ROLLBACK_CLEARED, ROLLBACK_TO};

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

/// The input and the decisions that an effect is performed with, as of the step that asked for it.
#[derive(Debug, Clone, Default, PartialEq)]
#[non_exhaustive]
pub struct Intent {
    /// The newest input.
    pub input: Arc<ApplicationInput>,
    /// For how long the application is reconciled.
    pub mode: ReconcileMode,
    /// Whether a user asked for the removal of the release by name, which approves the deletion of its data.
    pub is_removal_explicit: bool,
    /// Whether the first step of a deletion is stored.
    pub is_deletion_begun: bool,
    /// Set if the object is deleted and its release stays.
    pub retention: Option<Retention>,
    /// Whether a drift check runs while a change waits for a hook. It then works with the deployed revision, and renders nothing.
    pub is_change_waiting: bool,
    /// Whether the correction of a drift recreates missing objects from the deployed revision.
    pub is_repair: bool,
    /// The ID of the newest change. Empty for a module.
    pub change: String,
    /// Whether that change has ended, so that nobody has asked for what happens now.
    pub is_follow_up: bool,
    /// Whether that change is unfinished, and no attempt at it has failed.
    pub is_first_try: bool,
    /// Whether that change is unfinished, and the first of its Application. If there is a release, both were restored.
    pub is_first_change: bool,
    /// How long the apply may take, if it continues an attempt that was interrupted.
    pub time_left: Option<Duration>,
    /// Whether a load has to find out if a rollback holds.
    pub looks_for_hold: bool,
    /// Whether a rollback has to load the package, so that an action of an earlier process can end first.
    pub needs_package_for_action: bool,
    /// How many actions have ended in this process. The snapshots for a render must be newer than all of them.
    pub ended_actions: u64,
    /// What the run of a hook is a part of.
    pub task: Option<crate::run::facts::RunTask>,
    /// Where the schedules continue when the bindings start.
    pub schedules: Vec<barbless_api::crd::ScheduleStatus>,
}

impl Intent {
    /// The intent of a command that has not begun any step.
    #[must_use]
    pub fn of_command(input: ApplicationInput) -> Self {
        Self { input: Arc::new(input), mode: ReconcileMode::Once, ..Self::default() }
    }

    /// Whether the application is being deleted, or an earlier process has begun to suspend it.
    #[must_use]
    pub fn is_uninstalling(&self) -> bool {
        self.input.observed.is_deleting || self.input.observed.recorded.suspension_step.is_some()
    }

    /// The plan that a command has confirmed for this input. It does not restrict a suspension or a repair.
    #[must_use]
    pub fn confirmed_plan(&self, action: ReleaseAction) -> Option<&Arc<PlanScope>> {
        let confirmation = self.input.requests.confirmation.as_ref()?;
        let is_other_work =
            action == ReleaseAction::Uninstall || self.is_uninstalling() || self.is_change_waiting || self.is_repair;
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
        self.is_first_change && self.mode == ReconcileMode::Continuous && self.input.requests.upgrade.is_none()
    }

    /// The annotations that remove the request for a rollback, unless `live` has a newer request than this intent knows.
    #[must_use]
    pub fn rollback_removal(&self, live: &BTreeMap<String, String>, revision: u32) -> Option<Value> {
        let (live, _) = AnnotationRequests::read(live);
        let is_newer =
            live.rollback_cleared.as_ref() == Some(&self.change) || live.command != self.input.requests.command;
        (live.rollback_to == Some(revision) && !is_newer)
            .then(|| json!({ROLLBACK_TO: null, ROLLBACK_CLEARED: self.change}))
    }

    /// What the attempts at an apply of this package have in common. The same command again is such an attempt.
    #[must_use]
    pub fn apply_work(&self, package_digest: &str) -> String {
        crate::values::digest(&json!([self.input.inputs_digest(), package_digest, self.input.requests.rotations]))
    }

    /// What the attempts at a rollback to this revision have in common.
    #[must_use]
    pub fn rollback_work(revision: u32) -> String {
        format!("rollback {revision}")
    }

    /// What the attempts at an uninstall have in common. A command that is run again has a backup to take again.
    #[must_use]
    pub fn uninstall_work(&self) -> String {
        format!("uninstall {}", if self.mode == ReconcileMode::Once { &self.change } else { &self.input.observed.uid })
    }

    /// The conflict rules of an apply, in order of precedence. `restoring` ends maintenance. `only_recreates` says that the
    /// plan equals the deployed revision.
    ///
    /// # Errors
    /// If the user's rules cannot be read.
    pub fn conflict_rules(&self, plan: &Plan, restoring: &[Rule], only_recreates: bool) -> Result<Vec<Rule>, Failure> {
        let mut rules = conflict::read(&self.input.requests.field_conflicts)?;
        let drift = self.input.drift();
        rules.extend(drift.iter().flat_map(|it| it.apply_rules(&plan.objects)));
        rules.extend_from_slice(restoring);
        if self.input.requests.forces_conflicts {
            rules.extend(conflict::restoring(&plan.objects));
            rules.extend(conflict::take_all(&plan.definitions));
        }
        if self.input.release().crds == Some(CrdPolicy::Replace) {
            rules.extend(conflict::take_all(&plan.definitions));
        }
        rules.extend(drift.iter().filter(|_| only_recreates).flat_map(|it| it.recreation_rules(&plan.objects)));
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
