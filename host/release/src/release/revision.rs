//! The decisions about the next revision of a release: what it stores, and what it is compared with.
//!
//! The engine reads the records, renders the templates and passes the gate. Each step between those is a function here.

use serde_json::{Map, Value};

use super::adoption::{apply_pins, without_taken_back};
use super::cause::RenderBasis;
use super::comparison::{self, Released};
use super::history::{self, Revision};
use super::identity::{Hold, RecordedChange};
use super::object_names::ObjectNames;
use super::rendering::RenderContext;
use super::uninstall_work::UninstallWork;
use super::{AppliedAttachments, ReleaseAction, ReleaseIdentity, Rendered, data_loss, helm_marks};
use crate::application::{Intent, ReconcileMode, UndoExtent};
use barbless_package::attachment::Resolved;
use barbless_package::attachment::draft::Change;
use barbless_package::failure::Failure;
use barbless_package::grant::Permission;
use barbless_package::grant::policy::Exemptions;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;

#[cfg(test)]
mod tests;

/// Changes by attachments that a release record keeps.
const RECORDED_CHANGES_MAX: usize = 200;

/// What an apply on top of these revisions is.
#[must_use]
pub fn next_action(known: &[Revision]) -> ReleaseAction {
    match history::next_action(known) {
        history::Action::Install => ReleaseAction::Install,
        history::Action::Upgrade => ReleaseAction::Upgrade,
        history::Action::Rollback => ReleaseAction::Rollback,
    }
}

/// Whether the next revision is an upgrade that a user has asked for. `deployed` gives the identity of the deployed revision.
#[must_use]
pub fn is_upgrade_requested(intent: &Intent, deployed: impl FnOnce() -> Option<ReleaseIdentity>) -> bool {
    let requested = &intent.input.requests.upgrade;
    requested.is_some() && deployed().is_none_or(|it| it.revision.upgrade_request != *requested)
}

/// The last revision, as a plan is compared with it that is applied even if it is the same. That ends a rollback.
#[must_use]
pub fn outdated(released: Released) -> Released {
    Released { digest: String::new(), set_aside: None, ..released }
}

/// Where a release comes from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lineage {
    /// It has no record and no saved state.
    New,
    /// The next revision adopts it from Helm, or from the command line.
    Adopted,
    /// It continues its own records.
    Own,
}

/// The package and the attachments of a revision.
#[derive(Debug)]
pub struct RevisionSource<'a> {
    /// The version of the package.
    pub version: String,
    /// Whether its settings are the values of a chart.
    pub uses_helm_values: bool,
    /// The names of all hooks.
    pub hooks: Vec<String>,
    /// The names of the `beforeApply` and `onFailure` hooks.
    pub revision_hooks: Vec<String>,
    /// Whether the objects of those hooks get a name prefix.
    pub object_names: ObjectNames,
    /// Whether it has a delete hook or `orphanResources`.
    pub uninstall_work: UninstallWork,
    /// The permissions that it requests.
    pub requested: &'a [Permission],
    /// The attachments, in order.
    pub attachments: &'a [Resolved],
    /// Whether one of them has a delete hook.
    pub attachments_have_delete_hooks: bool,
    /// The PackageRepository of a module.
    pub module_repository: Option<String>,
}

/// What a render leaves for later ones.
#[derive(Debug)]
pub struct RenderResult<'a> {
    /// The generated values, in the format of the template engine.
    pub generated_values: Value,
    /// How the manifests were rendered.
    pub context: Option<RenderContext>,
    /// What patches and `afterRender` hooks did.
    pub changes: &'a [Change],
}

/// The identity of the next revision, as far as it is known before its plan.
#[must_use]
pub fn rendered_identity(
    mut identity: ReleaseIdentity,
    lineage: Lineage,
    source: &RevisionSource<'_>,
    render: RenderResult<'_>,
    intent: &Intent,
) -> ReleaseIdentity {
    identity.generated.values = Some(render.generated_values);
    identity.render = render.context;
    identity.revision.replaced_version.clone_from(&intent.input.observed.replaced_version);
    identity.revision.hold = intent.input.restored().map(|it| it.hold.clone());
    identity.revision.upgrade_request = intent.input.requests.upgrade.clone().or(identity.revision.upgrade_request);
    identity.attachments = AppliedAttachments {
        all: source.attachments.to_vec(),
        have_delete_hooks: source.attachments_have_delete_hooks,
        changes: render.changes.iter().take(RECORDED_CHANGES_MAX).cloned().collect(),
    };
    // Adding the marks to the objects of an existing release would be an upgrade.
    identity.conventions.has_helm_marks |= source.uses_helm_values && lineage != Lineage::Own;
    identity.hooks.names = Some(source.hooks.clone());
    identity.conventions.hook_object_names = source.object_names;
    identity.authority.requested_permissions = Some(source.requested.to_vec());
    identity.authority.module_repository.clone_from(&source.module_repository);
    // They are large and shared, so they are added only when a record is written.
    identity.chart_values = Map::new();
    identity.revision.is_standalone = intent.mode == ReconcileMode::Once;
    identity.hooks.uninstall_needs_package =
        identity.revision.is_standalone && source.uninstall_work != UninstallWork::Nothing;
    identity.hooks.uninstall_work = Some(source.uninstall_work);
    identity.hooks.revision_hooks.clone_from(&source.revision_hooks);
    if identity.revision.is_standalone {
        identity.from_helm.values = without_taken_back(&identity.from_helm.values, intent.input.settings());
    }
    identity
}

