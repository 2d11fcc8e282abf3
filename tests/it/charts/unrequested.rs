//! What the operator does to a database without a request, and what it leaves alone.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::IntoResponse as _;
use barbless_cluster::ApplicationStatus;
use serde::Deserialize as _;
use serde_json::{Value, json};

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture};
use crate::support::{OperatorEnv, condition, eventually};

pub(super) const DATABASE: (&str, &str) = (
    "templates/database.yaml",
    r#"{{- if not .Values.external }}
{{- $live := lookup "v1" "Secret" .Release.Namespace "login" }}
{apiVersion: v1, kind: Secret, metadata: {name: login}, data: {password:
  {{ if .Values.password }}{{ b64enc .Values.password }}{{ else if $live }}{{ $live.data.password }}{{ else }}{{ randAlphaNum 20 | b64enc }}{{ end }}}}
{{- end }}
---
{apiVersion: v1, kind: Secret, metadata: {name: plain}, stringData: {user: app}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: db}, spec: {replicas: 1, selector: {matchLabels: {a: {{ .Values.label | default "b" }}}},
  template: {metadata: {labels: {a: {{ .Values.label | default "b" }}}}, spec: {containers: [{name: c, image: example.com/c}]}}}}"#,
);
pub(super) const MIGRATION: (&str, &str) = (
    "templates/migration.yaml",
    "{apiVersion: v1, kind: Pod, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}, metadata: {name: migrate, \
     annotations: {helm.sh/hook: pre-upgrade, devcluster.barbless.dev/run: {{ .Values.migration | default \"succeed\" }} }}}",
);
pub(super) const SECRETS: &str = "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]";

pub(super) async fn installed(files: &[(&str, &str)], manifest: &str) -> ReleaseFixture {
    let manifest = format!("{SECRETS}\n{manifest}");
    let files = [files, &[DATABASE, ("package.yaml", &manifest)]].concat();
    let fixture = ReleaseFixture::start(Mode::Operator, &files).await;
    fixture.upgrade("--wait", 0).await;
    fixture
}

pub(super) async fn migration(env: &OperatorEnv) -> Value {
    env.object("v1", "Pod", "migrate").await["metadata"]["uid"].take()
}

pub(super) async fn password(env: &OperatorEnv) -> Value {
    env.object("v1", "Secret", "login").await["data"]["password"].take()
}

pub(super) async fn running_migration(env: &OperatorEnv) -> Value {
    eventually("the migration", async || Some(migration(env).await).filter(Value::is_string).ok_or_else(String::new))
        .await
}

pub(super) async fn password_becomes(env: &OperatorEnv, expected: &Value) {
    eventually("the password", async || {
        let found = password(env).await;
        (found == *expected).then_some(()).ok_or_else(|| found.to_string())
    })
    .await;
}

async fn reaches_state(env: &OperatorEnv, state: &str) {
    let is_reached = |it: &Value| {
        ApplicationStatus::deserialize(&it["status"]).is_ok_and(|it| it.summary.is_some_and(|it| it.state == state))
    };
    env.wait_for_application("web", state, is_reached).await;
}

