//! Handles the permissions that a package lacks: denies all of them at once, or grants them for a local command.

use std::borrow::Cow;
use std::cell::RefCell;
use std::collections::BTreeMap;

use barbless_lifecycle::gate;
use barbless_package::failure::Failure;
use barbless_package::grant::needs::{self, MissingPermission};
use barbless_package::grant::{self, Grant, Permission, Request, Scope};
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::patch_collector::Operation;
use barbless_package::reason::Code;
use barbless_release::release::spec::PlanOptions;
use barbless_release::release::{self, Plan, PlanInput};

use super::PlanOrigin;
use crate::reconciler::environment::auto_grant::Purpose;
use crate::reconciler::environment::{Environment, cluster_failure, denied};

/// Fails with all missing permissions, unless they are granted on demand. `requested` are those of the manifest.
pub(crate) fn require(
    env: &Environment,
    requested: &[Permission],
    missing: &[MissingPermission],
) -> Result<(), Failure> {
    if env.instance.runs_attachments() && env.purpose().is_none() {
        return needs::deny_missing_of_attachment(&env.id, missing);
    }
    if env.purpose().is_none() {
        return needs::deny_missing_of(&env.id, requested, missing);
    }
    grant_on_demand(env, missing);
    Ok(())
}

/// Records permissions that a local command grants.
pub(crate) fn grant_on_demand(env: &Environment, missing: &[MissingPermission]) {
    let Some(auto) = &env.instance.auto_grant else { return };
    let new = {
        let granted = &mut auto.findings().granted;
        let needed = missing
            .iter()
            .map(|it| if auto.purpose.is_for_approval() { it.exact_permission() } else { it.permission().clone() });
        let new = Vec::from_iter(needed.filter(|it| !granted.contains(it)));
        granted.extend(new.iter().cloned());
        needs::consolidate(&new)
    };
    if new.is_empty() {
        return;
    }
    if auto.purpose == Purpose::BareChart {
        let text = "granted to the chart here; the operator needs a grant (see barbless permissions):".to_owned();
        env.progress(text);
        for line in needs::permission_list(&new, "  ").lines() {
            env.progress(line.to_owned());
        }
    }
    if let Some((sink, package)) = &auto.sink {
        sink.add(&env.id, package, &new);
    }
}

/// A grant with the permissions that were granted on demand so far.
pub(crate) fn with_granted<'a>(env: &Environment, grant: &'a Grant) -> Cow<'a, Grant> {
    let mut grant = Cow::Borrowed(grant);
    if let Some(auto) = env.instance.auto_grant.as_ref().filter(|it| it.purpose != Purpose::Request) {
        grant.to_mut().permissions.extend(auto.findings().granted.iter().cloned());
    }
    grant
}

/// Checks one operation of a hook. `requested` are the permissions of the manifest.
pub(crate) fn check_operation(
    env: &Environment,
    grant: &Grant,
    requested: &[Permission],
    operation: &Operation,
    scope: Scope,
) -> Result<(), Failure> {
    let (id, request) = (&env.id, Request::Operate { operation, scope });
    if env.purpose().is_none() {
        let result = grant::allows(id, grant, request).into_result().map_err(denied);
        return result.map_err(|failure| {
            if failure.reason != Code::NotGranted {
                return failure;
            }
            let missing = MissingPermission::of_request(id, grant, request, "hook");
            let hint = require(env, requested, &missing).err().and_then(|it| it.hint);
            Failure { hint: hint.or(failure.hint), ..failure }
        });
    }
    let missing = MissingPermission::of_request(id, grant, request, "hook");
    grant::allows(id, &grant.extended(&missing), request).into_result().map_err(denied)?;
    grant_on_demand(env, &missing);
    Ok(())
}

/// Makes a plan and checks all that it applies. `missing` is what `lookup` lacked during the render.
pub(crate) async fn checked_plan(
    env: &Environment,
    PlanOrigin { grant, requested, .. }: &PlanOrigin,
    input: PlanInput<'_>,
    options: PlanOptions,
    missing: Vec<MissingPermission>,
) -> Result<Plan, Failure> {
    let id = &env.id;
    input.rendered.iter().filter_map(release::unquoted_values).for_each(|text| env.predict_rejection(text));
    let scopes = scopes(env, &input).await?;
    let outside = RefCell::new(Vec::new());
    let note_outside = |target: &ObjectRef| {
        outside.borrow_mut().extend(MissingPermission::of_rendered(id, grant, target, "templates"));
        true
    };
    let plan = release::plan_with(input, options, |gvk| scopes.get(gvk).copied(), note_outside).map_err(|refused| {
        let hint = refused.problems.first().map(|problem| problem.hint.clone());
        match require(env, requested, &[missing.clone(), outside.take()].concat()) {
            Ok(()) => Failure { hint, ..Failure::new(refused.reason(), refused.to_string()) },
            Err(denial) => Failure { message: format!("{}\n{refused}", denial.message), ..denial },
        }
    })?;
    require(env, requested, &gate::missing_permissions(&plan, grant, &missing)?)?;
    Ok(plan)
}

/// The scope of each served kind.
async fn scopes(env: &Environment, input: &PlanInput<'_>) -> Result<BTreeMap<Gvk, Scope>, Failure> {
    let is_survey = env.purpose().is_some_and(Purpose::is_survey);
    let defined = release::defined_by(input.rendered.iter().chain(&input.definitions).map(|it| &it.object));
    let mut scopes = BTreeMap::new();
    for gvk in input.kinds() {
        match env.cluster.resolve(&gvk).await {
            Ok(resource) => {
                scopes.insert(gvk, resource.scope);
            }
            Err(barbless_cluster::Error::KindNotServed { .. }) => {
                if is_survey && !defined.contains(&(gvk.group.clone(), gvk.kind.clone())) {
                    let scope = release::assumed_scope(&gvk);
                    let word = if scope == Scope::Cluster { "cluster-scoped" } else { "namespaced" };
                    env.caution(format!("{gvk} is assumed to be {word}; add its CRD to `objects` of dev.yaml"));
                    scopes.insert(gvk, scope);
                }
            }
            Err(error) => return Err(cluster_failure(error)),
        }
    }
    Ok(scopes)
}
