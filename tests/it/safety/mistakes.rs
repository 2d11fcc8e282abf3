//! Mistakes in the operator's configuration, flags and modules folder delete no PVC or Namespace, and can be undone.

use barbless::cli::{Cli, Command};
use barbless_engine::report::Report;
use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_package::identity::Gvk;
use barbless_package::package::PackageSource;
use clap::Parser as _;
use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use crate::operator::chart;
use crate::support::{NEEDS_DB, OperatorEnv, TestPlatform, condition, converged, eventually, module, plain, witnessed};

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
async fn reconciles(env: &OperatorEnv, word: &str) {
    env.change("shop", json!({"settings": {"word": word}})).await;
    env.shows("shop", "word", json!(word)).await;
    env.wait_for_application("shop", "installed", |it| condition(it, "ConfigurationApplied").starts_with("True")).await;
}

/// Installs an application with a PVC that requires the module `db`.
async fn install_shop(env: &OperatorEnv) {
    env.publish(&with_pvc(plain("shop", "1.0.0", NEEDS_DB), "shop"));
    env.install("shop", "shop", json!({})).await;
    reconciles(env, "first").await;
}

/// Checks that the application works again, and that no object of a package was deleted at any time.
async fn recovers(env: &OperatorEnv) {
    reconciles(env, "recovered").await;
    let kinds = ["persistentvolumeclaims", "namespaces", "configmaps"];
    let writes = Vec::from_iter(env.api.writes().into_iter().filter(|it| kinds.contains(&it.resource.as_str())));
    assert!(writes.iter().any(|it| it.resource == kinds[0]));
    assert_eq!(writes.iter().find(|it| it.verb.starts_with("delete")), None);
}

/// Writes a module with a Namespace and a PVC. Its manifest names no bundle.
fn put_module(platform: &TestPlatform, name: &str, more: &str) {
    let own = format!("{}-{name}", platform.namespace());
    let permission = format!("{{apiGroups: [''], kinds: [Namespace], names: [{own}], verbs: [apply], cluster: true}}");
    let source = with_pvc(module(name, ""), name)
        .with("module.yaml", &format!("name: {name}\nversion: 1.0.0\npermissions: [{permission}]\n{more}"))
        .with("templates/namespace.yaml", &format!("{{apiVersion: v1, kind: Namespace, metadata: {{name: {own}}}}}"));
    platform.put(&format!("modules/{name}"), &source);
}

/// An installed platform whose operator has stopped. `file` enables `cni` and `db`; only `db` enables `roles`.
async fn installed_platform(file: &str) -> TestPlatform {
    let platform = TestPlatform::new().await;
    put_module(&platform, "cni", "critical: true");
    put_module(&platform, "roles", "");
    put_module(&platform, "db", "requirements: {modules: {roles: '>= 1'}}");
    platform.put("modules", &PackageSource::new().with(file, "{cniEnabled: true, dbEnabled: true}"));
    let operator = platform.operator(&[]).await;
    converged(&operator).await;
    install_shop(&platform.env).await;
    for name in ["cni", "roles", "db"] {
        platform.has(name, "Installed", "True/Installed").await;
    }
    operator.stop().await;
    platform
}

async fn platform_recovers(platform: &TestPlatform) {
    let operator = platform.operator(&[]).await;
    converged(&operator).await;
    for name in ["cni", "roles", "db"] {
        platform.configure(name, json!({"settings": {"word": "recovered"}})).await;
        platform.shows(name, "word", json!("recovered")).await;
        platform.has(name, "Frozen", "").await;
    }
    recovers(&platform.env).await;
}

pub(super) fn config(env: &OperatorEnv, flags: &[&str]) -> Result<Config, Report> {
    let cli = Cli::try_parse_from(["barbless".to_owned()].into_iter().chain(env.arguments(flags))).unwrap();
    let Command::Operator(args) = cli.command else { panic!("not an operator") };
    Config::new(&args, env.api.namespace())
}

#[tokio::test]
async fn a_typo_in_the_static_list_freezes_also_after_a_restart() {
    let env = OperatorEnv::new().await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    let operator = env.operator(&[]).await;
    install_shop(&env).await;
    env.publish(&plain("stateless", "1.0.0", NEEDS_DB));
    env.install("web", "stateless", json!({})).await;
    env.ready("web").await;
    env.platform(&json!({"modules": {"bd": "1.0.0"}}));
    for name in ["shop", "web"] {
        env.stalled(name, UNKNOWN).await;
    }
    operator.stop().await;
    env.change("web", json!({"settings": {"word": "restarted"}})).await;
    let _operator = env.operator(&[]).await;
    env.stalled("web", UNKNOWN).await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    env.shows("web", "word", json!("restarted")).await;
    recovers(&env).await;
}

