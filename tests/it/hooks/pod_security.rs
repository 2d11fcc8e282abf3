//! Operations of hooks pass the policy by their result.

use barbless_engine::reconciler::Grants;
use barbless_package::configuration::Configuration;
use serde_json::{Value, json};

use super::operate::{Performed, give, hooks, test_engine, with_hooks};
use crate::support::TestEngine;

const CONFIGURATION: &str = "{kind: OperatorConfiguration, enforcement: enforce, grants: [{packages: ['*'], asRequested: true, \
    permissions: [{apiGroups: [apps], kinds: [Deployment], verbs: [create, apply, patch]}]}]}";

fn deployment(name: &str, is_privileged: bool) -> Value {
    let container = json!({"name": "c", "image": "example.com/c", "securityContext": {"privileged": is_privileged}});
    let template = json!({"metadata": {"labels": {"app": name}}, "spec": {"containers": [container]}});
    let spec = json!({"replicas": 0, "selector": {"matchLabels": {"app": name}}, "template": template});
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": spec})
}

async fn perform(engine: &TestEngine, application: &str, operation: Value) -> Performed {
    let trust = Configuration::parse("config.yaml", CONFIGURATION).unwrap().trust("local", "any", engine.namespace());
    let settings = json!({"operations": json!([operation]).to_string()});
    let app = engine.install_with(application, with_hooks(hooks()), settings, Grants::Configured(trust)).await;
    app.ready().await;
    let record = app.run("perform").await;
    Performed { app, record }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_makes_or_changes_a_privileged_pod_template() {
    let engine = test_engine().await;
    for (name, is_privileged) in [("plain", false), ("agent", true)] {
        engine.cluster.apply_object("kubectl", engine.namespace(), &deployment(name, is_privileged)).await.unwrap();
    }
    let target = |name: &str| json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": name});
    let mut sidecar = json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "agent"}});
    sidecar["spec"]["template"]["spec"]["containers"] = json!([{"name": "sidecar", "image": "example.com/sidecar"}]);
    let host_pid = json!({"spec": {"template": {"spec": {"hostPID": true}}}});
    let annotation = json!({"metadata": {"annotations": {"seen": "true"}}});
    let denied = "PodSecurityNotGranted";
    for (application, operation, reason) in [
        ("create", give("create", deployment("new", true)), denied),
        ("replace", give("create-or-update", deployment("plain", true)), denied),
        ("patch", json!({"verb": "merge-patch", "target": target("plain"), "with": host_pid}), denied),
        ("apply", give("apply", sidecar), denied),
        ("annotate", json!({"verb": "merge-patch", "target": target("agent"), "with": annotation}), ""),
    ] {
        let performed = perform(&engine, application, operation).await;
        let result = if reason.is_empty() { "Done" } else { "Failed" };
        assert_eq!((performed.results(), performed.reason()), (vec![result], reason), "{application}");
        let agent = performed.app.object("apps/v1", "Deployment", "agent").await.unwrap();
        assert_eq!(agent["spec"]["template"]["spec"]["containers"].as_array().unwrap().len(), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_operation_adopts_the_replica_set_of_somebody_else() {
    let engine = test_engine().await;
    let mut theirs = deployment("theirs", false);
    (theirs["kind"], theirs["metadata"]["labels"]) = (json!("ReplicaSet"), json!({"app": "theirs"}));
    engine.cluster.apply_object("kubectl", engine.namespace(), &theirs).await.unwrap();
    for (name, result, reason) in [("theirs", "Failed", "NotGranted"), ("ours", "Done", "")] {
        let performed = perform(&engine, name, give("create", deployment(name, false))).await;
        assert_eq!((performed.results(), performed.reason()), (vec![result], reason), "{name}");
    }
}
