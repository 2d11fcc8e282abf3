//! Whose an object is.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use barbless_package::grant::{INSTANCE_LABEL, other_owner};
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_release::release::helm_marks::{MANAGED_BY, RELEASE_NAME, RELEASE_NAMESPACE, are_on};
use barbless_release::release::spec::is_create_only;
use barbless_release::release::{
    APPLICATION_ANNOTATION, CREATOR_ANNOTATION, Directives, Ownership, belongs_to_host, defined_by,
};
use serde_json::Value;

use super::{Foreign, ReleaseError, Run, is_job};
use crate::application::MANAGER;
use crate::live_objects::LiveMemory;
use crate::record::{helm_marks, hook_identity};
use crate::request::{annotation, label};

/// Whose a live object is, if it is not the application's. `managed` says that an earlier apply left it, by its record:
/// then a label that somebody took off is no reason. A record is a Secret that others in the namespace may have forged, so
/// its word counts inside of the namespace only, and never for objects of the host. Elsewhere it takes the word of the
/// object itself: its label, or the marks of the Helm release that it takes over.
pub(crate) fn foreign_owner(
    application: &ApplicationId,
    target: &ObjectRef,
    live: &Value,
    managed: bool,
) -> Option<String> {
    owner_by_label(application, target, live, managed).or_else(|| other_release(application, live))
}

/// As [`foreign_owner`], but an object that has our label is ours whatever Helm's marks say. A take-over gets it back.
pub(crate) fn owner_by_label(
    application: &ApplicationId,
    target: &ObjectRef,
    live: &Value,
    managed: bool,
) -> Option<String> {
    if belongs_to_host(application, target, live).is_some() {
        return Some("the host".to_owned());
    }
    let of_helm = || helm_marks(live).is_some_and(|marks| marks.are_of(application));
    let managed = managed && (target.namespace == application.namespace() || of_helm());
    match label(live, INSTANCE_LABEL) {
        Some(other) if other != application.label() => return Some(owner_of(other)),
        Some(_) => {}
        None if annotation(live, CREATOR_ANNOTATION) == Some(&creator(application)) => return None,
        None if managed => {
            if let Some(release) = other_release(application, live) {
                return Some(release);
            }
        }
        None => return Some(format!("no label {INSTANCE_LABEL}")),
    }
    if let Some(id) = other_owner(application, live).filter(|_| !application.is_module()) {
        return Some(format!("application {id:?}"));
    }
    // Two applications of one name in different namespaces have the same label.
    let is_outside = target.namespace != application.namespace() && !application.is_module();
    if is_outside && !managed && annotation(live, APPLICATION_ANNOTATION).is_none() {
        return Some(format!("no annotation {APPLICATION_ANNOTATION}"));
    }
    None
}

/// Whose a live object is that a record lists for deletion. The record alone is not enough, because somebody may have put another
/// object in its place. No grant is asked for a deletion, so outside of its namespace an application deletes only what it has
/// applied itself: Helm's marks are not enough there.
///
/// Those in `marked` were applied with Helm's marks. As in Helm, removing one of these marks takes such an object out of the release.
pub(crate) fn owner_before_deletion(
    application: &ApplicationId,
    marked: &BTreeSet<ObjectRef>,
    target: &ObjectRef,
    live: &Value,
) -> Option<String> {
    let is_inside = application.is_module() || target.namespace == application.namespace();
    let is_marked = helm_marks(live).is_some_and(|marks| marks.are_of(application));
    let is_disowned = marked.contains(target) && !are_on(live);
    foreign_owner(application, target, live, is_inside && is_marked)
        .or_else(|| other_tool(live))
        .or_else(|| is_disowned.then(|| "whoever has removed Helm's ownership metadata".to_owned()))
}

