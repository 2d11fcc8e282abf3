//! A hook logs a value before a render has shown whether it is secret.

use super::values::write_chart;
use super::*;
use crate::charts::standalone::run;

/// No name says that a value is secret, and `part` is only a part of a line.
const VAULT: &str = "{apiVersion: v1, kind: Secret, metadata: {name: vault}, \
                     stringData: {a: '{{ .Values.whole }}', b: 'login {{ .Values.part }} now'}}";
const HOOKS: &str = r#"hook("make", { beforeHelm: 1 }, (ctx) => {
  if (ctx.values.get("/whole")) return;
  const whole = "canary" + "-" + crypto.randomUUID();
  const part = "canary" + "-" + crypto.randomUUID();
  const word = "harmless" + "-word";
  ctx.values.set("/whole", whole);
  ctx.values.set("/part", part);
  ctx.values.set("/word", word);
  ctx.log.info(`made ${whole} and ${part} for ${word}`);
});
hook("tell", { beforeHelm: 2 }, (ctx) => {
  ctx.log.info(`found ${ctx.values.get("/whole")}`);
  if (ctx.settings.text === "fail") throw new Error(`cannot use ${ctx.values.get("/part")}`);
});"#;

#[tokio::test(flavor = "multi_thread")]
async fn a_command_does_not_print_a_new_password() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    write_chart(&env, VAULT);
    std::fs::write(env.path("make.js"), script(HOOKS)).unwrap();
    let install = "install web web --attach make.js --no-operator --yes";
    let shown = run(&env, &format!("{install} --set text=fail"), 1).await;
    assert!(shown.contains("cannot use (redacted)") && !shown.contains("canary-"), "{shown}");
    let shown = run(&env, install, 0).await;
    assert!(shown.contains("made (redacted) and (redacted) for (redacted)"), "{shown}");
    assert!(shown.contains("found (redacted)") && !shown.contains("canary-"), "{shown}");
    assert_eq!(data(&env).await["word"], "harmless-word");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stored_run_shows_a_new_value_only_after_a_render_has_found_it_harmless() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    allow(env, &json!([]));
    env.publish(&plain("shop", "1.0.0", "").with("templates/vault.yaml", VAULT));
    let _operator = cli.operator().await;
    let assert_redacted = async |expected: &str| {
        let logs = cli.shows("logs web", &[expected, "found (redacted)", "cannot use (redacted)"]).await;
        let dump = cli.shows("debug dump web", &[]).await;
        assert!(!logs.contains("canary-") && !dump.contains("canary-"), "{logs}{dump}");
    };
    create(env, json!({"hooks": [inline("make", HOOKS)], "settings": {"text": "fail"}})).await;
    says(env, "cannot use (redacted)").await;
    assert_redacted("made (redacted) and (redacted) for (redacted)").await;

    env.change("web", json!({"settings": {"text": "go"}})).await;
    env.shows("web", "word", "harmless-word".into()).await;
    env.ready("web").await;
    assert_redacted("made (redacted) and (redacted) for harmless-word").await;
    cli.shows("logs web --show-secrets", &["made canary-"]).await;

    // Without the application, only the records know what is secret.
    env.delete("web").await;
    let logs = cli.shows("logs web", &["made (redacted) and (redacted) for harmless-word"]).await;
    assert!(!logs.contains("canary-"), "{logs}");
}
