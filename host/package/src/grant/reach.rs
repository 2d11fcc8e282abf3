//! How far the permissions of a grant reach: verbs, kinds, names and namespaces.

use std::fmt;

use serde_json::Value;

use super::needs::Requester;
use super::object::is_in_other_namespace;
use super::{Decision, Grant, Permission, Scope, Verb, deny, has_host_label, kinds, matches_glob};
use crate::identity::{ApplicationId, Gvk, ObjectRef, dns_label};
use crate::reason::Code;

/// Where objects are.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Place<'a> {
    Cluster,
    Namespace(&'a str),
    AllNamespaces,
}

impl<'a> Place<'a> {
    fn of(namespace: &'a str) -> Self {
        if namespace.is_empty() { Self::Cluster } else { Self::Namespace(namespace) }
    }

    /// An empty namespace means all of them.
    pub(super) fn of_request(gvk: &Gvk, scope: Scope, namespace: &'a str) -> Self {
        match namespace {
            _ if scope == Scope::Cluster || kinds::is_cluster_scoped(gvk) => Self::Cluster,
            "" => Self::AllNamespaces,
            named => Self::Namespace(named),
        }
    }
}

/// What one permission has to cover as a whole.
#[derive(Debug, Clone, Copy)]
pub(super) struct Wanted<'a> {
    pub(super) application: &'a ApplicationId,
    pub(super) verb: Verb,
    pub(super) gvk: &'a Gvk,
    /// Nothing for all names.
    pub(super) name: Option<&'a str>,
    pub(super) place: Place<'a>,
}

impl<'a> Wanted<'a> {
    pub(super) fn apply(application: &'a ApplicationId, target: &'a ObjectRef) -> Self {
        let ObjectRef { gvk, namespace, name } = target;
        Self { application, verb: Verb::Apply, gvk, name: Some(name), place: Place::of(namespace) }
    }

    pub(super) fn is_in(&self, grant: &Grant) -> bool {
        grant
            .permissions
            .iter()
            .any(|line| self.has_kind(line) && self.has_place(grant, line) && self.has_name(grant, line))
    }

    pub(super) fn has_kind(&self, line: &Permission) -> bool {
        let reads_crds = self.verb == Verb::Watch && self.gvk.group == kinds::CRD_GROUP;
        let wildcard = !kinds::must_be_named(self.gvk) && !reads_crds && !self.reads_other_settings();
        let listed =
            |list: &[String], value: &str| list.iter().any(|entry| (wildcard && entry == "*") || entry == value);
        line.verbs.contains(&self.verb)
            && listed(&line.api_groups, &self.gvk.group)
            && listed(&line.kinds, &self.gvk.kind)
    }

    fn has_place(&self, grant: &Grant, line: &Permission) -> bool {
        let mut patterns = line.namespaces.iter().flatten();
        match self.place {
            Place::Cluster => line.cluster,
            Place::AllNamespaces if self.application.is_module() => patterns.any(|it| it == "*"),
            Place::AllNamespaces => self.verb == Verb::Watch && self.name.is_none() && lists_all_namespaces(line),
            // Apart from that list, no wildcard takes an application out of its namespace.
            Place::Namespace(name) if !self.application.may_enter(name) => {
                dns_label("namespace", name).is_ok() && patterns.any(|it| it == name)
            }
            Place::Namespace(name) if line.namespaces.is_none() => name == self.application.namespace(),
            // A Pod there could run as the operator, and its Secrets are there.
            Place::Namespace(name) if grant.operator_namespace.as_deref() == Some(name) => {
                patterns.any(|it| it == name)
            }
            Place::Namespace(name) => patterns.any(|it| matches_glob(it, name)),
        }
    }

    fn has_name(&self, grant: &Grant, line: &Permission) -> bool {
        let mut patterns = line.names.iter().flatten();
        match self.name {
            Some(name) if self.needs_exact_name(grant) => patterns.any(|it| it == name),
            _ if line.names.is_none() => true,
            Some(name) => patterns.any(|it| matches_glob(it, name)),
            // A watch of all names needs a permission for all names.
            None => patterns.any(|it| it == "*"),
        }
    }

