//! Finds the requests of an attachment that no grant can make effective.

use barbless_api::failure::Failure;

use super::{Permission, Verb, kinds};
use crate::identity::{ApplicationId, Gvk};
use crate::reason::Code;

/// A warning for each, with the alternative. It is no error, because the attachment may never use the permission.
#[must_use]
pub fn warnings(application: &ApplicationId, name: &str, permissions: &[Permission]) -> Vec<Failure> {
    let reasons = permissions.iter().filter_map(|it| why(application, it));
    reasons.map(|it| Code::PermissionIneffective.failure(format!("attachment '{name}' requests {it}"))).collect()
}

/// `apply` and `use` are also about rendered objects, for which the limits of operations do not hold.
fn why(application: &ApplicationId, permission: &Permission) -> Option<String> {
    let write = permission.verbs.iter().find(|it| matches!(it, Verb::Create | Verb::Patch | Verb::Delete));
    let verb = write.or(permission.verbs.iter().find(|it| **it == Verb::Watch))?.as_str();
    let job = "use a Job with a ServiceAccount of its own";
    if let Some(other) = permission.namespaces.iter().flatten().find(|it| *it != application.namespace()) {
        let alternative = if write.is_some() { job } else { "name each object under `reads` in attachmentGrants" };
        return Some(format!(
            "{verb} in the namespace {other:?}, but its hooks reach only that of the release; {alternative}"
        ));
    }
    let mut all = permission.api_groups.iter().flat_map(|group| {
        permission.kinds.iter().map(|kind| Gvk { group: group.clone(), version: String::new(), kind: kind.clone() })
    });
    all.find_map(|gvk| {
        let reason = kinds::forbidden(application, &gvk).filter(|_| write.is_some() || !gvk.is_definition())?;
        let alternative = if gvk.is_definition() { "request apply, and use ctx.edit with --crds replace" } else { job };
        let is_for_templates = gvk.kind == "TokenRequest";
        (!is_for_templates).then(|| format!("{verb} on {}, but {reason}; {alternative}", gvk.kind))
    })
}
