//! A password that somebody has chosen by editing its Secret.

use barbless_cluster::SIGN_RECORDS;
use barbless_package::grant::policy::RECORD_KEY_SECRET;
use barbless_package::request::ROTATE_SECRETS;
use serde_json::{Value, json};

use super::standalone::run;
use super::unrequested::{DATABASE, MIGRATION, SECRETS, installed, password, password_becomes, running_migration};
use super::upgrade::{Mode, ReleaseFixture, in_both_modes};
use crate::support::{OperatorEnv, eventually};

const CHOSEN: &str = "Y2hvc2Vu";

const CLAIM: (&str, &str) = (
    "templates/data.yaml",
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, \
     annotations: {werf.io/track-termination-mode: NonBlocking}}, \
     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}",
);

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_was_edited_just_before_a_setting_removed_its_secret_comes_back() {
    for mode in [Mode::Operator, Mode::Standalone] {
        let fixture = with_volume(mode).await;
        let env = &fixture.env;
        fixture.upgrade("", 0).await;
        choose(env).await;
        fixture.upgrade("--set external=true", 0).await;
        assert_eq!(password(env).await, Value::Null);
        fixture.upgrade("--set external=false", 0).await;
        assert_eq!(password(env).await, CHOSEN);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_is_edited_while_a_change_waits_survives_the_deletion_of_its_secret() {
    let fixture = installed(&[], "").await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"a": 1}, "dependsOn": [{"name": "absent"}]})).await;
    env.wait_for_application("web", "waiting", |it| it["status"]["change"]["phase"] == "Waiting").await;
    choose(env).await;
    // The return of the first Secret shows that a check has seen the edit.
    for name in ["plain", "login"] {
        env.send("DELETE", "api/v1", &format!("secrets/{name}"), &json!({})).await.unwrap();
        run(env, "retry web", 0).await;
        eventually(name, async || {
            env.object("v1", "Secret", name).await.is_object().then_some(()).ok_or_else(String::new)
        })
        .await;
    }
    assert_eq!(password(env).await, CHOSEN);
}

in_both_modes!(
    it_survives_a_rollback_that_removes_its_secret,
    it_survives_a_rollback_that_keeps_its_secret,
    it_survives_an_uninstall,
    it_survives_a_withdrawn_rotation_and_a_deletion,
    it_survives_a_rollback_after_a_failed_rotation,
    it_is_rotated_by_the_retry_after_a_deletion,
    a_rollback_that_fails_before_its_objects_is_retried_with_it_in_every_key,
    so_is_one_that_fails_after_them,
    a_key_that_contains_it_does_not_stop_a_new_installation,
    it_survives_an_edit_during_the_migration_of_a_forced_upgrade,
);

async fn choose(env: &OperatorEnv) {
    env.send("PATCH", "api/v1", "secrets/login", &json!({"data": {"password": CHOSEN}})).await.unwrap();
}

async fn finish_migration(env: &OperatorEnv) {
    let finish = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "succeed"}}});
    env.send("PATCH", "api/v1", "pods/migrate", &finish).await.unwrap();
}

async fn it_survives_an_edit_during_the_migration_of_a_forced_upgrade(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[DATABASE, MIGRATION, ("package.yaml", SECRETS)]).await;
    let env = &fixture.env;
    fixture.upgrade("--wait", 0).await;
    let edit = async {
        running_migration(env).await;
        choose(env).await;
        finish_migration(env).await;
    };
    tokio::join!(fixture.upgrade("--set migration=hang --force-conflicts --wait", 0), edit);
    assert_eq!(password(env).await, CHOSEN);
}

async fn with_volume(mode: Mode) -> ReleaseFixture {
    ReleaseFixture::start(mode, &[DATABASE, CLAIM, ("package.yaml", SECRETS)]).await
}

