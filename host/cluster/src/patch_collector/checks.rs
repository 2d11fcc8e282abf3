//! Computes what an operation writes, and checks it against the live object. Nothing here writes.

use barbless_package::grant::{self, INSTANCE_LABEL, Scope, policy};
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::json::budget::has_unreadable_part;
use barbless_package::limits::OWNERS_PER_OBJECT;
use barbless_package::patch_collector::{Action, Propagation, Subresource};
use barbless_package::reason::Code;
use serde_json::{Map, Value};

use super::{LIVE_BOUND, Refusal, Work, jq, lost_race, patch, set_version};
use crate::error::Error;
use crate::release::other_release;
use crate::request::{Target, label, metadata};

const STALE: &str = "the object has been modified or deleted: metadata.resourceVersion is not its current version";

/// A request that has passed all checks.
pub(super) enum CheckedWrite<'a> {
    Nothing,
    Create {
        object: &'a Value,
    },
    Apply {
        live: Option<Value>,
        object: Value,
    },
    /// `after` takes the place of the scale if there is one, or else of the object.
    Replace {
        live: Value,
        scale: Option<Value>,
        after: Value,
    },
    Delete {
        live: Value,
        propagation: Propagation,
    },
}

/// What makes another object of the live one.
enum Patch<'a> {
    Merge(&'a Value),
    Json(&'a Value),
    Jq(&'a str),
}

impl<'a> Work<'a> {
    /// `live` is `None` if the object is missing, or the operation does not read it.
    pub(super) async fn prepare(&self, live: Option<Value>) -> Result<CheckedWrite<'a>, Refusal> {
        if let Some(live) = &live {
            self.check_object(live)?;
        }
        if let Some(version) = self.operation.action.required_version() {
            match &live {
                Some(live) if metadata(live, "resourceVersion") == Some(version) => {}
                None if self.operation.ignore_missing_object => return Ok(CheckedWrite::Nothing),
                _ => return Err(Refusal::bad(Code::Conflict.as_str(), STALE)),
            }
        }
        match (&self.operation.action, live) {
            (Action::Update { .. }, None) => self.missing(),
            (Action::CreateOrUpdate { .. }, None) if self.operation.subresource.is_some() => self.missing(),
            (Action::Create { object } | Action::CreateIfNotExists { object }, _)
            | (Action::CreateOrUpdate { object }, None) => {
                self.check_write(None, object).await?;
                self.check_owners(object, None).await?;
                Ok(CheckedWrite::Create { object })
            }
            (Action::CreateOrUpdate { object } | Action::Update { object }, Some(live)) => {
                self.check_replacement(&live, &live, object).await?;
                Ok(CheckedWrite::Replace { live, scale: None, after: object.clone() })
            }
            (Action::Apply { object } | Action::ApplyWith { object, .. }, live) => {
                self.prepare_apply(live, object).await
            }
            (Action::MergePatch { patch }, live) => self.prepare_patch(live, Patch::Merge(patch)).await,
            (Action::JsonPatch { patch }, live) => self.prepare_patch(live, Patch::Json(patch)).await,
            (Action::JqPatch { program }, live) => self.prepare_patch(live, Patch::Jq(program)).await,
            (Action::Delete { .. }, None) => Ok(CheckedWrite::Nothing),
            (&Action::Delete { propagation }, Some(live)) => Ok(CheckedWrite::Delete { live, propagation }),
        }
    }

    async fn prepare_apply(&self, live: Option<Value>, object: &Value) -> Result<CheckedWrite<'a>, Refusal> {
        self.check_owners(object, live.as_ref()).await?;
        let mut object = object.clone();
        if let Some(live) = &live
            && label(live, INSTANCE_LABEL).is_some()
            && label(&object, INSTANCE_LABEL).is_none()
        {
            // An apply that no longer names the label would take it off, and the object would be nobody's.
            set_label(&mut object, INSTANCE_LABEL, &self.application.label());
        }
        match &live {
            // With the version that was looked at, a foreign object that took its place meanwhile is not touched.
            Some(live) => set_version(&mut object, live),
            None if self.operation.subresource.is_some() => return self.missing(),
            None => {}
        }
        Box::pin(self.check_apply(live.as_ref(), &object)).await?;
        Ok(CheckedWrite::Apply { live, object })
    }

    async fn prepare_patch(&self, live: Option<Value>, patch: Patch<'_>) -> Result<CheckedWrite<'a>, Refusal> {
        let Some(live) = live else { return self.missing() };
        let scale = match self.operation.subresource {
            Some(Subresource::Scale) => match self.cluster.get_subresource_in(&self.target(), "scale").await? {
                None => return self.missing(),
                scale => scale,
            },
            Some(Subresource::Status | Subresource::Eviction) | None => None,
        };
        let before = scale.as_ref().unwrap_or(&live);
        if has_unreadable_part(before) {
            return Err(Refusal::bad(
                Code::PatchTooLarge.as_str(),
                "the object is nested too deeply, or has a reserved key",
            ));
        }
        let after = match patch {
            Patch::Merge(patch) => patch::merge(before.clone(), patch),
            Patch::Json(patch) => patch::json(before.clone(), patch),
            Patch::Jq(program) => jq::patch(self.jq, program, before).await,
        };
        let after = after.map_err(|unfit| Refusal::bad(unfit.reason, unfit.why))?;
        if after == *before {
            return Ok(CheckedWrite::Nothing);
        }
        self.check_replacement(&live, before, &after).await?;
        Ok(CheckedWrite::Replace { live, scale, after })
    }

    fn missing(&self) -> Result<CheckedWrite<'a>, Refusal> {
        if self.operation.ignore_missing_object {
            Ok(CheckedWrite::Nothing)
        } else {
            Err(Refusal::bad(Code::NotFound.as_str(), "there is no such object"))
        }
    }

    /// Refuses the PVC of another release's StatefulSet.
    pub(super) async fn check_claim(&self) -> Result<(), Refusal> {
        let sets = self.cluster.sets_of_claim(&self.operation.target).await?;
        grant::allows_claim(self.application, self.operation, &sets).into_result()?;
        sets.iter().try_for_each(|set| self.check_release(set))
    }

    /// Refuses a live object that the application may not touch.
    pub(super) fn check_object(&self, live: &Value) -> Result<(), Refusal> {
        grant::allows_object(self.application, self.operation, live).into_result()?;
        self.check_release(live)
    }

    /// Refuses what the grant takes for the application's own: an object that Helm has taken from its release, and one of a
    /// release of the same name that it has not adopted.
    fn check_release(&self, live: &Value) -> Result<(), Refusal> {
        let unadopted = || self.guards.access.other_owner(self.application, live);
        match other_release(self.application, live).or_else(unadopted) {
            Some(owner) => Err(Refusal::bad(Code::ForeignObject.as_str(), format_args!("it belongs to {owner}"))),
            None => Ok(()),
        }
    }

    async fn check_write(&self, before: Option<&Value>, after: &Value) -> Result<(), Refusal> {
        // Neither status nor scale can change a spec that the policy looks at.
        let Some(check) = self.guards.check.as_ref().filter(|_| self.operation.subresource.is_none()) else {
            return Ok(());
        };
        let checked = match self.pending {
            Some(earlier) => check.precheck(&self.operation.target, before, after, earlier),
            None => check.check(&self.operation.target, before, after),
        };
        checked.await.map_err(Refusal::Checked)
    }

    /// The API server merges an apply into the live object, so a dry run has to show the resulting spec.
    async fn check_apply(&self, live: Option<&Value>, object: &Value) -> Result<(), Refusal> {
        let is_merged = live.is_some() && self.operation.subresource.is_none();
        if !is_merged || self.guards.check.is_none() || !policy::is_checked_as_whole(&self.operation.target) {
            return self.check_write(live, object).await;
        }
        match self.send_apply(&self.cluster.for_trial(), live, object).await {
            Ok(merged) => self.check_write(live, &merged).await,
            Err(error) if error.is_not_found() => Err(lost_race(&self.operation.target)),
            Err(error) => Err(error.into()),
        }
    }

    /// `before` is what the result takes the place of: the live object, or its scale.
    pub(super) async fn check_replacement(&self, live: &Value, before: &Value, after: &Value) -> Result<(), Refusal> {
        grant::check_result(self.application, self.operation, before, after).into_result()?;
        self.check_write(Some(before), after).await?;
        // Also for `status`: the API server takes metadata of built-in kinds from there too.
        if self.operation.subresource != Some(Subresource::Scale) {
            self.check_owners(after, Some(live)).await?;
        }
        Ok(())
    }

    /// Every owner must exist, in the same namespace, with this uid, and be no other application's; or have been an
    /// owner before.
    async fn check_owners(&self, object: &Value, live: Option<&Value>) -> Result<(), Refusal> {
        const POINTER: &str = "/metadata/ownerReferences";
        let owners = match object.pointer(POINTER) {
            None | Some(Value::Null) => return Ok(()),
            Some(Value::Array(owners)) => owners,
            Some(_) => return Err(Refusal::bad(Code::BadOperation.as_str(), "metadata.ownerReferences is not a list")),
        };
        if owners.len() > OWNERS_PER_OBJECT {
            return Err(Refusal::bad(
                Code::BadOperation.as_str(),
                format_args!("more than {OWNERS_PER_OBJECT} owner references"),
            ));
        }
        let old = live.and_then(|live| live.pointer(POINTER)).and_then(Value::as_array);
        for owner in owners {
            if !old.is_some_and(|old| old.contains(owner)) {
                self.check_owner(owner).await?;
            }
        }
        Ok(())
    }

    async fn check_owner(&self, owner: &Value) -> Result<(), Refusal> {
        let text = |field: &str| owner.get(field).and_then(Value::as_str).unwrap_or_default();
        let bad = |why: String| {
            Refusal::bad(Code::BadOwner.as_str(), format_args!("owner {} {:?}: {why}", text("kind"), text("name")))
        };
        let gvk = Gvk::parse(text("apiVersion"), text("kind")).map_err(|error| bad(error.to_string()))?;
        let resource = self.cluster.resolve(&gvk).await.map_err(|error| match error {
            Error::KindNotServed { .. } => bad("its kind is not served".to_owned()),
            error => error.into(),
        })?;
        // Modules have objects of the cluster, and what they make for one goes with it.
        let is_above = resource.scope == Scope::Cluster && self.application.is_module();
        if resource.scope != self.resource.scope && !is_above {
            return Err(bad("an owner must be in the same namespace".to_owned()));
        }
        let namespace = if is_above { String::new() } else { self.operation.target.namespace.clone() };
        let reference = ObjectRef { gvk, namespace, name: text("name").to_owned() };
        let found = self.cluster.get_in_within(&Target { resource: &resource, object: &reference }, LIVE_BOUND).await?;
        let Some(found) = found else { return Err(bad("it does not exist in this namespace".to_owned())) };
        if metadata(&found, "uid") != Some(text("uid")) {
            return Err(bad("it has a different UID".to_owned()));
        }
        match label(&found, INSTANCE_LABEL) {
            Some(other) if other != self.application.label() => {
                Err(bad(format!("it belongs to application {other:?}")))
            }
            _ => Ok(()),
        }
    }
}

fn set_label(object: &mut Value, name: &str, value: &str) {
    let Some(metadata) = object.get_mut("metadata").and_then(Value::as_object_mut) else { return };
    let labels = metadata.entry("labels").or_insert_with(|| Value::Object(Map::new()));
    if labels.is_null() {
        *labels = Value::Object(Map::new());
    }
    if let Some(labels) = labels.as_object_mut() {
        labels.insert(name.to_owned(), value.into());
    }
}
