//! `.Release.Name` is chosen once.

use barbless_cluster::Record;
use barbless_engine::reconciler::Grants;
use barbless_package::package::PackageSource;
use barbless_package::request::ROLLBACK_TO;
use serde_json::json;

use crate::support::chart::{chart, config_map, deployment, service};
use crate::support::{TestApplication, TestEngine, TestRelease, nothing, pack, package, unpack};

/// A package whose only object is named after the release, with more lines in `package.yaml`.
fn named(lines: &str) -> PackageSource {
    let manifest = String::from_utf8(package("t").get("package.yaml").unwrap().to_vec()).unwrap();
    let template = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: '{{ .Release.Name }}'}\n\
        data: {revision: '{{ .Release.Revision }}', password: '{{ randAlpha 9 }}'}\n";
    PackageSource::new().with("package.yaml", &format!("{manifest}{lines}")).with("templates/a.yaml", template)
}

pub(crate) async fn restart(app: TestApplication) -> TestApplication {
    crate::support::stop(&app.handle).await;
    app.engine.begin(&app.id, &app.bundles, Grants::AsAsked)
}

async fn assert_name(app: &TestApplication, name: &str) {
    let mut names = app.names("v1", "ConfigMap").await;
    names.retain(|name| name != "kube-root-ca.crt");
    assert_eq!(names, [name]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_invalid_dot_fails_before_the_first_write_with_a_line_that_helps() {
    let engine = TestEngine::new().await;
    let web = deployment("web").set("/spec/template/spec/containers/0/name", json!("{{ .Release.Name }}"));
    let template = format!("{:#}\n---\n{:#}", service("{{ .Release.Name }}-web").0, web.0);
    let app = engine.install("r", named("").with("templates/web.yaml", &template), nothing()).await;
    let failure = app.failure().await;
    assert_eq!(failure.reason, "InvalidReleaseName");
    for part in ["templates/web.yaml", "metadata.name", "containers[].name"] {
        assert!(failure.message.contains(part), "{failure:?}");
    }
    assert!(app.names("v1", "Secret").await.is_empty());
    app.set_package(named(failure.hint.unwrap().split('`').nth(1).unwrap()).with("templates/web.yaml", &template));
    let app = restart(app).await;
    app.ready().await;
    assert!(app.object("v1", "Service", "r-web").await.is_some());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_name_survives_a_record_rewritten_by_helm_a_changed_package_and_a_rollback() {
    let engine = TestEngine::new().await;
    let app = engine.install("r", named("releaseName: instance"), nothing()).await;
    app.ready().await;
    let mut secret = app.object("v1", "Secret", "sh.helm.release.v1.r.v1").await.unwrap();
    let mut release = unpack(&secret);
    release.as_object_mut().unwrap().remove("barbless").unwrap();
    secret["data"]["release"] = pack(&release).into();
    let kind = kube::api::ApiResource::from_gvk(&kube::core::GroupVersionKind::gvk("", "v1", "Secret"));
    let api = kube::Api::<kube::core::DynamicObject>::namespaced_with(
        engine.cluster.client().clone(),
        engine.namespace(),
        &kind,
    );
    api.replace("sh.helm.release.v1.r.v1", &kube::api::PostParams::default(), &serde_json::from_value(secret).unwrap())
        .await
        .unwrap();

    app.set_package(named(""));
    let app = restart(app).await;
    app.ready().await;
    assert_name(&app, "r").await;

    engine.cluster.annotate_application(&app.id, ROLLBACK_TO, Some("1")).await.unwrap();
    let app = restart(app).await;
    app.ready().await;
    let mut history = engine.cluster.release_history(&app.id).await.unwrap();
    history.retain(|record| record.rollback_of == Some(1));
    assert_eq!(Record::identity_of(&history).unwrap().name, "r", "one record is enough");
}

#[tokio::test(flavor = "multi_thread")]
async fn name_and_passwords_survive_a_restart_during_a_suspension() {
    let engine = TestEngine::new().await;
    let requirement = "requirements: {kubernetes: {constraint: '>= 1.30'}}\n";
    engine.kubernetes("1.34.0");
    let app = engine.install("r", named(requirement), nothing()).await;
    app.ready().await;
    let name = format!("{}.r", engine.namespace());
    let before = app.object("v1", "ConfigMap", &name).await.unwrap();
    engine.kubernetes("1.20.0");
    app.wait("suspended", |app| app.is_idle() && app.status().summary.state == "Suspended").await;
    app.set_package(named(&format!("{requirement}releaseName: instance")));
    let app = restart(app).await;
    engine.kubernetes("1.34.0");
    app.ready().await;
    assert_name(&app, &name).await;
    assert_eq!(app.object("v1", "ConfigMap", &name).await.unwrap()["data"]["password"], before["data"]["password"]);
    assert_eq!(app.object("v1", "Secret", "sh.helm.release.v1.r.suspended").await, None);
}

#[tokio::test]
async fn a_take_over_that_stored_no_identity_keeps_its_dot_and_its_keys() {
    let release = TestRelease::new().await.with(|options| options.take_over = true);
    release.helm_record(1, "deployed", &[]).await;
    release.upgrade(&chart().put("a.yaml", [config_map("x")])).await.unwrap();
    let assert_legacy = async || {
        let identity = Record::identity_of(&release.cluster.release_history(&release.id).await.unwrap()).unwrap();
        assert_eq!(
            (identity.name, identity.conventions.ecdsa_certificates),
            (format!("{}.r", release.id.namespace()), true)
        );
    };
    assert_legacy().await;
    release.cluster.mark_uninstalling(&mut release.last().await, "suspension", jiff::Timestamp::now()).await.unwrap();
    assert_legacy().await;
}
