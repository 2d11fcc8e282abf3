//! The objects of an application, what they own, and how each does. What cannot be read is noted and left out.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::{Cluster, Error, Record};
use barbless_engine::documents::{ContainerProblem, TreeObject, convert};
use barbless_engine::format::{list, text_of};
use barbless_health::{Health, Verdict, assess, container_problem};
use barbless_package::attachment::draft::Change;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::json::{DocumentBudget, memory_of};
use barbless_release::release::{APPLICATION_ANNOTATION, InventoryItem, ReleaseStatus};
use futures::StreamExt as _;
use serde_json::{Value, json};

/// Kinds that lead from an object of a release to its containers.
const WORKLOADS: [(&str, &str); 7] = [
    ("apps", "Deployment"),
    ("apps", "StatefulSet"),
    ("apps", "DaemonSet"),
    ("apps", "ReplicaSet"),
    ("batch", "CronJob"),
    ("batch", "Job"),
    ("", "Pod"),
];
/// The note for a user without access to Secrets, such as a tenant. It is no cause of a problem.
pub(super) const ONLY_WORKLOADS: &str = "only workloads are shown, since the list of all objects is in a Secret";
/// Requests at once.
const PARALLEL: usize = 8;
/// Objects of a release that are read, at worst with one request each. A forged record can list any number.
const OBJECTS: usize = 2000;
/// Memory of the objects that are shown, and again of those that are listed in advance.
const MEMORY_BYTES: usize = 256 << 20;
/// Namespaces of a module whose workloads are listed.
const NAMESPACES: usize = 16;
/// Levels of owners: a custom resource, a Deployment, a ReplicaSet and a Pod are four.
const DEPTH: usize = 8;

#[derive(Debug, Default)]
pub struct Tree {
    pub(super) roots: Vec<Node>,
    pub(super) notes: Vec<String>,
    /// The release records, for redaction.
    pub(super) history: Vec<Record>,
    /// What attachments did in the last revision.
    pub(super) changes: Vec<Change>,
    pub(super) next_hook: Option<super::held_hooks::NextHook>,
}

#[derive(Debug)]
pub struct Node {
    pub(super) object: ObjectRef,
    pub(super) uid: String,
    created: Option<String>,
    /// Nothing for a kind without a check.
    pub(super) health: Option<Health>,
    /// Of a Pod: the one that is in trouble.
    pub(super) container: Option<Container>,
    /// A PVC for which no Pod has been scheduled and no volume is bound.
    is_pending_claim: bool,
    pub(super) children: Vec<Self>,
}

impl Node {
    pub(super) fn document(&self) -> TreeObject {
        let ObjectRef { gvk: Gvk { group, version, kind }, namespace, name } = self.object.clone();
        let container = self.container.as_ref();
        TreeObject {
            group,
            version,
            kind,
            namespace: Some(namespace).filter(|it| !it.is_empty()),
            name,
            uid: self.uid.clone(),
            created: self.created.clone(),
            health: convert(&self.health),
            container: container.map(|it| ContainerProblem { name: it.name.clone(), problem: it.problem.clone() }),
            children: self.children.iter().map(Self::document).collect(),
        }
    }
}

#[derive(Debug)]
pub(super) struct Container {
    pub(super) name: String,
    pub(super) problem: String,
    /// It has run, so it may have said something.
    pub(super) has_log: bool,
    /// What failed is the instance before the current one.
    pub(super) previous: bool,
}

