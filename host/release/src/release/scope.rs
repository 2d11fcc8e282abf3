//! What the confirmation of a plan covers, and whether a later plan stays within it.
//!
//! A confirmation covers the inputs, the revision that the plan starts from, each write that cannot be undone by applying the
//! earlier input again, and the [`ObjectChanges`].

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::forecast::{Foreseen, PlannedChange, Role};
use super::history::RevisionObjects;
use super::rendering::secret_data;
use super::{DeletePolicy, Directives, Plan, ReleaseAction, ReleaseObject, ReleaseStatus, volumes};
use crate::application::ApplicationInput;
use barbless_package::failure::Failure;
use barbless_package::hook::{Stage, Trigger};
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_package::request::CONFIRMED_PLAN;

mod changes;
#[cfg(test)]
mod tests;
pub mod with_changes;

pub use changes::ObjectChanges;
use changes::Variation;

/// Differences that a failure lists.
const LISTED_MAX: usize = 20;

/// Who applies a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum ReleaseOwner {
    /// Helm or Flux.
    Helm,
    /// The operator.
    Operator,
    /// A command, without an operator.
    CommandLine,
}

impl fmt::Display for ReleaseOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Helm => "Helm",
            Self::Operator => "the operator",
            Self::CommandLine => "the command line",
        })
    }
}

/// The newest revision of a release when a plan is made.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct BaseRevision {
    /// Its number.
    pub number: u32,
    /// Whether it has succeeded. Until then, the values of the release are those of an earlier revision.
    pub is_deployed: bool,
    /// When the release was installed. The numbers begin again after an uninstall.
    pub first_deployed: Option<String>,
    /// Who made it.
    pub owner: ReleaseOwner,
}

/// The digests of what a plan is made from. Only [`Self::keyed`] ones may be shown or saved.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct InputDigests {
    /// Of the package's files.
    pub package: String,
    /// Of the redacted attachments.
    pub attachments: String,
    /// Of the redacted values.
    pub values: String,
    /// Of the requests and release settings that decide what is written. See [`options_digest`].
    pub options: String,
    /// Of the whole values and attachments, with the UID of the namespace as a key. `None` if that is unknown.
    pub secrets: Option<String>,
}

/// A write that happens only if the confirmed plan has shown it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(tag = "action", rename_all = "camelCase", deny_unknown_fields)]
#[expect(missing_docs, reason = "the variants describe their fields")]
pub enum GuardedWrite {
    /// An object of the release, or an orphan that its purge finds, is deleted.
    Delete { object: ObjectRef },
    /// An object is deleted and created again.
    Recreate { object: ObjectRef },
    /// A PVC, Namespace or CRD is deleted, also as a dependent of another object, or a CRD loses fields.
    DeleteData { object: ObjectRef },
    /// A key of a Secret gets another value or is removed.
    ChangeSecretKey { object: ObjectRef, key: String },
    /// A hook deletes an object.
    HookDelete { hook: String, object: ObjectRef },
    /// The record of a revision is deleted.
    PruneRevision { revision: u32 },
    /// A hook runs whose operations on this trigger the plan could not show.
    RunWithoutPreview { hook: String, trigger: String },
}

impl fmt::Display for GuardedWrite {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Delete { object } => write!(f, "delete {object}"),
            Self::Recreate { object } => write!(f, "recreate {object}"),
            Self::DeleteData { object } => write!(f, "delete the data of {object}"),
            Self::ChangeSecretKey { object, key } => write!(f, "change the key {key} of {object}"),
            Self::HookDelete { hook, object } => write!(f, "let hook '{hook}' delete {object}"),
            Self::PruneRevision { revision } => write!(f, "delete revision {revision} from the history"),
            Self::RunWithoutPreview { hook, trigger } => write!(f, "run hook '{hook}' ({trigger}) without a preview"),
        }
    }
}

