//! Hooks with `forEach`.

use barbless_package::request::SKIP_DELETE_HOOKS;
use futures::StreamExt as _;

use super::*;
use crate::charts::standalone::run;
use crate::charts::unrequested::MIGRATION;
use crate::support::Polling;

const PERMISSIONS: &str =
    "permissions: [{apiGroups: [''], kinds: [ConfigMap, Service], verbs: [watch, apply, patch, create]}]";

/// Gives each order a Service, and an entry in the ConfigMap `index`.
const SERVE: &str = r#"
const services = { name: "services", apiVersion: "v1", kind: "Service", owned: true };
hook("serve", { kubernetes: [{ ...orders, forEach: true, finalizer: "example.com/index" }, services] }, (ctx) => {
  const { metadata: { name, uid, deletionTimestamp }, data } = ctx.object();
  const note = (key, text) => ctx.patches.mergePatch(configMap("index"), { data: { [key]: text } });
  if (deletionTimestamp && data.cleanup === "fail") throw new Error("the cleanup fails");
  if (deletionTimestamp) return note(name, ctx.isApplicationDeleting() ? "removed at the end" : "removed");
  const failure = ctx.lastFailure();
  if (failure) note(`${name}.failure`, `${failure.reason} of ${failure.operation?.split(" ", 2)}`);
  const ownerReferences = [{ apiVersion: "v1", kind: "ConfigMap", name, uid }];
  const spec = { ports: [{ port: Number(data.port) }], selector: { word: ctx.settings.word ?? "none" } };
  ctx.patches.apply({ apiVersion: "v1", kind: "Service", metadata: { name, ownerReferences }, spec }, { force: true });
  note(name, `${ctx.snapshot("orders").length} ${ctx.snapshot("services").map((it) => it.metadata.name)}`);
});"#;

async fn installed(script: &str) -> (OperatorEnv, TestOperator) {
    let env = OperatorEnv::new().await;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "index"}})).await.unwrap();
    publish(&env, script);
    let operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    (env, operator)
}

fn publish(env: &OperatorEnv, script: &str) {
    let script = format!("{PRELUDE}{script}");
    chart(&env.path("packages"), "web", &[("package.yaml", PERMISSIONS), ("hooks/main.js", &script)]);
}

async fn has(env: &OperatorEnv, kind: &str, name: &str, pointer: &str, expected: Value) {
    eventually(&format!("{pointer} of {name} to be {expected}"), async || {
        let object = env.object("v1", kind, name).await;
        (*object.pointer(pointer).unwrap_or(&Value::Null) == expected).then_some(()).ok_or_else(|| object.to_string())
    })
    .await;
}

async fn is_noted(env: &OperatorEnv, key: &str, text: &str) {
    has(env, "ConfigMap", "index", &format!("/data/{key}"), text.into()).await;
}

async fn edit(env: &OperatorEnv, path: &str, patch: Value) {
    env.send("PATCH", "api/v1", path, &patch).await.unwrap();
}

