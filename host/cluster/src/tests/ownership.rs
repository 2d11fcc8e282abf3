//! A release neither deletes nor adopts what it did not create.

use barbless_package::grant::INSTANCE_LABEL;

use super::*;

pub(super) async fn carry_out(cluster: &Cluster, plan: &Plan) -> Result<(), String> {
    let (options, _progress) = options(Duration::from_secs(20));
    cluster.apply_release(plan, &options).await.map(drop).map_err(|error| error.reason().to_owned())
}

pub(super) fn noted(mut object: Value, name: &str, value: &str) -> Value {
    object["metadata"]["annotations"][name] = value.into();
    object
}

fn of_anyone(object: Value) -> Value {
    noted(object, "werf.io/ownership", "anyone")
}

fn job(image: &str) -> Value {
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "j", "namespace": "demo"}, "spec": {
        "template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": image}]}},
    }})
}

#[tokio::test]
async fn a_target_with_a_namespace_never_reaches_a_cluster_scoped_object() {
    let (_devcluster, cluster) = start(false).await;
    let namespace =
        |name| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "namespace": "demo"}});
    let victim = reference("v1", "Namespace", "", "other");
    let before = cluster.read(&victim).await;
    let forged = InventoryItem::of_objects([&namespace("other")]);
    carry_out(&cluster, &removal(&forged, &BTreeMap::new())).await.expect("it is left");
    assert_eq!(cluster.read(&victim).await, before);

    // As if the kind had come to be served, in another scope, after the plan was made.
    let mut plan = plan_for(&cluster, vec![namespace("new")], &[]).await;
    plan.objects[0].target.namespace = "demo".to_owned();
    assert_eq!(carry_out(&cluster, &plan).await.expect_err("refused"), "BadRequest");
}

#[tokio::test]
async fn an_object_of_anyone_that_was_there_is_not_deleted() {
    let (_devcluster, cluster) = start(false).await;
    let map = config_map("c", json!({}));
    cluster.put(map.clone()).await;
    cluster.put(job("theirs")).await;
    let mut orphan = map.clone();
    orphan["metadata"]["ownerReferences"] = json!([{"apiVersion": "v1", "kind": "Secret", "name": "x", "uid": "0"}]);
    let policies = ["before-creation", "before-creation-if-immutable", "succeeded", "failed"];
    let by_policy = policies.map(|policy| noted(map.clone(), "werf.io/delete-policy", policy));
    for object in by_policy.into_iter().chain([orphan, job("ours")]) {
        let plan = plan_for(&cluster, vec![of_anyone(object)], &[]).await;
        assert_eq!(carry_out(&cluster, &plan).await.expect_err("refused"), "ObjectNotOwned");
    }
}

#[tokio::test]
async fn an_object_of_anyone_is_adopted_neither_by_marks_nor_by_the_next_revision() {
    let (_devcluster, cluster) = start(false).await;
    let map = config_map("c", json!({}));
    cluster.put(map.clone()).await;
    let mut marked = noted(of_anyone(map.clone()), "packages.deckhouse.io/created-by", "demo/web");
    marked["metadata"]["labels"] = json!({INSTANCE_LABEL: "web"});
    let first = plan_for(&cluster, vec![marked], &[]).await;
    carry_out(&cluster, &first).await.expect("applied");
    let second = plan_for(&cluster, vec![map], &first.inventory()).await;
    assert_eq!(carry_out(&cluster, &second).await.expect_err("refused"), "ObjectNotOwned");
}

#[tokio::test]
async fn an_object_of_anyone_is_made_anew_by_the_release_that_created_it() {
    for (name, value) in [("werf.io/delete-policy", "before-creation"), ("werf.io/deploy-on", "pre-install")] {
        let (_devcluster, cluster) = start_fast().await;
        for image in ["a", "b", "c"] {
            let plan = plan_for(&cluster, vec![noted(of_anyone(job(image)), name, value)], &[]).await;
            assert_eq!(carry_out(&cluster, &plan).await, Ok(()), "{value} {image}");
        }
    }
}

#[test]
fn helms_marks_allow_no_deletion_outside_the_namespace() {
    let application = barbless_package::identity::ApplicationId::new("shop", "web").unwrap();
    for (namespace, is_deleted) in [("shop", true), ("kube-system", false), ("", false)] {
        let live = serde_json::json!({"apiVersion": "example.com/v1", "kind": "Kite", "metadata": {
            "name": "a", "namespace": namespace, "labels": {"app.kubernetes.io/managed-by": "Helm"},
            "annotations": {"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "shop"},
        }});
        let target = barbless_package::identity::ObjectRef::of(&live).unwrap();
        assert_eq!(crate::release::foreign_owner(&application, &target, &live, true), None);
        assert_eq!(
            crate::release::owner_before_deletion(&application, &[].into(), &target, &live).is_none(),
            is_deleted
        );
    }
}

#[test]
fn only_an_object_with_the_marks_of_the_release_is_deleted() {
    const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
    let application = barbless_package::identity::ApplicationId::new("shop", "web").unwrap();
    let of_helm = json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "shop"});
    for (labels, annotations, is_deleted) in [
        (json!({}), json!({}), false),
        (json!({MANAGED_BY: "Helm"}), json!({}), false),
        (json!({INSTANCE_LABEL: "web"}), json!({}), true),
        (json!({INSTANCE_LABEL: "web", MANAGED_BY: "shop"}), json!({}), true),
        (json!({MANAGED_BY: "Helm"}), of_helm.clone(), true),
        (json!({INSTANCE_LABEL: "web", MANAGED_BY: "kustomize"}), of_helm, false),
    ] {
        let metadata = json!({"name": "data", "namespace": "shop", "labels": labels, "annotations": annotations});
        let live = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata});
        let target = barbless_package::identity::ObjectRef::of(&live).unwrap();
        let owner = crate::release::owner_before_deletion(&application, &[].into(), &target, &live);
        assert_eq!(owner.is_none(), is_deleted, "{live}");
    }
}

#[test]
fn the_label_alone_is_not_enough_for_an_object_that_was_applied_with_helms_marks() {
    let application = barbless_package::identity::ApplicationId::new("shop", "web").unwrap();
    let applied = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {
        "name": "data", "namespace": "shop", "labels": {INSTANCE_LABEL: "web", "app.kubernetes.io/managed-by": "Helm"},
        "annotations": {"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": "shop"},
    }});
    let inventory = barbless_release::release::InventoryItem::of_objects([&applied]);
    let marked = barbless_release::release::InventoryItem::marked(&inventory);
    for (member, key, is_deleted) in [
        ("labels", "other", true),
        ("labels", INSTANCE_LABEL, true),
        ("labels", "app.kubernetes.io/managed-by", false),
        ("annotations", "meta.helm.sh/release-name", false),
        ("annotations", "meta.helm.sh/release-namespace", false),
    ] {
        let mut live = applied.clone();
        live["metadata"][member].as_object_mut().unwrap().remove(key);
        let owner = crate::release::owner_before_deletion(&application, &marked, &inventory[0].target, &live);
        assert_eq!(owner.is_none(), is_deleted, "without {key}");
    }
}
