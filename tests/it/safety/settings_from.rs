//! `spec.settingsFrom`: merging, watching, freezing and admission.

use barbless_package::grant::policy::USABLE_BY;
use barbless_package::identity::ApplicationId;
use barbless_package::values::settings_from::SourceAccess::{ByConsent, OfAuthor};
use barbless_package::values::settings_from::{SettingsSource, merge_sources};
use base64::prelude::*;
use serde_json::{Value, json};

use crate::operator::admission::{guard, unguard};
use crate::support::{OperatorEnv, condition, eventually, plain, witnessed};

/// Merges ConfigMaps, each given as its target path and its text.
fn merged(entries: &[(Option<&str>, &str)], inline: &Value) -> Result<Value, String> {
    let source = |path| serde_json::from_value(json!({"kind": "ConfigMap", "name": "a", "targetPath": path})).unwrap();
    let sources: Vec<SettingsSource> = entries.iter().map(|it| source(it.0)).collect();
    let objects = entries.iter().map(|it| Some(json!({"data": {"values.yaml": it.1}})));
    merge_sources(&Vec::from_iter(sources.iter().zip(objects)), inline)
        .map(|it| it.settings)
        .map_err(|it| format!("{it:?}"))
}

#[test]
fn later_sources_win_then_inline_settings_then_target_paths() {
    let entries = [
        (Some("m.d"), "007"),
        (None, "m: {a: 1, b: 1, c: 1, d: 1}"),
        (None, "m: {b: 2, c: 2}"),
        (Some(r"l[0].x\.y"), "a,b"),
    ];
    let expected = json!({"m": {"a": 1, "b": 2, "c": 3, "d": "007"}, "l": [{"x.y": "a,b"}]});
    assert_eq!(merged(&entries, &json!({"m": {"c": 3, "d": 3}})), Ok(expected));
}

#[test]
fn a_bad_source_is_an_error_that_does_not_quote_it() {
    let documents =
        [("# hidden", "is empty"), ("{}", "is empty"), ("hidden", "not a map"), ("a: 1\nb: *hidden", "line 2")];
    let paths = [("a..b", "malformed"), ("a[x]", "malformed"), ("a[9999999999]", "not fit"), ("n.a", "not fit")];
    let cases = documents.map(|(text, why)| ((None, text), why)).into_iter();
    for (entry, why) in cases.chain(paths.map(|(path, why)| ((Some(path), "hidden"), why))) {
        let error = merged(&[entry], &json!({"n": 1})).unwrap_err();
        assert!(error.contains(why) && !error.contains("hidden"), "{error}");
    }
}

#[test]
fn a_password_that_a_missing_space_made_a_key_is_refused() {
    let source: SettingsSource = serde_json::from_value(json!({"kind": "Secret", "name": "a"})).unwrap();
    let secret = json!({"data": {"values.yaml": BASE64_STANDARD.encode("a: {password:hidden, b: c}")}});
    let error = format!("{:?}", merge_sources(&[(&source, Some(secret))], &json!({})).err().unwrap());
    assert!(error.contains("without a space") && !error.contains("hidden"), "{error}");
}

async fn create_secret(env: &OperatorEnv, values: &str) {
    let secret = json!({"metadata": {"name": "vault", "annotations": {USABLE_BY: "web"}}, "stringData": {"values.yaml": values}});
    env.send("POST", "api/v1", "secrets", &secret).await.unwrap();
}

async fn frozen(env: &OperatorEnv, reason: &str) {
    env.wait_for_application("web", reason, |it| condition(it, "Frozen") == format!("True/{reason}")).await;
}

