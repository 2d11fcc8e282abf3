//! Commands and edits that meet an unfinished change.

use barbless_devcluster::{Fault, Scope};
use barbless_lifecycle::install::answer::request_of;
use barbless_package::request::{COMMAND, FORCE_CONFLICTS, ROLLBACK_TO, ROTATE_SECRETS, TAKE_OVER};
use barbless_release::application::CommandRequest;
use serde_json::{Value, json};

use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture, in_both_modes};
use crate::support::{OperatorEnv, condition, eventually};

/// Its name has the revision, so it differs in each attempt.
const MIGRATION: (&str, &str) = (
    "templates/migration.yaml",
    "{{ if .Values.migration }}{apiVersion: batch/v1, kind: Job, metadata: {name: 'migrate-{{ .Release.Revision }}', annotations: \
     {helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-failed, devcluster.barbless.dev/run: '{{ .Values.migration }}'}}, \
     spec: {backoffLimit: 0, template: {spec: {restartPolicy: Never, containers: [{name: c, image: example.com/c}]}}}}{{ end }}",
);
const SECRET: (&str, &str) = (
    "templates/db.yaml",
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {a: '{{ randAlpha 16 }}'}}",
);
const CLAIM: (&str, &str) = (
    "templates/claim.yaml",
    "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}",
);

in_both_modes!(
    an_uninstall_after_a_failed_upgrade_runs_the_hook_of_the_deployed_revision,
    an_uninstall_without_hooks_does_not_wait_for_one_that_hangs,
    a_migration_that_outlasts_its_command_runs_once,
    a_newer_change_does_not_replace_a_migration_that_has_outlasted_its_timeout,
    a_time_to_live_begins_once_the_result_is_recorded,
    a_rollback_to_a_revision_whose_migration_has_failed_is_refused,
    a_change_waits_for_an_ordinary_job_that_it_renames_changes_or_drops,
    a_conflict_fails_a_rollback_and_an_upgrade_can_follow,
    a_failed_atomic_upgrade_withdraws_its_rotation
);

async fn installed(mode: Mode, files: &[(&str, &str)]) -> ReleaseFixture {
    let fixture = ReleaseFixture::start(mode, files).await;
    fixture.upgrade("--set word=first", 0).await;
    fixture
}

async fn jobs(env: &OperatorEnv) -> Vec<String> {
    let list = env.send("GET", "apis/batch/v1", "jobs", &json!({})).await.unwrap();
    list["items"].as_array().unwrap().iter().map(|it| it["metadata"]["name"].as_str().unwrap().to_owned()).collect()
}

async fn started_job(env: &OperatorEnv) -> String {
    eventually("a Job", async || jobs(env).await.pop().ok_or_else(String::new)).await
}

async fn finish_job(env: &OperatorEnv, name: &str) {
    let patch = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "succeed"}}});
    env.send("PATCH", "apis/batch/v1", &format!("jobs/{name}"), &patch).await.unwrap();
}

async fn change_has(env: &OperatorEnv, field: &str, value: &str) -> Value {
    env.wait_for_application("web", value, |it| it["status"]["change"][field] == value).await["status"].take()
}

async fn edit_values(env: &OperatorEnv) {
    let patch = json!({"data": {"values": "\"hotfix\""}});
    env.send("PATCH", "api/v1", "configmaps/web-config?fieldManager=kubectl-edit", &patch).await.unwrap();
}

async fn a_migration_that_outlasts_its_command_runs_once(mode: Mode) {
    let fixture = installed(mode, &[MIGRATION]).await;
    let env = &fixture.env;

    fixture.upgrade("--set migration=hang --timeout 15s", 4).await;
    let job = started_job(env).await;
    let said = fixture.upgrade("--set migration=hang --timeout 5s", 4).await;
    assert!(said.contains("if it succeeds, it does not run again"), "{said}");
    assert_eq!(fixture.values().await, json!({"word": "first"}));

    finish_job(env, &job).await;
    if mode == Mode::Standalone {
        fixture.upgrade("--set migration=hang", 0).await;
    } else {
        change_has(env, "phase", "Succeeded").await;
    }
    assert_eq!(fixture.values().await, json!({"migration": "hang"}));
    assert_eq!(jobs(env).await, [job]);
}

