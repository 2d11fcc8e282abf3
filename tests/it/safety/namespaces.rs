//! Deleting a namespace finishes, whatever its applications need for an ordinary deletion.

use serde_json::{Value, json};

use crate::support::{OperatorEnv, TestCluster, eventually, plain, witnessed};

const RBAC: &str = "rbac.authorization.k8s.io/v1";
const HOOK: &str =
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: bye, annotations: {helm.sh/hook: 'pre-delete,post-delete'}}}";

/// Installs `shop` beside `objects` in a new namespace, and deletes the namespace.
async fn install_and_delete(env: &OperatorEnv, objects: &[Value], once_ready: impl AsyncFnOnce()) {
    let tenant = format!("{}-tenant", env.api.namespace());
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": tenant}});
    env.request("POST", "/api/v1/namespaces", &namespace).await.unwrap();
    for object in objects {
        env.cluster.apply_object("kubectl", &tenant, object).await.unwrap();
    }
    let _operator = env.operator(&[&format!("--watch-namespace={tenant}")]).await;
    let id = barbless_package::identity::ApplicationId::new(&tenant, "web").unwrap();
    env.cluster.create_application(&id, "shop", "1.0.0", &json!({})).await.unwrap();
    let summary =
        async || env.cluster.application(&id).await.unwrap().map(|it| json!(it.application.status)["summary"].clone());
    eventually("Ready", async || {
        let summary = summary().await.unwrap();
        (summary["state"] == "Ready").then_some(()).ok_or(summary.to_string())
    })
    .await;
    once_ready().await;
    // The worst order that the namespace controller can choose.
    for path in [
        format!("/apis/{RBAC}/namespaces/{tenant}/rolebindings"),
        format!("/api/v1/namespaces/{tenant}/secrets"),
        format!("/api/v1/namespaces/{tenant}"),
    ] {
        env.request("DELETE", &path, &json!({})).await.unwrap();
    }
    // The real controller first works through the namespaces of all finished tests, which can take minutes.
    if env.api.is_real() {
        for (api, kind) in [("api/v1", "configmaps"), ("apis/deckhouse.io/v1alpha1", "applications")] {
            env.request("DELETE", &format!("/{api}/namespaces/{tenant}/{kind}"), &json!({})).await.unwrap();
        }
    }
    eventually("the deletion", async || summary().await.map_or(Ok(()), |it| Err(it.to_string()))).await;
}

#[tokio::test]
async fn delete_hooks_that_create_objects_do_not_block_a_namespace() {
    let env = OperatorEnv::new().await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    install_and_delete(&env, &[], async || ()).await;
}

#[tokio::test]
async fn helm_delete_hooks_do_not_block_a_namespace() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/hook.yaml", HOOK));
    let tenant = format!("{}-tenant", env.api.namespace());
    let record = format!("/api/v1/namespaces/{tenant}/secrets/sh.helm.release.v1.web.v1");
    // The record with the hook outlives the start of the deletion.
    let hold = async || {
        drop(env.request("PATCH", &record, &json!({"metadata": {"finalizers": ["example.com/hold"]}})).await.unwrap())
    };
    install_and_delete(&env, &[], hold).await;
    env.request("PATCH", &record, &json!({"metadata": {"finalizers": null}})).await.unwrap();
}

#[tokio::test]
async fn a_service_account_that_lost_its_rights_does_not_block_a_namespace() {
    let env =
        OperatorEnv::on(TestCluster::start(barbless_devcluster::Config { rbac: true, ..Default::default() }).await)
            .await;
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true, "serviceAccount": "deployer"}]));
    let role = json!({
        "apiVersion": RBAC, "kind": "Role", "metadata": {"name": "deployer"},
        "rules": [{"apiGroups": [""], "resources": ["configmaps", "secrets"], "verbs": ["*"]}],
    });
    let binding = json!({
        "apiVersion": RBAC, "kind": "RoleBinding", "metadata": {"name": "deployer"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "deployer"},
        "subjects": [{"kind": "ServiceAccount", "name": "deployer", "namespace": format!("{}-tenant", env.api.namespace())}],
    });
    install_and_delete(&env, &[role, binding], async || ()).await;
}

#[tokio::test]
async fn cluster_scoped_objects_are_deleted_although_the_records_went_first() {
    let env = OperatorEnv::new().await;
    let name = env.api.namespace();
    let role = json!({"apiVersion": RBAC, "kind": "ClusterRole", "metadata": {"name": name}});
    let permissions =
        "permissions: [{apiGroups: [rbac.authorization.k8s.io], kinds: [ClusterRole], verbs: [apply], cluster: true}]";
    env.publish(&plain("shop", "1.0.0", permissions).with("templates/role.yaml", &role.to_string()));
    let target = barbless_package::identity::ObjectRef::of(&role).unwrap();
    let exists = async || env.cluster.get(&target).await.unwrap().is_some();
    install_and_delete(&env, &[], async || assert!(exists().await)).await;
    assert!(!exists().await);
}

#[tokio::test]
async fn a_package_that_cannot_be_loaded_does_not_block_a_namespace() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let tenant = format!("{}-tenant", env.api.namespace());
    let path = format!("/apis/deckhouse.io/v1alpha1/namespaces/{tenant}/applications/web");
    // Another grant restarts the application, which then has to load its package again.
    let lose_package = async || {
        std::fs::remove_dir_all(env.path("packages/shop")).unwrap();
        env.configure(&json!({}), &json!([]));
        eventually("the failure", async || {
            let status = env.request("GET", &path, &json!({})).await.unwrap()["status"].to_string();
            status.contains("DownloadFailed").then_some(()).ok_or(status)
        })
        .await;
    };
    install_and_delete(&env, &[], lose_package).await;
}
