//! Generated values and hook values through the life of a release, and `docs/operating/backup.md`.

use std::sync::Arc;
use std::time::Duration;

use barbless_engine::bundle::Bundles;
use barbless_engine::reconciler::Grants;
use barbless_engine::reconciler::{self, Instance};
use barbless_lifecycle::event::Event;
use barbless_package::package::PackageSource;
use barbless_package::queue::Time;
use barbless_package::request::{ROLLBACK_TO, ROTATE_SECRETS};
use serde_json::{Value, json};

use crate::support::{
    OperatorEnv, TestEngine, TestOperator, condition, eventually, nothing, pack, package, plain, root, skip_without,
    unpack,
};

pub(super) const MANIFEST: &str = "permissions: [{apiGroups: [''], kinds: [ConfigMap, Secret], verbs: [watch, apply]}]\n\
    requirements: {modules: {mandatory: [{name: storage}]}}";
const SECRETS: &str = r#"
{{- $old := lookup "v1" "Secret" .Release.Namespace "kept" }}
{apiVersion: v1, kind: Secret, metadata: {name: kept}, data: {a: "{{ if $old }}{{ $old.data.a }}{{ else }}{{ randAlpha 16 | b64enc }}{{ end }}"}}
---
apiVersion: v1
kind: Secret
metadata: {name: plain}
data:
  {{- if ne .Values.word "hello" }}
  later: {{ randAlpha 16 | b64enc }}
  {{- end }}
  a: {{ randAlpha 16 | b64enc }}
  {{- $tls := genSelfSignedCertWithKey "a" nil nil 90 (genPrivateKey "ed25519") }}
  crt: {{ print $tls.Cert $tls.Key | b64enc }}
  hook: {{ (.Values.internal).token | default "none" | b64enc }}
"#;
const PER_REVISION: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: "revision-{{ .Release.Revision }}-{{ .Release.IsInstall }}"}
data:
  time: {{ now | quote }}
  checksum: {{ include (print .Template.BasePath "/secret.yaml") . | sha256sum | quote }}
  migrate: {{ and .Release.IsUpgrade (eq (print .Values.failIn) "migrate") | quote }}
"#;

fn without_hooks() -> PackageSource {
    plain("shop", "1.0.0", MANIFEST).with("templates/secret.yaml", SECRETS)
}

fn with_hooks() -> PackageSource {
    with_token_hook(without_hooks())
}

/// Adds a hook that generates `internal.token` once.
pub(super) fn with_token_hook(mut source: PackageSource) -> PackageSource {
    let token = crate::compat::token_package();
    for (path, bytes) in token.iter().filter(|(path, _)| path.ends_with(".wasm") || *path == "openapi/values.yaml") {
        source.insert(path, bytes.to_vec()).unwrap();
    }
    source
}

async fn install(source: &PackageSource) -> (OperatorEnv, TestOperator) {
    let env = OperatorEnv::new().await;
    env.platform(&json!({"modules": {"storage": "1.0.0"}}));
    env.publish(source);
    let operator = env.operator(&[]).await;
    env.install("app", "shop", nothing()).await;
    env.ready("app").await;
    (env, operator)
}

async fn secrets(env: &OperatorEnv) -> Value {
    let data = async |name| env.object("v1", "Secret", name).await["data"].clone();
    json!({"kept": data("kept").await, "plain": data("plain").await})
}

async fn set_word(env: &OperatorEnv, word: &str) {
    env.change("app", json!({"settings": {"word": word}})).await;
    env.shows("app", "word", word.into()).await;
    env.ready("app").await;
}

async fn delete(env: &OperatorEnv, object: &str) {
    env.send("DELETE", "api/v1", object, &json!({})).await.unwrap();
}

