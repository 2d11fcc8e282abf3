//! Hooks written against SDK 0.1.5 and the contract 0.2.2. They must compile and pass without edits.

use std::time::Duration;

use barbless_sdk::declaration::Binding;
use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[hook(before_helm, order = 30)]
fn announce(ctx: &mut Context) -> Result<()> {
    let word: String = ctx.settings().get_or("/word", String::new())?;
    if word == "later" {
        return Err(Error::not_yet("the word is 'later'", Duration::from_secs(1)));
    }
    log::info!(previous = ctx.release()?.previous_version.unwrap_or_default(), "announcing");
    ctx.set_output("announced", Some(&word))
}

#[hook(after_render)]
fn label(ctx: &mut Context) -> Result<()> {
    for mut object in ctx.rendered::<Value>()? {
        object["metadata"]["labels"]["team"] = json!("shop");
        ctx.patches().create_or_update(&object)?;
    }
    Ok(())
}

#[hook(before_apply)]
fn review(ctx: &mut Context) -> Result<()> {
    log::info!(revision = ctx.plan()?.revision, "reviewing");
    Ok(())
}

#[hook(on_failure)]
fn report(ctx: &mut Context) -> Result<()> {
    log::warn!(reason = ctx.failure()?.reason, "a revision has failed");
    Ok(())
}

fn leap_day(_settings: Value, instance: &Identity) -> Result<Vec<Binding>> {
    Ok(vec![Binding::schedule(&instance.name, "0 0 29 2 *")])
}

#[hook(
    action(name = "greet", description = "Log a greeting.", parameters = "{type: object, properties: {name: {type: string}}}"),
    from_settings = leap_day
)]
fn greet(ctx: &mut Context) -> Result<()> {
    if let Cause::Action(call) = ctx.cause() {
        log::info!(id = call.id, name = ctx.parameters::<Value>()?["name"], "greeting");
    }
    Ok(())
}

#[hook(action = "backup")]
fn backup(ctx: &mut Context) -> Result<()> {
    let word: Option<String> = ctx.values().base("/word")?;
    let container = json!({"name": "backup", "image": "example.com/backup", "args": [word], "securityContext": {
        "runAsNonRoot": true,
        "allowPrivilegeEscalation": false,
        "capabilities": {"drop": ["ALL"]},
        "seccompProfile": {"type": "RuntimeDefault"},
    }});
    let spec = json!({"template": {"spec": {"restartPolicy": "Never", "containers": [container]}}});
    ctx.run_job(&json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "backup"}, "spec": spec}))?;
    ctx.set_output("lastBackup", Some(&ctx.task()?.id))
}

#[hook(kubernetes(
    name = "orders",
    api_version = "v1",
    kind = "ConfigMap",
    labels("example.com/order" exists),
    for_each,
    finalizer = "example.com/order"
))]
fn order(ctx: &mut Context) -> Result<()> {
    let order: Value = ctx.object()?;
    let name = format!("receipt-{}", order["metadata"]["name"].as_str().unwrap_or_default());
    let data = json!({"state": if ctx.is_cleanup() { "closed" } else { "open" }});
    ctx.patches().apply(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": data}))
}

#[test]
fn the_cleanup_of_an_order_closes_its_receipt() {
    let mut scenario = barbless_sdk::testing::Scenario::new(TestContext::builder());
    let metadata = json!({"name": "book", "labels": {"example.com/order": "true"}});
    scenario.cluster().push(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}));
    scenario.reconcile::<order>("book").expect_ok();
    assert_eq!(scenario.object("ConfigMap", "receipt-book")["data"]["state"], "open");

    scenario.delete("ConfigMap", "book");
    scenario.reconcile::<order>("book").expect_ok();
    assert_eq!(scenario.object("ConfigMap", "receipt-book")["data"]["state"], "closed");
}

#[test]
fn a_backup_waits_for_its_job() {
    let context = TestContext::builder().base_values(json!({"word": "first"})).task("abc");
    let mut scenario = barbless_sdk::testing::Scenario::new(context);
    let request = |run: TestContext| run.action("backup", &json!({}));
    assert!(scenario.run::<backup>(request).is_waiting());
    assert_eq!(scenario.object("Job", "backup-abc")["spec"]["template"]["spec"]["containers"][0]["args"][0], "first");

    scenario.complete_job("backup-abc");
    scenario.run::<backup>(request).expect_ok();
    assert_eq!(scenario.output("lastBackup"), Some("abc"));
}

#[test]
fn the_word_is_announced_or_delays_the_release() {
    let run = |word| {
        TestContext::builder()
            .settings(json!({"word": word}))
            .release(ReleaseAction::Upgrade, Some("1.0.0"))
            .run(announce)
    };
    assert_eq!(run("now").output("announced"), Some("now"));
    assert_eq!(run("later").expect_error().message(), "the word is 'later'");
}

#[test]
fn a_plan_is_there_only_before_an_apply() {
    TestContext::builder().plan(ReleaseAction::Upgrade, &[]).run_hook::<review>().expect_ok();
    assert!(!TestContext::builder().run(review).expect_error().message().is_empty());
}
