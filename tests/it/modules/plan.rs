//! `barbless plan` for a module.

use super::*;

async fn plan(platform: &TestPlatform, folder: &str, flags: &[&str]) -> (Option<i32>, String) {
    let mut program = platform.env.program();
    program.arg("plan").arg(platform.env.path("platform").join(folder)).args(flags);
    let output = program.env("BARBLESS_OPERATOR_NAMESPACE", platform.env.api.namespace()).output().await.unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_has_the_settings_of_the_module_config_and_the_global_values_of_the_operator() {
    let platform = TestPlatform::new().await;
    let env = &platform.env;
    env.configure(&json!({"values": {"domain": "example.com"}}), &json!([]));
    platform.put("modules/db", &module("db", ""));
    platform.configure("db", json!({"version": 1, "settings": {"word": "configured"}})).await;
    let modules = format!("--modules={}", env.path("platform").display());
    let operator = env.operator_on(env.api.router(), &[&modules, "--secure-listen=127.0.0.1:0"]).await;
    platform.ready("db").await;
    converged(&operator).await;
    let _api = env.serve(env.api.router()).await;
    let (exit, text) = plan(&platform, "modules/db", &[]).await;
    assert_eq!(exit, Some(0), "{text}");

    let more = "{apiVersion: v1, kind: ConfigMap, metadata: {name: more}, data: {a: '{{ .Values.word }} {{ .Values.global.domain }}'}}";
    platform.put("modules/db", &PackageSource::new().with("templates/more.yaml", more));
    let (exit, text) = plan(&platform, "modules/db", &[]).await;
    assert!(exit == Some(3) && text.contains("configured example.com"), "{text}");
    platform.shows("more", "a", Value::Null).await;

    operator.stop().await;
    assert!(plan(&platform, "modules/db", &[]).await.1.contains("pass --platform"));
    std::fs::write(env.path("other.yaml"), "values: {domain: other.test}").unwrap();
    let (exit, text) = plan(&platform, "modules/db", &["--platform", env.path("other.yaml").to_str().unwrap()]).await;
    assert!(exit == Some(3) && text.contains("configured other.test"), "{text}");
}

#[test]
fn the_modules_of_the_example_are_planned_without_a_cluster() {
    for entry in crate::support::built("examples/platform/modules").read_dir().unwrap() {
        let folder = entry.unwrap().path();
        if folder.is_dir() {
            let output = crate::support::barbless(&["plan", folder.to_str().unwrap()]);
            assert_eq!(output.status.code(), Some(3), "{}: {}", folder.display(), crate::support::text(&output.stderr));
        }
    }
}
