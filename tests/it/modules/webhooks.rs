//! Webhook bindings, with the hooks of `tests/guests/webhooks`.

use barbless_cluster::{TrustStore, WatchEvent, WatchSpec};
use barbless_package::hook::webhook::WebhookKind::{self, Conversion, Mutating, Validating};
use barbless_package::hook::webhook::registration::configuration_name;
use barbless_package::run::RunEnd;
use base64::Engine as _;
use futures::StreamExt as _;

use super::*;
use crate::operator::chart;
use crate::support::{TestCluster, with_timeout};

const HTTPS: &[&str] = &["--secure-listen=127.0.0.1:0"];
const CRD: &str = "baskets.webhooks.example.com";

fn definition() -> Value {
    let versions = ["v1", "v2", "v3"].map(|name| {
        let spec = json!({"type": "object", "properties": {name: {"type": "integer"}}});
        json!({"name": name, "served": true, "storage": name == "v3",
            "schema": {"openAPIV3Schema": {"type": "object", "properties": {"spec": spec}}}})
    });
    json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": CRD},
        "spec": {"group": "webhooks.example.com", "scope": "Namespaced", "versions": versions,
            "names": {"plural": "baskets", "kind": "Basket"}}})
}

/// The module `policy`, which asks for the namespace of the modules and, in vain, for that of the operator.
fn put_policy(platform: &TestPlatform, bindings: &[(&str, &str)]) {
    let own = platform.env.api.namespace();
    let permissions = json!([
        {"apiGroups": ["*"], "kinds": ["*"], "verbs": ["validate", "mutate"], "namespaces": [own, format!("{own}-mod*")]},
        {"apiGroups": ["rbac.authorization.k8s.io"], "kinds": ["Role"], "verbs": ["validate"], "names": ["a*", "it's"]},
        {"apiGroups": [""], "kinds": ["ServiceAccount"], "verbs": ["watch"], "namespaces": ["*"]},
        {"apiGroups": ["apiextensions.k8s.io"], "kinds": ["CustomResourceDefinition"], "verbs": ["apply"], "cluster": true},
    ]);
    let source =
        module("policy", &format!("permissions: {permissions}")).with("crds/baskets.yaml", &definition().to_string());
    platform.put("modules/policy", &with_guest(source, "webhooks", bindings));
}

/// Asks until the answer or the refusal has this text: a real server takes a moment to heed a configuration.
async fn answers(platform: &TestPlatform, method: &str, path: &str, body: Value, text: &str) -> String {
    eventually(&format!("{text} at {path}"), async || {
        let answer = platform.env.request(method, path, &body).await;
        let answer = answer.map_or_else(|error| error.to_string(), |object| format!("accepted {object}"));
        if answer.contains(text) { Ok(answer) } else { Err(answer) }
    })
    .await
}

/// Tries to create a ConfigMap.
async fn creation(platform: &TestPlatform, namespace: &str, metadata: Value, text: &str) -> String {
    let path = format!("/api/v1/namespaces/{namespace}/configmaps?dryRun=All");
    answers(platform, "POST", &path, json!({"metadata": metadata}), text).await
}

async fn registration(platform: &TestPlatform, kind: WebhookKind, holds: impl Fn(&Value) -> bool) -> Value {
    let name = configuration_name(platform.env.api.namespace(), "policy");
    platform.wait_for_object(kind.gvk(), "", if kind == Conversion { CRD } else { &name }, holds).await
}

async fn fails_with(platform: &TestPlatform, text: &str) {
    platform.wait_for_object(crd::gvk("Module"), "", "policy", |it| it["status"].to_string().contains(text)).await;
}

