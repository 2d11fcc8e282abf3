//! Modules from a registry.

use barbless_cluster::crd;

use super::sources::add_repository;
use super::*;
use crate::modules::standby::{starts, witnessed};
use crate::modules::{Site, converged, module};

/// The module `db`, whose ConfigMap shows `word`.
fn db(version: &str, word: &str) -> PackageSource {
    let source = module("db", "");
    let manifest = String::from_utf8_lossy(source.get("module.yaml").unwrap()).replace("1.0.0", version);
    let data = json!({"word": word, "registry": "{{ .Module.Package.Registry.repository }}"});
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "db"}, "data": data});
    source.with("module.yaml", &manifest).with("templates/config.yaml", &config.to_string())
}

fn list(site: &Site, repository: &str, version: Option<&str>) {
    let modules = Vec::from_iter(version.map(|it| json!({"name": "db", "repository": repository, "version": it})));
    let grants = json!([{"modules": ["watched"], "asRequested": true}]);
    let text = json!({"kind": "OperatorConfiguration", "modules": modules, "grants": grants}).to_string();
    std::fs::write(site.stage.path("next.yaml"), text).unwrap();
    std::fs::rename(site.stage.path("next.yaml"), site.stage.path("config.yaml")).unwrap();
}

async fn reports(site: &Site, text: &str) -> Value {
    site.until(crd::gvk("Module"), "", "db", |it| it["status"]["conditions"].to_string().contains(text)).await
}

