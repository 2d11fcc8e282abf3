//! `uninstall`, `rollback` and `approve` show the same plan as `upgrade`, and are bound to it. So are `afterHelm` hooks.

use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::package::PackageSource;
use barbless_package::request::{CONFIRMED_PLAN, FIELD_CONFLICTS, ROLLBACK_TO};
use serde_json::{Value, json};

use super::confirmation::Prompt;
use super::parity::with_operator;
use super::standalone::{new_env, run};
use super::{chart, write};
use crate::operator::debug::web::WebUi;
use crate::support::{OperatorEnv, TestCli, plain, skip_without, witnessed};

const ORPHANS: (&str, &str) = ("values.yaml", "orphanResources: [{kind: ConfigMap, version: v1}]");
/// The real control plane has no provisioner, so the claim stays pending.
const CLAIM: &str = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data, annotations: \
                     {werf.io/track-termination-mode: NonBlocking, argocd.argoproj.io/ignore-healthcheck: 'true'}}, \
                     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";

/// Writes `hooks.yaml`. A preview always draws the same number, so `isPreview` is right once `drawn` is that number.
fn attach(env: &OperatorEnv, stage: &str, drawn: &str, body: &str) {
    let script = format!(
        r#"import {{ hook }} from "barbless";
const map = (name) => ({{ apiVersion: "v1", kind: "ConfigMap", name }});
hook("clean", {{ {stage}: 1 }}, (ctx) => {{
  const drawn = crypto.randomUUID();
  console.log("drawn=" + drawn);
  const isPreview = drawn === "{drawn}";
  {body}
}});"#
    );
    let permissions = json!([{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["create", "patch", "delete"]}]);
    let hooks = json!({"hooks": [{"name": "clean", "script": script, "permissions": permissions}]});
    write(&env.path("hooks.yaml"), hooks.to_string().as_bytes());
}

fn drawn_in(plan: &str) -> &str {
    &plan.split_once("drawn=").unwrap_or_else(|| panic!("{plan}")).1[..36]
}

async fn create_map(env: &OperatorEnv, name: &str, labels: Value) {
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": name, "labels": labels}})).await.unwrap();
}

/// The label by which the purge of the release `web` finds its orphans.
async fn instance_label(env: &OperatorEnv) -> Value {
    json!({INSTANCE_LABEL: env.config_map("web-config").await["metadata"]["labels"][INSTANCE_LABEL]})
}

fn assert_shows(output: &str, parts: &[&str]) {
    for part in parts {
        assert!(output.contains(part), "no {part:?} in:\n{output}");
    }
}

/// A package whose Secret `key` has this value for `a`, and always the same one for `b`.
fn shop(version: &str, value: &str, manifest: &str) -> PackageSource {
    let data = json!({"a": value, "b": "made-up-same"});
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "key"}, "stringData": data});
    plain("shop", version, manifest).with("templates/key.yaml", &secret.to_string())
}

