#![expect(clippy::needless_pass_by_value, reason = "the arguments are `json!` literals")]

use serde_json::json;

use super::super::classes::{Class, KINDS};
use super::super::references::v1;
use super::super::{Enforcement, Exemptions, Origin, Policy, USABLE_BY};
use super::*;
use crate::grant::{Grant, INSTANCE_LABEL, Permission, kinds};

const DENIED: &str = "NotGranted";
const REPORTED: &str = "reported";

fn shop() -> ApplicationId {
    ApplicationId::new("team", "shop").unwrap()
}

fn object(api_version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let metadata = json!({"namespace": "team", "name": name, "creationTimestamp": "2026-01-01T00:00:00Z"});
    json!({"apiVersion": api_version, "kind": kind, "metadata": metadata, "spec": spec})
}

fn with(mut object: Value, path: &str, value: Value) -> Value {
    *path.split(' ').fold(&mut object, |at, key| &mut at[key]) = value;
    object
}

fn labelled(object: Value, labels: Value) -> Value {
    with(object, "metadata labels", labels)
}

fn owned_by(object: Value, owner: &Value) -> Value {
    let (version, kind, name) = (&owner["apiVersion"], &owner["kind"], &owner["metadata"]["name"]);
    let reference = json!({"apiVersion": version, "kind": kind, "name": name, "controller": true});
    with(object, "metadata ownerReferences", json!([reference]))
}

fn workload(kind: &str, name: &str, app: &str) -> Value {
    let template = json!({"metadata": {"labels": {"app": app}}, "spec": {}});
    object("apps/v1", kind, name, json!({"selector": {"matchLabels": {"app": app}}, "template": template}))
}

fn running(pod: Value) -> Value {
    with(workload("Deployment", "web", "web"), "spec template spec", pod)
}

fn database(name: &str, template: &str) -> Value {
    with(workload("StatefulSet", name, "db"), "spec volumeClaimTemplates", json!([{"metadata": {"name": template}}]))
}

fn pod(name: &str, app: &str) -> Value {
    labelled(object("v1", "Pod", name, json!({})), json!({"app": app}))
}

fn claim(name: &str, labels: Value) -> Value {
    labelled(object("v1", "PersistentVolumeClaim", name, json!({})), labels)
}

fn service(app: &str) -> Value {
    object("v1", "Service", "web", json!({"selector": {"app": app}}))
}

fn budget(selector: Value) -> Value {
    object("policy/v1", "PodDisruptionBudget", "web", json!({"selector": selector}))
}

fn autoscaler(api_version: &str, kind: &str, name: &str) -> Value {
    let target = json!({"apiVersion": api_version, "kind": kind, "name": name});
    object("autoscaling/v2", "HorizontalPodAutoscaler", "web", json!({"scaleTargetRef": target}))
}

fn with_manifests<T>(objects: &[Value], then: impl FnOnce(&[(&ObjectRef, &Value)]) -> T) -> T {
    let targets = Vec::from_iter(objects.iter().map(|it| ObjectRef::of(it).unwrap()));
    then(&Vec::from_iter(targets.iter().zip(objects)))
}

/// A namespace under `enforce`.
struct Site {
    live: Vec<Value>,
    unreadable: &'static str,
    permissions: Vec<Permission>,
    exemptions: Exemptions,
    /// What the last denial asked for.
    missing: Vec<Permission>,
    queries: usize,
}

impl Site {
    fn new(live: &[Value]) -> Self {
        let (live, exemptions) = (live.to_vec(), Exemptions::new("shop"));
        Self { live, unreadable: "", permissions: Vec::new(), exemptions, missing: Vec::new(), queries: 0 }
    }

    fn get(&self, target: &ObjectRef) -> Option<&Value> {
        self.live.iter().find(|it| ObjectRef::of(it).unwrap() == *target)
    }

    fn answer(&self, query: &Query) -> Answer {
        match query {
            Query::Get(target) => Answer::Objects(Vec::from_iter(self.get(target).cloned())),
            Query::List { gvk, .. } if gvk.kind == self.unreadable => Answer::Unreadable,
            Query::List { gvk, labels, .. } => {
                let has_labels = |it: &Value| {
                    let mut pairs = labels.split(',').filter_map(|pair| pair.split_once('='));
                    pairs.all(|(key, value)| it["metadata"]["labels"][key] == value)
                };
                Answer::Objects(
                    self.live.iter().filter(|it| it["kind"] == gvk.kind && has_labels(it)).cloned().collect(),
                )
            }
        }
    }

