//! The life of modules on a cluster, with real components.

use barbless_cluster::crd;
use barbless_domain::identity::{ApplicationId, Gvk};
use barbless_domain::package::PackageSource;
use barbless_domain::request::SKIP_DELETE_HOOKS;
use serde_json::{Value, json};

use super::{Site, converged, module, with_guest, with_settings};
use crate::operator::{NEEDS_DB, Operating, condition, eventually, plain};

const WATCHES: &str = "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch], namespaces: ['*']}]";
const ALL_STAGES: &str = "onStartup: 1, beforeHelm: 1, afterHelm: 1, beforeDeleteHelm: 1, afterDeleteHelm: 1";

fn traced(name: &str, more: &str) -> PackageSource {
    with_guest(module(name, more), "tracer", &[("trace", ALL_STAGES)])
}

fn global(bindings: &[(&str, &str)]) -> PackageSource {
    let source = with_settings(PackageSource::new()).with("module.yaml", &format!("name: global\n{WATCHES}"));
    with_guest(source, "tracer", bindings)
}

/// A binding to the ConfigMap of [`set_source`].
fn source(site: &Site) -> String {
    let selectors = format!(
        "nameSelector: {{matchNames: [source]}}, namespace: {{nameSelector: {{matchNames: [{}]}}}}",
        site.namespace()
    );
    format!("kubernetes: [{{name: source, apiVersion: v1, kind: ConfigMap, {selectors}}}]")
}

async fn set_source(site: &Site, data: Value) {
    site.apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "source"}, "data": data})).await;
}

/// The runs of the hooks of these modules in their order, as `module trigger`. A repetition, as after a fault, counts once.
fn runs(operator: &Operating, modules: &[&str]) -> Vec<String> {
    let mut records: Vec<_> = modules.iter().flat_map(|name| operator.shared.services.runs.of(name)).collect();
    records.sort_by_key(|it| it.id);
    let mut runs: Vec<_> = records.iter().map(|it| format!("{} {}", it.application, it.trigger.as_str())).collect();
    runs.dedup();
    runs
}

#[tokio::test]
async fn ao01_global_hooks_run_around_the_modules_and_their_values_reach_modules_and_applications() {
    let site = Site::new().await;
    let schema = "{type: object, x-extend: {schema: config-values.yaml}, properties: {domain: {type: string}}}";
    let hooks = global(&[("trace", "onStartup: 1, beforeAll: 1, afterAll: 1"), ("copy", &source(&site))]);
    site.put("global-hooks", &hooks.with("openapi/values.yaml", schema));
    site.put("modules/db", &traced("db", ""));
    set_source(&site, json!({"domain": "\"one.example\""})).await;
    site.stage.publish(&plain("shop", "1.0.0", NEEDS_DB));
    site.stage.install("shop", "shop", json!({})).await;
    let operator = site.operator(&[]).await;
    converged(&operator).await;
    let first = [
        "global onStartup",
        "global synchronization",
        "global beforeAll",
        "db onStartup",
        "db beforeHelm",
        "db afterHelm",
        "global afterAll",
    ];
    assert_eq!(runs(&operator, &["global", "db"]), first);
    site.ready("global").await;
    site.stage.shows("shop", "domain", json!("one.example")).await;

    set_source(&site, json!({"domain": "7"})).await;
    let refusal = site.has("global", "Stalled", "True/HookFailed").await;
    assert!(refusal.contains("domain"), "{refusal}");
    site.shows("db", "domain", json!("one.example")).await;
    set_source(&site, json!({"domain": "\"two.example\""})).await;
    site.shows("db", "domain", json!("two.example")).await;
    site.stage.shows("shop", "domain", json!("two.example")).await;

    // A replica that does not lead knows the modules, too.
    let standby = site.operator(&[]).await;
    let knows = || standby.shared.fleet.platform_for(&site.stage.id("new")).modules.contains_key("db");
    eventually("the standby to know db", async || knows().then_some(()).ok_or_else(String::new)).await;
    site.configure("db", json!({"enabled": false})).await;
    site.stage.suspended("shop").await;
}

