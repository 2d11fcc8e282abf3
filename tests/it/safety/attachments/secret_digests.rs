//! No output lets its reader test a guess at a Secret that `restart-on-change` follows.

use base64::prelude::*;
use sha2::{Digest as _, Sha256};

use super::*;
use crate::charts::standalone::run;
use crate::support::{TestEngine, nothing, with_script};

const EXTENSION: &str = include_str!("../../../../host/engine/extensions/restart-on-change/hooks/main.ts");

fn secret(password: &str) -> Value {
    let data = json!({"password": BASE64_STANDARD.encode(password)});
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "login"}, "data": data})
}

/// What a reader who knows the salt computes from a guess.
fn guess(salt: &str, password: &str) -> String {
    hex::encode(&Sha256::digest(json!([salt, secret(password)["data"], null]).to_string())[..8])
}

fn server() -> String {
    let mut server = deployment("server").0;
    server["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([{"secretRef": {"name": "login"}}]);
    server.to_string()
}

fn annotation(deployment: &Value) -> Value {
    deployment["spec"]["template"]["metadata"]["annotations"]["packages.deckhouse.io/restart-on-change"].clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_the_annotation_nor_a_run_confirms_a_guess() {
    let cli = TestCli::new().await;
    let read = json!([permission("", "Secret", &["watch"])]);
    let env = &cli.env;
    allow(env, &read);
    let manifest = format!("permissions: {read}");
    let watch = r#"hook("watch", { beforeHelm: 1, kubernetes: [{ name: "login", apiVersion: "v1", kind: "Secret",
      nameSelector: { matchNames: ["login"] } }] }, () => {});"#;
    env.publish(
        &plain("shop", "1.0.0", &manifest).with("templates/server.yaml", &server()).with("hooks/a.js", &script(watch)),
    );
    let created = env.send("POST", "api/v1", "secrets", &secret("winter2026")).await.unwrap();
    let uid = created["metadata"]["uid"].as_str().unwrap();
    let _operator = cli.operator().await;
    let mut entry = extension("restart-on-change", json!({"objects": [{"kind": "Secret", "name": "login"}]}));
    entry["permissions"] = read;
    create(env, json!({"extensions": [entry]})).await;
    env.ready("web").await;

    let digest = guess(uid, "winter2026");
    let first = annotation(&env.object("apps/v1", "Deployment", "server").await);
    assert!(first.is_string() && first != digest, "{first}");
    cli.shows("debug dump web --show-secrets", &[&digest]).await;
    let mut shown = cli.shows("debug dump web", &["restartOnChange"]).await;
    let mut snapshots = Vec::new();
    for record in env.ready("web").await["status"]["recentRuns"].as_array().unwrap() {
        let run = cli.json(&format!("runs {}", record["id"]), &[]).await;
        snapshots.extend(run["snapshots"].get("login").map(|it| it["sha256"].clone()));
        shown += &run.to_string();
    }
    assert!(!shown.contains(&digest), "{shown}");
    assert!(!snapshots.is_empty() && snapshots.iter().all(|it| it == "(redacted)"), "{snapshots:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_new_release_is_the_same_for_a_right_and_a_wrong_guess() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    let mut entry = extension("restart-on-change", json!({"objects": [{"kind": "Secret", "name": "login"}]}));
    entry["permissions"] = json!([permission("", "Secret", &["watch"])]);
    let login = "{apiVersion: v1, kind: Secret, stringData: {password: {{ .Values.password }} }, \
                 metadata: {name: login, annotations: {checksum/secret: '{{ sha256sum .Values.password }}'}}}";
    std::fs::create_dir_all(env.path("web/templates")).unwrap();
    for (path, text) in [
        ("web/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}".to_owned()),
        ("web/templates/login.yaml", login.to_owned()),
        ("web/templates/server.yaml", server()),
        ("restart.yaml", json!({"extensions": [entry]}).to_string()),
    ] {
        std::fs::write(env.path(path), text).unwrap();
    }
    let annotations = async |password: &str| {
        let plan =
            run(&env, &format!("plan web --no-cluster --attach restart.yaml --set password={password}"), 3).await;
        let lines = plan.lines().filter(|it| it.contains("restart-on-change: ") || it.contains("checksum/secret: "));
        Vec::from_iter(lines.filter(|it| it.trim_start().starts_with('+')).map(str::to_owned))
    };
    let right = annotations("winter2026").await;
    assert_eq!(right.len(), 2, "{right:?}");
    assert_eq!(right, annotations("spring2027").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_annotation_of_an_earlier_release_stays_until_the_data_changes() {
    const SALT: &str = "an earlier UID";
    let engine = TestEngine::new().await;
    let secrets = kube::Api::<k8s_openapi::api::core::v1::Secret>::namespaced(engine.api.client(), engine.namespace());
    let write = async |password| {
        secrets
            .patch("login", &kube::api::PatchParams::apply("test"), &kube::api::Patch::Apply(secret(password)))
            .await
            .unwrap();
    };
    write("winter2026").await;
    let observed = json!({"restartOnChange": {"Secret.login": {"salt": SALT, "digest": guess(SALT, "winter2026")}}});
    let objects = json!({"type": "array", "default": [{"kind": "Secret", "name": "login"}], "items": {"type": "object", "additionalProperties": true}});
    let package =
        crate::support::plain("shop", "1.0.0", &format!("permissions: [{}]", permission("", "Secret", &["watch"])))
            .with(
                "openapi/settings.yaml",
                &json!({"type": "object", "properties": {"objects": objects, "word": {"type": "string"}}}).to_string(),
            )
            .with("values.yaml", &observed.to_string())
            .with("templates/server.yaml", &server());
    let app = engine.install("web", with_script(&package, "hooks/main.ts", EXTENSION), nothing()).await;
    app.ready().await;
    let current = async || annotation(&app.object("apps/v1", "Deployment", "server").await.unwrap());
    assert_eq!(current().await, guess(SALT, "winter2026"));

    write("spring2027").await;
    app.change(json!({"word": "again"})).await;
    let is_new = async || Some(current().await).filter(|it| *it != guess(SALT, "winter2026")).ok_or_else(String::new);
    let second = eventually("a new annotation", is_new).await;
    assert!(second.is_string() && second != guess(SALT, "spring2027"), "{second}");
}