async fn edit_secret(env: &OperatorEnv) {
    let edit = json!({"stringData": {"b": "made-up-edit"}});
    env.send("PATCH", "api/v1", "secrets/key", &edit).await.unwrap();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delete_hook_deletes_only_what_the_uninstall_has_shown() {
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path(""), "web", &[ORPHANS]);
    let upgrade = format!("upgrade web web --install --attach hooks.yaml --yes {own}");
    let body = r#"if (!isPreview) ctx.patches.delete(map("old"));"#;
    attach(&env, "beforeDeleteHelm", "", body);
    run(&env, &upgrade, 0).await;
    create_map(&env, "old", json!({})).await;
    create_map(&env, "orphan", instance_label(&env).await).await;

    let plan = run(&env, "uninstall web --package web --dry-run", 0).await;
    let deletion = format!("- delete ConfigMap {}/old\n", env.api.namespace());
    let orphan = "- delete ConfigMap/orphan\n      orphanResources lists its kind\n";
    assert_shows(
        &plan,
        &["uninstall, revision 1\n", &deletion, orphan, "- delete ConfigMap/web-config\n", "2 to delete"],
    );

    attach(&env, "beforeDeleteHelm", drawn_in(&plan), body);
    run(&env, &upgrade, 0).await;
    let refused = run(&env, "uninstall web --package web --yes", 1).await;
    assert_shows(&refused, &["PlanOutdated", &format!("delete ConfigMap {}/old", env.api.namespace())]);
    for name in ["old", "orphan", "web-config"] {
        assert_eq!(env.config_map(name).await["metadata"]["name"], name);
    }

    // A hook that fails only in its preview is named, and runs.
    let body = r#"if (isPreview) throw new Error("no backup"); ctx.patches.delete(map("old"));"#;
    attach(&env, "beforeDeleteHelm", drawn_in(&plan), body);
    run(&env, &upgrade, 0).await;
    let done = run(&env, "uninstall web --package web --yes", 0).await;
    assert_shows(&done, &["(beforeDeleteHelm): runs when the plan is applied, and is not previewed"]);
    for name in ["old", "orphan", "web-config"] {
        assert_eq!(env.config_map(name).await, Value::Null);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_purge_leaves_an_orphan_that_was_not_shown() {
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path(""), "web", &[ORPHANS]);
    let upgrade = format!("upgrade web web --install --attach hooks.yaml --yes {own}");
    attach(&env, "afterDeleteHelm", "", "");
    run(&env, &upgrade, 0).await;
    let labels = instance_label(&env).await;
    create_map(&env, "shown", labels.clone()).await;
    let plan = run(&env, "uninstall web --package web --dry-run", 0).await;

    let late = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "late", "labels": labels}});
    attach(
        &env,
        "afterDeleteHelm",
        drawn_in(&plan),
        &format!("if (!isPreview) ctx.patches.createIfNotExists({late});"),
    );
    run(&env, &upgrade, 0).await;
    let stopped = run(&env, "uninstall web --package web --yes", 1).await;
    assert_shows(&stopped, &["PlanOutdated", &format!("the orphan ConfigMap {}/late", env.api.namespace())]);
    assert_eq!(env.config_map("late").await["metadata"]["name"], "late");
    assert_eq!(env.config_map("shown").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_after_helm_hook_is_previewed_on_the_applied_objects_and_bound_to_that() {
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    let extra = "{{ if .Values.extra }}{apiVersion: v1, kind: ConfigMap, metadata: {name: extra}}{{ end }}";
    chart(&env.path(""), "web", &[("templates/extra.yaml", extra)]);
    let upgrade = format!("upgrade web web --install --attach hooks.yaml --yes {own}");
    create_map(&env, "first", json!({})).await;
    attach(&env, "afterHelm", "", r#"ctx.patches.delete(map("first"));"#);
    assert_shows(&run(&env, &upgrade, 0).await, &["(afterHelm): runs when the plan is applied, and is not previewed"]);
    assert_eq!(env.config_map("first").await, Value::Null);

    create_map(&env, "old", json!({})).await;
    let body = r#"ctx.patches.mergePatch(map("extra"), { data: { seen: "now" } });
                  if (!isPreview) ctx.patches.delete(map("old"));"#;
    attach(&env, "afterHelm", "", body);
    let upgrade = format!("{upgrade} --set extra=true");
    let plan = run(&env, &format!("{upgrade} --dry-run"), 0).await;
    let patch = format!("~ merge-patch ConfigMap {}/extra\n", env.api.namespace());
    assert_shows(&plan, &[&patch, "+  seen: now", "+ create ConfigMap/extra"]);

    attach(&env, "afterHelm", drawn_in(&plan), body);
    let stopped = run(&env, &upgrade, 1).await;
    assert_shows(&stopped, &["PlanOutdated", &format!("delete ConfigMap {}/old", env.api.namespace())]);
    assert_eq!(env.config_map("old").await["metadata"]["name"], "old");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_previews_its_delete_hooks_and_its_purge() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    env.publish(&witnessed("shop", "1.0.0", "").with("templates/claim.yaml", CLAIM));
    let _operator = cli.operator().await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    create_map(env, "orphan", instance_label(env).await).await;

    let data = format!("DATA IS DELETED\n  PersistentVolumeClaim {}/data\n", env.api.namespace());
    let hooks = ["(beforeDeleteHelm)\n", "(afterDeleteHelm)\n", "+ create ConfigMap"];
    let kept = ["data is kept for a reinstallation", "/sh.helm.release.v1.web.suspended keeps the generated values"];
    let keeping = cli.shows("uninstall web --dry-run", &kept).await;
    assert!(!keeping.contains("DATA IS DELETED"), "{keeping}");
    let plan = cli.shows("uninstall web --dry-run --allow-data-loss", &hooks).await;
    assert_shows(&plan, &["- delete ConfigMap/orphan\n", &data, "for the operator\n  set deletionPolicy: Delete in"]);
    let without_hooks = cli.shows("uninstall web --dry-run --no-hooks", &["- delete ConfigMap/orphan\n"]).await;
    assert!(!without_hooks.contains("DeleteHelm") && without_hooks.contains("skip-delete-hooks"), "{without_hooks}");
    assert_eq!(env.marks("web").await[2..], [0, 0]);
    assert_eq!(env.config_map("orphan").await["metadata"]["name"], "orphan");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_says_what_it_cannot_preview_and_what_it_writes_to_the_application() {
    let (env, _running) = with_operator(&[]).await;
    let uninstall = |name: &str| format!("uninstall {name} --dry-run --operator-namespace {}", env.api.namespace());
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.install("a", "shop", json!({})).await;
    env.ready("a").await;
    // This operator has no inspect API.
    let plan = run(&env, &uninstall("a"), 0).await;
    assert_shows(&plan, &["- delete ConfigMap/a-config\n", "the purge of orphanResources are not previewed"]);

    run(&env, "install db packages/db --yes --no-operator", 0).await;
    let spec = json!({"packageName": "db", "packageVersion": "1.0.0", "deletionPolicy": "Delete"});
    let application =
        json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "db"}, "spec": spec});
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &application).await.unwrap();
    assert_shows(&run(&env, &uninstall("db"), 0).await, &["set deletionPolicy: Orphan in Application"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_shows_what_it_loses_and_holds_only_for_that_plan() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    env.publish(&shop("1.0.0", "made-up-old", ""));
    env.publish(&shop("2.0.0", "made-up-new", "").with("templates/claim.yaml", CLAIM));
    let _operator = cli.operator().await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;

    let data = format!("DATA IS DELETED\n  PersistentVolumeClaim {}/data\n", env.api.namespace());
    let parts =
        ["rollback, revision 2 → 3: restores revision 1", "Secret keys that change\n  Secret/key: a\n\n", &data];
    let text = cli.shows("rollback web --dry-run", &parts).await;
    assert!(!text.contains("made-up") && !text.contains("bWFkZS11cC"), "{text}");

    let ui = WebUi::start(&cli).await;
    let path =
        format!("/api/v1/namespaces/{}/applications/web/history?revision=1&planRollback=true", env.api.namespace());
    let action = async || {
        let plan = ui.get(&path, "changedSecretKeys").await["items"][0].take();
        assert_eq!(plan["review"]["changedSecretKeys"], json!(["Secret/key: a"]));
        let application = format!("{}/web", env.api.namespace());
        json!({"action": "rollback", "application": application, "revision": 1, "from": plan["from"], "scope": plan["review"]["scope"]})
    };
    let stale = action().await;
    env.change("web", json!({"settings": {"word": "later"}})).await;
    env.shows("web", "word", json!("later")).await;
    env.ready("web").await;
    let (_, refusal) = ui.act(&stale).await;
    assert_eq!(refusal["reason"], "PlanOutdated", "{refusal}");
    assert_shows(&refusal.to_string(), &["it starts from revision 2, and the release has revision 3"]);
    assert_eq!(env.ready("web").await["metadata"]["annotations"][ROLLBACK_TO], Value::Null);

    let (status, result) = ui.act(&action().await).await;
    assert_eq!(status, 200, "{result}");
    let waiting = env.wait_for_application("web", "waiting", |it| it["status"]["pendingDeletion"].is_object()).await;
    assert!(waiting["metadata"]["annotations"][CONFIRMED_PLAN].is_string(), "{waiting}");
    cli.shows("approve web --yes", &["approved"]).await;
    env.shows("web", "version", json!("1.0.0")).await;
    env.wait_for_application("web", "settled", |it| it["metadata"]["annotations"][CONFIRMED_PLAN].is_null()).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_a_forced_rollback_shows_the_field_that_it_takes() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    env.publish(&shop("1.0.0", "made-up", ""));
    let _operator = cli.operator().await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"settings": {"word": "later"}})).await;
    env.ready("web").await;
    let edit = json!({"data": {"word": "hotfix"}});
    env.send("PATCH", "api/v1", "configmaps/web-config?fieldManager=kubectl-edit", &edit).await.unwrap();
    assert!(cli.run("rollback web --dry-run").await.1.contains("FieldConflict"));
    cli.shows("rollback web --dry-run --force-conflicts", &["1 to change", "word:"]).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Python, for a terminal"]
