//! Finds the objects of others that a selector, a claim template or a name reaches. It asks for live objects with a [`Query`].

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::classes::Adopted;
use super::references::{CLAIM, References, v1};
use super::selector::{has_labels, may_select};
use super::{Rule, instance_of, is_own, items, text};
use crate::identity::{ApplicationId, Gvk, ObjectRef};
use crate::json::{Labels, Selector};
use crate::manifest::lifecycle::HOOK_ANNOTATION;

/// Owner references that are followed from one object.
const OWNER_DEPTH_MAX: usize = 8;
const RBAC: &str = "rbac.authorization.k8s.io";

/// A read that the policy needs.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Query {
    /// One object.
    Get(ObjectRef),
    /// The objects of a kind, with their managed fields. An empty namespace stands for the whole cluster.
    List {
        /// The kind.
        gvk: Gvk,
        /// Where to list it.
        namespace: String,
        /// A label selector.
        labels: String,
        /// Whether the metadata of each object is enough.
        metadata_only: bool,
    },
}

/// The result of a [`Query`].
#[derive(Debug, Clone)]
pub enum Answer {
    /// What exists.
    Objects(Vec<Value>),
    /// RBAC denies the read, or the kind is not served.
    Unreadable,
}

/// The names `PREFIX`, an ordinal, `SUFFIX`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ClaimNames {
    pub(super) prefix: String,
    pub(super) suffix: String,
}

impl ClaimNames {
    fn matches(&self, name: &str) -> bool {
        is_numbered(name, &self.prefix, &self.suffix)
    }
}

fn is_numbered(name: &str, prefix: &str, suffix: &str) -> bool {
    let ordinal = name.strip_prefix(prefix).and_then(|rest| rest.strip_suffix(suffix));
    ordinal.is_some_and(|it| !it.is_empty() && it.bytes().all(|byte| byte.is_ascii_digit()))
}

/// A reference that is a violation only if it reaches an existing object of somebody else.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Search {
    Adopts(Adopted, Selector),
    Selects(Selector),
    /// The PVCs of a StatefulSet. `labels` are on those that it creates.
    Claims {
        names: ClaimNames,
        labels: Labels,
        is_deleted: bool,
    },
    Named(ObjectRef),
    /// The RBAC bindings that give their roles to a new ServiceAccount.
    Bindings,
}

impl Search {
    /// Its name in stored exemptions. Never change these strings.
    pub(super) fn key(&self, source: &ObjectRef) -> String {
        let what = match self {
            Self::Adopts(_, selector) => format!("adopts {selector}"),
            Self::Selects(selector) => format!("selects {selector}"),
            Self::Claims { names, is_deleted, .. } => {
                format!("{} {}*{}", if *is_deleted { "deletes" } else { "claims" }, names.prefix, names.suffix)
            }
            Self::Named(target) => format!("names {}/{}", target.gvk.kind, target.name),
            Self::Bindings => format!("bindings of {}", source.name),
        };
        format!("reach:{}/{}:{what}", source.gvk.kind, source.namespace)
    }

    fn kind(&self) -> Gvk {
        match self {
            Self::Adopts(Adopted::ReplicaSets, _) => v1("apps", "ReplicaSet"),
            Self::Adopts(..) | Self::Selects(_) => v1("", "Pod"),
            Self::Claims { .. } => v1("", CLAIM),
            Self::Named(target) => target.gvk.clone(),
            Self::Bindings => v1(RBAC, "RoleBinding"),
        }
    }

    fn selector(&self) -> Option<&Selector> {
        match self {
            Self::Adopts(_, selector) | Self::Selects(selector) => Some(selector),
            Self::Claims { .. } | Self::Named(_) | Self::Bindings => None,
        }
    }

    fn reaches(&self, source: &ObjectRef, object: &Value) -> bool {
        let name = text(&object["metadata"]["name"]);
        match self {
            Self::Adopts(adopted, selector) => {
                may_select(selector, object)
                    && !items(&object["metadata"]["ownerReferences"]).any(|it| it["controller"] == true)
                    && (*adopted != Adopted::NumberedPods || is_numbered(name, &format!("{}-", source.name), ""))
            }
            Self::Selects(selector) => may_select(selector, object),
            Self::Claims { names, .. } => names.matches(name),
            Self::Named(_) => true,
            Self::Bindings => items(&object["subjects"]).any(|it| is_account(it, object, source)),
        }
    }
}

