//! The webhook, called by the API server over TLS.

use barbless_operator::admission::PATH;
use serde_json::{Value, json};

use crate::support::{NEEDS_DB, OperatorEnv, TestOperator, component, eventually, plain};

const WEBHOOKS: &str = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations";

/// The warnings of a request that succeeded, or the message of one that did not.
async fn send(env: &OperatorEnv, method: &str, path: &str, body: &Value) -> Result<String, String> {
    let kind = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let request = axum::http::Request::builder().method(method).uri(path).header("content-type", kind);
    let answer = env.api.client().send(request.body(body.to_string().into_bytes().into()).unwrap()).await.unwrap();
    let (head, body) = answer.into_parts();
    let body: Value = serde_json::from_slice(&body.collect_bytes().await.unwrap()).unwrap();
    if head.status.is_success() {
        Ok(head.headers.get_all("warning").iter().map(|it| it.to_str().unwrap()).collect())
    } else {
        Err(body["message"].as_str().unwrap().to_owned())
    }
}

fn applications(env: &OperatorEnv, rest: &str) -> String {
    format!("/apis/deckhouse.io/v1alpha1/namespaces/{}/applications{rest}", env.api.namespace())
}

/// Repeats a dry run until its outcome has all these texts: watches and the compiler take their time.
async fn answers(env: &OperatorEnv, method: &str, name: &str, spec: Value, texts: &[&str]) {
    let object =
        json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": name}, "spec": spec});
    let rest = if method == "POST" { String::new() } else { format!("/{name}") };
    eventually(&format!("{texts:?}"), async || {
        let outcome =
            format!("{:?}", send(env, method, &applications(env, &format!("{rest}?dryRun=All")), &object).await);
        if texts.iter().all(|text| outcome.contains(text)) { Ok(()) } else { Err(outcome) }
    })
    .await;
}

fn spec(package: &str, settings: &Value) -> Value {
    json!({"packageName": package, "packageVersion": "v1.0.0", "settings": settings})
}

/// An operator that the API server asks about the namespace of the test.
pub(crate) async fn guard(env: &OperatorEnv) -> TestOperator {
    let name = format!("admission-{}", env.api.namespace());
    let flags = ["--identity=guard", "--secure-listen=127.0.0.1:0", &format!("--webhook-configuration={name}")];
    let operator = env.operator(&flags).await;
    let configuration = json!({
        "apiVersion": "admissionregistration.k8s.io/v1", "kind": "ValidatingWebhookConfiguration", "metadata": {"name": name},
        "webhooks": [{
            "name": "applications.barbless.dev", "admissionReviewVersions": ["v1"], "sideEffects": "None", "timeoutSeconds": 30,
            "clientConfig": {"url": format!("https://{}{PATH}", operator.shared.config.https.secure_listen.unwrap())},
            "namespaceSelector": {"matchLabels": {"kubernetes.io/metadata.name": env.api.namespace()}},
            "rules": [{"apiGroups": ["deckhouse.io"], "apiVersions": ["v1alpha1"], "resources": ["applications"], "operations": ["CREATE", "UPDATE"]}],
        }],
    });
    send(env, "POST", WEBHOOKS, &configuration).await.unwrap();
    answers(env, "POST", "a", spec("absent", &json!({})), &["Err(", "spec.packageName: PackageNotFound"]).await;
    operator
}

