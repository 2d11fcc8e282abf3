//! One run of one hook with an input that somebody made up, and what the host would make of it: for test cases.
//!
//! The package is loaded as for an application, and what the hook gives back passes the same checks; nothing is carried
//! out.

use std::sync::Arc;

use barbless_lifecycle::pipeline::Order;
use barbless_package::attachment::hidden::has_placeholder;
use barbless_package::failure::Failure;
use barbless_package::grant::Scope;
use barbless_package::hook::snapshot::Projected;
use barbless_package::hook::{HookDeclaration, KubernetesBinding, Stage, Trigger};
use barbless_package::identity::Gvk;
use barbless_package::json;
use barbless_package::package::Problem;
use barbless_package::patch_collector::Operation;
use barbless_package::run::{self, RunInput, RunOutcome, Snapshot};
use barbless_package::values::{Computed, Patches, Values, effective_settings};
use barbless_release::application::ApplicationInput;
use barbless_release::release::Rendered;
use barbless_sandbox::Responder;
use serde_json::Value;

use super::Parts;
use super::dry_run::{DryRunLoop, Goal};
use crate::reconciler::bindings;
use crate::reconciler::environment::Environment;
use crate::reconciler::environment::instance::Instance;
use crate::reconciler::environment::services::Services;
use crate::reconciler::environment::stop::Stop;
use crate::reconciler::hook_run::view::{self, View};
use crate::reconciler::hook_run::{self, Call, Callee, Ran, Refusal, Writer};
use crate::reconciler::package::values::with_global;
use crate::reconciler::package::{LoadedPackage, settings_bindings, subcharts};
use crate::reconciler::patch_collector::render::{Editable, RenderWriter};
use crate::reconciler::patch_collector::reply::ReplyWriter;
use crate::reconciler::patch_collector::test_case::CaseWriter;
use crate::reconciler::templates::read_crds;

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
    /// Why the host would refuse what the hook gave back. `None` if the hook has failed by itself.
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

    /// Runs a hook, and judges what it gives back. `case` stands in for the cluster and the network, and the grant applies to
    /// the requests. The cases of one package run one at a time.
    ///
    /// # Errors
    /// If no component has the hook.
    pub async fn run(
        &self,
        input: &RunInput,
        values: &Values,
        case: &dyn Responder,
    ) -> Result<HookTestResult, Failure> {
        let Parts { packages, runner, .. } = &*self.parts;
        let (hook, package) = (input.hook.as_str(), self.package.owner_of(&input.hook));
        let runner = &runner.of_package(&package);
        packages.replace_values(values.clone());
        let mut call = Call::of_case(Callee { runner, package: &package, hook }, input.clone(), case)?;
        let given = input.facts.rendered.as_ref();
        let view = view_of(&runner.env, &package, given.cloned().unwrap_or_default());
        call.input.facts.rendered = given.map(|_| Arc::clone(&view.snapshot));
        let is_render = input.trigger == Trigger::Lifecycle(Stage::AfterRender);
        let crds =
            if is_render && !runner.env.id.is_module() { read_crds(&self.package.package)?.0 } else { Vec::new() };
        let rendered = given.iter().flat_map(|it| &it.items);
        let rendered = rendered.map(|it| Rendered { object: it.projection.clone(), source: String::new() }).collect();
        let objects = Editable::new(crds, rendered);
        call.crds = objects.crds();
        let (mut of_render, mut of_reply) = (RenderWriter::new(&objects, &view), ReplyWriter::default());
        let mut of_case = CaseWriter::default();
        let writer: &mut dyn Writer = match input.trigger {
            Trigger::Lifecycle(Stage::AfterRender) => &mut of_render,
            Trigger::Review(_) => &mut of_reply,
            _ => &mut of_case,
        };
        let Ran { guest, verdict, .. } = *Box::pin(hook_run::run(call, writer, &Stop::default())).await;
        let (outcome, CaseWriter { mut operations, refused }) = (guest.outcome, of_case);
        if operations.is_empty() && outcome.end.is_ok() {
            operations.clone_from(&outcome.operations);
        }
        let after = packages.read_values(Values::with_outputs).filter(|_| verdict.is_ok() && !is_render);
        let refused = match (verdict, refused) {
            (Ok(_) | Err(Refusal::Run(_)), _) => None,
            // Its hint names all that is missing.
            (Err(Refusal::Denied(all)), Some(first)) => Some(Failure { hint: all.hint, ..first }),
            (Err(refusal), first) => first.or(Some(refusal.into_failure())),
        };
        let values = after.map_or_else(|| Arc::clone(&values.computed().values), Arc::new);
        Ok(HookTestResult { outcome, operations, refused, values })
    }
}

/// Hides the secrets of rendered objects as a real run does. In a saved run, they are hidden already.
fn view_of(env: &Environment, package: &LoadedPackage, rendered: Arc<Snapshot>) -> View {
    if package.attached.is_none() || rendered.items.iter().any(|it| has_placeholder(&it.projection)) {
        return View { snapshot: rendered, hidden: None };
    }
    view::of(env, package, rendered.items.iter().map(|it| &it.projection))
}
