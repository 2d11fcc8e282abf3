//! Releases that go from real Helm, or from a program that embeds it, to the operator and back.

use std::process::{Output, Stdio};

use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::IntoResponse as _;
use barbless_package::request::{TAKE_OVER, TAKE_OVER_FROM};
use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use crate::support::{OperatorEnv, eventually, pack, skip_without, text, unpack};

const TEMPLATES: &str = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: "{{ .Release.Name }}-config"}
data:
  word: {{ .Values.word }}
  step: "{{ .Values.step }}"
  {{- if eq (int .Values.step) 1 }}
  first: "yes"
  {{- end }}
  {{- if lt (int .Values.step) 3 }}
  early: "yes"
  {{- end }}
---
{{- $old := lookup "v1" "Secret" .Release.Namespace "login" }}
apiVersion: v1
kind: Secret
metadata: {name: login}
data:
  password: {{ dig "data" "password" (randAlphaNum 16 | b64enc) $old }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 0
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
        - name: c
          image: i
          env:
            - {name: A, value: one}
            {{- if .Values.duplicate }}
            - {name: A, value: {{ .Values.duplicate }} }
            {{- end }}
"#;

/// A cluster with the chart `shop`, and an API on a port on which Helm's field manager has this name.
async fn new_env(manager: &'static str) -> (OperatorEnv, AbortOnDropHandle<()>) {
    let env = OperatorEnv::new().await;
    grant(&env, &[]);
    let chart = env.path("packages/shop");
    std::fs::create_dir_all(chart.join("templates")).unwrap();
    for (path, content) in [
        ("Chart.yaml", "apiVersion: v2\nname: shop\nversion: 1.0.0\n"),
        ("values.yaml", "word: default\nstep: 1\n"),
        ("templates/all.yaml", TEMPLATES),
    ] {
        std::fs::write(chart.join(path), content).unwrap();
    }
    let rename = axum::middleware::map_request(move |mut request: Request| async move {
        let uri = request.uri().to_string().replace("fieldManager=helm", &format!("fieldManager={manager}"));
        *request.uri_mut() = uri.parse().unwrap();
        request
    });
    let server = env.serve(env.api.router().layer(rename)).await;
    (env, server)
}

fn grant(env: &OperatorEnv, take_over_from: &[&str]) {
    let permissions = json!([{"apiGroups": [""], "kinds": ["Secret"], "verbs": ["watch"]}]);
    env.configure(
        &json!({}),
        &json!([{"packages": ["*"], "permissions": permissions, "takeOver": true, "takeOverFrom": take_over_from}]),
    );
}

/// Runs Helm in the folder of the packages.
async fn helm(env: &OperatorEnv, line: &str) -> String {
    let mut helm = tokio::process::Command::new("helm");
    helm.args(line.split(' ')).current_dir(env.path("packages")).env("KUBECONFIG", env.path("kubeconfig"));
    helm.env("KUBECACHEDIR", env.path("cache")).env("NO_PROXY", "127.0.0.1").env_remove("HELM_NAMESPACE");
    let output = helm.stdin(Stdio::null()).output().await.unwrap();
    assert!(output.status.success(), "helm {line}: {}", text(&output.stderr));
    text(&output.stdout)
}

async fn eject(env: &OperatorEnv, arguments: &[&str]) -> Output {
    env.program().arg("eject").args(arguments).stdin(Stdio::null()).output().await.unwrap()
}

async fn ejected(env: &OperatorEnv, arguments: &[&str]) -> String {
    let output = eject(env, arguments).await;
    assert!(output.status.success(), "{}", text(&output.stderr));
    text(&output.stdout)
}

async fn adopt(env: &OperatorEnv, annotations: &[(&str, &str)]) {
    let annotations = Value::from_iter([(TAKE_OVER, "true")].iter().chain(annotations).copied());
    let application = json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
        "metadata": {"name": "shop", "annotations": annotations},
        "spec": {"packageName": "shop", "packageVersion": "1.0.0"},
    });
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &application).await.unwrap();
}

