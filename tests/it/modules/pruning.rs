//! The annotations against Argo CD's pruning on the objects of a module.

use super::*;

#[tokio::test(flavor = "multi_thread")]
async fn the_claims_of_a_module_are_protected() {
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}, \
                 metadata: {name: data, labels: {app.kubernetes.io/instance: db}, annotations: {werf.io/track-termination-mode: NonBlocking}}}";
    let options = "argocd.argoproj.io/sync-options";
    let platform = TestPlatform::new().await;
    platform.put("modules/db", &module("db", "").with("templates/data.yaml", claim));
    // The second operator finds the PVC without the options.
    for _ in 0..2 {
        let operator = platform.operator(&[]).await;
        // A real control plane binds no PVC, so the module does not become ready.
        let module = Gvk::parse("deckhouse.io/v1alpha1", "Module").unwrap();
        platform.wait_for_object(module, "", "db", |it| it["status"]["currentVersion"].is_object()).await;
        let gvk = Gvk::parse("v1", "PersistentVolumeClaim").unwrap();
        let is_protected = |it: &Value| it["metadata"]["annotations"][options] == "Prune=false,Delete=false";
        platform.wait_for_object(gvk, &platform.namespace(), "data", is_protected).await;
        operator.stop().await;
        let metadata = json!({"name": "data", "annotations": {options: ""}});
        platform.apply(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata})).await;
    }
}