/// What the next revision stores of its change. `continued` is that of the deployed revision, unless an upgrade is requested.
#[must_use]
pub fn recorded_change(intent: &Intent, package_digest: &str, continued: Option<RecordedChange>) -> RecordedChange {
    let inputs = intent.input.inputs_digest();
    RecordedChange {
        id: intent.change_id().to_owned(),
        is_follow_up: continued.is_some_and(|it| it.inputs == inputs && it.package == package_digest),
        inputs,
        package: package_digest.to_owned(),
        resource_requests: intent.input.spec.resource_requests.clone(),
    }
}

/// Fails if a restored Application would get other files than the deployed revision of its version has.
///
/// # Errors
/// `TagMoved`.
pub fn check_restored_package(deployed: Option<RecordedChange>, package_digest: &str) -> Result<(), Failure> {
    if deployed.is_none_or(|it| it.package == package_digest) {
        return Ok(());
    }
    Err(Code::TagMoved
        .failure("the repository has other files for this version than the release was deployed with")
        .hint(
            "restore its ApplicationPackageVersion, or use another version; `barbless upgrade` accepts the new files",
        ))
}

/// Adds what the identity of a release asks for to its rendered objects.
pub fn mark_objects(application: &ApplicationId, identity: &ReleaseIdentity, objects: &mut [Rendered]) {
    apply_pins(&identity.from_helm.pinned_annotations, objects);
    if identity.conventions.has_helm_marks {
        helm_marks::add(application, objects);
    }
}

/// Completes the identity with what the gate allowed, and with the objects of this and all stored revisions.
#[must_use]
pub fn planned_identity<'a>(
    mut identity: ReleaseIdentity,
    exemptions: Exemptions,
    objects: impl Iterator<Item = &'a Value>,
) -> ReleaseIdentity {
    identity.authority.exemptions = Some(exemptions);
    identity.ownership.claim_templates.extend(objects.flat_map(data_loss::claim_templates));
    identity
}

/// The input that the last record stores.
#[derive(Debug)]
pub struct RecordedInput<'a> {
    /// The version of its package.
    pub version: &'a str,
    /// Its effective settings.
    pub settings: &'a Value,
    /// Its attachments.
    pub attachments: Vec<Resolved>,
    /// Whether it is a rollback that holds.
    pub is_held_rollback: bool,
}

impl RecordedInput<'_> {
    /// Whether a render has this version, these settings and these attachments.
    #[must_use]
    pub fn is_input_of(&self, source: &RevisionSource<'_>, settings: &Value) -> bool {
        self.version == source.version && self.settings == settings && self.attachments == source.attachments
    }
}

/// The revision that a plan is compared with, in [`ReconcileMode::Once`]. Only the record stores the input then, so another
/// version, other settings or other attachments need a revision even if the objects stay the same. A rollback ends with the
/// next command.
#[must_use]
pub fn compared_once(
    released: Released,
    recorded: &RecordedInput<'_>,
    source: &RevisionSource<'_>,
    settings: &Value,
) -> Released {
    let is_current = !recorded.is_held_rollback && recorded.is_input_of(source, settings);
    if is_current { released } else { outdated(released) }
}

/// The revision that a rollback restores.
#[derive(Debug)]
pub struct RestoredRevision<'a> {
    /// `None` if Helm rendered it.
    pub identity: Option<ReleaseIdentity>,
    /// Its effective settings.
    pub settings: &'a Value,
    /// The default values of its chart.
    pub chart_values: Map<String, Value>,
    /// The permissions with which it is applied.
    pub requested: Vec<Permission>,
    /// What the rollback holds against.
    pub hold: Option<Hold>,
}

/// Whether the inputs go back with a rollback: the spec has gone back too, or there is none. Such a rollback does not hold, and
/// the next render repeats the restored revision.
#[must_use]
pub fn restores_inputs(intent: &Intent) -> bool {
    let requests = &intent.input.requests;
    intent.mode == ReconcileMode::Once || (requests.rollback_to.is_some() && requests.undo == Some(UndoExtent::Spec))
}

