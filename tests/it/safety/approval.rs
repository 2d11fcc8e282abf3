//! Data is deleted only with approval.

use barbless_cluster::crd;
use barbless_domain::approval::{APPROVAL_REQUIRED, APPROVE_DELETION, requested_id};
use barbless_domain::identity::ObjectRef;
use barbless_domain::package::PackageSource;
use barbless_domain::request::ROLLBACK_TO;
use serde_json::{Value, json};

use crate::cli::text;
use crate::modules::{Site, converged, module};
use crate::operator::{NEEDS_DB, Stage, condition, eventually, plain, witnessed};
use crate::release::chart::definition;

const WAITING: &str = "True/ApprovalRequired";
/// No retry comes by itself within a test.
const SLOW: &[&str] = &["--retry-first=1h", "--retry-max=1h"];
const SPEC: &str = "{accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}";
const NON_BLOCKING: &str = "werf.io/track-termination-mode: NonBlocking";

fn pvc(name: &str, annotations: &str) -> String {
    format!(
        "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {{name: {name}, annotations: {{{NON_BLOCKING}, {annotations}}}}}\nspec: {SPEC}\n"
    )
}

/// Adds a template that the setting `word: none` switches off.
fn with_data(source: PackageSource, template: &str) -> PackageSource {
    source.with("templates/data.yaml", &format!("{{{{ if ne .Values.word \"none\" }}}}\n{template}\n{{{{ end }}}}"))
}

async fn cli(stage: &Stage, arguments: &[&str]) -> (bool, String) {
    let _server = stage.serve(stage.api.router()).await;
    let output = stage.program().args(arguments).output().await.unwrap();
    (output.status.success(), format!("{}{}", text(&output.stdout), text(&output.stderr)))
}

async fn approve(stage: &Stage, name: &str) {
    let (succeeded, said) = cli(stage, &["approve", name]).await;
    assert!(succeeded && said.contains("would delete"), "{said}");
}

async fn set(stage: &Stage, word: &str) {
    stage.change("web", json!({"settings": {"word": word}})).await;
}

async fn applied(stage: &Stage) {
    let done =
        |it: &Value| condition(it, "ConfigurationApplied").starts_with("True") && condition(it, "Stalled") != WAITING;
    stage.until("web", "applied", |it| done(it) && it["metadata"]["annotations"][APPROVE_DELETION].is_null()).await;
}

/// Waits for a request that names this PVC.
async fn waits(stage: &Stage, claim: &str) -> String {
    let message = stage.stalled("web", APPROVAL_REQUIRED).await;
    assert!(message.contains(&format!("PersistentVolumeClaim {}/{claim}", stage.api.namespace())), "{message}");
    assert_nothing_deleted(stage);
    message
}

fn assert_nothing_deleted(stage: &Stage) {
    assert_eq!(stage.api.writes().iter().find(|it| it.verb == "delete" && it.group != "deckhouse.io"), None);
}

async fn has_claims(stage: &Stage, count: usize) {
    eventually("the PVCs", async || {
        let claims = stage.list("PersistentVolumeClaim", "").await;
        if claims.len() == count { Ok(()) } else { Err(format!("{claims:?}")) }
    })
    .await;
}

async fn installed(source: &PackageSource, flags: &[&str]) -> (Stage, crate::operator::Operating) {
    let stage = Stage::new().await;
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    stage.publish(source);
    let operator = stage.operator(if stage.api.has_faults() { &[] } else { flags }).await;
    stage.install("web", "web", json!({})).await;
    applied(&stage).await;
    (stage, operator)
}

#[tokio::test]
async fn a_suspension_waits_before_its_hooks_until_it_is_undone_or_approved() {
    let (stage, operator) = installed(&with_data(witnessed("web", "1.0.0", NEEDS_DB), &pvc("data", "")), SLOW).await;
    stage.platform(&json!({"modules": {}}));
    let message = waits(&stage, "data").await;
    stage.until("web", "still installed", |it| condition(it, "Installed") == "True/Installed").await;
    eventually("the Event", async || {
        stage.list("Event", "").await.into_iter().find(|it| it["message"] == message).ok_or_else(String::new)
    })
    .await;
    let (_, why) = cli(&stage, &["why", "web"]).await;
    assert!(why.contains(&format!("web --id {}", requested_id(&message).unwrap())), "{why}");
    assert!(cli(&stage, &["approve", "web", "--id=0"]).await.1.contains("RequestChanged"));

    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    applied(&stage).await;
    assert!(cli(&stage, &["approve", "web"]).await.1.contains("NothingToApprove"));

    operator.stop().await;
    stage.platform(&json!({"modules": {}}));
    let _operator = stage.operator(&[]).await;
    waits(&stage, "data").await;
    assert!(stage.list("ConfigMap", "witness=d8a-web-beforeDeleteHelm").await.is_empty());
    approve(&stage, "web").await;
    stage.suspended("web").await;
    has_claims(&stage, 0).await;
    assert!(!stage.list("ConfigMap", "witness=d8a-web-beforeDeleteHelm").await.is_empty());
}