pub async fn read(cluster: &Cluster, id: &ApplicationId) -> Tree {
    let mut notes = Vec::new();
    let history = cluster.release_history(id).await.unwrap_or_else(|error| {
        notes.push(match error.code() {
            Some(403) => ONLY_WORKLOADS.to_owned(),
            _ => format!("only workloads are shown, since the release cannot be read: {}", error.chain()),
        });
        Vec::new()
    });
    let is_deployed = history.last().is_some_and(|last| last.status == ReleaseStatus::Deployed);
    let mut inventory = Record::inventory_of(&history);
    notes.extend(truncate(&mut inventory));
    let listed = list_numerous(cluster, id, &inventory).await;
    let reads = inventory.into_iter().map(async |item| match listed.get(&item.target) {
        Some(live) => (Ok(Some(live.clone())), item),
        None => (cluster.get(&item.target).await, item),
    });
    let mut reads = futures::stream::iter(reads).buffered(PARALLEL);
    // Whoever can write Secrets in the namespace can forge a record; it must not open other namespaces.
    let is_own = |live: &Value| {
        live["metadata"]["namespace"] == id.namespace()
            || live["metadata"]["annotations"][APPLICATION_ANNOTATION] == id.to_string().as_str()
            || (id.is_module() && live["metadata"]["labels"][INSTANCE_LABEL] == id.label())
    };
    let (mut roots, mut missing) = (Vec::new(), Vec::new());
    let mut budget = DocumentBudget::new(MEMORY_BYTES);
    while budget.check().is_ok()
        && let Some((live, item)) = reads.next().await
    {
        match live {
            Ok(Some(live)) if is_own(&live) => roots.extend(within(&mut budget, [live])),
            Ok(_) | Err(Error::KindNotServed { .. }) => missing.extend((!item.transient).then_some(item.target)),
            Err(error) => notes.push(error.chain()),
        }
    }
    drop(reads);
    let elsewhere = roots.iter().filter(|it| WORKLOADS.iter().any(|(_, kind)| it["kind"] == *kind));
    let elsewhere = elsewhere.map(|it| text_of(&it["metadata"]["namespace"])).filter(|it| id.may_enter(it));
    let namespaces: BTreeSet<&str> = elsewhere.chain([id.namespace()]).collect();
    if namespaces.len() > NAMESPACES {
        notes.push(format!("Pods are shown for only {NAMESPACES} of {} namespaces", namespaces.len()));
    }
    let mut workloads = Vec::new();
    for namespace in namespaces.into_iter().take(NAMESPACES) {
        let mut forbidden = Vec::new();
        for (group, kind) in WORKLOADS {
            let gvk = Gvk { group: group.to_owned(), version: "v1".to_owned(), kind: kind.to_owned() };
            match cluster.list(&gvk, Some(namespace), "").await {
                Ok(objects) => workloads.extend(within(&mut budget, objects)),
                Err(error) if error.code() == Some(403) => forbidden.push(kind),
                Err(error) => notes.push(error.chain()),
            }
        }
        if !forbidden.is_empty() {
            notes.push(format!("it is forbidden to list these kinds in {namespace}: {}", forbidden.join(", ")));
        }
    }
    if let Err(exceeded) = budget.check() {
        notes.push(format!("not all objects are shown, since {exceeded}"));
    }
    // Helm hooks, and what hooks of the package have made.
    let labelled =
        workloads.iter().filter(|it| it["metadata"]["labels"][INSTANCE_LABEL] == id.label() && owner(it).is_none());
    roots.extend(labelled.cloned());
    let mut roots = build(&roots, &workloads);
    let absent = if is_deployed { "it was applied but no longer exists" } else { "" };
    roots.extend(missing.into_iter().map(|object| Node {
        object,
        uid: String::new(),
        created: None,
        health: Some(Health::new(Verdict::Missing, absent)),
        container: None,
        is_pending_claim: false,
        children: Vec::new(),
    }));
    let next_hook = super::held_hooks::NextHook::of(&history);
    let changes = history.last().and_then(Record::identity).map(|it| it.attachments.changes).unwrap_or_default();
    Tree { roots, notes, next_hook, changes, history }
}

/// The labelled objects of each kind and namespace of which the release has many. The caller gets all others one by one,
/// including those of a list that failed.
async fn list_numerous(
    cluster: &Cluster,
    id: &ApplicationId,
    inventory: &[InventoryItem],
) -> BTreeMap<ObjectRef, Value> {
    let mut counts: BTreeMap<(&Gvk, &str), usize> = BTreeMap::new();
    for InventoryItem { target, .. } in inventory {
        *counts.entry((&target.gvk, &target.namespace)).or_default() += 1;
    }
    let (labels, mut listed) = (format!("{INSTANCE_LABEL}={}", id.label()), BTreeMap::new());
    let mut budget = DocumentBudget::new(MEMORY_BYTES);
    for ((gvk, namespace), _) in counts.into_iter().filter(|(_, count)| *count > PARALLEL) {
        let objects = cluster.list(gvk, Some(namespace).filter(|it| !it.is_empty()), &labels).await.unwrap_or_default();
        listed.extend(
            within(&mut budget, objects).into_iter().filter_map(|object| Some((ObjectRef::of(&object).ok()?, object))),
        );
    }
    listed
}

/// The objects before the first that exceeds the budget.
fn within(budget: &mut DocumentBudget, objects: impl IntoIterator<Item = Value>) -> Vec<Value> {
    objects.into_iter().take_while(|it| budget.spend(memory_of(it)).is_ok()).collect()
}

/// Bounds an inventory, with a note if something is left out.
fn truncate<T>(inventory: &mut Vec<T>) -> Option<String> {
    let all = inventory.len();
    inventory.truncate(OBJECTS);
    (all > OBJECTS).then(|| format!("only {OBJECTS} of the {all} objects of the release are shown"))
}

