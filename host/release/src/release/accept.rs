//! Which rendered objects a release may have, and what becomes of each.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use super::helm::{HookMark, hook_mark, sort_hooks};
use super::nulls::{drop_nulls, fill_empty_values};
use super::order::install_rank;
use super::spec::{CRD_POLICY_ANNOTATION, CrdPolicy, PlanOptions};
use super::{
    APPLICATION_ANNOTATION, CREATOR_ANNOTATION, HERITAGE, HERITAGE_LABEL, HelmHook, HookEvent, MAINTENANCE_LABEL,
    MODULE_LABEL, OBJECTS_MAX, PlanInput, Problem, Refused, ReleaseObject, Rendered,
};
use barbless_package::grant::{
    INSTANCE_LABEL, PACKAGE_LABEL, Scope, has_host_label, is_host_kind, is_host_plural, passes_for_record,
};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef, dns_label};
use barbless_package::manifest::directives::{Directives, Ownership, Phase};
use barbless_package::manifest::lifecycle::HOOK_ANNOTATION;
use barbless_package::reason::Code;

/// Rendered objects, sorted by what becomes of them.
pub(super) struct Accepted {
    /// The objects of `crds/`: first the CRDs, then the others in order of installation.
    pub(super) definitions: Vec<ReleaseObject>,
    /// What belongs to the release.
    pub(super) objects: Vec<(ReleaseObject, Directives)>,
    /// Hooks by event, in order.
    pub(super) hooks: BTreeMap<HookEvent, Vec<HelmHook>>,
    /// Group and kind of what the release defines.
    pub(super) defined: BTreeSet<(String, String)>,
    /// What a reader should know.
    pub(super) notes: Vec<String>,
}

/// Sorts rendered objects, or says everything that is wrong with them.
pub(super) fn accept(
    input: &mut PlanInput<'_>,
    options: PlanOptions,
    scope_of: &dyn Fn(&Gvk) -> Option<Scope>,
    outside_allowed: &dyn Fn(&ObjectRef) -> bool,
) -> Result<Accepted, Refused> {
    let mut problems = Vec::new();
    let rendered = expand_lists(std::mem::take(&mut input.rendered), &mut problems);
    let definitions = expand_lists(std::mem::take(&mut input.definitions), &mut problems);
    if rendered.len() + definitions.len() > OBJECTS_MAX {
        problems.push(Problem {
            reason: Code::TooManyObjects.as_str().to_owned(),
            source_file: "templates".to_owned(),
            what: format!("{} objects", rendered.len() + definitions.len()),
            why: format!("a release may have at most {OBJECTS_MAX}"),
            hint: "split the package".to_owned(),
        });
        return Err(Refused { problems });
    }
    let defined = defined_kinds(rendered.iter().chain(&definitions));
    let mut judge = Judge {
        input,
        options,
        scope_of,
        outside_allowed,
        defined: &defined,
        in_crds: BTreeMap::new(),
        notes: Vec::new(),
    };
    let mut accepted = Accepted {
        definitions: Vec::new(),
        objects: Vec::new(),
        hooks: BTreeMap::new(),
        defined: defined.keys().cloned().collect(),
        notes: Vec::new(),
    };
    for one in definitions {
        match judge.definition(one) {
            Ok(object) => accepted.definitions.push(object),
            Err(problem) => problems.push(problem),
        }
    }
    judge.in_crds = accepted.definitions.iter().map(|it| (key_of(&it.target), it.source.clone())).collect();
    let mut hooks = Vec::new();
    for one in rendered {
        match judge.rendered(one, &mut problems) {
            Some(Judged::Object(object, directives)) => accepted.objects.push((object, directives)),
            Some(Judged::Hook(hook, directives)) => {
                hooks.push(hook.clone());
                // It may be both: deployed before an installation and with the objects of an upgrade.
                if directives.deploy_on.iter().any(|(_, phase)| *phase == Phase::Main) {
                    let HelmHook { target, object, source, .. } = hook;
                    accepted.objects.push((ReleaseObject { target, object, source }, directives));
                }
            }
            Some(Judged::LeftOut(note)) => accepted.notes.push(note),
            None => {}
        }
    }
    accepted.notes.append(&mut judge.notes);
    if !problems.is_empty() {
        return Err(Refused { problems });
    }
    let notes = &mut accepted.notes;
    keep_last(&mut accepted.definitions, notes, |it| (&it.target, &it.source, ()));
    accepted.definitions.sort_by_key(|it| (!it.target.gvk.is_definition(), install_rank(&it.target.gvk.kind)));
    keep_last(&mut accepted.objects, notes, |(it, _)| (&it.target, &it.source, ()));
    keep_last(&mut hooks, notes, |it| (&it.target, &it.source, (it.events.clone(), it.weight)));
    for hook in hooks {
        for event in &hook.events {
            accepted.hooks.entry(*event).or_default().push(hook.clone());
        }
    }
    accepted.hooks.values_mut().for_each(|list| sort_hooks(list));
    Ok(accepted)
}

