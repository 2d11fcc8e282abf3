//! Applies the [`DataPolicy`] of a removal to its plan, to the data that a suspension has kept, and to the purge of orphans.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{ClaimLists, Cluster, Error, SuspendedRelease};
use barbless_lifecycle::gate::AdmittedPurge;
use barbless_package::identity::ObjectRef;
use barbless_release::application::Intent;
use barbless_release::release::kept_data::{DataPolicy, KeptData, is_volume};
use barbless_release::release::{InventoryItem, Plan, RemovalInput, plan_removal};

use crate::reconciler::environment::Environment;
use crate::reconciler::gate;

/// Makes a plan with `make_plan`, without the objects that the policy keeps.
pub(in crate::reconciler::release) async fn plan_keeping(
    cluster: &Cluster,
    claims: &ClaimLists,
    policy: DataPolicy,
    input: &RemovalInput<'_>,
    make_plan: fn(&RemovalInput<'_>) -> Plan,
) -> Result<Plan, Error> {
    let kept_data = Box::pin(cluster.data_to_keep(input.application, input.inventory, policy, claims)).await?;
    let mut inventory = input.inventory.to_vec();
    // A volume that is absent now may be restored before its step.
    inventory.retain(|it| it.keep || !policy.keeps(&it.target.gvk) || kept_data.objects.contains(&it.target));
    for item in &mut inventory {
        item.keep |= kept_data.objects.contains(&item.target);
    }
    Ok(Plan { kept_data, ..make_plan(&RemovalInput { inventory: &inventory, ..input.clone() }) })
}

/// The plan that deletes these objects, and runs no hook.
pub(super) fn plan_deletion<'a>(
    env: &Environment,
    intent: &Intent,
    targets: impl IntoIterator<Item = &'a ObjectRef>,
) -> Plan {
    plan_removal(&RemovalInput {
        application: &env.id,
        package: &intent.input.spec.package_name,
        inventory: &Vec::from_iter(targets.into_iter().map(item_of)),
        defined: &BTreeSet::new(),
        hooks: &BTreeMap::new(),
        skip_hooks: true,
    })
}

/// The plan that deletes what the suspension of a deleted Application has kept, if its policy asks for that.
pub(super) fn plan_after_suspension(env: &Environment, intent: &Intent, saved: &SuspendedRelease) -> Option<Plan> {
    let is_requested = gate::data_policy(env, intent) == DataPolicy::Delete;
    // A release of another package belongs to an earlier Application.
    let is_own = saved.package.as_ref() == Some(&intent.input.spec.package_name);
    let objects = &saved.kept_data.objects;
    (is_requested && is_own && !objects.is_empty()).then(|| plan_deletion(env, intent, objects))
}

/// The orphans that a purge spares.
pub(super) struct SparedOrphans {
    policy: DataPolicy,
    /// Those that hold data or own PVCs.
    pub(super) data: KeptData,
    /// Whether volumes stay. They may need a password that a hook has put into a Secret.
    spares_secrets: bool,
}

impl SparedOrphans {
    /// `uninstalled` is what the uninstall keeps, unless that is saved already.
    pub(super) async fn find(
        env: &Environment,
        intent: &Intent,
        admitted: &AdmittedPurge,
        uninstalled: Option<&KeptData>,
    ) -> Result<Self, Error> {
        let policy = gate::data_policy(env, intent);
        if policy == DataPolicy::Delete {
            return Ok(Self { policy, data: KeptData::default(), spares_secrets: false });
        }
        let found = Box::pin(env.cluster.find_orphans(&env.id, admitted.kinds())).await;
        let inventory = Vec::from_iter(found.unselected.iter().map(item_of));
        let mut data = Box::pin(env.cluster.data_to_keep(&env.id, &inventory, policy, &ClaimLists::default())).await?;
        // A purge only deletes, so it cannot make a StatefulSet retain its PVCs.
        data.objects.append(&mut data.retaining_sets);
        let has_volumes = |kept: &KeptData| kept.volumes().next().is_some();
        let spares_secrets = has_volumes(&data)
            || match uninstalled {
                Some(kept) => has_volumes(kept),
                // The state of an application is saved only if a volume stays, and that of a module always.
                None => {
                    let saved = env.records().suspended_release(&env.id).await?;
                    saved.is_some_and(|it| !env.id.is_module() || has_volumes(&it.kept_data))
                }
            };
        if spares_secrets {
            data.objects.extend(found.unselected.into_iter().filter(|it| it.gvk.is_core("Secret")));
        }
        Ok(Self { policy, data, spares_secrets })
    }

    pub(super) fn contains(&self, orphan: &ObjectRef) -> bool {
        self.data.objects.contains(orphan)
            || (self.policy != DataPolicy::Delete && is_volume(&orphan.gvk))
            || (self.spares_secrets && orphan.gvk.is_core("Secret"))
    }
}

fn item_of(target: &ObjectRef) -> InventoryItem {
    InventoryItem {
        target: target.clone(),
        keep: false,
        shared: false,
        has_helm_marks: false,
        transient: false,
        propagation: None,
        delete_dependencies: Vec::new(),
    }
}
