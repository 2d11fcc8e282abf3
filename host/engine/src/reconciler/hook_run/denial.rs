//! Checks operations against the grant. A denial names all permissions that a run lacks, so that one edit of the manifest or
//! grant is enough.

use barbless_package::failure::Failure;
use barbless_package::grant::needs::MissingPermission;
use barbless_package::grant::{self, Request, Scope};
use barbless_package::patch_collector::Operation;
use barbless_package::reason::Code;
use barbless_package::run::RunOutcome;

use super::{Callee, Refusal, Until};
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::environment::{Environment, denied};
use crate::reconciler::gate::permissions;
use crate::reconciler::package::LoadedPackage;

/// Asks the grant, and puts the namespace of the application where the guest left it out.
pub(crate) async fn check(
    env: &Environment,
    package: &LoadedPackage,
    operation: &Operation,
) -> Result<Operation, Failure> {
    match scope_of(env, package, operation).await {
        Ok(scope) => check_in_scope(env, package, operation, scope),
        // A kind that the cluster does not serve is refused by its name, after the grant had its say.
        Err(error) => {
            let request = Request::Operate { operation, scope: Scope::Namespaced };
            if env.purpose().is_none() {
                grant::allows(&env.id, &package.grant, request).into_result().map_err(denied)?;
            }
            Err(Failure::new(error.reason(), format!("{operation}: {}", error.chain())))
        }
    }
}

pub(super) fn check_in_scope(
    env: &Environment,
    package: &LoadedPackage,
    operation: &Operation,
    scope: Scope,
) -> Result<Operation, Failure> {
    permissions::check_operation(env, &package.grant, &package.requested, operation, scope)?;
    Ok(match scope {
        Scope::Namespaced => operation.clone().in_namespace(env.id.namespace()),
        Scope::Cluster => operation.clone(),
    })
}

/// Adds all permissions that a run lacks to its refusal. The check of its operations ends at the first.
pub(super) async fn complete(
    refusal: &mut Refusal,
    Callee { runner, package, hook }: Callee<'_>,
    outcome: &RunOutcome,
    denied_reads: Vec<MissingPermission>,
    stop: &Stop,
) {
    let is_denied = matches!(refusal, Refusal::Denied(failure) if failure.reason == Code::NotGranted);
    if !is_denied && !matches!(refusal, Refusal::Run(_)) {
        return;
    }
    let operations = outcome.effects(hook).operations;
    let until = Until::from_now(stop);
    let all = tokio::select! {
        all = of_run(&runner.env, package, hook, &operations, denied_reads) => all,
        _ = until.reached() => None,
    };
    match (refusal, all) {
        (Refusal::Denied(failure), Some(all)) => *failure = all,
        (Refusal::Run(failure), Some(all)) => {
            let denied = format!("the run lacks permissions: {}", all.hint.unwrap_or_default());
            failure.hint = Some(Vec::from_iter(failure.hint.take().into_iter().chain([denied])).join("; "));
        }
        _ => {}
    }
}

/// One denial for the operations of a run and its denied reads. `None` if no permission is missing.
async fn of_run(
    env: &Environment,
    package: &LoadedPackage,
    hook: &str,
    operations: &[&Operation],
    mut missing: Vec<MissingPermission>,
) -> Option<Failure> {
    // A local command has granted them already.
    if env.purpose().is_some() {
        return None;
    }
    for (number, &operation) in (1..).zip(operations) {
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
async fn scope_of(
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