/// The tool that somebody has named in place of Helm on an object with Helm's annotations.
fn other_tool(live: &Value) -> Option<String> {
    annotation(live, RELEASE_NAME)?;
    let tool = label(live, MANAGED_BY).filter(|it| *it != "Helm")?;
    let field = format!("f:{MANAGED_BY}");
    let mut entries = live["metadata"]["managedFields"].as_array().into_iter().flatten();
    let is_rendered =
        entries.any(|it| it["manager"] == MANAGER && it["fieldsV1"]["f:metadata"]["f:labels"].get(&field).is_some());
    (!is_rendered).then(|| format!("the tool {tool:?}"))
}

/// The other release that Helm's marks on a live object name. `helm install --take-ownership` rewrites the marks and leaves
/// our label, so the label alone does not allow a write. Marks that only our own templates have set do not count.
pub(crate) fn other_release(application: &ApplicationId, live: &Value) -> Option<String> {
    let marks = helm_marks(live).filter(|it| !it.are_of(application))?;
    let fields = [RELEASE_NAME, RELEASE_NAMESPACE].map(|key| format!("f:{key}"));
    let has_marks =
        |entry: &&Value| fields.iter().any(|it| entry["fieldsV1"]["f:metadata"]["f:annotations"].get(it).is_some());
    let entries = live["metadata"]["managedFields"].as_array().into_iter().flatten();
    let writers = Vec::from_iter(entries.filter(has_marks).map(|entry| &entry["manager"]));
    let is_rendered = !writers.is_empty() && writers.iter().all(|manager| **manager == MANAGER);
    (!is_rendered).then(|| format!("release {:?} in namespace {:?}", marks.release, marks.namespace))
}

/// Whose a live object is that belongs to nobody in particular, if somebody claims it: another application, or the host.
pub(crate) fn claimed_by(application: &ApplicationId, target: &ObjectRef, live: &Value) -> Option<String> {
    if belongs_to_host(application, target, live).is_some() {
        return Some("the host".to_owned());
    }
    // Its creator declared it shared; the label only says whose orphan it will be.
    if annotation(live, CREATOR_ANNOTATION).is_some() && Directives::of(live).ownership == Ownership::Anyone {
        return None;
    }
    if let Some(other) = label(live, INSTANCE_LABEL).filter(|other| *other != application.label()) {
        return Some(owner_of(other));
    }
    let id = other_owner(application, live)?;
    Some(format!("application {id:?}"))
}

/// Whether a rendered object may be applied only over one of the release's own. One of anyone may be applied over what others
/// made, unless that could delete it: by a policy, as a Job that is made anew, or through the garbage collector.
pub(crate) fn must_be_ours(target: &ObjectRef, object: &Value) -> bool {
    let directives = Directives::of(object);
    directives.ownership == Ownership::Release
        || !directives.delete_policies.is_empty()
        || is_job(target)
        || object.pointer("/metadata/ownerReferences/0").is_some()
}

/// What to apply over `live`, once its owner has been checked. An object of anyone is marked only by its creator.
pub(crate) fn with_creator<'o>(
    application: &ApplicationId,
    target: &ObjectRef,
    object: &'o Value,
    live: Option<&Value>,
) -> Cow<'o, Value> {
    let mut object = Cow::Borrowed(object);
    if Directives::of(&object).ownership == Ownership::Release {
        return object;
    }
    let foreign =
        live.filter(|live| !must_be_ours(target, &object) && foreign_owner(application, target, live, false).is_some());
    let is_outside = !application.may_enter(&target.namespace);
    for (field, name, ours) in [
        ("annotations", CREATOR_ANNOTATION, Some(creator(application))),
        ("annotations", APPLICATION_ANNOTATION, is_outside.then(|| application.to_string())),
        ("labels", INSTANCE_LABEL, Some(application.label().to_string())),
    ] {
        // All releases are one field manager: what this one leaves out is taken off.
        let value = foreign.map_or(ours, |live| live["metadata"][field][name].as_str().map(str::to_owned));
        let Some(Value::Object(metadata)) = object.to_mut().get_mut("metadata") else { continue };
        if value.is_some() {
            metadata.entry(field).or_insert_with(|| serde_json::json!({}));
        }
        if let Some(Value::Object(marks)) = metadata.get_mut(field) {
            match value {
                Some(value) => marks.insert(name.to_owned(), value.into()),
                None => marks.remove(name),
            };
        }
    }
    object
}

