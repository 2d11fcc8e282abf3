//! Secrets that hooks and templates copy into the notes and into ordinary objects.

use barbless_engine::redaction::sources::SecretSources;

use super::*;
use crate::charts::standalone::run;

const CONFIG: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: web-config}, data: {word: '{{ .Values.word }}'}}";
const NOTES: &str = "Connect to {{ .Values.word }} with {{ .Values.API_TOKEN }}.";
const REDACTED_NOTES: &str = "Connect to (redacted) with (redacted).";
const TOKEN: &str = r#"hook("token", { beforeHelm: 1 }, (ctx) => ctx.values.set("/API_TOKEN", "canary" + "-token"));"#;

/// The chart `packages/web`, and `attach.yaml`, which gives it a value from the Secret `vault`.
async fn prepare(env: &OperatorEnv) {
    let source = json!({"kind": "Secret", "name": "vault", "field": "/data/word", "to": "/word"});
    let mut reader = extension("values-from-object", json!({"values": [source]}));
    reader["permissions"] = json!([permission("", "Secret", &["watch"])]);
    allow(env, &reader["permissions"]);
    let attachments = json!({"extensions": [reader], "hooks": [inline("token", TOKEN)]}).to_string();
    std::fs::create_dir_all(env.path("packages/web/templates")).unwrap();
    for (path, text) in [
        ("packages/web/Chart.yaml", "{apiVersion: v2, name: web, version: 1.0.0}"),
        ("packages/web/templates/config.yaml", CONFIG),
        ("packages/web/templates/NOTES.txt", NOTES),
        ("attach.yaml", attachments.as_str()),
        ("none.yaml", "{hooks: [], extensions: []}"),
    ] {
        std::fs::write(env.path(path), text).unwrap();
    }
    let secret = json!({"metadata": {"name": "vault"}, "stringData": {"word": "canary-first"}});
    env.send("POST", "api/v1", "secrets", &secret).await.unwrap();
}

async fn rotate(env: &OperatorEnv) {
    env.send("PATCH", "api/v1", "secrets/vault", &json!({"stringData": {"word": "canary-second"}})).await.unwrap();
}

async fn assert_redacted(env: &OperatorEnv, line: &str, expected: &str) {
    let shown = run(env, line, 0).await;
    assert!(shown.contains(expected) && !shown.contains("canary-"), "{line}: {shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_from_a_secret_stays_out_of_the_notes_and_of_plans_after_its_rotation() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    prepare(&env).await;
    let flags = "web packages/web --no-operator --skip-background-hooks --yes";
    assert_redacted(&env, &format!("install {flags} --attach attach.yaml"), REDACTED_NOTES).await;
    assert_eq!(data(&env).await["word"], "canary-first");
    rotate(&env).await;
    assert_redacted(&env, &format!("upgrade {flags} --dry-run"), "(redacted: before)").await;
    assert_redacted(&env, &format!("upgrade {flags}"), REDACTED_NOTES).await;
    assert_eq!(data(&env).await["word"], "canary-second");

    // Only the record knows now that the value is secret.
    env.send("DELETE", "api/v1", "secrets/vault", &json!({})).await.unwrap();
    assert_redacted(&env, &format!("upgrade {flags} --attach none.yaml --dry-run"), "word: (redacted)").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_records_of_an_operator_say_what_is_secret_in_their_notes() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    prepare(&env).await;
    let operator = env.operator(&[]).await;
    operator.leads().await;
    let flags = format!("--repository local --yes --operator-namespace {}", env.api.namespace());
    assert_redacted(&env, &format!("install web packages/web --attach attach.yaml {flags}"), REDACTED_NOTES).await;
    rotate(&env).await;
    assert_redacted(&env, &format!("upgrade web packages/web --set other=1 {flags}"), REDACTED_NOTES).await;

    let history = env.cluster.release_history(&env.id("web")).await.unwrap();
    assert_eq!(history[0].notes.trim(), "Connect to canary-first with canary-token.");
    for record in &history {
        let secrets = SecretSources { records: std::slice::from_ref(record), ..SecretSources::default() }.secrets();
        assert_eq!(secrets.mask_text(record.notes.trim()), REDACTED_NOTES);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_secret_that_a_template_looked_up_stays_redacted_after_its_rotation() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    prepare(&env).await;
    let lookup = r#"(lookup "v1" "Secret" .Release.Namespace "vault").data.word | b64dec"#;
    for (file, text) in [("config.yaml", CONFIG), ("NOTES.txt", NOTES)] {
        std::fs::write(env.path("packages/web/templates").join(file), text.replace(".Values.word", lookup)).unwrap();
    }
    assert_redacted(&env, "install web packages/web --no-operator --yes", "Connect to (redacted) with").await;
    rotate(&env).await;
    assert_redacted(&env, "upgrade web packages/web --no-operator --dry-run", "(redacted: before)").await;
}
