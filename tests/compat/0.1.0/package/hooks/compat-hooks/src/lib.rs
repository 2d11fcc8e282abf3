//! Hooks written against SDK 0.1.0. They must compile and pass without edits.

use std::time::Duration;

use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[check_settings]
fn check_settings(settings: Value) -> Verdict {
    if settings["word"] == "" { Verdict::allow().warn("word is empty") } else { Verdict::allow() }
}

#[hook(before_helm, order = 10)]
fn token(ctx: &mut Context) -> Result<()> {
    let word: String = ctx.settings().get_or("/word", String::new())?;
    if word == "fail" {
        return Err(Error::new("BadWord", "word is 'fail'").hint("change it").retry_after(Duration::from_secs(1)));
    }
    log::info!(word = word, time = ctx.now().to_string(), "checking the token");
    let token = ctx.values().get::<String>("/internal/token")?.unwrap_or_else(|| ctx.random().password(24));
    ctx.values().set("/internal/token", &token)
}

#[hook(kubernetes(
    name = "inputs", api_version = "v1", kind = "ConfigMap",
    labels("example.com/input" = "true"), fields("/metadata/name", "/data"),
))]
fn index(ctx: &mut Context) -> Result<()> {
    let names: Vec<String> = ctx.snapshot("inputs")?.iter().map(|input| input.name()).collect();
    ctx.metrics().gauge_set("inputs", names.len() as f64, &[]);
    let index = ctx.labelled(json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": ctx.object_name("index")},
        "data": {"inputs": names.join(",")},
    }))?;
    ctx.patches().apply(&index)
}

#[test]
fn a_token_is_generated() {
    let outcome = TestContext::builder().settings(json!({"word": "a"})).run(token).expect_ok();
    assert_eq!(outcome.values()["internal"]["token"].as_str().map(str::len), Some(24));
}