    /// The reason of the denial, `reported`, or nothing.
    fn verdict(&mut self, review: &Review<'_>, origin: Origin<'_>) -> String {
        let mut answers = BTreeMap::new();
        let needs = loop {
            match review.needs(&shop(), &answers) {
                Ok(needs) => break needs,
                Err(queries) => answers.extend(queries.into_iter().map(|it| (it.clone(), self.answer(&it)))),
            }
        };
        self.queries = answers.len();
        let policy = Policy { enforcement: Enforcement::Enforce, ..Policy::default() };
        let grant = Grant::with(self.permissions.clone());
        let violations = Vec::from_iter(needs.iter().filter_map(|(need, source)| {
            policy.violation((&shop(), &grant), &source.to_string(), need, need.subject().and_then(|it| self.get(it)))
        }));
        self.missing = violations.iter().filter_map(|it| it.permission.clone()).collect();
        match policy.decide(&violations, origin, &mut self.exemptions) {
            Ok(warning) => warning.map(|_| REPORTED.to_owned()).unwrap_or_default(),
            Err(denial) => denial.reason,
        }
    }

    fn render(&mut self, objects: &[Value]) -> String {
        with_manifests(objects, |it| self.verdict(&Review::of_manifests(it, &[]), Origin::Manifests))
    }

    fn hook(&mut self, version: &str, before: Option<&Value>, after: &Value) -> String {
        self.verdict(&Review::of_change(&ObjectRef::of(after).unwrap(), before, after), Origin::Hook(version))
    }

    /// As if 0.1.1 had installed version 1 with these objects and exemptions.
    fn inherit(&mut self, objects: &[Value], needs: &[&str]) {
        let stored: Exemptions = serde_json::from_value(json!({"package": "shop", "needs": needs})).unwrap();
        assert!(!stored.is_current());
        self.exemptions.merge(&stored);
        with_manifests(objects, |it| self.exemptions.inherit(Some(&stored), Some("1"), it));
        self.exemptions = serde_json::from_value(json!(self.exemptions)).unwrap();
        assert!(self.exemptions.is_current());
    }
}

