//! What the hooks of an ordinary package do: compute a value, follow objects, and look at things now and then.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[hook(before_helm, order = 1)]
fn prepare(ctx: &mut Context) -> Result<()> {
    let word = ctx.settings().get_or("/word", String::new())?;
    ctx.values().set("/internal/word", &word)
}

#[hook(kubernetes(name = "peers", api_version = "v1", kind = "ConfigMap", labels("peer" = "true"), fields("/metadata/name")))]
fn peers(ctx: &mut Context) -> Result<()> {
    let names: Vec<String> = ctx.snapshot("peers")?.iter().map(|peer| peer.name()).collect();
    ctx.values().set_if_changed("/internal/peers", &names).map(drop)
}

#[hook(schedule = "* * * * *")]
fn measure(ctx: &mut Context) -> Result<()> {
    let peers = ctx.values().get::<Vec<String>>("/internal/peers")?.unwrap_or_default();
    ctx.metrics().gauge_set("peers", peers.len() as f64, &[]);
    Ok(())
}
