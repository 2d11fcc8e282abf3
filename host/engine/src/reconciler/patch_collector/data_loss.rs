//! Passes the operations of a hook run through the gate's data check, before the first of them is applied.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use barbless_cluster::{HookWriter, Jq};
use barbless_lifecycle::event::{Answer, Failure};
use barbless_lifecycle::gate::{AdmittedOperations, DataAtRisk, DeletionRule, admit_operations};
use barbless_package::hook::{Stage, Trigger};
use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::{Action, Operation};
use barbless_release::application::Intent;
use barbless_release::approval::APPROVE_DELETION;
use barbless_release::release::ReleaseAction;
use barbless_release::release::scope::{GuardedWrite, PlanScope};

use super::passwords;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate;
use crate::reconciler::hook_run::{Callee, Output};
use crate::reconciler::package::jq::JqPatches;

/// What happens if a run destroys data. A delete hook has the rule of its removal.
pub(crate) fn rule(env: &Environment, intent: &Intent, trigger: &Trigger) -> DeletionRule {
    match trigger {
        Trigger::Action(call) if call.allows_data_loss => DeletionRule::Allowed,
        _ => gate::deletion_rule(env, intent, action_of(trigger)),
    }
}

fn action_of(trigger: &Trigger) -> ReleaseAction {
    match trigger {
        Trigger::Lifecycle(Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm) => ReleaseAction::Uninstall,
        _ => ReleaseAction::Upgrade,
    }
}

/// What the operations of one run may delete.
pub(crate) struct OperationRules {
    deletion: DeletionRule,
    /// The confirmed plan, if it has shown the run.
    confirmed: Option<Arc<PlanScope>>,
}

impl OperationRules {
    /// `env` is that of the application, also for a hook of an attachment.
    pub(crate) fn new(env: &Environment, intent: &Intent, hook: &str, trigger: &Trigger) -> Self {
        let confirmed =
            gate::confirmed_plan(env, intent, action_of(trigger)).filter(|it| it.shows_hook(hook, trigger)).cloned();
        Self { deletion: rule(env, intent, trigger), confirmed }
    }
}

/// Fails if an operation would delete an existing object, and the confirmed plan has not shown that.
async fn require_shown(
    env: &Environment,
    confirmed: &PlanScope,
    hook: &str,
    operations: &[Operation],
) -> Result<(), Failure> {
    for operation in operations.iter().filter(|it| matches!(it.action, Action::Delete { .. })) {
        let Err(outdated) = confirmed.allows_hook_deletion(hook, &operation.target) else { continue };
        match Box::pin(env.cluster.get(&operation.target)).await {
            Ok(None) | Err(barbless_cluster::Error::KindNotServed { .. }) => {}
            Ok(Some(_)) => return Err(outdated),
            Err(error) => return Err(cluster_failure(error)),
        }
    }
    Ok(())
}

/// Admits operations that have passed the grant. An approval is bound to its objects before this returns.
pub(super) async fn admit(
    output: &Output<'_>,
    writer: &HookWriter,
    rules: &OperationRules,
    operations: &[Operation],
) -> Result<AdmittedOperations, Answer> {
    let Callee { runner, hook, .. } = output.callee;
    if let Some(confirmed) = &rules.confirmed {
        require_shown(&runner.env, confirmed, hook, operations).await?;
    }
    let rule = rules.deletion;
    let at_risk = match rule {
        DeletionRule::Allowed if rules.confirmed.is_none() => DataAtRisk::default(),
        _ => Box::pin(assess(output, writer, operations, &JqPatches::new(&runner.packages))).await?,
    };
    if let Some(confirmed) = &rules.confirmed {
        confirmed.allows(&at_risk.guarded_writes().collect())?;
    }
    decide(&runner.env, hook, rule, at_risk).await
}

/// Reads the data and the passwords that the operations would destroy.
pub(super) async fn assess(
    output: &Output<'_>,
    writer: &HookWriter,
    operations: &[Operation],
    jq: &dyn Jq,
) -> Result<DataAtRisk, Failure> {
    let deleted = Box::pin(writer.endangered_by(operations, jq)).await;
    let narrowed = Box::pin(passwords::displaced(output, writer, operations, jq)).await?;
    Ok(DataAtRisk { deleted, narrowed, ..DataAtRisk::default() })
}

async fn decide(
    env: &Environment,
    hook: &str,
    rule: DeletionRule,
    mut at_risk: DataAtRisk,
) -> Result<AdmittedOperations, Answer> {
    if matches!(rule, DeletionRule::NeedsApproval(_)) && !at_risk.is_empty() {
        let mut annotations = env.cluster.application_annotations(&env.id).await.map_err(cluster_failure)?;
        at_risk.annotation = annotations.remove(APPROVE_DELETION).unwrap_or_default();
    }
    let admitted = admit_operations(&env.id, hook, rule, at_risk)?;
    gate::record_deletion(env, admitted.deletion()).await?;
    Ok(admitted)
}

/// The check of one run of a preview, and its result.
pub(crate) struct PreviewCheck {
    rule: DeletionRule,
    /// The data that the run deletes.
    pub(crate) writes: BTreeSet<GuardedWrite>,
    /// The keys of Secrets whose passwords it replaces.
    pub(crate) replaced_passwords: BTreeMap<ObjectRef, BTreeSet<String>>,
    /// What would stop the run.
    pub(crate) refusal: Option<Answer>,
}

impl PreviewCheck {
    pub(crate) fn new(rule: DeletionRule) -> Self {
        Self { rule, writes: BTreeSet::new(), replaced_passwords: BTreeMap::new(), refusal: None }
    }

    /// Examines what a run deletes before its first operation is predicted, so that the request for approval is that of a real run.
    pub(super) async fn examine(&mut self, env: &Environment, hook: &str, at_risk: DataAtRisk) {
        self.writes.extend(at_risk.guarded_writes());
        for (secret, (_, keys)) in &at_risk.narrowed {
            self.replaced_passwords.entry(secret.clone()).or_default().extend(keys.iter().cloned());
        }
        let refusal = decide(env, hook, self.rule, at_risk).await.err();
        self.refusal = self.refusal.take().or(refusal);
    }
}
