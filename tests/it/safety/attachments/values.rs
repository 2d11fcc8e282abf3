//! What becomes of the values that hooks set. See `docs/authoring/generated-values.md`.

use barbless_package::request::ROTATE_SECRETS;
use base64::prelude::*;

use super::*;
use crate::charts::standalone::run;

const SECRET: &str = "{apiVersion: v1, kind: Secret, metadata: {name: db}, \
                      stringData: {password: '{{ .Values.dbPassword | default (randAlphaNum 24) }}'}}";
/// Only the flag tells it that the password exists.
const GENERATE: &str = r#"hook("make", { beforeHelm: 10 }, (ctx) => {
  if (ctx.values.get("/made")) return;
  ctx.values.set("/dbPassword", crypto.randomUUID());
  ctx.values.set("/made", true);
});"#;
/// Its object and its value agree only if it generates them once. A second hook delays the release.
const TOKEN: &str = r#"hook("token", { beforeHelm: 1 }, (ctx) => {
  if (ctx.values.get("/word")) return;
  const word = crypto.randomUUID();
  ctx.patches.createIfNotExists({ apiVersion: "v1", kind: "ConfigMap", metadata: { name: "token" }, data: { word } });
  ctx.values.set("/word", word);
});
hook("delay", { beforeHelm: 2 }, (ctx) => {
  if (ctx.settings.text !== "go") ctx.notYet("it is too early", 1);
});"#;
pub(super) const UNRECORDED: &str = "sh.helm.release.v1.web.hook-values";

pub(super) async fn start(permissions: &Value, more: &str) -> (OperatorEnv, TestOperator) {
    let env = OperatorEnv::new().await;
    allow(&env, permissions);
    env.publish(&plain("shop", "1.0.0", "").with("templates/secret.yaml", &format!("{SECRET}\n---\n{more}")));
    let operator = env.operator(&[]).await;
    (env, operator)
}

/// Writes the chart `web`.
pub(super) fn write_chart(env: &OperatorEnv, more: &str) {
    let config = "{apiVersion: v1, kind: ConfigMap, metadata: {name: web-config}, data: {word: '{{ .Values.word }}'}}";
    std::fs::create_dir_all(env.path("web/templates")).unwrap();
    std::fs::write(env.path("web/Chart.yaml"), "{apiVersion: v2, name: web, version: 1.0.0}").unwrap();
    std::fs::write(env.path("web/values.yaml"), "{word: '', dbPassword: ''}").unwrap();
    std::fs::write(env.path("web/templates/all.yaml"), [config, SECRET, more].join("\n---\n")).unwrap();
}

async fn password(env: &OperatorEnv) -> String {
    let secret = env.object("v1", "Secret", "db").await;
    String::from_utf8(BASE64_STANDARD.decode(secret["data"]["password"].as_str().unwrap()).unwrap()).unwrap()
}

