//! A hook evicts a Pod by creating an Eviction. Everything after the run treats that as a deletion of the Pod.

use serde_json::Value;

use super::{Action, Operation, Propagation, Subresource};
use crate::identity::{Gvk, ObjectRef};

impl Operation {
    /// Turns the creation of an Eviction into a deletion through the Pod's `eviction` subresource. Any other operation
    /// stays as it is.
    ///
    /// # Errors
    /// The Eviction has `deleteOptions`, which would be lost.
    pub fn resolve_eviction(self) -> Result<Self, &'static str> {
        let gvk = &self.target.gvk;
        let (Action::Create { object } | Action::CreateIfNotExists { object }) = &self.action else { return Ok(self) };
        if gvk.group != "policy" || gvk.kind != "Eviction" || self.subresource.is_some() {
            return Ok(self);
        }
        match &object["deleteOptions"] {
            Value::Null => {}
            Value::Object(options) if options.keys().all(|key| key == "apiVersion" || key == "kind") => {}
            _ => return Err("the deleteOptions of an Eviction are not supported; remove them"),
        }
        let pod = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Pod".to_owned() };
        Ok(Self {
            target: ObjectRef { gvk: pod, ..self.target },
            action: Action::Delete { propagation: Propagation::Background },
            subresource: Some(Subresource::Eviction),
            ..self
        })
    }

    /// Whether it evicts a Pod.
    #[must_use]
    pub fn is_eviction(&self) -> bool {
        self.subresource == Some(Subresource::Eviction)
            && self.target.gvk.is_core("Pod")
            && matches!(self.action, Action::Delete { .. })
    }
}
