//! The hook of the conformance suite.

use barbless_sdk::certificates::{self, Spec};
use barbless_sdk::http::Request;
use barbless_sdk::password_hashes;
use barbless_sdk::patches::Propagation;
use barbless_sdk::prelude::*;

barbless_sdk::component!();

fn config_map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}})
}

#[hook(before_helm, kubernetes(name = "inputs", api_version = "v1", kind = "ConfigMap", labels("role" = "input"), jq = ".data.word"))]
fn conformance(ctx: &mut Context) -> Result<()> {
    let setting = |name: &str| ctx.settings().require::<String>(name);
    let set = |name: &str, value: Value| ctx.values().set(&format!("/internal/{name}"), &value);
    let target = |kind: &str, name: &str| ObjectRef::new("v1", kind, name);
    match setting("/action")?.as_str() {
        "values" => {
            let words: Vec<String> = ctx.snapshot("inputs")?.to_vec()?;
            set("words", json!(words))?;
            set("copy", ctx.values().get_or("/internal/kept", json!(""))?)?;
            log::info!("collected");
            ctx.metrics().counter_add("conformance_runs", 1.0, &[("a", "b")]);
            ctx.metrics().gauge_set("conformance_words", words.len() as f64, &[]);
            ctx.values().remove("/internal/old")
        }
        "operations" => {
            ctx.patches().create(&config_map("a"))?;
            ctx.patches().create_if_not_exists(&config_map("b"))?;
            ctx.patches().create_or_update(&config_map("c"))?;
            ctx.patches().ignore_missing_object().merge_patch(&target("ConfigMap", "a"), &json!({"data": {"k": "v"}}))?;
            ctx.patches().json_patch(&target("ConfigMap", "a"), &json!([{"op": "remove", "path": "/data/k"}]))?;
            ctx.patches().jq_patch(&target("ConfigMap", "b"), r#".data.k = "v""#);
            ctx.patches().delete(&target("ConfigMap", "c"), Propagation::Background);
            Ok(())
        }
        "groups" => {
            let nodes = ctx.metrics().group("nodes");
            nodes.counter_add("conformance_seen", 1.0, &[]);
            nodes.expire();
            nodes.counter_add("conformance_seen", 2.0, &[]);
            Ok(())
        }
        "evict" => {
            ctx.patches().evict("", "web-0");
            Ok(())
        }
        "error" => {
            ctx.patches().create(&config_map("a"))?;
            Err(Error::new("NotReady", "the database is not ready"))
        }
        "crash" => panic!("out of range{}{}", setting("/token")?, setting("/text")?),
        "clock" => set("now", json!(ctx.now().unix_ms() / 1000)),
        "random" => set("random", json!([ctx.random().password(20)])),
        "cluster" => {
            let listed: Vec<Value> = ctx.cluster().list("v1", "Secret", "", "role=input")?;
            set("listed", listed.iter().map(|it| it["metadata"]["name"].clone()).collect())?;
            let found = ctx.cluster().get::<Value>(&target("Secret", "b"))?;
            log::info!(data = found.as_ref().map(|it| it["data"].to_string()).unwrap_or_default(), "read");
            set("found", json!(found.is_some()))?;
            set("missing", json!(ctx.cluster().get::<Value>(&target("Secret", "c"))?.is_none()))?;
            let foreign = ctx.cluster().get::<Value>(&target("Secret", "c").namespace("other"));
            set("foreignIsForbidden", json!(foreign.is_err_and(|it| it.code() == "ClusterReadForbidden")))
        }
        "http" => {
            let response = ctx.http(&Request::new(setting("/method")?, setting("/url")?))?;
            set("status", json!(response.status))?;
            set("body", json!(String::from_utf8_lossy(&response.body)))
        }
        "certificates" => {
            let name: String = ctx.values().require("/internal/dnsName")?;
            let spec = Spec::new("web").dns_names([name]).ip_addresses([[10u8, 0, 0, 1]]);
            let tls = certificates::ensure(ctx, ctx.values().get("/internal/tls")?, &spec)?;
            let client = ctx.values().get("/internal/client")?;
            set("client", json!(certificates::ensure_leaf(ctx, &tls.ca, client, &Spec::new("client"))?))?;
            set("tls", json!(tls))
        }
        "password" => {
            let password: String = ctx.values().require("/internal/password")?;
            let hash: Option<String> = ctx.values().get("/internal/hash")?;
            set("matched", json!(hash.as_ref().map_or(Ok(false), |it| password_hashes::verify(&password, it))?))?;
            set("hash", json!(password_hashes::ensure(ctx, hash, &password)?))
        }
        _ => Ok(()),
    }
}

#[check_settings]
fn check(settings: Value) -> Verdict {
    if settings["action"] == "rejected" { Verdict::reject("no such action") } else { Verdict::allow() }
}

#[hook(readiness)]
fn readiness(ctx: &mut Context) -> Result<()> {
    match ctx.settings().require::<String>("/action")?.as_str() {
        "error" => Err(Error::new("Unavailable", "no replica is available")),
        _ => Ok(()),
    }
}

#[hook(after_render)]
fn label(ctx: &mut Context) -> Result<()> {
    for mut object in ctx.rendered::<Value>()?.into_iter().filter(|it| it["kind"] == "Service") {
        object["metadata"]["labels"] = json!({"team": "shop"});
        ctx.patches().create_or_update(&object)?;
    }
    Ok(())
}

#[hook(schedule = "@yearly")]
fn wait(ctx: &mut Context) -> Result<()> {
    match ctx.settings().require::<String>("/action")?.as_str() {
        "wait" => Err(Error::not_yet("the database starts", std::time::Duration::from_secs(7))),
        _ => Ok(()),
    }
}

#[hook(after_helm)]
fn announce(ctx: &mut Context) -> Result<()> {
    let release = ctx.release()?;
    match release.action {
        barbless_sdk::ReleaseAction::Upgrade => ctx.set_output("from", release.previous_version.as_deref()),
        _ => Ok(()),
    }
}