/// An object that reaches for others, and the live objects that it finds.
fn intrusions() -> Vec<(Value, Vec<Value>)> {
    let (theirs, bare) = (workload("StatefulSet", "theirs", "theirs"), pod("bare", "theirs"));
    let managed = vec![owned_by(pod("theirs-0", "theirs"), &theirs), theirs.clone()];
    let snapshot = json!({"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "theirs"});
    let populator = json!({"dataSourceRef": {"apiGroup": "example.com", "kind": "Backup", "name": "theirs"}});
    let ephemeral =
        |spec: Value| json!({"volumes": [{"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": spec}}}]});
    let any_app = json!({"matchExpressions": [{"key": "app", "operator": "Exists"}]});
    let template = json!({"metadata": {"labels": {"app": "theirs"}}});
    let manual = json!({"manualSelector": true, "selector": {"matchLabels": {"app": "theirs"}}});
    let their_service = object("v1", "Service", "theirs", json!({}));
    let backend = json!({"rules": [{"http": {"paths": [{"backend": {"service": {"name": "theirs"}}}]}}]});
    let slice = object("discovery.k8s.io/v1", "EndpointSlice", "x", Value::Null);
    let db = json!({"app": "db"});
    vec![
        (autoscaler("apps/v1", "StatefulSet", "theirs"), vec![theirs.clone()]),
        (autoscaler("apps/v0_", "statefulset", "theirs"), vec![theirs.clone()]),
        (autoscaler("example.com/v2", "Rollout", "future"), vec![]),
        (database("db", "data"), vec![claim("data-db-7", json!({}))]),
        (database("db", "data"), vec![claim("data-db-0", json!({"app": "db", "release": "billing"}))]),
        (database("b", "data-a"), vec![claim("data-a-b-0", db.clone()), database("a-b", "data")]),
        (database("db", "data"), vec![owned_by(claim("data-db-0", db), &theirs), theirs.clone()]),
        (with(database("db", "data"), "spec selector", any_app.clone()), vec![claim("data-db-0", json!({"app": "x"}))]),
        (object("v1", "Pod", "a", ephemeral(json!({}))), vec![claim("a-tmp", json!({}))]),
        (
            with(workload("StatefulSet", "a", "a"), "spec template spec", ephemeral(json!({}))),
            vec![claim("a-0-tmp", json!({}))],
        ),
        (object("v1", "PersistentVolumeClaim", "x", json!({"dataSource": snapshot})), vec![]),
        (object("v1", "PersistentVolumeClaim", "x", populator), vec![]),
        (running(ephemeral(json!({"dataSourceRef": snapshot}))), vec![]),
        (with(database("db", "a"), "spec volumeClaimTemplates", json!([{"spec": {"dataSource": snapshot}}])), vec![]),
        (workload("ReplicaSet", "x", "theirs"), vec![bare.clone()]),
        (with(workload("DaemonSet", "x", "x"), "spec selector", any_app.clone()), vec![bare.clone()]),
        (workload("StatefulSet", "x", "theirs"), vec![pod("x-3", "theirs")]),
        (object("v1", "ReplicationController", "x", json!({"template": template})), vec![bare.clone()]),
        (object("batch/v1", "Job", "x", manual), vec![bare.clone()]),
        (
            workload("Deployment", "x", "theirs"),
            vec![labelled(workload("ReplicaSet", "bare", "theirs"), json!({"app": "theirs"}))],
        ),
        (service("theirs"), managed.clone()),
        (object("networking.k8s.io/v1", "NetworkPolicy", "x", json!({})), managed.clone()),
        (budget(any_app), managed),
        (budget(json!({})), vec![]),
        (budget(json!({"matchExpressions": [{"key": "app", "operator": "NotIn", "values": ["x"]}]})), vec![]),
        (object("networking.k8s.io/v1", "Ingress", "x", backend), vec![their_service.clone()]),
        (object("v1", "Endpoints", "theirs", Value::Null), vec![their_service.clone()]),
        (labelled(slice, json!({"kubernetes.io/service-name": "theirs"})), vec![their_service]),
        (running(json!({"priorityClassName": "system-node-critical"})), vec![]),
        (running(json!({"volumes": [{"csi": {"volumeAttributes": {"secretProviderClass": "theirs"}}}]})), vec![]),
        (running(json!({"resourceClaims": [{"resourceClaimName": "theirs"}]})), vec![]),
    ]
}

#[test]
fn reaching_for_others_is_denied_until_the_named_permission_is_granted() {
    for (object, live) in intrusions() {
        let (mut site, objects) = (Site::new(&live), [object.clone()]);
        assert_eq!([site.render(&objects), site.hook("1", None, &object)], [DENIED; 2], "{object}");
        site.permissions = site.missing.clone();
        assert_eq!([site.render(&objects), site.hook("1", None, &object)], [""; 2], "{object}");
        site.permissions.clear();
        assert_eq!(site.render(&objects), DENIED, "a grant is no exemption: {object}");
        assert_eq!(site.hook("1", Some(&object), &object), "", "a hook answers for what it changes: {object}");
    }
}

#[test]
fn the_owner_can_consent_and_no_permission_covers_another_application() {
    for (object, live) in intrusions().into_iter().filter(|(_, live)| !live.is_empty()) {
        let marked =
            |path: &str, value: &str| Vec::from_iter(live.iter().map(|it| with(it.clone(), path, json!(value))));
        let objects = [object];
        assert_eq!(Site::new(&marked(&format!("metadata annotations {USABLE_BY}"), "shop")).render(&objects), "");
        let mut site = Site::new(&marked(&format!("metadata labels {INSTANCE_LABEL}"), "billing"));
        site.permissions =
            serde_json::from_value(json!([{"apiGroups": ["*"], "kinds": ["*"], "verbs": ["use"]}])).unwrap();
        assert_eq!(site.render(&objects), "ForeignObject", "{objects:?}");
    }
}

#[test]
fn a_release_of_the_first_edition_keeps_what_it_has_with_a_warning() {
    for (object, live) in intrusions() {
        let (mut site, objects) = (Site::new(&live), [object.clone()]);
        site.inherit(&objects, &[]);
        assert_eq!(site.render(&objects), REPORTED, "{object}");

        let mut site = Site::new(&live);
        site.inherit(&[], &[]);
        assert_eq!(site.render(&objects), DENIED, "{object}");
        assert_eq!(["2", "1", "2"].map(|it| site.hook(it, None, &object)), [DENIED, REPORTED, REPORTED], "{object}");
    }
}

