//! The life of modules on a cluster, with real components.

use barbless_cluster::crd;
use barbless_package::identity::{ApplicationId, Gvk};
use barbless_package::package::PackageSource;
use barbless_package::request::SKIP_DELETE_HOOKS;
use serde_json::{Value, json};

use crate::support::{
    NEEDS_DB, TestOperator, TestPlatform, condition, converged, eventually, module, plain, with_guest, with_settings,
};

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
fn source(platform: &TestPlatform) -> String {
    let selectors = format!(
        "nameSelector: {{matchNames: [source]}}, namespace: {{nameSelector: {{matchNames: [{}]}}}}",
        platform.namespace()
    );
    format!("kubernetes: [{{name: source, apiVersion: v1, kind: ConfigMap, {selectors}}}]")
}

async fn set_source(platform: &TestPlatform, data: Value) {
    platform
        .apply(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "source"}, "data": data}))
        .await;
}

/// The runs of the hooks of these modules in their order, as `module trigger`. A repetition, as after a fault, counts once.
fn runs(operator: &TestOperator, modules: &[&str]) -> Vec<String> {
    let mut records: Vec<_> = modules.iter().flat_map(|name| operator.shared.services.runs.of(name)).collect();
    records.sort_by_key(|it| it.id);
    let mut runs: Vec<_> = records.iter().map(|it| format!("{} {}", it.application, it.trigger.as_str())).collect();
    runs.dedup();
    runs
}

#[tokio::test]
async fn global_hooks_run_around_the_modules_and_their_values_reach_modules_and_applications() {
    let platform = TestPlatform::new().await;
    let schema = "{type: object, x-extend: {schema: config-values.yaml}, properties: {domain: {type: string}}}";
    let hooks = global(&[("trace", "onStartup: 1, beforeAll: 1, afterAll: 1"), ("copy", &source(&platform))]);
    platform.put("global-hooks", &hooks.with("openapi/values.yaml", schema));
    platform.put("modules/db", &traced("db", ""));
    set_source(&platform, json!({"domain": "\"one.example\""})).await;
    platform.env.publish(&plain("shop", "1.0.0", NEEDS_DB));
    platform.env.install("shop", "shop", json!({})).await;
    let operator = platform.operator(&[]).await;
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
    platform.ready("global").await;
    platform.env.shows("shop", "domain", json!("one.example")).await;

    set_source(&platform, json!({"domain": "7"})).await;
    let refusal = platform.has("global", "Stalled", "True/HookFailed").await;
    assert!(refusal.contains("domain"), "{refusal}");
    platform.shows("db", "domain", json!("one.example")).await;
    set_source(&platform, json!({"domain": "\"two.example\""})).await;
    platform.shows("db", "domain", json!("two.example")).await;
    platform.env.shows("shop", "domain", json!("two.example")).await;

    // A replica that does not lead knows the modules, too.
    let standby = platform.operator(&[]).await;
    let knows = || standby.shared.fleet.platform_for(&platform.env.id("new")).modules.contains_key("db");
    eventually("the standby to know db", async || knows().then_some(()).ok_or_else(String::new)).await;
    platform.configure("db", json!({"enabled": false})).await;
    platform.env.suspended("shop").await;
}

