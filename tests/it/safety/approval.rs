//! Data is deleted only with approval.

use barbless_cluster::crd;
use barbless_domain::approval::{APPROVAL_REQUIRED, APPROVE_DELETION, requested_id};
use barbless_domain::identity::ObjectRef;
use barbless_domain::package::PackageSource;
use barbless_domain::request::ROLLBACK_TO;
use serde_json::{Value, json};

use crate::support::chart::definition;
use crate::support::{
    NEEDS_DB, OperatorEnv, TestPlatform, condition, converged, eventually, module, plain, text, witnessed,
};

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

async fn cli(env: &OperatorEnv, arguments: &[&str]) -> (bool, String) {
    let _server = env.serve(env.api.router()).await;
    let output = env.program().args(arguments).output().await.unwrap();
    (output.status.success(), format!("{}{}", text(&output.stdout), text(&output.stderr)))
}

async fn approve(env: &OperatorEnv, name: &str) {
    let (succeeded, said) = cli(env, &["approve", name, "--yes"]).await;
    assert!(succeeded && said.contains("would delete"), "{said}");
}

async fn set(env: &OperatorEnv, word: &str) {
    env.change("web", json!({"settings": {"word": word}})).await;
}

async fn applied(env: &OperatorEnv) {
    let done =
        |it: &Value| condition(it, "ConfigurationApplied").starts_with("True") && condition(it, "Stalled") != WAITING;
    env.wait_for_application("web", "applied", |it| {
        done(it) && it["metadata"]["annotations"][APPROVE_DELETION].is_null()
    })
    .await;
}

/// Waits for a request that names this PVC.
async fn waits(env: &OperatorEnv, claim: &str) -> String {
    let message = env.stalled("web", APPROVAL_REQUIRED).await;
    assert!(message.contains(&format!("PersistentVolumeClaim {}/{claim}", env.api.namespace())), "{message}");
    assert_nothing_deleted(env);
    message
}

fn assert_nothing_deleted(env: &OperatorEnv) {
    assert_eq!(env.api.writes().iter().find(|it| it.verb == "delete" && it.group != "deckhouse.io"), None);
}

async fn has_claims(env: &OperatorEnv, count: usize) {
    eventually("the PVCs", async || {
        let claims = env.list("PersistentVolumeClaim", "").await;
        if claims.len() == count { Ok(()) } else { Err(format!("{claims:?}")) }
    })
    .await;
}

async fn installed(source: &PackageSource, flags: &[&str]) -> (OperatorEnv, crate::support::TestOperator) {
    let env = OperatorEnv::new().await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    env.publish(source);
    let operator = env.operator(if env.api.has_faults() { &[] } else { flags }).await;
    env.install("web", "web", json!({})).await;
    applied(&env).await;
    (env, operator)
}

#[tokio::test]
async fn a_suspension_waits_before_its_hooks_until_it_is_undone_or_approved() {
    let (env, operator) = installed(&with_data(witnessed("web", "1.0.0", NEEDS_DB), &pvc("data", "")), SLOW).await;
    env.platform(&json!({"modules": {}}));
    let message = waits(&env, "data").await;
    env.wait_for_application("web", "still installed", |it| condition(it, "Installed") == "True/Installed").await;
    eventually("the Event", async || {
        env.list("Event", "").await.into_iter().find(|it| it["message"] == message).ok_or_else(String::new)
    })
    .await;
    let (_, why) = cli(&env, &["why", "web"]).await;
    assert!(why.contains(&format!("web --id {}", requested_id(&message).unwrap())), "{why}");
    assert!(cli(&env, &["approve", "web", "--id=0"]).await.1.contains("RequestChanged"));

    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    applied(&env).await;
    assert!(cli(&env, &["approve", "web"]).await.1.contains("NothingToApprove"));

    operator.stop().await;
    env.platform(&json!({"modules": {}}));
    let _operator = env.operator(&[]).await;
    waits(&env, "data").await;
    assert!(env.list("ConfigMap", "witness=d8a-web-beforeDeleteHelm").await.is_empty());
    approve(&env, "web").await;
    env.suspended("web").await;
    has_claims(&env, 0).await;
    assert!(!env.list("ConfigMap", "witness=d8a-web-beforeDeleteHelm").await.is_empty());
}