#[tokio::test]
async fn upgrades_and_rollbacks_wait_and_an_approval_is_used_once() {
    let (stage, _operator) = installed(&with_data(plain("web", "1.0.0", ""), &pvc("data", "")), SLOW).await;
    set(&stage, "none").await;
    let first = waits(&stage, "data").await;
    assert_eq!(stage.config_map("web-config").await["data"]["word"], "hello");
    let package = stage.path("packages/web/1.0.0").display().to_string();
    let (_, plan) = cli(&stage, &["plan", &package, "-n", stage.api.namespace()]).await;
    assert!(plan.contains("the upgrade would delete PersistentVolumeClaim"), "{plan}");
    set(&stage, "hello").await;
    applied(&stage).await;

    let stale = json!({"metadata": {"annotations": {APPROVE_DELETION: requested_id(&first)}}, "spec": {"settings": {"word": "none"}}});
    stage.send("PATCH", "apis/deckhouse.io/v1alpha1", "applications/web", &stale).await.unwrap();
    assert_ne!(waits(&stage, "data").await, first);
    approve(&stage, "web").await;
    has_claims(&stage, 0).await;
    applied(&stage).await;

    set(&stage, "again").await;
    applied(&stage).await;
    stage.api.clear_journal();
    stage.cluster.annotate_application(&stage.id("web"), ROLLBACK_TO, Some("0")).await.unwrap();
    assert!(waits(&stage, "data").await.contains("the rollback"));
    // Deleting the Application needs no approval.
    stage.delete("web").await;
    has_claims(&stage, 0).await;
}

