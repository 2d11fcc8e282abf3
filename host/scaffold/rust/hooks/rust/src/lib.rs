use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[hook(before_helm)]
fn greet(ctx: &mut Context) -> Result<()> {
    let name: String = ctx.settings().get_or("/greetingName", "world".to_owned())?;
    ctx.values().set("/internal/greeting", &format!("Hello, {name}!"))
}