async fn follow_up(env: &OperatorEnv, cause: &str) {
    let has_ended =
        |it: &Value| it["status"]["followUp"]["cause"] == cause && it["status"]["followUp"]["phase"] == "Succeeded";
    env.wait_for_application("web", cause, has_ended).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn maintenance_mode_keeps_edits_until_its_end_and_runs_no_migration() {
    let fixture = installed(&[MIGRATION], "").await;
    let env = &fixture.env;
    let containers = json!({"containers": [{"name": "c", "image": "example.com/debug"}]});
    env.send("PATCH", "apis/apps/v1", "deployments/db", &json!({"spec": {"template": {"spec": containers}}}))
        .await
        .unwrap();
    env.send("PATCH", "apis/apps/v1", "deployments/db/scale", &json!({"spec": {"replicas": 0}})).await.unwrap();
    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    let objects = async || {
        let db = env.object("apps/v1", "Deployment", "db").await;
        json!([
            db["metadata"]["labels"]["maintenance.deckhouse.io/no-resource-reconciliation"],
            db["spec"]["replicas"],
            db["spec"]["template"]["spec"]["containers"][0]["image"],
            env.config_map("web-config").await.is_object(),
            env.object("v1", "Secret", "plain").await["data"],
        ])
    };

    env.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    follow_up(env, "Maintenance").await;
    assert_eq!(objects().await, json!(["", 0, "example.com/debug", false, {"user": "YXBw"}]));

    env.change("web", json!({"maintenance": null})).await;
    env.wait_for_application("web", "managed", |it| condition(it, "Managed") == "True/Managed").await;
    assert_eq!(objects().await, json!([null, 1, "example.com/c", true, {"user": "YXBw"}]));
    assert_eq!(migration(env).await, Value::Null);

    let history: Value = serde_json::from_str(&run(env, "history web -o json", 0).await).unwrap();
    let revisions = history["items"].as_array().unwrap();
    assert_eq!([&revisions[0]["cause"], &revisions.last().unwrap()["cause"]], ["Request", "Maintenance"]);
    assert!(revisions.last().unwrap()["requestedBy"].is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_secret_is_back_before_the_migration_and_a_repair_runs_none() {
    let fixture = installed(&[MIGRATION], "").await;
    let env = &fixture.env;
    let first = password(env).await;
    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    run(env, "retry web", 0).await;
    follow_up(env, "Repair").await;
    assert_eq!((password(env).await, migration(env).await), (first.clone(), Value::Null));

    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    env.change("web", json!({"settings": {"migration": "hang"}})).await;
    eventually("the migration", async || migration(env).await.is_string().then_some(()).ok_or_else(String::new)).await;
    assert_eq!(password(env).await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_migration_runs_again_only_on_request() {
    let fixture = installed(&[MIGRATION], "").await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"migration": "fail"}})).await;
    let first = eventually("the migration", async || {
        Some(migration(env).await).filter(Value::is_string).ok_or_else(String::new)
    })
    .await;
    env.fails_with("web", "RetriesExceeded").await;
    assert_eq!(migration(env).await, first);

    run(env, "retry web", 0).await;
    eventually("another migration", async || {
        let now = migration(env).await;
        (now.is_string() && now != first).then_some(()).ok_or_else(String::new)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_image_of_the_migration_waits_for_a_request() {
    let image = r#"image: "app:{{ dig "data" "tag" "1" (lookup "v1" "ConfigMap" .Release.Namespace "channel") }}""#;
    let template = MIGRATION.1.replace("image: c", image);
    let files = [
        (MIGRATION.0, template.as_str()),
        ("package.yaml", "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch]}]"),
    ];
    let fixture = ReleaseFixture::start(Mode::Operator, &files).await;
    let env = &fixture.env;
    fixture.upgrade("--wait", 0).await;
    let revision = fixture.deployed_revision().await;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "channel"}, "data": {"tag": "2"}}))
        .await
        .unwrap();
    run(env, "retry web", 0).await;
    env.fails_with("web", "RequestRequired").await;
    assert_eq!((fixture.deployed_revision().await, migration(env).await), (revision, Value::Null));

    fixture.upgrade("--wait", 0).await;
    assert_eq!(env.object("v1", "Pod", "migrate").await["spec"]["containers"][0]["image"], "app:2");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_that_the_api_server_refuses_changes_nothing() {
    let fixture = installed(&[], "").await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"label": "other"}})).await;
    env.fails_with("web", "ImmutableField").await;
    assert_eq!(fixture.values().await, json!({}));

    env.change("web", json!({"settings": {"label": null}, "autoRollback": {"enabled": true, "includeSettings": true}}))
        .await;
    env.wait_for_application("web", "observed", |it| it["status"]["update"]["healthy"].is_object()).await;
    env.change("web", json!({"settings": {"label": "other"}})).await;
    env.rolled_back("web").await;
    assert_eq!(fixture.values().await, json!({}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repair_brings_back_the_password_that_was_chosen_by_an_edit() {
    let fixture = installed(&[MIGRATION], "").await;
    let env = &fixture.env;
    env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
    env.ready("web").await;
    env.send("PATCH", "api/v1", "secrets/login", &json!({"data": {"password": "Y2hvc2Vu"}})).await.unwrap();
    follow_up(env, "Refresh").await;
    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    follow_up(env, "Repair").await;
    assert_eq!((password(env).await, migration(env).await), (json!("Y2hvc2Vu"), Value::Null));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_does_not_restore_a_password_that_its_source_has_replaced() {
    let fixture = installed(&[], "").await;
    let env = &fixture.env;
    let arrives = async |encoded: &str| {
        eventually("the password", async || (password(env).await == encoded).then_some(()).ok_or_else(String::new))
            .await;
        env.ready("web").await;
    };
    env.send("POST", "api/v1", "secrets", &json!({"metadata": {"name": "vault", "annotations": {"packages.deckhouse.io/usable-by": "web"}}, "data": {"p": "cmV0aXJlZA=="}}))
        .await
        .unwrap();
    let source = json!({"kind": "Secret", "name": "vault", "valuesKey": "p", "targetPath": "password"});
    env.change("web", json!({"settingsFrom": [source]})).await;
    arrives("cmV0aXJlZA==").await;
    let revision = fixture.deployed_revision().await;
    env.send("PATCH", "api/v1", "secrets/vault", &json!({"data": {"p": "Y3VycmVudA=="}})).await.unwrap();
    arrives("Y3VycmVudA==").await;

    let refusal = run(env, &format!("rollback web {revision} --wait --yes"), 1).await;
    assert!(refusal.contains("RollbackUndoesRotation") && refusal.contains("login/password"), "{refusal}");
    assert_eq!(password(env).await, "Y3VycmVudA==");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_automatic_rollback_stops_at_a_password_that_the_failed_change_has_written() {
    let broken = "{apiVersion: v1, kind: Pod, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}, metadata: {name: check, \
                  annotations: {helm.sh/hook: post-upgrade, \
                  devcluster.barbless.dev/run: {{ if eq (toString .Values.password) \"current\" }}fail{{ else }}succeed{{ end }} }}}";
    let fixture = installed(&[("templates/check.yaml", broken)], "release: {helmHookRetries: 0}").await;
    let env = &fixture.env;
    env.send("POST", "api/v1", "secrets", &json!({"metadata": {"name": "vault", "annotations": {"packages.deckhouse.io/usable-by": "web"}}, "data": {"p": "cmV0aXJlZA=="}}))
        .await
        .unwrap();
    let source = json!({"kind": "Secret", "name": "vault", "valuesKey": "p", "targetPath": "password"});
    env.change("web", json!({"settingsFrom": [source], "autoRollback": {"enabled": true, "includeSettings": true}}))
        .await;
    password_becomes(env, &"cmV0aXJlZA==".into()).await;
    env.ready("web").await;
    let revision = fixture.deployed_revision().await;
    env.wait_for_application("web", "observed", |it| it["status"]["update"]["healthy"]["revision"] == revision).await;

    env.send("PATCH", "api/v1", "secrets/vault", &json!({"data": {"p": "Y3VycmVudA=="}})).await.unwrap();
    let is_refused = |it: &Value| {
        condition(it, "RequestsAccepted") == "False/RollbackUndoesRotation"
            && it["status"]["update"]["failedChange"]["revision"].is_null()
            && it["status"]["conditions"].to_string().contains("to return to the earlier ones")
    };
    env.wait_for_application("web", "refusing the rollback", is_refused).await;
    assert_eq!(password(env).await, "Y3VycmVudA==");

    env.send("PATCH", "api/v1", "secrets/vault", &json!({"data": {"p": "cmV0aXJlZA=="}})).await.unwrap();
    password_becomes(env, &"cmV0aXJlZA==".into()).await;
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_can_watch_a_kind_of_its_own_package() {
    let crd = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: baskets.example.com}, \
               spec: {group: example.com, scope: Namespaced, names: {kind: Basket, plural: baskets}, \
               versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";
    let manifest = "permissions: [{apiGroups: [example.com], kinds: [Basket], verbs: [watch]}, \
                    {apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [apply], cluster: true}]";
    let script = r#"import { hook } from "barbless";
        const baskets = { name: "baskets", apiVersion: "example.com/v1", kind: "Basket" };
        hook("count", { kubernetes: [baskets] }, (ctx) => ctx.values.set("/internal/count", ctx.snapshot("baskets").length));"#;
    let files = [("crds/basket.yaml", crd), ("package.yaml", manifest), ("hooks/main.js", script)];
    let fixture = ReleaseFixture::start(Mode::Operator, &files).await;
    fixture.env.api.alone().await;
    fixture.upgrade("--wait", 0).await;
    assert_eq!(fixture.values().await["internal"]["count"], 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_upgrade_fills_a_hook_secret_again_that_its_policy_has_deleted() {
    let hooks = r#"{apiVersion: v1, kind: Secret, metadata: {name: scratch,
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-succeeded}}}
{{- range $name, $run := dict "dump" "succeed" "migrate" "fail" }}
---
{apiVersion: v1, kind: Pod, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}, metadata: {name: {{ $name }},
  annotations: {helm.sh/hook: pre-upgrade, helm.sh/hook-weight: "1", devcluster.barbless.dev/run: {{ $run }} }}}
{{- end }}"#;
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/hooks.yaml", hooks)]).await;
    let dump = async || fixture.env.object("v1", "Pod", "dump").await["metadata"]["uid"].take();
    fixture.upgrade("", 0).await;
    fixture.upgrade("--set a=1", 1).await;
    let first = dump().await;
    fixture.upgrade("--set a=1", 1).await;
    assert!(first.is_string());
    assert_ne!(dump().await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_revert_of_a_setting_that_removed_the_secret_has_its_password_before_the_migration() {
    let fixture = installed(&[MIGRATION], "").await;
    let env = &fixture.env;
    let first = password(env).await;
    fixture.upgrade("--set external=true --wait", 0).await;
    assert_eq!(password(env).await, Value::Null);

    env.change("web", json!({"settings": {"external": null, "migration": "hang"}})).await;
    eventually("the password", async || (password(env).await == first).then_some(()).ok_or_else(String::new)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_comes_back_while_the_migration_runs_and_the_plan_says_so() {
    let files = [DATABASE, MIGRATION, ("package.yaml", SECRETS)];
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &files).await;
    fixture.upgrade("--wait", 0).await;
    let env = &fixture.env;
    let first = password(env).await;
    env.change("web", json!({"paused": true})).await;
    reaches_state(env, "Paused").await;
    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    // On a real control plane, the kubeconfig has no credentials for the operator.
    if !env.api.is_real() {
        let plan = fixture.plan_manifest(|it| it["spec"]["settings"] = json!({"migration": "hang"}), 3).await;
        assert!(plan.contains("is paused") && plan.contains("login is missing, and is recreated"), "{plan}");
    }

    env.change("web", json!({"paused": null, "settings": {"migration": "hang"}})).await;
    let running = running_migration(env).await;
    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    run(env, "retry web", 0).await;
    password_becomes(env, &first).await;
    assert_eq!(migration(env).await, running);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_comes_back_while_the_application_is_frozen() {
    let fixture = installed(&[MIGRATION], "").await;
    let env = &fixture.env;
    let first = password(env).await;
    env.change("web", json!({"settingsFrom": [{"kind": "Secret", "name": "absent"}]})).await;
    reaches_state(env, "Frozen").await;
    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    run(env, "retry web", 0).await;
    password_becomes(env, &first).await;
    assert_eq!(migration(env).await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_error_for_one_object_counts_for_the_automatic_rollback() {
    let env = OperatorEnv::new().await;
    let rejected = "{{ if .Values.extra }}{apiVersion: v1, kind: ConfigMap, metadata: {name: rejected}}{{ end }}";
    super::chart(&env.path("packages"), "web", &[("templates/extra.yaml", rejected)]);
    let failing_webhook = axum::middleware::from_fn(async |request: Request, next: Next| {
        if request.method() != "PATCH" || !request.uri().path().ends_with("/configmaps/rejected") {
            return next.run(request).await;
        }
        let status =
            json!({"kind": "Status", "status": "Failure", "code": 500, "reason": "InternalError", "message": "no"});
        (StatusCode::INTERNAL_SERVER_ERROR, axum::Json(status)).into_response()
    });
    let _operator = env.operator_on(env.api.router().layer(failing_webhook), &[]).await;
    env.install("web", "web", json!({})).await;
    env.change("web", json!({"autoRollback": {"enabled": true, "includeSettings": true}})).await;
    env.wait_for_application("web", "observed", |it| it["status"]["update"]["healthy"].is_object()).await;
    env.change("web", json!({"settings": {"extra": true}})).await;
    let status = env.rolled_back("web").await["status"].to_string();
    assert!(status.contains("ObjectRejected"), "{status}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_is_not_saved_up_for_the_failure_of_the_running_migration() {
    let fixture = installed(&[MIGRATION], "").await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"migration": "hang"}})).await;
    let running = running_migration(env).await;
    for revision in [3, 4] {
        run(env, "retry web", 0).await;
        env.wait_for_application("web", "waiting again", |it| {
            it["status"]["change"]["revision"].as_u64() >= Some(revision)
        })
        .await;
    }
    let fail = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "fail"}}});
    env.send("PATCH", "api/v1", "pods/migrate", &fail).await.unwrap();
    env.fails_with("web", "RetriesExceeded").await;
    assert_eq!(migration(env).await, running);

    run(env, "retry web", 0).await;
    env.wait_for_application("web", "no longer stalled", |it| !condition(it, "Stalled").starts_with("True")).await;
    eventually("another migration", async || {
        (running_migration(env).await != running).then_some(()).ok_or_else(String::new)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_names_the_repair_during_a_wait() {
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &[DATABASE, ("package.yaml", SECRETS)]).await;
    fixture.upgrade("--wait", 0).await;
    let env = &fixture.env;
    let first = password(env).await;
    env.change("web", json!({"paused": true})).await;
    reaches_state(env, "Paused").await;
    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    // On a real control plane, the kubeconfig has no credentials for the operator.
    if !env.api.is_real() {
        let plan = fixture.plan_manifest(|it| it["spec"]["settings"] = json!({"a": 1}), 3).await;
        let note = "login is missing, and is recreated from the release record if the change has to wait";
        assert!(plan.contains(note), "{plan}");
    }

    env.change("web", json!({"settings": {"a": 1}, "dependsOn": [{"name": "absent"}], "paused": null})).await;
    env.wait_for_application("web", "waiting", |it| it["status"]["change"]["phase"] == "Waiting").await;
    run(env, "retry web", 0).await;
    password_becomes(env, &first).await;
    assert_eq!(fixture.values().await["a"], Value::Null);
}
