//! Ties an apply to the object whose ownership was checked. Minutes can pass between the check and the apply.

use barbless_package::identity::ObjectRef;
use barbless_release::release::{check_definition, is_permanent};
use serde_json::Value;

use super::{Foreign, ReleaseError, Run, claimed_by, foreign_owner, must_be_ours};
use crate::request::metadata;

/// Server-side apply has no "create only". It ignores the resource version when it creates, and no stored object has this one.
const CREATE_ONLY: &str = "1";

pub(super) fn uid(object: Option<&Value>) -> Option<&str> {
    metadata(object?, "uid")
}

/// An apply body that the API server refuses unless the live object is still `checked`, or still absent.
pub(super) fn only_over(checked: Option<&Value>, object: &Value) -> Value {
    let mut object = object.clone();
    let (field, value) = uid(checked).map_or(("resourceVersion", CREATE_ONLY), |uid| ("uid", uid));
    if let Some(Value::Object(metadata)) = object.get_mut("metadata") {
        metadata.insert(field.to_owned(), value.into());
    }
    object
}

impl Run<'_> {
    /// Repeats the checks for an object that was created or replaced after the operation began.
    pub(super) fn check_again(&self, target: &ObjectRef, object: &Value, live: &Value) -> Result<(), ReleaseError> {
        let (application, plan) = (self.application(), self.plan);
        let is_shared_crd = plan.definitions.iter().any(|it| it.target == *target);
        // Kubernetes fills a new Namespace, for example with the default ServiceAccount.
        let is_in_new_namespace = plan
            .objects()
            .map(|it| &it.target)
            .any(|it| it.gvk.is_core("Namespace") && it.name == target.namespace && !self.live.contains_key(it));
        let owner = match must_be_ours(target, object) && !is_shared_crd && !is_in_new_namespace {
            true => foreign_owner(application, target, live, plan.previous.contains(target)),
            false => claimed_by(application, target, live),
        };
        if let Some(owner) = owner {
            return Err(ReleaseError::NotOurs { objects: vec![Foreign { target: target.clone(), owner }] });
        }
        if is_shared_crd || is_permanent(application, target) {
            check_definition(live, object)
                .map_err(|source| ReleaseError::UnsafeDefinition { target: Box::new(target.clone()), source })?;
        }
        Ok(())
    }
}