/// Keeps the last copy of each object, as Helm does by applying all of them in order. `identify` gives the object, its file,
/// and whatever else must be equal in a copy.
fn keep_last<T, K: Ord>(
    items: &mut Vec<T>,
    notes: &mut Vec<String>,
    identify: impl Fn(&T) -> (&ObjectRef, &String, K),
) {
    let mut seen = BTreeMap::new();
    items.reverse();
    items.retain(|item| {
        let (target, source, rest) = identify(item);
        let key = (key_of(target), rest);
        if let Some(later) = seen.get(&key) {
            notes.push(format!("{target} in {source} is ignored: it is defined again in {later}"));
            return false;
        }
        seen.insert(key, source.clone());
        true
    });
    items.reverse();
}

enum Judged {
    Object(ReleaseObject, Directives),
    Hook(HelmHook, Directives),
    LeftOut(String),
}

/// When a rendered object is applied.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Usage {
    /// With the objects of the release, or from `crds/`. Its kind must be known beforehand.
    Object,
    /// Only as a Helm hook. An earlier step may install the CRD of its kind.
    Hook,
    /// Never: it is a test, or a hook of an unknown event.
    Unused,
}

impl Usage {
    fn of(object: &Value) -> Self {
        let directives = Directives::of(object);
        match hook_mark(object, &directives) {
            _ if directives.deploy_on.iter().any(|(_, phase)| *phase == Phase::Main) => Self::Object,
            HookMark::None => Self::Object,
            HookMark::Hook { events, .. } if events.iter().any(|it| *it != HookEvent::Test) => Self::Hook,
            HookMark::Hook { .. } | HookMark::Unknown(_) => Self::Unused,
        }
    }
}

/// The likely scope of a kind that is not served yet, by naming convention: `ClusterIssuer`, `GatewayClass`. The
/// executor checks it before it writes.
#[must_use]
pub fn assumed_scope(gvk: &Gvk) -> Scope {
    let has_prefix = gvk.kind.strip_prefix("Cluster").is_some_and(|rest| !rest.is_empty());
    if has_prefix || gvk.kind.ends_with("Class") { Scope::Cluster } else { Scope::Namespaced }
}

struct Judge<'a> {
    input: &'a PlanInput<'a>,
    options: PlanOptions,
    scope_of: &'a dyn Fn(&Gvk) -> Option<Scope>,
    outside_allowed: &'a dyn Fn(&ObjectRef) -> bool,
    defined: &'a BTreeMap<(String, String), Scope>,
    /// The file of each object in `crds/`.
    in_crds: BTreeMap<(String, String, String, String), String>,
    notes: Vec<String>,
}

