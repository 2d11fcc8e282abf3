//! Mistakes in the operator's configuration, flags and modules folder delete no PVC or Namespace, and can be undone.

use barbless::cli::{Cli, Command};
use barbless::operator::{Config, Operator};
use barbless::report::Report;
use barbless_cluster::crd;
use barbless_domain::identity::Gvk;
use barbless_domain::package::PackageSource;
use clap::Parser as _;
use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use crate::modules::{Site, converged, module};
use crate::operator::{NEEDS_DB, Stage, chart, condition, eventually, plain, witnessed};

const UNKNOWN: &str = "RequirementsUnknown";
const FROZEN: &str = "True/RequirementsUnknown";

fn with_pvc(source: PackageSource, name: &str) -> PackageSource {
    let pvc = json!({
        "apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": name, "annotations": {"werf.io/track-termination-mode": "NonBlocking"}},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}},
    });
    source.with("templates/pvc.yaml", &pvc.to_string())
}

/// Waits until a change of its settings is applied.
async fn reconciles(stage: &Stage, word: &str) {
    stage.change("shop", json!({"settings": {"word": word}})).await;
    stage.shows("shop", "word", json!(word)).await;
    stage.until("shop", "installed", |it| condition(it, "ConfigurationApplied").starts_with("True")).await;
}

/// Installs an application with a PVC that requires the module `db`.
async fn install_shop(stage: &Stage) {
    stage.publish(&with_pvc(plain("shop", "1.0.0", NEEDS_DB), "shop"));
    stage.install("shop", "shop", json!({})).await;
    reconciles(stage, "first").await;
}

/// Checks that the application works again, and that no object of a package was deleted at any time.
async fn recovers(stage: &Stage) {
    reconciles(stage, "recovered").await;
    let kinds = ["persistentvolumeclaims", "namespaces", "configmaps"];
    let writes = Vec::from_iter(stage.api.writes().into_iter().filter(|it| kinds.contains(&it.resource.as_str())));
    assert!(writes.iter().any(|it| it.resource == kinds[0]));
    assert_eq!(writes.iter().find(|it| it.verb.starts_with("delete")), None);
}

/// Writes a module with a Namespace and a PVC. Its manifest names no bundle.
fn put_module(site: &Site, name: &str, more: &str) {
    let own = format!("{}-{name}", site.namespace());
    let permission = format!("{{apiGroups: [''], kinds: [Namespace], names: [{own}], verbs: [apply], cluster: true}}");
    let source = with_pvc(module(name, ""), name)
        .with("module.yaml", &format!("name: {name}\nversion: 1.0.0\npermissions: [{permission}]\n{more}"))
        .with("templates/namespace.yaml", &format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {own}}}}}"));
    site.put(&format!("modules/{name}"), &source);
}

/// An installed platform whose operator has stopped. `file` enables `cni` and `db`; only `db` enables `roles`.
async fn installed_platform(file: &str) -> Site {
    let site = Site::new().await;
    put_module(&site, "cni", "critical: true");
    put_module(&site, "roles", "");
    put_module(&site, "db", "requirements: {modules: {roles: '>= 1'}}");
    site.put("modules", &PackageSource::new().with(file, "{cniEnabled: true, dbEnabled: true}"));
    let operator = site.operator(&[]).await;
    converged(&operator).await;
    install_shop(&site.stage).await;
    for name in ["cni", "roles", "db"] {
        site.has(name, "Installed", "True/Installed").await;
    }
    operator.stop().await;
    site
}

async fn platform_recovers(site: &Site) {
    let operator = site.operator(&[]).await;
    converged(&operator).await;
    for name in ["cni", "roles", "db"] {
        site.configure(name, json!({"settings": {"word": "recovered"}})).await;
        site.shows(name, "word", json!("recovered")).await;
        site.has(name, "Frozen", "").await;
    }
    recovers(&site.stage).await;
}

pub(super) fn config(stage: &Stage, flags: &[&str]) -> Result<Config, Report> {
    let cli = Cli::try_parse_from(["barbless".to_owned()].into_iter().chain(stage.arguments(flags))).unwrap();
    let Command::Operator(args) = cli.command else { panic!("not an operator") };
    Config::new(&args, stage.api.namespace())
}

