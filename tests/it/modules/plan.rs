//! `barbless plan` for a module.

use super::*;

async fn plan(site: &Site, folder: &str, flags: &[&str]) -> (Option<i32>, String) {
    let mut program = site.stage.program();
    program.arg("plan").arg(site.stage.path("platform").join(folder)).args(flags);
    let output = program.env("BARBLESS_OPERATOR_NAMESPACE", site.stage.api.namespace()).output().await.unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_has_the_settings_of_the_module_config_and_the_global_values_of_the_operator() {
    let site = Site::new().await;
    let stage = &site.stage;
    stage.configure(&json!({"values": {"domain": "example.com"}}), &json!([]));
    site.put("modules/db", &module("db", ""));
    site.configure("db", json!({"version": 1, "settings": {"word": "configured"}})).await;
    let modules = format!("--modules={}", stage.path("platform").display());
    let operator = stage.operator_on(stage.api.router(), &[&modules, "--secure-listen=127.0.0.1:0"]).await;
    site.ready("db").await;
    converged(&operator).await;
    let _api = stage.serve(stage.api.router()).await;
    let (exit, text) = plan(&site, "modules/db", &[]).await;
    assert_eq!(exit, Some(0), "{text}");

    let more = "{apiVersion: v1, kind: ConfigMap, metadata: {name: more}, data: {a: '{{ .Values.word }} {{ .Values.global.domain }}'}}";
    site.put("modules/db", &PackageSource::new().with("templates/more.yaml", more));
    let (exit, text) = plan(&site, "modules/db", &[]).await;
    assert!(exit == Some(3) && text.contains("configured example.com"), "{text}");
    site.shows("more", "a", Value::Null).await;

    operator.stop().await;
    assert!(plan(&site, "modules/db", &[]).await.1.contains("pass --platform"));
    std::fs::write(stage.path("other.yaml"), "values: {domain: other.test}").unwrap();
    let (exit, text) = plan(&site, "modules/db", &["--platform", stage.path("other.yaml").to_str().unwrap()]).await;
    assert!(exit == Some(3) && text.contains("configured other.test"), "{text}");
}

#[test]
fn the_modules_of_the_example_are_planned_without_a_cluster() {
    for entry in crate::world::root().join("examples/platform/modules").read_dir().unwrap() {
        let folder = entry.unwrap().path();
        if folder.is_dir() {
            let output = crate::cli::barbless(&["plan", folder.to_str().unwrap()]);
            assert_eq!(output.status.code(), Some(3), "{}: {}", folder.display(), crate::cli::text(&output.stderr));
        }
    }
}
