//! One run of one hook with an input that somebody made up, and what the host would make of it: for test cases.
//!
//! The package is loaded as for an application, and what the hook gives back passes the same checks; nothing is carried
//! out.

use std::sync::Arc;

use barbless_domain::application::ApplicationInput;
use barbless_domain::attachment::hidden::has_placeholder;
use barbless_domain::event::Failure;
use barbless_domain::external::Request;
use barbless_domain::grant::Scope;
use barbless_domain::hook::{HookDeclaration, KubernetesBinding, RENDERED_SNAPSHOT, Stage, Trigger};
use barbless_domain::identity::Gvk;
use barbless_domain::json;
use barbless_domain::operation::{Operation, OperationResult};
use barbless_domain::package::Problem;
use barbless_domain::pipeline::Order;
use barbless_domain::reason::Code;
use barbless_domain::release::Rendered;
use barbless_domain::run::{self, RunInput, RunOutcome, Snapshot, SnapshotState, ValuesChange};
use barbless_domain::snapshot::Projected;
use barbless_domain::values::{Computed, Patches, Values, derived, effective_settings};
use barbless_sandbox::{PendingResponse, Recorded, Responder};
use serde_json::Value;

use super::Parts;
use super::dry_run::{DryRunLoop, Goal};
use crate::reconciler::environment::Environment;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;
use crate::reconciler::gate::permissions;
use crate::reconciler::hooks::after_render::{self, CrdsOnly, Editable, View};
use crate::reconciler::hooks::external::Granted;
use crate::reconciler::hooks::placeholders::check_independence;
use crate::reconciler::package::jq::JqPatches;
use crate::reconciler::package::values::with_global;
use crate::reconciler::package::{LoadedPackage, settings_bindings, subcharts};
use crate::reconciler::templates::read_crds;
use crate::reconciler::{bindings, hooks};
use crate::report;

/// A package that is loaded for one application.
pub struct HookTestRunner {
    parts: Arc<Parts>,
    package: Arc<LoadedPackage>,
}

/// What came of a run.
pub struct HookTestResult {
    /// As the hook left it.
    pub outcome: RunOutcome,
    /// What would be carried out, or would have been if nothing had been refused; with their namespaces.
    pub operations: Vec<Operation>,
    /// Why the host would refuse what the hook gave back.
    pub refused: Option<Failure>,
    /// The values afterwards: as before, if the run failed.
    pub values: Arc<Value>,
}

impl HookTestRunner {
    /// Loads a package with its attachments.
    ///
    /// # Errors
    /// Everything for which an application could not be installed: the package is bad, or asks for what is not granted.
    pub async fn load(services: Arc<Services>, instance: Instance, input: ApplicationInput) -> Result<Self, Failure> {
        let mut run = DryRunLoop::new(services, instance, input, Goal::Load);
        // The CRDs of a module say which of its kinds are cluster-scoped.
        run.proceed(Order::EnsureCrds).await?;
        let parts = run.performer.parts;
        Ok(Self { package: parts.packages.current()?, parts })
    }

    /// The runner whose hooks also have their bindings for these settings.
    pub async fn with_bindings_for(&self, values: &Values) -> Result<Self, Failure> {
        let package =
            Box::pin(settings_bindings::bind(&self.parts.packages, Arc::clone(&self.package), values.computed()))
                .await?;
        Ok(Self { parts: Arc::clone(&self.parts), package })
    }

    /// For whom hooks run.
    pub fn instance(&self) -> run::Instance {
        self.parts.env.instance.identity(&self.package.package)
    }

    /// The hooks, by name.
    pub fn hooks(&self) -> impl Iterator<Item = &HookDeclaration> {
        self.package.all_hooks().map(|(_, hook)| &hook.declaration)
    }

