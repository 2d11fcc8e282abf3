//! What the webhooks of a module may intercept and change.
//!
//! A webhook is narrowed to its grant twice. The API server gets a condition, so that it does not even call for other
//! requests: a webhook that is down blocks all that it is called for. And the host asks again before each run, because the
//! configuration in the cluster may be of an earlier grant.

use std::collections::BTreeMap;

use serde_json::Value;

use super::object::{HOST_LABEL, RECORD_PREFIX, is_host_mark, passes_for_record, records_named_in};
use super::reach::{Place, Wanted};
use super::{Denial, Grant, Scope, Verb, deny, has_host_label, kinds, matches_glob};
use crate::hook::webhook::WebhookKind;
use crate::identity::{ApplicationId, Gvk, ObjectRef};
use crate::reason::Code;

/// The name of the object in CEL. The deletion of a collection has none in its request.
const NAME: &str = "(has(request.name) ? request.name : oldObject != null ? string(oldObject.metadata.name) : '')";

/// The requests for one resource that a webhook gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Interception {
    group: String,
    plural: String,
    operator_namespace: Option<String>,
    /// Patterns for the names of the host's objects.
    spared_names: Vec<String>,
    /// The operator's roles and Secrets are known by their label. Only the stored one counts, or anybody could slip past.
    spares_labelled: bool,
    lines: Vec<Line>,
}

/// The patterns of one permission; absent for any.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Line {
    namespaces: Option<Vec<String>>,
    names: Option<Vec<String>>,
}

impl Interception {
    /// What a grant lets a webhook of this kind have of a resource.
    ///
    /// # Errors
    /// If the kind is the host's, or no permission names it.
    pub fn of(
        module: &ApplicationId,
        grant: &Grant,
        kind: WebhookKind,
        gvk: &Gvk,
        plural: &str,
        scope: Scope,
    ) -> Result<Self, Denial> {
        let what = format!("interception of {plural}");
        if let Some(why) = kinds::forbidden(module, gvk) {
            deny(Code::HostObject.as_str(), &what, why, "remove the resource from the rules").into_result()?;
        }
        let verb = if kind == WebhookKind::Mutating { Verb::Mutate } else { Verb::Validate };
        let namespaced = scope == Scope::Namespaced;
        let place = if namespaced { Place::AllNamespaces } else { Place::Cluster };
        let wanted = Wanted { application: module, verb, gvk, name: None, place };
        let own = || vec![module.namespace().to_owned()];
        let lines = grant.permissions.iter().filter(|line| wanted.has_kind(line) && (namespaced || line.cluster));
        let lines = Vec::from_iter(lines.map(|line| Line {
            namespaces: namespaced.then(|| line.namespaces.clone().unwrap_or_else(own)),
            names: line.names.clone(),
        }));
        if lines.is_empty() {
            wanted.not_granted(grant, &what).into_result()?;
        }
        let spared_names = match (gvk.group.as_str(), gvk.kind.as_str()) {
            ("", "Secret" | "ConfigMap") => vec![format!("{RECORD_PREFIX}*")],
            ("", "Namespace") => own().into_iter().chain(grant.operator_namespace.clone()).collect(),
            _ => Vec::new(),
        };
        Ok(Self {
            group: gvk.group.clone(),
            plural: plural.to_owned(),
            operator_namespace: grant.operator_namespace.clone(),
            spared_names,
            spares_labelled: gvk.group == "rbac.authorization.k8s.io" || (gvk.group.is_empty() && gvk.kind == "Secret"),
            lines,
        })
    }

    /// Whether the hook gets this AdmissionRequest for the resource.
    #[must_use]
    pub fn covers(&self, request: &Value) -> bool {
        let old = &request["oldObject"];
        let name = request["name"].as_str().or(old["metadata"]["name"].as_str()).unwrap_or_default();
        let namespace = request["namespace"].as_str().unwrap_or_default();
        let any = |patterns: &[String], text| patterns.iter().any(|pattern| matches_glob(pattern, text));
        let spared = self.operator_namespace.as_deref() == Some(namespace)
            || any(&self.spared_names, name)
            || (self.spares_labelled && has_host_label(old));
        !spared
            && self.lines.iter().any(|Line { namespaces, names }| {
                namespaces.as_ref().is_none_or(|it| any(it, namespace)) && names.as_ref().is_none_or(|it| any(it, name))
            })
    }