impl GuardedWrite {
    /// See [`Self::RunWithoutPreview`].
    #[must_use]
    pub fn without_preview(hook: &str, trigger: &Trigger) -> Self {
        Self::RunWithoutPreview { hook: hook.to_owned(), trigger: trigger.as_str().to_owned() }
    }
}

/// What a user agrees to by confirming a plan. A plan file stores it, so a change needs a new format version there.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PlanScope {
    /// `NAMESPACE/NAME`.
    pub release: String,
    /// Who applies the plan.
    pub applied_by: ReleaseOwner,
    /// `None` if the release has no revision.
    pub base: Option<BaseRevision>,
    /// Empty for a rollback or an uninstall, which render nothing.
    pub inputs: InputDigests,
    /// The permissions that the package and its attachments get, in words.
    pub permissions: BTreeSet<String>,
    /// The writes that cannot be undone.
    pub writes: BTreeSet<GuardedWrite>,
    /// `None` if they are not known. See [`with_changes`] for their stored form.
    #[serde(skip)]
    pub changes: Option<ObjectChanges>,
}

impl PlanScope {
    /// Checks a plan that was made after this one was shown. It may write and request less.
    ///
    /// # Errors
    /// `PlanOutdated`, with each difference.
    pub fn covers(&self, current: &Self) -> Result<(), Failure> {
        let Self { release, applied_by, base, inputs, permissions, writes, changes } = current;
        let mut differences = Vec::new();
        if *release != self.release {
            return Err(outdated(&[format!("it is the plan of {}", self.release)]));
        }
        if *applied_by != self.applied_by {
            differences.push(format!("it was made for {}, and {applied_by} would apply it", self.applied_by));
        }
        if *base != self.base {
            differences.push(base_difference(self.base.as_ref(), base.as_ref()));
        }
        differences.extend(self.inputs.differences(inputs).into_iter().map(str::to_owned));
        differences.extend(permissions.difference(&self.permissions).map(|it| format!("it would also allow: {it}")));
        differences.extend(self.not_shown(writes));
        differences.extend(changes.iter().flat_map(|it| self.changes_not_shown(it, Variation::Time)));
        let mut listed = BTreeSet::new();
        differences.retain(|it| listed.insert(it.clone()));
        if differences.is_empty() { Ok(()) } else { Err(outdated(&differences)) }
    }

    /// Checks writes that are about to be made. A release without a revision has nothing to lose: its first `afterHelm` hooks,
    /// which no plan can run, may change what the same command has created.
    ///
    /// # Errors
    /// `PlanOutdated`, with each write that was not shown.
    pub fn allows(&self, writes: &BTreeSet<GuardedWrite>) -> Result<(), Failure> {
        let differences = Vec::from_iter(self.not_shown(writes));
        if differences.is_empty() || self.base.is_none() { Ok(()) } else { Err(self.exceeded(&differences)) }
    }

    /// Whether its [`ObjectChanges`] hold for an apply that follows this revision. They do not after an attempt that has changed
    /// objects, or after a hook that had no preview.
    #[must_use]
    pub fn predicts_changes(&self, last_revision: Option<u32>) -> bool {
        self.changes.is_some()
            && self.base.as_ref().is_some_and(|it| Some(it.number) == last_revision)
            && !self.writes.iter().any(|it| matches!(it, GuardedWrite::RunWithoutPreview { .. }))
    }

    /// Checks the changes that are about to be made.
    ///
    /// # Errors
    /// `PlanOutdated`, with each that was not shown.
    pub fn allows_changes(&self, changes: &ObjectChanges) -> Result<(), Failure> {
        let differences = self.changes_not_shown(changes, Variation::Random);
        if differences.is_empty() { Ok(()) } else { Err(self.exceeded(&differences)) }
    }

    fn changes_not_shown(&self, changes: &ObjectChanges, variation: Variation) -> Vec<String> {
        self.changes.as_ref().map(|shown| changes.beyond(shown, variation)).unwrap_or_default()
    }