    /// The settings of the extension that has a hook, with those of a test case over them. `None` for another hook.
    ///
    /// # Errors
    /// What the schema of the extension says.
    pub fn extension_settings(&self, hook: &str, given: &Value) -> Result<Option<Arc<Value>>, Vec<Problem>> {
        let owner = self.package.owner_of(hook);
        let Some(own) = owner.attached.as_ref().and_then(|it| it.settings.as_deref()) else { return Ok(None) };
        let mut settings = own.clone();
        json::merge(&mut settings, given);
        Ok(Some(Arc::new(effective_settings(&owner.package, &settings, None)?)))
    }

    /// What the snapshot of a binding keeps of an object.
    ///
    /// # Errors
    /// What the filter says.
    pub async fn project(&self, hook: &str, binding: &KubernetesBinding, object: &Value) -> Result<Projected, String> {
        bindings::project(&self.parts.bindings, &self.package.owner_of(hook), hook, binding, object).await
    }

    /// Whether a kind lives in namespaces. What the cluster of the trial does not serve is taken for such a kind.
    pub async fn is_namespaced(&self, gvk: &Gvk) -> bool {
        let resolved = self.parts.env.cluster.resolve(gvk).await;
        resolved.map_or(Scope::Namespaced, |resource| resource.scope) == Scope::Namespaced
    }

    /// The values for these settings, before any hook has run.
    ///
    /// # Errors
    /// What the schema says.
    pub fn values(&self, settings: Value) -> Result<Values, Vec<Problem>> {
        let bytes = self.parts.env.services.sandbox.limits().values_bytes;
        Values::new(Arc::clone(&self.package.package), settings, Patches::default(), None, bytes)
            .map(|values| with_global(&self.parts.env, values))
    }

    /// The values with the defaults of subcharts.
    #[must_use]
    pub fn with_subcharts(&self, documents: Computed) -> Arc<Value> {
        subcharts::with_defaults(&self.parts.packages, documents).values
    }

    /// Runs a hook, and judges what it gives back.
    ///
    /// # Errors
    /// If no component has the hook.
    pub async fn run(&self, input: &Arc<RunInput>, values: &Values) -> Result<HookTestResult, Failure> {
        self.run_with(input, values, &Recorded::default()).await
    }

    /// The same, with a stand-in for the cluster and the network. The grant applies to the requests.
    ///
    /// # Errors
    /// If no component has the hook.
    pub async fn run_with(
        &self,
        input: &Arc<RunInput>,
        values: &Values,
        responder: &dyn Responder,
    ) -> Result<HookTestResult, Failure> {
        let hook = &input.hook;
        let package = &self.package.owner_of(hook);
        let env = package.environment(&self.parts.env);
        let component = package.component(hook)?;
        let (input, view) = &as_seen_by(env, package, input);
        if let Some((rendered, view)) = view
            && input.trigger != Trigger::Lifecycle(Stage::BeforeApply)
        {
            let crds = if env.id.is_module() { Vec::new() } else { read_crds(&self.package.package)?.0 };
            let given =
                rendered.items.iter().map(|it| Rendered { object: it.projection.clone(), source: String::new() });
            let objects = Editable::new(crds, given.collect());
            let responder = AfterRenderCase { crds: CrdsOnly(objects.crds()), case: responder };
            let (outcome, exchanges) = component.prepared.run_with(input, &responder).await;
            let misuse = Box::pin(check_independence(env, package, input, &exchanges, &outcome)).await.err();
            let operations = if outcome.end.is_ok() { outcome.operations.clone() } else { Vec::new() };
            let mut results = operations.iter().map(|it| (it.clone(), OperationResult::Skipped)).collect();
            let edits =
                Box::pin(after_render::edit(&self.parts.runner, package, hook, &outcome, view, &objects, &mut results));
            let refused = misuse.or(edits.await.err().map(Failure::from));
            return Ok(HookTestResult { outcome, operations, refused, values: Arc::clone(&values.computed().values) });
        }
        let responder = Granted { test_case: Some(responder), ..Granted::new(env, package) };
        let (outcome, _) = component.prepared.run_with(input, &responder).await;
        let effects = outcome.effects(hook);
        let mut operations = Vec::new();
        let mut refused: Option<Failure> = None;
        for operation in effects.operations {
            match self.check(package, operation).await {
                Ok(checked) => operations.push(checked),
                Err(failure) => {
                    operations.push(operation.clone());
                    refused.get_or_insert(failure);
                }
            }
        }
        if refused.is_none() {
            let jq = JqPatches::new(&self.parts.packages);
            refused = Box::pin(hooks::check_discarded(env, package, hook, &outcome, &jq)).await.err();
        }
        if let Some(failure) = refused.as_mut().filter(|it| it.reason == Code::NotGranted) {
            let all = hooks::denial::of_run(env, package, hook, &operations, Vec::new()).await;
            failure.hint = all.and_then(|it| it.hint).or(failure.hint.take());
        }
        let mut after = Arc::clone(&values.computed().values);
        if effects.failure.is_none() && refused.is_none() {
            let absolute =
                self.package.subchart_defaults.as_ref().and_then(|_| derived::absolute(&input.values, effects.values));
            match self.after(values, hook, absolute.as_deref().unwrap_or(effects.values)) {
                Ok(changed) => after = changed,
                Err(failure) => refused = Some(failure),
            }
        }
        Ok(HookTestResult { outcome, operations, refused, values: after })
    }

