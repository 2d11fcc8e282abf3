//! A package without a grant leaves the other objects of its namespace alone. See `docs/operating/policy.md`.

use barbless_package::grant::policy::{USABLE_BY, is_classified};
use barbless_package::identity::Gvk;
use barbless_package::package::PackageSource;
use barbless_package::request::ROLLBACK_TO;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::policy::{configure, warns, workload};
use crate::support::{OperatorEnv, eventually, pack, plain, unpack};

fn package(name: &str, version: &str, objects: &[Value]) -> PackageSource {
    let documents = Vec::from_iter(objects.iter().map(Value::to_string));
    plain(name, version, "").with("templates/objects.yaml", &documents.join("\n---\n"))
}

fn object(api_version: &str, kind: &str, name: &str, spec: Value) -> Value {
    let mut object = json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": name}});
    object["spec"] = spec;
    object
}

fn of_kind(kind: &str, name: &str) -> Value {
    let mut object = workload(name, json!({}));
    object["kind"] = json!(kind);
    object
}

fn claim(name: &str) -> Value {
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}});
    json!({"metadata": {"name": name}, "spec": spec})
}

fn database(name: &str) -> Value {
    let mut set = of_kind("StatefulSet", name);
    set["spec"]["volumeClaimTemplates"] = json!([claim("data")]);
    set
}

fn autoscaler(kind: &str, name: &str) -> Value {
    let spec = json!({"scaleTargetRef": {"apiVersion": "apps/v1", "kind": kind, "name": name}, "maxReplicas": 1});
    object("autoscaling/v2", "HorizontalPodAutoscaler", name, spec)
}

fn service(app: &str) -> Value {
    object("v1", "Service", app, json!({"selector": {"app": app}, "ports": [{"port": 80}]}))
}

fn budget(name: &str, labels: &Value) -> Value {
    object("policy/v1", "PodDisruptionBudget", name, json!({"maxUnavailable": 1, "selector": {"matchLabels": labels}}))
}

async fn enforcing() -> OperatorEnv {
    let env = OperatorEnv::new().await;
    configure(&env, json!({}));
    env
}

#[tokio::test]
async fn every_built_in_namespaced_kind_is_classified() {
    let env = OperatorEnv::new().await;
    let client = env.api.client();
    let mut versions = vec!["v1".to_owned()];
    if env.api.is_real() {
        // This label tells the API server's own groups from those of CRDs, which other tests add and remove.
        let services = Gvk::parse("apiregistration.k8s.io/v1", "APIService").unwrap();
        let own = env.cluster.list(&services, None, "kube-aggregator.kubernetes.io/automanaged=onstart").await.unwrap();
        let specs = own.iter().filter_map(|it| Some((it["spec"]["group"].as_str()?, it["spec"]["version"].as_str()?)));
        versions.extend(specs.map(|(group, version)| format!("{group}/{version}")));
    } else {
        let groups = client.list_api_groups().await.unwrap().groups.into_iter().filter(|it| it.name != "deckhouse.io");
        versions.extend(groups.flat_map(|it| it.versions).map(|it| it.group_version));
    }
    let mut kinds = Vec::new();
    for version in &versions {
        let served = match version.as_str() {
            "v1" => client.list_core_api_resources(version).await,
            _ => client.list_api_group_resources(version).await,
        };
        let resources = served.unwrap().resources.into_iter().filter(|it| it.namespaced && !it.name.contains('/'));
        kinds.extend(resources.map(|it| Gvk::parse(version, &it.kind).unwrap()));
    }
    assert!(kinds.len() >= 30, "{kinds:?}");
    kinds.retain(|it| !is_classified(it));
    assert!(kinds.is_empty(), "add these to host/package/src/grant/policy/classes.rs: {kinds:?}");
}

#[tokio::test]
async fn a_package_without_a_grant_cannot_scale_claim_or_adopt_the_objects_of_others() {
    let env = enforcing().await;
    let containers = json!([{"name": "c", "image": "example.com/c"}]);
    let pod = json!({"metadata": {"name": "bare", "labels": {"app": "bare"}}, "spec": {"containers": containers}});
    // A real API server refuses Pods until the namespace has its default ServiceAccount.
    eventually("the Pod", async || env.send("POST", "api/v1", "pods", &pod).await.map_err(|it| it.to_string())).await;
    env.send("POST", "api/v1", "persistentvolumeclaims", &claim("data-db-0")).await.unwrap();
    env.send("POST", "apis/apps/v1", "statefulsets", &of_kind("StatefulSet", "theirs")).await.unwrap();
    let mut restore = claim("copy")["spec"].take();
    restore["dataSource"] = json!({"apiGroup": "snapshot.storage.k8s.io", "kind": "VolumeSnapshot", "name": "nightly"});
    let attempts = [
        ("scale", autoscaler("StatefulSet", "theirs"), "uses StatefulSet 'theirs'"),
        ("claim", database("db"), "matches PersistentVolumeClaim 'data-db-0'"),
        ("adopt", of_kind("ReplicaSet", "bare"), "would adopt Pod 'bare'"),
        ("route", service("bare"), "matches Pod 'bare'"),
        ("restore", object("v1", "PersistentVolumeClaim", "copy", restore), "VolumeSnapshot 'nightly'"),
        ("preempt", workload("x", json!({"priorityClassName": "system-node-critical"})), "reserved for the system"),
        ("block", budget("all", &json!({})), "Pods of any application"),
        ("limit", object("v1", "ResourceQuota", "none", json!({"hard": {"pods": "0"}})), "'apply' on ResourceQuota"),
    ];
    for (name, object, _) in &attempts {
        env.publish(&package(name, "1.0.0", std::slice::from_ref(object)));
        env.install(name, name, json!({})).await;
    }
    let _operator = env.operator(&[]).await;
    for (name, object, message) in &attempts {
        env.fails_with(name, "NotGranted").await;
        env.wait_for_application(name, message, |it| it["status"]["summary"]["message"].to_string().contains(message))
            .await;
        let [version, kind, own] = [&object["apiVersion"], &object["kind"], &object["metadata"]["name"]];
        let live = env.object(version.as_str().unwrap(), kind.as_str().unwrap(), own.as_str().unwrap()).await;
        assert_eq!(live, Value::Null, "{name}");
    }
    let consent = json!({"metadata": {"annotations": {USABLE_BY: "claim"}}});
    env.send("PATCH", "api/v1", "persistentvolumeclaims/data-db-0", &consent).await.unwrap();
    env.ready("claim").await;
}