impl Judge<'_> {
    fn resolve_nulls(&self, object: &mut Value) {
        if !self.options.drops_empty_values {
            fill_empty_values(object);
        }
        drop_nulls(object);
    }

    /// An object of `crds/`: it is not the release's and never goes. Applications share theirs; that of a module is marked as
    /// its own. Anything but a CRD is only created, because an existing one may belong to anybody.
    fn definition(&self, Rendered { mut object, source }: Rendered) -> Result<ReleaseObject, Problem> {
        self.resolve_nulls(&mut object);
        let target = self.target(&mut object, &source, Usage::Object)?;
        let policy = if target.gvk.is_definition() { self.options.crds } else { Some(CrdPolicy::Create) };
        let placed = place(&mut object, &target).and_then(|()| {
            if let Some(policy) = policy {
                let annotations = text_map(metadata_of(&mut object)?, "annotations")?;
                annotations.insert(CRD_POLICY_ANNOTATION.to_owned(), serde_json::json!(policy));
            }
            match self.input.application.is_module() {
                true => stamp(&mut object, &target, self.input, self.options, false),
                false => Ok(()),
            }
        });
        placed.map_err(|why| Problem {
            reason: Code::BadManifest.as_str().to_owned(),
            source_file: source.clone(),
            what: target.to_string(),
            why,
            hint: "labels and annotations are maps of strings".to_owned(),
        })?;
        Ok(ReleaseObject { target, object, source })
    }

    /// An object of a template; nothing if it has problems, which are then told. One that is never applied is left out instead.
    fn rendered(&mut self, mut rendered: Rendered, problems: &mut Vec<Problem>) -> Option<Judged> {
        self.resolve_nulls(&mut rendered.object);
        let (usage, mut found) = (Usage::of(&rendered.object), Vec::new());
        let judged = self.object(rendered, usage, &mut found);
        if let Some(Problem { source_file, what, why, .. }) = found.first().filter(|_| usage == Usage::Unused) {
            return Some(Judged::LeftOut(format!("{what} in {source_file} is skipped: {why}")));
        }
        problems.append(&mut found);
        judged
    }

    fn object(
        &mut self,
        Rendered { mut object, source }: Rendered,
        usage: Usage,
        problems: &mut Vec<Problem>,
    ) -> Option<Judged> {
        let target = match self.target(&mut object, &source, usage) {
            Ok(target) => target,
            Err(problem) => {
                problems.push(problem);
                return None;
            }
        };
        let problem = |why: String, hint: &str| Problem {
            reason: Code::BadManifest.as_str().to_owned(),
            source_file: source.clone(),
            what: target.to_string(),
            why,
            hint: hint.to_owned(),
        };
        let directives = match super::volumes::read_directives(&object) {
            Ok(directives) => directives,
            Err(bad) => {
                let told =
                    bad.into_iter().map(|bad| problem(format!("annotation {}: {}", bad.name, bad.why), &bad.hint));
                problems.extend(told);
                return None;
            }
        };
        let mark = hook_mark(&object, &directives);
        // Helm does not mark hooks either; here they are, so that nothing of a package is without an owner.
        let placed = place(&mut object, &target).and_then(|()| match directives.ownership {
            Ownership::Release => stamp(&mut object, &target, self.input, self.options, self.input.maintenance),
            Ownership::Anyone => Ok(()),
        });
        if let Err(why) = placed {
            problems.push(problem(why, "labels and annotations are maps of strings"));
            return None;
        }
        match mark {
            HookMark::None => Some(Judged::Object(ReleaseObject { target, object, source }, directives)),
            HookMark::Unknown(word) => Some(Judged::LeftOut(format!(
                "{target} in {source} is skipped: {word:?} is not an event of {HOOK_ANNOTATION}"
            ))),
            HookMark::Hook { events, weight, delete_policies, unknown } => {
                let told = unknown
                    .iter()
                    .map(|word| format!("{target} in {source}: delete policy {word:?} is not known and has no effect"));
                self.notes.extend(told);
                let hook = HelmHook { target, object, source, events, weight, delete_policies };
                Some(Judged::Hook(hook, directives))
            }
        }
    }

    /// The reference of an object, if the release may have it. Sets the namespace of the reference.
    fn target(&self, object: &mut Value, source: &str, usage: Usage) -> Result<ObjectRef, Problem> {
        let problem = |reason: &str, what: String, why: String, hint: &str| Problem {
            reason: reason.to_owned(),
            source_file: source.to_owned(),
            what,
            why,
            hint: hint.to_owned(),
        };
        let mut target = ObjectRef::of(object).map_err(|bad| {
            let hint = "every object needs apiVersion, kind and metadata.name";
            problem(Code::BadManifest.as_str(), describe(object), bad.to_string(), hint)
        })?;
        if let Some(why) = bad_object_name(&target) {
            let hint = "use a name that the API server accepts, such as 'web-2' or 'web.config'";
            return Err(problem(Code::BadManifest.as_str(), target.to_string(), why.to_owned(), hint));
        }
        let application = self.input.application;
        if let Some(owner) = object.pointer("/metadata/labels").and_then(|labels| labels.get(INSTANCE_LABEL)?.as_str())
            && let Some(module) = owner.strip_prefix(ApplicationId::MODULE_PREFIX)
            && owner != application.label()
        {
            let why = format!("its label {INSTANCE_LABEL} is that of module '{module}'");
            return Err(problem(Code::ForeignObject.as_str(), target.to_string(), why, "remove the label"));
        }
        if let Some(why) = belongs_to_host(application, &target, object) {
            let hint = "remove the object from the templates";
            return Err(problem(Code::HostObject.as_str(), target.to_string(), why.to_owned(), hint));
        }
        let kind = (target.gvk.group.clone(), target.gvk.kind.clone());
        // The cluster first: a definition that calls Namespace a namespaced kind must not get it past the grant.
        let known = (self.scope_of)(&target.gvk).or_else(|| self.defined.get(&kind).copied());
        let is_allowed = |target: &ObjectRef| usage == Usage::Unused || (self.outside_allowed)(target);
        let Some(scope) = known.or_else(|| (usage != Usage::Object).then(|| assumed_scope(&target.gvk))) else {
            let why = format!("the cluster does not serve {}", target.gvk);
            let hint = "install the CRD first, or add it to the package";
            return Err(problem(Code::KindNotServed.as_str(), target.to_string(), why, hint));
        };
        match scope {
            Scope::Namespaced => {
                if target.namespace.is_empty() {
                    application.namespace().clone_into(&mut target.namespace);
                } else if dns_label("namespace", &target.namespace).is_err() {
                    let why = "metadata.namespace is not a valid namespace name".to_owned();
                    return Err(problem(
                        Code::BadManifest.as_str(),
                        target.to_string(),
                        why,
                        "use at most 63 lower-case letters, digits and '-'",
                    ));
                } else if !application.may_enter(&target.namespace) && !is_allowed(&target) {
                    let own = application.namespace();
                    let why = format!("an application may only have objects in its namespace '{own}'");
                    return Err(problem(
                        Code::ForeignNamespace.as_str(),
                        target.to_string(),
                        why,
                        "omit metadata.namespace",
                    ));
                }
            }
            Scope::Cluster => {
                // Charts often write the namespace everywhere; the API server would refuse it here.
                target.namespace.clear();
                if !is_allowed(&target) {
                    let kind = &target.gvk.kind;
                    let hint = format!("grant the package '{kind}' cluster-wide, or remove the object");
                    let why = "the kind is cluster-scoped".to_owned();
                    return Err(problem(Code::ClusterScopeNotGranted.as_str(), target.to_string(), why, &hint));
                }
            }
        }
        if let Some(first) = self.in_crds.get(&key_of(&target)) {
            let why = format!("the object is also in {first}");
            let hint = "keep the object either in crds/ or in templates/";
            return Err(problem(Code::DuplicateObject.as_str(), target.to_string(), why, hint));
        }
        Ok(target)
    }
}