    fn after(&self, values: &Values, hook: &str, changes: &[ValuesChange]) -> Result<Arc<Value>, Failure> {
        let changed = values
            .apply_hook_changes(hook, changes, self.package.owner_of(hook).follows_addon_operator(hook))
            .map_err(|problems| report::failure_of(&problems))?;
        Ok(Arc::new(changed.with_outputs()))
    }

    /// Asks the grant. A kind that the cluster of the trial does not serve, such as one of a definition of somebody else,
    /// is judged as one that lives in namespaces.
    async fn check(&self, package: &LoadedPackage, operation: &Operation) -> Result<Operation, Failure> {
        let env = package.environment(&self.parts.env);
        if env.cluster.resolve(&operation.target.gvk).await.is_ok() {
            return hooks::check(env, package, operation).await;
        }
        permissions::check_operation(env, &package.grant, &package.requested, operation, Scope::Namespaced)?;
        Ok(operation.clone().in_namespace(env.id.namespace()))
    }
}

/// Passes on to the case only what a real run could ask for.
struct AfterRenderCase<'a> {
    crds: CrdsOnly<'a>,
    case: &'a dyn Responder,
}

impl Responder for AfterRenderCase<'_> {
    fn respond<'a>(&'a self, request: &'a Request) -> PendingResponse<'a> {
        match request {
            Request::BaseValue(_) | Request::Task | Request::RunState => self.case.respond(request),
            _ => self.crds.respond(request),
        }
    }

    fn missing_grant(&self, request: &Request) -> Option<String> {
        self.crds.missing_grant(request)
    }
}

/// Hides the secrets of rendered objects as a real run does. Also returns the given objects, and what the hook sees of them.
fn as_seen_by(
    env: &Environment,
    package: &LoadedPackage,
    input: &Arc<RunInput>,
) -> (Arc<RunInput>, Option<(Arc<Snapshot>, View)>) {
    let Some(SnapshotState::Ready(rendered)) = input.snapshots.get(RENDERED_SNAPSHOT) else {
        return (Arc::clone(input), None);
    };
    let objects = || rendered.items.iter().map(|it| &it.projection);
    // In a saved run, they are hidden already.
    if package.attached.is_none() || objects().any(has_placeholder) {
        let view = View { snapshot: Arc::clone(rendered), hidden: None };
        return (Arc::clone(input), Some((Arc::clone(rendered), view)));
    }
    let view = after_render::view(env, package, objects());
    let mut seen = RunInput::clone(input);
    seen.snapshots.insert(RENDERED_SNAPSHOT.to_owned(), SnapshotState::Ready(Arc::clone(&view.snapshot)));
    (Arc::new(seen), Some((Arc::clone(rendered), view)))
}