async fn delete(env: &OperatorEnv, path: &str) {
    env.send("DELETE", "api/v1", path, &json!({})).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rejected_object_learns_why_and_stops_neither_others_nor_the_release() {
    let (env, operator) = installed(SERVE).await;
    let _server = env.serve(env.api.router()).await;
    order(&env, "bad", json!({"port": "70000"})).await;
    is_noted(&env, "bad.failure", "Invalid of apply,Service").await;
    order(&env, "good", json!({"port": "80"})).await;
    is_noted(&env, "good", "1 good").await;

    operator.stop().await;
    let _operator = env.operator(&[]).await;
    env.change("web", json!({"settings": {"word": "new"}})).await;
    has(&env, "Service", "good", "/spec/selector/word", json!("new")).await;
    let names_it =
        |it: &Value| it["status"].to_string().contains("1 object: ") && condition(it, "Ready") == "True/Ready";
    env.wait_for_application("web", "naming the object", names_it).await;
    let why = run(&env, "why web", 0).await;
    assert!(why.contains("/bad (") && why.contains("70000") && !why.contains("/good"), "{why}");

    edit(&env, "configmaps/bad", json!({"data": {"port": "81"}})).await;
    is_noted(&env, "bad", "1 bad").await;
    env.wait_for_application("web", "without failures", |it| !condition(it, "ObjectsFailing").starts_with("True"))
        .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_owned_object_is_forced_back_and_created_again() {
    let (env, _operator) = installed(SERVE).await;
    order(&env, "a", json!({"port": "80"})).await;
    is_noted(&env, "a", "1 a").await;
    edit(&env, "services/a", json!({"spec": {"selector": {"word": "edited"}}})).await;
    has(&env, "Service", "a", "/spec/selector/word", json!("none")).await;
    delete(&env, "services/a").await;
    has(&env, "Service", "a", "/spec/selector/word", json!("none")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_finalizer_waits_for_the_cleanup_and_leaves_other_finalizers() {
    let (env, operator) = installed(SERVE).await;
    order(&env, "a", json!({"port": "80", "cleanup": "fail"})).await;
    is_noted(&env, "a", "1 a").await;
    edit(&env, "configmaps/a", json!({"metadata": {"finalizers": ["example.com/index", "example.com/other"]}})).await;
    operator.stop().await;
    delete(&env, "configmaps/a").await;

    let _operator = env.operator(&[]).await;
    env.wait_for_application("web", "failing", |it| it["status"].to_string().contains("the cleanup fails")).await;
    assert_eq!(env.config_map("a").await["metadata"]["finalizers"][0], "example.com/index");
    edit(&env, "configmaps/a", json!({"data": {"cleanup": null}})).await;
    has(&env, "ConfigMap", "a", "/metadata/finalizers", json!(["example.com/other"])).await;
    is_noted(&env, "a", "removed").await;
    edit(&env, "configmaps/a", json!({"metadata": {"finalizers": null}})).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_and_a_removed_label_take_the_finalizer_without_a_cleanup() {
    let (env, _operator) = installed(SERVE).await;
    for name in ["stays", "leaves", "deleted"] {
        order(&env, name, json!({"port": "80"})).await;
        is_noted(&env, name, &format!("1 {name}")).await;
    }
    edit(&env, "configmaps/leaves", json!({"metadata": {"labels": null}})).await;
    has(&env, "ConfigMap", "leaves", "/metadata/finalizers", Value::Null).await;

    env.change("web", json!({"paused": true})).await;
    env.wait_for_application("web", "paused", |it| it["status"]["summary"]["state"] == "Paused").await;
    delete(&env, "configmaps/deleted").await;
    env.send("DELETE", "apis/deckhouse.io/v1alpha1", "applications/web", &json!({})).await.unwrap();
    env.change("web", json!({"paused": null})).await;
    env.wait_for_application("web", "gone", Value::is_null).await;

    let index = env.config_map("index").await["data"].take();
    assert_eq!(index, json!({"stays": "1 stays", "leaves": "1 leaves", "deleted": "removed at the end"}));
    let stays = env.config_map("stays").await;
    assert!(stays.is_object() && stays["metadata"]["finalizers"].is_null(), "{stays}");
    assert_eq!(env.config_map("deleted").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_finalizer_goes_with_its_declaration_also_from_an_adopted_object_and_without_the_permission() {
    let env = OperatorEnv::new().await;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "index"}})).await.unwrap();
    let script = format!("{PRELUDE}{SERVE}");
    let metadata = |version| format!("{{apiVersion: v2, name: web, version: {version}}}");
    let files = [("package.yaml", PERMISSIONS), ("hooks/main.js", &script), ("Chart.yaml", &metadata("1.0.0"))];
    chart(&env.path("packages/web"), "1.0.0", &files);
    chart(&env.path("packages/web"), "2.0.0", &[("Chart.yaml", &metadata("2.0.0"))]);
    let operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    for name in ["unselected", "adopted", "deleted"] {
        order(&env, name, json!({"port": "80"})).await;
        is_noted(&env, name, &format!("1 {name}")).await;
    }
    let recorded = json!([{"name": "example.com/index", "apiVersion": "v1", "kind": "ConfigMap"}]);
    env.wait_for_application("web", "its record", |it| it["status"]["controllerFinalizers"] == recorded).await;

    operator.stop().await;
    edit(&env, "configmaps/unselected", json!({"metadata": {"labels": null}})).await;
    let operator = env.operator(&[]).await;
    has(&env, "ConfigMap", "unselected", "/metadata/finalizers", Value::Null).await;
    assert_eq!(env.config_map("adopted").await["metadata"]["finalizers"], json!(["example.com/index"]));

    operator.stop().await;
    let marks = json!({"meta.helm.sh/release-name": "blog", "meta.helm.sh/release-namespace": env.api.namespace()});
    edit(&env, "configmaps/adopted", json!({"metadata": {"annotations": marks}})).await;
    delete(&env, "configmaps/deleted").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    let _operator = env.operator(&[]).await;
    has(&env, "ConfigMap", "adopted", "/metadata/finalizers", Value::Null).await;
    has(&env, "ConfigMap", "deleted", "", Value::Null).await;
    warning(&env, "CleanupSkipped", "deleted").await;
    env.wait_for_application("web", "without a record", |it| it["status"]["controllerFinalizers"].is_null()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_waits_for_each_controller_that_declares_its_finalizer() {
    let script = r#"for (const part of ["dns", "database"]) {
      hook(part, { kubernetes: [{ ...orders, forEach: true, finalizer: "example.com/cleanup" }] }, (ctx) => {
        const { metadata: { deletionTimestamp }, data } = ctx.object();
        if (deletionTimestamp && data.busy === part) throw new Error("it is busy");
        ctx.patches.mergePatch(configMap("index"), { data: { [part]: deletionTimestamp ? "removed" : "made" } });
      });
    }"#;
    let (env, _operator) = installed(script).await;
    order(&env, "a", json!({"busy": "database"})).await;
    for part in ["dns", "database"] {
        is_noted(&env, part, "made").await;
    }
    delete(&env, "configmaps/a").await;
    eventually("one share to be left", async || {
        let object = env.send("GET", "api/v1", "configmaps/a", &json!({})).await.unwrap();
        let managers = object["metadata"]["managedFields"].to_string();
        (managers.matches("/finalizer:").count() == 1).then_some(()).ok_or(managers)
    })
    .await;
    assert_eq!(env.config_map("index").await["data"], json!({"dns": "removed", "database": "made"}));
    edit(&env, "configmaps/a", json!({"data": {"busy": "nobody"}})).await;
    has(&env, "ConfigMap", "a", "", Value::Null).await;
    is_noted(&env, "database", "removed").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn one_object_is_repeated_after_its_delay_while_another_waits_for_an_hour() {
    let script = r#"hook("count", { kubernetes: [{ ...orders, forEach: true }] }, (ctx) => {
      const { metadata: { name }, data } = ctx.object();
      if (Date.now() < Number(data.until)) return ctx.notYet("it is too early", Number(data.delay));
      ctx.patches.mergePatch(configMap(name), { data: { state: "due" } });
    });"#;
    let (env, _operator) = installed(script).await;
    let until = (jiff::Timestamp::now().as_millisecond() + 2000).to_string();
    order(&env, "late", json!({"until": "9e15", "delay": "3600"})).await;
    order(&env, "soon", json!({"until": until, "delay": "1"})).await;
    becomes(&env, "soon", "due").await;
    assert!(env.config_map("late").await["data"]["state"].is_null());
    assert!(!condition(&env.ready("web").await, "ObjectsFailing").starts_with("True"));
}

#[tokio::test(flavor = "multi_thread")]
async fn every_write_with_a_stale_version_is_a_conflict() {
    let script = r#"hook("write", { kubernetes: [{ ...orders, forEach: true }] }, (ctx) => {
      const { metadata: { name }, data } = ctx.object();
      const failure = ctx.lastFailure();
      if (data.state) return;
      if (failure) return ctx.patches.mergePatch(configMap(name), { data: { state: failure.reason } });
      const stale = { metadata: { name: "index", resourceVersion: data.version }, data: { [name]: "written" } };
      if (data.method === "mergePatch") ctx.patches.mergePatch(configMap("index"), stale);
      else ctx.patches[data.method]({ apiVersion: "v1", kind: "ConfigMap", ...stale });
      ctx.patches.mergePatch(configMap(name), { data: { state: "written" } });
    });"#;
    let (env, _operator) = installed(script).await;
    let version = async || env.config_map("index").await["metadata"]["resourceVersion"].take();
    for method in ["mergePatch", "apply", "createOrUpdate"] {
        let (stale, current) = (format!("stale-{}", method.to_lowercase()), method.to_lowercase());
        let old = version().await;
        edit(&env, "configmaps/index", json!({"data": {"edit": method}})).await;
        order(&env, &stale, json!({"method": method, "version": old})).await;
        becomes(&env, &stale, "Conflict").await;
        assert!(env.config_map("index").await["data"][&stale].is_null(), "{method}");
        order(&env, &current, json!({"method": method, "version": version().await})).await;
        // After a lost response, the version is stale too.
        is_noted(&env, &current, "written").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn hooks_with_their_own_field_managers_keep_each_other_s_fields() {
    let script = r#"for (const name of ["first", "second"]) hook(name, { beforeHelm: 1 }, (ctx) => ctx.patches.apply(
      { apiVersion: "v1", kind: "ConfigMap", metadata: { name: "shared" }, data: { [name]: "set" } }, { fieldManager: name }));"#;
    let (env, _operator) = installed(script).await;
    assert_eq!(env.config_map("shared").await["data"], json!({"first": "set", "second": "set"}));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_object_that_triggers_itself_is_slowed_down_alone() {
    let script = r#"hook("count", { kubernetes: [{ ...orders, forEach: true }] }, (ctx) => {
      const { metadata: { name }, data } = ctx.object();
      ctx.patches.mergePatch(configMap(name), { data: data.count ? { count: `${Number(data.count) + 1}` } : { state: "done" } });
    });"#;
    let (env, _operator) = installed(script).await;
    order(&env, "loop", json!({"count": "1"})).await;
    let is_named = |it: &Value| condition(it, "Throttled").starts_with("True/");
    env.wait_for_application("web", "throttled", is_named).await;
    let count = async || env.config_map("loop").await["data"]["count"].as_str().unwrap().parse::<u32>().unwrap();
    let before = count().await;
    for name in ["a", "b", "c", "d", "e"] {
        order(&env, name, json!({"other": "yes"})).await;
        becomes(&env, name, "done").await;
    }
    assert!(count().await < before + 5);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "sweeps: has more objects than a run has operations"]