/// Upgrades twice, chooses a password, and rolls back to the first revision. Returns the output of that.
async fn choose_and_roll_back(fixture: &ReleaseFixture, first: &str, second: &str) -> String {
    fixture.upgrade(&format!("--set {first} --wait"), 0).await;
    let revision = fixture.deployed_revision().await;
    fixture.upgrade(&format!("--set {second} --wait --allow-data-loss"), 0).await;
    choose(&fixture.env).await;
    run(&fixture.env, &format!("rollback web {revision} --wait --yes"), 0).await
}

async fn it_survives_a_rollback_that_removes_its_secret(mode: Mode) {
    let fixture = with_volume(mode).await;
    choose_and_roll_back(&fixture, "external=true", "external=false").await;
    assert_eq!(password(&fixture.env).await, Value::Null);
    fixture.upgrade("--set external=false --set a=1 --wait", 0).await;
    assert_eq!(password(&fixture.env).await, CHOSEN);
}

async fn it_survives_a_rollback_that_keeps_its_secret(mode: Mode) {
    let fixture = with_volume(mode).await;
    let env = &fixture.env;
    let output = choose_and_roll_back(&fixture, "a=1", "a=2").await;
    if mode == Mode::Standalone {
        assert!(output.contains("the edited password login/password is not rolled back"), "{output}");
    }
    assert!(!output.contains("Secret keys that change"), "{output}");
    assert_eq!(fixture.values().await["a"], 1);
    assert_eq!(password(env).await, CHOSEN);

    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    fixture.upgrade("--set a=3 --wait", 0).await;
    assert_eq!(password(env).await, CHOSEN);
}

async fn it_survives_an_uninstall(mode: Mode) {
    let kept = CLAIM.1.replace("annotations: {", "annotations: {helm.sh/resource-policy: keep, ");
    let fixture = ReleaseFixture::start(mode, &[DATABASE, (CLAIM.0, &kept), ("package.yaml", SECRETS)]).await;
    let env = &fixture.env;
    fixture.upgrade("--wait", 0).await;
    choose(env).await;
    run(env, "uninstall web --wait --yes", 0).await;
    assert_eq!(password(env).await, Value::Null);
    fixture.upgrade("--wait", 0).await;
    assert_eq!(password(env).await, CHOSEN);
}

