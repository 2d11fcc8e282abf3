//! Follows each command that `why` suggests for an attachment.

use super::*;

/// Runs the suggested commands, in order. `kubectl edit` makes the correction. Returns their first two words.
async fn follow(cli: &TestCli, cause: &str, correction: Value) -> Vec<String> {
    let diagnosis = cli.json("why web", &[cause]).await;
    let mut followed = Vec::new();
    for command in diagnosis["next"].as_array().unwrap().iter().map(|it| it["command"].as_str().unwrap()) {
        let words = Vec::from_iter(command.split(' '));
        if words[0] == "barbless" {
            let consent = if words[1] == "approve" { " --yes" } else { "" };
            let (code, shown) = cli.run(&(words[1..].join(" ") + consent)).await;
            assert_eq!(code, 0, "{command}: {shown}");
        } else {
            assert!(command.starts_with("kubectl edit bapp web "), "{command}");
            cli.env.change("web", correction.clone()).await;
        }
        followed.push(words[..2].join(" "));
    }
    followed
}

async fn start(mode: &str) -> (TestCli, TestOperator) {
    let cli = TestCli::new().await;
    configure(&cli.env, json!({"grants": [{"packages": ["*"], "asRequested": true, "attachments": mode}]}));
    cli.env.publish(&plain("shop", "1.0.0", ""));
    let operator = cli.operator().await;
    (cli, operator)
}

/// Makes the user of the commands an approver.
async fn allow_approving(env: &OperatorEnv) {
    let namespace = env.api.namespace();
    let metadata = json!({"name": format!("approver-{namespace}")});
    let rule = json!({"apiGroups": ["deckhouse.io"], "resources": ["applicationapprovals"], "verbs": ["create"]});
    let role = json!({"metadata": metadata, "rules": [rule]});
    let binding = json!({
        "metadata": metadata,
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": metadata["name"]},
        "subjects": [{"kind": "ServiceAccount", "name": "user", "namespace": namespace}],
    });
    for (plural, object) in [("clusterroles", role), ("clusterrolebindings", binding)] {
        env.request("POST", &format!("/apis/rbac.authorization.k8s.io/v1/{plural}"), &object).await.unwrap();
    }
}

fn failing(stage: &str) -> Value {
    json!({"hooks": [inline("own", &format!("hook('a', {{ {stage}: 1 }}, () => {{ throw new Error('broken {stage}'); }});"))]})
}

#[tokio::test(flavor = "multi_thread")]
async fn the_advice_for_a_broken_attachment_leads_to_a_ready_application() {
    let (cli, _operator) = start("Allowed").await;
    create(&cli.env, json!({})).await;
    cli.env.ready("web").await;
    let mut greedy = inline("own", WORD);
    greedy["permissions"] = config_map_access();
    for (spec, cause) in [
        (failing("beforeHelm"), "broken beforeHelm"),
        (failing("afterRender"), "broken afterRender"),
        (json!({"hooks": [inline("own", "const = 1;")]}), "SyntaxError"),
        (json!({"hooks": [greedy]}), "permissions that are not granted"),
        (json!({"patches": [{"target": {"kind": "Job"}, "patch": "a: b"}]}), "no rendered object matches"),
        (json!({"extensions": [extension("image-miror", json!({}))]}), "no extension"),
    ] {
        cli.env.change("web", spec).await;
        says(&cli.env, cause).await;
        let followed = follow(&cli, cause, json!({"hooks": null, "patches": null, "extensions": null})).await;
        assert!(followed.iter().any(|it| it == "kubectl edit"), "{cause}: {followed:?}");
        cli.env.ready("web").await;
    }
    let (code, shown) = cli.run("skip web own:a").await;
    assert!(code != 0 && shown.contains("cannot be skipped"), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_advice_approves_an_attachment_and_gets_past_its_delete_hook() {
    let (cli, _operator) = start("Approved").await;
    allow_approving(&cli.env).await;
    create(&cli.env, failing("beforeDeleteHelm")).await;
    assert_eq!(follow(&cli, "not approved", Value::Null).await, ["barbless approve"]);
    cli.env.ready("web").await;
    cli.env.cluster.delete_application(&cli.env.id("web")).await.unwrap();
    follow(&cli, "skip all delete hooks", Value::Null).await;
    eventually("the uninstall", async || data(&cli.env).await.is_null().then_some(()).ok_or_else(String::new)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_for_the_output_of_a_dependency_is_progress() {
    let (cli, _operator) = start("Allowed").await;
    let env = &cli.env;
    let source = json!({"kind": "Application", "name": "db", "valuesKey": "host", "targetPath": "text"});
    create(env, json!({"dependsOn": [{"name": "db"}], "settingsFrom": [source]})).await;
    let web = says(env, "the installation waits").await;
    assert_eq!([condition(&web, "Stalled"), condition(&web, "Frozen")], ["", ""], "{web}");

    env.install("db", "shop", json!({})).await;
    env.stalled("web", "SettingsSourceNotFound").await;
    env.change(
        "db",
        json!({"hooks": [inline("a", "hook('a', { beforeHelm: 1 }, (ctx) => ctx.setOutput('host', 'db.svc'));")]}),
    )
    .await;
    env.shows("web", "word", "db.svc".into()).await;
}
