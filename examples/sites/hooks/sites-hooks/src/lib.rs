//! A controller that gives each Site a page, a Service and an entry in a directory.

use barbless_sdk::prelude::*;

#[cfg(test)]
mod tests;

#[derive(Deserialize)]
struct Site {
    metadata: Metadata,
    spec: SiteSpec,
}

#[derive(Deserialize)]
struct Metadata {
    name: String,
}

#[derive(Deserialize)]
struct SiteSpec {
    title: String,
    port: i64,
}

#[hook(
    kubernetes(name = "sites", api_version = "example.com/v1", kind = "Site", for_each, finalizer = "example.com/directory"),
    kubernetes(name = "pages", api_version = "v1", kind = "ConfigMap", labels("example.com/site" exists), owned),
    kubernetes(name = "services", api_version = "v1", kind = "Service", labels("example.com/site" exists), owned),
    // If the directory is created again, every Site needs its entry back.
    kubernetes(name = "directory", api_version = "v1", kind = "ConfigMap", labels("example.com/directory" exists), fields("/metadata/uid")),
)]
fn site(ctx: &mut Context) -> Result<()> {
    let site: Site = ctx.object()?;
    let directory = ObjectRef::new("v1", "ConfigMap", ctx.object_name("directory"));
    if ctx.is_cleanup() {
        // Kubernetes deletes the owned objects. The directory has no owner.
        let entry = json!({"data": {site.metadata.name: null}});
        return ctx.patches().ignore_missing_object().merge_patch(&directory, &entry);
    }

    // Operations stop at the first that is refused, so the report precedes them.
    let failure = ctx.last_failure();
    if let Some(failure) = &failure {
        ctx.set_status(&json!({"conditions": [ctx.condition("Ready", false, &failure.reason, &failure.message)?]}))?;
        ctx.emit_warning(&failure.reason, &failure.message)?;
    }
    for child in children(&site) {
        ctx.patches().force().apply(&ctx.with_owner(&child)?)?;
    }
    ctx.patches().merge_patch(&directory, &json!({"data": {site.metadata.name: site.spec.title}}))?;
    if failure.is_none() {
        ctx.set_status(&json!({"conditions": [ctx.condition("Ready", true, "Published", "")?]}))?;
    }
    Ok(())
}

fn children(Site { metadata: Metadata { name }, spec }: &Site) -> [Value; 2] {
    let labels = json!({"example.com/site": name});
    let metadata = json!({"name": format!("site-{name}"), "labels": labels});
    [
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"index.html": spec.title}}),
        json!({
            "apiVersion": "v1",
            "kind": "Service",
            "metadata": metadata,
            "spec": {"selector": labels, "ports": [{"port": spec.port}]},
        }),
    ]
}

barbless_sdk::component!();
