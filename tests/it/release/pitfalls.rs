//! Charts for which a plain server-side apply, or a plain wait, is not enough.

use serde_json::{Value, json};

use crate::support::chart::{Chart, Object, chart, config_map_with, definition, deployment, object, secret};
use crate::support::{TestEngine, TestRelease, nothing, package};

fn only(object: Object) -> Chart {
    chart().put("a.yaml", [object])
}

#[tokio::test]
async fn a_key_removed_from_string_data_disappears_and_keys_of_others_stay() {
    let release = TestRelease::new().await;
    let login = |keys: Value| secret("login").set("/stringData", keys);
    release.install(&only(login(json!({"user": "a", "token": "a", "shared": "a"})))).await.unwrap();
    release.apply_as(&login(json!({"theirs": "a"})).set("/data", json!({"shared": "YQ=="})), "somebody").await;
    release.upgrade(&only(login(json!({"user": "b"})))).await.unwrap();
    let data = async || release.get(&secret("login")).await.unwrap()["data"].clone();
    assert_eq!(data().await, json!({"user": "Yg==", "shared": "YQ==", "theirs": "YQ=="}));
    release.upgrade(&only(secret("login"))).await.unwrap();
    assert_eq!(data().await, json!({"shared": "YQ==", "theirs": "YQ=="}));
}

#[tokio::test]
async fn a_workload_gives_up_rolling_updates_and_returns_to_them() {
    for (kind, field, other) in [
        ("Deployment", "strategy", "Recreate"),
        ("StatefulSet", "updateStrategy", "OnDelete"),
        ("DaemonSet", "updateStrategy", "OnDelete"),
    ] {
        let release = TestRelease::new().await;
        let mut web = deployment("web").set("/kind", json!(kind)).note("werf.io/track-termination-mode", "NonBlocking");
        web.0["spec"].as_object_mut().unwrap().remove("replicas");
        release.install(&only(web.clone())).await.unwrap();
        let uid = release.get(&web).await.unwrap()["metadata"]["uid"].clone();
        for wanted in [other, "RollingUpdate", other] {
            release.upgrade(&only(web.clone().set(&format!("/spec/{field}"), json!({"type": wanted})))).await.unwrap();
            let live = release.get(&web).await.unwrap();
            assert_eq!((&live["spec"][field]["type"], &live["metadata"]["uid"]), (&json!(wanted), &uid), "{kind}");
        }
    }
}

#[tokio::test]
async fn one_name_is_an_object_and_several_hooks() {
    let release = TestRelease::new().await;
    let map = |role: &str| config_map_with("x", json!({"role": role}));
    let hooks = [map("install").hook("pre-install"), map("upgrade").hook("pre-upgrade").policy("hook-succeeded")];
    let both = only(map("object")).put("hooks.yaml", hooks);
    for _ in 0..2 {
        release.apply(&both).await.unwrap();
        let live = release.get(&map("")).await.unwrap();
        assert_eq!(live["data"]["role"], "object");
        assert_eq!(live["metadata"]["annotations"]["helm.sh/hook"], Value::Null);
        assert_eq!(release.last().await.hooks.len(), 2);
    }
    release.uninstall().await.unwrap();
    assert!(!release.has(&map("")).await);
}

#[tokio::test]
async fn an_object_deleted_by_its_own_hook_is_not_drift() {
    let release = TestRelease::new().await;
    let map = config_map_with("x", json!({}));
    let both = only(map.clone()).put("hook.yaml", [map.hook("post-install,post-upgrade").policy("hook-succeeded")]);
    release.install(&both).await.unwrap();
    assert!(!release.needs_upgrade(&both).await);
}

#[tokio::test]
async fn a_crd_may_be_in_two_files_of_crds_but_not_in_a_template_too() {
    let release = TestRelease::new().await;
    let crd = definition("Twin", "Namespaced");
    let twice = chart().define(&crd).file("crds/copy.yaml", &crd.0.to_string());
    assert_eq!(release.plan(&twice).await.unwrap().definitions.len(), 1);
    assert_eq!(release.plan(&twice.put("a.yaml", [crd])).await.unwrap_err().reason, "DuplicateObject");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pvc_that_waits_for_its_first_consumer_blocks_neither_release_nor_health() {
    let engine = TestEngine::new().await;
    let name = format!("late-{}", engine.namespace());
    let class = object("storage.k8s.io/v1", "StorageClass", &name)
        .set("/provisioner", json!("example.com/disk"))
        .set("/volumeBindingMode", json!("WaitForFirstConsumer"));
    engine.cluster.apply_object("admin", engine.namespace(), &class.0).await.unwrap();
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}, "storageClassName": name});
    let claim = object("v1", "PersistentVolumeClaim", "backup").set("/spec", spec);
    let source = package("t").with("templates/claim.yaml", &format!("{:#}", claim.0));
    let app = engine.install("r", source, nothing()).await;
    app.ready().await;
    app.wait("healthy", |app| app.status().health.is_some_and(|health| health.status.as_str() == "Healthy")).await;
    let live = Object(app.object("v1", "PersistentVolumeClaim", "backup").await.unwrap());
    assert_eq!(live.0["status"]["phase"], "Pending");
    for waited_for in [
        live.clone().note("volume.kubernetes.io/selected-node", "node"),
        live.clone().set("/spec/volumeName", json!("volume")),
        live.set("/spec/storageClassName", json!("unknown")),
    ] {
        assert!(!engine.cluster.awaits_first_consumer(&waited_for.0).await);
    }
}
