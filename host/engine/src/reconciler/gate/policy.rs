//! Applies [`barbless_package::grant::policy`] to an application: reads the objects that a write refers to, keeps the
//! exemptions, and reports what is not enforced.

use std::sync::Arc;

use barbless_cluster::{HookWriter, Record, SuspendedRelease, WriteCheck};
use barbless_package::failure::Failure;
use barbless_package::grant::Grant;
use barbless_package::grant::policy::pod_security::unknown_rules;
use barbless_package::grant::policy::{Exemptions, Need, Origin, Review, Violation};
use barbless_package::identity::ObjectRef;
use barbless_package::package::requirement::Platform;
use barbless_package::patch_collector::managers::HookManagers;
use barbless_package::patch_collector::precheck::EarlierOperations;
use barbless_package::reason::Code;
use barbless_release::release::Plan;
use futures::future::BoxFuture;
use serde_json::Value;

use super::{Gate, PlanOrigin, permissions};
use crate::reconciler::environment::instance::Grants;
use crate::reconciler::environment::{Environment, cluster_failure, locked};

/// Distinct warnings that an application reports in one process.
const REPORTED_MAX: usize = 100;

/// Takes the exemptions of a package from what its release has stored, and checks that the application may exist.
pub(crate) async fn admit(
    gate: &Gate,
    package: &str,
    history: &[Record],
    suspended: Option<&SuspendedRelease>,
) -> Result<(), Failure> {
    let stored = barbless_cluster::stored_exemptions(package, history, suspended);
    let is_installed = stored.is_some();
    let instance = &gate.env.instance;
    let warning = instance.grants.policy().admit(package, instance.in_operator_namespace, is_installed)?;
    {
        let mut exemptions = locked(&gate.exemptions);
        let earlier = std::mem::replace(&mut *exemptions, Exemptions::new(package));
        stored.iter().chain([&earlier]).for_each(|it| exemptions.merge(it));
    }
    warn(gate, warning).await;
    Ok(())
}

/// The violations of the objects of a plan, its Helm hooks, and what `crds/` has beside CRDs.
pub(crate) async fn violations_of_plan(gate: &Gate, grant: &Grant, plan: &Plan) -> Result<Vec<Violation>, Failure> {
    let hooks = plan.managed_hooks().into_iter().map(|it| (&it.target, &it.object));
    let others = plan.definitions.iter().filter(|it| !it.target.gvk.is_definition());
    let objects = Vec::from_iter(plan.objects().chain(others).map(|it| (&it.target, &it.object)).chain(hooks));
    let env = &gate.env;
    let version = env.services.platform.borrow().kubernetes_version.as_ref().map(|it| (it.major, it.minor));
    let level = env.instance.grants.policy().pod_security;
    if let Some(warning) = version.and_then(|it| unknown_rules(level, it, objects.iter().map(|(target, _)| *target)))
        && locked(&gate.reported).insert(warning.message.clone())
    {
        env.warn_user(warning).await;
    }
    violations_of(env, grant, &objects, &[]).await
}

/// The violations of objects that are applied together, beside those that the release already has. Unless they are shared,
/// the apply fails if one belongs to somebody else.
pub(crate) async fn violations_of(
    env: &Environment,
    grant: &Grant,
    objects: &[(&ObjectRef, &Value)],
    existing: &[(&ObjectRef, &Value)],
) -> Result<Vec<Violation>, Failure> {
    violations(env, grant, Review::of_manifests(objects, existing)).await
}

/// The writer for the operations of a hook.
pub(crate) fn hook_writer(
    gate: &Arc<Gate>,
    PlanOrigin { grant, version, .. }: PlanOrigin,
    managers: HookManagers,
) -> HookWriter {
    HookWriter::new(
        &gate.env.cluster,
        &gate.env.id,
        gate.env.release_access(),
        managers,
        Arc::new(OperationCheck { gate: Arc::clone(gate), grant, version }),
    )
}

struct OperationCheck {
    gate: Arc<Gate>,
    grant: Grant,
    version: String,
}