#[tokio::test]
async fn ao05_the_next_process_purges_unknown_releases_and_leaves_the_rest_alone() {
    let site = Site::new().await;
    site.put("global-hooks", &global(&[("count", "onStartup: 1")]));
    site.configure("global", json!({"settings": {"most": 9}})).await;
    for name in ["db", "old", "unwanted"] {
        site.put(&format!("modules/{name}"), &traced(name, ""));
    }
    site.stage.publish(&plain("shop", "1.0.0", NEEDS_DB));
    site.stage.install("shop", "shop", json!({})).await;
    let first = site.operator(&[]).await;
    converged(&first).await;
    site.stage.ready("shop").await;
    let before = site.stage.config_map("shop-config").await;
    site.shows("old", "runs", json!("1")).await;
    first.stop().await;

    std::fs::remove_dir_all(site.stage.path("platform/modules/old")).unwrap();
    site.configure("unwanted", json!({"enabled": false})).await;
    site.configure("db", json!({"settings": {"fails": true}})).await;
    let second = site.operator(&[]).await;
    site.has("old", "Ready", "False/ModuleRemoved").await;
    site.has("db", "Stalled", "True/HookInitializationFailed").await;
    site.configure("db", json!({"enabled": true})).await;
    converged(&second).await;
    site.until(crd::gvk("Module"), "", "old", Value::is_null).await;
    site.shows("old", "word", Value::Null).await;
    assert_eq!(site.stage.cluster.module_releases(&site.namespace()).await.unwrap(), ["db", "global"]);
    assert_eq!(runs(&second, &["unwanted"]), ["unwanted beforeDeleteHelm", "unwanted afterDeleteHelm"]);
    // What global hooks have set is kept, and no application has lost its requirement for a moment.
    site.shows("db", "runs", json!("2")).await;
    site.stage.change("shop", json!({"settings": {"word": "again"}})).await;
    site.stage.shows("shop", "word", json!("again")).await;
    assert_eq!(site.stage.config_map("shop-config").await["metadata"]["uid"], before["metadata"]["uid"]);
}

#[tokio::test]
async fn ao10_a_disabled_module_goes_after_its_dependants_and_starts_anew() {
    let site = Site::new().await;
    site.put("modules/db", &traced("db", ""));
    site.put("modules/api", &traced("api", "requirements: {modules: {db: '>= 1'}}"));
    let operator = site.operator(&[]).await;
    converged(&operator).await;
    site.configure("db", json!({"enabled": false})).await;
    assert_eq!(site.disabled("db").await, "its ModuleConfig disables it");
    assert_eq!(site.disabled("api").await, "module db: required >= 1, found not enabled");
    site.shows("api", "word", Value::Null).await;
    site.send("DELETE", "moduleconfigs/db", &json!({})).await.unwrap();
    site.ready("api").await;
    let up = ["db onStartup", "db beforeHelm", "db afterHelm", "api onStartup", "api beforeHelm", "api afterHelm"];
    let down = ["api beforeDeleteHelm", "api afterDeleteHelm", "db beforeDeleteHelm", "db afterDeleteHelm"];
    assert_eq!(runs(&operator, &["db", "api"]), [&up[..], &down, &up].concat());

    // A delete hook that fails keeps the release, until its settings are mended or somebody does without it.
    let get_stuck = async || {
        site.configure("api", json!({"settings": {"fails": true}})).await;
        site.has("api", "Stalled", "True/HookFailed").await;
        site.configure("api", json!({"enabled": false, "settings": {"fails": true}})).await;
        site.has("api", "Stalled", "True/DisablingFailed").await;
        site.shows("api", "word", json!("hello")).await;
    };
    get_stuck().await;
    site.configure("api", json!({"enabled": true})).await;
    site.ready("api").await;
    get_stuck().await;
    let api = ApplicationId::module(&site.namespace(), "api").unwrap();
    site.stage.cluster.annotate_application(&api, SKIP_DELETE_HOOKS, Some("true")).await.unwrap();
    site.disabled("api").await;
}

#[tokio::test]
async fn ao19_weights_come_from_the_manifest_the_folder_or_the_defaults() {
    let site = Site::new().await;
    site.put("modules/001-said", &module("said", "critical: true\nweight: 7"));
    site.put("modules/002-silent", &module("silent", "weight: 0"));
    let bare = PackageSource::new().with("values.yaml", "{}").with("templates/NOTES.txt", "nothing");
    site.put("modules/040-node-manager", &bare);
    site.put("modules/bare", &bare);
    let _operator = site.operator(&[]).await;
    for (name, weight, critical) in
        [("said", 7, true), ("silent", 900, false), ("node-manager", 40, false), ("bare", 100, false)]
    {
        let spec = &site.until(crd::gvk("Module"), "", name, Value::is_object).await["spec"];
        assert_eq!((&spec["weight"], &spec["critical"]), (&json!(weight), &json!(critical)), "{name}");
    }
}

#[tokio::test]
async fn ao25_a_module_config_reaches_its_module_only_and_a_bad_one_changes_nothing() {
    let site = Site::new().await;
    site.put("global-hooks", &global(&[("count", "afterAll: 1")]));
    site.put("modules/cni", &traced("cni", "critical: true"));
    site.put("modules/api", &traced("api", "requirements: {modules: {cni: '>= 1'}}"));
    let operator = site.operator(&[]).await;
    converged(&operator).await;
    let others = runs(&operator, &["global", "api"]);
    site.configure("cni", json!({"version": 1, "settings": {"word": "new"}})).await;
    site.until(crd::gvk("Module"), "", "cni", |it| it["status"]["lastAppliedConfiguration"]["word"] == "new").await;
    converged(&operator).await;
    assert_eq!(runs(&operator, &["global", "api"]), others);

    for (name, spec, says) in [
        ("cnii", json!({"enabled": true}), "did you mean 'cni'?"),
        ("cni", json!({"version": 5, "settings": {"word": "future"}}), "5"),
        ("cni", json!({"settings": {"wrod": "typo"}}), "wrod"),
    ] {
        site.configure(name, spec).await;
        let refused = |it: &Value| {
            condition(it, "Accepted").starts_with("False/") && it["status"]["message"].to_string().contains(says)
        };
        site.until(crd::gvk("ModuleConfig"), "", name, refused).await;
    }
    // The settings stay across a restart and further converges, of which afterAll asks for one for each count.
    operator.stop().await;
    let operator = site.operator(&[]).await;
    site.configure("global", json!({"settings": {"most": 2}})).await;
    site.shows("cni", "runs", json!("2")).await;
    site.shows("cni", "word", json!("new")).await;

    converged(&operator).await;
    site.configure("api", json!({"maintenance": "NoResourceReconciliation"})).await;
    site.has("api", "Managed", "False/NoResourceReconciliation").await;
}