#[tokio::test]
async fn a_typo_in_the_static_list_freezes_also_after_a_restart() {
    let stage = Stage::new().await;
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    let operator = stage.operator(&[]).await;
    install_shop(&stage).await;
    stage.publish(&plain("stateless", "1.0.0", NEEDS_DB));
    stage.install("web", "stateless", json!({})).await;
    stage.ready("web").await;
    stage.platform(&json!({"modules": {"bd": "1.0.0"}}));
    for name in ["shop", "web"] {
        stage.stalled(name, UNKNOWN).await;
    }
    operator.stop().await;
    stage.change("web", json!({"settings": {"word": "restarted"}})).await;
    let _operator = stage.operator(&[]).await;
    stage.stalled("web", UNKNOWN).await;
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    stage.shows("web", "word", json!("restarted")).await;
    recovers(&stage).await;
}

#[tokio::test]
async fn a_disabled_module_suspends_an_application_only_after_its_maintenance() {
    let stage = Stage::new().await;
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    stage.publish(&plain("shop", "1.0.0", NEEDS_DB));
    let _operator = stage.operator(&[]).await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    stage.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    stage.ready("web").await;
    stage.platform(&json!({"modules": {"db": "disabled", "other": "1.0.0"}}));
    stage.until("web", "frozen", |it| condition(it, "Frozen") == "True/RequirementsUnmet").await;
    assert!(stage.config_map("web-config").await.is_object());
    stage.change("web", json!({"maintenance": null})).await;
    stage.suspended("web").await;
}

