//! A `.wasm` file as an attachment.

use super::*;
use crate::charts::standalone::run;
use crate::support::built;

#[tokio::test(flavor = "multi_thread")]
async fn a_component_is_attached_like_a_script_and_returns_with_a_rollback() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    let permissions = json!([permission("", "ConfigMap", &["watch", "patch"])]);
    let hook = json!({"name": "label", "scriptFile": built("tests/guests/labeller.wasm"), "permissions": permissions});
    std::fs::write(env.path("label.yaml"), json!({"hooks": [hook]}).to_string()).unwrap();
    std::fs::write(env.path("none.yaml"), "patches: []").unwrap();
    crate::charts::chart(&env.path(""), "web", &[("templates/secret.yaml", PASSWORD)]);
    let map = json!({"metadata": {"name": "theirs", "labels": {"reads": "snapshot"}}});
    env.send("POST", "api/v1", "configmaps", &map).await.unwrap();

    let shown = run(&env, "install web web --attach label.yaml --no-operator --yes --skip-background-hooks", 0).await;
    assert!(shown.contains("label (component): read and change ConfigMaps"), "{shown}");
    assert_eq!(env.config_map("theirs").await["metadata"]["labels"]["owner"], "unknown");

    run(&env, "upgrade web web --attach none.yaml --no-operator --yes", 0).await;
    run(&env, "rollback web 1 --yes", 0).await;
    env.send("PATCH", "api/v1", "configmaps/theirs", &json!({"metadata": {"labels": {"owner": null}}})).await.unwrap();
    run(&env, "upgrade web web --no-operator --yes --skip-background-hooks", 0).await;
    assert_eq!(env.config_map("theirs").await["metadata"]["labels"]["owner"], "unknown");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_file_that_is_no_component_is_refused_and_a_component_has_only_its_permissions() {
    let env = OperatorEnv::new().await;
    crate::charts::chart(&env.path(""), "web", &[("templates/secret.yaml", PASSWORD)]);
    for content in [&b""[..], b"\0asm\x01\0\0\0", b"text"] {
        std::fs::write(env.path("bad.wasm"), content).unwrap();
        let shown = run(&env, "render web --attach bad.wasm", 2).await;
        assert!(shown.contains("bad.wasm") && shown.contains("it is not a WebAssembly component"), "{shown}");
    }
    std::fs::copy(built("tests/guests/labeller.wasm"), env.path("label.wasm")).unwrap();
    let shown = run(&env, "render web --attach label.wasm", 6).await;
    assert!(shown.contains("attachment 'label'") && shown.contains("ConfigMap"), "{shown}");
}