#[tokio::test]
async fn ao26_a_module_is_enabled_by_config_global_value_requirement_or_bundle_unless_its_component_objects() {
    let site = Site::new().await;
    site.put("global-hooks", &global(&[("copy", &source(&site))]));
    let unbundled = |name: &str| module(name, "").with("module.yaml", &format!("name: {name}\nversion: 1.0.0"));
    site.put("modules/db", &unbundled("db"));
    site.put("modules/log-shipper", &unbundled("log-shipper"));
    site.put("modules/gated", &with_guest(module("gated", "requirements: {modules: {db: '>= 1'}}"), "gated", &[]));
    let _operator = site.operator(&[]).await;
    site.ready("gated").await;
    site.ready("db").await;
    assert!(site.disabled("log-shipper").await.contains("not in the bundle"));
    set_source(&site, json!({"logShipperEnabled": "true"})).await;
    site.ready("log-shipper").await;

    // A component that cannot tell removes nothing, and holds up nobody.
    site.configure("gated", json!({"settings": {"word": "error"}})).await;
    site.has("gated", "Stalled", "True/EnabledCheckFailed").await;
    site.configure("log-shipper", json!({"enabled": false})).await;
    site.disabled("log-shipper").await;
    site.shows("gated", "word", json!("hello")).await;
    site.configure("gated", json!({"enabled": true, "settings": {"word": "never"}})).await;
    assert_eq!(site.disabled("gated").await, r#"hooks/gated.wasm: not after ["db"]"#);
    site.configure("gated", json!({"enabled": true, "settings": {"word": "yes"}})).await;
    site.shows("gated", "word", json!("yes")).await;
}

#[tokio::test]
async fn b74_a_module_without_its_grant_says_so_in_conditions_events_and_metrics() {
    let site = Site::new().await;
    site.grant(&json!([{"packages": ["*"], "asRequested": true}]));
    site.put(
        "modules/cni",
        &with_guest(module("cni", &format!("critical: true\n{WATCHES}")), "tracer", &[("copy", &source(&site))]),
    );
    site.put("modules/api", &module("api", ""));
    site.stage.publish(&plain("shop", "1.0.0", ""));
    site.stage.install("shop", "shop", json!({})).await;
    let operator = site.operator(&[]).await;
    assert!(site.has("cni", "Stalled", "True/NotGranted").await.contains("NotGranted"));
    site.stage.ready("shop").await;
    site.until(crd::gvk("Module"), "", "api", |it| it["status"]["summary"]["message"] == "blocked by module/cni").await;
    let metrics = operator.shared.services.metrics.host_text().unwrap();
    for line in [
        r#"barbless_queue_length{queue="main"} 2"#,
        "barbless_marketplace_paused 0",
        r#"application="cni",type="Stalled""#,
    ] {
        assert!(metrics.contains(line), "{line} in {metrics}");
    }

    site.grant(&json!([{"modules": ["cni"], "asRequested": true}]));
    site.ready("api").await;
    // Its Module comes back, and the release stays.
    site.send("DELETE", "modules/cni", &json!({})).await.unwrap();
    site.ready("cni").await;
    let uid = site.until(crd::gvk("Module"), "", "cni", Value::is_object).await["metadata"]["uid"].clone();
    eventually("the Event", async || {
        let events = site.stage.cluster.list(&Gvk::parse("v1", "Event").unwrap(), Some("default"), "").await.unwrap();
        let found = events.iter().any(|it| it["involvedObject"]["uid"] == uid && it["reason"] == "Reconciled");
        found.then_some(()).ok_or_else(String::new)
    })
    .await;
}

#[tokio::test]
async fn no_application_is_installed_among_the_modules() {
    let site = Site::new().await;
    site.put("modules/db", &module("db", ""));
    site.stage.publish(&plain("shop", "1.0.0", ""));
    let id = ApplicationId::new(&site.namespace(), "shop").unwrap();
    site.stage.cluster.create_application(&id, "shop", "1.0.0", &json!({})).await.unwrap();
    let _operator = site.operator(&[&format!("--watch-namespace={}", id.namespace())]).await;
    site.until(crd::gvk("Application"), id.namespace(), "shop", |it| {
        condition(it, "Stalled") == "True/NamespaceOfModules"
    })
    .await;
    site.stage.cluster.delete_application(&id).await.unwrap();
}
