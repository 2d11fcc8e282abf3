//! The plan that the user of a command has confirmed, as the command passes it to the operator in an annotation.
//!
//! It only restricts. It holds for the request that it was made for, and the operator removes it after the next reconciliation.
//! That of an uninstall stays until the Application is gone. That of a rollback includes the one that it overwrites, whose change
//! goes on if the rollback is refused.

use std::collections::BTreeSet;
use std::sync::Arc;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::ApplicationInput;
use crate::release::digest;
use crate::release::scope::with_changes;
use crate::release::scope::{InputDigests, PlanScope, options_digest};

#[cfg(test)]
mod tests;

/// The largest annotation that a command writes. Kubernetes allows 256 KiB for all annotations of an object.
pub const CONFIRMATION_BYTES: usize = 128 * 1024;

/// The value of [`CONFIRMED_PLAN`](barbless_package::request::CONFIRMED_PLAN).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirmation {
    id: String,
    request: ConfirmedRequest,
    scope: Arc<PlanScope>,
    overwritten: Option<Box<Self>>,
}

/// What somebody can change in order to ask for something else.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
struct ConfirmedRequest {
    generation: i64,
    /// An automatic update changes it within one generation.
    version: String,
    rollback_to: Option<u32>,
    options: String,
    is_uninstall: bool,
}

impl ConfirmedRequest {
    fn of(input: &ApplicationInput) -> Self {
        let input = input.requested();
        if input.observed.is_deleting {
            // A deletion increases the generation, and follows no other request from then on.
            return Self { is_uninstall: true, ..Self::default() };
        }
        Self {
            is_uninstall: false,
            generation: input.observed.generation,
            version: input.version().to_owned(),
            rollback_to: input.rollback_to(),
            options: options_digest(input),
        }
    }
}

#[derive(Serialize, Deserialize)]
struct Annotation {
    request: ConfirmedRequest,
    #[serde(flatten, with = "with_changes")]
    scope: PlanScope,
    /// Makes a repeated confirmation a new one.
    time: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    overwritten: Option<Box<Self>>,
}

impl Confirmation {
    /// The annotation for a plan. `input` is the Application as it is about to be stored, or deleted. `None` if the plan is too large.
    ///
    /// Everybody who may read the Application reads it, so it has no digest of the values or attachments.
    #[must_use]
    pub fn annotation(input: &ApplicationInput, shown: &PlanScope, now: jiff::Timestamp) -> Option<String> {
        let inputs = InputDigests { package: shown.inputs.package.clone(), ..InputDigests::default() };
        let scope = PlanScope { inputs, permissions: BTreeSet::new(), ..shown.clone() };
        let request = ConfirmedRequest::of(input);
        let earlier = input.requests.confirmation.as_ref().filter(|_| request.rollback_to.is_some());
        let overwritten = earlier.and_then(Self::of_other_change).map(|it| {
            let scope = PlanScope::clone(&it.scope);
            Box::new(Annotation { request: it.request.clone(), scope, time: String::new(), overwritten: None })
        });
        let annotation = Annotation { request, scope, time: now.to_string(), overwritten };
        serde_json::to_string(&annotation).ok().filter(|it| it.len() <= CONFIRMATION_BYTES)
    }

    /// Reads the annotation.
    #[must_use]
    pub fn read(text: &str) -> Option<Self> {
        Some(Self::new(digest([&Value::from(text)]), serde_json::from_str(text).ok()?))
    }

    fn new(id: String, Annotation { request, scope, time: _, overwritten }: Annotation) -> Self {
        let overwritten = overwritten.map(|it| Box::new(Self::new(id.clone(), *it)));
        Self { id, request, scope: Arc::new(scope), overwritten }
    }

    /// This confirmation or the one that it has overwritten, whichever is not for a rollback.
    fn of_other_change(&self) -> Option<&Self> {
        if self.request.rollback_to.is_some() { self.overwritten.as_deref() } else { Some(self) }
    }

    /// Differs for each annotation.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Whether it is for the deletion of the Application, which the command requests next.
    #[must_use]
    pub fn is_for_uninstall(&self) -> bool {
        self.request.is_uninstall
    }

    /// The confirmed plan, unless somebody has asked for something else since.
    #[must_use]
    pub fn scope_for(&self, input: &ApplicationInput) -> Option<&Arc<PlanScope>> {
        let request = ConfirmedRequest::of(input);
        [self].into_iter().chain(self.overwritten.as_deref()).find(|it| it.request == request).map(|it| &it.scope)
    }
}
