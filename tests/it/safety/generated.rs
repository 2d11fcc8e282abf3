//! Generated values and hook values through the life of a release, and `docs/operating/backup.md`.

use std::sync::Arc;
use std::time::Duration;

use barbless::driver::instance::{Bundles, Grants};
use barbless::driver::{self, Instance};
use barbless_domain::event::Event;
use barbless_domain::package::PackageSource;
use barbless_domain::queue::Time;
use barbless_domain::request::{ROLLBACK_TO, ROTATE_SECRETS};
use serde_json::{Value, json};

use crate::operator::{Operating, Stage, condition, eventually, plain};
use crate::release::site::{pack, unpack};
use crate::world::{World, nothing, package, root};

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

async fn install(source: &PackageSource) -> (Stage, Operating) {
    let stage = Stage::new().await;
    stage.platform(&json!({"modules": {"storage": "1.0.0"}}));
    stage.publish(source);
    let operator = stage.operator(&[]).await;
    stage.install("app", "shop", nothing()).await;
    stage.ready("app").await;
    (stage, operator)
}

async fn secrets(stage: &Stage) -> Value {
    let data = async |name| stage.object("v1", "Secret", name).await["data"].clone();
    json!({"kept": data("kept").await, "plain": data("plain").await})
}

async fn set_word(stage: &Stage, word: &str) {
    stage.change("app", json!({"settings": {"word": word}})).await;
    stage.shows("app", "word", word.into()).await;
    stage.ready("app").await;
}

async fn delete(stage: &Stage, object: &str) {
    stage.send("DELETE", "api/v1", object, &json!({})).await.unwrap();
}