pub(crate) fn creator(application: &ApplicationId) -> String {
    format!("{}/{}", application.namespace(), application.label())
}

/// Whom a value of the instance label names.
fn owner_of(label: &str) -> String {
    match label.strip_prefix(ApplicationId::MODULE_PREFIX) {
        Some(module) => format!("module {module:?}"),
        None => format!("application {label:?}"),
    }
}

impl Run<'_> {
    /// The live objects of the plan, its hooks and definitions included, by reference. With `take_over`, those
    /// that Helm's release of the same name has, or that its hooks left, are ours.
    ///
    /// # Errors
    /// [`ReleaseError::NotOurs`] with all objects that are somebody else's.
    pub(super) async fn owned_objects(&self, take_over: bool) -> Result<BTreeMap<ObjectRef, Value>, ReleaseError> {
        let plan = self.plan;
        let definitions = plan.definitions.iter().map(|it| &it.object);
        let mut defined = defined_by(plan.objects().map(|it| &it.object).chain(definitions));
        let hooks: Vec<_> = plan.managed_hooks();
        // The kind of a hook has to be served only when its turn comes.
        defined.extend(hooks.iter().map(|it| (it.target.gvk.group.clone(), it.target.gvk.kind.clone())));
        let left_alone: BTreeSet<&ObjectRef> =
            plan.definitions.iter().filter(|it| is_create_only(&it.object)).map(|it| &it.target).collect();
        let objects = plan.objects().map(|it| (&it.target, must_be_ours(&it.target, &it.object)));
        let hooks = hooks.iter().map(|hook| (&hook.target, must_be_ours(&hook.target, &hook.object)));
        let definitions = plan.definitions.iter().map(|it| (&it.target, false));
        let targets: Vec<(&ObjectRef, bool)> = objects.chain(hooks).chain(definitions).collect();
        let managed: BTreeSet<_> =
            plan.previous.iter().map(|it| (&it.gvk.group, &it.gvk.kind, &it.namespace, &it.name)).collect();
        let is_managed = |it: &ObjectRef| managed.contains(&(&it.gvk.group, &it.gvk.kind, &it.namespace, &it.name));
        let memory = LiveMemory::default();
        let live = self
            .cluster
            .live_objects(self.application(), targets.iter().map(|(target, _)| *target), &is_managed, &defined, &memory)
            .await?;

        let hooks_of_helm = match take_over {
            true => self.operation.records.hooks_of_helm(self.application()).await?,
            false => BTreeSet::new(),
        };
        let unowned = self.operation.policy.unowned_objects;
        let mut foreign: Vec<Foreign> = Vec::new();
        for (target, own) in targets {
            let Some(object) = live.get(target).filter(|_| !left_alone.contains(target)) else { continue };
            // Helm's marks are taken for ours where the operator has asked for that.
            let is_marked = || helm_marks(object).is_some_and(|marks| marks.are_of(self.application()));
            let of_helm = take_over && (hooks_of_helm.contains(&hook_identity(target)) || is_marked());
            let is_object = || plan.objects().any(|it| it.target == *target);
            let takes_back = take_over && is_object();
            let owner = match own {
                true if unowned.imports(self.application(), target, object) && is_object() => None,
                true if takes_back => owner_by_label(self.application(), target, object, of_helm || is_managed(target)),
                true => foreign_owner(self.application(), target, object, of_helm || is_managed(target)),
                false => claimed_by(self.application(), target, object),
            };
            if let Some(owner) = owner
                && !foreign.iter().any(|it| it.target == *target)
            {
                foreign.push(Foreign { target: target.clone(), owner });
            }
        }
        if foreign.is_empty() { Ok(live) } else { Err(ReleaseError::NotOurs { objects: foreign }) }
    }
}
