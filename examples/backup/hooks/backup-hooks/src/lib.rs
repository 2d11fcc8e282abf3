//! Backs up the notes with a Job, and reports failed revisions.

use barbless_sdk::declaration::Binding;
use barbless_sdk::prelude::*;

const OWNER_LABEL: &str = "packages.deckhouse.io/instance";
const PARAMETERS: &str = "
type: object
properties:
  label: {type: string, description: Starts the name of the Job., pattern: '^[a-z]{1,12}$', default: manual}
";

/// Makes a backup and waits for it.
#[hook(
    before_apply,
    action(name = "backup", description = "Back up the notes now.", parameters = PARAMETERS)
)]
fn backup(ctx: &mut Context) -> Result<()> {
    match ctx.cause() {
        Cause::Action(_) => back_up(ctx, ctx.parameters::<Value>()?["label"].as_str().unwrap_or_default()),
        _ if ctx.plan()?.action == ReleaseAction::Install => Ok(()),
        _ => back_up(ctx, "before"),
    }
}

fn schedule(settings: Value, _instance: &Identity) -> Result<Vec<Binding>> {
    Ok(Vec::from_iter(settings["schedule"].as_str().map(|crontab| Binding::schedule("regular", crontab))))
}

#[hook(from_settings = schedule)]
fn scheduled(ctx: &mut Context) -> Result<()> {
    back_up(ctx, "at")
}

#[hook(on_failure)]
fn report(ctx: &mut Context) -> Result<()> {
    let failure = ctx.failure()?;
    ctx.patches().create_if_not_exists(&json!({
        "apiVersion": "v1",
        "kind": "ConfigMap",
        "metadata": {"name": ctx.object_name(&format!("failure-{}", failure.revision))},
        "data": {"reason": failure.reason, "message": failure.message},
    }))
}

/// The Job prints the notes. A real one would upload them.
fn back_up(ctx: &Context, name: &str) -> Result<()> {
    let instance = ctx.instance().name.clone();
    let container = json!({
        "name": "backup",
        "image": "busybox:1.37",
        "command": ["printenv", "text"],
        "envFrom": [{"configMapRef": {"name": format!("{instance}-notes")}}],
    });
    ctx.run_job(&json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": format!("{instance}-{name}"), "labels": {OWNER_LABEL: instance}},
        "spec": {
            "backoffLimit": 0,
            "ttlSecondsAfterFinished": 3600,
            "template": {"spec": {"restartPolicy": "Never", "containers": [container]}},
        },
    }))
}

barbless_sdk::component!();

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_upgrade_waits_for_its_backup() {
        let outcome = TestContext::builder().plan(ReleaseAction::Upgrade, &[]).run_hook::<backup>();
        assert_eq!(outcome.operations().len(), 1);
        assert_eq!(outcome.expect_error().message(), "Job test-before-test has not finished");
    }
}
