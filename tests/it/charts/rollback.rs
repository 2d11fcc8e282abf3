//! `rollback` and `--rollback-on-failure`, with and without an operator.

use barbless_devcluster::{Fault, Scope};
use barbless_package::request::{ROLLBACK_TO, UNDO_UPGRADE, UPGRADE};
use serde_json::{Value, json};

use super::standalone::run;
use super::upgrade::{MIGRATION, Mode, ReleaseFixture, WORKLOAD, in_both_modes};
use super::write;

/// With `broken`, a hook fails after the objects are applied.
const CHECK: (&str, &str) = (
    "templates/check.yaml",
    "{{ if .Values.broken }}{apiVersion: v1, kind: Pod, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}, \
     metadata: {name: check, annotations: {helm.sh/hook: 'post-install,post-upgrade', devcluster.barbless.dev/run: fail}}}{{ end }}",
);
const CLAIM: (&str, &str) = (
    "templates/claim.yaml",
    "{{ if .Values.disk }}{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: \
     {werf.io/track-termination-mode: NonBlocking}}, \
     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}{{ end }}",
);

in_both_modes!(
    the_restored_values_and_attachments_are_the_current_ones,
    a_failed_upgrade_is_rolled_back_and_a_failed_install_is_removed,
);

async fn the_restored_values_and_attachments_are_the_current_ones(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[]).await;
    let env = &fixture.env;
    let note = async || env.config_map("web-config").await["data"]["note"].take();
    for word in ["good", "bad"] {
        let patches =
            json!({"patches": [{"target": {"kind": "ConfigMap"}, "patch": format!("data: {{note: {word}}}")}]});
        write(&env.path("patch.yaml"), patches.to_string().as_bytes());
        fixture.upgrade(&format!("--set word={word} --attach patch.yaml"), 0).await;
    }
    run(env, "rollback web --wait --yes", 0).await;
    assert_eq!(fixture.values().await, json!({"word": "good"}));
    assert_eq!(note().await, "good");

    fixture.upgrade("--set more=1 --reuse-values", 0).await;
    assert_eq!(fixture.values().await, json!({"word": "good", "more": 1}));
    assert_eq!(note().await, "good");

    // The values that were rolled back can be applied again.
    run(env, "rollback web 1 --wait --yes", 0).await;
    fixture.upgrade("--set word=good,more=1", 0).await;
    assert_eq!(fixture.values().await, json!({"word": "good", "more": 1}));
    assert_eq!(fixture.deployed_revision().await, 6);
}

