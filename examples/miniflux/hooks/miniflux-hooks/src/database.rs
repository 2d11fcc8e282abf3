//! Backs up and restores the database, and rotates its password. Each hook runs a Job and waits for it.

use std::time::Duration;

use barbless_sdk::declaration::Binding;
use barbless_sdk::object;
use barbless_sdk::prelude::*;

use crate::{PASSWORD_CHARS, ROLE_LABEL};

#[cfg(test)]
mod tests;

/// As in `templates/_helpers.tpl`.
const IMAGE: &str = "docker.io/library/postgres:17-alpine";

/// A dump gets its name only when it is complete. The names sort by time.
const DUMP: &str = r#"
pg_dump --format=custom --file="$BACKUP.part"
sync "$BACKUP.part"
mv "$BACKUP.part" "$BACKUP.dump"
ls -r ./*.dump | tail -n "+$((KEEP + 1))" | xargs -r rm
"#;

/// One transaction, so that a failure changes nothing. It also drops the tables that later versions have added.
const RESTORE: &str = r#"
[ "$BACKUP" = latest ] && file=$(ls -r ./*.dump | head -n 1) || file=$BACKUP.dump
[ -f "$file" ] || { echo "there is no backup $BACKUP, only:"; ls; exit 1; }
pg_restore --file=/tmp/restore.sql "$file"
psql -X --quiet --single-transaction --set=ON_ERROR_STOP=1 \
    --command='DROP SCHEMA public CASCADE; CREATE SCHEMA public' --file=/tmp/restore.sql
"#;

/// An earlier Job may have changed the password already.
const ROTATE: &str = r#"
PGPASSWORD=$NEXT_PASSWORD psql -X --command='SELECT 1' >/dev/null 2>&1 ||
    echo "ALTER ROLE miniflux PASSWORD '$NEXT_PASSWORD'" | psql -X --set=ON_ERROR_STOP=1
"#;

const RESTORE_PARAMETERS: &str = "
type: object
properties:
  backup: {type: string, description: The name of the backup., pattern: '^[-0-9A-Za-z]+$', default: latest}
";

fn schedule(settings: Value, _instance: &Identity) -> Result<Vec<Binding>> {
    Ok(Vec::from_iter(settings["backup"]["schedule"].as_str().map(|crontab| Binding::schedule("backup", crontab))))
}

/// Dumps the database to a volume: before an upgrade that touches it, on a schedule, and on request.
#[hook(before_apply, action(name = "backup", description = "Back up the database now."), from_settings = schedule)]
fn dump(ctx: &mut Context) -> Result<()> {
    if *ctx.cause() == Cause::BeforeApply {
        let plan = ctx.plan()?;
        // A rollback must also work while the database is down.
        let touches_database = plan.changes.iter().any(|it| it.kind == "StatefulSet" || it.kind == "Job");
        if plan.action != ReleaseAction::Upgrade || !touches_database {
            return Ok(());
        }
    }
    let task = ctx.task()?;
    let name = format!("{}-{}", task.start_time.to_string().replace(['-', ':'], ""), task.id);
    let keep: u32 = ctx.settings().require("/backup/keep")?;
    ctx.patches().create_if_not_exists(&backup_volume(ctx)?)?;
    let variables = [json!({"name": "BACKUP", "value": name}), json!({"name": "KEEP", "value": keep.to_string()})];
    ctx.run_job(&with_backups(ctx, job(ctx, "dump", DUMP, &variables)?))?;
    log::info!(backup = name, "the database is backed up");
    Ok(())
}

/// Replaces the contents of the database.
#[hook(action(name = "restore", description = "Replace the database by a backup.", parameters = RESTORE_PARAMETERS))]
fn restore(ctx: &mut Context) -> Result<()> {
    let variable = json!({"name": "BACKUP", "value": ctx.parameters::<Value>()?["backup"]});
    ctx.patches().create_if_not_exists(&backup_volume(ctx)?)?;
    ctx.run_job(&with_backups(ctx, job(ctx, "restore", RESTORE, &[variable])?))
}

/// Gives the database a new password. That is in a Secret of its own before the database gets it, so no interruption loses it,
/// and the next rotation completes one that was cancelled.
#[hook(
    action(name = "rotate-password", description = "Give the database a new password."),
    kubernetes(
        name = "next", api_version = "v1", kind = "Secret", labels("miniflux.example.com/role" = "next-password"),
        synchronization = false,
    ),
)]
fn rotate(ctx: &mut Context) -> Result<()> {
    if !matches!(ctx.cause(), Cause::Action(_)) {
        return Ok(());
    }
    let name = ctx.object_name("next-password");
    let Some(secret) = ctx.snapshot("next")?.find(&name) else {
        ctx.patches().create_if_not_exists(&ctx.labelled(json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "metadata": {"name": name, "labels": {ROLE_LABEL: "next-password"}},
            "data": {"database": object::base64_encode(ctx.random().password(PASSWORD_CHARS))},
        }))?)?;
        return Err(Error::not_yet("the new password is being stored", Duration::from_secs(1)));
    };
    // The Job is named after its Secret, so one that was deleted and made again gets a Job of its own.
    let uid = secret.get::<String>("/metadata/uid")?.unwrap_or_default();
    let job_name = format!("rotate{}", uid.get(..4).unwrap_or_default());
    ctx.run_job(&job(ctx, &job_name, ROTATE, &[password_variable("NEXT_PASSWORD", &name)])?)?;

    let password = secret.get::<String>("/data/database")?.ok_or_else(|| crate::incomplete(&name))?;
    let next = ObjectRef::new("v1", "Secret", name);
    // If the snapshot is outdated, this fails and stops the others.
    ctx.patches()
        .ignore_missing_object()
        .json_patch(&next, &json!([{"op": "test", "path": "/data/database", "value": password}]))?;
    let credentials = ObjectRef::new("v1", "Secret", ctx.object_name("credentials"));
    ctx.patches().merge_patch(&credentials, &json!({"data": {"database": password}}))?;
    // The next render writes the same, but none follows in maintenance mode or while a rollback is frozen.
    let url = format!(
        "postgres://miniflux:{}@{}/miniflux?sslmode=disable",
        object::base64_decode(&password)?,
        ctx.object_name("database")
    );
    let rendered = ObjectRef::new("v1", "Secret", ctx.object_name("env"));
    let data = json!({"databasePassword": password, "databaseUrl": object::base64_encode(url)});
    ctx.patches().ignore_missing_object().merge_patch(&rendered, &json!({"data": data}))?;
    ctx.patches().delete(&next, Propagation::Background);
    Ok(())
}

/// It is not in the templates, because it is needed before they are applied.
fn backup_volume(ctx: &Context) -> Result<Value> {
    ctx.labelled(json!({
        "apiVersion": "v1",
        "kind": "PersistentVolumeClaim",
        "metadata": {"name": ctx.object_name("backups")},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "storageClassName": ctx.settings().get::<String>("/storage/className")?,
            "resources": {"requests": {"storage": ctx.settings().require::<String>("/backup/size")?}},
        },
    }))
}

fn with_backups(ctx: &Context, mut job: Value) -> Value {
    let pod = &mut job["spec"]["template"]["spec"];
    pod["volumes"] = json!([{"name": "backups", "persistentVolumeClaim": {"claimName": ctx.object_name("backups")}}]);
    pod["containers"][0]["volumeMounts"] = json!([{"name": "backups", "mountPath": "/backups"}]);
    pod["containers"][0]["workingDir"] = "/backups".into();
    job
}

fn password_variable(name: &str, secret: &str) -> Value {
    json!({"name": name, "valueFrom": {"secretKeyRef": {"name": secret, "key": "database"}}})
}

/// A Job whose script can log in to the database.
fn job(ctx: &Context, name: &str, script: &str, variables: &[Value]) -> Result<Value> {
    let mut env = vec![
        json!({"name": "PGHOST", "value": ctx.object_name("database")}),
        json!({"name": "PGUSER", "value": "miniflux"}),
        password_variable("PGPASSWORD", &ctx.object_name("credentials")),
    ];
    env.extend_from_slice(variables);
    let pod = json!({
        "restartPolicy": "Never",
        "automountServiceAccountToken": false,
        "securityContext": {"runAsNonRoot": true, "runAsUser": 70, "fsGroup": 70, "seccompProfile": {"type": "RuntimeDefault"}},
        "containers": [{
            "name": name,
            "image": IMAGE,
            "command": ["sh", "-euc", script],
            "env": env,
            "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}},
        }],
    });
    ctx.labelled(json!({
        "apiVersion": "batch/v1",
        "kind": "Job",
        "metadata": {"name": ctx.object_name(name)},
        "spec": {"backoffLimit": 3, "ttlSecondsAfterFinished": 7 * 24 * 3600, "template": {"spec": pod}},
    }))
}
