//! Where the secrets of a release go, and where they do not.

use barbless_release::release::rendering::secret_data;
use serde_json::{Value, json};

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture, in_both_modes};
use super::write;
use crate::support::condition;

const LOGIN: (&str, &str) = (
    "templates/login.yaml",
    "{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: {{ quote .Values.password }} }}",
);

#[tokio::test(flavor = "multi_thread")]
async fn redacted_output_has_no_escaped_password_and_cannot_be_applied() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[LOGIN]).await;
    let env = &fixture.env;
    let plan = fixture.upgrade("--set password=salted&peppered", 0).await;
    let printed = run(env, "get manifest web -o json", 0).await;
    assert!(!plan.contains("peppered") && !printed.contains("peppered"), "{plan} {printed}");

    let list: Value = serde_json::Deserializer::from_str(&printed).into_iter().next().unwrap().unwrap();
    for name in ["login", "web-config"] {
        let object = list["items"].as_array().unwrap().iter().find(|it| it["metadata"]["name"] == name).unwrap();
        let refusal = env.cluster.apply_object("kubectl", env.api.namespace(), object).await.unwrap_err().chain();
        assert!(refusal.contains("--show-secrets"), "{refusal}");
    }
    assert_eq!(fixture.values().await, json!({"password": "salted&peppered"}));

    let patches = json!({"patches": [{"target": {"kind": "Secret"}, "patch": "stringData: {password: (redacted)}"}]});
    write(&env.path("patch.yaml"), patches.to_string().as_bytes());
    assert!(fixture.upgrade("--attach patch.yaml", 2).await.contains("--show-secrets"));
}

fn failing_migration(annotations: &str) -> String {
    let pod = json!({
        "metadata": {"annotations": {"devcluster.barbless.dev/run": "fail", "devcluster.barbless.dev/log": "bad row: ada@example.com"}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "c", "image": "c"}]},
    });
    format!(
        "apiVersion: batch/v1\nkind: Job\nmetadata: {{name: migrate, annotations: {{helm.sh/hook: pre-upgrade, {annotations}}} }}\n\
         spec: {{backoffLimit: 0, template: {pod} }}"
    )
}

in_both_modes!(only_the_caller_sees_the_log_of_a_failed_migration);

async fn only_the_caller_sees_the_log_of_a_failed_migration(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[("templates/migrate.yaml", &failing_migration(""))]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    let shown = fixture.upgrade("--set a=1", 1).await;
    assert!(shown.contains("HelmHookFailed") && shown.contains("ada@example.com"), "{shown}");
    let mut published = run(env, "history web -o json", 0).await;
    if mode == Mode::Operator {
        published += &env.object("deckhouse.io/v1alpha1", "Application", "web").await.to_string();
        published += &json!(env.list("Event", "").await).to_string();
    }
    assert!(!published.contains("ada@example.com"), "{published}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_that_is_deleted_can_ask_for_its_log_to_be_shown() {
    let hook =
        failing_migration("helm.sh/hook-delete-policy: hook-failed, helm.sh/hook-output-log-policy: hook-failed");
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/migrate.yaml", &hook)]).await;
    fixture.upgrade("", 0).await;
    let shown = fixture.upgrade("--set a=1", 1).await;
    assert!(shown.contains("container c logged: bad row: ada@example.com"), "{shown}");
}

/// A Helm hook that fails at the event that `fails` names.
const CHECK: (&str, &str) = (
    "templates/check.yaml",
    "{{ with .Values.fails }}{apiVersion: v1, kind: Pod, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}, \
     metadata: {name: check, annotations: {helm.sh/hook: {{ . }}, devcluster.barbless.dev/run: fail} } }{{ end }}",
);

async fn password(fixture: &ReleaseFixture) -> String {
    let secret = fixture.env.object("v1", "Secret", "login").await;
    String::from_utf8(secret_data(&secret).remove("password").unwrap()).unwrap()
}

in_both_modes!(
    a_rollback_needs_the_earlier_password_to_be_given_again,
    a_rollback_on_failure_stops_at_a_written_password
);

async fn a_rollback_needs_the_earlier_password_to_be_given_again(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[LOGIN]).await;
    fixture.upgrade("--set password=the-first-one,a=1", 0).await;
    fixture.upgrade("--set password=the-second-one,a=2", 0).await;
    let refusal = run(&fixture.env, "rollback web 1 --yes --wait", 1).await;
    for part in ["RollbackUndoesRotation", "login/password", "to keep the current", "to return to the earlier"] {
        assert!(refusal.contains(part), "{refusal}");
    }
    assert_eq!(password(&fixture).await, "the-second-one");

    fixture.upgrade("--set password=the-first-one,a=2", 0).await;
    run(&fixture.env, "rollback web 1 --yes --wait", 0).await;
    assert_eq!(fixture.values().await, json!({"password": "the-first-one", "a": 1}));
    fixture.upgrade("--reuse-values --set b=3", 0).await;
    assert_eq!(fixture.values().await, json!({"password": "the-first-one", "a": 1, "b": 3}));
}

