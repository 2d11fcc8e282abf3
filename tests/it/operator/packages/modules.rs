//! Modules from a registry.

use barbless_cluster::crd;

use super::sources::add_repository;
use super::*;
use crate::modules::standby::{starts, witnessed};
use crate::support::{TestPlatform, converged, module};

/// The module `db`, whose ConfigMap shows `word`.
fn db(version: &str, word: &str) -> PackageSource {
    let source = module("db", "");
    let manifest = String::from_utf8_lossy(source.get("module.yaml").unwrap()).replace("1.0.0", version);
    let data = json!({"word": word, "registry": "{{ .Module.Package.Registry.repository }}"});
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "db"}, "data": data});
    source.with("module.yaml", &manifest).with("templates/config.yaml", &config.to_string())
}

fn list(platform: &TestPlatform, repository: &str, version: Option<&str>) {
    let modules = Vec::from_iter(version.map(|it| json!({"name": "db", "repository": repository, "version": it})));
    let grants = json!([{"modules": ["watched"], "asRequested": true}]);
    let text = json!({"kind": "OperatorConfiguration", "modules": modules, "grants": grants}).to_string();
    std::fs::write(platform.env.path("next.yaml"), text).unwrap();
    std::fs::rename(platform.env.path("next.yaml"), platform.env.path("config.yaml")).unwrap();
}

async fn reports(platform: &TestPlatform, text: &str) -> Value {
    platform
        .wait_for_object(crd::gvk("Module"), "", "db", |it| it["status"]["conditions"].to_string().contains(text))
        .await
}