#[tokio::test(flavor = "multi_thread")]
async fn it_survives_an_edit_during_the_migration_of_the_change_that_removes_its_secret() {
    let fixture = installed(&[MIGRATION], "").await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"external": true, "migration": "hang"}})).await;
    running_migration(env).await;
    choose(env).await;
    finish_migration(env).await;
    password_becomes(env, &Value::Null).await;
    env.ready("web").await;

    env.change("web", json!({"settings": {"external": null, "migration": null}})).await;
    password_becomes(env, &CHOSEN.into()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_correction_leaves_it_alone_while_a_change_waits() {
    let fixture = installed(&[], "").await;
    let env = &fixture.env;
    env.change("web", json!({"driftDetection": {"mode": "Correct"}})).await;
    env.ready("web").await;
    env.change("web", json!({"settings": {"a": 1}, "dependsOn": [{"name": "absent"}]})).await;
    env.wait_for_application("web", "waiting", |it| it["status"]["change"]["phase"] == "Waiting").await;
    let edit = json!({"data": {"password": CHOSEN}, "metadata": {"labels": {"heritage": "edited"}}});
    env.send("PATCH", "api/v1", "secrets/login", &edit).await.unwrap();
    eventually("the correction of the label", async || {
        let label = env.object("v1", "Secret", "login").await["metadata"]["labels"]["heritage"].take();
        (label != "edited").then_some(()).ok_or_else(String::new)
    })
    .await;
    assert_eq!(password(env).await, CHOSEN);

    env.change("web", json!({"dependsOn": null})).await;
    env.ready("web").await;
    assert_eq!(password(env).await, CHOSEN);
}

#[tokio::test(flavor = "multi_thread")]
async fn it_survives_an_immediate_deletion_and_no_output_shows_it() {
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &[DATABASE, ("package.yaml", SECRETS)]).await;
    fixture.upgrade("--wait", 0).await;
    let env = &fixture.env;
    env.send("PATCH", "api/v1", "secrets/login", &json!({"stringData": {"password": "chosen-by-hand"}})).await.unwrap();
    let chosen = password(env).await;
    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    eventually("the stored edit", async || {
        let history = env.cluster.release_history(&env.id("web")).await.unwrap();
        (!history.last().unwrap().secret_edits().is_empty()).then_some(()).ok_or_else(String::new)
    })
    .await;

    let mut outputs = Vec::new();
    for command in ["history web -o json", "status web -o json", "why web"] {
        outputs.push(run(env, command, 0).await);
    }
    // On a real control plane, the kubeconfig has no credentials for the operator.
    if !env.api.is_real() {
        let plan = fixture.plan_manifest(|_| {}, 3).await;
        assert!(plan.contains("gets its edited passwords back"), "{plan}");
        outputs.push(plan);
    }
    run(env, "retry web", 0).await;
    password_becomes(env, &chosen).await;
    outputs.push(env.ready("web").await.to_string());
    for output in outputs {
        assert!(!output.contains("chosen-by-hand") && !output.contains(chosen.as_str().unwrap()), "{output}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn its_rotation_survives_a_failed_upgrade_and_a_deletion() {
    let check = MIGRATION.1.replace("pre-upgrade", "post-upgrade");
    let fixture =
        ReleaseFixture::start(Mode::Standalone, &[DATABASE, (MIGRATION.0, &check), ("package.yaml", SECRETS)]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    let first = password(env).await;
    choose(env).await;
    let rotation = "--annotation packages.deckhouse.io/rotate-secrets=login/password@1";
    fixture.upgrade(&format!("{rotation} --force-conflicts --set migration=fail"), 1).await;
    let rotated = password(env).await;
    assert!(rotated != first && rotated != CHOSEN, "{rotated}");

    env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    fixture.upgrade(&format!("{rotation} --set migration=succeed"), 0).await;
    assert_eq!(password(env).await, rotated);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_says_that_it_is_stored_and_does_not_count_it_as_a_change() {
    let fixture = with_volume(Mode::Standalone).await;
    fixture.upgrade("", 0).await;
    choose(&fixture.env).await;
    let kept = fixture.plan("--set a=1", 3).await;
    assert!(kept.contains("login is stored in the release record"), "{kept}");
    assert!(!kept.contains("Secret keys that change"), "{kept}");

    let replaced = fixture.plan("--set password=other --force-conflicts", 3).await;
    assert!(replaced.contains("Secret keys that change"), "{replaced}");
    assert!(replaced.contains("login is overwritten: password"), "{replaced}");
    assert!(!replaced.contains("is stored in the release record"), "{replaced}");
}

const ROTATION: &str = "--annotation packages.deckhouse.io/rotate-secrets=login/password@1 --force-conflicts";

/// Chooses a password, requests its rotation in an upgrade whose migration fails, and deletes the Secret.
async fn deleted_before_its_rotation(mode: Mode) -> (ReleaseFixture, Value) {
    let fixture = ReleaseFixture::start(mode, &[DATABASE, MIGRATION, ("package.yaml", SECRETS)]).await;
    fixture.upgrade("--wait", 0).await;
    let first = password(&fixture.env).await;
    choose(&fixture.env).await;
    fixture.upgrade(&format!("{ROTATION} --set migration=fail --wait"), 1).await;
    fixture.env.send("DELETE", "api/v1", "secrets/login", &json!({})).await.unwrap();
    if mode == Mode::Operator {
        password_becomes(&fixture.env, &json!(CHOSEN)).await;
    }
    (fixture, first)
}

async fn it_survives_a_withdrawn_rotation_and_a_deletion(mode: Mode) {
    let (fixture, _) = deleted_before_its_rotation(mode).await;
    fixture.upgrade("--annotation packages.deckhouse.io/rotate-secrets= --set migration=succeed --wait", 0).await;
    assert_eq!(password(&fixture.env).await, CHOSEN);
}

async fn it_survives_a_rollback_after_a_failed_rotation(mode: Mode) {
    let (fixture, _) = deleted_before_its_rotation(mode).await;
    let env = &fixture.env;
    let rollback = format!("rollback web {} --wait --yes", fixture.deployed_revision().await);
    if mode == Mode::Operator {
        let refusal = run(env, &rollback, 1).await;
        assert!(refusal.contains("in the same edit remove login/password@1 from the annotation"), "{refusal}");
        env.cluster.annotate_application(&env.id("web"), ROTATE_SECRETS, None).await.unwrap();
    }
    run(env, &rollback, 0).await;
    assert_eq!(password(env).await, CHOSEN);
    fixture.upgrade("--set migration=succeed --wait", 0).await;
    assert_eq!(password(env).await, CHOSEN);
}

/// Rotates the password in revision 2, and requests another rotation in a change that waits.
async fn with_waiting_rotation() -> ReleaseFixture {
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &[DATABASE, ("package.yaml", SECRETS)]).await;
    let env = &fixture.env;
    fixture.upgrade("--wait", 0).await;
    fixture.upgrade(&format!("{ROTATION} --wait"), 0).await;
    env.change("web", json!({"settings": {"a": 1}, "dependsOn": [{"name": "absent"}]})).await;
    env.wait_for_application("web", "waiting", |it| it["status"]["change"]["phase"] == "Waiting").await;
    let items = "login/password@1,login/password@2";
    env.cluster.annotate_application(&env.id("web"), ROTATE_SECRETS, Some(items)).await.unwrap();
    fixture
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_rollback_names_a_rotation_that_no_revision_has_yet() {
    let fixture = with_waiting_rotation().await;
    let env = &fixture.env;
    let current = password(env).await;
    let refusal = run(env, "rollback web 1 --wait --yes", 1).await;
    assert!(refusal.contains("in the same edit remove login/password@2 from the annotation"), "{refusal}");
    env.cluster.annotate_application(&env.id("web"), ROTATE_SECRETS, Some("login/password@1")).await.unwrap();
    env.change("web", json!({"settings": null, "dependsOn": null})).await;
    env.ready("web").await;
    assert_eq!(password(env).await, current);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_rollback_names_a_rotation_that_follows_it() {
    let fixture = with_waiting_rotation().await;
    let rollback = format!("rollback web 2 --dry-run --operator-namespace {}", fixture.env.api.namespace());
    eventually("the operator to see the annotation", async || {
        let plan = run(&fixture.env, &rollback, 0).await;
        if plan.contains("the rotation login/password@2 stays requested") { Ok(()) } else { Err(plan) }
    })
    .await;
}

async fn it_is_rotated_by_the_retry_after_a_deletion(mode: Mode) {
    let (fixture, first) = deleted_before_its_rotation(mode).await;
    fixture.upgrade(&format!("{ROTATION} --set migration=succeed --wait"), 0).await;
    let rotated = password(&fixture.env).await;
    assert!(rotated.is_string() && rotated != first && rotated != CHOSEN, "{rotated}");
}

const WITH_URL: (&str, &str) = (
    "templates/database.yaml",
    r#"{{- $password := randAlphaNum 20 }}
{{- with lookup "v1" "Secret" .Release.Namespace "login" }}{{ $password = b64dec .data.password }}{{ end }}
{apiVersion: v1, kind: Secret, metadata: {name: login}, data: {password: {{ b64enc $password }}}}
---
{apiVersion: v1, kind: Secret, metadata: {name: url}, data: {url: {{ printf "pg://app:%s@db" $password | b64enc }}}}"#,
);
const CHOSEN_URL: &str = "cGc6Ly9hcHA6Y2hvc2VuQGRi";

async fn url(env: &OperatorEnv) -> Value {
    env.object("v1", "Secret", "url").await["data"]["url"].take()
}

async fn a_rollback_that_fails_before_its_objects_is_retried_with_it_in_every_key(mode: Mode) {
    retry_a_failed_rollback(mode, "pre-rollback").await;
}

async fn so_is_one_that_fails_after_them(mode: Mode) {
    retry_a_failed_rollback(mode, "post-rollback").await;
}

async fn retry_a_failed_rollback(mode: Mode, event: &str) {
    let migration = MIGRATION.1.replace("pre-upgrade", event);
    let fixture = ReleaseFixture::start(mode, &[WITH_URL, (MIGRATION.0, &migration), ("package.yaml", SECRETS)]).await;
    let env = &fixture.env;
    fixture.upgrade("--set migration=hang --wait", 0).await;
    let revision = fixture.deployed_revision().await;
    fixture.upgrade("--set migration=succeed --wait", 0).await;
    choose(env).await;

    let command = format!("rollback web {revision} --wait --yes");
    let first_run = async {
        let uid = running_migration(env).await;
        let fail = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "fail"}}});
        env.send("PATCH", "api/v1", "pods/migrate", &fail).await.unwrap();
        uid
    };
    let (_, failed) = tokio::join!(run(env, &command, 1), first_run);
    let second_run = async {
        eventually("the second migration", async || {
            let uid = super::unrequested::migration(env).await;
            (uid.is_string() && uid != failed).then_some(()).ok_or_else(String::new)
        })
        .await;
        finish_migration(env).await;
    };
    match mode {
        Mode::Operator => _ = tokio::join!(run(env, "retry web", 0), second_run),
        _ => _ = tokio::join!(run(env, &command, 0), second_run),
    }
    eventually("the URL", async || (url(env).await == CHOSEN_URL).then_some(()).ok_or_else(String::new)).await;
    assert_eq!(password(env).await, CHOSEN);
}

async fn a_key_that_contains_it_does_not_stop_a_new_installation(mode: Mode) {
    let kept = CLAIM.1.replace("annotations: {", "annotations: {helm.sh/resource-policy: keep, ");
    let fixture = ReleaseFixture::start(mode, &[WITH_URL, (CLAIM.0, &kept), ("package.yaml", SECRETS)]).await;
    let env = &fixture.env;
    fixture.upgrade("--wait", 0).await;
    choose(env).await;
    run(env, "uninstall web --wait --yes", 0).await;
    fixture.upgrade("--wait", 0).await;
    assert_eq!((password(env).await, url(env).await), (json!(CHOSEN), json!(CHOSEN_URL)));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_takes_the_password_that_a_command_has_saved_once_that_is_signed() {
    let kept = CLAIM.1.replace("annotations: {", "annotations: {helm.sh/resource-policy: keep, ");
    let files = [DATABASE, (CLAIM.0, &kept), ("package.yaml", SECRETS)];
    let fixture = ReleaseFixture::start(Mode::Standalone, &files).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    let first = password(env).await;
    run(env, "uninstall web --wait --yes", 0).await;
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true}]));
    env.cluster.establish_crds().await.unwrap();
    let key = async || env.object("v1", "Secret", RECORD_KEY_SECRET).await;
    let is_signed = async || {
        let key = key().await;
        (key.is_object() && key["metadata"]["annotations"][SIGN_RECORDS].is_null())
            .then_some(())
            .ok_or_else(String::new)
    };
    let operator = env.operator(&[]).await;
    eventually("the key", is_signed).await;
    operator.stop().await;

    let request = json!({"metadata": {"annotations": {SIGN_RECORDS: format!("{}/web", env.api.namespace())}}});
    env.send("PATCH", "api/v1", &format!("secrets/{RECORD_KEY_SECRET}"), &request).await.unwrap();
    let _operator = env.operator(&[]).await;
    eventually("the signature", is_signed).await;
    env.install("web", "web", json!({})).await;
    env.wait_for_application("web", "installed", |it| it["status"]["change"]["phase"] == "Succeeded").await;
    assert_eq!(password(env).await, first);
}