#[test]
fn a_release_of_the_first_edition_inherits_no_more() {
    let objects = [running(json!({"hostPID": true})), running(json!({"serviceAccountName": "admin"}))];
    let mut site = Site::new(&[claim("data-db-0", json!({}))]);
    site.inherit(&[objects[0].clone(), objects[1].clone(), database("db", "data")], &[]);
    assert_eq!(objects.clone().map(|it| site.render(&[it])), ["PodSecurityNotGranted", DENIED], "they were granted");
    assert_eq!(site.hook("1", None, &objects[1]), DENIED);
    let deleting =
        with(database("db", "data"), "spec persistentVolumeClaimRetentionPolicy whenDeleted", json!("Delete"));
    assert_eq!(site.render(&[deleting]), DENIED);
}

#[test]
fn an_exemption_for_a_pod_setting_covers_one_workload() {
    let denied = "PodSecurityNotGranted";
    let named = |kind: &str, name: &str, setting: &str| {
        let version = if kind == "Job" { "batch/v1" } else { "apps/v1" };
        object(version, kind, name, json!({"template": {"spec": {setting: true}}}))
    };
    let (agent, second) = (named("DaemonSet", "agent", "hostPID"), named("DaemonSet", "agent-2", "hostPID"));
    let mut site = Site::new(&[]);
    site.inherit(&[agent.clone(), named("Job", "tune-1-2-0", "hostPID")], &["pod:hostPID=true", "pod:hostIPC=true"]);
    assert_eq!(site.render(&[agent.clone(), named("Job", "tune-1-3-0", "hostPID")]), REPORTED);
    assert_eq!(site.render(&[agent, second.clone()]), denied);
    assert_eq!(site.render(&[named("Job", "other-1", "hostPID")]), denied);
    assert_eq!(["2", "1"].map(|it| site.hook(it, None, &second)), [denied, REPORTED]);
    // No manifest has this setting, so a hook got the exemption.
    let of_hook = [named("DaemonSet", "probe", "hostIPC")];
    assert_eq!([site.render(&of_hook), site.hook("2", None, &of_hook[0])], [denied, REPORTED]);
}

#[test]
fn an_ordinary_chart_needs_no_grant_and_few_requests() {
    let (web, db) = (workload("Deployment", "web", "web"), database("db", "data"));
    let backend = json!({"defaultBackend": {"service": {"name": "web"}}});
    let chart = [
        web.clone(),
        db.clone(),
        service("web"),
        autoscaler("extensions/v1beta1", "Deployment", "web"),
        budget(json!({"matchLabels": {"app": "db"}})),
        object("networking.k8s.io/v1", "Ingress", "web", backend),
        object("v1", "Endpoints", "web", Value::Null),
        object("batch/v1", "Job", "x", json!({"template": {"spec": {"priorityClassName": "high"}}})),
    ];
    let hashed = json!({"app": "web", "pod-template-hash": "5d"});
    let set = labelled(workload("ReplicaSet", "web-5d", "web"), hashed.clone());
    let replica =
        owned_by(with(labelled(pod("web-5d-x", ""), hashed), "metadata generateName", json!("web-5d-")), &set);
    let member = labelled(pod("db-0", ""), json!({"app": "db", "statefulset.kubernetes.io/pod-name": "db-0"}));
    let member = with(member, "metadata generateName", json!("db-"));
    let data = claim("data-db-0", json!({"app": "db", "app.kubernetes.io/instance": "shop-db"}));
    let of_helm = json!({"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": "team"});
    for (live, queries) in [
        (vec![], 3),
        (vec![pod("bare", "theirs"), claim("data-db-old", json!({})), claim("data-db-1-0", json!({}))], 3),
        (
            vec![owned_by(set.clone(), &web), replica.clone(), owned_by(member.clone(), &db), db.clone(), data.clone()],
            4,
        ),
        // An earlier installation left them.
        (vec![set, replica, member, data], 4),
        (vec![claim("data-db-0", json!({"app": "renamed", "release": "shop"}))], 4),
        (vec![owned_by(pod("going", "web"), &workload("ReplicaSet", "gone", "web"))], 4),
        (vec![with(pod("going", "web"), "metadata deletionTimestamp", json!("2026-01-01T00:00:00Z"))], 3),
        (vec![with(pod("adopted", "web"), "metadata annotations", of_helm)], 3),
    ] {
        let mut site = Site::new(&live);
        assert_eq!((site.render(&chart).as_str(), site.queries), ("", queries), "{live:?}");
    }
    let mut site = Site::new(&[pod("bare", "theirs")]);
    let elsewhere = with(service("theirs"), "metadata namespace", json!("kube-system"));
    let plain = [object("v1", "ConfigMap", "x", Value::Null), budget(Value::Null), elsewhere];
    assert_eq!((site.render(&plain).as_str(), site.queries), ("", 0));
}