async fn an_approval_shows_what_it_loses_and_holds_only_for_that_plan() {
    if skip_without("python3") {
        return;
    }
    let cli = TestCli::new().await;
    let env = &cli.env;
    let configuration = json!({"kind": "OperatorConfiguration", "grants": [{"packages": ["*"], "asApproved": true}]});
    write(&env.path("config.yaml"), configuration.to_string().as_bytes());
    env.publish(&shop("1.0.0", "made-up-old", "").with("templates/claim.yaml", CLAIM));
    env.publish(&shop("2.0.0", "made-up-new", "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]"));
    let _operator = cli.operator().await;
    env.install("web", "shop", json!({})).await;
    let rule = "[{object: Secret/key, field: .data.b, do: take}]";
    env.cluster.annotate_application(&env.id("web"), FIELD_CONFLICTS, Some(rule)).await.unwrap();
    cli.shows("approve web --yes", &["applicationapproval/"]).await;
    env.ready("web").await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;

    let data = format!("DATA IS DELETED\n  PersistentVolumeClaim {}/data\n", env.api.namespace());
    let parts = ["upgrade, revision 1 → 2", "Secret keys that change\n  Secret/key: a\n\n", &data];
    let text = cli.shows("approve web --dry-run", &parts).await;
    assert!(!text.contains("made-up") && !text.contains("bWFkZS11cC"), "{text}");
    let objects = cli.json("approve web --dry-run", &[]).await["plan"]["objects"].take();
    let deletion = json!({"change": "delete", "object": format!("PersistentVolumeClaim {}/data", env.api.namespace())});
    assert!(objects.as_array().unwrap().contains(&deletion), "{objects}");

    let approve = format!("approve web --operator-namespace {}", env.api.namespace());
    let prompt = Prompt::open(env, &approve).await;
    edit_secret(env).await;
    assert_shows(&prompt.confirm(1).await, &["PlanOutdated", "would also change the key b"]);
    assert_shows(&Prompt::open(env, &approve).await.confirm(0).await, &["applicationapproval/"]);
}
