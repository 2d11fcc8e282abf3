//! Finds out what an uninstall and its purge would delete, for a dry run.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{ApplyPolicy, ClaimLists, Error, Foreseen, PlannedChange, Record, Role, SuspendedRelease};
use barbless_lifecycle::gate::{DataAtRisk, PlanFindings, guarded_writes};
use barbless_package::failure::Failure;
use barbless_package::hook::Trigger;
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_release::application::{Intent, ReconcileMode};
use barbless_release::release::Plan;
use barbless_release::release::data_loss::holds_data;
use barbless_release::release::scope::GuardedWrite;

use super::data::{SparedOrphans, plan_after_suspension, plan_deletion};
use super::{admitted_purge, removal_plan};
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::release::Release;
use crate::reconciler::{gate, records};
use crate::review::HookLater;

const UNREADABLE: &str = "not all objects of the release can be read, so PVCs that go with them are not listed";

/// What the dry run of an uninstall has found.
#[derive(Default)]
pub(crate) struct RemovalPreview {
    pub(crate) history: Vec<Record>,
    /// `None` if the release has no revision.
    pub(crate) plan: Option<Plan>,
    /// What becomes of the objects of the plan.
    pub(crate) foreseen: Vec<Foreseen>,
    /// What the purge deletes.
    pub(crate) orphans: Vec<ObjectRef>,
    /// The delete hooks that could not be run.
    pub(crate) hooks_later: Vec<HookLater>,
    pub(crate) writes: BTreeSet<GuardedWrite>,
    /// They are not redacted.
    pub(crate) notes: Vec<String>,
}

impl RemovalPreview {
    /// Plans the removal of the objects. Later hooks and the purge see its result.
    pub(crate) async fn add_uninstall(
        &mut self,
        env: &Environment,
        intent: &Intent,
        skip_hooks: bool,
    ) -> Result<(), Failure> {
        self.history = records::history(env, intent).await?;
        let claims = ClaimLists::default();
        let plan = match self.history.last() {
            Some(last) => Some(Box::pin(removal_plan(&claims, env, intent, &self.history, last, skip_hooks)).await?),
            None => {
                let saved = records::suspended(env, intent, &self.history).await?;
                saved.and_then(|it| plan_after_suspension(env, intent, &it))
            }
        };
        let Some(plan) = plan else { return Ok(()) };
        self.notes.extend(plan.kept_data.warning().map(|it| it.message));
        if plan.kept_data.volumes().next().is_some() {
            let secret = SuspendedRelease::secret(&env.id);
            self.notes.push(format!("{secret} keeps the generated values while these volumes may exist"));
        }
        let retaining = plan.kept_data.retaining_sets.iter();
        self.notes.extend(
            retaining.map(|it| format!("{it} gets whenDeleted: Retain before it is deleted, so its PVCs stay")),
        );
        let found = async {
            let deleted = gate::endangered_by(&claims, env, intent, &plan, &[]).await?;
            Ok::<_, Error>((
                deleted,
                Box::pin(env.cluster.foresee_release(&plan, &[], false, &ApplyPolicy::OWN_OBJECTS)).await?,
            ))
        };
        let (deleted, foreseen) = match found.await {
            // The operator reads with its own permissions.
            Err(error) if error.reason() == Code::Forbidden && intent.mode == ReconcileMode::Continuous => {
                self.notes.push(UNREADABLE.to_owned());
                (data_among(&plan.prune), plan.prune.iter().map(deletion_of).collect())
            }
            found => found.map_err(cluster_failure)?,
        };
        let at_risk = DataAtRisk { deleted, ..DataAtRisk::default() };
        self.writes.extend(guarded_writes(&plan, &PlanFindings::default(), &at_risk));
        if let Some(writes) = env.cluster.predicted_writes() {
            drop(writes.add_release(&foreseen));
        }
        self.foreseen = foreseen;
        self.plan = Some(plan);
        Ok(())
    }

    /// Lists the orphans, and the PVCs that go with them.
    pub(crate) async fn add_purge(&mut self, release: &Release, intent: &Intent) -> Result<(), Failure> {
        let Some(admitted) = Box::pin(admitted_purge(release, intent)).await? else { return Ok(()) };
        let env = &release.env;
        let found = Box::pin(env.cluster.find_orphans(&env.id, admitted.kinds())).await;
        self.notes.extend(found.report.lines());
        let uninstalled = self.plan.as_ref().map(|it| &it.kept_data);
        let spared =
            Box::pin(SparedOrphans::find(env, intent, &admitted, uninstalled)).await.map_err(cluster_failure)?;
        self.notes.extend(spared.data.warning().map(|it| it.message));
        self.orphans = found.unselected.into_iter().filter(|it| !spared.contains(it)).collect();
        let plan = plan_deletion(env, intent, &self.orphans);
        let mut data =
            Box::pin(env.cluster.endangered_by(&plan, &[], &ClaimLists::default())).await.map_err(cluster_failure)?;
        // Fewer annotations keep an orphan than an object of a release.
        data.extend(data_among(&self.orphans));
        self.writes.extend(self.orphans.iter().map(|it| GuardedWrite::Delete { object: it.clone() }));
        self.writes.extend(data.into_keys().map(|object| GuardedWrite::DeleteData { object }));
        Ok(())
    }

    /// Names a hook that has no preview. It may need what a dry run does not do, so the uninstall can still succeed.
    pub(crate) fn add_failed_hook(&mut self, hook: &str, trigger: &Trigger, failure: &Failure) {
        self.hooks_later.push(HookLater { hook: hook.to_owned(), trigger: trigger.as_str().to_owned() });
        self.writes.insert(GuardedWrite::without_preview(hook, trigger));
        self.notes.push(format!("the preview of hook '{hook}' failed with {}", failure.reason));
    }

    /// The objects of the plan, and then the orphans.
    pub(crate) fn objects(&self) -> Vec<Foreseen> {
        self.foreseen.iter().cloned().chain(self.orphans.iter().map(deletion_of)).collect()
    }
}

/// The objects that hold data, without their UIDs.
fn data_among(objects: &[ObjectRef]) -> BTreeMap<ObjectRef, String> {
    objects.iter().filter(|it| holds_data(&it.gvk)).map(|it| (it.clone(), String::new())).collect()
}

fn deletion_of(target: &ObjectRef) -> Foreseen {
    Foreseen {
        target: target.clone(),
        role: Role::Dropped,
        source: String::new(),
        before: None,
        after: None,
        outlook: PlannedChange::Deleted,
        fields: Vec::new(),
    }
}
