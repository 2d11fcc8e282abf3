//! Hooks for modules and for global hooks. Tests give them bindings (`hooks/bindings/*.yaml`); their own schedule never comes.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

/// Fails while the setting `fails` is true.
#[hook(name = "trace", schedule = "0 0 29 2 *")]
fn trace(ctx: &mut Context) -> Result<()> {
    if ctx.settings().get_or("/fails", false)? { Err(Error::new("AsAsked", "the settings say so")) } else { Ok(()) }
}

/// Sets a value for each key of the ConfigMaps of the snapshot `source`; their data is JSON.
#[hook(name = "copy", schedule = "0 0 29 2 *")]
fn copy(ctx: &mut Context) -> Result<()> {
    for object in ctx.snapshot("source")?.iter() {
        for (key, text) in object.get::<std::collections::BTreeMap<String, String>>("/data")?.unwrap_or_default() {
            ctx.values().set(&format!("/{key}"), &text.parse::<Value>().unwrap_or_default())?;
        }
    }
    Ok(())
}

/// Counts its runs in the value `runs`, up to the setting `most`.
#[hook(name = "count", schedule = "0 0 29 2 *")]
fn count(ctx: &mut Context) -> Result<()> {
    let runs = ctx.values().get::<u64>("/runs")?.unwrap_or_default() + 1;
    ctx.values().set("/runs", &runs.min(ctx.settings().get_or("/most", 0)?))
}