#[tokio::test]
async fn a_missing_module_stays_until_it_is_disabled_and_the_rest_is_left_alone() {
    let platform = TestPlatform::new().await;
    platform.put("global-hooks", &global(&[("count", "onStartup: 1")]));
    platform.configure("global", json!({"settings": {"most": 9}})).await;
    for name in ["db", "old", "unwanted"] {
        platform.put(&format!("modules/{name}"), &traced(name, ""));
    }
    platform.env.publish(&plain("shop", "1.0.0", NEEDS_DB));
    platform.env.install("shop", "shop", json!({})).await;
    let first = platform.operator(&[]).await;
    converged(&first).await;
    platform.env.ready("shop").await;
    let before = platform.env.config_map("shop-config").await;
    platform.shows("old", "runs", json!("1")).await;
    first.stop().await;

    std::fs::remove_dir_all(platform.env.path("platform/modules/old")).unwrap();
    platform.configure("unwanted", json!({"enabled": false})).await;
    platform.configure("db", json!({"settings": {"fails": true}})).await;
    let second = platform.operator(&[]).await;
    platform.has("old", "Ready", "False/ModuleRemoved").await;
    platform.has("db", "Stalled", "True/HookInitializationFailed").await;
    platform.configure("db", json!({"enabled": true})).await;
    converged(&second).await;
    platform.shows("old", "word", json!("hello")).await;
    platform.configure("old", json!({"enabled": false})).await;
    platform.wait_for_object(crd::gvk("Module"), "", "old", Value::is_null).await;
    platform.shows("old", "word", Value::Null).await;
    assert_eq!(platform.env.cluster.module_releases(&platform.namespace()).await.unwrap(), ["db", "global"]);
    assert_eq!(runs(&second, &["unwanted"]), ["unwanted beforeDeleteHelm", "unwanted afterDeleteHelm"]);
    // What global hooks have set is kept, and no application has lost its requirement for a moment.
    platform.shows("db", "runs", json!("2")).await;
    platform.env.change("shop", json!({"settings": {"word": "again"}})).await;
    platform.env.shows("shop", "word", json!("again")).await;
    assert_eq!(platform.env.config_map("shop-config").await["metadata"]["uid"], before["metadata"]["uid"]);
}

#[tokio::test]
async fn a_disabled_module_goes_after_its_dependants_and_starts_anew() {
    let platform = TestPlatform::new().await;
    platform.put("modules/db", &traced("db", ""));
    platform.put("modules/api", &traced("api", "requirements: {modules: {db: '>= 1'}}"));
    let operator = platform.operator(&[]).await;
    converged(&operator).await;
    platform.configure("db", json!({"enabled": false})).await;
    assert_eq!(platform.disabled("db").await, "its ModuleConfig disables it");
    assert_eq!(platform.disabled("api").await, "module db: required >= 1, found not enabled");
    platform.shows("api", "word", Value::Null).await;
    platform.send("DELETE", "moduleconfigs/db", &json!({})).await.unwrap();
    platform.ready("api").await;
    let up = ["db onStartup", "db beforeHelm", "db afterHelm", "api onStartup", "api beforeHelm", "api afterHelm"];
    let down = ["api beforeDeleteHelm", "api afterDeleteHelm", "db beforeDeleteHelm", "db afterDeleteHelm"];
    assert_eq!(runs(&operator, &["db", "api"]), [&up[..], &down, &up].concat());

    // A delete hook that fails keeps the release, until its settings are mended or somebody does without it.
    let get_stuck = async || {
        platform.configure("api", json!({"settings": {"fails": true}})).await;
        platform.has("api", "Stalled", "True/HookFailed").await;
        platform.configure("api", json!({"enabled": false, "settings": {"fails": true}})).await;
        platform.has("api", "Stalled", "True/DisablingFailed").await;
        platform.shows("api", "word", json!("hello")).await;
    };
    get_stuck().await;
    platform.configure("api", json!({"enabled": true})).await;
    platform.ready("api").await;
    get_stuck().await;
    let api = ApplicationId::module(&platform.namespace(), "api").unwrap();
    platform.env.cluster.annotate_application(&api, SKIP_DELETE_HOOKS, Some("true")).await.unwrap();
    platform.disabled("api").await;
}

#[tokio::test]
async fn weights_come_from_the_manifest_the_folder_or_the_defaults() {
    let platform = TestPlatform::new().await;
    platform.put("modules/001-said", &module("said", "critical: true\nweight: 7"));
    platform.put("modules/002-silent", &module("silent", "weight: 0"));
    let bare = PackageSource::new().with("values.yaml", "{}").with("templates/NOTES.txt", "nothing");
    platform.put("modules/040-node-manager", &bare);
    platform.put("modules/bare", &bare);
    let _operator = platform.operator(&[]).await;
    for (name, weight, critical) in
        [("said", 7, true), ("silent", 900, false), ("node-manager", 40, false), ("bare", 100, false)]
    {
        let spec = &platform.wait_for_object(crd::gvk("Module"), "", name, Value::is_object).await["spec"];
        assert_eq!((&spec["weight"], &spec["critical"]), (&json!(weight), &json!(critical)), "{name}");
    }
}