#[tokio::test]
async fn the_pvcs_that_a_stateful_set_deletes_count() {
    let template = format!(
        "apiVersion: apps/v1\nkind: StatefulSet\nmetadata: {{name: db, annotations: {{{NON_BLOCKING}}}}}\nspec:
  replicas: {{{{ if eq .Values.word \"one\" }}}}1{{{{ else }}}}2{{{{ end }}}}
  podManagementPolicy: Parallel
  persistentVolumeClaimRetentionPolicy: {{whenDeleted: Delete, whenScaled: Delete}}
  selector: {{matchLabels: {{app: db}}}}
  template: {{metadata: {{labels: {{app: db}}}}, spec: {{containers: [{{name: db, image: db}}]}}}}
  volumeClaimTemplates: [{{metadata: {{name: data}}, spec: {SPEC}}}]"
    );
    let (stage, _operator) = installed(&with_data(plain("web", "1.0.0", ""), &template), &[]).await;
    has_claims(&stage, 2).await;
    set(&stage, "one").await;
    assert!(!waits(&stage, "data-db-1").await.contains("data-db-0"));
    set(&stage, "none").await;
    waits(&stage, "data-db-0").await;
}

async fn create_claim(stage: &Stage, namespace: &str, owners: Value) {
    let mut claim: Value = serde_saphyr::from_str(&pvc("data", "")).unwrap();
    claim["metadata"]["ownerReferences"] = owners;
    stage.request("POST", &format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims"), &claim).await.unwrap();
}

#[tokio::test]
async fn a_pvc_counts_whatever_kind_owns_it() {
    let template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: owner}}";
    let (stage, _operator) = installed(&with_data(plain("web", "1.0.0", ""), template), &[]).await;
    let uid = stage.config_map("owner").await["metadata"]["uid"].take();
    let owners = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": uid}]);
    create_claim(&stage, stage.api.namespace(), owners).await;
    set(&stage, "none").await;
    waits(&stage, "data").await;
}

#[tokio::test]
async fn the_pvcs_in_a_namespace_are_named_with_it() {
    let template = "{apiVersion: v1, kind: Namespace, metadata: {name: '{{ .Release.Namespace }}-extra'}}";
    let permissions = "permissions: [{apiGroups: [''], kinds: [Namespace], verbs: [apply], cluster: true}]";
    let (stage, _operator) = installed(&with_data(plain("web", "1.0.0", permissions), template), &[]).await;
    let extra = format!("{}-extra", stage.api.namespace());
    create_claim(&stage, &extra, json!([])).await;
    set(&stage, "none").await;
    let message = stage.stalled("web", APPROVAL_REQUIRED).await;
    assert!(message.ends_with(&format!("delete Namespace {extra}, PersistentVolumeClaim {extra}/data")), "{message}");
    assert_nothing_deleted(&stage);
}

/// The CRD of the kind `Widget`, with these fields in `spec`.
fn widget_crd(group: &str, fields: &Value) -> Value {
    let schema = json!({"type": "object", "properties": {"spec": {"type": "object", "properties": fields}}});
    definition("Widget", "Namespaced")
        .set("/metadata/name", json!(format!("widgets.{group}")))
        .set("/spec/group", json!(group))
        .set("/spec/versions/0/schema/openAPIV3Schema", schema)
        .0
}

fn with_crd(name: &str, crd: &Value) -> PackageSource {
    let permission =
        "{apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [apply], cluster: true}";
    plain(name, "1.0.0", &format!("permissions: [{permission}]")).with("crds/widgets.yaml", &crd.to_string())
}

#[tokio::test]
async fn dropping_fields_from_the_crd_of_another_application_waits_for_approval() {
    let stage = Stage::new().await;
    stage.api.alone().await;
    let group = format!("{}.example.com", stage.api.namespace());
    let narrow = json!({"size": {"type": "integer"}});
    let wide = json!({"size": {"type": "integer"}, "color": {"type": "string"}});
    stage.publish(&with_crd("creator", &widget_crd(&group, &wide)));
    stage.publish(&with_crd("web", &widget_crd(&group, &narrow)));
    let target = ObjectRef::of(&widget_crd(&group, &wide)).unwrap();
    let fields = async || {
        let crd = stage.cluster.get(&target).await.unwrap().unwrap();
        crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"].clone()
    };
    let _operator = stage.operator(&[]).await;
    stage.install("creator", "creator", json!({})).await;
    stage.ready("creator").await;
    let api = format!("apis/{group}/v1");
    let widget = json!({
        "apiVersion": format!("{group}/v1"), "kind": "Widget", "metadata": {"name": "w"},
        "spec": {"size": 1, "color": "red"},
    });
    eventually("the Widget", async || stage.send("POST", &api, "widgets", &widget).await.map_err(|it| it.to_string()))
        .await;

    stage.install("web", "web", json!({})).await;
    let message = stage.stalled("web", APPROVAL_REQUIRED).await;
    assert!(message.contains("would drop v1: .spec.color from the schema"), "{message}");
    assert!(message.contains(&format!("widgets.{group}")), "{message}");
    assert_eq!(fields().await, wide);
    assert_eq!(stage.config_map("web-config").await, Value::Null);
    // A write prunes the fields that the schema lacks.
    let written = stage.send("PATCH", &api, "widgets/w", &json!({"spec": {"size": 2}})).await.unwrap();
    assert_eq!(written["spec"], json!({"size": 2, "color": "red"}));

    let id = requested_id(&message).unwrap();
    stage.cluster.annotate_application(&stage.id("web"), APPROVE_DELETION, Some(id)).await.unwrap();
    stage.ready("web").await;
    assert_eq!(fields().await, narrow);
}

#[tokio::test]
async fn recreating_counts_and_kept_pvcs_do_not() {
    let mode = "{{ if eq .Values.word \"many\" }}ReadWriteMany{{ else }}ReadWriteOnce{{ end }}";
    let immutable = pvc("data", "werf.io/delete-policy: before-creation-if-immutable").replace("ReadWriteOnce", mode);
    let source = with_data(plain("web", "1.0.0", ""), &pvc("kept", "helm.sh/resource-policy: keep"));
    let (stage, _operator) = installed(&source.with("templates/immutable.yaml", &immutable), &[]).await;
    set(&stage, "none").await;
    applied(&stage).await;
    set(&stage, "many").await;
    waits(&stage, "data").await;
}

#[tokio::test]
async fn a_pvc_that_is_a_helm_hook_counts_unless_deletion_is_unattended() {
    let hook = pvc("data", "helm.sh/hook: 'pre-install,pre-upgrade'");
    let (stage, _operator) = installed(&with_data(plain("web", "1.0.0", ""), &hook), &[]).await;
    set(&stage, "other").await;
    waits(&stage, "data").await;
    std::fs::write(stage.path("config.yaml"), "{kind: OperatorConfiguration, unattendedDeletion: true}").unwrap();
    stage.shows("web", "word", json!("other")).await;
}

#[tokio::test]
async fn a_resumed_application_keeps_a_pre_install_pvc_that_is_annotated() {
    let hook = pvc("data", "helm.sh/hook: pre-install");
    let (stage, _operator) = installed(&with_data(plain("web", "1.0.0", NEEDS_DB), &hook), &[]).await;
    let uid = async || stage.object("v1", "PersistentVolumeClaim", "data").await["metadata"]["uid"].take();
    let before = uid().await;
    stage.platform(&json!({"modules": {}}));
    stage.suspended("web").await;
    stage.api.clear_journal();
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    waits(&stage, "data").await;
    let keep = json!({"metadata": {"annotations": {"helm.sh/resource-policy": "keep"}}});
    stage.send("PATCH", "api/v1", "persistentvolumeclaims/data", &keep).await.unwrap();
    stage.shows("web", "word", json!("hello")).await;
    applied(&stage).await;
    assert_eq!(uid().await, before);
}

#[tokio::test]
async fn a_half_mounted_package_deletes_nothing() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: key}}";
    let (stage, operator) = installed(&with_data(plain("web", "1.0.0", ""), secret), &[]).await;
    operator.stop().await;
    for (file, object) in [("data", "Secret"), ("config", "ConfigMap")] {
        std::fs::remove_file(stage.path(&format!("packages/web/1.0.0/templates/{file}.yaml"))).unwrap();
        let operator = stage.operator(&[]).await;
        stage
            .until("web", "waiting", |it| {
                condition(it, "Stalled") == WAITING && it["status"]["summary"].to_string().contains(object)
            })
            .await;
        operator.stop().await;
    }
    assert_nothing_deleted(&stage);
}

