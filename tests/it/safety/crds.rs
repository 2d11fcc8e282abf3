//! The operator replaces only its own CRDs. Each test needs a cluster without them.

use barbless_cluster::{Cluster, crds};
use barbless_devcluster::{Config, DevCluster};
use serde_json::{Value, json};

/// A cluster on which `manager` has applied the last CRD with these labels and another schema.
async fn cluster_with(manager: &str, labels: &Value) -> (DevCluster, Cluster) {
    let api = DevCluster::start(Config::default()).await.unwrap();
    let cluster = Cluster::new(barbless_engine::setup::client_by(api.router(), "default"));
    let mut crd = crds().pop().unwrap();
    crd["metadata"]["labels"] = labels.clone();
    crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["other"] = json!({"type": "string"});
    cluster.apply_object(manager, "", &crd).await.unwrap();
    api.clear_journal();
    (api, cluster)
}

#[tokio::test]
async fn one_foreign_crd_prevents_every_write() {
    let (ours, theirs) = (&crds()[0]["metadata"]["labels"], &json!({"heritage": "deckhouse"}));
    for (manager, labels) in [("deckhouse-controller", theirs), ("kubectl", theirs), ("deckhouse-controller", ours)] {
        let (api, cluster) = cluster_with(manager, labels).await;
        let error = cluster.establish_crds().await.unwrap_err();
        assert_eq!(error.reason(), "ForeignCRD");
        assert!(error.chain().contains("moduleconfigs.deckhouse.io") && error.chain().contains(manager), "{error}");
        assert!(!api.journal().iter().any(|it| it.is_write()));
    }
}

#[tokio::test]
async fn our_crds_are_upgraded_whichever_tool_installed_them() {
    let released = json!({"app.kubernetes.io/name": "barbless", "heritage": "deckhouse"});
    for manager in ["barbless", "helm", "kubectl", "argocd-controller"] {
        let (_api, cluster) = cluster_with(manager, &released).await;
        cluster.establish_crds().await.unwrap();
    }
}
