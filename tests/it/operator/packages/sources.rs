//! Credentials from a Secret, channels, and Helm charts in a registry or a chart repository.

use axum::response::IntoResponse as _;

use super::*;
use crate::support::chart_server::{ChartServer, LOGIN, archive, entry, index};

pub(super) async fn add_repository(env: &OperatorEnv, name: &str, spec: Value) {
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": spec});
    env.request("POST", &format!("/apis/{API}/packagerepositories"), &repository).await.unwrap();
}

async fn install(env: &OperatorEnv, name: &str, package: &str, update: Value) {
    let spec =
        json!({"packageRepositoryName": name, "packageName": package, "packageVersion": "1.0.0", "update": update});
    env.cluster.put_application(&env.id("a"), &serde_json::from_value(spec).unwrap()).await.unwrap();
}

async fn scan_again(env: &OperatorEnv, name: &str) {
    let patch = json!({"metadata": {"annotations": {SCAN_ANNOTATION: "again"}}});
    env.request("PATCH", &format!("/apis/{API}/packagerepositories/{name}"), &patch).await.unwrap();
}

async fn remove_all(env: &OperatorEnv, name: &str) {
    env.delete("a").await;
    env.request("DELETE", &format!("/apis/{API}/packagerepositories/{name}"), &json!({})).await.unwrap();
    wait_for_catalog_object(env, Kind::Repository, name, Value::is_null).await;
    // Otherwise chance decides whether their deletion is part of the test, which the fault pass compares.
    eventually("the deletion of its versions", async || {
        let all = env.request("GET", &format!("/apis/{API}/applicationpackageversions"), &json!({})).await.unwrap();
        let mut names = all["items"].as_array().unwrap().iter().map(|it| it["metadata"]["name"].as_str().unwrap());
        names.find(|it| it.starts_with(&format!("{name}-"))).map_or(Ok(()), |it| Err(it.to_owned()))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
async fn a_channel_is_followed_with_credentials_from_a_secret_that_rotates() {
    let Some(registry) = Registry::start().await else { return };
    let env = OperatorEnv::new().await;
    let name = &format!("s-{}", env.api.namespace());
    registry.push(&plain(name, "1.0.0", ""), "--channel stable").await;
    let _scanner = scanner(&env).await;
    let inline = registry.spec();
    add_repository(
        &env,
        name,
        json!({"registry": {"repo": inline["repo"], "ca": inline["ca"], "secretRef": {"name": "pull"}}}),
    )
    .await;
    wait_for_catalog_object(&env, Kind::Repository, name, |it| {
        it["status"].to_string().contains("'pull' does not exist")
    })
    .await;
    let store_credentials = async || {
        let config = BASE64_STANDARD.encode(std::fs::read(registry.path("config.json")).unwrap());
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "pull"}, "data": {".dockerconfigjson": config}});
        env.cluster.apply_object("test", env.api.namespace(), &secret).await.unwrap();
    };
    store_credentials().await;
    wait_for_catalog_object(&env, Kind::Repository, name, |it| it["status"]["packagesCount"] == 1).await;
    let operator = env.operator(&[]).await;
    install(&env, name, name, json!({"channel": "Stable", "mode": "Auto"})).await;
    env.ready("a").await;

    registry.require_password(1);
    registry.push(&plain(name, "1.1.0", ""), "--channel stable").await;
    registry.push(&plain(name, "1.2.0", ""), "--channel alpha").await;
    scan_again(&env, name).await;
    wait_for_catalog_object(&env, Kind::Repository, name, |it| it["status"].to_string().contains("401")).await;
    store_credentials().await;
    env.shows("a", "version", json!("1.1.0")).await;
    env.wait_for_application("a", "up to date", |it| it["status"]["update"]["reason"] == "UpToDate").await;
    assert_eq!(env.config_map("a-config").await["data"]["version"], "1.1.0");
    remove_all(&env, name).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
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
    let env = OperatorEnv::new().await;
    let name = &format!("h-{}", env.api.namespace());
    let _scanner = scanner(&env).await;
    add_repository(&env, name, json!({"registry": registry.spec(), "charts": [{"name": "web"}]})).await;
    let operator = env.operator(&[]).await;
    install(&env, name, "web", json!({"versions": "~1.0"})).await;
    env.shows("a", "word", json!("hello")).await;
    env.ready("a").await;
    push("1.0.1+build.7").await.unwrap();
    scan_again(&env, name).await;
    env.shows("a", "version", json!("1.0.1+build.7")).await;
    env.ready("a").await;
    remove_all(&env, name).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_chart_repository_is_scanned_pinned_followed_and_never_verified() {
    let denied = || axum::http::StatusCode::UNAUTHORIZED.into_response();
    let server = ChartServer::start(move |_, login| (login != LOGIN).then(denied)).await;
    let publish = |versions: &[(&str, &str)]| {
        let entries = versions.iter().map(|(version, word)| {
            let (file, archive) = (format!("web-{version}.tgz"), archive(version, word));
            server.put(&format!("/{file}"), archive.clone());
            entry(version, &file, &archive)
        });
        server.put("/index.yaml", index(&Vec::from_iter(entries)));
    };
    publish(&[("0.9.0", "old"), ("1.0.0", "hello")]);
    let env = OperatorEnv::new().await;
    let name = &format!("i-{}", env.api.namespace());
    let path = format!("/apis/{API}/packagerepositories/{name}");
    let edit = async |spec: Value| env.request("PATCH", &path, &json!({"spec": spec})).await.unwrap();
    let scanned = async |outcome: &str| {
        wait_for_catalog_object(&env, Kind::Repository, name, |it| {
            condition(it, "LastOperationScanFinished") == outcome
        })
        .await
    };
    let _scanner = scanner(&env).await;
    let registry = json!({"repo": format!("http://{}", server.host), "login": "user", "password": "secret"});
    add_repository(&env, name, json!({"registry": registry})).await;
    scanned("False/RepositoryEmpty").await;
    edit(json!({"charts": [{"name": "web", "versions": ">=1"}]})).await;
    scanned("True/Succeeded").await;
    let operator = env.operator(&[]).await;
    install(&env, name, "web", json!({"versions": "~1.0"})).await;
    env.shows("a", "word", json!("hello")).await;
    env.ready("a").await;
    assert!(!server.requests().iter().any(|it| it.contains("0.9.0")));

    publish(&[("0.9.0", "old"), ("1.0.0", "hello"), ("1.0.1", "newer")]);
    scan_again(&env, name).await;
    env.shows("a", "word", json!("newer")).await;
    env.ready("a").await;

    // A replica that starts now gets what was scanned, from its cache or not at all.
    let fetch = async |cache: Option<&str>, version: &str| {
        let catalogue = Catalogue::new(env.cluster.clone(), Vec::new(), cache.map(|it| env.path(it)));
        let fetched = catalogue.bundles(Some(name), "web").fetch(version).await;
        fetched.map(|it| crate::support::text(it.get("values.yaml").unwrap())).map_err(|it| it.reason)
    };
    assert_eq!(fetch(Some("cache"), "1.0.1").await.unwrap(), "word: newer");
    assert_eq!(fetch(None, "0.9.0").await.unwrap_err(), "VersionNotFound");
    publish(&[("1.0.0", "hello"), ("1.0.1", "replaced")]);
    edit(json!({"scanInterval": "5h"})).await;
    scanned("False/TagMoved").await;
    assert_eq!(fetch(Some("cache"), "1.0.1").await.unwrap(), "word: newer");
    assert_eq!(fetch(None, "1.0.1").await.unwrap_err(), "VersionNotFound");

    publish(&[("1.0.0", "hello"), ("1.0.1", "newer")]);
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap().public_key_pem();
    edit(json!({"verify": {"publicKeys": [key]}})).await;
    scanned("False/BadVerification").await;
    assert_eq!(fetch(Some("cache"), "1.0.1").await.unwrap_err(), "BadVerification");
    edit(json!({"verify": null})).await;
    scanned("True/Succeeded").await;
    env.ready("a").await;
    remove_all(&env, name).await;
    operator.stop().await;
}
