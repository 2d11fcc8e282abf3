//! What the definitions refuse without any webhook, and what the program refuses before it starts.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn the_package_and_the_repository_of_an_application_never_change() {
    let env = OperatorEnv::new().await;
    env.install("web", "shop", json!({})).await;
    for (field, value, why) in [
        ("packageName", "blog", "immutable"),
        ("packageRepositoryName", "theirs", "immutable"),
        ("packageVersion", "", "at least 1"),
    ] {
        let refusal = env.cluster.patch_application(&env.id("web"), &json!({field: value})).await.unwrap_err().chain();
        assert!(refusal.contains(field) && refusal.contains(why), "{refusal}");
    }
    env.change("web", json!({"packageRepositoryName": "local", "packageVersion": "2.0.0"})).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn what_an_operator_cannot_work_with_is_told_with_what_to_do() {
    let env = OperatorEnv::new().await;
    let _serving = env.serve(env.api.router()).await;
    std::fs::write(env.path("bad.yaml"), "kind: OperatorConfiguration\ngrants:\n- package: [a]\n").unwrap();
    let bad = format!("--config={}", env.path("bad.yaml").display());
    for (flag, code, told) in [
        (bad.as_str(), 2, "bad.yaml:3:"),
        ("--packages=/no/such/folder", 5, "help: pass a folder of packages to --packages"),
        ("--kubeconfig=/no/such/file", 5, "error[BadKubeconfig]"),
        ("--lease-duration=0s", 2, "from 1s"),
        ("--namespace=no-such-namespace", 1, "--namespace must exist"),
    ] {
        let ended =
            with_timeout("the operator to exit", env.program().args(env.arguments(&[flag])).output()).await.unwrap();
        let said = String::from_utf8_lossy(&ended.stderr);
        assert!(ended.status.code() == Some(code) && said.contains(told), "{flag}: {}: {said}", ended.status);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_status_follows_when_the_last_setting_is_taken_away() {
    let env = OperatorEnv::new().await;
    let without_defaults = "{type: object, properties: {word: {type: string}}}";
    env.publish(&plain("shop", "1.0.0", "").with("openapi/settings.yaml", without_defaults));
    let _operator = env.operator(&[]).await;
    env.install("web", "shop", json!({"word": "one"})).await;
    env.ready("web").await;
    env.change("web", json!({"settings": null})).await;
    assert_eq!(env.ready("web").await["status"]["lastAppliedConfiguration"], json!({}));
}