#[tokio::test]
async fn a_disabled_module_suspends_an_application_only_after_its_maintenance() {
    let env = OperatorEnv::new().await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    env.publish(&plain("shop", "1.0.0", NEEDS_DB));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;
    env.ready("web").await;
    env.platform(&json!({"modules": {"db": "disabled", "other": "1.0.0"}}));
    env.wait_for_application("web", "frozen", |it| condition(it, "Frozen") == "True/RequirementsUnmet").await;
    assert!(env.config_map("web-config").await.is_object());
    env.change("web", json!({"maintenance": null})).await;
    env.suspended("web").await;
}

#[tokio::test]
async fn an_upgrade_of_the_chart_without_values_freezes() {
    let env = OperatorEnv::new().await;
    env.platform(&json!({"modules": {"db": "1.0.0"}, "values": {"domain": "example.org"}}));
    let operator = env.operator(&[]).await;
    install_shop(&env).await;
    let objects = chart::rendered(json!({})).unwrap();
    let default = objects.iter().find_map(|it| it["data"]["config.yaml"].as_str()).unwrap();
    std::fs::write(env.path("config.yaml"), default).unwrap();
    assert_eq!(env.stalled("shop", UNKNOWN).await, "module db: required >= 1, but its state is unknown");
    eventually("the Event", async || {
        let events = env.list("Event", "").await;
        events.iter().any(|it| it["reason"] == UNKNOWN && it["type"] == "Warning").then_some(()).ok_or_else(String::new)
    })
    .await;
    operator.stop().await;
    env.change("shop", json!({"settings": {"word": "frozen"}})).await;
    let operator = env.operator(&[]).await;
    let shop = env.wait_for_application("shop", "frozen", |it| condition(it, "Frozen") == FROZEN).await;
    assert_eq!(condition(&shop, "Installed"), "True/Installed");
    assert!(operator.shared.services.metrics.host_text().unwrap().contains(r#"type="Frozen",status="True""#));
    let data = &env.config_map("shop-config").await["data"];
    assert_eq!([&data["word"], &data["domain"]], ["first", "example.org"]);
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    env.shows("shop", "word", json!("frozen")).await;
    recovers(&env).await;
}

#[tokio::test]
async fn a_misspelled_bundle_stops_the_start() {
    let platform = installed_platform("values-default.yaml").await;
    let modules = format!("--modules={}", platform.env.path("platform").display());
    let report = config(&platform.env, &[&modules, "--bundle=Defualt"]).unwrap_err();
    assert_eq!(report.code, "UnknownBundle");
    assert!(report.hint.unwrap().contains("did you mean 'Default'"));
    platform.put("modules", &PackageSource::new().with("values-minimal.yaml", ""));
    config(&platform.env, &[&modules, "--bundle=Minimal"]).unwrap();
    platform_recovers(&platform).await;
}

#[tokio::test]
async fn a_misspelled_requirement_freezes_the_module_and_the_one_that_it_meant() {
    let platform = installed_platform("values.yaml").await;
    put_module(&platform, "db", "requirements: {modules: {rols: '>= 1'}}");
    let operator = platform.operator(&[]).await;
    for name in ["db", "roles"] {
        assert!(platform.has(name, "Frozen", FROZEN).await.contains("rols"));
    }
    converged(&operator).await;
    reconciles(&platform.env, "unaffected").await;
    operator.stop().await;
    put_module(&platform, "db", "requirements: {modules: {roles: '>= 1'}}");
    platform_recovers(&platform).await;
}

#[tokio::test]
async fn a_half_mounted_folder_freezes_and_purges_nothing() {
    let platform = installed_platform("values.yaml").await;
    let moves = ["values.yaml", "db"].map(|it| (platform.env.path("platform/modules").join(it), platform.env.path(it)));
    moves.iter().for_each(|(inside, outside)| std::fs::rename(inside, outside).unwrap());
    let operator = platform.operator(&[]).await;
    assert!(platform.has("cni", "Frozen", FROZEN).await.contains("modules/values.yaml is missing"));
    platform.env.stalled("shop", UNKNOWN).await;
    converged(&operator).await;
    operator.stop().await;
    moves.iter().for_each(|(inside, outside)| std::fs::rename(outside, inside).unwrap());
    platform_recovers(&platform).await;
}

#[tokio::test]
async fn a_module_that_is_missing_for_one_start_keeps_its_password() {
    let platform = TestPlatform::new().await;
    let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {a: {{ randAlpha 16 | b64enc }} }}";
    let source = module("db", "").with("templates/secret.yaml", secret);
    let mut passwords = Vec::new();
    for _ in 0..2 {
        platform.put("modules/db", &source);
        let operator = platform.operator(&[]).await;
        platform.ready("db").await;
        let secret = platform
            .wait_for_object(Gvk::parse("v1", "Secret").unwrap(), &platform.namespace(), "db", Value::is_object)
            .await;
        passwords.push(secret["data"]["a"].as_str().unwrap().to_owned());
        operator.stop().await;

        platform.put("modules/other", &module("other", ""));
        std::fs::remove_dir_all(platform.env.path("platform/modules/db")).unwrap();
        let operator = platform.operator(&[]).await;
        platform.has("db", "Ready", "False/ModuleRemoved").await;
        converged(&operator).await;
        operator.stop().await;
    }
    assert_eq!(passwords[0], passwords[1]);
}

#[tokio::test]
async fn a_misspelled_modules_namespace_stops_the_start() {
    let platform = installed_platform("values.yaml").await;
    let modules = format!("--modules={}", platform.env.path("platform").display());
    let config = config(&platform.env, &[&modules, "--modules-namespace=modulse"]).unwrap();
    let started = Box::pin(Operator::start(platform.env.api.client(), crate::support::sandbox(), config)).await;
    let report = started.err().unwrap();
    assert_eq!(report.code, "ModulesNamespaceChanged");
    assert!(report.hint.unwrap().contains(&format!("--modules-namespace {}", platform.namespace())));
    platform_recovers(&platform).await;
}

#[tokio::test]
async fn a_start_without_the_modules_flag_freezes() {
    let platform = installed_platform("values.yaml").await;
    let operator = platform.env.operator(&[]).await;
    platform.env.stalled("shop", UNKNOWN).await;
    operator.stop().await;
    platform_recovers(&platform).await;
}

#[tokio::test]
async fn a_static_list_does_not_disable_the_modules_of_a_forgotten_folder() {
    let env = installed_platform("values.yaml").await.env;
    env.platform(&json!({"modules": {}}));
    let config = Config { watch_namespace: None, ..config(&env, &[]).unwrap() };
    let operator = Box::pin(Operator::start(env.api.client(), crate::support::sandbox(), config)).await.unwrap();
    let _running = AbortOnDropHandle::new(tokio::spawn(operator.run(std::future::pending())));
    env.stalled("shop", UNKNOWN).await;
}

#[tokio::test]
async fn a_misspelled_edition_freezes_until_a_module_config_decides() {
    let platform = TestPlatform::new().await;
    let manifest = "name: db\naccessibility: {editions: {ee: {available: true, enabledInBundles: [Default]}}}";
    platform.put("modules/db", &module("db", "").with("module.yaml", manifest));
    let operator = platform.operator(&["--edition=ee"]).await;
    platform.ready("db").await;
    operator.stop().await;
    let _operator = platform.operator(&["--edition=eee"]).await;
    assert!(platform.has("db", "Frozen", FROZEN).await.contains("no edition 'eee'"));
    platform.configure("db", json!({"enabled": false})).await;
    platform.disabled("db").await;
    platform.shows("db", "word", Value::Null).await;
}

#[tokio::test]
async fn a_frozen_application_can_be_deleted_upgraded_or_suspended() {
    let env = OperatorEnv::new().await;
    env.platform(&json!({"modules": {"db": "1.0.0"}}));
    env.publish(&witnessed("shop", "1.0.0", NEEDS_DB));
    env.publish(&witnessed("shop", "2.0.0", ""));
    let _operator = env.operator(&[]).await;
    let names = ["deleted", "upgraded", "suspended"];
    for name in names {
        env.install(name, "shop", json!({})).await;
        env.ready(name).await;
    }
    env.platform(&json!({}));
    for name in names {
        env.stalled(name, UNKNOWN).await;
    }
    env.delete("deleted").await;
    env.shows("deleted", "word", Value::Null).await;
    env.change("upgraded", json!({"packageVersion": "2.0.0"})).await;
    env.ready("upgraded").await;
    env.platform(&json!({"modules": {}}));
    env.suspended("suspended").await;
}