#[tokio::test]
async fn only_a_module_that_is_disabled_by_name_goes_without_approval() {
    let site = Site::new().await;
    site.put("modules/base", &module("base", ""));
    for (name, more) in [("db", "requirements: {modules: {base: '>= 1'}}"), ("named", ""), ("old", "")] {
        site.put(&format!("modules/{name}"), &with_data(module(name, more), &pvc(name, "")));
    }
    let operator = site.operator(&[]).await;
    converged(&operator).await;
    site.configure("base", json!({"enabled": false})).await;
    assert!(site.has("db", "Stalled", WAITING).await.contains("PersistentVolumeClaim"));
    site.configure("base", json!({"enabled": true})).await;
    site.has("db", "Installed", "True/Installed").await;
    converged(&operator).await;
    operator.stop().await;

    std::fs::remove_dir_all(site.stage.path("platform/modules/old")).unwrap();
    site.configure("base", json!({"enabled": false})).await;
    let operator = site.operator(&[]).await;
    site.has("db", "Stalled", WAITING).await;
    site.has("old", "Stalled", WAITING).await;
    assert_nothing_deleted(&site.stage);
    site.configure("named", json!({"enabled": false})).await;
    site.disabled("named").await;
    approve(&site.stage, "module/db").await;
    site.disabled("base").await;
    approve(&site.stage, "module/old").await;
    site.until(crd::gvk("Module"), "", "old", Value::is_null).await;
    converged(&operator).await;
}

#[tokio::test]
async fn defaults_do_not_purge_the_orphans_that_invalid_settings_spare() {
    let schema = "{type: object, properties: {word: {type: string}, orphanResources: {type: array, items: {type: object, additionalProperties: true}}}}";
    let (stage, operator) = installed(&witnessed("web", "1.0.0", "").with("openapi/settings.yaml", schema), &[]).await;
    operator.stop().await;
    stage.change("web", json!({"settings": {"word": 1, "orphanResources": []}})).await;
    let _operator = stage.operator(&[]).await;
    stage.delete("web").await;
    assert!(!stage.list("ConfigMap", "witness").await.is_empty());
}

#[tokio::test]
async fn a_failed_or_empty_read_does_not_pass_for_no_data() {
    use axum::response::IntoResponse as _;
    let (stage, operator) = installed(&with_data(plain("web", "1.0.0", NEEDS_DB), &pvc("data", "")), &[]).await;
    operator.stop().await;
    let broken = async |request: axum::extract::Request, next: axum::middleware::Next| match request.uri().path() {
        path if path.ends_with("/persistentvolumeclaims/data") => axum::http::StatusCode::FORBIDDEN.into_response(),
        path if path.ends_with("/limitranges") => "{}".into_response(),
        _ => next.run(request).await,
    };
    let router = stage.api.seen_by_the_program(stage.api.router().layer(axum::middleware::from_fn(broken)));
    let cluster = barbless_cluster::Cluster::new(barbless::app::client_by(router.clone(), "default"));
    let listed = cluster.list(&barbless_domain::identity::Gvk::parse("v1", "LimitRange").unwrap(), None, "").await;
    assert!(listed.unwrap_err().chain().contains("not a list"));

    stage.platform(&json!({"modules": {}}));
    let _operator = stage.operator_on(router, &[]).await;
    stage.stalled("web", "DeletionCheckFailed").await;
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    applied(&stage).await;
    assert_nothing_deleted(&stage);
}
