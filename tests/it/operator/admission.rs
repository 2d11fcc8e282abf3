//! The webhook, called by the API server over TLS.

use barbless::operator::admission::PATH;
use serde_json::{Value, json};

use super::{NEEDS_DB, Operating, Stage, eventually, plain};
use crate::world::component;

const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";

/// The warnings of a request that succeeded, or the message of one that did not.
async fn send(stage: &Stage, method: &str, path: &str, body: &Value) -> Result<String, String> {
    let kind = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let request = axum::http::Request::builder().method(method).uri(path).header("content-type", kind);
    let answer = stage.api.client().send(request.body(body.to_string().into_bytes().into()).unwrap()).await.unwrap();
    let (head, body) = answer.into_parts();
    let body: Value = serde_json::from_slice(&body.collect_bytes().await.unwrap()).unwrap();
    if head.status.is_success() {
        Ok(head.headers.get_all("warning").iter().map(|it| it.to_str().unwrap()).collect())
    } else {
        Err(body["message"].as_str().unwrap().to_owned())
    }
}

fn applications(stage: &Stage, rest: &str) -> String {
    format!("/apis/deckhouse.io/v1alpha1/namespaces/{}/applications{rest}", stage.api.namespace())
}

/// Repeats a dry run until its outcome has all these texts: watches and the compiler take their time.
async fn answers(stage: &Stage, method: &str, name: &str, spec: Value, texts: &[&str]) {
    let object =
        json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": name}, "spec": spec});
    let rest = if method == "POST" { String::new() } else { format!("/{name}") };
    eventually(&format!("{texts:?}"), async || {
        let outcome =
            format!("{:?}", send(stage, method, &applications(stage, &format!("{rest}?dryRun=All")), &object).await);
        if texts.iter().all(|text| outcome.contains(text)) { Ok(()) } else { Err(outcome) }
    })
    .await;
}

fn spec(package: &str, settings: &Value) -> Value {
    json!({"packageName": package, "packageVersion": "v1.0.0", "settings": settings})
}

/// An operator that the API server asks about the namespace of the test.
pub(crate) async fn guard(stage: &Stage) -> Operating {
    let name = format!("admission-{}", stage.api.namespace());
    let flags = ["--identity=guard", "--secure-listen=127.0.0.1:0", &format!("--webhook-configuration={name}")];
    let operator = stage.operator(&flags).await;
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": name},
        "webhooks": [{
            "name": "applications.barbless.dev", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
            "clientConfig": {"url": format!("https://{}{PATH}", operator.shared.config.https.secure_listen.unwrap())},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": stage.api.namespace()}},
            "rules": [{"apiGroups": ["deckhouse.io"], "apiVersions": ["v1alpha1"], "resources": ["applications"], "operations": ["CREATE", "UPDATE"]}],
        }],
    });
    send(stage, "POST", WEBHOOKS, &configuration).await.unwrap();
    answers(stage, "POST", "a", spec("absent", &json!({})), &["Err(", "spec.packageName: PackageNotFound"]).await;
    operator
}

