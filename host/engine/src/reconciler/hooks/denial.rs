//! Collects all permissions that one run lacks, so that one edit of the manifest or grant is enough.

use barbless_domain::event::Failure;
use barbless_domain::grant::needs::MissingPermission;
use barbless_domain::grant::{self, Request, Scope};
use barbless_domain::operation::Operation;

use crate::reconciler::environment::Environment;
use crate::reconciler::gate::permissions;
use crate::reconciler::package::LoadedPackage;

/// One denial for the operations of a run and its denied reads. `None` if no permission is missing.
pub(crate) async fn of_run(
    env: &Environment,
    package: &LoadedPackage,
    hook: &str,
    operations: &[Operation],
    mut missing: Vec<MissingPermission>,
) -> Option<Failure> {
    // A local command has granted them already.
    if env.purpose().is_some() {
        return None;
    }
    for (number, operation) in (1..).zip(operations) {
        let scope = scope_of(env, package, operation).await.unwrap_or(Scope::Namespaced);
        let request = Request::Operate { operation, scope };
        let source = format!("hook '{hook}': operation {number}: {operation}");
        let lacking = MissingPermission::of_request(&env.id, &package.grant, request, &source);
        if grant::allows(&env.id, &package.grant.extended(&lacking), request).into_result().is_ok() {
            missing.extend(lacking);
        }
    }
    permissions::require(env, &package.requested, &missing).err()
}

/// The scope that the grant is asked for.
pub(super) async fn scope_of(
    env: &Environment,
    package: &LoadedPackage,
    operation: &Operation,
) -> Result<Scope, barbless_cluster::Error> {
    match env.cluster.resolve(&operation.target.gvk).await {
        Ok(resource) => Ok(resource.scope),
        // The scope is unknown, so a permission for either will do.
        Err(barbless_cluster::Error::KindNotServed { .. }) if operation.tolerates_missing_object() => {
            let is_allowed = |scope| {
                grant::allows(&env.id, &package.grant, Request::Operate { operation, scope }).into_result().is_ok()
            };
            // The hooks of a module name the namespace of an object that has one.
            let looks_cluster_scoped = env.id.is_module() && operation.target.namespace.is_empty();
            let is_cluster = is_allowed(Scope::Cluster) || (looks_cluster_scoped && !is_allowed(Scope::Namespaced));
            Ok(if is_cluster { Scope::Cluster } else { Scope::Namespaced })
        }
        Err(error) => Err(error),
    }
}
