//! Hooks that leave a ConfigMap for each run. Records of runs go with a process that is killed; these stay.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

fn mark(ctx: &Context, stage: &str) -> Result<()> {
    if ctx.settings().get_or("/failIn", String::new())? == stage {
        return Err(Error::new("AsAsked", format!("{stage} fails")));
    }
    let name = ctx.object_name(&format!("mark-{}", ctx.random().password(12).to_lowercase()));
    ctx.patches().create(&json!({
        "apiVersion": "v1", "kind": "ConfigMap",
        "metadata": {"name": name, "labels": {"witness": ctx.object_name(stage)}},
    }))
}

/// Also makes what only the purge of orphans removes.
#[hook(on_startup, order = 1)]
fn startup(ctx: &mut Context) -> Result<()> {
    let orphan = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": ctx.object_name("orphan")}});
    ctx.patches().create_if_not_exists(&ctx.labelled(orphan)?)?;
    mark(ctx, "onStartup")
}

#[hook(before_helm, order = 1)]
fn before(ctx: &mut Context) -> Result<()> {
    mark(ctx, "beforeHelm")
}

#[hook(before_delete_helm, order = 1)]
fn leaving(ctx: &mut Context) -> Result<()> {
    mark(ctx, "beforeDeleteHelm")
}

#[hook(after_delete_helm, order = 1)]
fn left(ctx: &mut Context) -> Result<()> {
    mark(ctx, "afterDeleteHelm")
}
