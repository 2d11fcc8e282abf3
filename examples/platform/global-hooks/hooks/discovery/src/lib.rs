//! Global hooks. What they set is `/global` for every module and `.Platform` for every application.

use std::collections::BTreeSet;

use barbless_sdk::prelude::*;

barbless_sdk::component!();

/// Finds the zones of the cluster. Each change of a global value runs all modules, so it keeps no count of nodes.
#[hook(kubernetes(
    name = "nodes", api_version = "v1", kind = "Node",
    labels("topology.kubernetes.io/zone" exists), jq = r#".metadata.labels["topology.kubernetes.io/zone"]"#,
))]
fn zones(ctx: &mut Context) -> Result<()> {
    let zones = BTreeSet::from_iter(ctx.snapshots::<String>("nodes")?);
    ctx.values().set("/discovery/zones", &zones)
}

/// Enables the module `headroom` where there is a second zone for Pods to move to.
#[hook(before_all, order = 10)]
fn switches(ctx: &mut Context) -> Result<()> {
    let zones: Vec<String> = ctx.values().require("/discovery/zones")?;
    ctx.values().set("/headroomEnabled", &(zones.len() > 1))
}

/// Logs what the platform consists of.
#[hook(after_all, order = 10)]
fn report(ctx: &mut Context) -> Result<()> {
    let modules: Vec<String> = ctx.values().require("/global/enabledModules")?;
    log::info!(modules = modules.join(","), "converged");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_zone_enables_headroom() {
        for (second, enabled) in [("a", false), ("b", true)] {
            let found =
                TestContext::builder().snapshot("nodes", vec![json!("a"), json!(second)]).run(zones).expect_ok();
            let context = TestContext::builder().values(found.values().clone()).cause(Cause::BeforeAll);
            assert_eq!(context.run_hook::<switches>().expect_ok().values()["headroomEnabled"], enabled);
        }
    }
}
