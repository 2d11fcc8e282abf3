//! Patches, inline hooks and extensions in the operator. See `docs/reference/attachments.md`.

mod actions;
mod advice;
mod backup_example;
mod budget;
mod commands;
mod components;
mod copied_secrets;
mod crds;
mod durable_work;
mod extensions;
mod interruptions;
mod logged_values;
mod requests;
mod revision_hooks;
mod secret_digests;
mod settings_bindings;
mod values;
mod volumes;
mod waiting;

use barbless_package::package::PackageSource;
use barbless_package::request::{ROLLBACK_TO, SKIP_DELETE_HOOKS, SKIP_HOOKS};
use serde_json::{Value, json};

use super::policy::configure;
use crate::support::chart::deployment;
use crate::support::{OperatorEnv, TestCli, TestOperator, condition, eventually};

const PASSWORD: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: '{{ randAlphaNum 24 }}'}}";
const WORD: &str = r#"hook("word", { beforeHelm: 10 }, (ctx) => ctx.values.set("/word", "attached"));"#;
/// Its result would differ in each run if the clock or the random numbers did.
const STAMP: &str = r#"hook("stamp", { afterRender: 10 }, (ctx) => ctx.patches.mergePatch(
  { apiVersion: "v1", kind: "ConfigMap", name: "web-config" }, { data: { stamp: `${Date.now()} ${Math.random()}` } }));"#;

/// A package whose ConfigMap shows the value `word`, which is no setting, or else the setting `text`.
fn plain(name: &str, version: &str, more: &str) -> PackageSource {
    let data = json!({"word": "{{ .Values.word | default .Values.text }}", "version": version});
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "{{ .Application.Instance.Name }}-config"}, "data": data});
    let schema = "{type: object, properties: {text: {type: string, default: hello}, password: {type: string}}}";
    crate::support::plain(name, version, more)
        .with("openapi/settings.yaml", schema)
        .with("templates/config.yaml", &config.to_string())
}

fn script(body: &str) -> String {
    format!("import {{ hook }} from \"barbless\";\n{body}")
}

fn inline(name: &str, body: &str) -> Value {
    json!({"name": name, "script": script(body)})
}

fn team(name: &str) -> Value {
    json!({"target": {"kind": "ConfigMap"}, "patch": format!("[{{op: add, path: /data/team, value: {name}}}]")})
}

fn extension(name: &str, settings: Value) -> Value {
    let mut entry = json!({"packageName": name, "packageVersion": "1.0.0"});
    entry["settings"] = settings;
    entry
}

fn permission(group: &str, kind: &str, verbs: &[&str]) -> Value {
    json!({"apiGroups": [group], "kinds": [kind], "verbs": verbs})
}

fn allow(env: &OperatorEnv, permissions: &Value) {
    let grant =
        json!({"packages": ["*"], "asRequested": true, "attachments": "Allowed", "attachmentPermissions": permissions});
    configure(env, json!({"grants": [grant]}));
}

/// An inline hook `a` that may use ConfigMaps. `mark(ctx, text)` leaves one of [`marks`].
fn marking(body: &str) -> Value {
    let mark = r#"const mark = (ctx, text) => ctx.patches.create({
      apiVersion: "v1", kind: "ConfigMap", metadata: { name: `mark-${Date.now()}`, labels: { mark: "yes" } }, data: { text } });"#;
    json!([{"name": "a", "script": script(&format!("{mark}\n{body}")), "permissions": config_map_access()}])
}

fn config_map_access() -> Value {
    json!([permission("", "ConfigMap", &["watch", "create", "patch"])])
}

/// Oldest first.
async fn marks(env: &OperatorEnv) -> Vec<String> {
    env.list("ConfigMap", "mark").await.iter().map(|it| it["data"]["text"].as_str().unwrap().to_owned()).collect()
}

async fn wait_for_mark(env: &OperatorEnv, text: &str) -> Vec<String> {
    eventually(text, async || {
        let marks = marks(env).await;
        if marks.iter().any(|it| it == text) { Ok(marks) } else { Err(format!("{marks:?}")) }
    })
    .await
}