    /// Whether the plan has shown what a hook does on this trigger. Only the plan of a render has inputs, and runs the hooks around
    /// an apply. That of an uninstall runs the delete hooks.
    #[must_use]
    pub fn shows_hook(&self, hook: &str, trigger: &Trigger) -> bool {
        let is_of_render = self.inputs != InputDigests::default();
        let is_previewed = match trigger {
            Trigger::Synchronization(_)
            | Trigger::Lifecycle(Stage::OnStartup | Stage::BeforeHelm | Stage::AfterHelm) => is_of_render,
            Trigger::Lifecycle(Stage::BeforeDeleteHelm | Stage::AfterDeleteHelm) => !is_of_render,
            Trigger::Lifecycle(Stage::BeforeApply) => true,
            // An operator runs actions beside the plan that it has been given.
            Trigger::Action(_) => self.applied_by != ReleaseOwner::Operator,
            _ => false,
        };
        is_previewed && !self.writes.contains(&GuardedWrite::without_preview(hook, trigger))
    }

    /// Whether the plan has shown that the release or its purge deletes this object.
    #[must_use]
    pub fn shows_deletion(&self, object: &ObjectRef) -> bool {
        self.writes.contains(&GuardedWrite::Delete { object: object.clone() })
    }

    /// Checks that the plan has shown a hook's deletion of an existing object.
    ///
    /// # Errors
    /// `PlanOutdated`.
    pub fn allows_hook_deletion(&self, hook: &str, object: &ObjectRef) -> Result<(), Failure> {
        let write = GuardedWrite::HookDelete { hook: hook.to_owned(), object: object.clone() };
        if self.writes.contains(&write) { Ok(()) } else { Err(self.exceeded(&[format!("it would also {write}")])) }
    }

    /// The objects of a plan that are recreated if an immutable field changes, unless this plan has shown that. Only a dry run can
    /// tell whether one changes.
    #[must_use]
    pub fn possible_recreations<'a>(&self, plan: &'a Plan) -> BTreeSet<&'a ObjectRef> {
        let may_be_recreated = |it: &&ReleaseObject| {
            let is_resizable = volumes::is_stateful_set(&it.target.gvk)
                && (plan.action == ReleaseAction::Rollback || volumes::asks_for_resize(&it.object));
            is_resizable
                || (it.target.gvk.group == "batch" && it.target.gvk.kind == "Job")
                || Directives::of(&it.object).delete_policies.contains(&DeletePolicy::BeforeCreationIfImmutable)
        };
        let is_shown = |it: &ObjectRef| self.allows(&[GuardedWrite::Recreate { object: it.clone() }].into()).is_ok();
        plan.objects.iter().filter(may_be_recreated).map(|it| &it.target).filter(|it| !is_shown(it)).collect()
    }

    /// Checks the dry run of a plan for its [possible recreations](Self::possible_recreations).
    ///
    /// # Errors
    /// `PlanOutdated`.
    pub fn allows_recreations(&self, plan: &Plan, foreseen: &[Foreseen]) -> Result<(), Failure> {
        let possible = self.possible_recreations(plan);
        let objects = foreseen.iter().filter(|it| it.role == Role::Object && possible.contains(&it.target));
        let recreated = objects.filter(|it| matches!(it.outlook, PlannedChange::Recreated(_)));
        self.allows(&recreated.map(|it| GuardedWrite::Recreate { object: it.target.clone() }).collect())
    }

    /// Whether a new revision may delete the record of this one. What the plan has not shown is left to a later plan, except its
    /// own failed attempts: an operator retries without end.
    #[must_use]
    pub fn allows_pruning(&self, revision: &RevisionObjects<'_>) -> bool {
        let is_own = self.base.as_ref().is_none_or(|base| revision.number > base.number);
        (is_own && revision.status == ReleaseStatus::Failed)
            || self.writes.contains(&GuardedWrite::PruneRevision { revision: revision.number })
    }

    /// Checks the package that is about to be applied, if the plan was made from a package.
    ///
    /// # Errors
    /// `PlanOutdated`.
    pub fn allows_package(&self, digest: &str) -> Result<(), Failure> {
        let is_same = self.inputs.package == digest || self.inputs.package.is_empty();
        if is_same { Ok(()) } else { Err(self.exceeded(&[OTHER_PACKAGE.to_owned()])) }
    }

    /// The failure of a run. The Application is written by then, so its operator keeps trying.
    fn exceeded(&self, differences: &[String]) -> Failure {
        match self.applied_by {
            ReleaseOwner::Operator => outdated(differences).hint(format!(
                "run the command again and review its plan, or remove the annotation {CONFIRMED_PLAN} to apply this"
            )),
            ReleaseOwner::Helm | ReleaseOwner::CommandLine => outdated(differences),
        }
    }

    fn not_shown<'a>(&'a self, writes: &'a BTreeSet<GuardedWrite>) -> impl Iterator<Item = String> + 'a {
        writes.difference(&self.writes).map(|it| format!("it would also {it}"))
    }
}