pub(crate) async fn unguard(env: &OperatorEnv) {
    send(env, "DELETE", &format!("{WEBHOOKS}/admission-{}", env.api.namespace()), &json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_that_does_not_lead_guards_the_whole_life_of_an_application() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", NEEDS_DB));
    env.publish(&plain("db", "1.0.0", ""));
    env.publish(&plain("db", "2.0.0", "requirements: {modules: {mandatory: [{name: shop}]}}"));
    let leader = env.operator(&[]).await;
    leader.leads().await;
    let follower = guard(&env).await;
    let both = ["2 violations", "spec.settings.wrod: UnknownKey", "module db: required >= 1, found not enabled"];
    answers(&env, "POST", "a", spec("shop", &json!({"wrod": "x"})), &both).await;

    env.install("db", "db", json!({})).await;
    env.ready("db").await;
    answers(&env, "POST", "a", spec("shop", &json!({})), &["Ok("]).await;
    env.install("a", "shop", json!({"zone": "north"})).await;
    env.ready("a").await;
    answers(&env, "PATCH", "a", json!({"settings": {"zone": "south", "word": 1}}), &["FieldImmutable", "BadType"])
        .await;
    answers(&env, "PATCH", "db", json!({"packageVersion": "2.0.0"}), &["DependencyCycle", "db -> shop -> db"]).await;

    // Without its requirement, and then without its package, it can still be looked after.
    env.delete("db").await;
    answers(&env, "PATCH", "a", json!({"settings": {"word": "x"}}), &["ModuleNotEnabled"]).await;
    std::fs::remove_dir_all(env.path("packages/shop")).unwrap();
    answers(&env, "PATCH", "a", json!({"maintenance": "NoResourceReconciliation"}), &["Ok("]).await;
    let held = json!({"metadata": {"finalizers": [barbless_cluster::FINALIZER, "example.com/hold"]}});
    send(&env, "PATCH", &applications(&env, "/a"), &held).await.unwrap();

    env.cluster.delete_application(&env.id("a")).await.unwrap();
    answers(&env, "PATCH", "a", json!({"packageVersion": "9.0.0"}), &["Ok(", "has no effect"]).await;
    answers(&env, "POST", "a", spec("db", &json!({})), &["RemovalInProgress"]).await;
    send(&env, "PATCH", &applications(&env, "/a"), &json!({"metadata": {"finalizers": []}})).await.unwrap();
    answers(&env, "POST", "a", spec("db", &json!({})), &["Ok("]).await;
    assert!(!follower.shared.is_leader());
    unguard(&env).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_package_judges_its_settings_before_it_is_installed() {
    let env = OperatorEnv::new().await;
    let schema = "{type: object, properties: {replicas: {type: integer, default: 1}}}";
    let mut source = plain("quorum", "1.0.0", "").with("openapi/settings.yaml", schema);
    source.insert("hooks/check.wasm", component("tests/guests/optional.wasm")).unwrap();
    env.publish(&source);
    let _operator = guard(&env).await;
    for (settings, texts) in [
        (json!({}), ["Ok(", "one replica cannot survive"]),
        (json!({"replicas": 2}), ["Err(", "SettingsRejected: 2 replicas cannot form a majority"]),
        (json!({"replicas": 13}), ["Err(", "hooks/check.wasm"]),
    ] {
        answers(&env, "POST", "a", spec("quorum", &settings), &texts).await;
    }
    unguard(&env).await;
}

/// Repeats a dry run by a user until the answer has this text.
async fn user_gets(env: &OperatorEnv, user: &str, name: &str, object: &Value, expected: &str) {
    let (method, kind) =
        if name.is_empty() { ("POST", "application/json") } else { ("PATCH", "application/merge-patch+json") };
    eventually(&format!("{user} to get {expected} for {object}"), async || {
        let request =
            axum::http::Request::builder().method(method).uri(applications(env, &format!("{name}?dryRun=All")));
        let request = request.header("content-type", kind).header("impersonate-user", user);
        let answer = env.api.client().request::<Value>(request.body(object.to_string().into_bytes()).unwrap()).await;
        let answer = answer.map_or_else(|error| error.to_string(), |_| "admitted".to_owned());
        if answer.contains(expected) { Ok(()) } else { Err(answer) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_adoption_needs_access_to_the_records_or_a_grant() {
    use barbless_package::request::{FIELD_CONFLICTS, KEEP_SECRETS, RETRY, TAKE_OVER, TAKE_OVER_ALLOW_CHANGES};
    use barbless_release::approval::APPROVE_DELETION;
    const RBAC: &str = "rbac.authorization.k8s.io";
    const REFUSED: &str = "TakeOverForbidden";

    let config = barbless_devcluster::Config { rbac: true, ..Default::default() };
    let env = OperatorEnv::on(crate::support::TestCluster::start(config).await).await;
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true}]));
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&plain("stuck", "1.0.0", "").with("templates/fail.yaml", "{{ fail \"never applied\" }}"));
    for (user, secrets) in [("tenant", json!(["own"])), ("owner", json!([]))] {
        let role = json!({"metadata": {"name": user}, "rules": [
            {"apiGroups": ["deckhouse.io"], "resources": ["applications"], "verbs": ["create", "patch"]},
            {"apiGroups": [""], "resources": ["secrets"], "resourceNames": secrets, "verbs": ["get"]},
        ]});
        let binding = json!({
            "metadata": {"name": user}, "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": user},
            "subjects": [{"apiGroup": RBAC, "kind": "User", "name": user}],
        });
        env.send("POST", &format!("apis/{RBAC}/v1"), "roles", &role).await.unwrap();
        env.send("POST", &format!("apis/{RBAC}/v1"), "rolebindings", &binding).await.unwrap();
    }
    let application = |name: &str, package: &str| {
        json!({
            "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "spec": spec(package, &json!({})),
            "metadata": {"name": name, "annotations": {TAKE_OVER: "true"}},
        })
    };
    for (name, package) in [("done", "shop"), ("pending", "stuck")] {
        send(&env, "POST", &applications(&env, ""), &application(name, package)).await.unwrap();
    }
    env.install("plain", "shop", json!({})).await;
    let _operator = guard(&env).await;
    env.ready("done").await;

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
        user_gets(&env, "tenant", name, &change, expected).await;
        user_gets(&env, "owner", name, &change, "admitted").await;
    }
    env.configure(&json!({}), &json!([{"packages": ["shop"], "takeOver": true}]));
    user_gets(&env, "tenant", "", &application("new", "shop"), "admitted").await;
    user_gets(&env, "tenant", "", &application("new", "stuck"), REFUSED).await;
    unguard(&env).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_from_git_may_come_before_its_repository() {
    let env = OperatorEnv::new().await;
    let operator = guard(&env).await;
    let object = json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
        "metadata": {"name": "a", "annotations": {"packages.deckhouse.io/await-package": "true"}},
        "spec": {"packageRepositoryName": "later", "packageName": "web", "packageVersion": "1.0.0"},
    });
    answers(&env, "POST", "a", object["spec"].clone(), &["Err(", "RepositoryNotFound"]).await;
    send(&env, "POST", &applications(&env, ""), &object).await.unwrap();
    answers(&env, "PATCH", "a", json!({"packageVersion": "2.0.0"}), &["Ok("]).await;
    answers(&env, "PATCH", "a", json!({"settings": {"a": 1}}), &["Ok("]).await;
    env.delete("a").await;

    let mut restored = object;
    restored["metadata"] = json!({"name": "a", "finalizers": [barbless_cluster::FINALIZER]});
    send(&env, "POST", &applications(&env, "?dryRun=All"), &restored).await.unwrap();

    // A version that is not there yet does not lift the immutability of a field.
    env.publish(&plain("shop", "1.0.0", ""));
    env.install("b", "shop", json!({"zone": "north"})).await;
    env.ready("b").await;
    let next = |settings| json!({"packageVersion": "2.0.0", "settings": settings});
    answers(&env, "PATCH", "b", next(json!({"renamed": 1})), &["Err(", "VersionNotFound"]).await;
    env.cluster
        .annotate_application(&env.id("b"), barbless_package::request::AWAIT_PACKAGE, Some("true"))
        .await
        .unwrap();
    answers(&env, "PATCH", "b", next(json!({"renamed": 1})), &["Ok("]).await;
    answers(&env, "PATCH", "b", next(json!({"zone": "south"})), &["Err(", "FieldImmutable"]).await;
    unguard(&env).await;
    operator.stop().await;
}