/// Changes the spec, and waits until the release has this text.
async fn change(env: &OperatorEnv, mut spec: Value, text: &str) {
    spec["settings"] = json!({"text": text});
    env.change("web", spec).await;
    env.shows("web", "word", text.into()).await;
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_survives_a_rename_an_edit_a_removal_and_a_rollback() {
    let (env, operator) = start(&json!([]), "").await;
    create(&env, json!({"hooks": [inline("gen", GENERATE)]})).await;
    env.ready("web").await;
    let first = password(&env).await;
    let first_revision = revision(&env).await.to_string();
    assert_eq!(first.len(), 36);
    let edited = format!("{GENERATE} // edited");
    for (text, hooks) in [
        ("renamed", json!([inline("password", GENERATE)])),
        ("edited", json!([inline("password", &edited)])),
        ("removed", json!([])),
    ] {
        change(&env, json!({"hooks": hooks}), text).await;
        assert_eq!(password(&env).await, first, "{text}");
    }
    let _operator = restart(&env, operator).await;
    change(&env, json!({"hooks": [inline("third", GENERATE)]}), "returned").await;
    assert_eq!(password(&env).await, first);

    annotate(&env, ROLLBACK_TO, Some(&first_revision)).await;
    env.shows("web", "word", "hello".into()).await;
    env.wait_for_application("web", "rolled back", |it| it["metadata"]["annotations"][ROLLBACK_TO].is_null()).await;
    assert_eq!(password(&env).await, first);
    change(&env, json!({}), "after the rollback").await;
    assert_eq!(password(&env).await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_survives_other_scripts_without_an_operator() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, "");
    std::fs::write(env.path("gen.js"), script(&format!("{GENERATE}\n{WORD}"))).unwrap();
    std::fs::write(env.path("password.js"), script(GENERATE)).unwrap();
    std::fs::write(env.path("none.yaml"), "hooks: []").unwrap();
    run(&env, "install web web --attach gen.js --no-operator --yes", 0).await;
    let first = password(&env).await;
    assert_eq!(first.len(), 36);
    for (file, word) in [("password.js", ""), ("none.yaml", ""), ("gen.js", "attached")] {
        let shown = run(&env, &format!("upgrade web web --attach {file} --no-operator --yes"), 0).await;
        assert!(!shown.contains(&first) && !shown.contains("(redacted: after)"), "{file}: {shown}");
        assert_eq!(password(&env).await, first, "{file}");
        assert_eq!(data(&env).await["word"], word, "{file}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn passwords_survive_a_version_whose_schema_lacks_one_of_them() {
    let env = OperatorEnv::new().await;
    for (version, keys) in [("1.0.0", &["password"][..]), ("2.0.0", &["password", "token"])] {
        let properties = Value::from_iter(keys.iter().map(|key| (*key, json!({"type": "string"}))));
        let internal = json!({"type": "object", "default": {}, "properties": properties});
        let schema =
            json!({"x-extend": {"schema": "settings.yaml"}, "type": "object", "properties": {"internal": internal}});
        let body = r#"hook("make", { beforeHelm: 10 }, (ctx) => {
          for (const key of KEYS) {
            if (!ctx.values.get(`/internal/${key}`)) ctx.values.set(`/internal/${key}`, crypto.randomUUID());
          }
        });"#;
        let secret = "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {{ toJson .Values.internal }} }";
        let package = plain("shop", version, "")
            .with("openapi/values.yaml", &schema.to_string())
            .with("hooks/make.js", &script(&body.replace("KEYS", &json!(keys).to_string())))
            .with("templates/secret.yaml", secret);
        env.publish(&package);
    }
    let mut operator = env.operator(&[]).await;
    create(&env, json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", "2.0.0".into()).await;
    env.ready("web").await;
    let first = env.object("v1", "Secret", "db").await["data"].clone();
    assert!(first["token"].is_string(), "{first}");
    for version in ["1.0.0", "2.0.0"] {
        env.change("web", json!({"packageVersion": version})).await;
        env.shows("web", "version", version.into()).await;
        env.ready("web").await;
        assert_eq!(env.object("v1", "Secret", "db").await["data"]["password"], first["password"], "{version}");
        operator = restart(&env, operator).await;
    }
    assert_eq!(env.object("v1", "Secret", "db").await["data"], first);
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_nested_password_survives_a_setting_beside_it() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, "");
    std::fs::write(env.path("web/templates/all.yaml"), SECRET.replace("dbPassword", "db.password")).unwrap();
    let body = r#"hook("make", { beforeHelm: 10 }, (ctx) => {
      if (!ctx.values.get("/db/password")) ctx.values.set("/db/password", crypto.randomUUID());
      if (ctx.values.get("/db/password").length !== 36) throw new Error("its own password is hidden");
      if (ctx.values.get("/db/rootPassword") === "made-up-root") throw new Error("the user's password is visible");
    });"#;
    std::fs::write(env.path("gen.js"), script(body)).unwrap();
    run(&env, "install web web --attach gen.js --no-operator --yes", 0).await;
    let first = password(&env).await;
    assert_eq!(first.len(), 36);
    run(&env, "upgrade web web --set db.rootPassword=made-up-root --no-operator --yes", 0).await;
    assert_eq!(password(&env).await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_returns_when_the_setting_over_it_is_removed() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, "");
    std::fs::write(env.path("gen.js"), script(GENERATE)).unwrap();
    run(&env, "install web web --attach gen.js --no-operator --yes", 0).await;
    let first = password(&env).await;
    run(&env, "upgrade web web --set dbPassword=made-up-mistake --no-operator --yes", 0).await;
    assert_eq!(password(&env).await, "made-up-mistake");
    let shown = run(&env, "upgrade web web --reset-values --no-operator --yes", 0).await;
    assert!(!shown.contains(&first), "{shown}");
    assert_eq!(password(&env).await, first);
}