/// `helm rollback` copies the target, and drops unknown keys from the copy and from the record that it supersedes.
pub(super) async fn copy_as_helm_rollback(env: &OperatorEnv, application: &str, target: u32) {
    let last = env.cluster.latest_release(&env.id(application)).await.unwrap().unwrap().revision;
    for (from, to, status) in [(last, last, "superseded"), (target, last + 1, "deployed")] {
        let [old, name] = [from, to].map(|revision| format!("sh.helm.release.v1.{application}.v{revision}"));
        let mut record = env.object("v1", "Secret", &old).await;
        let (mut release, mut labels) = (unpack(&record), record["metadata"]["labels"].take());
        release.as_object_mut().unwrap().remove("barbless");
        (release["version"], labels["version"], labels["status"]) = (to.into(), to.to_string().into(), status.into());
        (record["data"]["release"], record["metadata"]) =
            (pack(&release).into(), json!({"name": name, "labels": labels}));
        let (method, path) = if from == to { ("PATCH", format!("secrets/{name}")) } else { ("POST", "secrets".into()) };
        env.send(method, "api/v1", &path, &record).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_change_that_the_templates_notice_is_an_upgrade() {
    let engine = TestEngine::new().await;
    let source = plain("shop", "1.0.0", MANIFEST.lines().next().unwrap());
    let source = source.with("templates/secret.yaml", SECRETS).with("templates/revision.yaml", PER_REVISION);
    let mut app = engine.install("app", source, nothing()).await;
    app.ready().await;
    for (generation, setting, name) in [(2, "unused", "revision-1-true"), (3, "migrate", "revision-2-false")] {
        app.change(json!({"failIn": setting})).await;
        app.wait("changed", |app| app.is_idle() && app.status().observed_generation == generation).await;
        let revisions = engine.cluster.release_history(&app.id).await.unwrap().len();
        let before = app.names("v1", "ConfigMap").await;
        // Under faults a failed attempt takes a revision.
        assert!(before.iter().any(|it| it == name) || engine.api.has_faults(), "{before:?}");
        app = crate::release::identity::restart(app).await;
        app.ready().await;
        assert_eq!(app.names("v1", "ConfigMap").await, before);
        assert_eq!(engine.cluster.release_history(&app.id).await.unwrap().len(), revisions);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_rotates_nothing_and_an_annotation_rotates_once_even_what_lookup_keeps() {
    let (env, operator) = install(&without_hooks()).await;
    set_word(&env, "one").await;
    let first = secrets(&env).await;
    let unrotated = env.cluster.latest_release(&env.id("app")).await.unwrap().unwrap().revision;
    delete(&env, "secrets/kept").await;
    delete(&env, "secrets/plain").await;
    set_word(&env, "two").await;
    let mut expected = secrets(&env).await;
    assert_eq!(expected, first);

    env.cluster.annotate_application(&env.id("app"), ROTATE_SECRETS, Some("plain/a@1,kept/a@1")).await.unwrap();
    for name in ["kept", "plain"] {
        let rotated = async || Some(secrets(&env).await[name]["a"].take()).filter(|it| *it != first[name]["a"]);
        expected[name]["a"] = eventually("a new password", async || rotated().await.ok_or_else(String::new)).await;
        assert_eq!(expected[name]["a"].as_str().map(str::len), Some(24));
    }
    set_word(&env, "three").await;
    assert_eq!(secrets(&env).await, expected);

    env.cluster.annotate_application(&env.id("app"), ROLLBACK_TO, Some(&unrotated.to_string())).await.unwrap();
    let is_refused = |it: &Value| condition(it, "RequestsAccepted") == "False/RollbackUndoesRotation";
    let status = env.wait_for_application("app", "refusing", is_refused).await["status"].to_string();
    assert!(status.contains("rotated since: kept/a, plain/a"), "{status}");
    assert_eq!(secrets(&env).await, expected);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_from_before_the_installation_does_not_change_its_values() {
    let env = OperatorEnv::new().await;
    env.platform(&json!({"modules": {"storage": "1.0.0"}}));
    env.publish(&without_hooks());
    env.install("app", "shop", nothing()).await;
    env.cluster.annotate_application(&env.id("app"), ROTATE_SECRETS, Some("plain/a@1")).await.unwrap();
    let operator = env.operator(&[]).await;
    env.ready("app").await;
    let first = secrets(&env).await;
    set_word(&env, "one").await;
    assert!(first["plain"]["a"].is_string(), "{first}");
    assert_eq!(secrets(&env).await["plain"]["a"], first["plain"]["a"]);
    operator.stop().await;
}

async fn edit_kept_value(env: &OperatorEnv) -> &'static str {
    const EDITED: &str = "Y2hvc2VuLWJ5LWFkbWlu";
    let mut secret = env.object("v1", "Secret", "kept").await;
    secret["data"]["a"] = EDITED.into();
    env.send("PUT", "api/v1", "secrets/kept", &secret).await.unwrap();
    EDITED
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_does_not_undo_an_edit_that_lookup_keeps() {
    let (env, operator) = install(&without_hooks()).await;
    set_word(&env, "one").await;
    let unedited = env.cluster.latest_release(&env.id("app")).await.unwrap().unwrap().revision;
    let edited = edit_kept_value(&env).await;
    set_word(&env, "two").await;

    env.cluster.annotate_application(&env.id("app"), ROLLBACK_TO, Some(&unedited.to_string())).await.unwrap();
    let is_refused = |it: &Value| condition(it, "RequestsAccepted") == "False/RollbackUndoesRotation";
    let status = env.wait_for_application("app", "refusing", is_refused).await["status"].to_string();
    assert!(status.contains("rotated since: kept/a"), "{status}");
    assert_eq!(secrets(&env).await["kept"]["a"], edited);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_automatic_rollback_keeps_what_the_failed_version_rotated() {
    let (env, operator) = install(&without_hooks()).await;
    let check = crate::support::chart::job("check").hook("post-upgrade").run("fail").0.to_string();
    let failing = plain("shop", "2.0.0", MANIFEST).with("templates/secret.yaml", SECRETS);
    let claim = crate::support::chart::object("v1", "PersistentVolumeClaim", "new")
        .note("werf.io/track-termination-mode", "NonBlocking")
        .set("/spec", json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}));
    env.publish(&failing.with("templates/check.yaml", &check).with("templates/claim.yaml", &claim.0.to_string()));
    set_word(&env, "one").await;
    let first = secrets(&env).await;
    operator.stop().await;

    let edited = edit_kept_value(&env).await;
    env.cluster.annotate_application(&env.id("app"), ROTATE_SECRETS, Some("plain/a@1")).await.unwrap();
    env.change("app", json!({"packageVersion": "2.0.0", "autoRollback": {"enabled": true}})).await;
    let operator = env.operator(&[]).await;
    env.wait_for_application("app", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack")
        .await;
    eventually("the end of the rollback", async || {
        let last = env.cluster.latest_release(&env.id("app")).await.unwrap().unwrap();
        let is_done = last.status == barbless_release::release::ReleaseStatus::Deployed && last.package.1 == "1.0.0";
        if is_done { Ok(()) } else { Err(format!("{} is {:?}", last.package.1, last.status)) }
    })
    .await;
    env.rolled_back("app").await;
    let after = secrets(&env).await;
    assert_eq!(after["kept"]["a"], edited);
    assert_ne!(after["plain"]["a"], first["plain"]["a"]);
    assert_eq!(after["plain"]["crt"], first["plain"]["crt"]);
    assert!(env.object("v1", "PersistentVolumeClaim", "new").await.is_object());
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn values_survive_both_rollbacks_pruning_and_a_suspension() {
    let (env, operator) = install(&with_hooks()).await;
    let id = env.id("app");
    set_word(&env, "one").await;
    let before = secrets(&env).await;
    assert_eq!(before["plain"]["hook"].as_str().unwrap().len(), 32);
    operator.stop().await;

    copy_as_helm_rollback(&env, "app", 1).await;
    let operator = env.operator(&[]).await;
    set_word(&env, "two").await;
    assert_eq!(secrets(&env).await, before, "after Helm's rollback");

    env.cluster.annotate_application(&id, ROLLBACK_TO, Some("1")).await.unwrap();
    env.shows("app", "word", "hello".into()).await;
    env.wait_for_application("app", "rolled back", |it| it["metadata"]["annotations"][ROLLBACK_TO].is_null()).await;
    env.rolled_back("app").await;
    operator.stop().await;
    for record in env.cluster.release_history(&id).await.unwrap().iter().rev().skip(1) {
        delete(&env, &format!("secrets/sh.helm.release.v1.app.v{}", record.revision)).await;
    }
    let operator = env.operator(&[]).await;
    set_word(&env, "three").await;
    assert_eq!(secrets(&env).await, before, "after our rollback and pruning");

    env.platform(&json!({"modules": {}}));
    env.suspended("app").await;
    operator.stop().await;
    assert_eq!(secrets(&env).await, json!({"kept": null, "plain": null}));
    env.platform(&json!({"modules": {"storage": "1.0.0"}}));
    let operator = env.operator(&[]).await;
    env.ready("app").await;
    assert_eq!(secrets(&env).await, before, "after a suspension");
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_renewed_without_any_change() {
    let engine = TestEngine::new().await;
    let template = r#"{{ $it := genSelfSignedCertWithKey "a" nil nil 3 (genPrivateKey "ed25519") }}
{apiVersion: v1, kind: Secret, metadata: {name: tls}, data: {crt: {{ $it.Cert | b64enc }}, key: {{ $it.Key | b64enc }} }}"#;
    let app = engine.install("app", package("t"), nothing()).await;
    let input = app.ready().await.input().unwrap().clone();
    crate::support::stop(&app.handle).await;
    app.set_package(package("t").with("templates/tls.yaml", template));
    let start = async |moment| {
        let mut instance = Instance::new(app.id.clone(), Arc::clone(&app.bundles) as Arc<dyn Bundles>, Grants::AsAsked);
        (instance.moment, instance.intervals.restoration) = (moment, Duration::from_millis(500));
        let handle = reconciler::start(Arc::clone(&engine.services), instance);
        handle.send(Event::Input(Box::new(input.clone()))).await;
        handle.wait_for(|app| app.is_idle() && app.status().summary.state == "Ready").await.unwrap();
        handle
    };
    let data = async || app.object("v1", "Secret", "tls").await.unwrap()["data"].take();
    // Renewal is due after two days, which is shortly after the second start.
    crate::support::stop(&start(Some(Time(reconciler::now().0 - 2 * 86_400_000 + 9_000))).await).await;
    let old = data().await;
    let handle = start(None).await;
    let new =
        eventually("a renewal", async || Some(data().await).filter(|it| *it != old).ok_or_else(String::new)).await;
    assert_eq!(new["key"], old["key"]);
    handle.stop();
}

/// Runs the commands of one section of the guide.
async fn follow_guide(env: &OperatorEnv, heading: &str) {
    let guide = std::fs::read_to_string(root().join("docs/operating/backup.md")).unwrap();
    let section = guide.split_once(&format!("## {heading}\n")).unwrap().1;
    let script = section.split_once("```sh\n").unwrap().1.split_once("```").unwrap().0;
    let _server = env.serve(env.api.router()).await;
    let mut shell = tokio::process::Command::new("bash");
    shell.args(["-euo", "pipefail", "-c", script]).current_dir(env.path(""));
    shell.envs([("KUBECONFIG", env.path("kubeconfig")), ("HOME", env.path(""))]);
    let output = shell.envs([("NAMESPACE", env.api.namespace()), ("NAME", "app")]).output().await.unwrap();
    assert!(output.status.success(), "{script}{}", String::from_utf8_lossy(&output.stderr));
}

/// Takes a backup, deletes the application, and restores it. Returns the data of its Secrets before.
async fn lose_and_restore(env: &OperatorEnv, with_records: bool) -> Value {
    set_word(env, "one").await;
    let before = secrets(env).await;
    follow_guide(env, "Back up a namespace").await;
    env.delete("app").await;
    for left in env.list("ConfigMap", barbless_package::grant::INSTANCE_LABEL).await {
        delete(env, &format!("configmaps/{}", left["metadata"]["name"].as_str().unwrap())).await;
    }
    let mut backup: Value = serde_json::from_slice(&std::fs::read(env.path("backup.json")).unwrap()).unwrap();
    backup["items"].as_array_mut().unwrap().retain(|it| with_records || it["type"] != "helm.sh/release.v1");
    std::fs::write(env.path("backup.json"), backup.to_string()).unwrap();
    follow_guide(env, "Restore a namespace").await;
    before
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs kubectl and jq"]
async fn a_restore_by_the_guide_keeps_all_values() {
    if skip_without("kubectl") || skip_without("jq") {
        return;
    }
    let (env, operator) = install(&with_hooks()).await;
    let before = lose_and_restore(&env, true).await;
    env.ready("app").await;
    set_word(&env, "two").await;
    assert_eq!(secrets(&env).await, before);

    let mut record = env.list("Secret", "owner=helm,status=deployed").await.remove(0);
    lose_and_restore(&env, false).await;
    let message = env.stalled("app", "ManifestsApplyFailed").await;
    assert!(message.starts_with("GeneratedValuesLost") && message.contains("plain/hook"), "{message}");
    record["metadata"]["resourceVersion"].take();
    env.send("POST", "api/v1", "secrets", &record).await.unwrap();
    set_word(&env, "three").await;
    assert_eq!(secrets(&env).await, before);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs kubectl and jq"]
async fn a_restore_without_records_asks_before_it_goes_on() {
    if skip_without("kubectl") || skip_without("jq") {
        return;
    }
    let (env, operator) = install(&without_hooks()).await;
    let before = lose_and_restore(&env, false).await;
    let message = env.stalled("app", "ManifestsApplyFailed").await;
    assert!(message.contains("plain/a, plain/crt, plain/later") && !message.contains("kept/"), "{message}");
    assert_eq!(secrets(&env).await, before);
    follow_guide(&env, "If the release records are lost").await;
    set_word(&env, "two").await;
    assert_eq!(secrets(&env).await, before);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_that_fails_in_its_migration_leaves_the_secrets_as_they_were() {
    let (env, operator) = install(&without_hooks()).await;
    let migration = crate::support::chart::job("migrate").hook("pre-upgrade").run("fail").0.to_string();
    env.publish(
        &plain("shop", "2.0.0", MANIFEST).with("templates/secret.yaml", SECRETS).with("templates/job.yaml", &migration),
    );
    let before = secrets(&env).await;
    operator.stop().await;
    let commit = async |version: &str, rotation: Option<&str>| {
        let patch =
            json!({"metadata": {"annotations": {ROTATE_SECRETS: rotation}}, "spec": {"packageVersion": version}});
        env.send("PATCH", "apis/deckhouse.io/v1alpha1", "applications/app", &patch).await.unwrap();
    };
    commit("2.0.0", Some("plain/a@1,kept/a@1")).await;
    let _operator = env.operator(&["--restoration-interval=1s"]).await;
    env.fails_with("app", "RetriesExceeded").await;

    delete(&env, "secrets/kept").await;
    eventually("the repair", async || (secrets(&env).await == before).then_some(()).ok_or_else(String::new)).await;
    commit("1.0.0", None).await;
    env.ready("app").await;
    assert_eq!(secrets(&env).await, before);
}