async fn a_rollback_on_failure_stops_at_a_written_password(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[LOGIN, CHECK]).await;
    fixture.upgrade("--set password=the-first-one", 0).await;
    let shown = fixture.upgrade("--set password=the-second-one,fails=pre-upgrade --rollback-on-failure", 1).await;
    assert!(shown.contains("the release was rolled back"), "{shown}");
    fixture.upgrade("", 0).await;
    assert_eq!(password(&fixture).await, "the-first-one");

    let shown = fixture.upgrade("--set password=the-second-one,fails=post-upgrade --rollback-on-failure", 1).await;
    assert!(shown.contains("RollbackUndoesRotation") && shown.contains("to keep the current"), "{shown}");
    assert_eq!(password(&fixture).await, "the-second-one");
    if mode == Mode::Operator {
        // No rollback is left for the operator to request, which would outdate the plan of the next command.
        let application = fixture.env.object("deckhouse.io/v1alpha1", "Application", "web").await;
        assert_eq!(condition(&application, "RequestsAccepted"), "False/RollbackUndoesRotation");
    }
    fixture.upgrade("--set password=the-second-one", 0).await;
}

/// The names of the Secrets that commands have stored settings in.
async fn settings_secrets(fixture: &ReleaseFixture) -> Vec<Value> {
    let secrets = fixture.env.list("Secret", "barbless.dev/settings-of").await;
    secrets.iter().map(|it| it["metadata"]["name"].clone()).collect()
}

/// Checks that the Application has no password, and that its source is the only Secret with settings. Returns the name of that.
async fn only_source(fixture: &ReleaseFixture) -> Value {
    let application = fixture.env.object("deckhouse.io/v1alpha1", "Application", "web").await;
    assert!(!application.to_string().contains("canary"), "{application}");
    let name = application["spec"]["settingsFrom"][0]["name"].clone();
    assert_eq!(settings_secrets(fixture).await, std::slice::from_ref(&name));
    name
}

