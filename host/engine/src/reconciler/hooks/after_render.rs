//! One run of an `afterRender` hook. Its operations edit the rendered objects, and nothing reaches the cluster.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_cluster::Jq as _;
use barbless_domain::attachment::draft::{Draft, Edits, drop_unchanged};
use barbless_domain::attachment::hidden::HiddenValues;
use barbless_domain::attachment::hidden::reveal_names;
use barbless_domain::event::Failure;
use barbless_domain::external::{Request, Response};
use barbless_domain::grant::Scope;
use barbless_domain::grant::needs::MissingPermission;
use barbless_domain::hook::{RENDERED_SNAPSHOT, Stage, Trigger};
use barbless_domain::identity::ObjectRef;
use barbless_domain::operation::{Action, Operation, OperationResult};
use barbless_domain::reason::{Code, ExitClass};
use barbless_domain::release::{Rendered, assumed_scope, defined_kinds, without_lists};
use barbless_domain::run::{InputOutline, LogLevel, RunEnd, RunOutcome, Snapshot, SnapshotItem, SnapshotState};
use barbless_domain::values::Computed;
use barbless_sandbox::{EndedRun, PendingResponse, Responder};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::placeholders::check_independence;
use super::run_inputs::RunInputs;
use super::{HookRunner, Results, input_with, record};
use crate::progress::Notice;
use crate::reconciler::environment::{Environment, cluster_failure};
use crate::reconciler::gate::permissions;
use crate::reconciler::package::LoadedPackage;
use crate::reconciler::package::jq::JqPatches;
use crate::reconciler::package::values::sees_secrets;
use crate::run_store::shown;

/// What the hooks see of one render. It is the same each time that a revision is rendered.
pub(crate) struct RenderInput<'a> {
    pub(crate) computed: Computed,
    pub(crate) now_unix_ms: u64,
    /// The secret of the release from which each hook's seed is derived.
    pub(crate) seed: &'a str,
}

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

/// The rendered objects as a hook sees them.
pub(crate) struct View {
    pub(crate) snapshot: Arc<Snapshot>,
    /// The secrets of each, by its position. `None` if the hook sees all of them.
    pub(crate) hidden: Option<BTreeMap<usize, HiddenValues>>,
}

/// Why the objects were not edited.
pub(crate) enum EditError {
    /// The same input would fail again.
    Rejected(Failure),
    /// It says nothing about the input.
    Unavailable(Failure),
}

impl From<EditError> for Failure {
    fn from((EditError::Rejected(failure) | EditError::Unavailable(failure)): EditError) -> Self {
        failure
    }
}

/// Answers with the objects of `crds/`, and denies every other request: its result would depend on the moment.
pub(crate) struct CrdsOnly<'a>(pub(crate) &'a [Rendered]);

impl Responder for CrdsOnly<'_> {
    fn respond<'a>(&'a self, request: &'a Request) -> PendingResponse<'a> {
        Box::pin(std::future::ready(match request {
            Request::Crds => Response::Objects(self.0.iter().map(|it| it.object.clone()).collect()),
            _ => Response::Denied(self.missing_grant(request).unwrap_or_default()),
        }))
    }

    fn missing_grant(&self, _: &Request) -> Option<String> {
        let remedy = "read it in a beforeHelm hook, and pass it on in the values";
        Some(format!("an afterRender hook cannot read the cluster or send HTTP requests; {remedy}"))
    }
}

/// Runs a hook of `package`, and returns its edits.
pub(crate) async fn run(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    render: &RenderInput<'_>,
    objects: &Editable,
) -> Result<Edits, EditError> {
    let application = &runner.env;
    let runner = &runner.of_package(package);
    let component = package.component(hook).map_err(EditError::Unavailable)?;
    let view = view(&runner.env, package, objects.all.iter().skip(objects.crd_count).map(|it| &it.object));
    let trigger = Trigger::Lifecycle(Stage::AfterRender);
    let (mut input, outline) = input_with(runner, package, hook, (trigger, 1), render.computed.clone());
    let is_synchronised = input.snapshots.values().all(|it| matches!(it, SnapshotState::Ready(_)));
    input.snapshots.insert(RENDERED_SNAPSHOT.to_owned(), SnapshotState::Ready(Arc::clone(&view.snapshot)));
    (input.now_unix_ms, input.seed) = (render.now_unix_ms, Sha256::digest(format!("{} {hook}", render.seed)).into());
    let (outline, input) = (InputOutline::of(&input, outline.values, outline.settings), Arc::new(input));
    let crds = CrdsOnly(objects.crds());
    let EndedRun { outcome, exchanges, memory: _memory } =
        component.prepared.run_reserved(&input, &RunInputs::new(&runner.packages, package, None, &crds)).await;
    let mut results = Results::from_iter(outcome.operations.iter().map(|it| (it.clone(), OperationResult::Skipped)));
    let edits = match outcome.effects(hook).failure {
        Some(failure) if is_synchronised && matches!(outcome.end, RunEnd::HookError(_) | RunEnd::Trap { .. }) => {
            Err(EditError::Rejected(failure))
        }
        Some(failure) => Err(EditError::Unavailable(failure)),
        None => match Box::pin(check_independence(&runner.env, package, &input, &exchanges, &outcome)).await {
            Ok(()) => Box::pin(edit(runner, package, hook, &outcome, &view, objects, &mut results)).await,
            Err(failure) => Err(EditError::Rejected(failure)),
        },
    };
    let end = match &edits {
        Err(EditError::Rejected(failure) | EditError::Unavailable(failure)) if outcome.end.is_ok() => {
            let what = failure.message.clone();
            let is_denied = ExitClass::of(&failure.reason) == ExitClass::Denied;
            if is_denied { RunEnd::Denied { what } } else { RunEnd::BadOutput { what } }
        }
        _ => outcome.end.clone(),
    };
    let record = record(runner, (package, component), (&input, exchanges), outline, end, outcome, results);
    runner.env.notice(Notice::Ran(Arc::clone(&record)));
    let warnings = record.log.iter().filter(|it| it.level == LogLevel::Warn);
    application.note_hook_warnings(
        warnings.map(|it| shown::secrets_of(&record, false).mask_text(&format!("hook '{hook}': {}", it.message))),
    );
    edits.map_err(|mut error| {
        let secrets = shown::secrets_of(&record, false);
        let (EditError::Rejected(failure) | EditError::Unavailable(failure)) = &mut error;
        failure.hint.iter_mut().chain([&mut failure.message]).for_each(|text| *text = secrets.mask_text(text));
        error
    })
}

