//! A hook that allocates as many MiB as the setting `word` says.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[hook(before_helm)]
fn allocate(ctx: &mut Context) -> Result<()> {
    let mebibytes: String = ctx.settings().get_or("/word", String::new())?;
    std::hint::black_box(vec![0_u8; mebibytes.parse::<usize>().unwrap_or(0) << 20]);
    Ok(())
}