/// Like every write of 0.1.2, a JSON patch leaves the value without the mark of a generated one.
#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_only_a_live_secret_has_survives_an_edit() {
    let body = r#"hook("make", { beforeHelm: 10 }, (ctx) => {
      if (ctx.values.get("/own")) return;
      const own = crypto.randomUUID();
      ctx.values.set("/own", own);
      ctx.patches.createIfNotExists({ apiVersion: "v1", kind: "Secret", metadata: { name: "own" } });
      ctx.patches.jsonPatch({ apiVersion: "v1", kind: "Secret", name: "own" }, [{ op: "add", path: "/data", value: { own: btoa(own) } }]);
    });"#;
    let permissions = json!([permission("", "Secret", &["create", "patch", "watch"])]);
    let spec = |body: &str| json!({"hooks": [{"name": "gen", "script": script(body), "permissions": permissions}]});
    let (env, _operator) = start(&permissions, "").await;
    create(&env, spec(body)).await;
    env.ready("web").await;
    let first = env.object("v1", "Secret", "own").await["data"].take();
    assert!(first["own"].is_string(), "{first}");
    change(&env, spec(&format!("{body} // edited")), "edited").await;
    assert_eq!(env.object("v1", "Secret", "own").await["data"], first);
}

#[tokio::test(flavor = "multi_thread")]
async fn other_values_start_empty_when_a_script_changes() {
    let (env, _operator) = start(&json!([]), "").await;
    create(&env, json!({"hooks": [inline("word", WORD)]})).await;
    env.shows("web", "word", "attached".into()).await;
    env.change("web", json!({"hooks": [inline("word", r#"hook("word", { beforeHelm: 10 }, () => {});"#)]})).await;
    env.shows("web", "word", "hello".into()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copied_password_follows_its_source_also_when_the_extension_changes() {
    let read = json!([permission("", "Secret", &["watch"])]);
    let (env, _operator) = start(&read, "").await;
    let copy = |key: &str| {
        let source = json!({"kind": "Secret", "name": "vault", "field": format!("/data/{key}"), "to": "/dbPassword"});
        let mut entry = extension("values-from-object", json!({"values": [source]}));
        entry["permissions"] = read.clone();
        json!({"extensions": [entry]})
    };
    let vault = json!({"metadata": {"name": "vault"}, "stringData": {"a": "made-up-first", "b": "made-up-second"}});
    env.send("POST", "api/v1", "secrets", &vault).await.unwrap();
    create(&env, copy("a")).await;
    env.ready("web").await;
    assert_eq!(password(&env).await, "made-up-first");
    change(&env, copy("b"), "other key").await;
    assert_eq!(password(&env).await, "made-up-second");
    env.send("PATCH", "api/v1", "secrets/vault", &json!({"stringData": {"b": "made-up-third"}})).await.unwrap();
    change(&env, json!({}), "rotated").await;
    assert_eq!(password(&env).await, "made-up-third");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_rotates_its_password_and_a_rollback_does_not_undo_that() {
    let rotate = r#"hook("make", { beforeHelm: 10 }, (ctx) => {
      if (ctx.values.get("/madeFor") === ctx.settings.text) return;
      ctx.values.set("/dbPassword", crypto.randomUUID());
      ctx.values.set("/madeFor", ctx.settings.text);
    });"#;
    let (env, _operator) = start(&json!([]), "").await;
    create(&env, json!({"hooks": [inline("gen", rotate)]})).await;
    env.ready("web").await;
    let first = password(&env).await;
    let first_revision = revision(&env).await.to_string();
    change(&env, json!({}), "second").await;
    let second = password(&env).await;
    assert_ne!(second, first);
    annotate(&env, ROLLBACK_TO, Some(&first_revision)).await;
    says(&env, "rotated since: db/password").await;
    assert_eq!(password(&env).await, second);
}

fn token_hook() -> Value {
    let mut hook = inline("token", TOKEN);
    hook["permissions"] = json!([permission("", "ConfigMap", &["create", "apply"])]);
    hook
}

#[tokio::test(flavor = "multi_thread")]
async fn values_survive_a_restart_before_the_first_release_and_are_signed() {
    let (env, operator) = start(&token_hook()["permissions"], "").await;
    create(&env, json!({"hooks": [token_hook()]})).await;
    says(&env, "it is too early").await;
    operator.stop().await;

    let path = format!("secrets/{UNRECORDED}");
    let signed = env.object("v1", "Secret", UNRECORDED).await["metadata"]["annotations"].take();
    env.send("PATCH", "api/v1", &path, &json!({"metadata": {"annotations": null}})).await.unwrap();
    let _operator = env.operator(&[]).await;
    says(&env, "was not signed by this operator").await;
    env.send("PATCH", "api/v1", &path, &json!({"metadata": {"annotations": signed}})).await.unwrap();
    env.change("web", json!({"settings": {"text": "go"}})).await;
    env.ready("web").await;
    assert_eq!(data(&env).await["word"], env.config_map("token").await["data"]["word"]);
    eventually("the record to replace the Secret", async || {
        env.object("v1", "Secret", UNRECORDED).await.is_null().then_some(()).ok_or_else(String::new)
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_before_the_first_release_leaves_no_values() {
    let (env, _operator) = start(&token_hook()["permissions"], "").await;
    create(&env, json!({"hooks": [token_hook()]})).await;
    says(&env, "it is too early").await;
    assert!(env.object("v1", "Secret", UNRECORDED).await.is_object());
    env.delete("web").await;
    assert_eq!(env.object("v1", "Secret", UNRECORDED).await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn values_survive_a_failed_installation_without_an_operator() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, "");
    std::fs::write(env.path("token.yaml"), json!({"hooks": [token_hook()]}).to_string()).unwrap();
    let install = "install web web --attach token.yaml --no-operator --yes";
    assert!(run(&env, &format!("{install} --timeout 2s"), 4).await.contains("HookWaitTimedOut"));
    let token = env.config_map("token").await["data"].take();
    assert!(token["word"].is_string(), "{token}");
    run(&env, &format!("{install} --set text=go"), 0).await;
    assert_eq!(data(&env).await, token);
    assert_eq!(env.object("v1", "Secret", UNRECORDED).await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_reads_an_empty_password_as_empty() {
    let env = OperatorEnv::new().await;
    write_chart(&env, "");
    let body = r#"hook("a", { beforeHelm: 1 }, (ctx) =>
      ctx.values.set("/word", ctx.values.get("/dbPassword") === "" ? "is-unset" : "is-given"));"#;
    std::fs::write(env.path("look.js"), script(body)).unwrap();
    assert!(run(&env, "render web --attach look.js", 0).await.contains("is-unset"));
    assert!(run(&env, "render web --attach look.js --set dbPassword=made-up", 0).await.contains("is-given"));
}

/// A StatefulSet without Pods, whose first PVC is `data-db-0`.
fn stateful_set() -> String {
    let mut set = deployment("db").0;
    set["kind"] = "StatefulSet".into();
    set["spec"]["serviceName"] = "db".into();
    set["spec"]["replicas"] = 0.into();
    set["spec"]["volumeClaimTemplates"] = json!([claim("data")]);
    set.to_string()
}

fn claim(name: &str) -> Value {
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    json!({"metadata": {"name": name}, "spec": spec})
}

/// Leaves a PVC of the StatefulSet without the password and the records, as `helm uninstall` does.
async fn lose_values(env: &OperatorEnv) {
    env.send("POST", "api/v1", "persistentvolumeclaims", &claim("data-db-0")).await.unwrap();
    let records = env.list("Secret", "owner=helm").await;
    for name in records.iter().map(|it| it["metadata"]["name"].as_str().unwrap()).chain(["db"]) {
        env.send("DELETE", "api/v1", &format!("secrets/{name}"), &json!({})).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_puts_no_new_password_on_an_old_volume() {
    let (env, operator) = start(&json!([]), &stateful_set()).await;
    create(&env, json!({})).await;
    env.ready("web").await;
    let first = password(&env).await;
    operator.stop().await;
    lose_values(&env).await;
    let _operator = env.operator(&[]).await;
    let status = says(&env, "GeneratedValuesLost").await["status"].to_string();
    assert!(status.contains("data-db-0") && status.contains("db/password"), "{status}");
    assert_eq!(env.object("v1", "Secret", "db").await, Value::Null);
    annotate(&env, ROTATE_SECRETS, Some("db")).await;
    env.ready("web").await;
    assert_ne!(password(&env).await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_installation_puts_no_new_password_on_an_old_volume() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, &stateful_set());
    std::fs::write(env.path("gen.js"), script(GENERATE)).unwrap();
    let install = "install web web --no-operator --yes";
    run(&env, install, 0).await;
    let first = password(&env).await;
    lose_values(&env).await;
    for flags in ["", "--attach gen.js"] {
        let shown = run(&env, &format!("{install} {flags}"), 1).await;
        assert!(shown.contains("GeneratedValuesLost") && shown.contains("data-db-0"), "{shown}");
    }
    run(&env, &format!("{install} --dry-run --annotation {ROTATE_SECRETS}=db/password"), 0).await;
    run(&env, &format!("{install} --set dbPassword={first}"), 0).await;
    assert_eq!(password(&env).await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_password_that_moves_to_another_path_is_not_replaced_beside_a_volume() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, &stateful_set());
    std::fs::write(env.path("gen.js"), script(GENERATE)).unwrap();
    run(&env, "install web web --attach gen.js --no-operator --yes", 0).await;
    env.send("POST", "api/v1", "persistentvolumeclaims", &claim("data-db-0")).await.unwrap();
    let first = password(&env).await;

    for file in ["gen.js", "web/templates/all.yaml"] {
        let text = std::fs::read_to_string(env.path(file)).unwrap();
        std::fs::write(env.path(file), text.replace("dbPassword", "rootPassword")).unwrap();
    }
    let upgrade = "upgrade web web --attach gen.js --no-operator --yes";
    let refused = run(&env, upgrade, 1).await;
    assert!(refused.contains("Secret/db: password gets a generated value"), "{refused}");
    assert!(refused.contains("--allow-data-loss"), "{refused}");
    assert_eq!(password(&env).await, first);
    run(&env, &format!("{upgrade} --allow-data-loss"), 0).await;
    assert_ne!(password(&env).await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_moved_password_waits_for_approval_in_a_secret_that_the_hook_writes() {
    let login = r#"const login = { apiVersion: "v1", kind: "Secret", name: "login" };"#;
    let apply =
        r#"ctx.patches.apply({ ...login, name: undefined, metadata: { name: "login" }, stringData: { password } })"#;
    let patch = r#"ctx.patches.jsonPatch(login, [{ op: "replace", path: "/data/password", value: btoa(password) }])"#;
    let writing = |path: &str, write: &str| {
        let body = format!(
            r#"{login} hook("make", {{ beforeHelm: 1 }}, (ctx) => {{
              const password = ctx.values.get("{path}") ?? crypto.randomUUID();
              ctx.values.set("{path}", password);
              {write};
            }});"#
        );
        let mut hook = inline("gen", &body);
        hook["permissions"] = json!([permission("", "Secret", &["apply", "patch"])]);
        json!({"hooks": [hook]})
    };
    let (env, operator) = start(&json!([permission("", "Secret", &["apply", "patch"])]), &stateful_set()).await;
    create(&env, writing("/dbPassword", apply)).await;
    env.ready("web").await;
    env.send("POST", "api/v1", "persistentvolumeclaims", &claim("data-db-0")).await.unwrap();
    let written = async || env.object("v1", "Secret", "login").await["data"]["password"].take();
    let first = written().await;
    assert!(first.is_string());

    let mut id = Value::Null;
    for write in [patch, apply] {
        env.change("web", writing("/rootPassword", write)).await;
        let is_waiting = |it: &Value| ![&Value::Null, &id].contains(&&it["status"]["pendingDeletion"]["id"]);
        let waiting = env.wait_for_application("web", "waiting for approval", is_waiting).await;
        assert!(waiting["status"].to_string().contains("a new password in Secret "), "{waiting}");
        id = waiting["status"]["pendingDeletion"]["id"].clone();
        assert_eq!(written().await, first);
    }
    operator.stop().await;
    let _operator = env.operator(&[]).await;
    says(&env, "failures in a row").await;
    assert_eq!(written().await, first);
    annotate(&env, barbless_release::approval::APPROVE_DELETION, id.as_str()).await;
    env.ready("web").await;
    assert_ne!(written().await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_command_without_an_operator_shows_and_refuses_the_password_that_a_hook_would_move() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, &stateful_set());
    for path in ["firstPassword", "rootPassword"] {
        let script = format!(
            r#"hook("make", {{ beforeHelm: 1 }}, (ctx) => {{
              const password = ctx.values.get("/{path}") ?? crypto.randomUUID();
              ctx.values.set("/{path}", password);
              ctx.patches.apply({{ apiVersion: "v1", kind: "Secret", metadata: {{ name: "login" }}, stringData: {{ password }} }});
            }});"#
        );
        let mut hook = inline("gen", &script);
        hook["permissions"] = json!([permission("", "Secret", &["apply"])]);
        std::fs::write(env.path(&format!("{path}.yaml")), json!({"hooks": [hook]}).to_string()).unwrap();
    }
    run(&env, "install web web --attach firstPassword.yaml --no-operator --yes", 0).await;
    env.send("POST", "api/v1", "persistentvolumeclaims", &claim("data-db-0")).await.unwrap();
    let first = env.object("v1", "Secret", "login").await["data"].take();

    let upgrade = "upgrade web web --attach rootPassword.yaml --no-operator";
    let plan = run(&env, &format!("{upgrade} --dry-run"), 0).await;
    assert!(plan.contains("Secret/login: password gets a generated value"), "{plan}");
    let refused = run(&env, &format!("{upgrade} --yes"), 1).await;
    assert!(refused.contains("--allow-data-loss"), "{refused}");
    assert_eq!(env.object("v1", "Secret", "login").await["data"], first);
    run(&env, &format!("{upgrade} --yes --allow-data-loss"), 0).await;
    assert_ne!(env.object("v1", "Secret", "login").await["data"], first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_does_not_empty_a_key_that_a_hook_has_filled_since() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, "");
    let secret = SECRET.replace(" | default (randAlphaNum 24)", "");
    std::fs::write(env.path("web/templates/all.yaml"), secret).unwrap();
    std::fs::write(env.path("gen.js"), script(GENERATE)).unwrap();
    run(&env, "install web web --no-operator --yes", 0).await;
    run(&env, "upgrade web web --attach gen.js --no-operator --yes", 0).await;
    let first = password(&env).await;
    assert_eq!(first.len(), 36);
    run(&env, "rollback web 1 --yes", 0).await;
    assert_eq!(password(&env).await, first);
}