#[tokio::test]
async fn a_module_config_reaches_its_module_only_and_a_bad_one_changes_nothing() {
    let platform = TestPlatform::new().await;
    platform.put("global-hooks", &global(&[("count", "afterAll: 1")]));
    platform.put("modules/cni", &traced("cni", "critical: true"));
    platform.put("modules/api", &traced("api", "requirements: {modules: {cni: '>= 1'}}"));
    let operator = platform.operator(&[]).await;
    converged(&operator).await;
    let others = runs(&operator, &["global", "api"]);
    platform.configure("cni", json!({"version": 1, "settings": {"word": "new"}})).await;
    platform
        .wait_for_object(crd::gvk("Module"), "", "cni", |it| it["status"]["lastAppliedConfiguration"]["word"] == "new")
        .await;
    converged(&operator).await;
    assert_eq!(runs(&operator, &["global", "api"]), others);

    for (name, spec, says) in [
        ("cnii", json!({"enabled": true}), "did you mean 'cni'?"),
        ("cni", json!({"version": 5, "settings": {"word": "future"}}), "5"),
        ("cni", json!({"settings": {"wrod": "typo"}}), "wrod"),
    ] {
        platform.configure(name, spec).await;
        let refused = |it: &Value| {
            condition(it, "Accepted").starts_with("False/") && it["status"]["message"].to_string().contains(says)
        };
        platform.wait_for_object(crd::gvk("ModuleConfig"), "", name, refused).await;
    }
    // The settings stay across a restart and further converges, of which afterAll asks for one for each count.
    operator.stop().await;
    let operator = platform.operator(&[]).await;
    platform.configure("global", json!({"settings": {"most": 2}})).await;
    platform.shows("cni", "runs", json!("2")).await;
    platform.shows("cni", "word", json!("new")).await;

    converged(&operator).await;
    platform.configure("api", json!({"maintenance": "NoResourceReconciliation"})).await;
    platform.has("api", "Managed", "False/NoResourceReconciliation").await;
}

#[tokio::test]
async fn a_module_is_stalled_while_maintenance_mode_withholds_its_change() {
    let platform = TestPlatform::new().await;
    let spec = |word: &str| json!({"maintenance": "NoResourceReconciliation", "settings": {"word": word}});
    platform.put("modules/api", &module("api", ""));
    let operator = platform.operator(&[]).await;
    platform.ready("api").await;

    platform.configure("api", spec("first")).await;
    let message = platform.has("api", "Stalled", "True/InMaintenance").await;
    assert_eq!(message, "a change waits, because the module is in maintenance");
    platform.shows("api", "word", json!("hello")).await;

    // A revert ends the wait, and the objects get the label.
    platform.configure("api", spec("hello")).await;
    platform.has("api", "Managed", "False/NoResourceReconciliation").await;
    platform.ready("api").await;

    operator.stop().await;
    platform.configure("api", spec("second")).await;
    let _operator = platform.operator(&[]).await;
    platform.has("api", "Stalled", "True/InMaintenance").await;
    platform.shows("api", "word", json!("hello")).await;

    platform.configure("api", json!({"settings": {"word": "second"}})).await;
    platform.shows("api", "word", json!("second")).await;
    platform.ready("api").await;

    // Nothing waits in a disabled module, and nothing is withheld from its next installation.
    platform.configure("api", spec("third")).await;
    platform.has("api", "Stalled", "True/InMaintenance").await;
    let mut disabled = spec("third");
    disabled["enabled"] = json!(false);
    platform.configure("api", disabled).await;
    platform.shows("api", "word", Value::Null).await;
    platform.disabled("api").await;
    platform.wait_for_object(crd::gvk("Module"), "", "api", |it| !condition(it, "Stalled").starts_with("True")).await;

    platform.configure("api", spec("third")).await;
    platform.shows("api", "word", json!("third")).await;
    platform.ready("api").await;
}