#[tokio::test(flavor = "multi_thread")]
async fn secret_values_are_stored_in_a_secret_from_the_installation_to_the_uninstall() {
    let schema = ("values.schema.json", r#"{"properties": {"pin": {"type": "string", "writeOnly": true}}}"#);
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &[LOGIN, schema]).await;
    let env = &fixture.env;
    fixture.upgrade("--set password=canary-first,pin=canary-pin,a=1 --dry-run", 0).await;
    assert_eq!(settings_secrets(&fixture).await, [Value::Null; 0]);
    fixture.upgrade("--set password=canary-first,pin=canary-pin,a=1", 0).await;
    let first = only_source(&fixture).await;
    fixture.plan("", 0).await;

    fixture.upgrade("--reuse-values --set a=2", 0).await;
    assert_eq!(only_source(&fixture).await, first);
    fixture.upgrade("--reuse-values --set password=canary-second", 0).await;
    assert_ne!(only_source(&fixture).await, first);
    assert_eq!(fixture.values().await, json!({"password": "canary-second", "pin": "canary-pin", "a": 2}));
    assert!(run(env, "get values web --show-secrets", 0).await.contains("canary-second"));

    run(env, &format!("uninstall web --yes --operator-namespace {}", env.api.namespace()), 0).await;
    assert_eq!(settings_secrets(&fixture).await, [Value::Null; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn secret_values_stay_with_kept_data_and_go_when_helm_has_them() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[LOGIN, super::empty_volumes::CLAIM]).await;
    let env = &fixture.env;
    fixture.upgrade("--set password=canary-first", 0).await;
    let name = only_source(&fixture).await;
    let said = run(env, "uninstall web --yes", 0).await;
    assert!(said.contains("unless a PVC of the release stays") && said.contains("may need its passwords"), "{said}");
    assert_eq!(settings_secrets(&fixture).await, [name]);

    fixture.upgrade("--set password=canary-first", 0).await;
    let said = run(env, "eject web --yes", 0).await;
    assert!(said.contains("Secret barbless-settings.web."), "{said}");
    assert_eq!(settings_secrets(&fixture).await, [Value::Null; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_moves_the_password_out_of_an_application() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[LOGIN]).await;
    fixture.env.install("web", "web", json!({"password": "canary-inline", "a": 1})).await;
    fixture.env.ready("web").await;
    fixture.upgrade("", 0).await;
    only_source(&fixture).await;
    assert_eq!(password(&fixture).await, "canary-inline");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_manifests_for_git_have_their_secret_values_in_a_file_of_their_own() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[LOGIN]).await;
    let env = &fixture.env;
    let install = "install web packages/web --repository local --set password=canary-given -o json";
    let refusal = run(env, install, 2).await;
    assert!(refusal.contains("--secret-out") && !refusal.contains("canary"), "{refusal}");

    let printed = run(env, &format!("{install} --secret-out secret.yaml"), 0).await;
    assert!(!printed.contains("canary"), "{printed}");
    let list: Value = serde_json::Deserializer::from_str(&printed).into_iter().next().unwrap().unwrap();
    let secret = serde_saphyr::from_slice(&std::fs::read(env.path("secret.yaml")).unwrap()).unwrap();
    for object in [&secret, list["items"].as_array().unwrap().last().unwrap()] {
        env.cluster.apply_object("git", "", object).await.unwrap();
    }
    env.ready("web").await;
    assert_eq!(password(&fixture).await, "canary-given");
}

in_both_modes!(an_edit_of_a_secret_conflicts_with_string_data);

async fn an_edit_of_a_secret_conflicts_with_string_data(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[LOGIN]).await;
    fixture.upgrade("--set password=the-first-one", 0).await;
    let edit = json!({"stringData": {"password": "an-edited-one"}});
    fixture.env.send("PATCH", "api/v1", "secrets/login?fieldManager=kubectl", &edit).await.unwrap();
    assert!(fixture.upgrade("--reuse-values --set a=1", 1).await.contains("FieldConflict"));
    assert_eq!(password(&fixture).await, "an-edited-one");
    fixture.upgrade("--set password=the-second-one --force-conflicts", 0).await;
    assert_eq!(password(&fixture).await, "the-second-one");
    fixture.upgrade("--set password=the-third-one", 0).await;
    assert_eq!(password(&fixture).await, "the-third-one");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_generated_password_in_a_config_map_is_not_replaced_beside_a_volume() {
    let objects = r#"{apiVersion: v1, kind: ConfigMap, metadata: {name: db}, data: {
  password: "{{ randAlpha (.Values.length | default 12 | int) }}", banner: "{{ randAlpha (.Values.banner | default 9 | int) }}"} }
---
{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: {werf.io/track-termination-mode: NonBlocking} },
  spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi} } } }"#;
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/db.yaml", objects)]).await;
    let password = async || fixture.env.config_map("db").await["data"]["password"].take();
    fixture.upgrade("", 0).await;
    let first = password().await;
    fixture.upgrade("--set banner=20", 0).await;
    let refusal = fixture.upgrade("--set length=24", 1).await;
    assert!(refusal.contains("ConfigMap/db: password"), "{refusal}");
    assert_eq!(password().await, first);
    fixture.upgrade("--set length=24 --allow-data-loss", 0).await;
    assert_eq!(password().await.as_str().unwrap().len(), 24);
}
