//! Argo CD's label tracking prunes the PVCs of a StatefulSet as soon as that is gone. See `docs/guides/gitops.md`.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::{Next, from_fn};
use axum::response::IntoResponse as _;
use barbless_package::manifest::gitops::INSTANCE_LABEL;
use barbless_release::release::prune_protection::PATCH_MANAGER;
use serde_json::{Value, json};

use super::chart;
use super::standalone::run;
use super::upgrade::{Mode, ReleaseFixture, in_both_modes};
use crate::support::{OperatorEnv, eventually, isolated_command, skip_without};

const OPTIONS: &str = "argocd.argoproj.io/sync-options";
const PROTECTED: &str = "Prune=false,Delete=false";
const NOTE: &str = "its PVCs get the annotations";
/// It has no replicas, so that the tests decide which PVCs exist.
const SET: (&str, &str) = (
    "templates/db.yaml",
    r#"{{ if not .Values.dropped }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: db
  labels: {app.kubernetes.io/instance: web}
  annotations: {werf.io/delete-policy: before-creation-if-immutable, packages.deckhouse.io/resize-volumes: data}
spec:
  replicas: 0
  serviceName: {{ .Values.service | default "db" }}
  selector: {matchLabels: {app.kubernetes.io/instance: web}}
  template:
    metadata: {labels: {app.kubernetes.io/instance: web}}
    spec: {containers: [{name: main, image: db}]}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: {{ .Values.size | default "1Gi" }} }}}
{{ end }}"#,
);

async fn create_claim(env: &OperatorEnv, name: &str) {
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}});
    let claim = json!({"metadata": {"name": name, "labels": {INSTANCE_LABEL: "web"}}, "spec": spec});
    env.send("POST", "api/v1", "persistentvolumeclaims", &claim).await.unwrap();
}

async fn options(env: &OperatorEnv, name: &str) -> Value {
    env.object("v1", "PersistentVolumeClaim", name).await["metadata"]["annotations"][OPTIONS].take()
}

async fn becomes_protected(env: &OperatorEnv, name: &str) {
    eventually(name, async || (options(env, name).await == PROTECTED).then_some(()).ok_or_else(String::new)).await;
}

in_both_modes!(each_deletion_of_a_set_protects_its_claims);