async fn more_than_a_thousand_objects_are_served_and_released() {
    let env = OperatorEnv::new().await;
    let script = r#"hook("mark", { kubernetes: [{ ...orders, forEach: true, finalizer: "example.com/mark" }] }, (ctx) =>
      ctx.patches.mergePatch(configMap(ctx.object().metadata.name), { metadata: { labels: { marked: "yes" } } }));"#;
    publish(&env, script);
    let create = async |number| order(&env, &format!("order-{number}"), json!({})).await;
    futures::stream::iter(0..1001).for_each_concurrent(8, create).await;
    let _operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    // All objects can get their finalizer before the first gets its label.
    all_thousand(&env, "the finalizers", |it| it["metadata"]["finalizers"].is_array()).await;
    all_thousand(&env, "the labels", |it| it["metadata"]["labels"]["marked"] == "yes").await;
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    all_thousand(&env, "the removal of the finalizers", |it| it["metadata"]["finalizers"].is_null()).await;
    env.wait_for_application("web", "gone", Value::is_null).await;
    let orders = env.list("ConfigMap", "marked").await;
    assert_eq!(orders.iter().filter(|it| it["metadata"]["finalizers"].is_null()).count(), 1001);
}

/// Waits for 1001 orders, a hundred at a time, so that the timeout limits a standstill and not the speed of the API server.
async fn all_thousand(env: &OperatorEnv, what: &str, holds: fn(&Value) -> bool) {
    let is_order = |it: &Value| it["metadata"]["name"].as_str().is_some_and(|name| name.starts_with("order-"));
    for count in (1..=1001).step_by(100) {
        Polling::every_millis(500)
            .eventually(what, async || {
                let found = env.list("ConfigMap", "").await.iter().filter(|it| is_order(it) && holds(it)).count();
                (found >= count).then_some(()).ok_or_else(|| found.to_string())
            })
            .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_shows_the_runs_for_objects_and_writes_nothing() {
    let script = format!("{PRELUDE}{SERVE}");
    let files = [("package.yaml", PERMISSIONS), ("hooks/main.js", &script)];
    let fixture = ReleaseFixture::start(Mode::Operator, &files).await;
    let env = &fixture.env;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "index"}})).await.unwrap();
    order(env, "bad", json!({"port": "70000"})).await;
    order(env, "good", json!({"port": "80"})).await;
    let plan = fixture.plan("", 3).await;
    for text in ["apply Service", "good: the finalizer is added", "bad: the run fails with Invalid"] {
        assert!(plan.contains(text), "{text}: {plan}");
    }
    assert!(env.config_map("good").await["metadata"]["finalizers"].is_null());
    assert_eq!(env.object("v1", "Service", "good").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_example_installs_its_crd_and_reports_each_site_in_its_status_and_events() {
    let env = OperatorEnv::new().await;
    env.api.alone().await;
    env.publish(&barbless_engine::bundle::read(&crate::support::built("examples/sites")).unwrap());
    let _operator = env.operator(&[]).await;
    env.cluster.create_application(&env.id("web"), "sites", "0.1.0", &json!({})).await.unwrap();
    env.ready("web").await;
    for (name, port, reason) in [("bad", 70000, "Invalid"), ("blog", 80, "Published")] {
        let spec = json!({"title": name, "port": port});
        let site = json!({"apiVersion": "example.com/v1", "kind": "Site", "metadata": {"name": name}, "spec": spec});
        env.send("POST", "apis/example.com/v1", "sites", &site).await.unwrap();
        eventually(reason, async || {
            let site = env.object("example.com/v1", "Site", name).await;
            (site["status"]["conditions"][0]["reason"] == reason).then_some(()).ok_or_else(|| site.to_string())
        })
        .await;
    }
    warning(&env, "Invalid", "70000").await;
    has(&env, "ConfigMap", "d8a-web-directory", "/data", json!({"blog": "blog"})).await;

    env.send("DELETE", "apis/example.com/v1", "sites/blog", &json!({})).await.unwrap();
    has(&env, "ConfigMap", "d8a-web-directory", "/data/blog", Value::Null).await;
    env.delete("web").await;
    let site = env.object("example.com/v1", "Site", "bad").await;
    assert!(site.is_object() && site["metadata"]["finalizers"].is_null(), "{site}");
}

const RENDERED_ORDER: (&str, &str) = (
    "templates/order.yaml",
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: own, labels: {order: 'yes'}}, data: {port: '80'}}",
);

