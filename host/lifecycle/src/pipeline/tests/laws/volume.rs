//! The PVC of the release, which only a plan that has passed the gate deletes.

use std::sync::Arc;

use serde_json::json;

use super::super::id;
use crate::event::Answer;
use crate::gate::{self, Authority, DataAtRisk, DeletionRule, PlanFindings};
use barbless_package::grant::policy::{Exemptions, Policy};
use barbless_package::grant::{Grant, Scope};
use barbless_package::identity::ObjectRef;
use barbless_release::release::{self, PlanInput, ReleaseAction, Rendered};

#[derive(Debug, Default)]
pub(super) struct Volume {
    /// Each new PVC has the next one.
    uid: u32,
    /// Whether a user has approved the deletion of this one.
    pub(super) is_approved: bool,
    /// Whether one was deleted without that.
    pub(super) is_lost: bool,
}

impl Volume {
    /// Deletes it if the gate admits that, with the default rule. `annotation` is the approval in the Application.
    pub(super) fn delete(&mut self, action: ReleaseAction, generation: i64, annotation: String) -> Result<(), Answer> {
        let object = |kind: &str| json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "data"}});
        let input = PlanInput {
            application: &id(),
            package: "db",
            action,
            rendered: vec![Rendered { object: object("ConfigMap"), source: "all.yaml".into() }],
            definitions: Vec::new(),
            previous: &[],
            maintenance: false,
            skip_hooks: false,
        };
        let plan = Arc::new(release::plan(input, |_| Some(Scope::Namespaced), |_| false).unwrap());
        let authority = Authority {
            version: "1.0.0",
            grant: &Grant::none(),
            grants_on_demand: false,
            policy: Policy::default(),
            exemptions: Exemptions::new("db"),
            approval: None,
            signature: Ok(()),
            attachments: Ok(()),
            confirmed: None,
        };
        let deleted = [(ObjectRef::of(&object("PersistentVolumeClaim")).unwrap(), self.uid.to_string())].into();
        let at_risk = DataAtRisk { deleted, annotation, ..DataAtRisk::default() };
        gate::admit(plan, &authority, &PlanFindings::default(), (DeletionRule::NeedsApproval(generation), at_risk))?;
        self.is_lost |= !std::mem::take(&mut self.is_approved);
        self.uid += 1;
        Ok(())
    }
}