/// API group of the host's own kinds.
const HOST_GROUP: &str = "deckhouse.io";

/// The version does not tell objects apart: the API server has one object under all its versions.
fn key_of(target: &ObjectRef) -> (String, String, String, String) {
    let ObjectRef { gvk, namespace, name } = target;
    (gvk.group.clone(), gvk.kind.clone(), namespace.clone(), name.clone())
}

/// Says what an object is that may have no name.
fn describe(object: &Value) -> String {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str).filter(|text| !text.is_empty());
    match (text("/kind"), text("/metadata/name")) {
        (Some(kind), Some(name)) => format!("{kind} {name}"),
        (Some(kind), None) => format!("{kind} without a name"),
        (None, Some(name)) => format!("object {name} without a kind"),
        (None, None) => "object without kind and name".to_owned(),
    }
}

/// What an API server refuses in a name, and what would lead a URL astray. Who serves a group decides about its names;
/// those of Kubernetes itself are DNS names, apart from those of roles, which may be anything that fits into a path.
fn bad_object_name(target: &ObjectRef) -> Option<&'static str> {
    let (name, group) = (target.name.as_str(), target.gvk.group.as_str());
    let own = !group.contains('.') || group.ends_with(".k8s.io");
    let free = barbless_package::grant::has_free_names(&target.gvk);
    let edge = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    if name.len() > 253 {
        Some("the name is longer than 253 characters")
    } else if name == "." || name == ".." || name.contains(['/', '%']) || name.chars().any(char::is_control) {
        Some("the name contains invalid characters")
    } else if !own || free {
        None
    } else if !name.chars().all(|c| edge(c) || matches!(c, '-' | '.')) {
        Some("only lower-case letters, digits, '-' and '.' are allowed in the name")
    } else if !name.split('.').all(|part| part.starts_with(edge) && part.ends_with(edge)) {
        Some("each dot-separated part of the name must begin and end with a letter or digit")
    } else {
        None
    }
}