#[tokio::test]
async fn an_upgrade_of_the_chart_without_values_freezes() {
    let stage = Stage::new().await;
    stage.platform(&json!({"modules": {"db": "1.0.0"}, "values": {"domain": "example.org"}}));
    let operator = stage.operator(&[]).await;
    install_shop(&stage).await;
    let objects = chart::rendered(json!({})).unwrap();
    let default = objects.iter().find_map(|it| it["data"]["config.yaml"].as_str()).unwrap();
    std::fs::write(stage.path("config.yaml"), default).unwrap();
    assert_eq!(stage.stalled("shop", UNKNOWN).await, "module db: required >= 1, but its state is unknown");
    eventually("the Event", async || {
        let events = stage.list("Event", "").await;
        events.iter().any(|it| it["reason"] == UNKNOWN && it["type"] == "Warning").then_some(()).ok_or_else(String::new)
    })
    .await;
    operator.stop().await;
    stage.change("shop", json!({"settings": {"word": "frozen"}})).await;
    let operator = stage.operator(&[]).await;
    let shop = stage.until("shop", "frozen", |it| condition(it, "Frozen") == FROZEN).await;
    assert_eq!(condition(&shop, "Installed"), "True/Installed");
    assert!(operator.shared.services.metrics.host_text().unwrap().contains(r#"type="Frozen",status="True""#));
    let data = &stage.config_map("shop-config").await["data"];
    assert_eq!([&data["word"], &data["domain"]], ["first", "example.org"]);
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    stage.shows("shop", "word", json!("frozen")).await;
    recovers(&stage).await;
}

#[tokio::test]
async fn a_misspelled_bundle_stops_the_start() {
    let site = installed_platform("values-default.yaml").await;
    let modules = format!("--modules={}", site.stage.path("platform").display());
    let report = config(&site.stage, &[&modules, "--bundle=Defualt"]).unwrap_err();
    assert_eq!(report.code, "UnknownBundle");
    assert!(report.hint.unwrap().contains("did you mean 'Default'"));
    site.put("modules", &PackageSource::new().with("values-minimal.yaml", ""));
    config(&site.stage, &[&modules, "--bundle=Minimal"]).unwrap();
    platform_recovers(&site).await;
}

#[tokio::test]
async fn a_misspelled_requirement_freezes_the_module_and_the_one_that_it_meant() {
    let site = installed_platform("values.yaml").await;
    put_module(&site, "db", "requirements: {modules: {rols: '>= 1'}}");
    let operator = site.operator(&[]).await;
    for name in ["db", "roles"] {
        assert!(site.has(name, "Frozen", FROZEN).await.contains("rols"));
    }
    converged(&operator).await;
    reconciles(&site.stage, "unaffected").await;
    operator.stop().await;
    put_module(&site, "db", "requirements: {modules: {roles: '>= 1'}}");
    platform_recovers(&site).await;
}

#[tokio::test]
async fn a_half_mounted_folder_freezes_and_purges_nothing() {
    let site = installed_platform("values.yaml").await;
    let moves = ["values.yaml", "db"].map(|it| (site.stage.path("platform/modules").join(it), site.stage.path(it)));
    moves.iter().for_each(|(inside, outside)| std::fs::rename(inside, outside).unwrap());
    let operator = site.operator(&[]).await;
    assert!(site.has("cni", "Frozen", FROZEN).await.contains("modules/values.yaml is missing"));
    site.stage.stalled("shop", UNKNOWN).await;
    converged(&operator).await;
    operator.stop().await;
    moves.iter().for_each(|(inside, outside)| std::fs::rename(outside, inside).unwrap());
    platform_recovers(&site).await;
}

#[tokio::test]
async fn a_module_that_is_missing_for_one_start_keeps_its_password() {
    let site = Site::new().await;
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {a: {{ randAlpha 16 | b64enc }} }}";
    let source = module("db", "").with("templates/secret.yaml", secret);
    let mut passwords = Vec::new();
    for _ in 0..2 {
        site.put("modules/db", &source);
        let operator = site.operator(&[]).await;
        site.ready("db").await;
        let secret = site.until(Gvk::parse("v1", "Secret").unwrap(), &site.namespace(), "db", Value::is_object).await;
        passwords.push(secret["data"]["a"].as_str().unwrap().to_owned());
        operator.stop().await;

        site.put("modules/other", &module("other", ""));
        std::fs::remove_dir_all(site.stage.path("platform/modules/db")).unwrap();
        let operator = site.operator(&[]).await;
        site.until(crd::gvk("Module"), "", "db", Value::is_null).await;
        operator.stop().await;
    }
    assert_eq!(passwords[0], passwords[1]);
}

#[tokio::test]
async fn a_misspelled_modules_namespace_stops_the_start() {
    let site = installed_platform("values.yaml").await;
    let modules = format!("--modules={}", site.stage.path("platform").display());
    let config = config(&site.stage, &[&modules, "--modules-namespace=modulse"]).unwrap();
    let started = Box::pin(Operator::start(site.stage.api.client(), crate::world::sandbox(), config)).await;
    let report = started.err().unwrap();
    assert_eq!(report.code, "ModulesNamespaceChanged");
    assert!(report.hint.unwrap().contains(&format!("--modules-namespace {}", site.namespace())));
    platform_recovers(&site).await;
}

#[tokio::test]
async fn a_start_without_the_modules_flag_freezes() {
    let site = installed_platform("values.yaml").await;
    let operator = site.stage.operator(&[]).await;
    site.stage.stalled("shop", UNKNOWN).await;
    operator.stop().await;
    platform_recovers(&site).await;
}

#[tokio::test]
async fn a_static_list_does_not_disable_the_modules_of_a_forgotten_folder() {
    let stage = installed_platform("values.yaml").await.stage;
    stage.platform(&json!({"modules": {}}));
    let config = Config { watch_namespace: None, ..config(&stage, &[]).unwrap() };
    let operator = Box::pin(Operator::start(stage.api.client(), crate::world::sandbox(), config)).await.unwrap();
    let _running = AbortOnDropHandle::new(tokio::spawn(operator.run(std::future::pending())));
    stage.stalled("shop", UNKNOWN).await;
}

#[tokio::test]
async fn a_misspelled_edition_freezes_until_a_module_config_decides() {
    let site = Site::new().await;
    let manifest = "name: db\naccessibility: {editions: {ee: {available: true, enabledInBundles: [Default]}}}";
    site.put("modules/db", &module("db", "").with("module.yaml", manifest));
    let operator = site.operator(&["--edition=ee"]).await;
    site.ready("db").await;
    operator.stop().await;
    let _operator = site.operator(&["--edition=eee"]).await;
    assert!(site.has("db", "Frozen", FROZEN).await.contains("no edition 'eee'"));
    site.configure("db", json!({"enabled": false})).await;
    site.disabled("db").await;
    site.shows("db", "word", Value::Null).await;
}

#[tokio::test]
async fn a_frozen_application_can_be_deleted_upgraded_or_suspended() {
    let stage = Stage::new().await;
    stage.platform(&json!({"modules": {"db": "1.0.0"}}));
    stage.publish(&witnessed("shop", "1.0.0", NEEDS_DB));
    stage.publish(&witnessed("shop", "2.0.0", ""));
    let _operator = stage.operator(&[]).await;
    let names = ["deleted", "upgraded", "suspended"];
    for name in names {
        stage.install(name, "shop", json!({})).await;
        stage.ready(name).await;
    }
    stage.platform(&json!({}));
    for name in names {
        stage.stalled(name, UNKNOWN).await;
    }
    stage.delete("deleted").await;
    stage.shows("deleted", "word", Value::Null).await;
    stage.change("upgraded", json!({"packageVersion": "2.0.0"})).await;
    stage.ready("upgraded").await;
    stage.platform(&json!({"modules": {}}));
    stage.suspended("suspended").await;
}