    /// The same in CEL. The operator's namespace is left to a selector. What is spared comes before the patterns, whose cost
    /// a package has a say in.
    pub(crate) fn condition(&self) -> String {
        let Self { group, plural, .. } = self;
        let mut terms = vec![format!("request.resource.group == {group:?} && request.resource.resource == {plural:?}")];
        if !self.spared_names.is_empty() {
            terms.push(format!("!{}", matches(NAME, &self.spared_names)));
        }
        if self.spares_labelled {
            let ((key, value), labels) = (HOST_LABEL, "oldObject.metadata.labels");
            terms.push(format!(
                "!(oldObject != null && has({labels}) && '{key}' in {labels} && {labels}['{key}'] == '{value}')"
            ));
        }
        let lines = self.lines.iter().map(|Line { namespaces, names }| {
            let both = [("request.namespace", namespaces), (NAME, names)];
            both.map(|(text, patterns)| patterns.as_ref().map_or("true".to_owned(), |it| matches(text, it)))
                .join(" && ")
        });
        terms.push(format!("({})", Vec::from_iter(lines).join(" || ")));
        terms.join(" && ")
    }
}

/// CEL for whether a text matches one of these patterns.
fn matches(text: &str, patterns: &[String]) -> String {
    if patterns.is_empty() {
        return "false".to_owned();
    }
    let escaped = |letter: char| match letter {
        '*' => ".*".to_owned(),
        '.' => "[.]".to_owned(),
        _ if letter.is_ascii_alphanumeric() || matches!(letter, '-' | '_' | ':') => letter.to_string(),
        _ => format!(r"\\x{{{:x}}}", u32::from(letter)),
    };
    let patterns = Vec::from_iter(patterns.iter().map(|it| it.chars().map(escaped).collect::<String>()));
    format!("{text}.matches('^({})$')", patterns.join("|"))
}

/// The part of an object that a webhook changed although none may: what it is, and the marks by which the host knows whose
/// it is.
pub(crate) fn tampered(before: &Value, after: &Value) -> Option<String> {
    // The type of a Secret can ask for the token of a ServiceAccount.
    let secret_type = (before["kind"] == "Secret").then_some("/type");
    let mut fixed = ["/kind", "/metadata/name", "/metadata/generateName", "/metadata/namespace", "/metadata/uid"]
        .into_iter()
        .chain(secret_type);
    if let Some(pointer) = fixed.find(|pointer| before.pointer(pointer) != after.pointer(pointer)) {
        return Some(pointer.to_owned());
    }
    if !records_named_in(&after["spec"]).is_subset(&records_named_in(&before["spec"])) {
        return Some("a reference to a release record".to_owned());
    }
    let gvk = Gvk::parse("v1", before["kind"].as_str().unwrap_or_default());
    let unnamed = gvk.map(|gvk| ObjectRef { gvk, namespace: String::new(), name: String::new() });
    let passes_for = |object| (has_host_label(object), unnamed.as_ref().is_ok_and(|it| passes_for_record(it, object)));
    if passes_for(before) != passes_for(after) {
        return Some("the host's labels".to_owned());
    }
    let field = ["labels", "annotations", "finalizers"].into_iter().find(|it| marks(before, it) != marks(after, it))?;
    Some(format!("the host's {field}"))
}

fn marks<'a>(object: &'a Value, field: &str) -> BTreeMap<&'a str, &'a Value> {
    let field = &object["metadata"][field];
    let members = field.as_object().into_iter().flatten().map(|(key, value)| (key.as_str(), value));
    let items = field.as_array().into_iter().flatten().filter_map(|item| Some((item.as_str()?, item)));
    members.chain(items).filter(|(key, _)| is_host_mark(key)).collect()
}