pub(crate) async fn unguard(stage: &Stage) {
    send(stage, "DELETE", &format!("{WEBHOOKS}/admission-{}", stage.api.namespace()), &json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_does_not_lead_guards_the_whole_life_of_an_application() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", NEEDS_DB));
    stage.publish(&plain("db", "1.0.0", ""));
    stage.publish(&plain("db", "2.0.0", "requirements: {modules: {mandatory: [{name: shop}]}}"));
    let leader = stage.operator(&[]).await;
    leader.leads().await;
    let follower = guard(&stage).await;
    let both = ["2 violations", "spec.settings.wrod: UnknownKey", "module db: required >= 1, found not enabled"];
    answers(&stage, "POST", "a", spec("shop", &json!({"wrod": "x"})), &both).await;

    stage.install("db", "db", json!({})).await;
    stage.ready("db").await;
    answers(&stage, "POST", "a", spec("shop", &json!({})), &["Ok("]).await;
    stage.install("a", "shop", json!({"zone": "north"})).await;
    stage.ready("a").await;
    answers(&stage, "PATCH", "a", json!({"settings": {"zone": "south", "word": 1}}), &["FieldImmutable", "BadType"])
        .await;
    answers(&stage, "PATCH", "db", json!({"packageVersion": "2.0.0"}), &["DependencyCycle", "db -> shop -> db"]).await;

    // Without its requirement, and then without its package, it can still be looked after.
    stage.delete("db").await;
    answers(&stage, "PATCH", "a", json!({"settings": {"word": "x"}}), &["ModuleNotEnabled"]).await;
    std::fs::remove_dir_all(stage.path("packages/shop")).unwrap();
    answers(&stage, "PATCH", "a", json!({"maintenance": "NoResourceReconciliation"}), &["Ok("]).await;
    let held = json!({"metadata": {"finalizers": [barbless_cluster::FINALIZER, "example.com/hold"]}});
    send(&stage, "PATCH", &applications(&stage, "/a"), &held).await.unwrap();

    stage.cluster.delete_application(&stage.id("a")).await.unwrap();
    answers(&stage, "PATCH", "a", json!({"packageVersion": "9.0.0"}), &["Ok(", "has no effect"]).await;
    answers(&stage, "POST", "a", spec("db", &json!({})), &["RemovalInProgress"]).await;
    send(&stage, "PATCH", &applications(&stage, "/a"), &json!({"metadata": {"finalizers": []}})).await.unwrap();
    answers(&stage, "POST", "a", spec("db", &json!({})), &["Ok("]).await;
    assert!(!follower.shared.is_leader());
    unguard(&stage).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_package_judges_its_settings_before_it_is_installed() {
    let stage = Stage::new().await;
    let schema = "{type: object, properties: {replicas: {type: integer, default: 1}}}";
    let mut source = plain("quorum", "1.0.0", "").with("openapi/settings.yaml", schema);
    source.insert("hooks/check.wasm", component("tests/guests/optional.wasm")).unwrap();
    stage.publish(&source);
    let _operator = guard(&stage).await;
    for (settings, texts) in [
        (json!({}), ["Ok(", "one replica cannot survive"]),
        (json!({"replicas": 2}), ["Err(", "SettingsRejected: 2 replicas cannot form a majority"]),
        (json!({"replicas": 13}), ["Err(", "hooks/check.wasm"]),
    ] {
        answers(&stage, "POST", "a", spec("quorum", &settings), &texts).await;
    }
    unguard(&stage).await;
}

/// Repeats a dry run by a user until the answer has this text.
async fn user_gets(stage: &Stage, user: &str, name: &str, object: &Value, expected: &str) {
    let (method, kind) =
        if name.is_empty() { ("POST", "application/json") } else { ("PATCH", "application/merge-patch+json") };
    eventually(&format!("{user} to get {expected} for {object}"), async || {
        let request =
            axum::http::Request::builder().method(method).uri(applications(stage, &format!("{name}?dryRun=All")));
        let request = request.header("content-type", kind).header("impersonate-user", user);
        let answer = stage.api.client().request::<Value>(request.body(object.to_string().into_bytes()).unwrap()).await;
        let answer = answer.map_or_else(|error| error.to_string(), |_| "admitted".to_owned());
        if answer.contains(expected) { Ok(()) } else { Err(answer) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_adoption_needs_access_to_the_records_or_a_grant() {
    use barbless_domain::approval::APPROVE_DELETION;
    use barbless_domain::request::{FIELD_CONFLICTS, KEEP_SECRETS, RETRY, TAKE_OVER, TAKE_OVER_ALLOW_CHANGES};
    const RBAC: &str = "rbac.authorization.k8s.io";
    const REFUSED: &str = "TakeOverForbidden";

    let config = barbless_devcluster::Config { rbac: true, ..Default::default() };
    let stage = Stage::on(crate::target::Target::start(config).await).await;
    stage.publish(&plain("shop", "1.0.0", ""));
    stage.publish(&plain("stuck", "1.0.0", "").with("templates/fail.yaml", "{{ fail \"never applied\" }}"));
    for (user, secrets) in [("tenant", json!(["own"])), ("owner", json!([]))] {
        let role = json!({"metadata": {"name": user}, "rules": [
            {"apiGroups": ["deckhouse.io"], "resources": ["applications"], "verbs": ["create", "patch"]},
            {"apiGroups": [""], "resources": ["secrets"], "resourceNames": secrets, "verbs": ["get"]},
        ]});
        let binding = json!({
            "metadata": {"name": user}, "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": user},
            "subjects": [{"apiGroup": RBAC, "kind": "User", "name": user}],
        });
        stage.send("POST", &format!("apis/{RBAC}/v1"), "roles", &role).await.unwrap();
        stage.send("POST", &format!("apis/{RBAC}/v1"), "rolebindings", &binding).await.unwrap();
    }
    let application = |name: &str, package: &str| {
        json!({
            "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "spec": spec(package, &json!({})),
            "metadata": {"name": name, "annotations": {TAKE_OVER: "true"}},
        })
    };
    for (name, package) in [("done", "shop"), ("pending", "stuck")] {
        send(&stage, "POST", &applications(&stage, ""), &application(name, package)).await.unwrap();
    }
    stage.install("plain", "shop", json!({})).await;
    let _operator = guard(&stage).await;
    stage.ready("done").await;

    let note = |key: &str, value: Value| json!({"metadata": {"annotations": {key: value}}});
    let settings = json!({"spec": {"settings": {"word": "x"}}});
    for (name, change, expected) in [
        ("", application("new", "shop"), REFUSED),
        ("/plain", note(TAKE_OVER, json!("true")), REFUSED),
        ("/pending", note(TAKE_OVER_ALLOW_CHANGES, json!("true")), REFUSED),
        ("/pending", note(APPROVE_DELETION, json!("1")), REFUSED),
        ("/pending", note(FIELD_CONFLICTS, json!("take")), REFUSED),
        ("/pending", note(KEEP_SECRETS, json!("true")), REFUSED),
        ("/pending", settings.clone(), REFUSED),
        ("/pending", note(RETRY, json!("1")), "admitted"),
        ("/pending", note(TAKE_OVER, Value::Null), "admitted"),
        ("/done", settings, "admitted"),
    ] {
        user_gets(&stage, "tenant", name, &change, expected).await;
        user_gets(&stage, "owner", name, &change, "admitted").await;
    }
    stage.configure(&json!({}), &json!([{"packages": ["shop"], "takeOver": true}]));
    user_gets(&stage, "tenant", "", &application("new", "shop"), "admitted").await;
    user_gets(&stage, "tenant", "", &application("new", "stuck"), REFUSED).await;
    unguard(&stage).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_from_git_may_come_before_its_repository() {
    let stage = Stage::new().await;
    let operator = guard(&stage).await;
    let object = json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
        "metadata": {"name": "a", "annotations": {"packages.deckhouse.io/await-package": "true"}},
        "spec": {"packageRepositoryName": "later", "packageName": "web", "packageVersion": "1.0.0"},
    });
    answers(&stage, "POST", "a", object["spec"].clone(), &["Err(", "RepositoryNotFound"]).await;
    send(&stage, "POST", &applications(&stage, ""), &object).await.unwrap();
    answers(&stage, "PATCH", "a", json!({"packageVersion": "2.0.0"}), &["Ok("]).await;
    answers(&stage, "PATCH", "a", json!({"settings": {"a": 1}}), &["Err(", "RepositoryNotFound"]).await;
    stage.delete("a").await;
    unguard(&stage).await;
    operator.stop().await;
}