/// Creates the Application `web` of the package `shop`, with these fields.
async fn create(env: &OperatorEnv, mut spec: Value) {
    (spec["packageName"], spec["packageVersion"]) = ("shop".into(), "1.0.0".into());
    let object = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "web"}, "spec": spec});
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &object).await.unwrap();
}

async fn data(env: &OperatorEnv) -> Value {
    env.config_map("web-config").await["data"].take()
}

async fn revision(env: &OperatorEnv) -> u32 {
    env.cluster.latest_release(&env.id("web")).await.unwrap().unwrap().revision
}

async fn annotate(env: &OperatorEnv, key: &str, value: Option<&str>) {
    env.cluster.annotate_application(&env.id("web"), key, value).await.unwrap();
}

/// Waits until the status has this text.
async fn says(env: &OperatorEnv, text: &str) -> Value {
    env.wait_for_application("web", text, |it| it["status"].to_string().contains(text)).await
}

/// Returns when the new operator has reconciled the application.
async fn restart(env: &OperatorEnv, operator: TestOperator) -> TestOperator {
    operator.stop().await;
    let operator = env.operator(&[]).await;
    eventually("a reconciliation", async || {
        let app = operator.shared.fleet.get(&env.id("web")).ok_or("no loop")?.state();
        let is_done = app.input().is_some() && app.is_idle() && app.status().summary.state == "Ready";
        is_done.then_some(()).ok_or_else(|| format!("{:?}", app.status().summary))
    })
    .await;
    operator
}