impl WriteCheck for OperationCheck {
    fn check<'a>(
        &'a self,
        target: &'a ObjectRef,
        before: Option<&'a Value>,
        after: &'a Value,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        let review = Review::of_change(target, before, after);
        Box::pin(async move {
            decide(&self.gate, violations(&self.gate.env, &self.grant, review).await?, &self.version).await
        })
    }

    fn precheck<'a>(
        &'a self,
        target: &'a ObjectRef,
        before: Option<&'a Value>,
        after: &'a Value,
        earlier: EarlierOperations<'a>,
    ) -> BoxFuture<'a, Result<(), Failure>> {
        let review = Review::of_change(target, before, after).into_precheck(earlier);
        Box::pin(async move {
            let env = &self.gate.env;
            let mut violations = violations(env, &self.grant, review).await?;
            // A local command grants these when the operation is applied.
            violations.retain(|it| env.purpose().is_none() || it.missing_permission().is_none());
            if violations.is_empty() {
                return Ok(());
            }
            let mut exemptions = locked(&self.gate.exemptions).clone();
            env.instance.grants.policy().decide(&violations, Origin::Hook(&self.version), &mut exemptions).map(drop)
        })
    }
}

pub(super) async fn violations(
    env: &Environment,
    grant: &Grant,
    mut review: Review<'_>,
) -> Result<Vec<Violation>, Failure> {
    if review.depends_on_kubernetes_version()
        && let Ok(version) = Platform::parse_server_version(&env.server_version().await?)
    {
        review = review.on_kubernetes(version.major, version.minor);
    }
    let needs = env.cluster.policy_needs(&env.id, &review).await.map_err(cluster_failure)?;
    let mut policy = env.instance.grants.policy();
    policy.permits_neighbours = !env.instance.least_trusted_actor().rules().isolates_releases;
    let mut violations = Vec::new();
    for (need, source) in needs {
        let live = match need.subject() {
            Some(subject) => live_object(env, subject, !matches!(need, Need::Overwrite(_))).await?,
            None => None,
        };
        if policy.permits_neighbours
            && !review.is_precheck()
            && let Some(line) = live.as_ref().and_then(|it| need.neighbour(&env.id, source, it))
        {
            env.progress(line);
        }
        violations.extend(policy.violation((&env.id, grant), &source.to_string(), &need, live.as_ref()));
    }
    if env.instance.runs_attachments() {
        violations = violations.into_iter().map(Violation::of_attachment).collect();
    }
    Ok(violations)
}

/// Decides on the violations of a hook of this version.
async fn decide(gate: &Gate, mut violations: Vec<Violation>, version: &str) -> Result<(), Failure> {
    let (policy, origin) = (gate.env.instance.grants.policy(), Origin::Hook(version));
    if gate.env.purpose().is_some() {
        let missing = Vec::from_iter(violations.iter().filter_map(Violation::missing_permission));
        permissions::grant_on_demand(&gate.env, &missing);
        violations.retain(|it| it.missing_permission().is_none());
    }
    let warning = policy.decide(&violations, origin, &mut locked(&gate.exemptions))?;
    warn(gate, warning).await;
    Ok(())
}

/// A referenced object that cannot be read counts as absent, for which only a permission is enough.
async fn live_object(env: &Environment, target: &ObjectRef, is_referenced: bool) -> Result<Option<Value>, Failure> {
    match Box::pin(env.cluster.get(target)).await {
        Err(barbless_cluster::Error::KindNotServed { .. }) => Ok(None),
        Err(error) if is_referenced && matches!(error.code(), Some(400 | 403)) => Ok(None),
        live => {
            let access = env.release_access();
            Ok(live.map_err(cluster_failure)?.map(|it| barbless_cluster::renamed(access.former(), &env.id, target, it)))
        }
    }
}

/// Whether this process has yet to report the warning. It counts as reported from now on.
pub(super) fn is_new_warning(gate: &Gate, text: &str) -> bool {
    let reported = &mut locked(&gate.reported);
    reported.len() < REPORTED_MAX && reported.insert(text.to_owned())
}

pub(crate) async fn warn(gate: &Gate, warning: Option<Failure>) {
    let Some(Failure { message, hint, .. }) = warning else { return };
    let text = format!("{}; {}", message.replace('\n', "; "), hint.unwrap_or_default());
    let is_new = is_new_warning(gate, &text);
    match &gate.env.instance.grants {
        _ if !is_new => {}
        Grants::Configured(_) if gate.env.instance.uid.is_some() => {
            gate.env.warn(Code::PolicyNotEnforced.failure(text)).await;
        }
        _ => gate.env.caution(format!("the operator can deny this: {text}")),
    }
}
