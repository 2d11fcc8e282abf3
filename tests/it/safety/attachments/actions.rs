//! `barbless run` with an operator.

use super::*;
use crate::safety::policy::warns;

const HOOK: &str = r#"
const properties = { count: { type: "integer", default: 1 }, text: { type: "string" } };
hook("h", { actions: [{ name: "note", description: "Leaves a note.", parameters: { type: "object", required: ["text"], properties } }] }, (ctx) => {
  const { text, count } = ctx.action().parameters;
  if (text === "fail") throw new Error("out of paper");
  if (text === "values") ctx.values.set("/word", "acted");
  mark(ctx, `${text} ${count + 1}`);
});"#;

async fn installed() -> (TestCli, TestOperator) {
    let cli = TestCli::new().await;
    allow(&cli.env, &config_map_access());
    cli.env.publish(&plain("shop", "1.0.0", ""));
    let operator = cli.operator().await;
    create(&cli.env, json!({"hooks": marking(HOOK)})).await;
    cli.env.ready("web").await;
    (cli, operator)
}

#[tokio::test(flavor = "multi_thread")]
async fn parameters_are_checked_and_the_run_has_the_name_of_its_user() {
    let (cli, _operator) = installed().await;
    cli.shows("run web", &["a:note  Leaves a note.", "--param text=VALUE (required)"]).await;
    cli.shows("run web note --param text=a --dry-run", &["ConfigMap", "/mark-"]).await;
    for (arguments, part) in [
        ("nope", "the actions are: a:note"),
        ("note", "BadParameters"),
        ("note --param text=a --param cuont=2", "no parameter 'cuont'"),
        ("note --param text=a --param count=many", "count"),
        ("note --param text=fail", "out of paper"),
    ] {
        let (code, shown) = cli.run(&format!("run web {arguments}")).await;
        assert!(code != 0 && shown.contains(part), "{arguments}: {shown}");
    }
    let status = cli.json("run web note --param text=values --param count=41", &["Succeeded"]).await;
    assert_eq!(marks(&cli.env).await, ["values 42"]);
    cli.env.shows("web", "word", json!("acted")).await;
    let user = status["user"].as_str().unwrap();
    assert!(!user.is_empty());
    cli.shows(&format!("runs {}", status["run"]), &[user]).await;
    warns(&cli.env, "ActionStarted", user).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_repeated_request_runs_once_even_after_a_restart() {
    let (cli, operator) = installed().await;
    let send = async |operator: &TestOperator, request: &Value| {
        let handle = operator.shared.fleet.get(&cli.env.id("web")).unwrap();
        Box::pin(handle.serve_action("alice", &serde_json::from_value(request.clone()).unwrap())).await
    };
    let prepared = send(&operator, &json!({"step": "prepare", "action": "note", "parameters": {"text": "once"}})).await;
    let start = json!({"step": "start", "id": prepared.unwrap()["id"]});
    while send(&operator, &start).await.unwrap()["phase"] == "Running" {}
    assert_eq!(send(&operator, &start).await.unwrap()["phase"], "Succeeded");
    let operator = restart(&cli.env, operator).await;
    assert_eq!(send(&operator, &start).await.unwrap()["phase"], "Succeeded");
    assert_eq!(marks(&cli.env).await, ["once 2"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_forced_action_starts_beside_a_migration_that_has_outlasted_its_timeout() {
    let (cli, operator) = installed().await;
    let rule = json!({"apiGroups": ["deckhouse.io"], "resources": ["applications"], "verbs": ["patch"]});
    let mut role = cli.env.object("rbac.authorization.k8s.io/v1", "Role", "user").await;
    role["rules"].as_array_mut().unwrap().push(rule);
    cli.env.send("PUT", "apis/rbac.authorization.k8s.io/v1", "roles/user", &role).await.unwrap();
    let migration = "{apiVersion: v1, kind: Pod, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}, \
        metadata: {name: migrate, annotations: {helm.sh/hook: pre-upgrade, devcluster.barbless.dev/run: hang}}}";
    cli.env.publish(&plain("shop", "2.0.0", "").with("templates/migration.yaml", migration));
    cli.env.change("web", json!({"packageVersion": "2.0.0", "release": {"timeout": "2s"}})).await;
    let runs = |it: &Value| it["status"]["runningHelmHooks"][0].as_str().is_some_and(|it| it.contains("migrate"));
    cli.env.wait_for_application("web", "the migration", runs).await;
    cli.shows("why web", &["migrate still runs"]).await;

    let (code, shown) = cli.run("run web note --param text=waited --timeout 10s").await;
    assert!(code == 4 && shown.contains("migrate is running"), "{shown}");
    cli.json("run web note --param text=forced --force", &["Succeeded"]).await;
    operator.stop().await;
    let _operator = cli.operator().await;
    tokio::time::sleep(std::time::Duration::from_secs(3)).await;
    assert_eq!(marks(&cli.env).await, ["forced 2"]);

    cli.env.change("web", json!({"packageVersion": "1.0.0", "release": {"timeout": "5m"}})).await;
    cli.env.wait_for_application("web", "the revert", |it| it["status"]["change"]["generation"] == 3).await;
    cli.env.send("DELETE", "api/v1", "pods/migrate", &json!({})).await.unwrap();
    let have_succeeded = |it: &Value| (0..2).all(|index| it["status"]["actions"][index]["phase"] == "Succeeded");
    cli.env.wait_for_application("web", "both results", have_succeeded).await;
}
