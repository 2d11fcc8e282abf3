//! Finds the passwords with which the operations of a hook would lock a release out of its volumes.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{HookWriter, Jq};
use barbless_lifecycle::event::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::{Action, Operation};
use barbless_release::release::lost_values::may_have_left_data;

use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::volumes::has_volumes;
use crate::reconciler::hook_run::{HookRunner, Output};

/// The keys of Secrets, as [`barbless_lifecycle::gate::DataAtRisk::narrowed`] has them.
type DisplacedPasswords = BTreeMap<ObjectRef, (String, Vec<String>)>;

/// The keys in which a new value of a hook would take the place of a generated password that existing data knows.
pub(super) async fn displaced(
    output: &Output<'_>,
    writer: &HookWriter,
    operations: &[Operation],
    jq: &dyn Jq,
) -> Result<DisplacedPasswords, Failure> {
    let HookRunner { env, packages, .. } = output.callee.runner;
    let can_replace = |it: &&Operation| {
        it.target.gvk.is_core("Secret")
            && !matches!(it.action, Action::CreateIfNotExists { .. } | Action::Delete { .. })
    };
    let mut writes = operations.iter().filter(can_replace).peekable();
    let displacement = writes.peek().and_then(|_| packages.patches().displacement_by_run(&output.effects.values));
    let Some(displacement) = displacement else { return Ok(BTreeMap::new()) };

    let mut keys: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for operation in writes {
        let written = match operation.action.written_fields() {
            Some(object) => Some(Cow::Borrowed(object)),
            None => writer.result_of(operation, jq).await.map(Cow::Owned),
        };
        let Some(written) = written.filter(|it| displacement.is_possible_in(it)) else { continue };
        if let Some(live) = Box::pin(env.cluster.get(&operation.target)).await.map_err(cluster_failure)? {
            for key in displacement.keys(&live, &written) {
                keys.entry(&operation.target).or_default().insert(key);
            }
        }
    }
    if keys.is_empty() || !Box::pin(has_data(env)).await? {
        return Ok(BTreeMap::new());
    }
    Ok(keys.into_iter().map(|(secret, keys)| (secret.clone(), (secret.to_string(), Vec::from_iter(keys)))).collect())
}

/// Without a record, the values may be those that an uninstall or a suspension has kept.
async fn has_data(env: &Environment) -> Result<bool, Failure> {
    if let Some(record) = env.cluster.latest_release(&env.id).await.map_err(cluster_failure)? {
        return has_volumes(env, &Vec::from_iter(record.objects.iter().map(|it| &it.object))).await;
    }
    let claims = env.cluster.claims_in(env.id.namespace()).await.map_err(cluster_failure)?;
    Ok(claims.is_none_or(|it| may_have_left_data(&env.id, &[], &it)))
}
