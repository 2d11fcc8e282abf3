//! A hook that does what its parameter names.

use barbless_sdk::prelude::*;

const PARAMETERS: &str = "{type: object, properties: {step: {type: string}, count: {type: integer, default: 2}}}";

#[hook(action(name = "probe", parameters = PARAMETERS))]
pub(crate) fn probe(ctx: &mut Context) -> Result<()> {
    let parameters: Value = ctx.parameters()?;
    let config_map = |name: &str| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}});
    ctx.values().set("/internal", &parameters["count"])?;
    ctx.set_output("result", Some("set"))?;
    match parameters["step"].as_str().unwrap_or_default() {
        "settings" => ctx.values().set("/internal", &ctx.settings().all::<Value>()?.to_string()),
        "base" => ctx
            .values()
            .set("/internal", &[ctx.values().base::<Value>("/internal")?, ctx.values().base("/storage/size")?]),
        "nameless" => ctx.patches().create(&json!({"apiVersion": "v1", "kind": "ConfigMap"})),
        "output name" => ctx.set_output("two words", Some("text")),
        "long output" => ctx.set_output("long", Some(&"x".repeat(1025))),
        "job" => ctx.run_job(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "work"}})),
        "fail" => {
            ctx.patches().create(&config_map("skipped"))?;
            ctx.patches().on_failure().create(&config_map("report"))?;
            Err(Error::new("Broken", "on purpose"))
        }
        _ => Ok(()),
    }
}

barbless_sdk::component!();