/// The objects as the hook sees them, and the secrets of those that it does not see whole.
pub(crate) fn view<'a>(
    env: &Environment,
    package: &LoadedPackage,
    objects: impl Iterator<Item = &'a serde_json::Value>,
) -> View {
    let secrets = (!sees_secrets(env, package, None)).then(|| env.instance.redactor.secrets());
    let (mut items, mut hidden) = (Vec::new(), BTreeMap::new());
    for (index, object) in objects.enumerate() {
        let [namespace, name] = ["namespace", "name"].map(|it| object["metadata"][it].as_str().unwrap_or_default());
        let is_local = namespace.is_empty() || namespace == env.id.namespace();
        let is_readable = || object["kind"] == "Secret" && is_local && sees_secrets(env, package, Some(name));
        let shown = secrets.as_ref().map_or_else(
            || object.clone(),
            |secrets| {
                let mut shown = if is_readable() { object.clone() } else { secrets.mask_for_hook(object) };
                // An operation has to be able to name the object.
                let identity = ["/apiVersion", "/kind", "/metadata/name", "/metadata/namespace"];
                for pointer in if shown == *object { &[][..] } else { &identity } {
                    shown
                        .pointer_mut(pointer)
                        .zip(object.pointer(pointer))
                        .into_iter()
                        .for_each(|(it, own)| it.clone_from(own));
                }
                reveal_names(object, &mut shown);
                hidden.insert(index, HiddenValues::hide(object, &mut shown));
                shown
            },
        );
        items.push(Arc::new(SnapshotItem::new(namespace.to_owned(), name.to_owned(), shown, None)));
    }
    View { snapshot: Arc::new(Snapshot::new(items)), hidden: secrets.is_some().then_some(hidden) }
}

/// Applies the operations of a successful run to what it saw, and checks the result.
pub(crate) async fn edit(
    runner: &HookRunner,
    package: &LoadedPackage,
    hook: &str,
    outcome: &RunOutcome,
    view: &View,
    objects: &Editable,
    results: &mut Results,
) -> Result<Edits, EditError> {
    let env = package.environment(&runner.env);
    let rejected =
        |it: Failure| EditError::Rejected(Failure { message: format!("hook '{hook}': {}", it.message), ..it });
    let mut edits = apply(runner, outcome, objects.crds(), &view.snapshot, results).await.map_err(rejected)?;
    if let Some(hidden) = &view.hidden {
        let none = HiddenValues::default();
        for (index, object) in edits.iter_mut().filter_map(|(index, it)| Some((index, it.as_mut()?))) {
            let own = index.checked_sub(objects.crd_count).and_then(|it| hidden.get(&it));
            own.unwrap_or(&none).restore(object).map_err(rejected)?;
        }
    }
    drop_unchanged(&mut edits, &objects.all);
    if package.attached.is_some() {
        let missing = missing_permissions(env, package, &objects.all, &edits).await.map_err(EditError::Unavailable)?;
        permissions::require(env, &package.requested, &missing).map_err(rejected)?;
    }
    Ok(edits)
}

/// Applies the operations of a successful run to a snapshot of rendered objects.
async fn apply(
    runner: &HookRunner,
    outcome: &RunOutcome,
    crds: &[Rendered],
    snapshot: &Snapshot,
    results: &mut Results,
) -> Result<Edits, Failure> {
    if let Some(change) = outcome.values.first() {
        let failure = Code::EditFailed.failure(format!("it changes the value {} after the render", change.pointer));
        return Err(failure.hint("set values in a beforeHelm hook"));
    }
    let seen = crds.iter().map(|it| &it.object).chain(snapshot.items.iter().map(|it| &it.projection));
    let mut draft = Draft::new(runner.env.id.namespace(), seen).with_crds(crds.len());
    let jq = JqPatches::new(&runner.packages);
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