/// The identity of a rollback: the current one, with what belongs to the restored objects.
#[must_use]
pub fn restored_identity(
    mut identity: ReleaseIdentity,
    target: RestoredRevision<'_>,
    intent: &Intent,
) -> ReleaseIdentity {
    let requests = &intent.input.requests;
    identity.authority.requested_permissions = Some(target.requested);
    identity.chart_values = target.chart_values;
    identity.revision.hold = target.hold;
    identity.revision.replaced_version.clone_from(&intent.input.observed.replaced_version);
    let change = target.identity.as_ref().and_then(|it| it.revision.change.clone());
    let is_follow_up = intent.input.rollback_to().is_none();
    identity.revision.change =
        change.map(|it| RecordedChange { id: intent.change_id().to_owned(), is_follow_up, ..it });
    // An upgrade that was requested before the rollback must not undo it.
    identity.revision.upgrade_request = requests.upgrade.clone().or(identity.revision.upgrade_request);
    identity.revision.basis = target.identity.as_ref().and_then(|it| RenderBasis::restored(intent, it));
    let target_work = target.identity.as_ref().and_then(|it| it.hooks.uninstall_work);
    identity.hooks.uninstall_work = UninstallWork::of_all([identity.hooks.uninstall_work, target_work]);
    let Some(restored) = target.identity else {
        identity.attachments = AppliedAttachments::default();
        if requests.resets_values || intent.mode == ReconcileMode::Once {
            identity.from_helm.values = target.settings.as_object().cloned().unwrap_or_default();
        }
        return identity;
    };
    identity.attachments = restored.attachments;
    identity.from_helm.values = restored.from_helm.values;
    if restores_inputs(intent) || identity.revision.change.is_some() {
        identity.render = restored.render;
    }
    if intent.mode == ReconcileMode::Once || identity.revision.hold.as_ref().is_some_and(|it| !it.is_frozen) {
        // The spec, if there is one, no longer decides these.
        identity.settings.integers = restored.settings.integers;
        identity.hooks.names = restored.hooks.names;
        identity.hooks.revision_hooks = restored.hooks.revision_hooks;
        identity.hooks.uninstall_needs_package = restored.hooks.uninstall_needs_package;
    }
    identity
}

/// How a render relates to the objects in the cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    /// It equals the deployed revision, and no object is missing.
    Unchanged,
    /// A rollback has replaced exactly this render, and holds.
    HeldBack,
    /// It has to be applied, unless the application is in maintenance.
    Changed,
}

impl Standing {
    /// Compares a render with the last revision.
    #[must_use]
    pub fn of(rendered: &comparison::Rendered) -> Self {
        match &rendered.released {
            Some(last) if rendered.missing == 0 && last.deployed && last.digest == rendered.digest => Self::Unchanged,
            Some(last) if last.holds_against(&rendered.digest) => Self::HeldBack,
            _ => Self::Changed,
        }
    }
}

/// The identity that the last record gets when no revision follows a render. `None` leaves it as it is.
#[must_use]
pub fn kept_identity(
    standing: Standing,
    mut planned: ReleaseIdentity,
    recorded_values: Map<String, Value>,
    recorded: Option<ReleaseIdentity>,
    intent: &Intent,
) -> Option<ReleaseIdentity> {
    planned.revision.change = recorded.as_ref().and_then(|it| it.revision.change.clone()).or(planned.revision.change);
    if standing == Standing::HeldBack || intent.input.is_in_maintenance() {
        // The objects do not follow this render.
        planned.revision.basis = recorded.as_ref().and_then(|it| it.revision.basis.clone());
    }
    match standing {
        Standing::Changed => return None,
        // The values belong to the settings and the version of the record. Only missing ones are filled in.
        Standing::Unchanged if recorded_values.is_empty() => {}
        Standing::Unchanged => planned.chart_values = recorded_values,
        Standing::HeldBack if recorded.as_ref().is_some_and(|it| it.revision.hold.is_some()) => return None,
        // The rollbacks of 0.1.3 and earlier hold only against one render, which any value of a hook can change.
        Standing::HeldBack => {
            planned.revision.hold = Some(Hold { spec: intent.input.decision_digest(), is_frozen: true });
            planned.revision.change = None;
            planned.chart_values = recorded_values;
            let recorded_work = recorded.as_ref().and_then(|it| it.hooks.uninstall_work);
            planned.hooks.uninstall_work = UninstallWork::of_all([planned.hooks.uninstall_work, recorded_work]);
            // They made the objects of the record, and the gate checks them when those are restored.
            let requested = recorded.as_ref().and_then(|it| it.authority.requested_permissions.clone());
            planned.authority.requested_permissions = requested.or(planned.authority.requested_permissions);
            if let Some(recorded) = &recorded {
                planned.from_helm.values.clone_from(&recorded.from_helm.values);
            }
            planned.attachments = recorded.map(|it| it.attachments).unwrap_or_default();
        }
    }
    Some(planned)
}