async fn a_newer_change_does_not_replace_a_migration_that_has_outlasted_its_timeout(mode: Mode) {
    let template = MIGRATION.1.replace("-{{ .Release.Revision }}", "");
    let fixture = installed(mode, &[(MIGRATION.0, &template)]).await;
    let env = &fixture.env;
    let uid = async || env.object("batch/v1", "Job", "migrate").await["metadata"]["uid"].take();
    fixture.upgrade("--set migration=hang --timeout 10s", 4).await;
    started_job(env).await;
    let first = uid().await;
    fixture.upgrade("--set migration=succeed --timeout 5s", 4).await;
    assert_eq!((uid().await, fixture.values().await), (first.clone(), json!({"word": "first"})));

    finish_job(env, "migrate").await;
    fixture.upgrade("--set migration=succeed --timeout 5m", 0).await;
    assert_ne!(uid().await, first);
}

async fn a_change_waits_for_an_ordinary_job_that_it_renames_changes_or_drops(mode: Mode) {
    let template = "{{ with .Values.job }}{apiVersion: batch/v1, kind: Job, metadata: {name: {{ . }}, annotations: \
        {werf.io/track-termination-mode: NonBlocking, devcluster.barbless.dev/run: hang}}, \
        spec: {template: {spec: {restartPolicy: Never, containers: [{name: c, image: {{ $.Values.image | default `c` }} }]}}}}{{ end }}";
    let fixture = installed(mode, &[("templates/job.yaml", template)]).await;
    let env = &fixture.env;
    let uid = async || env.object("batch/v1", "Job", "first").await["metadata"]["uid"].take();
    fixture.upgrade("--set job=first", 0).await;
    eventually("its container", async || {
        let pods = env.list("Pod", "job-name=first").await;
        let runs = pods.iter().any(|it| it["status"]["containerStatuses"][0]["state"]["running"].is_object());
        runs.then_some(()).ok_or_else(|| json!(pods).to_string())
    })
    .await;
    let first = uid().await;
    for values in ["job=first,image=other", "word=none", "job=second"] {
        fixture.upgrade(&format!("--set {values} --timeout 5s"), 4).await;
        assert_eq!((jobs(env).await, uid().await), (vec!["first".to_owned()], first.clone()), "{values}");
    }

    finish_job(env, "first").await;
    fixture.upgrade("--set job=second --timeout 5m", 0).await;
    assert_eq!(jobs(env).await, ["second"]);
}

async fn a_rollback_to_a_revision_whose_migration_has_failed_is_refused(mode: Mode) {
    let fixture = installed(mode, &[MIGRATION]).await;
    let failed = fixture.deployed_revision().await + 1;
    fixture.upgrade("--set migration=fail", 1).await;
    let refusal = run(&fixture.env, &format!("rollback web {failed} --yes --wait"), 1).await;
    assert!(refusal.contains("RollbackSkipsHook"), "{refusal}");
    assert_eq!(fixture.values().await, json!({"word": "first"}));
}

