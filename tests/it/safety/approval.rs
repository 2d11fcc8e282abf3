//! Data is deleted only with approval.

use barbless_cluster::crd;
use barbless_package::identity::ObjectRef;
use barbless_package::package::PackageSource;
use barbless_package::request::ROLLBACK_TO;
use barbless_release::approval::{APPROVAL_REQUIRED, APPROVE_DELETION, requested_id};
use serde_json::{Value, json};

use crate::support::chart::definition;
use crate::support::{
    NEEDS_DB, OperatorEnv, TestPlatform, condition, converged, eventually, module, plain, text, with_script, witnessed,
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

/// A PVC that a removal would replace, because it is a Helm delete hook.
fn delete_hook(name: &str) -> String {
    pvc(name, "helm.sh/hook: 'pre-install,pre-delete'")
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

async fn claim_uid(env: &OperatorEnv, name: &str) -> Value {
    let claim = env.object("v1", "PersistentVolumeClaim", name).await;
    assert!(claim.is_object() && claim["metadata"]["deletionTimestamp"].is_null(), "{claim}");
    claim["metadata"]["uid"].clone()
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
    let (env, operator) = installed(&with_data(witnessed("web", "1.0.0", NEEDS_DB), &delete_hook("data")), SLOW).await;
    let before = claim_uid(&env, "data").await;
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
    assert_ne!(claim_uid(&env, "data").await, before);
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
    // Deleting the Application needs no approval, and gives none.
    let before = claim_uid(&env, "data").await;
    env.delete("web").await;
    assert_eq!(claim_uid(&env, "data").await, before);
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

#[tokio::test]
async fn a_suspension_keeps_a_pvc_until_its_application_is_deleted_with_the_policy() {
    let (env, _operator) = installed(&with_data(plain("web", "1.0.0", NEEDS_DB), &pvc("data", "")), &[]).await;
    let before = claim_uid(&env, "data").await;
    env.change("web", json!({"deletionPolicy": "Delete"})).await;
    env.platform(&json!({"modules": {}}));
    env.suspended("web").await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    env.shows("web", "word", json!("hello")).await;
    applied(&env).await;
    assert_eq!(claim_uid(&env, "data").await, before);

    env.platform(&json!({"modules": {}}));
    env.suspended("web").await;
    env.delete("web").await;
    has_claims(&env, 0).await;
}

#[tokio::test]
async fn an_uninstall_keeps_the_owner_of_a_pvc_and_a_namespace_with_one() {
    let template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: owner}}\n---\n\
                    {apiVersion: v1, kind: Namespace, metadata: {name: '{{ .Release.Namespace }}-full'}}\n---\n\
                    {apiVersion: v1, kind: Namespace, metadata: {name: '{{ .Release.Namespace }}-empty'}}";
    let permissions = "permissions: [{apiGroups: [''], kinds: [Namespace], verbs: [apply], cluster: true}]";
    let (env, _operator) = installed(&with_data(plain("web", "1.0.0", permissions), template), &[]).await;
    let namespace = env.api.namespace();
    let uid = env.config_map("owner").await["metadata"]["uid"].take();
    create_claim(&env, namespace, json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": "owner", "uid": uid}]))
        .await;
    create_claim(&env, &format!("{namespace}-full"), json!([])).await;

    env.delete("web").await;
    let mut deletions = env.api.writes();
    deletions.retain(|it| it.verb == "delete" && ["namespaces", "configmaps"].contains(&it.resource.as_str()));
    let mut deleted = Vec::from_iter(deletions.into_iter().map(|it| it.name));
    deleted.retain(|it| it != "kube-root-ca.crt");
    deleted.sort();
    deleted.dedup();
    assert_eq!(deleted, [format!("{namespace}-empty"), "web-config".to_owned()]);
}

#[tokio::test]
async fn an_uninstall_keeps_a_crd_only_while_it_has_an_object_of_somebody_else() {
    let env = OperatorEnv::new().await;
    env.api.alone().await;
    let group = format!("{}.example.com", env.api.namespace());
    let crd = widget_crd(&group, &json!({}));
    let widget = |name| json!({"apiVersion": format!("{group}/v1"), "kind": "Widget", "metadata": {"name": name}});
    let permissions = format!(
        "permissions: [{{apiGroups: [apiextensions.k8s.io], kinds: [CustomResourceDefinition], verbs: [apply], cluster: true}}, \
         {{apiGroups: [{group}], kinds: [Widget], verbs: [apply]}}]"
    );
    let source = plain("web", "1.0.0", &permissions).with("templates/crd.yaml", &crd.to_string());
    env.publish(&source.with("templates/widget.yaml", &widget("own").to_string()));
    let _operator = env.operator(&[]).await;
    let api = format!("apis/{group}/v1");
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    env.send("POST", &api, "widgets", &widget("theirs")).await.unwrap();
    env.delete("web").await;
    assert!(env.send("GET", &api, "widgets/own", &json!({})).await.is_err());
    env.send("DELETE", &api, "widgets/theirs", &json!({})).await.unwrap();

    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    env.delete("web").await;
    assert_eq!(env.cluster.get(&ObjectRef::of(&crd).unwrap()).await.unwrap(), None);
}

#[tokio::test]
async fn a_delete_hook_deletes_a_pvc_only_after_approval() {
    let script = r#"import { hook } from "barbless";
hook("wipe", { afterDeleteHelm: 1 }, (ctx) => {
  ctx.patches.delete({ apiVersion: "v1", kind: "PersistentVolumeClaim", name: "data" });
});"#;
    let permissions = "permissions: [{apiGroups: [''], kinds: [PersistentVolumeClaim], verbs: [delete]}]";
    let source = with_script(&with_data(plain("web", "1.0.0", permissions), &pvc("data", "")), "hooks/wipe.js", script);
    let (env, _operator) = installed(&source, SLOW).await;
    let before = claim_uid(&env, "data").await;
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    env.wait_for_application("web", "waiting", |it| it["status"]["pendingDeletion"].is_object()).await;
    assert_eq!(claim_uid(&env, "data").await, before);
    approve(&env, "web").await;
    env.wait_for_application("web", "gone", Value::is_null).await;
    has_claims(&env, 0).await;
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
async fn the_removal_of_a_module_deletes_no_pvc_without_approval() {
    let platform = TestPlatform::new().await;
    platform.put("modules/base", &module("base", ""));
    platform.put("modules/db", &with_data(module("db", "requirements: {modules: {base: '>= 1'}}"), &delete_hook("db")));
    for name in ["named", "old"] {
        platform.put(&format!("modules/{name}"), &with_data(module(name, ""), &pvc(name, "")));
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
    platform.configure("old", json!({"enabled": false})).await;
    platform.configure("base", json!({"enabled": false})).await;
    let operator = platform.operator(&[]).await;
    platform.has("db", "Stalled", WAITING).await;
    platform.configure("named", json!({"enabled": false})).await;
    platform.disabled("named").await;
    approve(&platform.env, "module/db").await;
    platform.disabled("base").await;
    platform.wait_for_object(crd::gvk("Module"), "", "old", Value::is_null).await;
    converged(&operator).await;
    let mut deletions = platform.env.api.writes();
    deletions.retain(|it| it.verb == "delete" && it.resource == "persistentvolumeclaims");
    assert_eq!(Vec::from_iter(deletions.iter().map(|it| it.name.as_str())), ["db"]);
}

#[tokio::test]
async fn defaults_do_not_purge_the_orphans_that_invalid_settings_spare() {
    let (env, _operator) = restarted_with_invalid_settings_that_spare_orphans().await;
    env.delete("web").await;
    assert!(!env.list("ConfigMap", "witness").await.is_empty());
    assert!(env.config_map("d8a-web-orphan").await.is_object());
}

#[tokio::test]
async fn neither_do_the_accepted_settings() {
    let (env, _operator) = restarted_with_invalid_settings_that_spare_orphans().await;
    env.stalled("web", "SettingsInvalid").await;
    env.delete("web").await;
    assert!(env.config_map("d8a-web-orphan").await.is_object());
}

async fn restarted_with_invalid_settings_that_spare_orphans() -> (OperatorEnv, crate::support::TestOperator) {
    let schema = "{type: object, properties: {word: {type: string}, orphanResources: {type: array, items: {type: object, additionalProperties: true}}}}";
    let (env, operator) = installed(&witnessed("web", "1.0.0", "").with("openapi/settings.yaml", schema), &[]).await;
    operator.stop().await;
    env.change("web", json!({"settings": {"word": 1, "orphanResources": []}})).await;
    let operator = env.operator(&[]).await;
    (env, operator)
}

#[tokio::test]
async fn a_failed_or_empty_read_does_not_pass_for_no_data() {
    use axum::response::IntoResponse as _;
    let (env, operator) = installed(&with_data(plain("web", "1.0.0", NEEDS_DB), &pvc("data", "")), &[]).await;
    operator.stop().await;
    let broken = async |request: axum::extract::Request, next: axum::middleware::Next| match request.uri().path() {
        path if path.ends_with("/persistentvolumeclaims/data") => axum::http::StatusCode::BAD_REQUEST.into_response(),
        path if path.ends_with("/limitranges") => "{}".into_response(),
        _ => next.run(request).await,
    };
    let router = env.api.seen_by_the_program(env.api.router().layer(axum::middleware::from_fn(broken)));
    let cluster = barbless_cluster::Cluster::new(barbless_engine::setup::client_by(router.clone(), "default"));
    let listed = cluster.list(&barbless_package::identity::Gvk::parse("v1", "LimitRange").unwrap(), None, "").await;
    assert!(listed.unwrap_err().chain().contains("not a list"));

    env.platform(&json!({"modules": {}}));
    let _operator = env.operator_on(router, &[]).await;
    env.stalled("web", "DeletionCheckFailed").await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    applied(&env).await;
    assert_nothing_deleted(&env);
}
