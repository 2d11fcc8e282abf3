//! The life of applications under an operator. The reference is Deckhouse's behaviour.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn an_application_is_installed_changed_upgraded_in_place_and_purged() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.publish(&witnessed("shop", "2.0.0", ""));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    let web = env.ready("web").await;
    assert_eq!(web["metadata"]["finalizers"], json!([barbless_cluster::FINALIZER]));
    assert_eq!(web["status"]["lastAppliedConfiguration"], json!({"word": "hello"}));
    let run = &web["status"]["recentRuns"][1];
    assert_eq!([&run["hook"], &run["binding"], &run["result"]], ["before", "beforeHelm", "Succeeded"]);
    let first = env.config_map("web-config").await;

    env.change("web", json!({"settings": {"word": "again"}})).await;
    env.ready("web").await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "again", "ready means applied");

    env.change("web", json!({"packageVersion": "v2.0.0"})).await;
    let web = env.ready("web").await;
    assert_eq!(web["status"]["currentVersion"]["version"], "2.0.0");
    assert_eq!(condition(&web, "UpdateInstalled"), "True/UpdateInstalled");
    let second = env.config_map("web-config").await;
    assert_eq!([&second["metadata"]["uid"], &second["data"]["version"]], [&first["metadata"]["uid"], &json!("2.0.0")]);
    assert_eq!(env.marks("web").await, [2, 3, 0, 0]);
    eventually("its Event", async || {
        let events = env.list("Event", "").await;
        let told = events.iter().any(|it| {
            it["reason"] == "Reconciled"
                && it["message"] == "version 2.0.0 is ready (generation 3)"
                && it["involvedObject"]["uid"] == web["metadata"]["uid"]
        });
        told.then_some(()).ok_or_else(|| format!("{events:?}"))
    })
    .await;

    env.delete("web").await;
    assert_eq!(env.marks("web").await, [2, 3, 1, 1]);
    for kind in ["ConfigMap", "Secret"] {
        assert_eq!(env.list(kind, "packages.deckhouse.io/instance").await, Vec::<Value>::new());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_version_that_is_not_there_leaves_the_old_one_at_work() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    let first = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"packageVersion": "9.0.0", "settings": {"word": "never"}})).await;
    assert!(env.stalled("web", "DownloadFailed").await.contains("9.0.0"));
    let web = env.wait_for_application("web", "serving", |it| condition(it, "Scaled") == "True/Scaled").await;
    assert_eq!(condition(&web, "Ready"), "False/DownloadFailed");
    assert_eq!(web["status"]["lastAppliedConfiguration"]["word"], "hello");
    first.stop().await;
    let _second = env.operator(&[]).await;
    env.delete("web").await;
    assert_eq!(env.marks("web").await[2..], [1, 1], "the delete hooks are those of what was installed");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_package_that_is_not_there_is_taken_when_it_comes_and_delays_no_deletion() {
    let env = OperatorEnv::new().await;
    let _operator = env.operator(&["--retry-first=1h", "--retry-max=1h"]).await;
    for (name, package) in [("late", "late"), ("never", "never"), ("misspelt", "No_Name")] {
        env.install(name, package, json!({})).await;
        env.stalled(name, "DownloadFailed").await;
    }
    env.delete("never").await;
    env.delete("misspelt").await;
    env.publish(&plain("late", "1.0.0", ""));
    env.cluster.annotate_application(&env.id("late"), "packages.deckhouse.io/retry", Some("1")).await.unwrap();
    env.ready("late").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn requirements_are_watched_and_each_unmet_one_is_named() {
    let env = OperatorEnv::new().await;
    let needs = "requirements: {kubernetes: {constraint: '>= 1.20'}, deckhouse: {constraint: '>= 1.70'}, modules: {mandatory: [{name: db}]}}";
    env.publish(&witnessed("shop", "1.0.0", needs));
    env.publish(&plain("db", "1.0.0", ""));
    env.platform(&json!({"version": "1.60.0"}));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    let web =
        env.wait_for_application("web", "waiting", |it| condition(it, "Installed") == "False/RequirementsUnmet").await;
    assert_eq!(
        web["status"]["summary"]["message"],
        "Deckhouse: required >= 1.70, found 1.60.0; module db: required enabled, found not enabled"
    );

    env.platform(&json!({"version": "1.70.0"}));
    env.install("store", "db", json!({})).await;
    env.ready("web").await;
    env.delete("store").await;
    env.suspended("web").await;
    assert_eq!(env.marks("web").await[2..], [1, 1]);
    assert!(env.config_map("d8a-web-orphan").await.is_object(), "orphans stay");

    env.platform(&json!({"version": "1.70.0", "modules": {"db": "3.0.0"}}));
    env.ready("web").await;
    env.platform(&json!({"version": "1.70.0", "modules": {"db": "3.0.0"}, "values": {"domain": "example.org"}}));
    env.shows("web", "domain", json!("example.org")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_that_is_upgraded_is_noticed() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "requirements: {kubernetes: {constraint: '>= 1.99'}}"));
    let upgraded = CancellationToken::new();
    let (mut version, is_upgraded) = (env.api.client().apiserver_version().await.unwrap(), upgraded.clone());
    let answer = move || async move {
        if is_upgraded.is_cancelled() {
            version.git_version = "v1.99.0-eks-1".to_owned();
        }
        axum::Json(version)
    };
    let router = axum::Router::new().route("/version", axum::routing::get(answer)).fallback_service(env.api.router());
    let _operator = env.operator_on(router, &["--restoration-interval=1s"]).await;
    env.install("web", "shop", json!({})).await;
    env.wait_for_application("web", "waiting", |it| condition(it, "Installed") == "False/RequirementsUnmet").await;
    upgraded.cancel();
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_are_restored_and_in_maintenance_left_alone() {
    const LABEL: &str = "maintenance.deckhouse.io/no-resource-reconciliation";
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let _operator = env.operator(&["--restoration-interval=1s"]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    env.shows("web", "word", json!("hello")).await;

    env.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    assert_eq!(condition(&env.ready("web").await, "Managed"), "False/NoResourceReconciliation");
    assert_eq!(env.list("ConfigMap", LABEL).await.len(), 1);
    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    env.change("web", json!({"settings": {"word": "later"}})).await;
    let web = env.wait_for_application("web", "stalled", |it| condition(it, "Stalled") == "True/InMaintenance").await;
    assert_eq!(condition(&web, "Ready"), "False/InMaintenance");
    assert_eq!(web["status"]["lastAppliedConfiguration"]["word"], "hello");
    assert_eq!(env.config_map("web-config").await, Value::Null);

    env.change("web", json!({"maintenance": null})).await;
    env.shows("web", "word", json!("later")).await;
    assert_eq!(env.list("ConfigMap", LABEL).await.len(), 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn nothing_is_granted_unless_it_is_said_and_a_grant_can_be_taken_back() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.configure(&json!({}), &json!([]));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    assert!(env.stalled("web", "HookInitializationFailed").await.contains("not granted"));
    assert_eq!(env.marks("web").await, [0; 4]);
    env.platform(&json!({}));
    env.ready("web").await;
    env.configure(&json!({}), &json!([{"packages": ["shop"], "namespaces": ["elsewhere"], "asRequested": true}]));
    env.stalled("web", "HookInitializationFailed").await;
    assert!(env.config_map("web-config").await.is_object(), "what runs stays");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_that_hangs_is_told_keeps_its_name_and_has_a_way_out() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    let _operator = env.operator(&[]).await;
    let (id, api) = (env.id("web"), "apis/deckhouse.io/v1alpha1");
    let recreated = json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "web"},
        "spec": {"packageName": "shop", "packageVersion": "1.0.0", "settings": {"failIn": "beforeDeleteHelm"}},
    });
    let ways_out =
        [json!({"finalizers": null}), json!({"annotations": {"packages.deckhouse.io/skip-delete-hooks": "true"}})];
    for way_out in ways_out {
        env.send("POST", api, "applications", &recreated).await.unwrap();
        env.ready("web").await;
        env.cluster.delete_application(&id).await.unwrap();
        assert!(env.stalled("web", "DeletionFailed").await.contains("beforeDeleteHelm fails"));
        let refusal = env.send("POST", api, "applications", &recreated).await.unwrap_err().to_string();
        assert!(refusal.contains("being deleted"), "{refusal}");
        env.send("PATCH", api, "applications/web", &json!({"metadata": way_out})).await.unwrap();
        env.wait_for_application("web", "gone", Value::is_null).await;
    }
    assert_eq!(env.config_map("web-config").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn what_was_asked_while_no_operator_ran_is_judged_by_what_was_applied() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let first = env.operator(&[]).await;
    for name in ["moved", "back"] {
        env.install(name, "shop", json!({"zone": "a"})).await;
        env.ready(name).await;
    }
    env.change("back", json!({"settings": {"word": "wrong"}})).await;
    env.ready("back").await;
    first.stop().await;
    env.change("moved", json!({"settings": {"zone": "b"}})).await;
    env.cluster.annotate_application(&env.id("back"), barbless_package::request::ROLLBACK_TO, Some("1")).await.unwrap();
    let _second = env.operator(&[]).await;
    assert!(env.stalled("moved", "SettingsInvalid").await.contains("zone"));
    let moved = env.wait_for_application("moved", "serving", |it| condition(it, "Scaled") == "True/Scaled").await;
    assert_eq!(condition(&moved, "Ready"), "False/SettingsInvalid");
    env.wait_for_application("moved", "as applied", |it| it["status"]["lastAppliedConfiguration"]["zone"] == "a").await;
    env.shows("back", "word", json!("hello")).await;
    env.rolled_back("back").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn resource_requests_reach_workloads_and_addresses_the_status() {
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
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/web.yaml", templates));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    assert_eq!(
        env.ready("web").await["status"]["urls"],
        json!([{"url": "http://shop.example.org/", "description": "Shop"}])
    );
    let requests = json!([{"kind": "Deployment", "name": "web", "replicas": 2}]);
    env.change("web", json!({"resourceRequests": requests, "update": {"mode": "Auto"}})).await;
    assert_eq!(condition(&env.ready("web").await, "RequestsAccepted"), "False/UpdatesAreManual");
    assert_eq!(env.object("apps/v1", "Deployment", "web").await["status"]["readyReplicas"], 2);

    env.change("web", json!({"resourceRequests": [{"kind": "Deployment", "name": "wbe", "replicas": 3}]})).await;
    env.fails_with("web", "ResourceRequestMatchesNothing").await;
    assert_eq!(env.object("apps/v1", "Deployment", "web").await["spec"]["replicas"], 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_waits_for_its_requirements_and_the_old_version_stays() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.publish(&witnessed("shop", "2.0.0", NEEDS_DB));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.wait_for_application("web", "waiting", |it| {
        it["status"]["summary"].to_string().contains("version 2.0.0: module db")
    })
    .await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    env.shows("web", "version", json!("2.0.0")).await;
    assert_eq!(env.marks("web").await[2..], [0, 0]);
}