async fn a_failed_upgrade_is_rolled_back_and_a_failed_install_is_removed(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[CHECK, CLAIM, WORKLOAD, MIGRATION]).await;
    let env = &fixture.env;
    let failed = fixture.upgrade("--set broken=true --atomic --timeout 40s", 1).await;
    assert!(failed.contains("the release was uninstalled"), "{failed}");
    assert_eq!(env.config_map("web-config").await, Value::Null);

    fixture.upgrade("--set word=good --atomic", 0).await;
    let pods = async || env.object("apps/v1", "Deployment", "web").await["spec"]["template"].take();
    let before = pods().await;
    let failed = fixture.upgrade("--set broken=true,disk=true --rollback-on-failure --timeout 40s", 1).await;
    assert!(failed.contains("rolled back to revision 1"), "{failed}");
    assert_eq!(fixture.values().await, json!({"word": "good"}));
    assert_eq!(pods().await, before);
    assert!(env.object("v1", "PersistentVolumeClaim", "data").await.is_object());
    assert!(!fixture.plan("", 3).await.contains("change ConfigMap/web-config"));
    fixture.upgrade("--set more=1 --reuse-values", 0).await;
    assert_eq!(fixture.values().await, json!({"word": "good", "more": 1}));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_an_operator_a_rollback_asks_and_deletes_data_only_if_that_is_confirmed() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[CLAIM]).await;
    let env = &fixture.env;
    let claim = async || env.object("v1", "PersistentVolumeClaim", "data").await["metadata"]["uid"].take();
    fixture.upgrade("--set word=first", 0).await;
    fixture.upgrade("--set disk=true", 0).await;
    let uid = claim().await;
    assert!(run(env, "rollback web 1 --dry-run", 0).await.contains("PersistentVolumeClaim"));
    run(env, "rollback web 1", 2).await;
    assert!(run(env, "rollback web 1 --yes", 1).await.contains("--allow-data-loss"));
    assert_eq!(fixture.values().await, json!({"disk": true}));
    assert_eq!(claim().await, uid);
    run(env, "rollback web 1 --yes --allow-data-loss --wait", 0).await;
    assert_eq!(fixture.values().await, json!({"word": "first"}));
    assert_eq!(claim().await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn throttling_delays_an_upgrade_and_does_not_undo_it() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[]).await;
    fixture.upgrade("--set word=first", 0).await;
    // The first write begins the revision.
    fixture.env.api.inject(Fault { passed: 1, ..Fault::refuse(Scope::Writes, 429, 8) });
    fixture.upgrade("--set word=second --rollback-on-failure", 0).await;
    assert_eq!((fixture.values().await, fixture.deployed_revision().await), (json!({"word": "second"}), 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_an_operator_a_rollback_passes_the_gate() {
    let agent = "{{ if .Values.host }}{apiVersion: apps/v1, kind: Deployment, metadata: {name: agent}, spec: {replicas: 0, \
                 selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {hostPID: true, \
                 containers: [{name: c, image: example.com/c}]}}}}{{ end }}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/agent.yaml", agent)]).await;
    let env = &fixture.env;
    fixture.upgrade("--set host=true --pod-security privileged", 0).await;
    fixture.upgrade("--set host=false", 0).await;
    assert!(run(env, "rollback web --yes --pod-security baseline", 6).await.contains("--pod-security privileged"));
    assert_eq!(fixture.deployed_revision().await, 2);
    assert!(run(env, "rollback web --yes", 0).await.contains("run privileged Pods of Deployment"));
    assert_eq!(fixture.values().await, json!({"host": true}));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_rollback_of_a_failed_upgrade_holds_although_the_chart_uses_the_revision_number() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[CHECK, WORKLOAD, MIGRATION]).await;
    let env = &fixture.env;
    fixture.upgrade("--set word=first", 0).await;
    fixture.upgrade("--set word=second", 0).await;
    run(env, "rollback web --wait --yes", 0).await;
    fixture.upgrade("--set broken=true --atomic --timeout 40s", 1).await;
    // The operator removes them at the end of the next reconciliation.
    let is_over = |it: &Value| [UPGRADE, UNDO_UPGRADE].iter().all(|name| it["metadata"]["annotations"][name].is_null());
    env.wait_for_application("web", "without its requests", is_over).await;
    assert_eq!(fixture.values().await, json!({"word": "first"}));
    fixture.upgrade("--set more=1 --reuse-values", 0).await;
    assert_eq!(fixture.values().await, json!({"word": "first", "more": 1}));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_replaces_the_rollback_that_waits_for_approval() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[CLAIM]).await;
    fixture.upgrade("", 0).await;
    fixture.upgrade("--set disk=true", 0).await;
    run(&fixture.env, "rollback web --yes", 0).await;
    fixture.upgrade("--set disk=true,a=1", 0).await;
    assert_eq!(fixture.values().await, json!({"disk": true, "a": 1}));
}

#[tokio::test(flavor = "multi_thread")]
async fn without_a_plan_a_rollback_asks_and_succeeds_only_once_the_operator_has_accepted_it() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[]).await;
    let env = &fixture.env;
    let application = async || env.object("deckhouse.io/v1alpha1", "Application", "web").await;
    fixture.upgrade("--set word=first", 0).await;
    fixture.upgrade("--set word=second", 0).await;
    let said = run(env, "rollback web", 2).await;
    assert!(said.contains("no plan can be shown") && said.contains("--yes"), "{said}");
    assert_eq!(application().await["metadata"]["annotations"][ROLLBACK_TO], Value::Null);

    run(env, "rollback web --yes", 0).await;
    let change = application().await["status"]["change"].take();
    assert_eq!(json!([change["kind"], change["revision"]]), json!(["Rollback", 3]));
}
