//! Releases of a module, beside the application of the same name and namespace.

use barbless_release::release::history::Action;

use super::ownership::{carry_out, noted};
use super::records::{now, revision};
use super::takeovers::{holder, of_helm};
use super::*;
use crate::NewRevision;

fn module() -> ApplicationId {
    ApplicationId::module("demo", "web").expect("a valid id")
}

/// Deploys with a request to take over; gives the message of a failure.
async fn deploy(
    cluster: &Cluster,
    id: &ApplicationId,
    objects: Vec<Value>,
    previous: &[InventoryItem],
) -> Result<(), String> {
    let plan = plan_as(id, cluster, ReleaseAction::Install, objects, Vec::new(), previous).await;
    let (settings, (options, _progress)) = (json!({}), options(Duration::from_secs(60)));
    let action = if previous.is_empty() { Action::Install } else { Action::Upgrade };
    let new = NewRevision { take_over: true, action, ..revision(&plan, &settings, "me", now()) };
    Box::pin(cluster.deploy(id, new, &options)).await.map(drop).map_err(|error| error.chain())
}

fn elsewhere(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "namespace": "other"}})
}

#[tokio::test]
async fn namesakes_take_over_neither_objects_nor_records_of_each_other() {
    for (first, second) in [(module(), app()), (app(), module())] {
        let (_devcluster, cluster) = start(false).await;
        let objects = vec![config_map("c", json!({}))];
        deploy(&cluster, &first, objects.clone(), &[]).await.expect("deployed");
        assert!(deploy(&cluster, &second, objects, &[]).await.expect_err("refused").contains("do not belong"));
        assert!(
            deploy(&cluster, &second, Vec::new(), &[])
                .await
                .expect_err("refused")
                .contains("sh.helm.release.v1.web.v1")
        );
        assert_eq!(cluster.records().helm_release(&second).await.expect("an answer"), None);
        cluster.delete_releases(&second).await.expect("nothing to delete");
        assert_eq!(cluster.release_history(&first).await.expect("an answer").len(), 1);
        assert_eq!(cluster.module_releases("demo").await.expect("an answer").len(), usize::from(first.is_module()));
    }
}

#[tokio::test]
async fn in_other_namespaces_the_marks_of_an_object_count_and_a_record_does_not() {
    let (_devcluster, cluster) = start(false).await;
    cluster.put(holder("Secret", &of_helm(1, "deployed"), true)).await;
    assert!(cluster.module_releases("demo").await.expect("an answer").is_empty());
    let mut marked = elsewhere("marked");
    marked["metadata"]["labels"] = json!({"app.kubernetes.io/managed-by": "Helm"});
    marked["metadata"]["annotations"] =
        json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "demo"});
    cluster.put(marked).await;
    let forged = InventoryItem::of_objects([&cluster.put(elsewhere("victim")).await]);
    assert!(
        deploy(&cluster, &module(), vec![elsewhere("victim")], &forged)
            .await
            .expect_err("refused")
            .contains("no label")
    );
    deploy(&cluster, &module(), vec![elsewhere("marked")], &forged).await.expect("taken over");
    assert!(cluster.read(&forged[0].target).await.is_some());
    assert_eq!(cluster.module_releases("demo").await.expect("an answer"), ["web"]);
}

#[tokio::test]
async fn a_definition_is_updated_by_its_module_only() {
    let (_devcluster, cluster) = start(true).await;
    let definition = |description: &str| {
        json!({
            "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
            "metadata": {"name": "zones.example.org"},
            "spec": {
                "group": "example.org", "scope": "Cluster", "names": {"kind": "Zone", "plural": "zones"},
                "versions": [{"name": "v1", "served": true, "storage": true,
                    "schema": {"openAPIV3Schema": {"type": "object", "description": description}}}],
            },
        })
    };
    let define = async |id: ApplicationId, description: &str| {
        let plan = plan_as(&id, &cluster, ReleaseAction::Install, Vec::new(), vec![definition(description)], &[]).await;
        let (mut options, _progress) = options(Duration::from_secs(60));
        options.rules = barbless_release::release::conflict::take_all(&plan.definitions);
        cluster.apply_release(&plan, &options).await.map_err(|error| error.chain())
    };
    let target = ObjectRef::of(&cluster.put(definition("by hand")).await).expect("an object");
    define(module(), "first").await.expect("taken");
    define(module(), "second").await.expect("updated");
    for other in [app(), ApplicationId::module("demo", "dns").expect("a valid id")] {
        assert!(define(other, "third").await.expect_err("refused").contains(r#"module "web""#));
    }
    let live = cluster.read(&target).await.expect("there");
    assert_eq!(live["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["description"], "second");

    // It moves to the templates.
    let mut unserved = definition("second");
    unserved["spec"]["versions"][0]["served"] = json!(false);
    for object in [unserved.clone(), noted(unserved, "helm.sh/hook", "pre-install")] {
        let plan = planned(&cluster, vec![object], &[]).await;
        assert_eq!(carry_out(&cluster, &plan).await.expect_err("refused"), "UnsafeDefinition");
    }
    let moved = planned(&cluster, vec![noted(definition("moved"), "werf.io/delete-policy", "succeeded")], &[]).await;
    for plan in [&moved, &planned(&cluster, Vec::new(), &moved.inventory()).await, &removal_of(&moved)] {
        carry_out(&cluster, plan).await.expect("done");
        assert!(cluster.read(&target).await.expect("there")["metadata"]["deletionTimestamp"].is_null());
    }
}

async fn planned(cluster: &Cluster, objects: Vec<Value>, previous: &[InventoryItem]) -> Plan {
    plan_as(&module(), cluster, ReleaseAction::Install, objects, Vec::new(), previous).await
}

/// A Namespace, and an object in it with this annotation.
fn home(name: &str, value: &str) -> Vec<Value> {
    let map = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "c", "namespace": "home"}});
    vec![json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "home"}}), noted(map, name, value)]
}

#[tokio::test]
async fn a_namespace_stays_with_what_stays_in_it() {
    let (_devcluster, cluster) = start(false).await;
    let first = planned(&cluster, home("helm.sh/resource-policy", "keep"), &[]).await;
    assert_eq!(removal_of(&first).prune, []);
    for rest in [Vec::new(), home("a", "b").split_off(1)] {
        assert_eq!(planned(&cluster, rest, &first.inventory()).await.prune, []);
    }
}

#[tokio::test]
async fn a_namespace_is_there_for_the_hooks_in_it() {
    let (_devcluster, cluster) = start(true).await;
    let plan = planned(&cluster, home("helm.sh/hook", "pre-install,pre-delete,post-delete"), &[]).await;
    carry_out(&cluster, &plan).await.expect("installed");
    let (options, _progress) = options(Duration::from_secs(20));
    assert_eq!(cluster.uninstall(&removal_of(&plan), &options).await.expect("removed").left, []);
    assert_eq!(cluster.read(&plan.objects[0].target).await, None);
    carry_out(&cluster, &removal_of(&plan)).await.expect("a removal that was cut off can be repeated");
}