#[tokio::test]
async fn upgrades_and_rollbacks_wait_and_an_approval_is_used_once() {
    let (env, _operator) = installed(&with_data(plain("web", "1.0.0", ""), &pvc("data", "")), SLOW).await;
    set(&env, "none").await;
    let first = waits(&env, "data").await;
    assert_eq!(env.config_map("web-config").await["data"]["word"], "hello");
    let package = env.path("packages/web/1.0.0").display().to_string();
    let (_, plan) = cli(&env, &["plan", &package, "-n", env.api.namespace()]).await;
    assert!(plan.contains("the upgrade would delete PersistentVolumeClaim"), "{plan}");
    set(&env, "hello").await;
    applied(&env).await;

    let stale = json!({"metadata": {"annotations": {APPROVE_DELETION: requested_id(&first)}}, "spec": {"settings": {"word": "none"}}});
    env.send("PATCH", "apis/deckhouse.io/v1alpha1", "applications/web", &stale).await.unwrap();
    assert_ne!(waits(&env, "data").await, first);
    let (succeeded, said) = cli(&env, &["approve", "web"]).await;
    assert!(!succeeded && said.contains("ConfirmationRequired"), "{said}");
    approve(&env, "web").await;
    has_claims(&env, 0).await;
    applied(&env).await;

    set(&env, "again").await;
    applied(&env).await;
    env.api.clear_journal();
    env.cluster.annotate_application(&env.id("web"), ROLLBACK_TO, Some("0")).await.unwrap();
    assert!(waits(&env, "data").await.contains("the rollback"));
    // Deleting the Application needs no approval.
    env.delete("web").await;
    has_claims(&env, 0).await;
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
    let (env, _operator) = installed(&with_data(plain("web", "1.0.0", ""), &template), &[]).await;
    has_claims(&env, 2).await;
    set(&env, "one").await;
    assert!(!waits(&env, "data-db-1").await.contains("data-db-0"));
    set(&env, "none").await;
    waits(&env, "data-db-0").await;
}

async fn create_claim(env: &OperatorEnv, namespace: &str, owners: Value) {
    let mut claim: Value = serde_saphyr::from_str(&pvc("data", "")).unwrap();
    claim["metadata"]["ownerReferences"] = owners;
    env.request("POST", &format!("/api/v1/namespaces/{namespace}/persistentvolumeclaims"), &claim).await.unwrap();
}

#[tokio::test]
async fn a_pvc_counts_whatever_kind_owns_it() {
    let template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: owner}}";
    let (env, _operator) = installed(&with_data(plain("web", "1.0.0", ""), template), &[]).await;
    let uid = env.config_map("owner").await["metadata"]["uid"].take();
    let owners = json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": uid}]);
    create_claim(&env, env.api.namespace(), owners).await;
    set(&env, "none").await;
    waits(&env, "data").await;
}