#[tokio::test]
async fn sources_are_followed_and_an_unusable_one_freezes() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    env.install("web", "shop", json!({})).await;
    let sources =
        json!([{"kind": "Secret", "name": "vault"}, {"kind": "ConfigMap", "name": "extra", "optional": true}]);
    env.change("web", json!({"settingsFrom": sources})).await;
    let operator = env.operator(&[]).await;
    frozen(&env, "SettingsSourceNotFound").await;
    create_secret(&env, "word: a").await;
    env.shows("web", "word", json!("a")).await;
    env.ready("web").await;
    let extra = json!({"metadata": {"name": "extra"}, "data": {"values.yaml": "failIn: public"}});
    env.send("POST", "api/v1", "configmaps", &extra).await.unwrap();
    let applied = json!({"word": "(redacted)", "failIn": "public"});
    env.wait_for_application("web", "updated", |it| it["status"]["lastAppliedConfiguration"] == applied).await;

    let store = async |text: &str| {
        env.send("PATCH", "api/v1", "secrets/vault", &json!({"stringData": {"values.yaml": text}})).await.unwrap()
    };
    store("").await;
    frozen(&env, "SettingsSourceEmpty").await;
    operator.stop().await;
    store("[").await;
    let operator = env.operator(&[]).await;
    frozen(&env, "SettingsSourceInvalid").await;
    store("word: b").await;
    env.shows("web", "word", json!("b")).await;
    env.ready("web").await;
    let history = env.cluster.release_history(&env.id("web")).await.unwrap();
    assert!(history.iter().all(|it| it.settings["word"] != "hello"), "a revision has the default");
    env.change("web", json!({"settingsFrom": [{"kind": "Secret", "name": "sh.helm.release.v1.web.v1"}]})).await;
    frozen(&env, "SettingsSourceForbidden").await;

    // An operator that has never seen the source rolls back to its value.
    operator.stop().await;
    env.change("web", json!({"settingsFrom": null})).await;
    let _operator = env.operator(&[]).await;
    env.shows("web", "word", json!("hello")).await;
    let revision = history.last().unwrap().revision.to_string();
    env.cluster
        .annotate_application(&env.id("web"), barbless_package::request::ROLLBACK_TO, Some(&revision))
        .await
        .unwrap();
    env.shows("web", "word", json!("b")).await;
    env.wait_for_application("web", "rolled back", |it| {
        it["status"].to_string().contains("RolledBack") && it["status"]["lastAppliedConfiguration"] == applied
    })
    .await;
}

#[test]
fn a_secret_needs_to_consent_unless_the_author_was_checked() {
    let id = ApplicationId::new("shop", "web").unwrap();
    for (access, kind, metadata, is_allowed) in [
        (OfAuthor, "Secret", json!({}), true),
        (ByConsent, "ConfigMap", json!({}), true),
        (ByConsent, "Secret", json!({}), false),
        (ByConsent, "Secret", json!({"annotations": {USABLE_BY: "other"}}), false),
        (ByConsent, "Secret", json!({"annotations": {USABLE_BY: "other, web"}}), true),
        (ByConsent, "Secret", json!({"labels": {"packages.deckhouse.io/instance": "other"}}), false),
        (ByConsent, "Secret", json!({"labels": {"packages.deckhouse.io/instance": "web"}}), true),
    ] {
        let source: SettingsSource = serde_json::from_value(json!({"kind": kind, "name": "a"})).unwrap();
        let verdict = access.check(&id, &source, &json!({"metadata": metadata}));
        assert_eq!(verdict.is_ok(), is_allowed, "{access:?} {kind} {metadata}");
    }
}

#[tokio::test]
async fn without_the_webhook_a_release_keeps_its_objects_until_the_secret_consents() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let secret = json!({"metadata": {"name": "vault"}, "stringData": {"values.yaml": "word: theirs"}});
    env.send("POST", "api/v1", "secrets", &secret).await.unwrap();
    env.change("web", json!({"settingsFrom": [{"kind": "Secret", "name": "vault"}]})).await;
    frozen(&env, "SettingsSourceForbidden").await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "hello");

    let consent = json!({"metadata": {"annotations": {USABLE_BY: "web"}}});
    env.send("PATCH", "api/v1", "secrets/vault", &consent).await.unwrap();
    env.shows("web", "word", json!("theirs")).await;
}