async fn remove_repository(platform: &TestPlatform, name: &str) {
    platform.send("DELETE", &format!("packagerepositories/{name}"), &json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
async fn a_module_is_updated_without_a_restart_and_no_mistake_removes_it() {
    let Some(mut registry) = Registry::start().await else { return };
    let platform = TestPlatform::new().await;
    let (env, name) = (&platform.env, &format!("m-{}", platform.env.api.namespace()));
    for (version, word) in [("1.0.0", "first"), ("2.0.0", "second")] {
        registry.push(&db(version, word), "").await;
    }
    add_repository(env, name, json!({"registry": registry.spec()})).await;
    list(&platform, name, Some("1.0.0"));
    let flags = ["--enable-modules", "--module-retry-first=1s", "--module-retry-max=2s"];
    let operator = env.operator(&flags).await;
    platform.shows("db", "word", json!("first")).await;
    env.publish(&plain("shop", "1.0.0", crate::support::NEEDS_DB));
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    let uids = async || {
        let gvk = barbless_package::identity::Gvk::parse("v1", "ConfigMap").unwrap();
        let db = platform.wait_for_object(gvk, &platform.namespace(), "db", |_| true).await;
        [db, env.config_map("web-config").await].map(|it| it["metadata"]["uid"].clone())
    };
    let before = uids().await;

    list(&platform, name, Some("2.0.0"));
    platform.shows("db", "word", json!("second")).await;
    list(&platform, name, Some("3.0.0"));
    assert_eq!(reports(&platform, "version 3.0.0").await["spec"]["version"], "2.0.0");
    list(&platform, name, None);
    reports(&platform, "ModuleUnlisted").await;

    // The digest is pinned.
    operator.stop().await;
    registry.push(&db("2.0.0", "moved"), "--force").await;
    let operator = env.operator(&flags).await;
    eventually("the module", async || operator.shared.modules().unwrap().get("db").ok_or_else(String::new)).await;
    converged(&operator).await;
    platform.shows("db", "word", json!("second")).await;

    operator.stop().await;
    registry.process.kill().await.unwrap();
    let operator = env.operator(&flags).await;
    reports(&platform, "RegistryUnavailable").await;
    env.wait_for_application("web", "frozen", |it| condition(it, "Frozen").starts_with("True")).await;
    converged(&operator).await;
    assert!(before.iter().all(Value::is_string) && uids().await == before);
    env.delete("web").await;
    operator.stop().await;
    remove_repository(&platform, name).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
async fn an_update_restarts_only_its_module_and_checks_the_new_requirements_first() {
    let Some(registry) = Registry::start().await else { return };
    let platform = TestPlatform::new().await;
    let name = &format!("u-{}", platform.env.api.namespace());
    platform.put("modules/watched", &witnessed("watched"));
    let unmet = db("3.0.0", "third");
    let manifest = String::from_utf8_lossy(unmet.get("module.yaml").unwrap()) + "requirements: {kubernetes: '>= 99'}";
    let unmet = unmet.clone().with("module.yaml", &manifest);
    for source in [db("1.0.0", "first"), db("2.0.0", "second"), unmet] {
        registry.push(&source, "").await;
    }
    add_repository(&platform.env, name, json!({"registry": registry.spec()})).await;
    list(&platform, name, Some("1.0.0"));
    let operator = platform.operator(&[]).await;
    platform.shows("db", "word", json!("first")).await;
    platform.ready("watched").await;
    converged(&operator).await;
    // Twice, if the operator has started the modules before it found the repository.
    let before = starts(&platform).await;
    assert!(before > 0);

    for (version, word) in [("2.0.0", "second"), ("1.0.0", "first")] {
        list(&platform, name, Some(version));
        platform.shows("db", "word", json!(word)).await;
        let is_ready =
            |it: &Value| it["status"].to_string().contains(version) && condition(it, "Ready") == "True/Ready";
        assert_eq!(platform.wait_for_object(crd::gvk("Module"), "", "db", is_ready).await["spec"]["version"], version);
        converged(&operator).await;
    }
    // The other module still follows its ModuleConfig.
    platform.configure("watched", json!({"settings": {"word": "later"}, "version": 1})).await;
    platform.shows("watched", "word", json!("later")).await;

    list(&platform, name, Some("3.0.0"));
    reports(&platform, ">= 99").await;
    converged(&operator).await;
    let id = barbless_package::identity::ApplicationId::module(&platform.namespace(), "db").unwrap();
    let history = platform.env.cluster.release_history(&id).await.unwrap();
    assert!(history.iter().all(|it| it.package.1 != "3.0.0"));
    assert_eq!(starts(&platform).await, before);
    operator.stop().await;
    remove_repository(&platform, name).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
async fn a_module_waits_for_its_repository_and_leaves_once_disabled_and_unlisted() {
    let Some(registry) = Registry::start().await else { return };
    let platform = TestPlatform::new().await;
    let name = &format!("n-{}", platform.env.api.namespace());
    platform.put("modules/other", &module("other", ""));
    registry.push(&db("1.0.0", "first"), "").await;
    list(&platform, name, Some("1.0.0"));
    let operator = platform.operator(&[]).await;
    platform.ready("other").await;
    reports(&platform, "RepositoryNotFound").await;
    add_repository(&platform.env, name, json!({"registry": registry.spec()})).await;
    platform.shows("db", "word", json!("first")).await;
    platform.shows("db", "registry", json!(format!("{}/packages", registry.host))).await;
    platform.ready("db").await;
    list(&platform, name, None);
    platform.configure("db", json!({"enabled": false})).await;
    platform.wait_for_object(crd::gvk("Module"), "", "db", Value::is_null).await;
    platform.shows("db", "word", Value::Null).await;
    platform.shows("other", "word", json!("hello")).await;
    operator.stop().await;
    remove_repository(&platform, name).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
async fn an_unlisted_module_keeps_its_objects_if_its_module_object_is_lost() {
    let Some(registry) = Registry::start().await else { return };
    let platform = TestPlatform::new().await;
    let (env, name) = (&platform.env, &format!("m-{}", platform.env.api.namespace()));
    registry.push(&db("1.0.0", "first"), "").await;
    add_repository(env, name, json!({"registry": registry.spec()})).await;
    platform.put("modules/other", &module("other", ""));
    list(&platform, name, Some("1.0.0"));
    let operator = platform.operator(&[]).await;
    platform.shows("db", "word", json!("first")).await;
    converged(&operator).await;
    operator.stop().await;

    list(&platform, name, None);
    platform.send("DELETE", "modules/db", &json!({})).await.unwrap();
    let operator = platform.operator(&[]).await;
    reports(&platform, "ModuleUnlisted").await;
    converged(&operator).await;
    assert!(operator.shared.modules().unwrap().get("db").is_none(), "a record selects no download");
    platform.shows("db", "word", json!("first")).await;
    operator.stop().await;
    remove_repository(&platform, name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_without_a_directory_keeps_the_modules_of_the_directory() {
    let platform = TestPlatform::new().await;
    platform.put("modules/db", &db("1.0.0", "first"));
    let operator = platform.operator(&[]).await;
    platform.shows("db", "word", json!("first")).await;
    converged(&operator).await;
    operator.stop().await;

    let operator = platform.env.operator(&["--enable-modules"]).await;
    reports(&platform, "no modules directory").await;
    converged(&operator).await;
    platform.shows("db", "word", json!("first")).await;
    operator.stop().await;
}