    fn needs_exact_name(&self, grant: &Grant) -> bool {
        self.is_host_namespace(grant) || self.reads_other_settings()
    }

    /// Whether it reads the ModuleConfig of another module. Settings can hold credentials, so no wildcard covers that.
    fn reads_other_settings(&self) -> bool {
        self.verb == Verb::Watch
            && kinds::is_module_config(self.gvk)
            && self.name.is_some_and(|name| name != self.application.name())
    }

    /// Whether it is a Namespace with which the operator, or the records of all modules, would go.
    fn is_host_namespace(&self, grant: &Grant) -> bool {
        self.application.is_module()
            && self.gvk.group.is_empty()
            && self.gvk.kind == "Namespace"
            && self.name.is_some()
            && [Some(self.application.namespace()), grant.operator_namespace.as_deref()].contains(&self.name)
    }

    /// The permission that covers it, for all names where a wildcard counts.
    pub(super) fn permission(&self, grant: &Grant) -> Permission {
        let namespace = match self.place {
            Place::Namespace(other) if other != self.application.namespace() => Some(other),
            Place::AllNamespaces => Some("*"),
            Place::Namespace(_) | Place::Cluster => None,
        };
        Permission {
            api_groups: vec![self.gvk.group.clone()],
            kinds: vec![self.gvk.kind.clone()],
            verbs: vec![self.verb],
            names: self.name.filter(|_| self.needs_exact_name(grant)).map(|it| vec![it.to_owned()]),
            namespaces: namespace.map(|it| vec![it.to_owned()]),
            cluster: self.place == Place::Cluster
                || (self.place == Place::AllNamespaces && !self.application.is_module()),
        }
    }

    /// The denial, with the permission that is missing.
    pub(super) fn not_granted(&self, grant: &Grant, what: &impl fmt::Display) -> Decision {
        let hint = Requester::Package.remedy(&[self.permission(grant)]);
        deny(Code::NotGranted.as_str(), what, format!("{self} is not granted"), hint)
    }
}

/// Whether a permission lets the templates of an application list objects across all namespaces.
pub(super) fn lists_all_namespaces(line: &Permission) -> bool {
    line.cluster && line.verbs.contains(&Verb::Watch) && line.namespaces.iter().flatten().any(|it| it == "*")
}

impl fmt::Display for Wanted<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "'{}' on {} {:?}", self.verb.as_str(), self.gvk.kind, self.name.unwrap_or("*"))?;
        match self.place {
            Place::Namespace(other) if other != self.application.namespace() => write!(f, " in namespace '{other}'"),
            Place::AllNamespaces => f.write_str(" in all namespaces"),
            Place::Namespace(_) | Place::Cluster => Ok(()),
        }
    }
}

/// May a package see this object, which a watch or a read that [`super::allows`] let through has brought? None sees a release
/// record or a Secret of the host, and a module nothing that only a wildcard would give it of the host's namespaces.
#[must_use]
pub fn sees(application: &ApplicationId, grant: &Grant, gvk: &Gvk, object: &Value) -> bool {
    let metadata = &object["metadata"];
    let name = metadata["name"].as_str().unwrap_or_default();
    if crate::identity::is_release_record(gvk, name, object) || (gvk.is_core("Secret") && has_host_label(object)) {
        return false;
    }
    if !application.is_module() && !is_in_other_namespace(application, object) {
        return true;
    }
    let place = Place::of(metadata["namespace"].as_str().unwrap_or_default());
    let wanted = Wanted { application, verb: Verb::Watch, gvk, name: Some(name), place };
    let whole_list = Wanted { name: None, place: Place::AllNamespaces, ..wanted };
    wanted.is_in(grant) || (!application.is_module() && whole_list.is_in(grant))
}
