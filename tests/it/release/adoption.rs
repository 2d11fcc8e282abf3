//! Adoption of a Helm release by the loop of an application.

use barbless_package::package::PackageSource;
use barbless_package::request::{TAKE_OVER, TAKE_OVER_ALLOW_CHANGES};
use serde_json::{Value, json};

use super::identity::restart;
use crate::support::chart::{Object, config_map, deployment, job, secret};
use crate::support::{TestApplication, TestEngine, helm_secret, nothing, pack, package, unpack};

const PASSWORD: &str = "from-helm-values";

fn web(name: &str, checksum: &str, random: &str) -> Object {
    deployment(name).set("/spec/template/metadata/annotations", json!({"checksum/secret": checksum, "roll": random}))
}

fn login(password: &str) -> Object {
    secret("login").set("/stringData", json!({"password": password}))
}

fn templates() -> Vec<Object> {
    let web = web("{{ .Release.Name }}", "{{ sha256sum .Values.auth.password }}", "{{ randAlpha 8 }}");
    vec![web, login("{{ .Values.auth.password }}")]
}

fn bare() -> PackageSource {
    PackageSource::new().with("Chart.yaml", "apiVersion: v2\nname: t\nversion: 1.0.0\n")
}

/// Installs what Helm made of [`templates`], and `more`.
async fn helm_install(more: &[Object]) -> TestEngine {
    let engine = TestEngine::new().await;
    let objects = [&[web("r", "0123abcd", "earlier"), login(PASSWORD)], more].concat();
    let mut record = helm_secret(engine.namespace(), 1, "deployed", &objects.iter().collect::<Vec<_>>());
    let mut release = unpack(&record.0);
    release["config"] = json!({"auth": {"password": PASSWORD}});
    release["chart"]["metadata"]["version"] = json!("1.0.0");
    record.0["data"]["release"] = pack(&release).into();
    for object in objects.into_iter().chain([record]) {
        let object = object.label("app.kubernetes.io/managed-by", "Helm").note("meta.helm.sh/release-name", "r");
        let object = object.note("meta.helm.sh/release-namespace", engine.namespace());
        engine.cluster.apply_object("helm", engine.namespace(), &object.0).await.unwrap();
    }
    engine
}

async fn adopt(engine: &TestEngine, source: PackageSource, templates: &[Object]) -> TestApplication {
    let documents: Vec<_> = templates.iter().map(|it| format!("{:#}", it.0)).collect();
    let source =
        source.with("values.yaml", "auth: {password: default}").with("templates/a.yaml", &documents.join("\n---\n"));
    let app = engine.install("r", source, nothing()).await;
    assert_eq!(app.failure().await.reason, "ReleaseOfHelm");
    engine.cluster.annotate_application(&app.id, TAKE_OVER, Some("true")).await.unwrap();
    app.wait("asked to adopt", |app| app.input().is_some_and(|it| it.requests.take_over)).await;
    app
}

async fn pod_annotations(app: &TestApplication) -> Value {
    app.object("apps/v1", "Deployment", "r").await.unwrap()["spec"]["template"]["metadata"]["annotations"].clone()
}

async fn assert_undisturbed(app: &TestApplication) {
    assert_eq!(pod_annotations(app).await, json!({"checksum/secret": "0123abcd", "roll": "earlier"}));
    assert_eq!(app.object("v1", "Secret", "login").await.unwrap()["data"]["password"], "ZnJvbS1oZWxtLXZhbHVlcw==");
    let application = app.object("deckhouse.io/v1alpha1", "Application", "r").await.unwrap();
    assert!(!application.to_string().contains(PASSWORD), "{application:#}");
}

#[tokio::test(flavor = "multi_thread")]
async fn names_values_and_pods_stay_until_a_setting_changes_them() {
    let engine = helm_install(&[]).await;
    let app = adopt(&engine, bare(), &[templates(), vec![job("migrate").hook("pre-upgrade")]].concat()).await;
    app.ready().await;
    assert_undisturbed(&app).await;
    assert_eq!(app.object("batch/v1", "Job", "migrate").await, None);

    engine.cluster.annotate_application(&app.id, TAKE_OVER, None).await.unwrap();
    app.change(json!({"auth": {"user": "reader"}})).await;
    let app = restart(app).await;
    app.ready().await;
    assert_undisturbed(&app).await;

    app.change(json!({"auth": {"password": "a"}})).await;
    app.wait("changed", |app| app.is_idle() && app.status().observed_generation == 3).await;
    assert_eq!(app.object("v1", "Secret", "login").await.unwrap()["data"]["password"], "YQ==");
    assert_ne!(pod_annotations(&app).await["checksum/secret"], "0123abcd");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_package_keeps_helm_values_that_are_none_of_its_settings() {
    let app = adopt(&helm_install(&[]).await, package("t"), &templates()).await;
    app.ready().await;
    assert_undisturbed(&app).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disruptive_adoption_shows_the_difference_and_waits_for_consent() {
    let token = secret("token").set("/stringData", json!({"old": PASSWORD}));
    let engine = helm_install(&[config_map("dropped"), token]).await;
    let web = deployment("r").set("/spec/template/spec/containers/0/image", json!("newer"));
    let app = adopt(&engine, bare(), &[web, login("x{{ randAlpha 9 | sha1sum }}"), secret("token")]).await;
    let failure = app.failure().await;
    assert_eq!(failure.reason, "AdoptionBlocked", "{failure:?}");
    for part in [
        "dropped: would be deleted",
        "login: .data.password would be replaced",
        "token: .data.old would be removed",
        ".spec.template.metadata.annotations would be removed",
        r#"image would change from "i" to "newer""#,
    ] {
        assert!(failure.message.contains(part), "{part}: {failure:?}");
    }
    assert_undisturbed(&app).await;
    assert!(engine.cluster.release_history(&app.id).await.unwrap().is_empty(), "the release is still Helm's");

    engine.cluster.annotate_application(&app.id, TAKE_OVER_ALLOW_CHANGES, Some("true")).await.unwrap();
    app.ready().await;
    assert_eq!(app.object("v1", "ConfigMap", "dropped").await, None);
    assert_eq!(app.object("v1", "Secret", "token").await.unwrap()["data"]["old"], Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_immutable_field_blocks_the_adoption_and_deleting_the_application_leaves_the_release() {
    let engine = helm_install(&[]).await;
    let app = adopt(&engine, bare(), &[deployment("other").set("/metadata/name", json!("r")), login(PASSWORD)]).await;
    let failure = app.failure().await;
    assert!(failure.message.contains("immutable") && failure.message.contains(".spec.selector"), "{failure:?}");
    assert_undisturbed(&app).await;
    app.delete().await;
    assert!(app.object("apps/v1", "Deployment", "r").await.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_helm_generated_is_kept() {
    let mut objects = templates();
    objects.retain(|it| it.0["kind"] != "Secret");
    objects.push(login("{{ randAlpha 16 }}"));
    let app = adopt(&helm_install(&[]).await, bare(), &objects).await;
    app.ready().await;
    assert_undisturbed(&app).await;
}