#[tokio::test]
async fn a_deletion_without_its_source_uses_the_settings_of_the_release() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    create_secret(&env, "word: sourced").await;
    for (name, secret) in [("web", "vault"), ("never", "absent")] {
        env.install(name, "shop", json!({})).await;
        env.change(name, json!({"settingsFrom": [{"kind": "Secret", "name": secret}]})).await;
    }
    let operator = env.operator(&[]).await;
    env.ready("web").await;
    env.stalled("never", "SettingsSourceNotFound").await;
    env.delete("never").await;
    env.send("DELETE", "api/v1", "secrets/vault", &json!({})).await.unwrap();
    frozen(&env, "SettingsSourceNotFound").await;
    operator.stop().await;
    let operator = env.operator(&[]).await;
    env.delete("web").await;
    assert!(env.config_map("web-config").await.is_null());
    let runs = operator.shared.services.runs.of(&env.id("web").to_string());
    assert_eq!(runs.last().unwrap().input.settings, barbless_package::values::digest(&json!({"word": "sourced"})));
}

/// Repeats a dry run of a patch by the user `tenant` until the answer has this text.
async fn tenant_gets(env: &OperatorEnv, spec: Value, expected: &str) -> String {
    let path = format!("/apis/deckhouse.io/v1alpha1/namespaces/{}/applications/web?dryRun=All", env.api.namespace());
    eventually(expected, async || {
        let request = axum::http::Request::patch(&path)
            .header("content-type", "application/merge-patch+json")
            .header("impersonate-user", "tenant");
        let answer = env
            .api
            .client()
            .request::<Value>(request.body(json!({"spec": spec}).to_string().into_bytes()).unwrap())
            .await;
        let answer = answer.map_or_else(|error| error.to_string(), |_| "admitted".to_owned());
        if answer.contains(expected) { Ok(answer) } else { Err(answer) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn admission_requires_access_to_the_sources() {
    const RBAC: &str = "apis/rbac.authorization.k8s.io/v1";
    let config = barbless_devcluster::Config { rbac: true, ..Default::default() };
    let env = OperatorEnv::on(crate::support::TestCluster::start(config).await).await;
    let schema = "{type: object, required: [word], properties: {word: {type: string}, \
        password: {type: string, pattern: '^old', x-deckhouse-immutable: true}}}";
    for version in ["1.0.0", "2.0.0"] {
        env.publish(&plain("shop", version, "").with("openapi/settings.yaml", schema));
    }
    let role = json!({"metadata": {"name": "tenant"}, "rules": [
        {"apiGroups": ["deckhouse.io"], "resources": ["applications"], "verbs": ["patch"]},
        {"apiGroups": [""], "resources": ["secrets"], "resourceNames": ["own"], "verbs": ["get"]},
    ]});
    let binding = json!({
        "metadata": {"name": "tenant"}, "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "tenant"},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "tenant"}],
    });
    env.send("POST", RBAC, "roles", &role).await.unwrap();
    env.send("POST", RBAC, "rolebindings", &binding).await.unwrap();
    let from = |kind: &str, name: &str| json!({"settingsFrom": [{"kind": kind, "name": name}]});
    create_secret(&env, "word: sourced").await;
    env.install("web", "shop", json!({"password": "old-password"})).await;
    env.change("web", from("Secret", "vault")).await;
    let _operator = guard(&env).await;
    env.ready("web").await;

    for change in [
        from("Secret", "other"),
        from("ConfigMap", "own"),
        json!({"packageVersion": "2.0.0"}),
        json!({"settings": {"word": "x"}}),
    ] {
        tenant_gets(&env, change, "spec.settingsFrom[0]: SettingsSourceForbidden").await;
    }
    tenant_gets(&env, from("Secret", "sh.helm.release.v1.web.v1"), "release records").await;
    let inline = |password| json!({"settingsFrom": null, "settings": {"word": "x", "password": password}});
    for change in [from("Secret", "own"), json!({"maintenance": "NoResourceReconciliation"}), inline("old-password")] {
        tenant_gets(&env, change, "admitted").await;
    }
    let refusal = tenant_gets(&env, inline("new-password"), "FieldImmutable").await;
    assert!(!refusal.contains("-password"), "{refusal}");
    unguard(&env).await;
}