async fn ban(platform: &TestPlatform, name: &str) {
    let metadata = json!({"name": name, "labels": {"banned": ""}});
    platform.apply(json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata})).await;
    creation(platform, &platform.namespace(), json!({"name": name}), &format!("{name} is banned")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn admission_webhooks_stay_within_their_grant_and_go_with_their_module() {
    let platform = TestPlatform::new().await;
    let here = &platform.namespace();
    put_policy(&platform, &[]);
    let operator = platform.operator(HTTPS).await;
    platform.ready("policy").await;
    ban(&platform, "evil").await;
    let told = |hook: &str, what: &str| json!({"name": "a", "labels": {"stamp": ""}, "annotations": {hook: what}});
    creation(&platform, here, told("stamp", "nothing"), r#""data":{"word":"hello"}"#).await;
    for what in ["panic", "spin"] {
        assert!(!creation(&platform, here, told("stamp", what), "accepted").await.contains("hello"));
    }
    creation(&platform, here, told("guard", "chatter"), "accepted").await;
    creation(&platform, here, told("guard", "write"), "cannot request operations or change values").await;
    let secret = json!({"metadata": told("guard", "panic"), "data": {"key": "dG9wLXNlY3JldA=="}});
    let path = format!("/api/v1/namespaces/{here}/secrets?dryRun=All");
    assert!(!answers(&platform, "POST", &path, secret, "panicked").await.contains("dG9w"));
    let records = operator.shared.services.runs.of("policy");
    assert!(records.iter().any(|it| it.log.iter().any(|line| line.message == "denied: evil is banned")));
    // The hook gets 80% of its timeout of 2 s, and 16 KiB of log.
    let time_limits = records.iter().filter_map(|it| match it.end {
        RunEnd::TimedOut { limit_ms, .. } => Some(limit_ms),
        _ => None,
    });
    assert!(time_limits.max().is_some_and(|limit| limit <= 1600));
    let lines = records.iter().map(|it| it.log.iter().filter(|line| line.message.starts_with("xxx")).count());
    assert!(matches!(lines.max(), Some(14..=16)));
    assert!(records.iter().all(|it| !json!(it.trigger).to_string().contains("dG9w")));
    let roles = format!("/apis/rbac.authorization.k8s.io/v1/namespaces/{here}/roles");
    let of_host = json!({"metadata": {"name": "an-operator", "labels": {"app.kubernetes.io/name": "barbless"}}});
    answers(&platform, "POST", &roles, of_host, "accepted").await;

    // Nobody answers: the API server itself has to keep the webhook within its grant.
    operator.stop().await;
    creation(&platform, here, json!({"name": "a"}), "failed calling webhook").await;
    for (namespace, name) in
        [(platform.env.api.namespace(), "a"), ("kube-public", "a"), (here, "sh.helm.release.v1.a.v1"), (here, "exempt")]
    {
        creation(&platform, namespace, json!({"name": name}), "accepted").await;
    }
    answers(&platform, "POST", &roles, json!({"metadata": {"name": "it's"}}), "failed calling webhook").await;
    answers(&platform, "POST", &roles, json!({"metadata": {"name": "other"}}), "accepted").await;
    answers(
        &platform,
        "PATCH",
        &format!("{roles}/an-operator"),
        json!({"metadata": {"labels": {"a": "b"}}}),
        "accepted",
    )
    .await;

    // Its ConfigMap needs the webhook of a module that has no turn, and so no watches, before it is installed.
    platform.put("modules/first", &module("first", "critical: true"));
    let operator = platform.operator(HTTPS).await;
    platform.ready("first").await;
    platform.configure("policy", json!({"enabled": false})).await;
    platform.disabled("policy").await;
    registration(&platform, Mutating, Value::is_null).await;
    creation(&platform, here, json!({"name": "evil"}), "accepted").await;
    platform.configure("policy", json!({"enabled": true})).await;
    platform.ready("policy").await;
    ban(&platform, "worse").await;

    // Nor does a module that is gone hold up the converge.
    operator.stop().await;
    std::fs::remove_dir_all(platform.env.path("platform/modules/policy")).unwrap();
    platform.put("modules/second", &module("second", "critical: true"));
    let operator = platform.operator(HTTPS).await;
    platform.ready("second").await;
    registration(&platform, Validating, Value::is_null).await;
    platform.configure("policy", json!({"enabled": false})).await;
    platform.wait_for_object(crd::gvk("Module"), "", "policy", Value::is_null).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_first_installation_that_failed_leaves_no_webhook_behind() {
    let platform = TestPlatform::new().await;
    put_policy(&platform, &[]);
    platform.put("modules/policy", &PackageSource::new().with("templates/bad.yaml", "{{ fail `not today` }}"));
    let operator = platform.operator(HTTPS).await;
    registration(&platform, Validating, Value::is_object).await;
    operator.stop().await;
    platform.configure("policy", json!({"enabled": false})).await;
    let operator = platform.operator(HTTPS).await;
    registration(&platform, Validating, Value::is_null).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standby_forwards_and_registrations_follow_certificates_and_grants() {
    let platform = TestPlatform::new().await;
    let (own, here) = (platform.env.api.namespace(), &platform.namespace());
    put_policy(&platform, &[]);
    let plain = platform.operator(&[]).await;
    fails_with(&platform, "no HTTPS server").await;
    plain.stop().await;
    let leader = platform.operator(HTTPS).await;
    platform.ready("policy").await;

    // Another name takes another generation of certificates.
    let standby = platform.operator(&[HTTPS[0], "--tls-san=other.example.com"]).await;
    let bundle = eventually("two CAs", async || {
        let bundle = TrustStore::new(platform.env.cluster.clone(), own, None, false).bundle().await.unwrap().unwrap();
        if bundle.matches("BEGIN").count() == 2 { Ok(bundle) } else { Err(bundle) }
    });
    let bundle = base64::engine::general_purpose::STANDARD.encode(bundle.await);
    for kind in WebhookKind::ALL {
        registration(&platform, kind, |it| it.to_string().contains(&bundle)).await;
    }
    let live = registration(&platform, Validating, |_| true).await;
    let [from, to] = [&leader, &standby].map(|it| it.shared.config.https.secure_listen.unwrap().to_string());
    let url = live["webhooks"][0]["clientConfig"]["url"].as_str().unwrap().replace(&from, &to);
    barbless_engine::tls::install_provider();
    let client = reqwest::Client::builder().no_proxy().tls_danger_accept_invalid_certs(true).build().unwrap();
    let review = json!({"request": {"uid": "u", "resource": {"group": "", "resource": "secrets"}, "namespace": here, "name": "evil"}});
    let ask = async |url: &str| client.post(url).body(review.to_string()).send().await.unwrap();
    ban(&platform, "evil").await;
    assert_eq!(ask(&format!("{url}0")).await.status(), 404);
    eventually("the leader's answer", async || {
        let answer = ask(&url).await.text().await.unwrap();
        if answer.contains("evil is banned") { Ok(()) } else { Err(answer) }
    })
    .await;
    standby.stop().await;

    let rest =
        json!({"apiGroups": ["*"], "kinds": ["*"], "verbs": ["watch", "apply"], "namespaces": ["*"], "cluster": true});
    platform.grant(&json!([{"modules": ["*"], "permissions": [rest]}]));
    fails_with(&platform, "'validate' on ConfigMap").await;
    registration(&platform, Validating, Value::is_null).await;
    leader.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn conversions_are_chained_keep_the_message_of_the_hook_and_outlive_their_module() {
    let platform = TestPlatform::new().await;
    put_policy(&platform, &[]);
    let operator = platform.operator(HTTPS).await;
    platform.ready("policy").await;
    let at = |version: &str, rest: &str| {
        format!("/apis/webhooks.example.com/{version}/namespaces/{}/baskets{rest}", platform.namespace())
    };
    let basket = |name: &str, size: u32| json!({"apiVersion": "webhooks.example.com/v1", "kind": "Basket", "metadata": {"name": name}, "spec": {"v1": size}});
    let get = async |path: String, text: &str| answers(&platform, "GET", &path, Value::Null, text).await;
    let message = "conversion webhook for webhooks.example.com/v1, Kind=Basket failed: module policy: hook 'baskets'";
    assert!(answers(&platform, "POST", &at("v1", ""), basket("a", 13), message).await.contains("no basket holds 13"));
    // The validating webhook sees v2.
    answers(&platform, "POST", &at("v1", "?dryRun=All"), basket("a", 99), "a is banned").await;
    for name in ["a", "b"] {
        answers(&platform, "POST", &at("v1", ""), basket(name, 1), r#""spec":{"v1":1}"#).await;
    }
    get(at("v3", "/a"), r#""spec":{"v3":1}"#).await;
    let mut watch = platform
        .env
        .cluster
        .watch(WatchSpec::all(Gvk::parse("webhooks.example.com/v1", "Basket").unwrap(), None))
        .boxed();
    let mut shown = async |size: u32| loop {
        match with_timeout("a watch event", watch.next()).await.unwrap() {
            WatchEvent::Synced(all) if all.iter().any(|it| it["spec"]["v1"] == size) => break,
            WatchEvent::Applied(one) if one["spec"]["v1"] == size => break,
            _ => {}
        }
    };
    shown(1).await;
    answers(&platform, "PATCH", &at("v2", "/a"), json!({"spec": {"v2": 2}}), "accepted").await;
    shown(2).await;
    answers(&platform, "DELETE", &at("v1", "/b"), json!({}), "accepted").await;

    platform.configure("policy", json!({"enabled": false})).await;
    platform.disabled("policy").await;
    get(at("v2", ""), r#""spec":{"v2":2}"#).await;
    converged(&operator).await;
    operator.stop().await;

    put_policy(&platform, &[("baskets", "onStartup: 1")]);
    let operator = platform.operator(HTTPS).await;
    get(at("v1", "/a"), "failed: module policy").await;
    get(at("v3", "/a"), r#""spec":{"v3":2}"#).await;
    platform.configure("policy", json!({"enabled": true})).await;
    fails_with(&platform, "no hook converts them any more").await;
    operator.stop().await;

    let mut unconverted = definition();
    unconverted["spec"]["conversion"] = json!({"strategy": "None"});
    platform.put("modules/policy", &PackageSource::new().with("crds/baskets.yaml", &unconverted.to_string()));
    let operator = platform.operator(HTTPS).await;
    platform.ready("policy").await;
    registration(&platform, Conversion, |it| it["spec"]["conversion"] == unconverted["spec"]["conversion"]).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rights_of_the_chart_suffice_for_the_life_of_a_module() {
    let platform =
        TestPlatform::on(TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await)
            .await;
    let own = platform.env.api.namespace();
    let chart = chart::chart(json!({"modules": {"enabled": true}, "watchNamespace": own}));
    for manifest in chart.render(own, 1, &barbless_template::NoLookup).unwrap().manifests {
        if manifest.object["apiVersion"] == "rbac.authorization.k8s.io/v1" {
            platform.apply(manifest.object).await;
        }
    }
    // Its snapshot would take a right in all namespaces.
    put_policy(&platform, &[("guard", "onStartup: 1")]);
    let (router, forbidden) = chart::router_as(&platform.env, "barbless");
    let flags = [HTTPS[0], "--install-crds", &format!("--modules={}", platform.env.path("platform").display())];
    let operator = platform.env.operator_on(router.clone(), &flags).await;
    platform.configure("policy", json!({"version": 1, "settings": {"word": "bye"}})).await;
    platform.shows("policy", "word", json!("bye")).await;
    platform.ready("policy").await;
    operator.stop().await;
    std::fs::remove_dir_all(platform.env.path("platform/modules/policy")).unwrap();
    platform.put("modules/other", &module("other", ""));
    let operator = platform.env.operator_on(router, &flags).await;
    platform.configure("policy", json!({"enabled": false})).await;
    platform.wait_for_object(crd::gvk("Module"), "", "policy", Value::is_null).await;
    operator.stop().await;
    assert_eq!(*forbidden.lock().unwrap(), [].into());
}