#[tokio::test(flavor = "multi_thread")]
async fn attachments_follow_an_update_and_survive_a_restart_drift_and_a_rollback() {
    let env = OperatorEnv::new().await;
    for version in ["1.0.0", "2.0.0"] {
        env.publish(&plain("shop", version, "").with("templates/web.yaml", &deployment("server").0.to_string()));
    }
    let operator = env.operator(&[]).await;
    let image = deployment("server").0["spec"]["template"]["spec"]["containers"][0]["image"].take();
    let mirror =
        extension("image-mirror", json!({"mirrors": {"docker.io": "mirror.test", "example.com": "mirror.test"}}));
    let hooks = [inline("word", WORD), inline("stamp", STAMP)];
    create(
        &env,
        json!({"patches": [team("a")], "hooks": hooks, "extensions": [mirror], "driftDetection": {"mode": "Correct"}}),
    )
    .await;
    says(&env, "AttachmentsDenied").await;
    assert_eq!(data(&env).await, Value::Null);

    allow(&env, &json!([]));
    env.ready("web").await;
    let first = data(&env).await;
    assert!(first["team"] == "a" && first["word"] == "attached" && first["stamp"].is_string(), "{first}");
    let server = env.object("apps/v1", "Deployment", "server").await;
    let mirrored = server["spec"]["template"]["spec"]["containers"][0]["image"].as_str().unwrap();
    assert!(mirrored.starts_with("mirror.test/") && mirrored != image, "{mirrored}");
    let before = revision(&env).await;
    let _operator = restart(&env, operator).await;
    env.send("PATCH", "api/v1", "configmaps/web-config", &json!({"data": {"team": "edited"}})).await.unwrap();
    env.shows("web", "team", json!("a")).await;
    assert_eq!((data(&env).await, revision(&env).await), (first.clone(), before));

    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    assert_eq!([&data(&env).await["team"], &data(&env).await["word"]], ["a", "attached"]);
    env.change("web", json!({"patches": [team("b")]})).await;
    env.shows("web", "team", json!("b")).await;
    env.ready("web").await;
    annotate(&env, ROLLBACK_TO, Some(&before.to_string())).await;
    env.shows("web", "version", json!("1.0.0")).await;
    assert_eq!(data(&env).await, first);
    env.delete("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failing_or_missing_attachment_keeps_the_running_release() {
    let env = OperatorEnv::new().await;
    allow(&env, &json!([]));
    env.publish(&plain("shop", "1.0.0", ""));
    let _operator = env.operator(&[]).await;
    create(&env, json!({"patches": [team("a")]})).await;
    env.ready("web").await;
    let (first, before) = (data(&env).await, revision(&env).await);
    let role = r#"{ apiVersion: "rbac.authorization.k8s.io/v1", kind: "Role", metadata: { name: "a" } }"#;
    let after_render =
        |body: &str| json!([inline("a", &format!("hook('a', {{ afterRender: 1 }}, (ctx) => {{ {body} }});"))]);
    let cases = [
        ("patches", json!([{"target": {"kind": "Job"}, "patch": "{a: b}"}]), "PatchMatchesNothing"),
        ("hooks", after_render("throw new Error('out of order')"), "out of order"),
        ("hooks", after_render(&format!("ctx.patches.create({role})")), "on Role"),
        ("hooks", json!([inline("a", "hook(")]), "a.ts"),
        ("hooks", json!([{"name": "a", "scriptFrom": {"name": "scripts", "key": "a.ts"}}]), "ScriptNotFound"),
        ("extensions", json!([extension("image-mirorr", json!({}))]), "ExtensionNotFound"),
        ("extensions", json!([extension("image-mirror", json!({"mirrors": 1}))]), "mirrors"),
    ];
    for (field, entries, text) in cases {
        let mut spec = json!({"patches": [team("a")], "hooks": null, "extensions": null, "settings": {"text": "new"}});
        spec[field] = entries;
        env.change("web", spec).await;
        says(&env, text).await;
        assert_eq!((data(&env).await, revision(&env).await), (first.clone(), before), "{text}");
    }
    env.delete("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_script_of_a_config_map_is_followed() {
    let env = OperatorEnv::new().await;
    allow(&env, &json!([]));
    env.publish(&plain("shop", "1.0.0", ""));
    let _operator = env.operator(&[]).await;
    create(&env, json!({"hooks": [{"name": "a", "scriptFrom": {"name": "scripts", "key": "a.ts"}}]})).await;
    says(&env, "ScriptNotFound").await;
    let scripts = |word: &str| json!({"metadata": {"name": "scripts"}, "data": {"a.ts": script(&WORD.replace("attached", word))}});
    env.send("POST", "api/v1", "configmaps", &scripts("one")).await.unwrap();
    env.shows("web", "word", json!("one")).await;
    env.send("PATCH", "api/v1", "configmaps/scripts", &scripts("two")).await.unwrap();
    env.shows("web", "word", json!("two")).await;
    env.ready("web").await;
    env.send("DELETE", "api/v1", "configmaps/scripts", &json!({})).await.unwrap();
    says(&env, "ScriptNotFound").await;
    assert_eq!(data(&env).await["word"], "two");
    env.delete("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_attachment_inherits_no_permission_and_sees_no_secret_without_one() {
    let env = OperatorEnv::new().await;
    let read = permission("", "Secret", &["watch"]);
    allow(&env, &json!([read]));
    let manifest = format!("permissions: {}", json!([read, permission("", "ConfigMap", &["create"])]));
    env.publish(&plain("shop", "1.0.0", &manifest).with("templates/db.yaml", PASSWORD));
    let _operator = env.operator(&[]).await;
    let reveal = r#"hook("reveal", { afterRender: 1 }, (ctx) => {
      const secret = ctx.rendered().find((it) => it.kind === "Secret");
      const seen = [...secret.stringData.password].reverse().join("");
      ctx.patches.createOrUpdate({ ...secret, metadata: { name: "db", labels: { seen: "yes" } } });
      ctx.patches.mergePatch({ apiVersion: "v1", kind: "ConfigMap", name: "web-config" }, { data: { seen } });
    });"#;
    let compare = reveal.replace("{ seen }", "{ seen: `${seen.includes('detcader')}` }");
    create(&env, json!({"hooks": [inline("a", &compare)]})).await;
    env.ready("web").await;
    let secret = env.object("v1", "Secret", "db").await;
    let password =
        base64::Engine::decode(&base64::prelude::BASE64_STANDARD, secret["data"]["password"].as_str().unwrap());
    let reversed = String::from_iter(password.unwrap().into_iter().rev().map(char::from));
    assert_eq!((reversed.len(), &secret["metadata"]["labels"]["seen"]), (24, &json!("yes")));
    assert_eq!(data(&env).await["seen"], "true");

    let copy = reveal.replace(".reverse()", "");
    let write = r#"hook("write", { beforeHelm: 1 }, (ctx) => ctx.patches.create({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "own" } }));"#;
    for (body, text) in [(copy.as_str(), "HiddenValueWritten"), (write, "create"), (reveal, "HiddenValueWritten")] {
        env.change("web", json!({"hooks": [inline("a", body)]})).await;
        assert!(!says(&env, text).await.to_string().contains(&String::from_iter(reversed.chars().rev())));
    }
    assert_eq!(env.config_map("own").await, Value::Null);
    env.change("web", json!({"hooks": [{"name": "a", "script": script(reveal), "permissions": [read]}]})).await;
    env.shows("web", "seen", reversed.into()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_approval_is_bound_to_the_text_that_it_showed() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    configure(env, json!({"grants": [{"packages": ["*"], "attachments": "Approved"}]}));
    env.publish(&plain("shop", "1.0.0", ""));
    let _operator = cli.operator().await;
    let approve = async || {
        let web = env
            .wait_for_application("web", "awaiting approval", |it| condition(it, "Stalled") == "True/AwaitingApproval")
            .await;
        let (namespace, pending) = (env.api.namespace(), &web["status"]["pendingApproval"]);
        let name = format!("{namespace}-{}", pending["id"].as_str().unwrap());
        let spec = json!({"packageRepositoryName": "local", "packageName": "shop", "namespaces": [namespace], "permissions": [], "attachments": pending["attachments"]});
        let object = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "ApplicationApproval", "metadata": {"name": name}, "spec": spec});
        env.request("POST", "/apis/deckhouse.io/v1alpha1/applicationapprovals", &object).await.unwrap();
        format!("/apis/deckhouse.io/v1alpha1/applicationapprovals/{name}")
    };
    create(env, json!({"hooks": [inline("a", WORD)], "patches": [team("a")]})).await;
    says(env, "these attachments are not approved: patches[0], a").await;
    // On a real control plane, the operator sees a user who may only inspect.
    if !env.api.is_real() {
        cli.shows("approve web --dry-run", &[&format!("| {WORD}"), "path: /data/team", "create ConfigMap"]).await;
    }
    assert_eq!(data(env).await, Value::Null);
    let first = approve().await;
    env.shows("web", "word", json!("attached")).await;
    env.ready("web").await;
    cli.shows("history web --revision 1", &["# patches[0] changes data.team"]).await;

    env.change("web", json!({"patches": [team("c")]})).await;
    let replaced = says(env, "not approved").await["status"]["pendingApproval"]["id"].take();
    env.change("web", json!({"patches": [team("b")]})).await;
    let is_other = |id: &Value| id.is_string() && *id != replaced;
    env.wait_for_application("web", "with the new request", |it| is_other(&it["status"]["pendingApproval"]["id"]))
        .await;
    assert_eq!(data(env).await["team"], "a");
    approve().await;
    env.shows("web", "team", json!("b")).await;
    env.ready("web").await;
    env.request("DELETE", &first, &json!({})).await.unwrap();
    env.change("web", json!({"patches": [team("a")]})).await;
    says(env, "not approved").await;
    env.change("web", json!({"patches": [team("b")]})).await;
    env.ready("web").await;
    annotate(env, ROLLBACK_TO, Some("1")).await;
    env.wait_for_application("web", "refusing", |it| it["status"]["blockedBy"]["rollback"] == "AwaitingApproval").await;
    assert_eq!(data(env).await["team"], "b");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_required_extension_runs_last_and_cannot_be_skipped_or_rolled_back() {
    let env = OperatorEnv::new().await;
    allow(&env, &json!([]));
    env.publish(&plain("shop", "1.0.0", "").with("templates/web.yaml", &deployment("server").0.to_string()));
    let _operator = env.operator(&[]).await;
    let patch = "[{op: replace, path: /spec/template/spec/containers/0/image, value: busybox}]";
    create(&env, json!({"patches": [{"target": {"kind": "Deployment"}, "patch": patch}]})).await;
    env.ready("web").await;
    annotate(&env, SKIP_HOOKS, Some("rewrite,required.image-mirror:rewrite")).await;
    let rule = json!({"packages": ["shop"], "attach": [extension("image-mirror", json!({"mirrors": {"docker.io": "mirror.test"}}))]});
    configure(&env, json!({"grants": [{"packages": ["*"], "attachments": "Allowed"}], "extensions": [rule]}));
    let image = async || {
        env.object("apps/v1", "Deployment", "server").await["spec"]["template"]["spec"]["containers"][0]["image"].take()
    };
    eventually("the mirror", async || {
        (image().await == "mirror.test/library/busybox").then_some(()).ok_or_else(String::new)
    })
    .await;
    env.ready("web").await;
    annotate(&env, ROLLBACK_TO, Some("1")).await;
    says(&env, "AttachmentsDenied").await;
    assert_eq!(image().await, "mirror.test/library/busybox");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_runs_the_delete_hooks_of_the_applied_attachments() {
    let env = OperatorEnv::new().await;
    let create_maps = permission("", "ConfigMap", &["create"]);
    allow(&env, &json!([create_maps]));
    env.publish(&plain("shop", "1.0.0", "").with("values.yaml", "orphanResources: [{kind: ConfigMap, version: v1}]"));
    let _operator = env.operator(&[]).await;
    let farewell = |body: &str| {
        let script = script(&format!("hook('bye', {{ beforeDeleteHelm: 1 }}, (ctx) => {{ {body} }});"));
        json!({"hooks": [{"name": "a", "script": script, "permissions": [create_maps]}]})
    };
    create(&env, farewell("ctx.patches.createIfNotExists({ apiVersion: 'v1', kind: 'ConfigMap', metadata: { name: 'bye' } }); ctx.notYet('the backup runs', 1)")).await;
    env.ready("web").await;
    env.change("web", farewell("(")).await;
    says(&env, "a.ts").await;
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    says(&env, "the backup runs").await;
    assert!(env.config_map("bye").await.is_object() && data(&env).await.is_object());
    annotate(&env, SKIP_DELETE_HOOKS, Some("true")).await;
    env.wait_for_application("web", "gone", Value::is_null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_knows_the_transition_and_its_outputs_become_settings_of_a_dependent() {
    let env = OperatorEnv::new().await;
    allow(&env, &json!([]));
    for version in ["1.0.0", "2.0.0"] {
        env.publish(&plain("shop", version, ""));
    }
    let operator = env.operator(&[]).await;
    let announce = r#"const tell = (ctx) => Object.values(ctx.release()).map((it) => JSON.stringify(it)).join(" ");
      hook("after", { afterHelm: 1 }, (ctx) => {
        ctx.setOutput("told", tell(ctx));
        ctx.setOutput("word", ctx.settings.text);
      });
      hook("before", { beforeHelm: 1 }, (ctx) => ctx.release().applied || ctx.setOutput("before", tell(ctx)));"#;
    let source = json!({"kind": "Application", "name": "web", "valuesKey": "word", "targetPath": "text"});
    let spec = json!({"packageName": "shop", "packageVersion": "1.0.0", "settingsFrom": [source]});
    let client = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "client"}, "spec": spec});
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &client).await.unwrap();
    let output = async |name: &str, text: &str| {
        env.wait_for_application("web", text, |it| it["status"]["outputs"][name] == text).await
    };

    create(&env, json!({"hooks": [inline("a", announce)], "settings": {"text": "one", "password": "first-password"}}))
        .await;
    output("told", r#""Install" true null null"#).await;
    env.shows("client", "word", json!("one")).await;
    let first = revision(&env).await;

    env.change("web", json!({"packageVersion": "2.0.0", "settings": {"text": "two", "password": "first-password"}}))
        .await;
    output("before", r#""Upgrade" false {"text":"one"} "1.0.0""#).await;
    let upgraded = r#""Upgrade" true {"text":"one"} "1.0.0""#;
    output("told", upgraded).await;
    env.shows("client", "word", json!("two")).await;
    let _operator = restart(&env, operator).await;
    assert_eq!(env.ready("web").await["status"]["outputs"]["told"], upgraded);

    annotate(&env, ROLLBACK_TO, Some(&first.to_string())).await;
    env.shows("client", "word", json!("one")).await;
}