#[test]
fn pods_belong_to_the_owner_of_their_owner() {
    let resource = labelled(object("example.com/v1", "Database", "db", json!({})), json!({INSTANCE_LABEL: "shop"}));
    let set = owned_by(workload("StatefulSet", "made", "db"), &resource);
    let mut site = Site::new(&[owned_by(pod("made-0", "db"), &set), set, resource]);
    assert_eq!(site.render(&[service("db")]), "");
}

#[test]
fn a_neighbour_that_comes_later_is_only_reported() {
    let later = with(pod("bare", "web"), "metadata creationTimestamp", json!("2026-02-01T00:00:00Z"));
    let mut site = Site::new(&[service("web"), later.clone()]);
    assert_eq!(site.render(&[service("web")]), REPORTED);
    assert_eq!(site.exemptions, Exemptions::new("shop"));
    assert_eq!(Site::new(&[service("other"), later]).render(&[service("web")]), DENIED);
    let earlier = with(pod("bare", "web"), "metadata creationTimestamp", json!("2025-01-01T00:00:00Z"));
    assert_eq!(Site::new(&[service("web"), earlier]).render(&[service("web")]), DENIED);
}

#[test]
fn an_unreadable_kind_stops_only_a_new_claim_template() {
    let db = [database("db", "data")];
    for (unreadable, live, expected) in
        [("Pod", &[][..], REPORTED), ("PersistentVolumeClaim", &[], DENIED), ("PersistentVolumeClaim", &db, REPORTED)]
    {
        assert_eq!(Site { unreadable, ..Site::new(live) }.render(&db), expected, "{unreadable}");
    }
}

#[test]
fn an_object_that_is_never_created_reserves_no_name() {
    let mounting = running(json!({"volumes": [{"secret": {"secretName": "s"}}]}));
    for (annotations, expected) in [
        (json!({}), ""),
        (json!({"helm.sh/hook": "test, pre-install"}), ""),
        (json!({"helm.sh/hook": "test"}), DENIED),
        (json!({"werf.io/deploy-on": "pre-delete"}), DENIED),
        (json!({"werf.io/resource-policy": "skip-create"}), DENIED),
    ] {
        let secret = with(object("v1", "Secret", "s", Value::Null), "metadata annotations", annotations);
        let (mut site, objects) = (Site::new(&[]), [mounting.clone(), secret]);
        assert_eq!(site.render(&objects), expected, "{objects:?}");
        site.inherit(&objects, &[]);
        assert_ne!(site.render(&objects), DENIED, "{objects:?}");
    }
    let from_crds = json!({crate::manifest::marks::CRD_POLICY_ANNOTATION: "Create"});
    let secret = with(object("v1", "Secret", "s", Value::Null), "metadata annotations", from_crds);
    assert_eq!(Site::new(&[]).render(&[mounting.clone(), secret]), DENIED);
    let tests = [mounting, object("v1", "Secret", "s", Value::Null)];
    let tests = tests.map(|it| with(it, "metadata annotations", json!({"helm.sh/hook": "test"})));
    assert_eq!(Site::new(&[]).render(&tests), "");
}

#[test]
fn the_class_of_a_kind_decides_whether_it_can_be_rendered() {
    for &(group, kind, class) in KINDS.iter().chain([&("apps", "OfLaterKubernetes", Class::Permission)]) {
        let gvk = v1(group, kind);
        let objects = [object(&gvk.api_version(), kind, "x", Value::Null), object("v1", "Service", "x", Value::Null)];
        let is_allowed = |permissions: Value| {
            let mut site = Site { permissions: serde_json::from_value(permissions).unwrap(), ..Site::new(&[]) };
            let (grant, target) = (Grant::with(site.permissions.clone()), ObjectRef::of(&objects[0]).unwrap());
            crate::grant::allows_rendered(&shop(), &grant, &target, &objects[0]).into_result().is_ok()
                && site.render(&objects).is_empty()
        };
        let found = [json!([]), json!([{"apiGroups": [group], "kinds": [kind], "verbs": ["apply"]}])].map(is_allowed);
        let expected = [matches!(class, Class::Harmless | Class::Checked(_)), class != Class::Forbidden];
        assert_eq!(found, expected, "{gvk}");
        assert!(kinds::is_built_in(&gvk) && !kinds::is_cluster_scoped(&gvk), "{gvk}");
    }
}

