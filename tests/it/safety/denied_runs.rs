//! A run applies nothing if the ownership or the policy denies one of its operations.

use barbless_engine::reconciler::Grants;
use barbless_package::configuration::Trust;
use barbless_package::package::document::Document;
use barbless_package::patch_collector::OperationResult;
use serde_json::json;

use crate::support::{TestEngine, nothing, plain, stop, with_script};

const SCRIPT: &str = r#"import { hook } from "barbless";
hook("h", { schedule: [{ name: "schedule", crontab: "0 0 1 1 *" }] }, ({ patches, instance }) => {
  const metadata = (name) => ({ name: `${instance.name}-${name}`, labels: { "packages.deckhouse.io/instance": instance.name } });
  const web = { apiVersion: "apps/v1", kind: "Deployment", name: `${instance.name}-web` };
  const labels = { app: web.name };
  const deployment = (pod) => ({
    apiVersion: "apps/v1", kind: "Deployment", metadata: metadata("web"),
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers: [{ name: "c", image: "c" }], ...pod } } },
  });
  const login = { apiVersion: "v1", kind: "Secret", metadata: metadata("login") };
  const volumes = [{ name: "login", secret: { secretName: login.metadata.name } }];
  patches.create({ apiVersion: "v1", kind: "ConfigMap", metadata: metadata("first") });
  STEPS;
});"#;

/// Runs the hook once. Returns the reason of its failure, and whether its first operation was applied.
async fn run(engine: &TestEngine, name: &str, manifest: &str, steps: &str) -> (String, bool) {
    let permissions = json!([
        {"apiGroups": [""], "kinds": ["ConfigMap", "Secret"], "verbs": ["create"]},
        {"apiGroups": ["apps"], "kinds": ["Deployment"], "verbs": ["create", "apply", "patch"]},
    ]);
    let grant = json!({"enforcement": "enforce", "podSecurity": "baseline", "permissions": permissions});
    let grants = Grants::Configured(Trust::parse(&Document::parse("grant", &grant.to_string()).unwrap()).unwrap());
    let package = plain("generated", "1.0.0", &format!("permissions: {permissions}\n{manifest}"));
    let package = with_script(&package, "hooks/main.js", &SCRIPT.replace("STEPS", steps));
    let app = engine.install_with(name, package, nothing(), grants).await;
    app.ready().await;
    let record = app.run("h").await;
    stop(&app.handle).await;
    let reason = record.operations.iter().find_map(|(_, result)| match result {
        OperationResult::Failed { reason, .. } => Some(reason.clone()),
        _ => None,
    });
    (reason.unwrap_or_default(), app.object("v1", "ConfigMap", &format!("{name}-first")).await.is_some())
}

const HOST_NETWORK: &str = "patches.create(deployment({ hostNetwork: true }))";

#[tokio::test(flavor = "multi_thread")]
async fn a_denial_by_the_policy_stops_the_earlier_operations_too() {
    let engine = TestEngine::new().await;
    for (name, steps, reason) in [
        ("created", HOST_NETWORK, "PodSecurityNotGranted"),
        ("applied", "patches.apply(deployment({ hostPID: true }))", "PodSecurityNotGranted"),
        ("refers", "patches.create(deployment({ volumes }))", "NotGranted"),
        (
            "patched",
            "patches.create(deployment()); patches.mergePatch(web, { spec: { template: { spec: { hostPID: true } } } })",
            "PodSecurityNotGranted",
        ),
    ] {
        assert_eq!(run(&engine, name, "", steps).await, (reason.to_owned(), false), "{name}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operation_can_depend_on_earlier_ones() {
    let engine = TestEngine::new().await;
    let steps = "patches.create(login); patches.create(deployment({ volumes })); \
                 patches.mergePatch(web, { spec: { replicas: 2 } })";
    assert_eq!(run(&engine, "ordered", "", steps).await, (String::new(), true));

    let steps =
        "patches.create(deployment()); patches.jqPatch(web, '.spec.template.spec.hostPID = (.metadata.uid == null)')";
    assert_eq!(run(&engine, "completed", "", steps).await, (String::new(), true));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_that_continues_after_a_failure_loses_only_the_denied_operation() {
    let engine = TestEngine::new().await;
    let outcome = run(&engine, "lenient", "continueAfterFailure: [h]", HOST_NETWORK).await;
    assert_eq!(outcome, ("PodSecurityNotGranted".to_owned(), true));
}
