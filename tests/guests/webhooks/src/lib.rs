//! Hooks that answer the API server. The annotation with the name of a hook tells it how to misbehave.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

fn misbehave(ctx: &Context, hook: &str, object: &Value) -> Result<()> {
    match object["metadata"]["annotations"][hook].as_str() {
        Some("panic") => panic!("it has {}", object["data"]),
        Some("write") => ctx.values().set("/internal/seen", &true),
        Some("chatter") => {
            (0..100).for_each(|_| log::info!("{}", "x".repeat(1000)));
            Ok(())
        }
        Some("spin") => loop {
            std::hint::black_box(());
        },
        _ => Ok(()),
    }
}

/// Refuses the names that are in its snapshot.
#[hook(
    validating(
        name = "guard.example.com",
        rule(api_version = "v1", resources("configmaps", "secrets"), operations("CREATE", "UPDATE")),
        rule(api_version = "webhooks.example.com/v2", resources("baskets"), operations("CREATE")),
        rule(api_version = "rbac.authorization.k8s.io/v1", resources("roles"), operations("CREATE", "UPDATE")),
        condition("not-exempt" = "object.metadata.name != 'exempt'"),
        timeout_seconds = 30,
    ),
    kubernetes(name = "banned", api_version = "v1", kind = "ServiceAccount", labels("banned" exists)),
)]
fn guard(ctx: &mut Context) -> Result<()> {
    ctx.validate(|request| {
        misbehave(ctx, "guard", &request.object)?;
        let banned = ctx.snapshot("banned")?.find(&request.name).is_some() || request.object["spec"]["v2"] == 99;
        Ok(if banned { Verdict::reject(format!("{} is banned", request.name)) } else { Verdict::allow() })
    })
}

/// Writes the value `word` into the data.
#[hook(mutating(
    name = "stamp.example.com",
    rule(api_version = "v1", resources("configmaps"), operations("CREATE")),
    labels("stamp" exists), ignore_failure, timeout_seconds = 2,
))]
fn stamp(ctx: &mut Context) -> Result<()> {
    ctx.mutate(|request| {
        misbehave(ctx, "stamp", &request.object)?;
        request.object["data"]["word"] = ctx.values().require("/word")?;
        Ok(Verdict::allow())
    })
}

/// Each version has one field, which is called as the version is.
#[hook(conversion(crd = "baskets.webhooks.example.com", steps("v1" -> "v2", "v2" -> "v3", "v3" -> "v2", "v2" -> "v1")))]
fn baskets(ctx: &mut Context) -> Result<()> {
    ctx.convert(|basket, from, to| {
        if basket["spec"][from] == 13 {
            return Err(Error::new("Unlucky", "no basket holds 13"));
        }
        basket["spec"] = json!({to: basket["spec"][from]});
        Ok(())
    })
}
