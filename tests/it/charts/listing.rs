//! The commands that show releases find those with and without an operator.

use serde_json::{Value, json};

use super::chart;
use super::standalone::{new_env, run};
use crate::support::chart::{deployment, pod};
use crate::support::{OperatorEnv, TestCluster, eventually, outcome};

const RBAC: &str = "apis/rbac.authorization.k8s.io/v1";

/// The document that a successful command prints. Standard error is ignored.
async fn document(env: &OperatorEnv, line: &str) -> Value {
    let (code, output) = outcome(&mut env.program(), &format!("{line} -o json")).await;
    assert_eq!(code, 0, "{line}: {output}");
    serde_json::from_str(&output).unwrap()
}

/// One field of each item of a list.
fn column(list: &Value, field: &str) -> Value {
    list["items"].as_array().unwrap().iter().map(|it| it[field].clone()).collect()
}

async fn install(env: &OperatorEnv, names: &[&str]) {
    chart(&env.path(""), "web", &[]);
    for name in names {
        run(env, &format!("install {name} web --yes --no-operator"), 0).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_unknown_name_is_no_such_release_and_an_empty_list_is_no_error() {
    let (env, _) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    assert_eq!(document(&env, "list").await, json!({"items": []}));
    install(&env, &["web"]).await;
    for command in ["list", "status", "why", "tree", "health", "history", "retry", "rollback"] {
        for name in ["wbe", "web -n kube-public"] {
            let error = run(&env, &format!("{command} {name}"), 5).await;
            assert!(error.contains("there is no such release") && !error.contains("installed"), "{error}");
        }
    }
    assert!(run(&env, "retry web", 1).await.contains("NeedsOperator"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_health_of_a_standalone_release_is_that_of_its_live_objects() {
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    let crash = json!({"devcluster.barbless.dev/run": "crash"});
    let releases = [
        ("fine", deployment("fine"), "Healthy"),
        ("looping", deployment("looping").set("/spec/template/metadata/annotations", crash), "Progressing"),
        ("pod", pod("pod").set("/spec/restartPolicy", json!("Always")).run("crash"), "Degraded"),
    ];
    for (name, object, _) in &releases {
        chart(&env.path(""), name, &[("templates/workload.yaml", &object.0.to_string())]);
        run(&env, &format!("install {name} ./{name} --yes {flags}"), 0).await;
    }
    for (name, _, health) in releases {
        let expected = json!(["deployed", health, health == "Healthy"]);
        eventually(&format!("{name} to be {health} in every view"), async || {
            let status = document(&env, &format!("status {name}")).await;
            let list = document(&env, "list").await;
            let row = list["items"].as_array().unwrap().iter().find(|it| it["name"] == name).unwrap().clone();
            let assessed = document(&env, &format!("health {name}")).await;
            let views = [
                json!([status["state"], status["health"]["status"], status["ready"]]),
                json!([row["state"], row["health"], row["ready"]]),
                json!([status["state"], assessed["status"], status["ready"]]),
            ];
            if views.iter().all(|it| *it == expected) { Ok(()) } else { Err(json!(views).to_string()) }
        })
        .await;
    }
    let table = run(&env, "list", 0).await;
    assert!(table.contains("HEALTH") && table.contains("Healthy"), "{table}");
    run(&env, "health fine --check", 0).await;

    env.send("DELETE", "apis/apps/v1", "deployments/fine", &json!({})).await.unwrap();
    assert!(run(&env, "health fine --check", 7).await.contains("Missing"));
    assert!(run(&env, "status fine", 0).await.contains("fine is Missing"));
}

#[tokio::test(flavor = "multi_thread")]
async fn why_names_the_failure_of_a_standalone_release_and_redacts_its_details() {
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    let invalid = "{apiVersion: v1, kind: Pod, metadata: {name: bad, annotations: {helm.sh/hook: post-install, \
                   devcluster.barbless.dev/run: fail}}, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}}";
    chart(&env.path(""), "web", &[("templates/invalid.yaml", invalid)]);
    run(&env, &format!("install web web --yes {flags}"), 1).await;
    let redacted = document(&env, "why web").await["message"].to_string();
    assert!(redacted.contains("see --show-secrets"), "{redacted}");
    let whole = document(&env, "why web --show-secrets").await["message"].to_string();
    let (_, details) = whole.trim_matches('"').split_once("failed: ").unwrap();
    assert!(!redacted.contains(details), "{redacted}");
}

#[tokio::test(flavor = "multi_thread")]
async fn applications_and_standalone_releases_are_listed_together() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    install(&env, &["a", "c", "d"]).await;
    run(&env, "upgrade a web --set x=1 --yes", 0).await;
    env.install("b", "shop", json!({})).await;
    // An Application stands for the release of its name, whatever its labels are.
    env.install("d", "web", json!({})).await;
    let labels = json!({"metadata": {"labels": {"team": "shop"}}});
    for name in ["b", "d"] {
        env.send("PATCH", "apis/deckhouse.io/v1alpha1", &format!("applications/{name}"), &labels).await.unwrap();
    }
    let all = document(&env, "list").await;
    assert_eq!(column(&all, "name"), json!(["a", "b", "c", "d"]));
    assert_eq!(column(&all, "standaloneRelease"), json!(["a", null, "c", null]));
    for (selector, expected) in [
        ("team=shop", json!(["b", "d"])),
        ("team!=shop", json!(["a", "c"])),
        ("name=c", json!(["c"])),
        ("version=2", json!(["a"])),
        ("status=superseded", json!([])),
    ] {
        assert_eq!(column(&document(&env, &format!("list -l {selector}")).await, "name"), expected, "{selector}");
    }
    if !env.api.is_real() {
        assert_eq!(document(&env, "list -A").await, all);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_malformed_record_is_shown_as_unknown_and_hides_no_other_release() {
    let (env, _) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    install(&env, &["a", "b"]).await;
    let garbage = json!({"data": {"release": "Z2FyYmFnZQ=="}});
    env.send("PATCH", "api/v1", "secrets/sh.helm.release.v1.a.v1", &garbage).await.unwrap();
    let list = document(&env, "list").await;
    assert_eq!(column(&list, "state"), json!(["Unknown", "deployed"]));
    assert_eq!(column(&list, "ready"), json!([false, true]));
    assert!(run(&env, "status a", 0).await.contains("the record of revision 1 cannot be read"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_who_may_read_one_kind_is_told_about_the_other() {
    let api = TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await;
    let env = OperatorEnv::on(api).await;
    let _server = env.serve(env.api.router()).await;
    install(&env, &["standalone"]).await;
    env.install("managed", "shop", json!({})).await;
    for (user, group, resource, visible, note) in [
        ("alice", "deckhouse.io", "applications", "managed", "releases without an operator are not shown"),
        ("bob", "", "secrets", "standalone", "Applications are not shown"),
    ] {
        let rule = json!({"apiGroups": [group], "resources": [resource], "verbs": ["get", "list"]});
        env.send("POST", RBAC, "roles", &json!({"metadata": {"name": user}, "rules": [rule]})).await.unwrap();
        let binding = json!({
            "metadata": {"name": user},
            "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": user},
            "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": user}],
        });
        env.send("POST", RBAC, "rolebindings", &binding).await.unwrap();
        eventually("the role to take effect", async || {
            let (code, output) = outcome(&mut env.program(), &format!("status {visible} --as {user}")).await;
            if code == 0 { Ok(()) } else { Err(output) }
        })
        .await;
        let list = document(&env, &format!("list --as {user}")).await;
        assert_eq!(column(&list, "name"), json!([visible]));
        assert!(list["notes"][0].as_str().unwrap().starts_with(note), "{list}");
        assert!(run(&env, &format!("list --as {user}"), 0).await.contains(note));
    }
    assert!(run(&env, "status standalone --as alice", 5).await.contains("were not searched"));
    assert!(run(&env, "status managed --as bob", 6).await.contains("ask for access to Applications"));
    assert!(run(&env, "list --as carol", 6).await.contains("Forbidden"));
}