/// Whether a subject of a binding names this ServiceAccount.
fn is_account(subject: &Value, binding: &Value, ObjectRef { namespace, name, .. }: &ObjectRef) -> bool {
    let named_namespace = subject["namespace"].as_str().filter(|it| !it.is_empty());
    let named_namespace = named_namespace.unwrap_or_else(|| text(&binding["metadata"]["namespace"]));
    match text(&subject["kind"]) {
        "ServiceAccount" => subject["name"] == *name && named_namespace == namespace,
        "User" => subject["name"] == format!("system:serviceaccount:{namespace}:{name}"),
        _ => false,
    }
}

/// Objects by group, kind, namespace and name: a reference may name another version.
#[derive(Debug, Default)]
pub(super) struct ObjectSet(BTreeSet<[String; 4]>);

impl ObjectSet {
    fn entry(ObjectRef { gvk, namespace, name }: &ObjectRef) -> [String; 4] {
        [&gvk.group, &gvk.kind, namespace, name].map(String::clone)
    }

    pub(super) fn contains(&self, target: &ObjectRef) -> bool {
        self.0.contains(&Self::entry(target))
    }
}

impl<'a> FromIterator<&'a ObjectRef> for ObjectSet {
    fn from_iter<I: IntoIterator<Item = &'a ObjectRef>>(targets: I) -> Self {
        Self(targets.into_iter().map(Self::entry).collect())
    }
}

/// Runs searches on the answers so far. Its results count only if no query is [`missing`](Self::missing).
pub(super) struct Searcher<'a> {
    application: &'a ApplicationId,
    /// The objects that are written. The write fails if one of them belongs to somebody else.
    written: &'a ObjectSet,
    answers: &'a BTreeMap<Query, Answer>,
    /// The labels that all selectors for a kind and namespace require, so that one list serves them all.
    common_labels: BTreeMap<(Gvk, &'a str), Labels>,
    pub(super) missing: BTreeSet<Query>,
}

impl<'a> Searcher<'a> {
    pub(super) fn new(
        application: &'a ApplicationId,
        written: &'a ObjectSet,
        answers: &'a BTreeMap<Query, Answer>,
        searches: &[(&'a Search, &'a ObjectRef)],
    ) -> Self {
        let mut common_labels: BTreeMap<_, Labels> = BTreeMap::new();
        for &(search, source) in searches {
            let Some(Selector { labels, .. }) = search.selector() else { continue };
            let common =
                common_labels.entry((search.kind(), source.namespace.as_str())).or_insert_with(|| labels.clone());
            common.retain(|key, value| labels.get(key) == Some(value) && is_label(key, value));
        }
        Self { application, written, answers, common_labels, missing: BTreeSet::new() }
    }

    /// One rule for each object of others that the search reaches.
    pub(super) fn run(&mut self, search: &Search, source: &'a ObjectRef) -> Vec<Rule> {
        let (key, gvk, namespace) = (search.key(source), search.kind(), source.namespace.clone());
        let query = match search {
            Search::Bindings => return Vec::from_iter(self.foreign_binding(source)),
            Search::Named(target) => Query::Get(target.clone()),
            _ => {
                let labels = self.common_labels.get(&(gvk.clone(), source.namespace.as_str())).into_iter().flatten();
                let labels = Vec::from_iter(labels.map(|(key, value)| format!("{key}={value}"))).join(",");
                Query::List { gvk: gvk.clone(), namespace: namespace.clone(), labels, metadata_only: true }
            }
        };
        let objects = match self.ask(query) {
            None => return Vec::new(),
            Some(Answer::Objects(objects)) => objects,
            Some(Answer::Unreadable) => {
                let risks_data =
                    matches!(search, Search::Claims { .. }) && self.in_effect_since(&key, source).is_none();
                return vec![Rule::Unchecked { key, gvk, namespace, risks_data }];
            }
        };
        let mut rules = Vec::new();
        for object in objects.iter().filter(|it| search.reaches(source, it)) {
            let Some(owner) = self.foreign_owner(object) else { continue };
            let (effect, affected) = match search {
                Search::Claims { labels, .. } if self.is_own_claim(source, labels, object) => continue,
                Search::Claims { .. } => ("its claim template matches", object),
                Search::Adopts(..) => ("its selector would adopt", object),
                Search::Selects(_) if std::ptr::eq(owner, object) => ("its selector matches", object),
                Search::Selects(_) => ("its selector matches Pods of", owner),
                Search::Named(_) | Search::Bindings => ("refers to", object),
            };
            let Ok(target) = ObjectRef::of(affected) else { continue };
            let came_later = self.in_effect_since(&key, source).is_some_and(|since| since <= created(affected));
            let takes_it = matches!(search, Search::Claims { .. } | Search::Adopts(..));
            rules.push(Rule::Affects { key: key.clone(), effect, target, came_later, takes_it });
        }
        rules
    }

