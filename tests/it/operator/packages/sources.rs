//! Credentials from a Secret, channels, and Helm charts in a registry.

use super::*;

pub(super) async fn add_repository(stage: &Stage, name: &str, spec: Value) {
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": spec});
    stage.request("POST", &format!("/apis/{API}/packagerepositories"), &repository).await.unwrap();
}

async fn install(stage: &Stage, name: &str, package: &str, update: Value) {
    let spec =
        json!({"packageRepositoryName": name, "packageName": package, "packageVersion": "1.0.0", "update": update});
    stage.cluster.put_application(&stage.id("a"), &serde_json::from_value(spec).unwrap()).await.unwrap();
}

async fn scan_again(stage: &Stage, name: &str) {
    let patch = json!({"metadata": {"annotations": {SCAN_ANNOTATION: "again"}}});
    stage.request("PATCH", &format!("/apis/{API}/packagerepositories/{name}"), &patch).await.unwrap();
}

async fn remove_all(stage: &Stage, name: &str) {
    stage.delete("a").await;
    stage.request("DELETE", &format!("/apis/{API}/packagerepositories/{name}"), &json!({})).await.unwrap();
    until(stage, Kind::Repository, name, Value::is_null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_channel_is_followed_with_credentials_from_a_secret_that_rotates() {
    let Some(registry) = Registry::start().await else { return };
    let stage = Stage::new().await;
    let name = &format!("s-{}", stage.api.namespace());
    registry.push(&plain(name, "1.0.0", ""), "--channel stable").await;
    let _scanner = scanner(&stage).await;
    let inline = registry.spec();
    add_repository(
        &stage,
        name,
        json!({"registry": {"repo": inline["repo"], "ca": inline["ca"], "secretRef": {"name": "pull"}}}),
    )
    .await;
    until(&stage, Kind::Repository, name, |it| it["status"].to_string().contains("'pull' does not exist")).await;
    let store_credentials = async || {
        let config = BASE64_STANDARD.encode(std::fs::read(registry.path("config.json")).unwrap());
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "pull"}, "data": {".dockerconfigjson": config}});
        stage.cluster.apply_object("test", stage.api.namespace(), &secret).await.unwrap();
    };
    store_credentials().await;
    until(&stage, Kind::Repository, name, |it| it["status"]["packagesCount"] == 1).await;
    let operator = stage.operator(&[]).await;
    install(&stage, name, name, json!({"channel": "Stable", "mode": "Auto"})).await;
    stage.ready("a").await;

    registry.require_password(1);
    registry.push(&plain(name, "1.1.0", ""), "--channel stable").await;
    registry.push(&plain(name, "1.2.0", ""), "--channel alpha").await;
    scan_again(&stage, name).await;
    until(&stage, Kind::Repository, name, |it| it["status"].to_string().contains("401")).await;
    store_credentials().await;
    stage.shows("a", "version", json!("1.1.0")).await;
    stage.until("a", "up to date", |it| it["status"]["update"]["reason"] == "UpToDate").await;
    assert_eq!(stage.config_map("a-config").await["data"]["version"], "1.1.0");
    remove_all(&stage, name).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn charts_that_helm_has_pushed_are_installed_and_updated() {
    let Some(registry) = Registry::start().await else { return };
    let push = async |version: &str| {
        let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: a-config}, data: {version: '{{ .Chart.Version }}', word: '{{ .Values.word }}'}}";
        registry.write(
            &PackageSource::new()
                .with("Chart.yaml", &format!("{{apiVersion: v2, name: web, version: {version}}}"))
                .with("values.yaml", "word: hello")
                .with("templates/config.yaml", config),
        );
        registry.helm("package source").await?;
        registry
            .helm(&format!("push web-{version}.tgz oci://ROOT --ca-file ca.pem --registry-config config.json"))
            .await
    };
    let Some(()) = push("1.0.0").await else { return };
    let stage = Stage::new().await;
    let name = &format!("h-{}", stage.api.namespace());
    let _scanner = scanner(&stage).await;
    add_repository(&stage, name, json!({"registry": registry.spec(), "charts": [{"name": "web"}]})).await;
    let operator = stage.operator(&[]).await;
    install(&stage, name, "web", json!({"versions": "~1.0"})).await;
    stage.shows("a", "word", json!("hello")).await;
    stage.ready("a").await;
    push("1.0.1+build.7").await.unwrap();
    scan_again(&stage, name).await;
    stage.shows("a", "version", json!("1.0.1+build.7")).await;
    stage.ready("a").await;
    remove_all(&stage, name).await;
    operator.stop().await;
}