const OTHER_PACKAGE: &str = "the files of the package differ";

impl InputDigests {
    /// Notes that the plan leaves out the Helm hooks. That is a flag of the command, and no part of an Application.
    pub fn skip_helm_hooks(&mut self) {
        self.options = super::digest([&json!([self.options, "noHooks"])]);
    }

    /// The same, with a key in each digest of values or attachments. Redaction misses a short or transformed value that goes
    /// into a Secret, so without a key they confirm a guess at it.
    #[must_use]
    pub fn keyed(&self, key: &str) -> Self {
        let keyed = |digest: &str| super::digest([&json!([key, digest])]);
        Self {
            attachments: keyed(&self.attachments),
            values: keyed(&self.values),
            secrets: self.secrets.as_deref().map(keyed),
            ..self.clone()
        }
    }

    fn differences(&self, current: &Self) -> Vec<&'static str> {
        let Self { package, attachments, values, options, secrets } = current;
        let mut found = Vec::new();
        found.extend((*package != self.package).then_some(OTHER_PACKAGE));
        found.extend((*attachments != self.attachments).then_some("the attachments differ"));
        found.extend((*values != self.values).then_some("the values differ"));
        found.extend(
            (*options != self.options).then_some(
                "--no-hooks, --force-conflicts, the annotations, the CRD policy or the history limit differ",
            ),
        );
        if found.is_empty() && self.secrets.is_some() && *secrets != self.secrets {
            found.push(match secrets {
                Some(_) => "a secret value differs, or the plan was made in another cluster",
                None => "its secret values cannot be compared, because the namespace cannot be read",
            });
        }
        found
    }
}

/// The digest of what decides the writes of a plan, beside the package, the values and the attachments.
#[must_use]
pub fn options_digest(input: &ApplicationInput) -> String {
    let requests = &input.requests;
    let release = input.release();
    let mut options = json!({
        "rotations": requests.rotations,
        "keepsSecrets": requests.keeps_secrets,
        "fieldConflicts": requests.field_conflicts,
        "skipHooks": requests.skip_hooks,
        "takeOver": [requests.take_over, requests.adoption_allows_changes],
        "crds": release.crds,
        "historyLimit": release.kept_revisions,
    });
    if requests.forces_conflicts {
        options["forcesConflicts"] = true.into();
    }
    super::digest([&options])
}

/// Checks that an Application still has the requests that a plan was made with. The operator itself removes that for a rollback.
///
/// # Errors
/// `PlanOutdated`.
pub fn check_requests(planned: &ApplicationInput, current: &ApplicationInput) -> Result<(), Failure> {
    let has_new_rollback = current.rollback_to().is_some_and(|it| Some(it) != planned.rollback_to());
    if has_new_rollback || options_digest(planned) != options_digest(current) {
        return Err(outdated(&["somebody else has changed a request in the annotations".to_owned()]));
    }
    Ok(())
}

