//! Three ways to give each ConfigMap the label `owner`.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

/// Reads only the new objects.
#[hook(kubernetes(name = "maps", api_version = "v1", kind = "ConfigMap", labels("reads" = "change"), events(added)))]
fn change(ctx: &mut Context) -> Result<()> {
    let changed = ctx.changed();
    label(ctx, &changed)
}

/// Reads all objects, and runs again after its own patch.
#[hook(kubernetes(name = "maps", api_version = "v1", kind = "ConfigMap", labels("reads" = "snapshot")))]
fn snapshot(ctx: &mut Context) -> Result<()> {
    let all = ctx.snapshot("maps")?;
    label(ctx, &all)
}

/// Runs for each object. It fails for one with the label `bad`.
#[hook(kubernetes(name = "maps", api_version = "v1", kind = "ConfigMap", labels("reads" = "object"), for_each))]
fn object(ctx: &mut Context) -> Result<()> {
    let one = ctx.snapshot("maps")?;
    for map in one.iter() {
        if map.get::<String>("/metadata/labels/bad")?.is_some() {
            return Err(Error::new("Bad", "the object has the label `bad`"));
        }
    }
    label(ctx, &one)
}

fn label(ctx: &mut Context, maps: &barbless_sdk::snapshot::Snapshot) -> Result<()> {
    for map in maps.iter() {
        if map.get::<String>("/metadata/labels/owner")?.is_none() {
            let target = ObjectRef::new("v1", "ConfigMap", map.name());
            ctx.patches().merge_patch(&target, &json!({"metadata": {"labels": {"owner": "unknown"}}}))?;
        }
    }
    Ok(())
}
