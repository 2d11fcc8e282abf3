//! The label and annotations by which Helm recognizes the objects of a release.

use serde_json::{Value, json};

use super::Rendered;
use super::helm::{HookMark, hook_mark};
use barbless_package::identity::ApplicationId;
use barbless_package::manifest::directives::{Directives, Ownership};
pub use barbless_package::manifest::marks::{RELEASE_NAME, RELEASE_NAMESPACE};

/// The label whose value is `Helm`.
pub const MANAGED_BY: &str = "app.kubernetes.io/managed-by";

/// The marks of an application's release: the member of `metadata`, the key and the value.
#[must_use]
pub fn of(application: &ApplicationId) -> [(&'static str, &'static str, &str); 3] {
    [
        ("labels", MANAGED_BY, "Helm"),
        ("annotations", RELEASE_NAME, application.release_name()),
        ("annotations", RELEASE_NAMESPACE, application.namespace()),
    ]
}

/// Whether an object has all three marks, for whichever release.
#[must_use]
pub fn are_on(object: &Value) -> bool {
    let metadata = &object["metadata"];
    metadata["labels"][MANAGED_BY] == "Helm"
        && [RELEASE_NAME, RELEASE_NAMESPACE].iter().all(|it| metadata["annotations"][it].is_string())
}

/// Marks rendered objects as Helm does. Helm hooks and shared objects get no marks.
pub fn add(application: &ApplicationId, rendered: &mut [Rendered]) {
    for Rendered { object, .. } in rendered {
        let is_list = object.pointer("/metadata/name").is_none();
        match object.get_mut("items") {
            Some(Value::Array(items)) if is_list => items.iter_mut().for_each(|item| mark(application, item)),
            _ if is_list => {}
            _ => mark(application, object),
        }
    }
}

/// Malformed metadata is left for the plan to report.
fn mark(application: &ApplicationId, object: &mut Value) {
    let directives = Directives::of(object);
    if directives.ownership != Ownership::Release || !matches!(hook_mark(object, &directives), HookMark::None) {
        return;
    }
    let Some(Value::Object(metadata)) = object.get_mut("metadata") else { return };
    for (member, key, value) in of(application) {
        match metadata.entry(member).or_insert(Value::Null) {
            Value::Object(map) => drop(map.insert(key.to_owned(), value.into())),
            absent @ Value::Null => *absent = json!({key: value}),
            _ => {}
        }
    }
}
