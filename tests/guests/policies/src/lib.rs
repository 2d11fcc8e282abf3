//! Hooks with a readiness binding and with queues per binding.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[hook(readiness(period_seconds = 1), kubernetes(
    name = "leader", api_version = "v1", kind = "ConfigMap", names("leader"), events(), synchronization = false,
))]
fn probe(ctx: &mut Context) -> Result<()> {
    match ctx.snapshots::<Value>("leader")?.is_empty() {
        true => Err(Error::new("NoLeader", "there is no leader")),
        false => Ok(()),
    }
}

#[hook(
    queue = "strict",
    schedule(name = "required", crontab = "0 0 29 2 *"),
    schedule(name = "optional", crontab = "0 0 29 2 *", queue = "lenient", allow_failure)
)]
fn failing(_: &mut Context) -> Result<()> {
    Err(Error::new("Broken", "it always fails"))
}
