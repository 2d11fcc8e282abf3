//! Bindings from settings are replaced, and checked as declared ones are.

use super::*;

/// The setting is the binding.
const HOOK: &str = r#"
hook("h", { fromSettings: ({ settings }) => JSON.parse(settings.text) }, (ctx) => {
  mark(ctx, ctx.trigger === "schedule" ? ctx.binding : `${ctx.snapshot("chosen").map((it) => it.data.text)}`);
});"#;

fn watching(kind: &str, name: &str) -> Value {
    let binding = json!({"name": "chosen", "kind": kind, "nameSelector": {"matchNames": [name]}});
    json!({"settings": {"text": json!({"kubernetes": [binding]}).to_string()}})
}

fn scheduled(crontab: &str) -> Value {
    json!({"settings": {"text": json!({"schedule": [{"name": "tick", "crontab": crontab}]}).to_string()}})
}

#[tokio::test(flavor = "multi_thread")]
async fn new_settings_replace_the_bindings_unless_those_are_refused() {
    let env = OperatorEnv::new().await;
    allow(&env, &config_map_access());
    env.publish(&plain("shop", "1.0.0", "").with("values.yaml", "word: fixed"));
    let put = async |name: &str, text: &str| {
        let object =
            json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"text": text}});
        env.cluster.apply_object("test", env.api.namespace(), &object).await.unwrap();
    };
    put("first", "of first").await;
    put("second", "of second").await;
    let operator = env.operator(&[]).await;
    create(&env, json!({"hooks": marking(HOOK), "settings": watching("ConfigMap", "first")["settings"]})).await;
    wait_for_mark(&env, "of first").await;
    // The next settings make no revision.
    env.ready("web").await;
    env.change("web", watching("ConfigMap", "second")).await;
    wait_for_mark(&env, "of second").await;
    put("first", "no longer watched").await;
    let mut operator = restart(&env, operator).await;

    for (spec, shown) in [
        (watching("Secret", "db"), "on Secret"),
        (scheduled("at noon"), "at noon"),
        (json!({"settings": {"text": "{"}}), "SettingsRejected"),
    ] {
        env.change("web", spec).await;
        says(&env, shown).await;
        put("second", shown).await;
        wait_for_mark(&env, shown).await;
        operator.stop().await;
        operator = env.operator(&[]).await;
        let text = format!("{shown}, after a restart");
        put("second", &text).await;
        wait_for_mark(&env, &text).await;
    }
    env.change("web", scheduled("* * * * * *")).await;
    assert!(!wait_for_mark(&env, "tick").await.contains(&"no longer watched".to_owned()));
    env.delete("web").await;
}
