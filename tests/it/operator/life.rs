//! The life of applications under an operator. Rows are those of Deckhouse's behaviour.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn lc01_lc16_an_application_is_installed_changed_upgraded_in_place_and_purged() {
    let stage = Stage::new().await;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    stage.publish(&witnessed("shop", "2.0.0", ""));
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    let web = stage.ready("web").await;
    assert_eq!(web["metadata"]["finalizers"], json!([barbless_cluster::FINALIZER]));
    assert_eq!(web["status"]["lastAppliedConfiguration"], json!({"word": "hello"}));
    let run = &web["status"]["recentRuns"][1];
    assert_eq!([&run["hook"], &run["binding"], &run["result"]], ["before", "beforeHelm", "Succeeded"]);
    let first = stage.config_map("web-config").await;

    stage.change("web", json!({"settings": {"word": "again"}})).await;
    stage.ready("web").await;
    assert_eq!(stage.config_map("web-config").await["data"]["word"], "again", "ready means applied");

    stage.change("web", json!({"packageVersion": "v2.0.0"})).await;
    let web = stage.ready("web").await;
    assert_eq!(web["status"]["currentVersion"]["version"], "2.0.0");
    assert_eq!(condition(&web, "UpdateInstalled"), "True/UpdateInstalled");
    let second = stage.config_map("web-config").await;
    assert_eq!([&second["metadata"]["uid"], &second["data"]["version"]], [&first["metadata"]["uid"], &json!("2.0.0")]);
    assert_eq!(stage.marks("web").await, [2, 3, 0, 0]);
    eventually("its Event", async || {
        let events = stage.list("Event", "").await;
        let told = events.iter().any(|it| {
            it["reason"] == "Reconciled"
                && it["message"] == "version 2.0.0 is ready (generation 3)"
                && it["involvedObject"]["uid"] == web["metadata"]["uid"]
        });
        told.then_some(()).ok_or_else(|| format!("{events:?}"))
    })
    .await;

    stage.delete("web").await;
    assert_eq!(stage.marks("web").await, [2, 3, 1, 1]);
    for kind in ["ConfigMap", "Secret"] {
        assert_eq!(stage.list(kind, "packages.deckhouse.io/instance").await, Vec::<Value>::new());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn b37_a_version_that_is_not_there_leaves_the_old_one_at_work() {
    let stage = Stage::new().await;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    let first = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    stage.change("web", json!({"packageVersion": "9.0.0", "settings": {"word": "never"}})).await;
    assert!(stage.stalled("web", "DownloadFailed").await.contains("9.0.0"));
    let web = stage.until("web", "serving", |it| condition(it, "Ready") == "True/Ready").await;
    assert_eq!(web["status"]["lastAppliedConfiguration"]["word"], "hello");
    first.stop().await;
    let _second = stage.operator(&[]).await;
    stage.delete("web").await;
    assert_eq!(stage.marks("web").await[2..], [1, 1], "the delete hooks are those of what was installed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_package_that_is_not_there_is_taken_when_it_comes_and_delays_no_deletion() {
    let stage = Stage::new().await;
    let _operator = stage.operator(&["--retry-first=1h", "--retry-max=1h"]).await;
    for (name, package) in [("late", "late"), ("never", "never"), ("misspelt", "No_Name")] {
        stage.install(name, package, json!({})).await;
        stage.stalled(name, "DownloadFailed").await;
    }
    stage.delete("never").await;
    stage.delete("misspelt").await;
    stage.publish(&plain("late", "1.0.0", ""));
    stage.cluster.annotate_application(&stage.id("late"), "packages.deckhouse.io/retry", Some("1")).await.unwrap();
    stage.ready("late").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lc15_requirements_are_watched_and_each_unmet_one_is_named() {
    let stage = Stage::new().await;
    let needs = "requirements: {kubernetes: {constraint: '>= 1.20'}, deckhouse: {constraint: '>= 1.70'}, modules: {mandatory: [{name: db}]}}";
    stage.publish(&witnessed("shop", "1.0.0", needs));
    stage.publish(&plain("db", "1.0.0", ""));
    stage.platform(&json!({"version": "1.60.0"}));
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    let web = stage.until("web", "waiting", |it| condition(it, "Installed") == "False/RequirementsUnmet").await;
    assert_eq!(
        web["status"]["summary"]["message"],
        "Deckhouse: required >= 1.70, found 1.60.0; module db: required enabled, found not enabled"
    );

    stage.platform(&json!({"version": "1.70.0"}));
    stage.install("store", "db", json!({})).await;
    stage.ready("web").await;
    stage.delete("store").await;
    stage.suspended("web").await;
    assert_eq!(stage.marks("web").await[2..], [1, 1]);
    assert!(stage.config_map("d8a-web-orphan").await.is_object(), "orphans stay");

    stage.platform(&json!({"version": "1.70.0", "modules": {"db": "3.0.0"}}));
    stage.ready("web").await;
    stage.platform(&json!({"version": "1.70.0", "modules": {"db": "3.0.0"}, "values": {"domain": "example.org"}}));
    stage.shows("web", "domain", json!("example.org")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn b64_a_cluster_that_is_upgraded_is_noticed() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", "requirements: {kubernetes: {constraint: '>= 1.99'}}"));
    let upgraded = CancellationToken::new();
    let (mut version, is_upgraded) = (stage.api.client().apiserver_version().await.unwrap(), upgraded.clone());
    let answer = move || async move {
        if is_upgraded.is_cancelled() {
            version.git_version = "v1.99.0-eks-1".to_owned();
        }
        axum::Json(version)
    };
    let router = axum::Router::new().route("/version", axum::routing::get(answer)).fallback_service(stage.api.router());
    let _operator = stage.operator_on(router, &["--restoration-interval=1s"]).await;
    stage.install("web", "shop", json!({})).await;
    stage.until("web", "waiting", |it| condition(it, "Installed") == "False/RequirementsUnmet").await;
    upgraded.cancel();
    stage.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lc18_lc19_objects_are_restored_and_in_maintenance_left_alone() {
    const LABEL: &str = "maintenance.deckhouse.io/no-resource-reconciliation";
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    let _operator = stage.operator(&["--restoration-interval=1s"]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    stage.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    stage.shows("web", "word", json!("hello")).await;

    stage.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    assert_eq!(condition(&stage.ready("web").await, "Managed"), "False/NoResourceReconciliation");
    assert_eq!(stage.list("ConfigMap", LABEL).await.len(), 1);
    stage.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    stage.change("web", json!({"settings": {"word": "later"}})).await;
    let web = stage.until("web", "at rest", |it| condition(it, "Reconciling").is_empty()).await;
    assert_eq!(web["status"]["lastAppliedConfiguration"]["word"], "hello");
    assert_eq!(stage.config_map("web-config").await, Value::Null);

    stage.change("web", json!({"maintenance": null})).await;
    stage.shows("web", "word", json!("later")).await;
    assert_eq!(stage.list("ConfigMap", LABEL).await.len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_granted_unless_it_is_said_and_a_grant_can_be_taken_back() {
    let stage = Stage::new().await;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    stage.configure(&json!({}), &json!([]));
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    assert!(stage.stalled("web", "HookInitializationFailed").await.contains("not granted"));
    assert_eq!(stage.marks("web").await, [0; 4]);
    stage.platform(&json!({}));
    stage.ready("web").await;
    stage.configure(&json!({}), &json!([{"packages": ["shop"], "namespaces": ["elsewhere"], "asRequested": true}]));
    stage.stalled("web", "HookInitializationFailed").await;
    assert!(stage.config_map("web-config").await.is_object(), "what runs stays");
}

#[tokio::test(flavor = "multi_thread")]
async fn lc22_a_deletion_that_hangs_is_told_keeps_its_name_and_has_a_way_out() {
    let stage = Stage::new().await;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    let _operator = stage.operator(&[]).await;
    let (id, api) = (stage.id("web"), "apis/deckhouse.io/v1alpha1");
    let anew = json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "web"},
        "spec": {"packageName": "shop", "packageVersion": "1.0.0", "settings": {"failIn": "beforeDeleteHelm"}},
    });
    let ways_out =
        [json!({"finalizers": null}), json!({"annotations": {"packages.deckhouse.io/skip-delete-hooks": "true"}})];
    for way_out in ways_out {
        stage.send("POST", api, "applications", &anew).await.unwrap();
        stage.ready("web").await;
        stage.cluster.delete_application(&id).await.unwrap();
        assert!(stage.stalled("web", "DeletionFailed").await.contains("beforeDeleteHelm fails"));
        let refusal = stage.send("POST", api, "applications", &anew).await.unwrap_err().to_string();
        assert!(refusal.contains("being deleted"), "{refusal}");
        stage.send("PATCH", api, "applications/web", &json!({"metadata": way_out})).await.unwrap();
        stage.until("web", "gone", Value::is_null).await;
    }
    assert_eq!(stage.config_map("web-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn b47_what_was_asked_while_no_operator_ran_is_judged_by_what_was_applied() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    let first = stage.operator(&[]).await;
    for name in ["moved", "back"] {
        stage.install(name, "shop", json!({"zone": "a"})).await;
        stage.ready(name).await;
    }
    stage.change("back", json!({"settings": {"word": "wrong"}})).await;
    stage.ready("back").await;
    first.stop().await;
    stage.change("moved", json!({"settings": {"zone": "b"}})).await;
    stage
        .cluster
        .annotate_application(&stage.id("back"), barbless_domain::request::ROLLBACK_TO, Some("1"))
        .await
        .unwrap();
    let _second = stage.operator(&[]).await;
    assert!(stage.stalled("moved", "SettingsInvalid").await.contains("zone"));
    stage.until("moved", "serving", |it| condition(it, "Ready") == "True/Ready").await;
    stage.until("moved", "as applied", |it| it["status"]["lastAppliedConfiguration"]["zone"] == "a").await;
    stage.shows("back", "word", json!("hello")).await;
    stage.ready("back").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn cr03_cr11_resource_requests_reach_workloads_and_addresses_the_status() {
    let templates = "apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: app, image: app}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: web
  annotations:
    packages.deckhouse.io/application-endpoint-description: Shop
    werf.io/track-termination-mode: NonBlocking
    argocd.argoproj.io/ignore-healthcheck: 'true'
spec: {rules: [{host: shop.example.org}]}
";
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", "").with("templates/web.yaml", templates));
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    assert_eq!(
        stage.ready("web").await["status"]["urls"],
        json!([{"url": "http://shop.example.org/", "description": "Shop"}])
    );
    let requests = json!([{"kind": "Deployment", "name": "web", "replicas": 2}]);
    stage.change("web", json!({"resourceRequests": requests, "update": {"mode": "Auto"}})).await;
    assert_eq!(condition(&stage.ready("web").await, "RequestsAccepted"), "False/UpdatesAreManual");
    assert_eq!(stage.object("apps/v1", "Deployment", "web").await["status"]["readyReplicas"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_waits_for_its_requirements_and_the_old_version_stays() {
    let stage = Stage::new().await;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    stage.publish(&witnessed("shop", "2.0.0", NEEDS_DB));
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    stage.change("web", json!({"packageVersion": "2.0.0"})).await;
    stage.until("web", "waiting", |it| it["status"]["summary"].to_string().contains("version 2.0.0: module db")).await;
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    stage.shows("web", "version", json!("2.0.0")).await;
    assert_eq!(stage.marks("web").await[2..], [0, 0]);
}