    /// The first binding of somebody else that names a ServiceAccount which does not exist yet.
    fn foreign_binding(&mut self, account: &ObjectRef) -> Option<Rule> {
        if matches!(self.ask(Query::Get(account.clone()))?, Answer::Objects(live) if !live.is_empty()) {
            return None;
        }
        let list = |kind: &str, namespace: &str| Query::List {
            gvk: v1(RBAC, kind),
            namespace: namespace.to_owned(),
            labels: String::new(),
            metadata_only: false,
        };
        let of_cluster = self.readable(list("ClusterRoleBinding", ""));
        let of_namespaces = match self.ask(list("RoleBinding", ""))? {
            Answer::Objects(all) => all.as_slice(),
            Answer::Unreadable => self.readable(list("RoleBinding", &account.namespace)),
        };
        let mut naming = of_cluster.iter().chain(of_namespaces).filter(|it| Search::Bindings.reaches(account, it));
        let binding = ObjectRef::of(naming.find(|it| self.foreign_owner(it).is_some())?).ok()?;
        Some(Rule::Bound { key: Search::Bindings.key(account), account: account.clone(), binding })
    }

    fn ask(&mut self, query: Query) -> Option<&'a Answer> {
        let answer = self.answers.get(&query);
        if answer.is_none() {
            self.missing.insert(query);
        }
        answer
    }

    fn readable(&mut self, query: Query) -> &'a [Value] {
        match self.ask(query) {
            Some(Answer::Objects(objects)) => objects,
            Some(Answer::Unreadable) | None => &[],
        }
    }

    /// When the live `source` was created, if it already has the search with this key.
    fn in_effect_since(&mut self, key: &str, source: &ObjectRef) -> Option<&'a str> {
        let live = self.readable(Query::Get(source.clone())).first()?;
        References::of(source, live).searches.iter().any(|it| it.key(source) == key).then(|| created(live))
    }

    /// The topmost readable owner of an object, or the object itself. Nothing if it is the application's, or is being deleted.
    fn foreign_owner(&mut self, mut object: &'a Value) -> Option<&'a Value> {
        for _ in 0..OWNER_DEPTH_MAX {
            if self.owns(object) || object["metadata"]["deletionTimestamp"].is_string() {
                return None;
            }
            let Some(owner) = owner_of(object) else { break };
            let cluster_scoped = ObjectRef { namespace: String::new(), ..owner.clone() };
            if self.written.contains(&owner) || self.written.contains(&cluster_scoped) {
                return None;
            }
            match self.ask(Query::Get(owner))? {
                // The garbage collector deletes the dependents of an owner that is gone.
                Answer::Objects(found) => object = found.first()?,
                Answer::Unreadable => break,
            }
        }
        Some(object)
    }

    fn owns(&self, object: &Value) -> bool {
        let Ok(target) = ObjectRef::of(object) else { return false };
        if is_own(self.application, &target, object) || self.written.contains(&target) {
            return true;
        }
        let annotations = &object["metadata"]["annotations"];
        // What an adopted Helm release has left.
        let is_of_helm = (annotations["meta.helm.sh/release-name"] == self.application.release_name()
            && annotations["meta.helm.sh/release-namespace"] == self.application.namespace())
            || (annotations[HOOK_ANNOTATION].is_string() && self.has_own_release_label(object));
        instance_of(object).is_none()
            && (is_of_helm || creator(&target, object).is_some_and(|it| self.written.contains(&it)))
    }

    fn has_own_release_label(&self, object: &Value) -> bool {
        release_label(object)
            .is_some_and(|it| it == self.application.release_name() || it == self.application.to_string())
    }

    /// Whether a StatefulSet of this name created the PVC. A retained PVC has no owner, so its labels have to tell.
    fn is_own_claim(&mut self, source: &ObjectRef, labels: &Labels, claim: &Value) -> bool {
        let is_rendered = claim["metadata"]["annotations"]["meta.helm.sh/release-name"].is_string();
        if instance_of(claim).is_some() || owner_of(claim).is_some() || is_rendered {
            return false;
        }
        let (gvk, namespace) = (source.gvk.clone(), source.namespace.clone());
        let mut is_older_than_set = true;
        // `data-a` of the StatefulSet `b` gives the same names as `data` of `a-b`.
        for set in self.readable(Query::List { gvk, namespace, labels: String::new(), metadata_only: false }) {
            let Ok(target) = ObjectRef::of(set) else { continue };
            let claims_it = |it: &Search| matches!(it, Search::Claims { .. }) && it.reaches(&target, claim);
            if !References::of(&target, set).searches.iter().any(claims_it) {
                continue;
            }
            if !self.owns(set) {
                return false;
            }
            is_older_than_set &= created(claim) < created(set);
        }
        let word = format!("-{}-", self.application.release_name().replace('.', "-"));
        let is_of_other = release_label(claim).is_some_and(|it| !format!("-{it}-").replace('.', "-").contains(&word));
        let is_recognizable = !is_older_than_set || !(labels.is_empty() || is_of_other);
        self.has_own_release_label(claim) || (has_labels(claim, labels) && is_recognizable)
    }
}