fn base_difference(planned: Option<&BaseRevision>, current: Option<&BaseRevision>) -> String {
    match (planned, current) {
        (_, None) => "the release was uninstalled".to_owned(),
        (None, Some(current)) => format!("the release was installed, and has revision {}", current.number),
        (Some(planned), Some(current)) if planned.number != current.number => {
            format!("it starts from revision {}, and the release has revision {}", planned.number, current.number)
        }
        (Some(planned), Some(current)) if planned.is_deployed != current.is_deployed => {
            format!("the status of revision {} has changed", current.number)
        }
        (Some(planned), Some(current)) if planned.owner != current.owner => {
            format!("the release now belongs to {}", current.owner)
        }
        (Some(_), Some(_)) => "the release was installed again".to_owned(),
    }
}

/// The failure of a command whose plan no longer holds.
#[must_use]
pub fn outdated(differences: &[String]) -> Failure {
    let mut lines = Vec::from_iter(differences.iter().take(LISTED_MAX).map(|it| format!("\n  {it}")));
    if differences.len() > LISTED_MAX {
        lines.push(format!("\n  and {} more", differences.len() - LISTED_MAX));
    }
    Code::PlanOutdated
        .failure(format!("the plan no longer holds:{}", lines.concat()))
        .hint("make and review a new plan")
}

/// The failure of a command that another one has overtaken.
#[must_use]
pub fn overtaken() -> Failure {
    outdated(&["somebody else has changed the release".to_owned()])
}

/// The objects that a plan deletes from the release.
pub fn deletions(plan: &Plan) -> impl Iterator<Item = GuardedWrite> {
    plan.prune.iter().map(|it| GuardedWrite::Delete { object: it.clone() })
}

/// The keys that have a value in the Secrets of an earlier revision, and another or none after the plan.
pub fn secret_changes<'a>(
    plan: &Plan,
    earlier: impl IntoIterator<Item = (&'a ObjectRef, &'a Value)>,
) -> BTreeSet<GuardedWrite> {
    let earlier = BTreeMap::from_iter(earlier.into_iter().filter(|(target, _)| target.gvk.is_core("Secret")));
    let objects = plan.objects().map(|it| (&it.target, &it.object));
    let hooks = plan.running_hooks().map(|(_, it)| (&it.target, &it.object));
    let mut changes = BTreeSet::new();
    for (target, wanted) in objects.chain(hooks) {
        if let Some(before) = earlier.get(target) {
            changes.extend(changed_keys(target, before, wanted));
        }
    }
    changes
}

/// The same for the live Secrets, which somebody may have edited, by the dry run of a plan.
pub fn live_secret_changes(foreseen: &[Foreseen]) -> BTreeSet<GuardedWrite> {
    let is_applied = |it: &&Foreseen| it.role == Role::Object && it.outlook == PlannedChange::Applied;
    let secrets = foreseen.iter().filter(is_applied).filter(|it| it.target.gvk.is_core("Secret"));
    let changes = secrets.filter_map(|it| Some(changed_keys(&it.target, it.before.as_ref()?, it.after.as_ref()?)));
    changes.flatten().collect()
}

/// A change of each key of the Secrets among these objects.
pub fn possible_secret_changes<'a>(
    objects: impl Iterator<Item = (&'a ObjectRef, &'a Value)>,
) -> BTreeSet<GuardedWrite> {
    let secrets = objects.filter(|(target, _)| target.gvk.is_core("Secret"));
    secrets.flat_map(|(target, secret)| changed_keys(target, secret, &Value::Null)).collect()
}

fn changed_keys(object: &ObjectRef, before: &Value, after: &Value) -> Vec<GuardedWrite> {
    let after = secret_data(after);
    let changed =
        secret_data(before).into_iter().filter(|(key, value)| !value.is_empty() && after.get(key) != Some(value));
    changed.map(|(key, _)| GuardedWrite::ChangeSecretKey { object: object.clone(), key: key.to_owned() }).collect()
}