/// Takes the verdicts of custom checks from `status.health`: only the operator has their scripts. Those of built-in checks
/// stay, since they are newer. The exception is a pending PVC: whether it waits for its first consumer depends on its
/// StorageClass, which the user may not be allowed to read.
pub(crate) fn take_verdicts(roots: &mut [Node], reported: &Value) {
    let below = |part: &str| if part.is_empty() { String::new() } else { format!("{part}/") };
    for node in roots.iter_mut().filter(|node| !node.uid.is_empty()) {
        let ObjectRef { gvk, namespace, name } = &node.object;
        let key = format!("{}{}:{}{name}", below(&gvk.group), gvk.kind, below(namespace));
        let resources = list(&reported["resources"]);
        let resource = resources.iter().find(|it| it["resource"] == key);
        // The list is truncated, worst first.
        let at_worst = resource.or(resources.last()).unwrap_or(reported);
        if let Some(resource) = resource
            && !matches!(text_of(&resource["check"]), "" | "built-in")
            && let Ok(verdict) = text_of(&resource["status"]).parse()
        {
            node.health = Some(Health::new(verdict, text_of(&resource["message"])));
        } else if node.is_pending_claim && at_worst["status"] == Verdict::Healthy.as_str() {
            node.health = Some(Health::new(Verdict::Healthy, "Waiting for first consumer"));
        }
    }
}

fn owner(object: &Value) -> Option<&str> {
    let owners = list(&object["metadata"]["ownerReferences"]);
    owners.iter().find(|it| it["controller"] == true).or(owners.first())?["uid"].as_str()
}

/// The roots, each once, with those of the other objects that they own.
pub fn build(roots: &[Value], others: &[Value]) -> Vec<Node> {
    let mut owned: BTreeMap<&str, Vec<&Value>> = BTreeMap::new();
    // Earlier revisions of a Deployment.
    let is_history =
        |it: &Value| it["kind"] == "ReplicaSet" && it["spec"]["replicas"] == 0 && it["status"]["replicas"] == 0;
    for object in others.iter().filter(|it| !is_history(it)) {
        if let Some(owner) = owner(object) {
            owned.entry(owner).or_default().push(object);
        }
    }
    let mut seen = BTreeSet::new();
    roots.iter().filter_map(|root| node(root, &owned, &mut seen, DEPTH)).collect()
}

fn node(live: &Value, owned: &BTreeMap<&str, Vec<&Value>>, seen: &mut BTreeSet<String>, depth: usize) -> Option<Node> {
    let (object, uid) = (ObjectRef::of(live).ok()?, text_of(&live["metadata"]["uid"]));
    if depth == 0 || !seen.insert(uid.to_owned()) {
        return None;
    }
    let children =
        owned.get(uid).into_iter().flatten().filter_map(|child| node(child, owned, seen, depth - 1)).collect();
    Some(Node {
        object,
        uid: uid.to_owned(),
        created: convert(&live["metadata"]["creationTimestamp"]),
        health: health(live),
        container: container(live),
        is_pending_claim: live["kind"] == "PersistentVolumeClaim"
            && live["status"]["phase"] == "Pending"
            && live["metadata"]["deletionTimestamp"].is_null()
            && live["metadata"]["annotations"]["volume.kubernetes.io/selected-node"].is_null(),
        children,
    })
}

/// The verdict, with what the checks leave unsaid.
fn health(live: &Value) -> Option<Health> {
    let finalizers: Vec<&str> = list(&live["metadata"]["finalizers"]).iter().map(text_of).collect();
    if live["metadata"]["deletionTimestamp"].is_string() && !finalizers.is_empty() {
        return Some(Health::new(
            Verdict::Progressing,
            format!("its deletion waits for the finalizers {}", finalizers.join(", ")),
        ));
    }
    let mut health = assess(live)?;
    if health.status != Verdict::Healthy && health.message.is_empty() {
        let unmet = list(&live["status"]["conditions"]).iter().filter(|it| it["status"] == "False");
        health.message = unmet.filter_map(|it| it["message"].as_str()).next_back().unwrap_or_default().to_owned();
    }
    Some(health)
}

fn container(pod: &Value) -> Option<Container> {
    let of = |field: &'static str| list(&pod["status"][field]).iter().map(move |status| (field, status));
    let mut statuses = of("initContainerStatuses").chain(of("containerStatuses"));
    let failing = statuses
        .clone()
        .find_map(|(field, status)| Some((status, container_problem(&json!({"status": {field: [status]}}))?)));
    let (status, problem) = failing.or_else(|| {
        let (_, status) = statuses.find(|(_, it)| it["ready"] == false && it["state"]["running"].is_object())?;
        Some((status, format!("container {} is running and not ready", status["name"])))
    })?;
    let previous = status["lastState"]["terminated"].is_object() && !status["state"]["terminated"].is_object();
    let has_log = previous || !status["state"]["waiting"].is_object();
    Some(Container { name: text_of(&status["name"]).to_owned(), problem, has_log, previous })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_lists_share_the_budget() {
        let objects = || vec![Value::from("x".repeat(984)); 2];
        let mut budget = DocumentBudget::new(3500);
        assert_eq!([(); 3].map(|()| within(&mut budget, objects()).len()), [2, 1, 0]);
    }

    #[test]
    fn a_huge_inventory_is_truncated_with_a_note() {
        let mut inventory = vec![0; 2001];
        assert!(truncate(&mut inventory).unwrap().contains("2000 of the 2001"));
        assert_eq!(truncate(&mut inventory), None);
    }
}