#[test]
fn a_release_of_the_second_edition_inherits_only_the_rules_for_cgroups() {
    let pod = |name: &str, spec: Value| json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": name}, "spec": spec});
    let cgroups = |name| pod(name, json!({"initContainers": [{"hostCgroupNamespace": true}]}));
    let stored: Exemptions = serde_json::from_value(json!({"package": "shop", "edition": 2})).unwrap();
    assert!(!stored.is_current());
    for (object, live) in intrusions() {
        let mut site = Site::new(&live);
        let installed = [cgroups("agent"), object.clone()];
        with_manifests(&installed, |it| site.exemptions.inherit(Some(&stored), Some("1"), it));
        assert_eq!(site.render(&[cgroups("agent")]), REPORTED);
        assert_eq!(site.render(&[cgroups("other")]), "PodSecurityNotGranted");
        assert_eq!([site.render(&installed[1..]), site.hook("1", None, &object)], [DENIED, DENIED], "{object}");
    }
}

#[test]
fn a_server_with_unknown_pod_security_rules_causes_a_warning() {
    use crate::grant::policy::PodSecurity::{Baseline, Privileged};
    use crate::grant::policy::pod_security::unknown_rules;

    for (level, minor, kind, warns) in [
        (Baseline, 39, "Pod", true),
        (Baseline, 38, "Pod", false),
        (Privileged, 39, "Pod", false),
        (Baseline, 39, "Secret", false),
    ] {
        let target = ObjectRef::of(&json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "a"}})).unwrap();
        assert_eq!(
            unknown_rules(level, (1, minor), [&target].into_iter()).is_some(),
            warns,
            "{level:?} {minor} {kind}"
        );
    }
}

#[test]
fn pod_security_follows_the_version_of_kubernetes() {
    use crate::grant::policy::PodSecurity::{Baseline, Privileged, Restricted};

    let job = |name: &str, host_users: bool, (key, value): (&str, Value)| {
        let mut container = json!({"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}});
        let mut pod = json!({"runAsNonRoot": true, "seccompProfile": {"type": "RuntimeDefault"}});
        let context = if key == "sysctls" { &mut pod } else { &mut container };
        context[key] = value;
        let spec =
            json!({"hostUsers": host_users, "securityContext": pod, "containers": [{"securityContext": container}]});
        json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"namespace": "shop", "name": name},
            "spec": {"template": {"spec": spec}}})
    };
    let strictest_level = |objects: &[Value], minor| {
        let targets = Vec::from_iter(objects.iter().map(|it| ObjectRef::of(it).unwrap()));
        let review = Review::of_manifests(&Vec::from_iter(targets.iter().zip(objects)), &[]).on_kubernetes(1, minor);
        let is_met = |pod_security: &_| {
            let policy = Policy { pod_security: *pod_security, ..Policy::default() };
            review.needs.keys().all(|need| policy.violation((&shop(), &Grant::none()), "x", need, None).is_none())
        };
        [Restricted, Baseline].into_iter().find(is_met).unwrap_or(Privileged)
    };
    for (mode, expected) in [("ReadOnly", Restricted), ("ReadWrite", Baseline)] {
        assert_eq!(strictest_level(&[job("a", true, ("cgroupOptions", json!({"mountMode": mode})))], 38), expected);
    }
    for (is_shared, expected) in [(false, Restricted), (true, Privileged)] {
        let mut object = job("a", false, ("runAsUser", json!(1)));
        object["spec"]["template"]["spec"]["containers"][0]["hostCgroupNamespace"] = is_shared.into();
        assert_eq!(strictest_level(&[object], 38), expected);
    }
    let unmasked = || ("procMount", json!("Unmasked"));
    for (objects, expected) in [
        (vec![job("a", false, unmasked())], [Privileged, Baseline, Baseline]),
        (vec![job("a", true, unmasked())], [Privileged; 3]),
        // These Jobs share one need.
        (vec![job("a-1", false, unmasked()), job("a-2", true, unmasked())], [Privileged; 3]),
        (vec![job("a", false, ("runAsUser", json!(0)))], [Baseline, Restricted, Restricted]),
        (vec![job("a", false, ("runAsNonRoot", json!(false)))], [Baseline, Restricted, Restricted]),
        (vec![job("a", true, ("runAsUser", json!(0)))], [Baseline; 3]),
        (vec![job("a", false, ("privileged", json!(true)))], [Privileged; 3]),
        (
            vec![job("a", true, ("sysctls", json!([{"name": "net.ipv4.tcp_notsent_lowat"}])))],
            [Privileged, Privileged, Restricted],
        ),
    ] {
        assert_eq!([34, 35, 37].map(|minor| strictest_level(&objects, minor)), expected, "{}", objects[0]);
    }
}