/// What no package may bring, and no release may remove: a forged release record would make the host believe that objects
/// of others are its own to delete, and the host's own kinds decide about packages. Says why.
#[must_use]
pub fn belongs_to_host(application: &ApplicationId, target: &ObjectRef, object: &Value) -> Option<&'static str> {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str);
    let plural = target.name.strip_suffix(".deckhouse.io").filter(|_| target.gvk.group == "apiextensions.k8s.io");
    let defines = plural.is_some_and(|plural| {
        text("/spec/group").is_none_or(|group| group == HOST_GROUP)
            && (is_host_plural(plural) || is_host_kind(application, text("/spec/names/kind").unwrap_or_default()))
    });
    if defines || (target.gvk.group == HOST_GROUP && is_host_kind(application, &target.gvk.kind)) {
        Some("the kind belongs to the host")
    } else if passes_for_record(target, object) {
        Some("release records belong to the host")
    } else if application.is_module() && has_host_label(object) {
        Some("the object belongs to the host")
    } else {
        None
    }
}

impl PlanInput<'_> {
    /// The kinds whose scope [`super::plan`] asks for, those inside of lists included.
    #[must_use]
    pub fn kinds(&self) -> BTreeSet<Gvk> {
        let objects = self.rendered.iter().chain(&self.definitions).flat_map(|it| match &it.object["items"] {
            Value::Array(items) if is_list(&it.object) => items.as_slice(),
            _ => std::slice::from_ref(&it.object),
        });
        objects.filter_map(|object| ObjectRef::of(object).ok()).map(|it| it.gvk).collect()
    }
}

/// A custom resource may be called "AccessList", but then it has a name.
fn is_list(object: &Value) -> bool {
    object["kind"].as_str().is_some_and(|kind| kind.ends_with("List")) && object.pointer("/metadata/name").is_none()
}

/// Puts the items of `List` objects in place of them.
pub(super) fn expand_lists(rendered: Vec<Rendered>, problems: &mut Vec<Problem>) -> Vec<Rendered> {
    let mut expanded = Vec::with_capacity(rendered.len());
    for Rendered { mut object, source } in rendered {
        let is_list = is_list(&object);
        match object.get_mut("items").map(Value::take) {
            Some(Value::Array(items)) if is_list => {
                expanded.extend(items.into_iter().map(|object| Rendered { object, source: source.clone() }));
            }
            // An empty list may be rendered as null.
            None | Some(Value::Null) if object.get("kind").and_then(Value::as_str) == Some("List") => {}
            Some(_) if is_list => problems.push(Problem {
                reason: Code::BadManifest.as_str().to_owned(),
                source_file: source,
                what: describe(&object),
                why: "items is not a list".to_owned(),
                hint: "put the objects into a list".to_owned(),
            }),
            other => {
                if let (Some(items), Some(map)) = (other, object.as_object_mut()) {
                    map.insert("items".to_owned(), items);
                }
                expanded.push(Rendered { object, source });
            }
        }
    }
    expanded
}