async fn a_time_to_live_begins_once_the_result_is_recorded(mode: Mode) {
    let template = MIGRATION.1.replace("backoffLimit: 0", "backoffLimit: 0, ttlSecondsAfterFinished: 0");
    let fixture = installed(mode, &[(MIGRATION.0, &template)]).await;
    let env = &fixture.env;
    tokio::join!(fixture.upgrade("--set migration=hang", 0), async {
        let job = started_job(env).await;
        assert_eq!(env.object("batch/v1", "Job", &job).await["spec"]["ttlSecondsAfterFinished"], Value::Null);
        finish_job(env, &job).await;
    });
    eventually("the Job to expire", async || jobs(env).await.pop().map_or(Ok(()), Err)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_newer_change_waits_for_a_running_migration_and_says_so() {
    let fixture = installed(Mode::Operator, &[MIGRATION]).await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"migration": "hang"}})).await;
    let job = started_job(env).await;
    env.change("web", json!({"settings": {"migration": "succeed"}})).await;
    let says_so = |it: &Value| it["status"]["summary"]["message"].as_str().is_some_and(|it| it.contains(&job));
    env.wait_for_application("web", "waiting for the Job", says_so).await;
    let status = change_has(env, "reason", "WaitingForHelmHook").await;
    assert_eq!(status["previousChange"]["phase"], "Superseded");
    assert_eq!(jobs(env).await, [job.as_str()]);

    finish_job(env, &job).await;
    let finished = change_has(env, "phase", "Succeeded").await;
    assert_eq!(finished["change"]["id"], status["change"]["id"]);
    assert_eq!(finished["change"]["revision"], fixture.deployed_revision().await);
    assert_eq!(jobs(env).await.len(), 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_that_is_deleted_between_two_attempts_waits_for_a_request() {
    let fixture = installed(Mode::Operator, &[MIGRATION]).await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"migration": "hang"}, "release": {"timeout": "10s"}})).await;
    let job = started_job(env).await;
    change_has(env, "phase", "Retrying").await;
    env.send("DELETE", "apis/batch/v1", &format!("jobs/{job}"), &json!({"propagationPolicy": "Background"}))
        .await
        .unwrap();
    env.fails_with("web", "RetriesExceeded").await;
    assert_eq!(jobs(env).await.pop(), None);

    run(env, "retry web", 0).await;
    assert_ne!(started_job(env).await, job);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_whose_pod_cannot_start_is_replaced_at_once() {
    let fixture = installed(Mode::Operator, &[MIGRATION]).await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"migration": "image-pull"}})).await;
    let stuck = started_job(env).await;
    env.change("web", json!({"settings": {"migration": "succeed"}})).await;
    change_has(env, "phase", "Succeeded").await;
    assert!(!jobs(env).await.contains(&stuck));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_whose_pod_cannot_start_stays_after_the_last_try() {
    let fixture = installed(Mode::Operator, &[MIGRATION]).await;
    let env = &fixture.env;
    let release = json!({"timeout": "10s", "helmHookRetries": 0});
    env.change("web", json!({"settings": {"migration": "image-pull"}, "release": release})).await;
    let stuck = started_job(env).await;
    env.fails_with("web", "RetriesExceeded").await;
    assert_eq!(jobs(env).await, [stuck.as_str()]);

    run(env, "retry web", 0).await;
    eventually("another Job instead", async || match &jobs(env).await[..] {
        [job] if *job != stuck => Ok(()),
        jobs => Err(format!("{jobs:?}")),
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_keeps_its_own_retries_after_a_refused_rollback() {
    let migration = MIGRATION.1.replace("backoffLimit: 0", "backoffLimit: 100");
    let fixture = installed(Mode::Operator, &[(MIGRATION.0, &migration)]).await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"migration": "hang"}})).await;
    let job = started_job(env).await;
    let rollback = json!({"metadata": {"annotations": {ROLLBACK_TO: "99"}}});
    env.send("PATCH", "apis/deckhouse.io/v1alpha1", "applications/web", &rollback).await.unwrap();
    eventually("the next attempt to read the Pods", async || {
        let mut since_record =
            env.api.journal().into_iter().skip_while(|it| !(it.is_write() && it.name.ends_with(".v3")));
        since_record.any(|it| it.verb == "list" && it.resource == "pods").then_some(()).ok_or_else(String::new)
    })
    .await;

    let fail = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "fail"}}});
    env.send("PATCH", "apis/batch/v1", &format!("jobs/{job}"), &fail).await.unwrap();
    eventually("a failed Pod", async || {
        let found = env.object("batch/v1", "Job", &job).await;
        found["status"]["failed"].as_u64().ok_or_else(|| found.to_string())
    })
    .await;
    finish_job(env, &job).await;
    env.wait_for_application("web", "upgraded", |it| it["status"]["lastAppliedConfiguration"]["migration"] == "hang")
        .await;
    assert_eq!(jobs(env).await, [job]);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_options_of_a_failed_command_do_not_apply_to_the_next_change() {
    let fixture = installed(Mode::Operator, &[MIGRATION]).await;
    let env = &fixture.env;
    fixture.upgrade("--set migration=image-pull --timeout 5s --force-conflicts --take-ownership", 4).await;
    edit_values(env).await;
    env.change("web", json!({"settings": {"migration": null, "word": "git"}})).await;
    change_has(env, "reason", "FieldConflict").await;
    assert_eq!(fixture.values().await, "hotfix");
    let are_removed =
        |it: &Value| [FORCE_CONFLICTS, TAKE_OVER].iter().all(|name| it["metadata"]["annotations"][name].is_null());
    env.wait_for_application("web", "without the options", are_removed).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_commit_that_was_rolled_back_and_reverted_can_land_again() {
    let fixture = installed(Mode::Operator, &[]).await;
    let env = &fixture.env;
    fixture.upgrade("--set word=second", 0).await;
    run(env, "rollback web --wait --yes", 0).await;
    assert_eq!(condition(&env.rolled_back("web").await, "Ready"), "False/RolledBack");
    for word in ["first", "second"] {
        env.change("web", json!({"settings": {"word": word}})).await;
        env.ready("web").await;
        assert_eq!(fixture.values().await, json!({"word": word}));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_repair_of_a_chart_makes_no_revision_and_an_empty_volume_needs_approval() {
    let fixture = installed(Mode::Operator, &[MIGRATION, CLAIM]).await;
    let env = &fixture.env;
    fixture.upgrade("--set migration=succeed", 0).await;
    let revision = fixture.deployed_revision().await;
    env.send("DELETE", "api/v1", "persistentvolumeclaims/data", &json!({})).await.unwrap();
    eventually("the deletion", async || {
        env.list("PersistentVolumeClaim", "").await.is_empty().then_some(()).ok_or_else(String::new)
    })
    .await;
    env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
    let message = env.stalled("web", "ApprovalRequired").await;
    assert!(message.contains("again without its data"), "{message}");
    assert_eq!(env.object("v1", "PersistentVolumeClaim", "data").await, Value::Null);
    run(env, "approve web --yes", 0).await;
    eventually("the PVC and its Event", async || {
        let events = Value::from(env.list("Event", "").await).to_string();
        let claim = env.object("v1", "PersistentVolumeClaim", "data").await;
        let is_back = claim.is_object() && claim["metadata"]["deletionTimestamp"].is_null();
        // An Event that meets a fault is not written again.
        if is_back && (events.contains("VolumeRecreated") || env.api.has_faults()) { Ok(()) } else { Err(events) }
    })
    .await;
    assert_eq!(fixture.deployed_revision().await, revision);
    assert_eq!(jobs(env).await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_waits_for_a_migration_that_has_outlasted_its_timeout() {
    let fixture = installed(Mode::Operator, &[MIGRATION]).await;
    let env = &fixture.env;
    fixture.upgrade("--set migration=hang --timeout 15s", 4).await;
    let job = started_job(env).await;
    env.change("web", json!({"release": {"timeout": "5m"}})).await;
    tokio::join!(run(env, "rollback web --wait --yes", 0), async {
        change_has(env, "kind", "Rollback").await;
        change_has(env, "reason", "WaitingForHelmHook").await;
        assert_eq!(jobs(env).await, [job.as_str()]);
        finish_job(env, &job).await;
    });
    env.rolled_back("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_migration_without_pods_is_deleted_only_if_they_are_refused() {
    let template = MIGRATION.1.replacen("spec: {", "spec: {suspend: true, ", 1);
    let fixture = installed(Mode::Operator, &[(MIGRATION.0, &template)]).await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"migration": "hang"}})).await;
    let job = started_job(env).await;
    fixture.upgrade("--set word=second --timeout 20s", 4).await;
    assert_eq!(jobs(env).await, [job.as_str()]);

    let live = env.object("batch/v1", "Job", &job).await["metadata"].take();
    let about = json!({"kind": "Job", "name": job, "namespace": live["namespace"], "uid": live["uid"]});
    let event =
        json!({"metadata": {"name": "refused"}, "involvedObject": about, "type": "Warning", "reason": "FailedCreate"});
    env.send("POST", "api/v1", "events", &event).await.unwrap();
    change_has(env, "phase", "Succeeded").await;
    assert!(jobs(env).await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retry_keeps_a_running_job_that_is_no_hook() {
    let template = MIGRATION.1.replace("helm.sh/hook: pre-upgrade, helm.sh/hook-delete-policy: hook-failed, ", "");
    let fixture = installed(Mode::Operator, &[(MIGRATION.0, &template)]).await;
    let env = &fixture.env;
    env.change("web", json!({"settings": {"migration": "hang"}, "release": {"wait": true, "timeout": "8s"}})).await;
    let job = started_job(env).await;
    env.wait_for_application("web", "retried", |it| it["status"]["change"]["failures"].as_u64() > Some(1)).await;
    assert_eq!(jobs(env).await, [job]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_that_is_withdrawn_or_replaced_fails_its_command() {
    let claim = format!("{{{{ if .Values.disk }}}}{}{{{{ end }}}}", CLAIM.1);
    let fixture = installed(Mode::Operator, &[(CLAIM.0, &claim)]).await;
    let env = &fixture.env;
    let command = format!("rollback web {} --wait --yes", fixture.deployed_revision().await);
    fixture.upgrade("--set disk=true", 0).await;
    for (patch, said) in [
        (json!({"metadata": {"annotations": {ROLLBACK_TO: null}}}), "withdrawn"),
        (json!({"spec": {"settings": {"word": "third"}}}), "newer change"),
    ] {
        let (output, ()) = tokio::join!(run(env, &command, 1), async {
            change_has(env, "phase", "Waiting").await;
            env.send("PATCH", "apis/deckhouse.io/v1alpha1", "applications/web", &patch).await.unwrap();
        });
        assert!(output.contains("RequestChanged") && output.contains(said), "{output}");
    }
}

async fn a_conflict_fails_a_rollback_and_an_upgrade_can_follow(mode: Mode) {
    let fixture = installed(mode, &[]).await;
    fixture.upgrade("--set word=second", 0).await;
    edit_values(&fixture.env).await;
    let said = run(&fixture.env, "rollback web --wait --yes", 1).await;
    assert!(said.contains("error[FieldConflict]"), "{said}");
    fixture.upgrade("--set word=third --force-conflicts", 0).await;
    assert_eq!(fixture.values().await, json!({"word": "third"}));
}

async fn a_failed_atomic_upgrade_withdraws_its_rotation(mode: Mode) {
    let fixture = installed(mode, &[MIGRATION, SECRET]).await;
    let password = async || fixture.env.object("v1", "Secret", "db").await["data"].take();
    let before = password().await;
    let rotate = format!("--annotation {ROTATE_SECRETS}=db/a@1");
    let said = fixture.upgrade(&format!("--set migration=fail --atomic {rotate}"), 1).await;
    assert!(said.contains("error[HelmHookFailed]") && said.contains("was rolled back"), "{said}");
    assert_eq!(password().await, before);
    fixture.upgrade("--set word=second", 0).await;
    assert_eq!(password().await, before);
    assert!(fixture.upgrade(&rotate.replace("db/a", "db/b"), 1).await.contains("names no generated value"));
    fixture.upgrade(&rotate, 0).await;
    assert_ne!(password().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_undoes_an_atomic_upgrade_whose_command_was_killed() {
    let template = MIGRATION.1.replace("pre-upgrade", "post-upgrade");
    let fixture = installed(Mode::Operator, &[(MIGRATION.0, &template)]).await;
    let env = &fixture.env;
    tokio::select! {
        said = fixture.upgrade("--set migration=hang --atomic --timeout 30s", 4) => panic!("{said}"),
        _ = started_job(env) => {}
    }
    change_has(env, "kind", "Rollback").await;
    change_has(env, "reason", "WaitingForHelmHook").await;
    finish_job(env, &started_job(env).await).await;
    assert_eq!(env.rolled_back("web").await["spec"]["settings"], json!({"migration": "hang"}));
    assert_eq!(fixture.values().await, json!({"word": "first"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_rollback_does_not_keep_an_atomic_upgrade_from_being_undone() {
    let fixture = installed(Mode::Operator, &[MIGRATION]).await;
    let env = &fixture.env;
    let (said, ()) = tokio::join!(fixture.upgrade("--set migration=hang --atomic", 1), async {
        let job = started_job(env).await;
        env.cluster.annotate_application(&env.id("web"), ROLLBACK_TO, Some("9")).await.unwrap();
        env.wait_for_application("web", "refused", |it| it["status"]["previousChange"]["phase"] == "Refused").await;
        let fail = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "fail"}}});
        env.send("PATCH", "apis/batch/v1", &format!("jobs/{job}"), &fail).await.unwrap();
    });
    assert!(said.contains("was rolled back"), "{said}");
    assert_eq!(fixture.values().await, json!({"word": "first"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_undoes_an_atomic_upgrade_whose_request_a_refused_rollback_has_overwritten() {
    let fixture = installed(Mode::Operator, &[MIGRATION]).await;
    let env = &fixture.env;
    let job = tokio::select! {
        said = fixture.upgrade("--set migration=hang --atomic", 1) => panic!("{said}"),
        job = started_job(env) => job,
    };
    let upgrade = request_of(&env.wait_for_application("web", "present", |_| true).await).unwrap();
    let rollback = CommandRequest {
        rollback_to: Some(9),
        replaces: Some(Box::new(upgrade.clone())),
        ..CommandRequest::new(upgrade.generation, jiff::Timestamp::now())
    };
    let request = json!({"metadata": {"annotations": {ROLLBACK_TO: "9", COMMAND: rollback.to_annotation()}}});
    env.send("PATCH", "apis/deckhouse.io/v1alpha1", "applications/web", &request).await.unwrap();
    env.wait_for_application("web", "refused", |it| it["status"]["previousChange"]["phase"] == "Refused").await;

    let fail = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "fail"}}});
    env.send("PATCH", "apis/batch/v1", &format!("jobs/{job}"), &fail).await.unwrap();
    env.rolled_back("web").await;
    assert_eq!(fixture.values().await, json!({"word": "first"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_fails_if_somebody_removes_the_finalizer() {
    let template = MIGRATION.1.replace("pre-upgrade", "pre-delete");
    let fixture = installed(Mode::Operator, &[(MIGRATION.0, &template)]).await;
    let env = &fixture.env;
    fixture.upgrade("--set migration=hang", 0).await;
    let (said, ()) = tokio::join!(run(env, "uninstall web --yes", 1), async {
        started_job(env).await;
        let patch = json!({"metadata": {"finalizers": null}});
        env.send("PATCH", "apis/deckhouse.io/v1alpha1", "applications/web", &patch).await.unwrap();
    });
    assert!(said.contains("its release is not uninstalled"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
async fn no_upgrade_follows_a_rollback_that_keeps_a_rotated_password() {
    let check = MIGRATION.1.replace("pre-upgrade", "post-upgrade");
    let first = "{{ if .Release.IsInstall }}{apiVersion: v1, kind: ConfigMap, metadata: {name: first}}{{ end }}";
    let fixture = installed(Mode::Operator, &[(MIGRATION.0, &check), SECRET, ("templates/first.yaml", first)]).await;
    let env = &fixture.env;
    let before = env.object("v1", "Secret", "db").await["data"].take();
    fixture.upgrade(&format!("--set migration=fail --atomic --annotation {ROTATE_SECRETS}=db/a@1"), 1).await;
    env.ready("web").await;
    let rotated = env.object("v1", "Secret", "db").await["data"].take();
    assert_ne!(rotated, before);
    assert!(env.config_map("first").await.is_object());

    fixture.upgrade("--set word=second", 0).await;
    fixture.upgrade(&format!("--annotation {ROTATE_SECRETS}=db/a@1"), 0).await;
    assert_eq!(env.object("v1", "Secret", "db").await["data"], rotated, "a tag rotates once");
}

async fn an_uninstall_after_a_failed_upgrade_runs_the_hook_of_the_deployed_revision(mode: Mode) {
    let hook = "{apiVersion: v1, kind: ConfigMap, metadata: {name: bye, annotations: {helm.sh/hook: pre-delete}}, \
                data: {word: '{{ .Values.word }}'}}";
    let fixture = installed(mode, &[MIGRATION, ("templates/bye.yaml", hook)]).await;
    fixture.upgrade("--set word=second,migration=fail", 1).await;
    run(&fixture.env, "uninstall web --yes --wait", 0).await;
    assert_eq!(fixture.env.config_map("bye").await["data"]["word"], "first");
}

async fn an_uninstall_without_hooks_does_not_wait_for_one_that_hangs(mode: Mode) {
    let template = MIGRATION.1.replace("pre-upgrade", "pre-delete");
    let fixture = installed(mode, &[(MIGRATION.0, &template)]).await;
    fixture.upgrade("--set migration=hang", 0).await;
    run(&fixture.env, "uninstall web --yes --timeout 10s", 4).await;
    run(&fixture.env, "uninstall web --yes --no-hooks --timeout 90s", 0).await;
    assert!(fixture.env.config_map("web-config").await.is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conflict_during_a_repair_is_not_taken_for_an_existing_object() {
    let fixture = installed(Mode::Standalone, &[]).await;
    let env = &fixture.env;
    let record = env.cluster.latest_release(&env.id("web")).await.unwrap().unwrap();
    let protection = barbless_release::release::prune_protection::PruneProtection::Unchanged;
    let recreate = async || env.cluster.recreate_object(&env.id("web"), &record.objects[0], &protection).await;
    assert!(!recreate().await.unwrap());

    env.send("DELETE", "api/v1", "configmaps/web-config", &json!({})).await.unwrap();
    env.api.inject(Fault::refuse(Scope::Writes, 409, 1));
    assert_eq!(recreate().await.unwrap_err().code(), Some(409));
    eventually("the repair", async || recreate().await.map_err(|it| it.chain())).await;
    assert_eq!(fixture.values().await, json!({"word": "first"}));
}
