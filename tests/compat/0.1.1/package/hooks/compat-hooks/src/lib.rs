//! Hooks written against SDK 0.1.1. They must compile and pass without edits.

use std::time::Duration;

use barbless_sdk::http::Request;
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

/// Asks the server only once, because it exists only during the recording.
#[hook(before_helm, order = 20)]
fn license(ctx: &mut Context) -> Result<()> {
    let input: Option<Value> = ctx.cluster().get(&ObjectRef::new("v1", "ConfigMap", "input"))?;
    let inputs: Vec<Value> = ctx.cluster().list("v1", "ConfigMap", "", "example.com/input=true")?;
    ctx.metrics().group("inputs").gauge_set("listed", inputs.len() as f64, &[]);
    if ctx.values().get::<String>("/internal/license")?.is_some() {
        return Ok(());
    }
    let url = input.as_ref().and_then(|input| input["data"]["url"].as_str()).unwrap_or_default();
    let response = ctx.http(&Request::new("GET", url).header("accept", "text/plain").body(""))?;
    let license = format!("{} {} {}", inputs.len(), response.status, String::from_utf8_lossy(&response.body));
    ctx.values().set("/internal/license", &license)
}

#[hook(readiness(period_seconds = 3600), schedule(crontab = "0 0 29 2 *", queue = "reports", allow_failure))]
fn ready(_ctx: &mut Context) -> Result<()> {
    Ok(())
}

#[test]
fn a_license_is_requested() {
    let input = json!({"apiVersion": "v1", "kind": "ConfigMap", "data": {"url": "https://example.com/"},
        "metadata": {"name": "input", "labels": {"example.com/input": "true"}}});
    let context = TestContext::builder().cluster(vec![input]).http("GET", "https://example.com/", 200, "text");
    let outcome = context.run(license).expect_ok();
    assert_eq!(outcome.values()["internal"]["license"], "1 200 text");
    assert_eq!(outcome.metric_group("inputs").map(<[_]>::len), Some(1));
}

#[test]
fn certificates_and_hashes_are_kept_and_a_pod_is_evicted() {
    use barbless_sdk::certificates::{self, Spec};
    use barbless_sdk::password_hashes;

    let outcome = TestContext::builder().run(|ctx| {
        let day = Duration::from_secs(86_400);
        let spec = Spec::new("web").dns_names(["example.com"]).ip_addresses([[192, 0, 2, 1]]);
        let spec = spec.lifetime(day * 90).ca_lifetime(day * 900).renew_before(day);
        let issued = certificates::ensure(ctx, None, &spec)?;
        assert_eq!(certificates::ensure(ctx, Some(issued.clone()), &spec)?, issued);
        assert_eq!(certificates::ensure_leaf(ctx, &issued.ca, Some(issued.leaf.clone()), &spec)?, issued.leaf);

        let hash = password_hashes::hash(ctx, "secret")?;
        assert!(password_hashes::verify("secret", &hash)?);
        assert_eq!(password_hashes::ensure(ctx, Some(hash.clone()), "secret")?, hash);
        assert_eq!(password_hashes::htpasswd_line("user", &hash)?, format!("user:{hash}"));
        ctx.patches().evict("default", "web-0");
        Ok(())
    });
    assert_eq!(outcome.expect_ok().operations().len(), 1);
}

#[test]
fn a_token_is_generated() {
    let outcome = TestContext::builder().settings(json!({"word": "a"})).run(token).expect_ok();
    assert_eq!(outcome.values()["internal"]["token"].as_str().map(str::len), Some(24));
}
