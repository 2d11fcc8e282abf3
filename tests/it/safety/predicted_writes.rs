//! Later steps of a preview see what earlier hooks would write. See `docs/operating/plan.md`.

use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use super::policy::configure;
use crate::charts::standalone::run;
use crate::support::chart::deployment;
use crate::support::{TestCli, plain};

const PERMISSIONS: &str = "permissions:
  - {apiGroups: [''], kinds: [Secret, ConfigMap], verbs: [create, patch, delete, watch]}";

const HOOKS: &str = r#"import { hook } from "barbless";
import { get, list } from "barbless/cluster";
const map = (name) => ({ apiVersion: "v1", kind: "ConfigMap", name });
const object = (name, data, labels = { set: "a" }) => ({ apiVersion: "v1", kind: "ConfigMap", metadata: { name, labels }, data });

hook("write", { beforeHelm: 1 }, (ctx) => {
  const labels = { "packages.deckhouse.io/instance": ctx.instance.name };
  ctx.patches.createIfNotExists({ apiVersion: "v1", kind: "Secret", metadata: { name: "key", labels }, stringData: { key: "canary-of-the-hook" } });
  ctx.patches.createIfNotExists(object("made", { a: "1" }));
  ctx.patches.createIfNotExists(object("made", { a: "ignored" }));
  ctx.patches.mergePatch(map("made"), { data: { b: "2" } });
  ctx.patches.createIfNotExists(object("other", {}, { set: "b" }));
  ctx.patches.mergePatch(map("changed"), { data: { a: "3" } });
  ctx.patches.mergePatch(map("changed"), { data: { b: "4" } });
  ctx.patches.delete(map("deleted"));
  ctx.patches.delete(map("replaced"));
  ctx.patches.create(object("replaced", { a: "5" }));
  ctx.patches.mergePatch(map("replaced"), { data: { b: "6" } });
});

const binding = { name: "maps", apiVersion: "v1", kind: "ConfigMap", labelSelector: { matchLabels: { set: "a" } }, jqFilter: ".metadata.name" };
hook("read", { beforeHelm: 2, kubernetes: [binding] }, (ctx) => {
  if (ctx.binding !== "beforeHelm") return;
  const listed = list("v1", "ConfigMap", { labelSelector: "set=a" }).map((it) => it.metadata.name);
  const watched = ["changed", "deleted", "made", "other", "replaced"].filter((it) => JSON.stringify(ctx.snapshot("maps")).includes(`"${it}"`));
  const data = ["made", "changed", "replaced"].map((it) => get(map(it)).data).map((it) => it.a + it.b);
  ctx.values.set("/seen", `read ${data.join("")} listed ${listed.join("+")} watched ${watched.join("+")}`);
});
"#;

const SEEN: &str = r#"apiVersion: v1
kind: ConfigMap
metadata: {name: seen}
data:
  hook: {{ .Values.seen }}
  lookup: found {{ (lookup "v1" "ConfigMap" .Release.Namespace "made").data.b }} and {{ len (lookup "v1" "ConfigMap" .Release.Namespace "deleted") }}
"#;

const OF_HOOK: &str = "read 123456 listed changed+made+replaced watched changed+made+replaced";
const OF_LOOKUP: &str = "found 2 and 0";

fn shop() -> PackageSource {
    let mut server = deployment("server").0;
    server["spec"]["replicas"] = 0.into();
    server["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([{"secretRef": {"name": "key"}}]);
    plain("shop", "1.0.0", PERMISSIONS)
        .with(
            "openapi/values.yaml",
            "{x-extend: {schema: settings.yaml}, type: object, properties: {seen: {type: string}}}",
        )
        .with("hooks/a.js", HOOKS)
        .with("templates/seen.yaml", SEEN)
        .with("templates/server.yaml", &server.to_string())
}

async fn start() -> TestCli {
    let cli = TestCli::new().await;
    cli.env.publish(&shop());
    for name in ["changed", "deleted", "replaced"] {
        let object = json!({"metadata": {"name": name, "labels": {"set": "a"}}, "data": {"a": "0"}});
        cli.env.send("POST", "api/v1", "configmaps", &object).await.unwrap();
    }
    cli
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_shows_what_the_installation_then_makes_of_its_hooks_writes() {
    let cli = start().await;
    let env = &cli.env;
    std::fs::write(env.path("grants.yaml"), "{asRequested: true, extraInterfaces: [cluster], enforcement: enforce}")
        .unwrap();
    let plan = run(env, "plan packages/shop/1.0.0 --name web --no-operator --grants grants.yaml", 3).await;
    let install = "install web packages/shop/1.0.0 --no-operator --skip-background-hooks --grants grants.yaml";
    let dry_run = run(env, &format!("{install} --dry-run"), 0).await;
    assert!(plan.contains(OF_HOOK) && plan.contains(OF_LOOKUP), "{plan}");
    for shown in [plan, dry_run] {
        assert!(shown.contains("server") && !shown.contains("canary") && !shown.contains("unknown"), "{shown}");
    }
    assert_eq!(env.config_map("made").await, Value::Null);
    assert_eq!(env.config_map("deleted").await["data"], json!({"a": "0"}));

    // The snapshot of a real run follows its watch, which may lag.
    run(env, &format!("{install} --yes"), 0).await;
    let seen = env.config_map("seen").await["data"].take();
    assert_eq!(seen["lookup"], OF_LOOKUP);
    assert_eq!(seen["hook"].as_str().unwrap().split(" watched").next(), OF_HOOK.split(" watched").next());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_plan_of_an_approval_has_the_objects_that_use_a_hooks_secret() {
    let cli = start().await;
    let grant = json!({"packages": ["*"], "asApproved": true, "extraInterfaces": ["cluster"]});
    configure(&cli.env, json!({"enforcement": "enforce", "grants": [grant]}));
    let _operator = cli.operator().await;
    cli.env.install("web", "shop", json!({})).await;
    // On a real control plane, the operator sees a user who may only inspect.
    let plan = if cli.env.api.is_real() { "cannot create applicationapprovals" } else { "create Deployment" };
    let shown = cli.shows("approve web --dry-run", &[plan]).await;
    assert!(!shown.contains("NotGranted"), "{shown}");
    assert_eq!(cli.env.config_map("made").await, Value::Null);
}