async fn each_deletion_of_a_set_protects_its_claims(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[SET]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    create_claim(env, "data-other-0").await;
    for (ordinal, values) in ["size=2Gi", "size=2Gi,service=other", "dropped=true"].into_iter().enumerate() {
        let name = format!("data-db-{ordinal}");
        create_claim(env, &name).await;
        let plan = fixture.upgrade(&format!("--set {values}"), 0).await;
        assert!(
            plan.contains(NOTE) && !plan.lines().any(|it| it.trim_start().starts_with('+') && it.contains(OPTIONS)),
            "{plan}"
        );
        assert_eq!(options(env, &name).await, PROTECTED, "{values}");
    }

    for (name, command) in [("data-db-3", "rollback web --yes --wait"), ("data-db-4", "uninstall web --yes")] {
        fixture.upgrade("--set dropped=false", 0).await;
        create_claim(env, name).await;
        let plan = run(env, command, 0).await;
        // This operator has no inspect API, which the plan of its rollback needs.
        assert!(plan.contains(NOTE) || (mode == Mode::Operator && command.starts_with("rollback")), "{plan}");
        assert_eq!(options(env, name).await, PROTECTED, "{command}");
    }

    fixture.upgrade("", 0).await;
    create_claim(env, "data-db-5").await;
    env.send("DELETE", "apis/apps/v1", "statefulsets/db", &json!({})).await.unwrap();
    assert!(run(env, "uninstall web --yes", 0).await.contains(NOTE));
    assert_eq!(options(env, "data-db-5").await, PROTECTED);
    assert!(options(env, "data-other-0").await.is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn claims_are_protected_while_their_set_exists() {
    let fixture = ReleaseFixture::start(Mode::Operator, &[SET]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;

    // Drift detection begins with a check.
    create_claim(env, "data-db-1").await;
    env.change("web", json!({"driftDetection": {"mode": "Correct"}})).await;
    becomes_protected(env, "data-db-1").await;
    assert_eq!(fixture.deployed_revision().await, 1);

    env.change("web", json!({"driftDetection": null})).await;
    env.ready("web").await;
    create_claim(env, "data-db-3").await;
    fixture.upgrade("--set replicas=2", 0).await;
    becomes_protected(env, "data-db-3").await;

    create_claim(env, "data-db-2").await;
    env.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    becomes_protected(env, "data-db-2").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_names_the_patches_and_makes_none() {
    let labelled =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: notes, labels: {app.kubernetes.io/instance: other}}}";
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &[SET, ("templates/notes.yaml", labelled)]).await;
    let env = &fixture.env;
    // On a real control plane, the kubeconfig has no credentials for the operator.
    if env.api.is_real() {
        return;
    }
    fixture.upgrade("", 0).await;
    create_claim(env, "data-db-0").await;
    create_claim(env, "data-other-0").await;
    assert_eq!(planned_patches(&fixture, json!({}), 0).await, ["data-db-0"]);
    // The plan of a revision names the StatefulSet.
    assert_eq!(planned_patches(&fixture, json!({"replicas": 2}), 3).await, ["db"]);

    let removal = json!({"metadata": {"annotations": {OPTIONS: null}}});
    env.send("PATCH", "api/v1", "configmaps/notes", &removal).await.unwrap();
    assert_eq!(planned_patches(&fixture, json!({}), 0).await, ["notes", "data-db-0"]);
    let options_of_notes = async || env.config_map("notes").await["metadata"]["annotations"][OPTIONS].take();
    assert!(options(env, "data-db-0").await.is_null() && options_of_notes().await.is_null());

    // Drift detection begins with a check.
    env.change("web", json!({"driftDetection": {"mode": "Report"}})).await;
    becomes_protected(env, "data-db-0").await;
    eventually("the ConfigMap", async || (options_of_notes().await == PROTECTED).then_some(()).ok_or_else(String::new))
        .await;
    assert_eq!(planned_patches(&fixture, json!({}), 0).await, [""; 0]);
    // Only a StatefulSet that changes can create more PVCs.
    assert_eq!(planned_patches(&fixture, json!({"replicas": 2}), 3).await, [""; 0]);
}

/// The names of the objects in the notes of a plan that gives the Application these settings.
async fn planned_patches(fixture: &ReleaseFixture, settings: Value, code: i32) -> Vec<String> {
    let edit = |manifest: &mut Value| manifest["spec"]["settings"] = settings;
    let plan = fixture.plan_manifest(edit, code).await;
    let subjects = plan.lines().filter_map(|it| it.split_once(" gets the annotations"));
    subjects.map(|(subject, _)| subject.rsplit('/').next().unwrap().to_owned()).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_refused_patch_is_reported_and_stops_no_change() {
    let env = OperatorEnv::new().await;
    chart(&env.path("packages"), "web", &[SET]);
    let refusal = from_fn(async |request: Request, next: Next| {
        if request.method() == "PATCH" && request.uri().path().contains("/persistentvolumeclaims/") {
            return StatusCode::FORBIDDEN.into_response();
        }
        next.run(request).await
    });
    let _operator = env.operator_on(env.api.seen_by_the_program(env.api.router().layer(refusal)), &[]).await;
    create_claim(&env, "data-db-0").await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    env.delete("web").await;
    eventually("a warning", async || {
        let events = json!(env.list("Event", "").await).to_string();
        events.contains("cannot be protected").then_some(()).ok_or(events)
    })
    .await;
    assert!(env.object("apps/v1", "StatefulSet", "db").await.is_null());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Helm"]
async fn the_annotations_outlast_a_return_to_helm() {
    if skip_without("helm") {
        return;
    }
    let fixture = ReleaseFixture::start(Mode::Standalone, &[SET]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    run(env, "eject web --yes", 0).await;
    let mut helm = tokio::process::Command::from(isolated_command("helm"));
    helm.args(["upgrade", "web", "./packages/web", "--disable-openapi-validation"]);
    let output = helm.current_dir(env.path("")).env("KUBECONFIG", env.path("kubeconfig")).output().await.unwrap();
    assert!(output.status.success(), "{output:?}");
    let set = env.object("apps/v1", "StatefulSet", "db").await;
    assert_eq!(set["metadata"]["annotations"][OPTIONS], PROTECTED);
    // Only Helm 4 would remove them.
    assert!(set["metadata"]["managedFields"].to_string().contains(PATCH_MANAGER), "{set}");
}