/// RFC 3339 in UTC, which sorts as text.
fn created(object: &Value) -> &str {
    text(&object["metadata"]["creationTimestamp"])
}

/// The label in which charts put `.Release.Name`.
fn release_label(object: &Value) -> Option<&str> {
    ["app.kubernetes.io/instance", "release"].into_iter().find_map(|key| object["metadata"]["labels"][key].as_str())
}

/// The controller of an object, or else its first owner.
fn owner_of(object: &Value) -> Option<ObjectRef> {
    let owners = || items(&object["metadata"]["ownerReferences"]);
    let owner = owners().find(|it| it["controller"] == true).or_else(|| owners().next())?;
    Some(ObjectRef {
        gvk: Gvk::parse(text(&owner["apiVersion"]), text(&owner["kind"])).ok()?,
        namespace: text(&object["metadata"]["namespace"]).to_owned(),
        name: text(&owner["name"]).to_owned(),
    })
}

/// The workload that created a Pod or ReplicaSet, by the name and labels that its controller gives it. This saves reading the
/// owner, and recognizes what `kubectl delete --cascade=orphan` left.
fn creator(target: &ObjectRef, object: &Value) -> Option<ObjectRef> {
    let label = |key: &str| object["metadata"]["labels"][key].as_str();
    let name = text(&object["metadata"]["generateName"]).strip_suffix('-').unwrap_or(&target.name);
    let (gvk, name) = if !matches!(target.gvk.kind.as_str(), "Pod" | "ReplicaSet") {
        return None;
    } else if let Some(hash) = label("pod-template-hash") {
        (v1("apps", "Deployment"), name.strip_suffix(hash)?.strip_suffix('-')?)
    } else if label("statefulset.kubernetes.io/pod-name").is_some() {
        (v1("apps", "StatefulSet"), name)
    } else if label("controller-revision-hash").is_some() {
        (v1("apps", "DaemonSet"), name)
    } else {
        (v1("batch", "Job"), label("batch.kubernetes.io/job-name")?)
    };
    Some(ObjectRef { gvk, namespace: target.namespace.clone(), name: name.to_owned() })
}

/// Whether the API server accepts it in a selector. It rejects the object that has an invalid label, with a better message.
fn is_label(key: &str, value: &str) -> bool {
    let is_name = |part: &str| {
        let is_plain = |c: char| c.is_ascii_alphanumeric();
        part.len() <= 63
            && part.starts_with(is_plain)
            && part.ends_with(is_plain)
            && part.chars().all(|c| is_plain(c) || matches!(c, '-' | '_' | '.'))
    };
    key.splitn(2, '/').chain([value]).all(is_name)
}
