//! Backs up the notes with a Job, and reports failed revisions.

use std::time::Duration;

use barbless_sdk::declaration::{Binding, KubernetesBinding};
use barbless_sdk::prelude::*;

const OWNER_LABEL: &str = "packages.deckhouse.io/instance";
const PARAMETERS: &str = "
type: object
properties:
  label: {type: string, description: Starts the name of the Job., pattern: '^[a-z]{1,12}$', default: manual}
";

/// Only the Jobs of this instance. They never trigger a run.
fn own_jobs(_settings: Value, instance: &Identity) -> Result<Vec<Binding>> {
    let mut jobs = KubernetesBinding::new("jobs", "batch/v1", "Job").label(OWNER_LABEL, &instance.name);
    jobs.execute_on_events.clear();
    jobs.execute_on_synchronization = false;
    Ok(vec![jobs.into()])
}

/// Makes a backup and waits for it.
#[hook(
    before_apply,
    action(name = "backup", description = "Back up the notes now.", parameters = PARAMETERS),
    from_settings = own_jobs
)]
fn backup(ctx: &mut Context) -> Result<()> {
    // The name is the same in each run for one revision or request.
    let name = match ctx.cause() {
        Cause::Action(call) => {
            format!("{}-{}", ctx.parameters::<Value>()?["label"].as_str().unwrap_or_default(), call.id)
        }
        _ if ctx.plan()?.action == ReleaseAction::Install => return Ok(()),
        _ => format!("before-{}", ctx.plan()?.revision),
    };
    let job = ctx.snapshot("jobs")?.find(&ctx.object_name(&name));
    match job {
        Some(job) if job.get::<u32>("/status/succeeded")? > Some(0) => return Ok(()),
        Some(job) if job.get::<u32>("/status/failed")? > Some(0) => {
            return Err(
                Error::new("BackupFailed", format!("Job {} has failed", job.name())).hint("delete it to try again")
            );
        }
        Some(_) => {}
        None => start_job(ctx, &name)?,
    }
    Err(Error::not_yet(format!("the backup {name} is running"), Duration::from_secs(1)))
}

fn schedule(settings: Value, _instance: &Identity) -> Result<Vec<Binding>> {
    Ok(Vec::from_iter(settings["schedule"].as_str().map(|crontab| Binding::schedule("regular", crontab))))
}

#[hook(from_settings = schedule)]
fn scheduled(ctx: &mut Context) -> Result<()> {
    start_job(ctx, &format!("at-{}", ctx.now().unix_ms() / 1000))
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
fn start_job(ctx: &mut Context, name: &str) -> Result<()> {
    let instance = ctx.instance().name.clone();
    let container = json!({
        "name": "backup",
        "image": "busybox:1.37",
        "command": ["printenv", "text"],
        "envFrom": [{"configMapRef": {"name": format!("{instance}-notes")}}],
    });
    ctx.patches().create_if_not_exists(&json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": ctx.object_name(name), "labels": {OWNER_LABEL: instance}},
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
        assert_eq!(outcome.expect_error().message(), "the backup before-2 is running");
    }
}