/// What no step of a migration may change.
async fn running(env: &OperatorEnv) -> Value {
    let (secret, web) = (env.object("v1", "Secret", "login").await, env.object("apps/v1", "Deployment", "web").await);
    assert!(secret["data"]["password"].is_string(), "{secret}");
    json!([secret["data"], secret["metadata"]["uid"], web["spec"], web["metadata"]["uid"]])
}

async fn config(env: &OperatorEnv) -> Value {
    env.config_map("shop-config").await["data"].take()
}

async fn second_step(env: &OperatorEnv) {
    env.change("shop", json!({"settings": {"step": 2}})).await;
    env.shows("shop", "step", json!("2")).await;
    env.ready("shop").await;
    assert_eq!(config(env).await, json!({"word": "mine", "step": "2", "early": "yes"}));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn a_release_goes_from_helm_to_the_operator_and_back_twice() {
    if skip_without("helm") {
        return;
    }
    let (env, _server) = new_env("helm").await;
    helm(&env, "install shop ./shop --set word=mine").await;
    let (before, _operator) = (running(&env).await, env.operator(&[]).await);
    adopt(&env, &[]).await;
    env.ready("shop").await;
    second_step(&env).await;

    let refused = eject(&env, &["shop"]).await;
    assert!(text(&refused.stderr).contains("ConfirmationRequired"), "{}", text(&refused.stderr));
    assert_eq!(env.ready("shop").await["spec"]["deletionPolicy"], Value::Null);
    assert!(ejected(&env, &["shop", "--yes"]).await.contains("no hooks of its own"));
    assert_eq!(env.object("deckhouse.io/v1alpha1", "Application", "shop").await, Value::Null);

    // Helm has not rendered anything since, and the records are still its own.
    adopt(&env, &[]).await;
    env.ready("shop").await;
    ejected(&env, &["shop", "--yes"]).await;
    helm(&env, "upgrade shop ./shop --reuse-values --set step=3").await;
    assert_eq!(config(&env).await, json!({"word": "mine", "step": "3"}));
    assert_eq!(running(&env).await, before);
    assert_eq!(env.list("Secret", "packages.deckhouse.io/instance").await, Vec::<Value>::new());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn an_interrupted_ejection_is_finished_without_the_operator_and_keeps_the_defaults() {
    if skip_without("helm") {
        return;
    }
    let (env, _server) = new_env("helm").await;
    let operator = env.operator(&[]).await;
    env.install("shop", "shop", json!({})).await;
    env.ready("shop").await;
    operator.stop().await;
    let before = running(&env).await;
    let marks = env.config_map("shop-config").await["metadata"]["annotations"].take();
    assert_eq!(
        marks,
        json!({"meta.helm.sh/release-name": "shop", "meta.helm.sh/release-namespace": env.api.namespace()})
    );

    let waiting = eject(&env, &["shop", "--yes", "--timeout=1s"]).await;
    assert!(text(&waiting.stderr).contains("--remove-finalizer"), "{}", text(&waiting.stderr));
    assert!(text(&waiting.stdout).contains("generate these Secret keys: login/password"), "{}", text(&waiting.stdout));
    let refuse = axum::middleware::from_fn(async |request: Request, next: Next| {
        let uri = request.uri().to_string();
        match request.method() == Method::PATCH && uri.contains("/deployments/") && !uri.contains("dryRun") {
            true => StatusCode::FORBIDDEN.into_response(),
            false => next.run(request).await,
        }
    });
    let _broken = env.serve(env.api.router().layer(refuse)).await;
    assert!(!eject(&env, &["shop", "--yes", "--remove-finalizer"]).await.status.success());
    let _repaired = env.serve(env.api.router()).await;
    assert_eq!(env.object("deckhouse.io/v1alpha1", "Application", "shop").await, Value::Null);
    assert!(ejected(&env, &["shop", "--yes"]).await.contains("now belongs to Helm"));
    assert!(ejected(&env, &["shop", "--yes"]).await.contains("already belongs to Helm"));

    helm(&env, "upgrade shop ./shop --reuse-values --set step=3").await;
    assert_eq!(config(&env).await, json!({"word": "default", "step": "3"}));
    assert_eq!(running(&env).await, before);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn a_release_is_ejected_while_the_webhook_of_the_operator_is_unreachable() {
    if skip_without("helm") {
        return;
    }
    let (env, _server) = new_env("helm").await;
    let operator = env.operator(&[]).await;
    env.install("shop", "shop", json!({})).await;
    env.ready("shop").await;
    operator.stop().await;
    let before = running(&env).await;
    // As with the chart's webhook, only an Application that is being deleted can be changed.
    let cluster = env.cluster.clone();
    let id = env.id("shop");
    let webhook = axum::middleware::from_fn(move |request: Request, next: Next| {
        let cluster = cluster.clone();
        let id = id.clone();
        async move {
            let is_update = request.method() == Method::PATCH && request.uri().path().contains("/applications/");
            if is_update && cluster.application(&id).await.unwrap().is_some_and(|it| !it.is_deleting()) {
                let status = json!({
                    "apiVersion": "v1", "kind": "Status", "status": "Failure", "code": 500, "reason": "InternalError",
                    "message": "Internal error occurred: failed calling webhook",
                });
                return (StatusCode::INTERNAL_SERVER_ERROR, [("retry-after", "0")], status.to_string()).into_response();
            }
            next.run(request).await
        }
    });
    let _unreachable = env.serve(env.api.router().layer(webhook)).await;

    let refused = eject(&env, &["shop", "--yes"]).await;
    assert!(text(&refused.stderr).contains("--remove-finalizer"), "{}", text(&refused.stderr));
    ejected(&env, &["shop", "--dry-run", "--remove-finalizer"]).await;
    assert!(!env.cluster.application(&env.id("shop")).await.unwrap().unwrap().is_deleting());
    assert!(ejected(&env, &["shop", "--yes", "--remove-finalizer"]).await.contains("now belongs to Helm"));
    assert_eq!(env.object("deckhouse.io/v1alpha1", "Application", "shop").await, Value::Null);
    assert_eq!(env.object("apps/v1", "ControllerRevision", "barbless.shop").await, Value::Null);
    helm(&env, "upgrade shop ./shop --reuse-values --set step=3").await;
    assert_eq!(running(&env).await, before);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn adoption_and_ejection_follow_the_release_name() {
    if skip_without("helm") {
        return;
    }
    const NAME: &str = "a-release-name-of-more-than-24-characters";
    let (env, _server) = new_env("helm").await;
    helm(&env, &format!("install {NAME} ./shop --set word=mine")).await;
    let (before, _operator) = (running(&env).await, env.operator(&[]).await);
    let application = json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
        "metadata": {"name": "shop", "annotations": {TAKE_OVER: "true"}},
        "spec": {"packageName": "shop", "packageVersion": "1.0.0", "release": {"name": NAME}},
    });
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &application).await.unwrap();
    env.ready("shop").await;
    ejected(&env, &[NAME, "--yes"]).await;
    assert_eq!(env.object("deckhouse.io/v1alpha1", "Application", "shop").await, Value::Null);
    helm(&env, &format!("upgrade {NAME} ./shop --reuse-values --set step=3")).await;
    let config = env.config_map(&format!("{NAME}-config")).await;
    assert_eq!(config["data"], json!({"word": "mine", "step": "3"}));
    assert_eq!(running(&env).await, before);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn fields_are_adopted_from_any_program_that_embeds_helm() {
    if skip_without("helm") {
        return;
    }
    for (manager, server_side) in [("helm-controller", true), ("terraform-provider-helm_v3", false)] {
        let (env, _server) = new_env(manager).await;
        helm(&env, &format!("install shop ./shop --set word=mine --server-side={server_side}")).await;
        assert_eq!(env.config_map("shop-config").await["metadata"]["managedFields"][0]["manager"], manager);
        let note = json!({"metadata": {"annotations": {"note": "kept"}}});
        env.send("PATCH", "api/v1", "configmaps/shop-config?fieldManager=somebody", &note).await.unwrap();
        let (before, _operator) = (running(&env).await, env.operator(&[]).await);
        adopt(&env, &[]).await;
        env.ready("shop").await;
        second_step(&env).await;
        assert_eq!(running(&env).await, before);
        assert_eq!(env.config_map("shop-config").await["metadata"]["annotations"]["note"], "kept");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn records_in_another_namespace_need_a_grant_and_must_be_those_of_this_namespace() {
    if skip_without("helm") {
        return;
    }
    let (env, _server) = new_env("helm-controller").await;
    helm(&env, "install shop ./shop").await;
    helm(&env, "upgrade shop ./shop --set word=mine").await;
    let storage = format!("{}-flux", env.api.namespace());
    env.request("POST", "/api/v1/namespaces", &json!({"metadata": {"name": storage}})).await.unwrap();
    let secrets = format!("/api/v1/namespaces/{storage}/secrets");
    let store = async |mut record: Value, name: &str| {
        record["metadata"] = json!({"name": name, "labels": record["metadata"]["labels"]});
        env.request("POST", &secrets, &record).await.unwrap();
    };
    let records = env.list("Secret", "owner=helm").await;
    for record in &records {
        let name = record["metadata"]["name"].as_str().unwrap();
        store(record.clone(), name).await;
        env.send("DELETE", "api/v1", &format!("secrets/{name}"), &json!({})).await.unwrap();
    }
    let (mut foreign, mut release) = (records[1].clone(), unpack(&records[1]));
    (release["namespace"], release["version"], release["config"]) =
        (json!("other"), json!(9), json!({"word": "theirs"}));
    foreign["data"]["release"] = pack(&release).into();
    store(foreign, "sh.helm.release.v1.shop.v9").await;

    let (before, _operator) = (running(&env).await, env.operator(&[]).await);
    adopt(&env, &[(TAKE_OVER_FROM, &storage)]).await;
    env.wait_for_application("shop", "denied", |it| it["status"].to_string().contains("takeOverFrom")).await;
    assert_eq!(env.list("Secret", "owner=helm").await, Vec::<Value>::new());

    grant(&env, &[&storage]);
    env.ready("shop").await;
    second_step(&env).await;
    assert_eq!(running(&env).await, before);
    let history = env.cluster.release_history(&env.id("shop")).await.unwrap();
    assert_eq!(Vec::from_iter(history.iter().map(|it| it.revision).take(3)), [1, 2, 3]);
    let left = env.request("GET", &secrets, &Value::Null).await.unwrap();
    let left = Vec::from_iter(left["items"].as_array().unwrap().iter().map(|it| &it["metadata"]["name"]));
    assert_eq!(left, ["sh.helm.release.v1.shop.v9"]);
    env.request("DELETE", &format!("/api/v1/namespaces/{storage}"), &json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn a_duplicate_variable_is_named_as_the_cause_of_a_blocked_adoption() {
    if skip_without("helm") {
        return;
    }
    let (env, _server) = new_env("helm").await;
    helm(&env, "install shop ./shop --set duplicate=hidden-value --server-side=false").await;
    let _operator = env.operator(&[]).await;
    adopt(&env, &[]).await;
    let status = eventually("a blocked adoption", async || {
        let status = env.object("deckhouse.io/v1alpha1", "Application", "shop").await["status"].to_string();
        if status.contains("AdoptionBlocked") { Ok(status) } else { Err(status) }
    })
    .await;
    assert!(status.contains("].env has duplicate entries") && !status.contains("hidden-value"), "{status}");
}