/// Its cleanup fails, so the uninstall waits for an order of the release.
async fn uninstalling() -> (OperatorEnv, TestOperator) {
    let env = OperatorEnv::new().await;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "index"}})).await.unwrap();
    let script = format!("{PRELUDE}{SERVE}");
    chart(&env.path("packages"), "web", &[("package.yaml", PERMISSIONS), ("hooks/main.js", &script), RENDERED_ORDER]);
    let operator = env.operator(&[]).await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    is_noted(&env, "own", "1 own").await;
    edit(&env, "configmaps/own", json!({"data": {"cleanup": "fail"}})).await;
    env.send("DELETE", "apis/deckhouse.io/v1alpha1", "applications/web", &json!({})).await.unwrap();
    env.wait_for_application("web", "failing", |it| it["status"].to_string().contains("the cleanup fails")).await;
    (env, operator)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_operator_cleans_up_for_an_uninstall_that_has_begun() {
    let (env, operator) = uninstalling().await;
    operator.stop().await;
    edit(&env, "configmaps/own", json!({"data": {"cleanup": null}})).await;
    let _operator = env.operator(&[]).await;
    env.wait_for_application("web", "gone", Value::is_null).await;
    is_noted(&env, "own", "removed at the end").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn to_skip_the_delete_hooks_ends_an_uninstall_whose_cleanup_fails() {
    let (env, _operator) = uninstalling().await;
    env.cluster.annotate_application(&env.id("web"), SKIP_DELETE_HOOKS, Some("true")).await.unwrap();
    env.wait_for_application("web", "gone", Value::is_null).await;
    assert_eq!(env.config_map("own").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn new_settings_reach_the_objects_only_after_the_migration() {
    let script = format!("{PRELUDE}{SERVE}");
    let files = [("package.yaml", PERMISSIONS), ("hooks/main.js", &script), RENDERED_ORDER, MIGRATION];
    let fixture = ReleaseFixture::start(Mode::Operator, &files).await;
    let env = &fixture.env;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "index"}})).await.unwrap();
    fixture.upgrade("--wait", 0).await;
    is_noted(env, "own", "1 own").await;

    fixture.upgrade("--set word=new --set migration=fail --wait", 1).await;
    assert_eq!(env.object("v1", "Service", "own").await["spec"]["selector"]["word"], "none");
    let is_held = |it: &Value| condition(it, "ControllersHeld") == "True/ControllersHeld";
    env.wait_for_application("web", "held controllers", is_held).await;
    fixture.upgrade("--set word=new --set migration=succeed --wait", 0).await;
    has(env, "Service", "own", "/spec/selector/word", json!("new")).await;
    env.wait_for_application("web", "no held controllers", |it| !is_held(it)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn dev_passes_the_example_and_fails_for_an_object_that_fails() {
    let env = OperatorEnv::new().await;
    let example = crate::support::built("examples/sites");
    let shown = run(&env, &format!("dev {} --once", example.display()), 0).await;
    assert!(shown.contains("Service default/site-blog (belongs to"), "{shown}");

    let script = format!("{PRELUDE}{SERVE}");
    chart(&env.path(""), "web", &[("package.yaml", PERMISSIONS), ("hooks/main.js", &script), RENDERED_ORDER]);
    let shown = run(&env, "dev web --once", 1).await;
    assert!(shown.contains("error[ObjectsFailing]") && shown.contains("default/own (NotFound"), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_does_not_pass_on_the_settings_of_a_failed_upgrade() {
    let script = format!("{PRELUDE}{SERVE}");
    let files = [("package.yaml", PERMISSIONS), ("hooks/main.js", &script), RENDERED_ORDER, MIGRATION];
    let fixture = ReleaseFixture::start(Mode::Operator, &files).await;
    let env = &fixture.env;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "index"}})).await.unwrap();
    order(env, "stays", json!({"port": "80"})).await;
    fixture.upgrade("--wait", 0).await;
    for name in ["own", "stays"] {
        is_noted(env, name, &format!("1 {name}")).await;
    }
    fixture.upgrade("--set word=new --set migration=fail --wait", 1).await;
    env.delete("web").await;
    is_noted(env, "own", "removed at the end").await;
    assert_eq!(env.object("v1", "Service", "stays").await["spec"]["selector"]["word"], "none");
}