#[tokio::test]
async fn the_pvcs_in_a_namespace_are_named_with_it() {
    let template = "{apiVersion: v1, kind: Namespace, metadata: {name: '{{ .Release.Namespace }}-extra'}}";
    let permissions = "permissions: [{apiGroups: [''], kinds: [Namespace], verbs: [apply], cluster: true}]";
    let (env, _operator) = installed(&with_data(plain("web", "1.0.0", permissions), template), &[]).await;
    let extra = format!("{}-extra", env.api.namespace());
    create_claim(&env, &extra, json!([])).await;
    set(&env, "none").await;
    let message = env.stalled("web", APPROVAL_REQUIRED).await;
    assert!(message.ends_with(&format!("delete Namespace {extra}, PersistentVolumeClaim {extra}/data")), "{message}");
    assert_nothing_deleted(&env);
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
    let env = OperatorEnv::new().await;
    env.api.alone().await;
    let group = format!("{}.example.com", env.api.namespace());
    let narrow = json!({"size": {"type": "integer"}});
    let wide = json!({"size": {"type": "integer"}, "color": {"type": "string"}});
    env.publish(&with_crd("creator", &widget_crd(&group, &wide)));
    env.publish(&with_crd("web", &widget_crd(&group, &narrow)));
    let target = ObjectRef::of(&widget_crd(&group, &wide)).unwrap();
    let fields = async || {
        let crd = env.cluster.get(&target).await.unwrap().unwrap();
        crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"]["properties"].clone()
    };
    let _operator = env.operator(&[]).await;
    env.install("creator", "creator", json!({})).await;
    env.ready("creator").await;
    let api = format!("apis/{group}/v1");
    let widget = json!({
        "apiVersion": format!("{group}/v1"), "kind": "Widget", "metadata": {"name": "w"},
        "spec": {"size": 1, "color": "red"},
    });
    eventually("the Widget", async || env.send("POST", &api, "widgets", &widget).await.map_err(|it| it.to_string()))
        .await;

    env.install("web", "web", json!({})).await;
    let message = env.stalled("web", APPROVAL_REQUIRED).await;
    assert!(message.contains("would drop v1: .spec.color from the schema"), "{message}");
    assert!(message.contains(&format!("widgets.{group}")), "{message}");
    assert_eq!(fields().await, wide);
    assert_eq!(env.config_map("web-config").await, Value::Null);
    // A write prunes the fields that the schema lacks.
    let written = env.send("PATCH", &api, "widgets/w", &json!({"spec": {"size": 2}})).await.unwrap();
    assert_eq!(written["spec"], json!({"size": 2, "color": "red"}));

    let id = requested_id(&message).unwrap();
    env.cluster.annotate_application(&env.id("web"), APPROVE_DELETION, Some(id)).await.unwrap();
    env.ready("web").await;
    assert_eq!(fields().await, narrow);
}

#[tokio::test]
async fn recreating_counts_and_kept_pvcs_do_not() {
    let mode = "{{ if eq .Values.word \"many\" }}ReadWriteMany{{ else }}ReadWriteOnce{{ end }}";
    let immutable = pvc("data", "werf.io/delete-policy: before-creation-if-immutable").replace("ReadWriteOnce", mode);
    let source = with_data(plain("web", "1.0.0", ""), &pvc("kept", "helm.sh/resource-policy: keep"));
    let (env, _operator) = installed(&source.with("templates/immutable.yaml", &immutable), &[]).await;
    set(&env, "none").await;
    applied(&env).await;
    set(&env, "many").await;
    waits(&env, "data").await;
}

#[tokio::test]
async fn a_pvc_that_is_a_helm_hook_counts_unless_deletion_is_unattended() {
    let hook = pvc("data", "helm.sh/hook: 'pre-install,pre-upgrade'");
    let (env, _operator) = installed(&with_data(plain("web", "1.0.0", ""), &hook), &[]).await;
    set(&env, "other").await;
    waits(&env, "data").await;
    std::fs::write(env.path("config.yaml"), "{kind: OperatorConfiguration, unattendedDeletion: true}").unwrap();
    env.shows("web", "word", json!("other")).await;
}

#[tokio::test]
async fn a_resumed_application_keeps_a_pre_install_pvc_that_is_annotated() {
    let hook = pvc("data", "helm.sh/hook: pre-install");
    let (env, _operator) = installed(&with_data(plain("web", "1.0.0", NEEDS_DB), &hook), &[]).await;
    let uid = async || env.object("v1", "PersistentVolumeClaim", "data").await["metadata"]["uid"].take();
    let before = uid().await;
    env.platform(&json!({"modules": {}}));
    env.suspended("web").await;
    env.api.clear_journal();
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    waits(&env, "data").await;
    let keep = json!({"metadata": {"annotations": {"helm.sh/resource-policy": "keep"}}});
    env.send("PATCH", "api/v1", "persistentvolumeclaims/data", &keep).await.unwrap();
    env.shows("web", "word", json!("hello")).await;
    applied(&env).await;
    assert_eq!(uid().await, before);
}

