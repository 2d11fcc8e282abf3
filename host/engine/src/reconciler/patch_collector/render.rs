//! The writer of an `afterRender` hook. Its operations edit the rendered objects, and nothing reaches the cluster.

use barbless_cluster::Jq as _;
use barbless_package::attachment::draft::{Draft, Edits, drop_unchanged};
use barbless_package::attachment::hidden::HiddenValues;
use barbless_package::failure::Failure;
use barbless_package::grant::Scope;
use barbless_package::grant::needs::MissingPermission;
use barbless_package::identity::ObjectRef;
use barbless_package::patch_collector::{Action, Operation, OperationResult};
use barbless_package::reason::Code;
use barbless_package::run::Snapshot;
use barbless_release::release::{Rendered, assumed_scope, defined_kinds, without_lists};
use futures::future::BoxFuture;
use serde_json::Value;

use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::permissions;
use crate::reconciler::hook_run::view::View;
use crate::reconciler::hook_run::{Accepted, Callee, Destination, Output, Refusal, Results, Settled, Writer, skipped};
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::package::jq::JqPatches;

/// The objects that patches and hooks edit.
pub(crate) struct Editable {
    /// Those of `crds/`, and then the rendered ones.
    pub(crate) all: Vec<Rendered>,
    pub(crate) crd_count: usize,
}

impl Editable {
    pub(crate) fn new(crds: Vec<Rendered>, rendered: Vec<Rendered>) -> Self {
        Self { crd_count: crds.len(), all: crds.into_iter().chain(without_lists(rendered)).collect() }
    }

    pub(crate) fn crds(&self) -> &[Rendered] {
        &self.all[..self.crd_count]
    }

    /// Returns those of `crds/`, and the rendered ones.
    pub(crate) fn split(mut self) -> (Vec<Rendered>, Vec<Rendered>) {
        let rendered = self.all.split_off(self.crd_count);
        (self.all, rendered)
    }
}

/// Applies the operations to what the hook saw, and checks the result.
pub(crate) struct RenderWriter<'a> {
    objects: &'a Editable,
    view: &'a View,
    /// Empty unless the run has succeeded.
    pub(crate) edits: Edits,
}

impl<'a> RenderWriter<'a> {
    pub(crate) fn new(objects: &'a Editable, view: &'a View) -> Self {
        Self { objects, view, edits: Edits::new() }
    }

    async fn edit(&self, output: &Output<'_>, jq: &JqPatches<'_>, results: &mut Results) -> Result<Edits, Refusal> {
        let Self { objects, view, .. } = *self;
        let Callee { runner, package, hook } = output.callee;
        let env = &runner.env;
        let rejected =
            |it: Failure| Refusal::Output(Failure { message: format!("hook '{hook}': {}", it.message), ..it });
        let mut edits = apply(output, jq, objects.crds(), &view.snapshot, results).await.map_err(rejected)?;
        if let Some(hidden) = &view.hidden {
            let none = HiddenValues::default();
            for (index, object) in edits.iter_mut().filter_map(|(index, it)| Some((index, it.as_mut()?))) {
                let own = index.checked_sub(objects.crd_count).and_then(|it| hidden.get(&it));
                own.unwrap_or(&none).restore(object).map_err(rejected)?;
            }
        }
        drop_unchanged(&mut edits, &objects.all);
        if package.attached.is_some() {
            let missing = missing_permissions(env, package, &objects.all, &edits).await.map_err(Refusal::Late)?;
            permissions::require(env, &package.requested, &missing).map_err(rejected)?;
        }
        Ok(edits)
    }
}

impl Writer for RenderWriter<'_> {
    fn destination(&self) -> Destination {
        Destination::Render
    }

    fn write<'a>(&'a mut self, output: &'a Output<'a>, accepted: Accepted<'a>) -> BoxFuture<'a, Settled> {
        Box::pin(async move {
            let mut results = skipped(&accepted.operations);
            let edits = self.edit(output, &accepted.jq, &mut results).await;
            (results, edits.map(|edits| self.edits = edits).map(|()| false))
        })
    }
}

/// Applies the operations of a successful run to a snapshot of rendered objects.
async fn apply(
    output: &Output<'_>,
    jq: &JqPatches<'_>,
    crds: &[Rendered],
    snapshot: &Snapshot,
    results: &mut Results,
) -> Result<Edits, Failure> {
    if let Some(change) = output.effects.values.first() {
        let failure = Code::EditFailed.failure(format!("it changes the value {} after the render", change.pointer));
        return Err(failure.hint("set values in a beforeHelm hook"));
    }
    let seen = crds.iter().map(|it| &it.object).chain(snapshot.items.iter().map(|it| &it.projection));
    let mut draft = Draft::new(output.callee.runner.env.id.namespace(), seen).with_crds(crds.len());
    for (operation, result) in results {
        let input = matches!(operation.action, Action::JqPatch { .. }).then(|| draft.find(operation)).flatten();
        let applied = match (&operation.action, input) {
            (Action::JqPatch { program }, Some(object)) => {
                let outputs = jq.evaluate(program, object).await.map_err(|it| Failure::new(it.reason, it.message));
                outputs.and_then(|outputs| match <[Value; 1]>::try_from(outputs) {
                    Ok([object @ Value::Object(_)]) => {
                        draft.apply(&Operation { action: Action::CreateOrUpdate { object }, ..operation.clone() })
                    }
                    _ => {
                        Err(Code::EditFailed.failure(format!("{operation}: the program must give exactly one object")))
                    }
                })
            }
            _ => draft.apply(operation),
        };
        *result = applied
            .clone()
            .unwrap_or_else(|Failure { reason, message, .. }| OperationResult::Failed { reason, message });
        applied?;
        // A run can have a thousand operations on large objects.
        tokio::task::coop::consume_budget().await;
    }
    Ok(draft.into_edits())
}

/// An attachment needs the permissions that a template would need, for each object that it adds, changes or removes.
async fn missing_permissions(
    env: &Environment,
    package: &LoadedPackage,
    objects: &[Rendered],
    edits: &Edits,
) -> Result<Vec<MissingPermission>, Failure> {
    let (defined, mut missing) = (defined_kinds(objects), Vec::new());
    let touched = edits.iter().flat_map(|(index, new)| objects.get(*index).map(|it| &it.object).into_iter().chain(new));
    for object in Vec::from_iter(touched) {
        let mut target = ObjectRef::of(object).map_err(|error| Code::BadManifest.failure(error.to_string()))?;
        // The plan would expand it, with items that nobody has checked.
        if object.get("items").is_some() && target.gvk.kind.ends_with("List") {
            return Err(Code::EditFailed.failure(format!("{target} is a list")).hint("add its items one by one"));
        }
        let scope = match env.cluster.resolve(&target.gvk).await {
            Ok(resource) => resource.scope,
            Err(barbless_cluster::Error::KindNotServed { .. }) => {
                let key = (target.gvk.group.clone(), target.gvk.kind.clone());
                defined.get(&key).copied().unwrap_or_else(|| assumed_scope(&target.gvk))
            }
            Err(error) => return Err(cluster_failure(error)),
        };
        match scope {
            Scope::Cluster => target.namespace.clear(),
            Scope::Namespaced if target.namespace.is_empty() => env.id.namespace().clone_into(&mut target.namespace),
            Scope::Namespaced => {}
        }
        missing.extend(MissingPermission::of_rendered(&env.id, &package.grant, &target, "afterRender"));
        missing.extend(MissingPermission::of_token(&env.id, &package.grant, &target, object, "afterRender"));
    }
    Ok(missing)
}