#[tokio::test]
async fn an_ordinary_chart_installs_upgrades_and_returns_to_its_pvcs_without_a_grant() {
    let env = enforcing().await;
    let (mut web, mut db) = (of_kind("Deployment", "web"), database("db"));
    (web["spec"]["replicas"], db["spec"]["replicas"]) = (json!(1), json!(1));
    let objects =
        [web, db, service("web"), service("db"), autoscaler("Deployment", "web"), budget("db", &json!({"app": "db"}))];
    for version in ["1.0.0", "2.0.0"] {
        env.publish(&package("shop", version, &objects));
    }
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;
    let kept = env.object("v1", "PersistentVolumeClaim", "data-db-0").await;
    assert!(kept.is_object());
    env.delete("web").await;

    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let live = env.object("v1", "PersistentVolumeClaim", "data-db-0").await;
    assert_eq!(live["metadata"]["uid"], kept["metadata"]["uid"]);
    let events = env.list("Event", "").await;
    assert_eq!(events.iter().find(|it| it["reason"] == "PolicyNotEnforced"), None);
}

/// Gives the records the exemptions that 0.1.1 would have stored. The next operator signs them with a new key.
async fn store_as_0_1_1(env: &OperatorEnv, exemptions: &Value) {
    for secret in env.list("Secret", "owner=helm").await {
        let mut release = unpack(&secret);
        let files = release["chart"]["files"].as_array_mut().unwrap();
        let file = files.iter_mut().find(|it| it["name"] == "barbless-release.json").unwrap();
        let packed = STANDARD.decode(file["data"].as_str().unwrap()).unwrap();
        let mut identity: Value = serde_json::from_reader(flate2::read::GzDecoder::new(packed.as_slice())).unwrap();
        identity["exemptions"] = exemptions.clone();
        file["data"] = STANDARD.encode(identity.to_string()).into();
        let path = format!("secrets/{}", secret["metadata"]["name"].as_str().unwrap());
        env.send("PATCH", "api/v1", &path, &json!({"data": {"release": pack(&release)}})).await.unwrap();
    }
    env.replace_record_key().await;
}

#[tokio::test]
async fn a_release_from_before_a_rule_runs_and_rolls_back_and_a_change_needs_the_grant() {
    let env = OperatorEnv::new().await;
    configure(&env, json!({"enforcement": "audit"}));
    for name in ["first", "second"] {
        env.send("POST", "apis/apps/v1", "statefulsets", &of_kind("StatefulSet", name)).await.unwrap();
    }
    let agent = workload("agent", json!({"hostPID": true}));
    for (version, scaled) in [("1.0.0", "first"), ("2.0.0", "second"), ("3.0.0", "second")] {
        env.publish(&package("shop", version, &[autoscaler("StatefulSet", scaled), agent.clone()]));
    }
    let runs = async |version: &str| {
        env.change("web", json!({"packageVersion": version})).await;
        env.shows("web", "version", json!(version)).await;
        env.ready("web").await;
    };
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    runs("1.0.0").await;
    runs("2.0.0").await;
    operator.stop().await;
    store_as_0_1_1(&env, &json!({"package": "shop", "needs": ["pod:hostPID=true"]})).await;
    for event in env.list("Event", "").await {
        let path = format!("events/{}", event["metadata"]["name"].as_str().unwrap());
        env.send("DELETE", "api/v1", &path, &json!({})).await.unwrap();
    }

    configure(&env, json!({}));
    let _operator = env.operator(&[]).await;
    env.change("web", json!({"packageVersion": "3.0.0"})).await;
    env.fails_with("web", "PodSecurityNotGranted").await;
    runs("2.0.0").await;
    if !env.api.has_faults() {
        warns(&env, "PolicyNotEnforced", "StatefulSet 'second'").await;
    }
    env.cluster.annotate_application(&env.id("web"), ROLLBACK_TO, Some("1")).await.unwrap();
    env.shows("web", "version", json!("1.0.0")).await;
}