/// The verdict on creating an object, before the deletions of these objects are applied.
fn precheck(live: &[Value], deleted_first: &[Value], object: &Value) -> String {
    use crate::patch_collector::{Action, Operation, Propagation};
    let earlier = Vec::from_iter(deleted_first.iter().map(|it| Operation {
        target: ObjectRef::of(it).unwrap(),
        action: Action::Delete { propagation: Propagation::Background },
        subresource: None,
        ignore_missing_object: false,
        on_failure: false,
    }));
    let target = ObjectRef::of(object).unwrap();
    let review = Review::of_change(&target, None, object).into_precheck(EarlierOperations(&earlier));
    Site::new(live).verdict(&review, Origin::Hook("1"))
}

#[test]
fn a_precheck_denies_all_that_earlier_operations_cannot_affect() {
    let unrelated = [object("v1", "ConfigMap", "unrelated", Value::Null)];
    for (object, live) in intrusions() {
        assert_eq!(precheck(&live, &unrelated, &object), Site::new(&live).hook("1", None, &object), "{object}");
    }
}

#[test]
fn a_precheck_leaves_open_what_an_earlier_operation_can_change() {
    let secret = [object("v1", "Secret", "login", Value::Null)];
    let user = running(json!({"volumes": [{"name": "login", "secret": {"secretName": "login"}}]}));
    assert_eq!(precheck(&[], &[], &user), DENIED);
    assert_eq!(precheck(&[], &secret, &user), "");

    let bare = [pod("bare", "theirs")];
    assert_eq!(precheck(&bare, &[], &service("theirs")), DENIED);
    assert_eq!(precheck(&bare, &bare, &service("theirs")), "");

    let replica_set = [workload("ReplicaSet", "old", "web")];
    assert_eq!(precheck(&[], &replica_set, &running(json!({"hostNetwork": true}))), "PodSecurityNotGranted");
}

#[test]
fn a_new_service_account_that_a_foreign_binding_names_needs_use() {
    let account = object("v1", "ServiceAccount", "web", Value::Null);
    let here = shop().namespace().to_owned();
    let binding = |kind: &str, namespace: &str, subject: Value| {
        let binding = object("rbac.authorization.k8s.io/v1", kind, "left", Value::Null);
        with(with(binding, "metadata namespace", json!(namespace)), "subjects", json!([subject]))
    };
    let subject = |namespace: &str, name: &str| json!({"kind": "ServiceAccount", "namespace": namespace, "name": name});
    let user = json!({"kind": "User", "name": format!("system:serviceaccount:{here}:web")});
    let left = binding("RoleBinding", &here, subject(&here, "web"));
    for (live, expected) in [
        (vec![left.clone()], DENIED),
        (vec![binding("RoleBinding", &here, subject("", "web"))], DENIED),
        (vec![binding("RoleBinding", "other", subject(&here, "web"))], DENIED),
        (vec![binding("ClusterRoleBinding", "", user)], DENIED),
        (vec![binding("RoleBinding", "other", subject("", "web"))], ""),
        (vec![binding("RoleBinding", &here, subject(&here, "another"))], ""),
        (vec![labelled(left.clone(), json!({INSTANCE_LABEL: "shop"}))], ""),
        (vec![left, account.clone()], ""),
    ] {
        let (mut site, objects) = (Site::new(&live), [account.clone()]);
        assert_eq!([site.render(&objects), site.hook("1", None, &account)], [expected; 2], "{live:?}");
        site.permissions = site.missing.clone();
        assert_eq!(site.render(&objects), "", "{live:?}");
    }
}
