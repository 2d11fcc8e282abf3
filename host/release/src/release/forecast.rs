//! What a dry run says that a plan would do to each object. `barbless-cluster` exports these types.

use serde_json::Value;

use super::HookEvent;
use super::YIELD_ANNOTATION;
use super::conflict::Settlement;
use barbless_package::failure::Failure;
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_package::request::FIELD_CONFLICTS;

/// What an object is to a release.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Role {
    /// The definition of a kind, in `crds/`.
    Definition,
    /// One of its objects.
    Object,
    /// A Helm hook that runs at these moments.
    Hook(Vec<HookEvent>),
    /// The last revision had it, this one has not.
    Dropped,
    /// The same, and its resource policy keeps it.
    Kept,
}

/// What becomes of an object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum PlannedChange {
    /// It is made.
    Created,
    /// It is changed, if what it is before and after says so.
    Applied,
    /// It is deleted and made anew; why.
    Recreated(String),
    /// It is deleted.
    Deleted,
    /// Nothing is done about it; why.
    Left(String),
    /// Other managers have fields that nobody says anything about; see [`Foreseen::fields`].
    Conflict,
    /// It is refused.
    Refused {
        /// Stable reason in PascalCase.
        reason: String,
        /// Why.
        message: String,
    },
    /// It is made or changed, but that could not be tried; why.
    Untried(String),
}

/// A field that another manager has.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettledField {
    /// Path of the field.
    pub field: String,
    /// Who has it.
    pub manager: String,
    /// What is done; nothing is said about it if absent.
    pub settlement: Option<Settlement>,
}

/// An object and what becomes of it.
#[derive(Debug, Clone, PartialEq)]
pub struct Foreseen {
    /// The object.
    pub target: ObjectRef,
    /// What it is to the release.
    pub role: Role,
    /// Template that it comes from.
    pub source: String,
    /// What is in the cluster.
    pub before: Option<Value>,
    /// What will be, as the API server says; what was rendered, if it could not be asked.
    pub after: Option<Value>,
    /// What becomes of it.
    pub outlook: PlannedChange,
    /// Fields of other managers.
    pub fields: Vec<SettledField>,
}

/// The remedy for an object of somebody else.
pub const NOT_OWNED_HINT: &str = "remove or rename these objects, or import them: without an operator with --take-ownership; with one, use \
    kubectl to give each the label app.kubernetes.io/managed-by=Helm and the annotations meta.helm.sh/release-name \
    and meta.helm.sh/release-namespace. If Helm has taken one from this release, --take-ownership takes it back";

/// The remedy for a change of an immutable field.
pub const IMMUTABLE_HINT: &str = "annotate the object with werf.io/delete-policy: before-creation-if-immutable to have it deleted and \
    recreated, or give it another name; to grow the volumes of a StatefulSet, use the annotation \
    packages.deckhouse.io/resize-volumes instead";

/// Why the step of this object is known to fail.
#[must_use]
pub fn refusal(seen: &Foreseen) -> Option<Failure> {
    match &seen.outlook {
        PlannedChange::Refused { reason, message } => {
            let hint = match Code::parse(reason) {
                Some(Code::ObjectNotOwned) => Some(NOT_OWNED_HINT),
                Some(Code::ImmutableField) => Some(IMMUTABLE_HINT),
                _ => None,
            };
            Some(Failure { hint: hint.map(str::to_owned), ..Failure::new(reason, message) })
        }
        PlannedChange::Conflict => {
            let open = seen.fields.iter().filter(|it| it.settlement.is_none());
            let fields =
                Vec::from_iter(open.map(|it| format!("field {} belongs to manager {:?}", it.field, it.manager)));
            Some(Code::FieldConflict.failure(format!("{}: {}", seen.target, fields.join(", "))).hint(format!(
                "leave the fields to it with annotation {YIELD_ANNOTATION} on the object, or take them with annotation \
                 {FIELD_CONFLICTS} on the Application"
            )))
        }
        _ => None,
    }
}

/// The warning for a workload whose ServiceAccount is no longer rendered, and stays. The API server restores
/// `serviceAccountName` from the deprecated field `serviceAccount`, which nobody owns.
#[must_use]
pub fn surviving_account(rendered: &Value, foreseen: &Foreseen) -> Option<String> {
    let pointer = ["/spec/template/spec", "/spec/jobTemplate/spec/template/spec"]
        .into_iter()
        .find(|it| rendered.pointer(it).is_some())?;
    let pod = rendered.pointer(pointer)?;
    let name =
        foreseen.after.as_ref()?.pointer(pointer)?["serviceAccountName"].as_str().filter(|it| *it != "default")?;
    (pod["serviceAccountName"].is_null() && pod["serviceAccount"].is_null()).then(|| {
        let remedy = "new Pods fail if it is deleted; to drop it, set serviceAccountName to default";
        format!("{} keeps the ServiceAccount {name}, which it no longer names: {remedy}", foreseen.target)
    })
}