/// `helm rollback` copies the target, and drops unknown keys from the copy and from the record that it supersedes.
pub(super) async fn copy_as_helm_rollback(stage: &Stage, application: &str, target: u32) {
    let last = stage.cluster.latest_release(&stage.id(application)).await.unwrap().unwrap().revision;
    for (from, to, status) in [(last, last, "superseded"), (target, last + 1, "deployed")] {
        let [old, name] = [from, to].map(|revision| format!("sh.helm.release.v1.{application}.v{revision}"));
        let mut record = stage.object("v1", "Secret", &old).await;
        let (mut release, mut labels) = (unpack(&record), record["metadata"]["labels"].take());
        release.as_object_mut().unwrap().remove("barbless");
        (release["version"], labels["version"], labels["status"]) = (to.into(), to.to_string().into(), status.into());
        (record["data"]["release"], record["metadata"]) =
            (pack(&release).into(), json!({"name": name, "labels": labels}));
        let (method, path) = if from == to { ("PATCH", format!("secrets/{name}")) } else { ("POST", "secrets".into()) };
        stage.send(method, "api/v1", &path, &record).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_change_that_the_templates_notice_is_an_upgrade() {
    let world = World::new().await;
    let source = plain("shop", "1.0.0", MANIFEST.lines().next().unwrap());
    let source = source.with("templates/secret.yaml", SECRETS).with("templates/revision.yaml", PER_REVISION);
    let mut app = world.install("app", source, nothing()).await;
    app.ready().await;
    for (generation, setting, name) in [(2, "unused", "revision-1-true"), (3, "migrate", "revision-2-false")] {
        app.change(json!({"failIn": setting})).await;
        app.wait("changed", |app| app.is_idle() && app.status().observed_generation == generation).await;
        let revisions = world.cluster.release_history(&app.id).await.unwrap().len();
        let before = app.names("v1", "ConfigMap").await;
        // Under faults a failed attempt takes a revision.
        assert!(before.iter().any(|it| it == name) || world.api.has_faults(), "{before:?}");
        app = crate::release::identity::restart(app).await;
        app.ready().await;
        assert_eq!(app.names("v1", "ConfigMap").await, before);
        assert_eq!(world.cluster.release_history(&app.id).await.unwrap().len(), revisions);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_rotates_what_lookup_keeps_and_an_annotation_rotates_the_rest_once() {
    let (stage, operator) = install(&without_hooks()).await;
    set_word(&stage, "one").await;
    let first = secrets(&stage).await;
    let unrotated = stage.cluster.latest_release(&stage.id("app")).await.unwrap().unwrap().revision;
    delete(&stage, "secrets/kept").await;
    delete(&stage, "secrets/plain").await;
    set_word(&stage, "two").await;
    let mut expected = secrets(&stage).await;
    assert_eq!(expected["plain"], first["plain"]);
    assert!(!first.to_string().contains(expected["kept"]["a"].as_str().unwrap()));

    stage.cluster.annotate_application(&stage.id("app"), ROTATE_SECRETS, Some("plain/a@1")).await.unwrap();
    let rotated = async || Some(secrets(&stage).await["plain"]["a"].take()).filter(|it| *it != first["plain"]["a"]);
    expected["plain"]["a"] = eventually("a new password", async || rotated().await.ok_or_else(String::new)).await;
    set_word(&stage, "three").await;
    assert_eq!(secrets(&stage).await, expected);

    stage.cluster.annotate_application(&stage.id("app"), ROLLBACK_TO, Some(&unrotated.to_string())).await.unwrap();
    let is_refused = |it: &Value| condition(it, "RequestsAccepted") == "False/RollbackUndoesRotation";
    let status = stage.until("app", "refusing", is_refused).await["status"].to_string();
    assert!(status.contains("rotated since: kept/a, plain/a"), "{status}");
    assert_eq!(secrets(&stage).await, expected);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_from_before_the_installation_does_not_change_its_values() {
    let stage = Stage::new().await;
    stage.platform(&json!({"modules": {"storage": "1.0.0"}}));
    stage.publish(&without_hooks());
    stage.install("app", "shop", nothing()).await;
    stage.cluster.annotate_application(&stage.id("app"), ROTATE_SECRETS, Some("plain/a@1")).await.unwrap();
    let operator = stage.operator(&[]).await;
    stage.ready("app").await;
    let first = secrets(&stage).await;
    set_word(&stage, "one").await;
    assert!(first["plain"]["a"].is_string(), "{first}");
    assert_eq!(secrets(&stage).await["plain"]["a"], first["plain"]["a"]);
    operator.stop().await;
}

async fn edit_kept_value(stage: &Stage) -> &'static str {
    const EDITED: &str = "Y2hvc2VuLWJ5LWFkbWlu";
    let mut secret = stage.object("v1", "Secret", "kept").await;
    secret["data"]["a"] = EDITED.into();
    stage.send("PUT", "api/v1", "secrets/kept", &secret).await.unwrap();
    EDITED
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_does_not_undo_an_edit_that_lookup_keeps() {
    let (stage, operator) = install(&without_hooks()).await;
    set_word(&stage, "one").await;
    let unedited = stage.cluster.latest_release(&stage.id("app")).await.unwrap().unwrap().revision;
    let edited = edit_kept_value(&stage).await;
    set_word(&stage, "two").await;

    stage.cluster.annotate_application(&stage.id("app"), ROLLBACK_TO, Some(&unedited.to_string())).await.unwrap();
    let is_refused = |it: &Value| condition(it, "RequestsAccepted") == "False/RollbackUndoesRotation";
    let status = stage.until("app", "refusing", is_refused).await["status"].to_string();
    assert!(status.contains("rotated since: kept/a"), "{status}");
    assert_eq!(secrets(&stage).await["kept"]["a"], edited);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_automatic_rollback_keeps_what_the_failed_version_rotated() {
    let (stage, operator) = install(&without_hooks()).await;
    let check = crate::release::chart::job("check").hook("post-upgrade").run("fail").0.to_string();
    let failing = plain("shop", "2.0.0", MANIFEST).with("templates/secret.yaml", SECRETS);
    let claim = crate::release::chart::object("v1", "PersistentVolumeClaim", "new")
        .note("werf.io/track-termination-mode", "NonBlocking")
        .set("/spec", json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}));
    stage.publish(&failing.with("templates/check.yaml", &check).with("templates/claim.yaml", &claim.0.to_string()));
    set_word(&stage, "one").await;
    let first = secrets(&stage).await;
    operator.stop().await;

    let edited = edit_kept_value(&stage).await;
    stage.cluster.annotate_application(&stage.id("app"), ROTATE_SECRETS, Some("plain/a@1")).await.unwrap();
    stage.change("app", json!({"packageVersion": "2.0.0", "autoRollback": {"enabled": true}})).await;
    let operator = stage.operator(&[]).await;
    stage.until("app", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack").await;
    eventually("the end of the rollback", async || {
        let last = stage.cluster.latest_release(&stage.id("app")).await.unwrap().unwrap();
        let is_done = last.status == barbless_domain::release::ReleaseStatus::Deployed && last.package.1 == "1.0.0";
        if is_done { Ok(()) } else { Err(format!("{} is {:?}", last.package.1, last.status)) }
    })
    .await;
    stage.ready("app").await;
    let after = secrets(&stage).await;
    assert_eq!(after["kept"]["a"], edited);
    assert_ne!(after["plain"]["a"], first["plain"]["a"]);
    assert_eq!(after["plain"]["crt"], first["plain"]["crt"]);
    assert!(stage.object("v1", "PersistentVolumeClaim", "new").await.is_object());
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn values_survive_both_rollbacks_pruning_and_a_suspension() {
    let (stage, operator) = install(&with_hooks()).await;
    let id = stage.id("app");
    set_word(&stage, "one").await;
    let before = secrets(&stage).await;
    assert_eq!(before["plain"]["hook"].as_str().unwrap().len(), 32);
    operator.stop().await;

    copy_as_helm_rollback(&stage, "app", 1).await;
    let operator = stage.operator(&[]).await;
    set_word(&stage, "two").await;
    assert_eq!(secrets(&stage).await, before, "after Helm's rollback");

    stage.cluster.annotate_application(&id, ROLLBACK_TO, Some("1")).await.unwrap();
    stage.shows("app", "word", "hello".into()).await;
    stage.until("app", "rolled back", |it| it["metadata"]["annotations"][ROLLBACK_TO].is_null()).await;
    stage.ready("app").await;
    operator.stop().await;
    for record in stage.cluster.release_history(&id).await.unwrap().iter().rev().skip(1) {
        delete(&stage, &format!("secrets/sh.helm.release.v1.app.v{}", record.revision)).await;
    }
    let operator = stage.operator(&[]).await;
    set_word(&stage, "three").await;
    assert_eq!(secrets(&stage).await, before, "after our rollback and pruning");

    stage.platform(&json!({"modules": {}}));
    stage.suspended("app").await;
    operator.stop().await;
    assert_eq!(secrets(&stage).await, json!({"kept": null, "plain": null}));
    stage.platform(&json!({"modules": {"storage": "1.0.0"}}));
    let operator = stage.operator(&[]).await;
    stage.ready("app").await;
    assert_eq!(secrets(&stage).await, before, "after a suspension");
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_is_renewed_without_any_change() {
    let world = World::new().await;
    let template = r#"{{ $it := genSelfSignedCertWithKey "a" nil nil 3 (genPrivateKey "ed25519") }}
{apiVersion: v1, kind: Secret, metadata: {name: tls}, data: {crt: {{ $it.Cert | b64enc }}, key: {{ $it.Key | b64enc }} }}"#;
    let app = world.install("app", package("t"), nothing()).await;
    let desired = app.ready().await.desired().unwrap().clone();
    crate::world::stop(&app.handle).await;
    app.put_on_shelf(package("t").with("templates/tls.yaml", template));
    let start = async |moment| {
        let mut instance = Instance::new(app.id.clone(), Arc::clone(&app.shelf) as Arc<dyn Bundles>, Grants::AsAsked);
        (instance.moment, instance.intervals.restoration) = (moment, Duration::from_millis(500));
        let handle = driver::start(Arc::clone(&world.services), instance);
        handle.send(Event::Observed(desired.clone())).await;
        handle.wait_for(|app| app.is_idle() && app.status().summary.state == "Ready").await.unwrap();
        handle
    };
    let data = async || app.object("v1", "Secret", "tls").await.unwrap()["data"].take();
    // Renewal is due after two days, which is shortly after the second start.
    crate::world::stop(&start(Some(Time(driver::now().0 - 2 * 86_400_000 + 9_000))).await).await;
    let old = data().await;
    let handle = start(None).await;
    let new =
        eventually("a renewal", async || Some(data().await).filter(|it| *it != old).ok_or_else(String::new)).await;
    assert_eq!(new["key"], old["key"]);
    handle.stop();
}

/// Runs the commands of one section of the guide.
async fn follow_guide(stage: &Stage, heading: &str) {
    let guide = std::fs::read_to_string(root().join("docs/operating/backup.md")).unwrap();
    let section = guide.split_once(&format!("## {heading}\n")).unwrap().1;
    let script = section.split_once("```sh\n").unwrap().1.split_once("```").unwrap().0;
    let _server = stage.serve(stage.api.router()).await;
    let mut shell = tokio::process::Command::new("bash");
    shell.args(["-euo", "pipefail", "-c", script]).current_dir(stage.path(""));
    shell.envs([("KUBECONFIG", stage.path("kubeconfig")), ("HOME", stage.path(""))]);
    let output = shell.envs([("NAMESPACE", stage.api.namespace()), ("NAME", "app")]).output().await.unwrap();
    assert!(output.status.success(), "needs kubectl and jq\n{script}{}", String::from_utf8_lossy(&output.stderr));
}

/// Takes a backup, deletes the application, and restores it. Returns the data of its Secrets before.
async fn lose_and_restore(stage: &Stage, with_records: bool) -> Value {
    set_word(stage, "one").await;
    let before = secrets(stage).await;
    follow_guide(stage, "Back up a namespace").await;
    stage.delete("app").await;
    for left in stage.list("ConfigMap", barbless_domain::grant::INSTANCE_LABEL).await {
        delete(stage, &format!("configmaps/{}", left["metadata"]["name"].as_str().unwrap())).await;
    }
    let mut backup: Value = serde_json::from_slice(&std::fs::read(stage.path("backup.json")).unwrap()).unwrap();
    backup["items"].as_array_mut().unwrap().retain(|it| with_records || it["type"] != "helm.sh/release.v1");
    std::fs::write(stage.path("backup.json"), backup.to_string()).unwrap();
    follow_guide(stage, "Restore a namespace").await;
    before
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_by_the_guide_keeps_all_values() {
    let (stage, operator) = install(&with_hooks()).await;
    let before = lose_and_restore(&stage, true).await;
    stage.ready("app").await;
    set_word(&stage, "two").await;
    assert_eq!(secrets(&stage).await, before);

    let mut record = stage.list("Secret", "owner=helm,status=deployed").await.remove(0);
    lose_and_restore(&stage, false).await;
    let message = stage.stalled("app", "ManifestsApplyFailed").await;
    assert!(message.starts_with("GeneratedValuesLost") && message.contains("plain/hook"), "{message}");
    record["metadata"]["resourceVersion"].take();
    stage.send("POST", "api/v1", "secrets", &record).await.unwrap();
    set_word(&stage, "three").await;
    assert_eq!(secrets(&stage).await, before);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restore_without_records_asks_before_it_goes_on() {
    let (stage, operator) = install(&without_hooks()).await;
    let before = lose_and_restore(&stage, false).await;
    let message = stage.stalled("app", "ManifestsApplyFailed").await;
    assert!(message.contains("plain/a, plain/crt, plain/later") && !message.contains("kept/"), "{message}");
    assert_eq!(secrets(&stage).await, before);
    follow_guide(&stage, "If the release records are lost").await;
    set_word(&stage, "two").await;
    assert_eq!(secrets(&stage).await, before);
    operator.stop().await;
}