/// The kinds that the release defines, by group and kind, and where their objects live.
pub fn defined_kinds<'a>(rendered: impl IntoIterator<Item = &'a Rendered>) -> BTreeMap<(String, String), Scope> {
    let text = |object: &Value, pointer: &str| object.pointer(pointer).and_then(Value::as_str).map(str::to_owned);
    rendered
        .into_iter()
        .filter(|it| ObjectRef::of(&it.object).is_ok_and(|target| target.gvk.is_definition()))
        .filter_map(|it| {
            let scope = match text(&it.object, "/spec/scope")?.as_str() {
                "Cluster" => Scope::Cluster,
                _ => Scope::Namespaced,
            };
            Some(((text(&it.object, "/spec/group")?, text(&it.object, "/spec/names/kind")?), scope))
        })
        .collect()
}

/// The labels or annotations of an object, which must be text.
fn text_map<'a>(metadata: &'a mut Map<String, Value>, field: &str) -> Result<&'a mut Map<String, Value>, String> {
    let entry = metadata.entry(field).or_insert_with(|| Value::Object(Map::new()));
    let Value::Object(map) = entry else { return Err(format!("metadata.{field} is not a map")) };
    if let Some((key, _)) = map.iter().find(|(_, value)| !value.is_string()) {
        return Err(format!("metadata.{field}[{key:?}] is not a string"));
    }
    Ok(map)
}

fn metadata_of(object: &mut Value) -> Result<&mut Map<String, Value>, String> {
    object.get_mut("metadata").and_then(Value::as_object_mut).ok_or_else(|| "metadata is not a map".to_owned())
}

/// Puts the namespace on the object, and takes off what only the API server writes and what says whose it is.
fn place(object: &mut Value, target: &ObjectRef) -> Result<(), String> {
    let metadata = metadata_of(object)?;
    for set_by_server in
        ["managedFields", "resourceVersion", "uid", "creationTimestamp", "deletionTimestamp", "selfLink", "generation"]
    {
        metadata.remove(set_by_server);
    }
    if target.namespace.is_empty() {
        metadata.remove("namespace");
    } else {
        metadata.insert("namespace".to_owned(), target.namespace.clone().into());
    }
    for (field, mark) in [
        ("labels", INSTANCE_LABEL),
        ("annotations", APPLICATION_ANNOTATION),
        ("annotations", CREATOR_ANNOTATION),
        ("annotations", CRD_POLICY_ANNOTATION),
    ] {
        if metadata.contains_key(field) {
            text_map(metadata, field)?.retain(|name, _| name != mark);
        }
    }
    Ok(())
}

/// Puts our labels on the metadata of the object itself, never on templates inside it.
fn stamp(
    object: &mut Value,
    target: &ObjectRef,
    input: &PlanInput<'_>,
    options: PlanOptions,
    maintenance: bool,
) -> Result<(), String> {
    let metadata = metadata_of(object)?;
    if !input.application.may_enter(&target.namespace) {
        let annotations = text_map(metadata, "annotations")?;
        annotations.insert(APPLICATION_ANNOTATION.to_owned(), input.application.to_string().into());
    }
    let labels = text_map(metadata, "labels")?;
    labels.insert(INSTANCE_LABEL.to_owned(), input.application.label().into());
    labels.insert(PACKAGE_LABEL.to_owned(), input.package.into());
    let has_own_heritage = labels.get(HERITAGE_LABEL).is_some_and(Value::is_string);
    if !(has_own_heritage && options.keeps_heritage) || input.application.is_module() {
        labels.insert(HERITAGE_LABEL.to_owned(), HERITAGE.into());
    }
    if input.application.is_module() {
        labels.insert(MODULE_LABEL.to_owned(), input.application.name().into());
    }
    if maintenance {
        labels.insert(MAINTENANCE_LABEL.to_owned(), "".into());
    }
    Ok(())
}
