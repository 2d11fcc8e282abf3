//! Handles the permissions that a package lacks: denies all of them at once, or grants them for a local command.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};

use barbless_domain::event::Failure;
use barbless_domain::gate;
use barbless_domain::grant::needs::{self, MissingPermission};
use barbless_domain::grant::{self, Grant, Permission, Request, Scope};
use barbless_domain::identity::{Gvk, ObjectRef};
use barbless_domain::operation::Operation;
use barbless_domain::release::{self, Plan, PlanInput};

use super::hooks::denied;
use super::instance::LoadedPackage;
use super::{Context, cluster_failure};
use crate::progress::Notice;

/// Why a package gets the permissions that it turns out to need.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Purpose {
    /// A bare chart runs on a development cluster.
    BareChart,
    /// `barbless permissions` renders an install.
    SurveyInstall,
    /// `barbless permissions` renders an upgrade.
    SurveyUpgrade,
}

/// Grants permissions on demand. Only for a cluster inside this process: the operator never has one.
#[derive(Debug)]
pub struct AutoGrant {
    purpose: Purpose,
    granted: Mutex<Vec<Permission>>,
}

impl AutoGrant {
    pub fn new(purpose: Purpose) -> Self {
        Self { purpose, granted: Mutex::default() }
    }

    pub(super) fn granted(&self) -> MutexGuard<'_, Vec<Permission>> {
        self.granted.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(super) fn purpose(context: &Context) -> Option<Purpose> {
    context.instance.auto_grant.as_ref().map(|it| it.purpose)
}

/// Fails with all missing permissions, unless they are granted on demand.
pub(super) fn require(context: &Context, missing: &[MissingPermission]) -> Result<(), Failure> {
    let Some(auto) = &context.instance.auto_grant else { return needs::deny_missing(&context.instance.id, missing) };
    let mut granted = auto.granted();
    let new = Vec::from_iter(missing.iter().map(MissingPermission::permission).filter(|it| !granted.contains(it)));
    if auto.purpose == Purpose::BareChart && !new.is_empty() {
        let text = "granted to the chart here; the operator needs a grant (see barbless permissions):".to_owned();
        context.notice(Notice::Progress { text });
        for line in needs::permission_list(&needs::consolidate(new.iter().copied()), "  ").lines() {
            context.notice(Notice::Progress { text: line.to_owned() });
        }
    }
    granted.extend(new.into_iter().cloned());
    Ok(())
}

/// Checks one operation of a hook.
pub(super) fn check_operation(
    context: &Context,
    grant: &Grant,
    operation: &Operation,
    scope: Scope,
) -> Result<(), Failure> {
    let (id, request) = (&context.instance.id, Request::Operate { operation, scope });
    if purpose(context).is_none() {
        return grant::allows(id, grant, request).into_result().map_err(denied);
    }
    let missing = MissingPermission::of_request(id, grant, request, "hook");
    grant::allows(id, &grant.extended(&missing), request).into_result().map_err(denied)?;
    require(context, &missing)
}

/// Checks all kubernetes bindings, and returns the grant under which they run.
pub(super) async fn check_bindings(context: &Context, package: &LoadedPackage) -> Result<Grant, Failure> {
    let (id, grant) = (&context.instance.id, &package.grant);
    let mut all = Vec::new();
    for hook in &package.hooks {
        for binding in hook.declaration.kubernetes() {
            let gvk = Gvk::parse(&binding.api_version, &binding.kind)
                .map_err(|error| Failure::new("BadBinding", error.to_string()))?;
            let allows = |grant: &Grant, scope| grant::allows_binding(id, grant, binding, &gvk, scope).into_result();
            let scope = match context.services.cluster.resolve(&gvk).await {
                Ok(resource) => resource.scope,
                // A module's CRDs are installed later. The grant is checked again when the watch starts.
                Err(_) if id.is_module() && allows(grant, Scope::Cluster).is_ok() => Scope::Cluster,
                Err(_) => Scope::Namespaced,
            };
            let source = format!("hook '{}', binding '{}'", hook.name(), binding.name);
            let (names, namespaces) = (&binding.name_selector, &binding.namespace_names);
            let request = Request::Watch { gvk: &gvk, names, namespaces, scope };
            let missing = MissingPermission::of_request(id, grant, request, &format!("{source}: watch of {gvk}"));
            allows(&grant.extended(&missing), scope)
                .map_err(|denial| Failure { message: format!("{source}: {denial}"), ..denied(denial) })?;
            all.extend(missing);
        }
    }
    require(context, &all)?;
    Ok(grant.extended(&all))
}

/// Makes a plan and checks all that it applies. `missing` is what `lookup` lacked during the render.
pub(super) async fn checked_plan(
    context: &Context,
    grant: &Grant,
    input: PlanInput<'_>,
    missing: Vec<MissingPermission>,
) -> Result<Plan, Failure> {
    let id = &context.instance.id;
    let scopes = scopes(context, &input).await?;
    let outside = RefCell::new(Vec::new());
    let note_outside = |target: &ObjectRef| {
        outside.borrow_mut().extend(MissingPermission::of_rendered(id, grant, target, "templates"));
        true
    };
    let plan =
        release::plan_across_namespaces(input, |gvk| scopes.get(gvk).copied(), note_outside).map_err(|refused| {
            let hint = refused.problems.first().map(|problem| problem.hint.clone());
            match require(context, &[missing.clone(), outside.take()].concat()) {
                Ok(()) => Failure { hint, ..Failure::new(refused.reason(), refused.to_string()) },
                Err(denial) => Failure { message: format!("{}\n{refused}", denial.message), ..denial },
            }
        })?;
    require(context, &gate::missing_permissions(&plan, grant, &missing)?)?;
    Ok(plan)
}

/// The scope of each served kind.
async fn scopes(context: &Context, input: &PlanInput<'_>) -> Result<BTreeMap<Gvk, Scope>, Failure> {
    let is_survey = matches!(purpose(context), Some(Purpose::SurveyInstall | Purpose::SurveyUpgrade));
    let defined = release::defined_by(input.rendered.iter().chain(&input.definitions).map(|it| &it.object));
    let mut scopes = BTreeMap::new();
    for gvk in input.kinds() {
        match context.services.cluster.resolve(&gvk).await {
            Ok(resource) => {
                scopes.insert(gvk, resource.scope);
            }
            Err(barbless_cluster::Error::KindNotServed { .. }) => {
                if is_survey && !defined.contains(&(gvk.group.clone(), gvk.kind.clone())) {
                    let text =
                        format!("warning: {gvk} is assumed to be namespaced; add its CRD to `objects` of dev.yaml");
                    context.notice(Notice::Progress { text });
                    scopes.insert(gvk, Scope::Namespaced);
                }
            }
            Err(error) => return Err(cluster_failure(error)),
        }
    }
    Ok(scopes)
}