#[tokio::test]
async fn a_half_mounted_package_deletes_nothing() {
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: key}}";
    let (env, operator) = installed(&with_data(plain("web", "1.0.0", ""), secret), &[]).await;
    operator.stop().await;
    for (file, object) in [("data", "Secret"), ("config", "ConfigMap")] {
        std::fs::remove_file(env.path(&format!("packages/web/1.0.0/templates/{file}.yaml"))).unwrap();
        let operator = env.operator(&[]).await;
        env.wait_for_application("web", "waiting", |it| {
            condition(it, "Stalled") == WAITING && it["status"]["summary"].to_string().contains(object)
        })
        .await;
        operator.stop().await;
    }
    assert_nothing_deleted(&env);
}

#[tokio::test]
async fn only_a_module_that_is_disabled_by_name_goes_without_approval() {
    let platform = TestPlatform::new().await;
    platform.put("modules/base", &module("base", ""));
    for (name, more) in [("db", "requirements: {modules: {base: '>= 1'}}"), ("named", ""), ("old", "")] {
        platform.put(&format!("modules/{name}"), &with_data(module(name, more), &pvc(name, "")));
    }
    let operator = platform.operator(&[]).await;
    converged(&operator).await;
    platform.configure("base", json!({"enabled": false})).await;
    assert!(platform.has("db", "Stalled", WAITING).await.contains("PersistentVolumeClaim"));
    platform.configure("base", json!({"enabled": true})).await;
    platform.has("db", "Installed", "True/Installed").await;
    converged(&operator).await;
    operator.stop().await;

    std::fs::remove_dir_all(platform.env.path("platform/modules/old")).unwrap();
    platform.configure("base", json!({"enabled": false})).await;
    let operator = platform.operator(&[]).await;
    platform.has("db", "Stalled", WAITING).await;
    platform.has("old", "Stalled", WAITING).await;
    assert_nothing_deleted(&platform.env);
    platform.configure("named", json!({"enabled": false})).await;
    platform.disabled("named").await;
    approve(&platform.env, "module/db").await;
    platform.disabled("base").await;
    approve(&platform.env, "module/old").await;
    platform.wait_for_object(crd::gvk("Module"), "", "old", Value::is_null).await;
    converged(&operator).await;
}

#[tokio::test]
async fn defaults_do_not_purge_the_orphans_that_invalid_settings_spare() {
    let schema = "{type: object, properties: {word: {type: string}, orphanResources: {type: array, items: {type: object, additionalProperties: true}}}}";
    let (env, operator) = installed(&witnessed("web", "1.0.0", "").with("openapi/settings.yaml", schema), &[]).await;
    operator.stop().await;
    env.change("web", json!({"settings": {"word": 1, "orphanResources": []}})).await;
    let _operator = env.operator(&[]).await;
    env.delete("web").await;
    assert!(!env.list("ConfigMap", "witness").await.is_empty());
}

#[tokio::test]
async fn a_failed_or_empty_read_does_not_pass_for_no_data() {
    use axum::response::IntoResponse as _;
    let (env, operator) = installed(&with_data(plain("web", "1.0.0", NEEDS_DB), &pvc("data", "")), &[]).await;
    operator.stop().await;
    let broken = async |request: axum::extract::Request, next: axum::middleware::Next| match request.uri().path() {
        path if path.ends_with("/persistentvolumeclaims/data") => axum::http::StatusCode::FORBIDDEN.into_response(),
        path if path.ends_with("/limitranges") => "{}".into_response(),
        _ => next.run(request).await,
    };
    let router = env.api.seen_by_the_program(env.api.router().layer(axum::middleware::from_fn(broken)));
    let cluster = barbless_cluster::Cluster::new(barbless::app::client_by(router.clone(), "default"));
    let listed = cluster.list(&barbless_domain::identity::Gvk::parse("v1", "LimitRange").unwrap(), None, "").await;
    assert!(listed.unwrap_err().chain().contains("not a list"));

    env.platform(&json!({"modules": {}}));
    let _operator = env.operator_on(router, &[]).await;
    env.stalled("web", "DeletionCheckFailed").await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    applied(&env).await;
    assert_nothing_deleted(&env);
}