#[tokio::test]
async fn a_module_is_enabled_by_config_global_value_requirement_or_bundle_unless_its_component_objects() {
    let platform = TestPlatform::new().await;
    platform.put("global-hooks", &global(&[("copy", &source(&platform))]));
    let unbundled = |name: &str| module(name, "").with("module.yaml", &format!("name: {name}\nversion: 1.0.0"));
    platform.put("modules/db", &unbundled("db"));
    platform.put("modules/log-shipper", &unbundled("log-shipper"));
    platform.put("modules/gated", &with_guest(module("gated", "requirements: {modules: {db: '>= 1'}}"), "gated", &[]));
    let _operator = platform.operator(&[]).await;
    platform.ready("gated").await;
    platform.ready("db").await;
    assert!(platform.disabled("log-shipper").await.contains("not in the bundle"));
    set_source(&platform, json!({"logShipperEnabled": "true"})).await;
    platform.ready("log-shipper").await;

    // A component that cannot tell removes nothing, and holds up nobody.
    platform.configure("gated", json!({"settings": {"word": "error"}})).await;
    platform.has("gated", "Stalled", "True/EnabledCheckFailed").await;
    platform.configure("log-shipper", json!({"enabled": false})).await;
    platform.disabled("log-shipper").await;
    platform.shows("gated", "word", json!("hello")).await;
    platform.configure("gated", json!({"enabled": true, "settings": {"word": "never"}})).await;
    assert_eq!(platform.disabled("gated").await, r#"hooks/gated.wasm: not after ["db"]"#);
    platform.configure("gated", json!({"enabled": true, "settings": {"word": "yes"}})).await;
    platform.shows("gated", "word", json!("yes")).await;
}

#[tokio::test]
async fn a_module_without_its_grant_says_so_in_conditions_events_and_metrics() {
    let platform = TestPlatform::new().await;
    platform.grant(&json!([{"packages": ["*"], "asRequested": true}]));
    platform.put(
        "modules/cni",
        &with_guest(module("cni", &format!("critical: true\n{WATCHES}")), "tracer", &[("copy", &source(&platform))]),
    );
    platform.put("modules/api", &module("api", ""));
    platform.env.publish(&plain("shop", "1.0.0", ""));
    platform.env.install("shop", "shop", json!({})).await;
    let operator = platform.operator(&[]).await;
    assert!(platform.has("cni", "Stalled", "True/NotGranted").await.contains("NotGranted"));
    platform.env.ready("shop").await;
    platform
        .wait_for_object(crd::gvk("Module"), "", "api", |it| {
            it["status"]["summary"]["message"] == "blocked by module/cni"
        })
        .await;
    let metrics = operator.shared.services.metrics.host_text().unwrap();
    for line in [
        r#"barbless_queue_length{queue="main"} 2"#,
        "barbless_marketplace_paused 0",
        r#"application="cni",type="Stalled""#,
    ] {
        assert!(metrics.contains(line), "{line} in {metrics}");
    }

    platform.grant(&json!([{"modules": ["cni"], "asRequested": true}]));
    platform.ready("api").await;
    // Its Module comes back, and the release stays.
    platform.send("DELETE", "modules/cni", &json!({})).await.unwrap();
    platform.ready("cni").await;
    let uid =
        platform.wait_for_object(crd::gvk("Module"), "", "cni", Value::is_object).await["metadata"]["uid"].clone();
    eventually("the Event", async || {
        let events = platform.env.cluster.list(&Gvk::parse("v1", "Event").unwrap(), Some("default"), "").await.unwrap();
        let found = events.iter().any(|it| it["involvedObject"]["uid"] == uid && it["reason"] == "Reconciled");
        found.then_some(()).ok_or_else(String::new)
    })
    .await;
}

#[tokio::test]
async fn no_application_is_installed_among_the_modules() {
    let platform = TestPlatform::new().await;
    platform.put("modules/db", &module("db", ""));
    platform.env.publish(&plain("shop", "1.0.0", ""));
    let id = ApplicationId::new(&platform.namespace(), "shop").unwrap();
    platform.env.cluster.create_application(&id, "shop", "1.0.0", &json!({})).await.unwrap();
    let _operator = platform.operator(&[&format!("--watch-namespace={}", id.namespace())]).await;
    platform
        .wait_for_object(crd::gvk("Application"), id.namespace(), "shop", |it| {
            condition(it, "Stalled") == "True/NamespaceOfModules"
        })
        .await;
    platform.env.cluster.delete_application(&id).await.unwrap();
}