async fn remove_repository(site: &Site, name: &str) {
    site.send("DELETE", &format!("packagerepositories/{name}"), &json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_module_is_updated_without_a_restart_and_no_mistake_removes_it() {
    let Some(mut registry) = Registry::start().await else { return };
    let site = Site::new().await;
    let (stage, name) = (&site.stage, &format!("m-{}", site.stage.api.namespace()));
    for (version, word) in [("1.0.0", "first"), ("2.0.0", "second")] {
        registry.push(&db(version, word), "").await;
    }
    add_repository(stage, name, json!({"registry": registry.spec()})).await;
    list(&site, name, Some("1.0.0"));
    let flags = ["--enable-modules", "--module-retry-first=1s", "--module-retry-max=2s"];
    let operator = stage.operator(&flags).await;
    site.shows("db", "word", json!("first")).await;
    stage.publish(&plain("shop", "1.0.0", crate::operator::NEEDS_DB));
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    let uids = async || {
        let gvk = barbless_domain::identity::Gvk::parse("v1", "ConfigMap").unwrap();
        let db = site.until(gvk, &site.namespace(), "db", |_| true).await;
        [db, stage.config_map("web-config").await].map(|it| it["metadata"]["uid"].clone())
    };
    let before = uids().await;

    list(&site, name, Some("2.0.0"));
    site.shows("db", "word", json!("second")).await;
    list(&site, name, Some("3.0.0"));
    assert_eq!(reports(&site, "version 3.0.0").await["spec"]["version"], "2.0.0");
    list(&site, name, None);
    reports(&site, "ModuleUnlisted").await;

    // The digest is pinned.
    operator.stop().await;
    registry.push(&db("2.0.0", "moved"), "--force").await;
    let operator = stage.operator(&flags).await;
    eventually("the module", async || operator.shared.modules().unwrap().get("db").ok_or_else(String::new)).await;
    converged(&operator).await;
    site.shows("db", "word", json!("second")).await;

    operator.stop().await;
    registry.process.kill().await.unwrap();
    let operator = stage.operator(&flags).await;
    reports(&site, "RegistryUnavailable").await;
    stage.until("web", "frozen", |it| condition(it, "Frozen").starts_with("True")).await;
    converged(&operator).await;
    assert!(before.iter().all(Value::is_string) && uids().await == before);
    stage.delete("web").await;
    operator.stop().await;
    remove_repository(&site, name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_restarts_only_its_module_and_checks_the_new_requirements_first() {
    let Some(registry) = Registry::start().await else { return };
    let site = Site::new().await;
    let name = &format!("u-{}", site.stage.api.namespace());
    site.put("modules/watched", &witnessed("watched"));
    let unmet = db("3.0.0", "third");
    let manifest = String::from_utf8_lossy(unmet.get("module.yaml").unwrap()) + "requirements: {kubernetes: '>= 99'}";
    let unmet = unmet.clone().with("module.yaml", &manifest);
    for source in [db("1.0.0", "first"), db("2.0.0", "second"), unmet] {
        registry.push(&source, "").await;
    }
    add_repository(&site.stage, name, json!({"registry": registry.spec()})).await;
    list(&site, name, Some("1.0.0"));
    let operator = site.operator(&[]).await;
    site.shows("db", "word", json!("first")).await;
    site.ready("watched").await;
    converged(&operator).await;
    // Twice, if the operator has started the modules before it found the repository.
    let before = starts(&site).await;
    assert!(before > 0);

    for (version, word) in [("2.0.0", "second"), ("1.0.0", "first")] {
        list(&site, name, Some(version));
        site.shows("db", "word", json!(word)).await;
        let is_ready =
            |it: &Value| it["status"].to_string().contains(version) && condition(it, "Ready") == "True/Ready";
        assert_eq!(site.until(crd::gvk("Module"), "", "db", is_ready).await["spec"]["version"], version);
        converged(&operator).await;
    }
    // The other module still follows its ModuleConfig.
    site.configure("watched", json!({"settings": {"word": "later"}, "version": 1})).await;
    site.shows("watched", "word", json!("later")).await;

    list(&site, name, Some("3.0.0"));
    reports(&site, ">= 99").await;
    converged(&operator).await;
    let id = barbless_domain::identity::ApplicationId::module(&site.namespace(), "db").unwrap();
    let history = site.stage.cluster.release_history(&id).await.unwrap();
    assert!(history.iter().all(|it| it.package.1 != "3.0.0"));
    assert_eq!(starts(&site).await, before);
    operator.stop().await;
    remove_repository(&site, name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_module_waits_for_its_repository_and_leaves_once_disabled_and_unlisted() {
    let Some(registry) = Registry::start().await else { return };
    let site = Site::new().await;
    let name = &format!("n-{}", site.stage.api.namespace());
    site.put("modules/other", &module("other", ""));
    registry.push(&db("1.0.0", "first"), "").await;
    list(&site, name, Some("1.0.0"));
    let operator = site.operator(&[]).await;
    site.ready("other").await;
    reports(&site, "RepositoryNotFound").await;
    add_repository(&site.stage, name, json!({"registry": registry.spec()})).await;
    site.shows("db", "word", json!("first")).await;
    site.shows("db", "registry", json!(format!("{}/packages", registry.host))).await;
    site.ready("db").await;
    list(&site, name, None);
    site.configure("db", json!({"enabled": false})).await;
    site.until(crd::gvk("Module"), "", "db", Value::is_null).await;
    site.shows("db", "word", Value::Null).await;
    site.shows("other", "word", json!("hello")).await;
    operator.stop().await;
    remove_repository(&site, name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unlisted_module_keeps_its_objects_if_its_module_object_is_lost() {
    let Some(registry) = Registry::start().await else { return };
    let site = Site::new().await;
    let (stage, name) = (&site.stage, &format!("m-{}", site.stage.api.namespace()));
    registry.push(&db("1.0.0", "first"), "").await;
    add_repository(stage, name, json!({"registry": registry.spec()})).await;
    site.put("modules/other", &module("other", ""));
    list(&site, name, Some("1.0.0"));
    let operator = site.operator(&[]).await;
    site.shows("db", "word", json!("first")).await;
    converged(&operator).await;
    operator.stop().await;

    list(&site, name, None);
    site.send("DELETE", "modules/db", &json!({})).await.unwrap();
    let operator = site.operator(&[]).await;
    reports(&site, "ModuleUnlisted").await;
    converged(&operator).await;
    assert!(operator.shared.modules().unwrap().get("db").is_none(), "a record selects no download");
    site.shows("db", "word", json!("first")).await;
    operator.stop().await;
    remove_repository(&site, name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_without_a_directory_keeps_the_modules_of_the_directory() {
    let site = Site::new().await;
    site.put("modules/db", &db("1.0.0", "first"));
    let operator = site.operator(&[]).await;
    site.shows("db", "word", json!("first")).await;
    converged(&operator).await;
    operator.stop().await;

    let operator = site.stage.operator(&["--enable-modules"]).await;
    reports(&site, "no modules directory").await;
    converged(&operator).await;
    site.shows("db", "word", json!("first")).await;
    operator.stop().await;
}
