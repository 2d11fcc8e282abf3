//! Writes an object of its own, and edits one of the release.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[hook(before_helm)]
fn write(ctx: &mut Context) -> Result<()> {
    let seal =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "seal"}, "data": {"by": "component"}});
    ctx.patches().create_or_update(&seal)?;
    Ok(())
}

#[hook(after_render)]
fn edit(ctx: &mut Context) -> Result<()> {
    for mut object in ctx.rendered::<Value>()? {
        if object["metadata"]["name"] == "config" {
            object["data"]["sealed"] = json!("component");
            ctx.patches().create_or_update(&object)?;
        }
    }
    Ok(())
}
