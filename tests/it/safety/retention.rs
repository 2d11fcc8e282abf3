//! A release, its data and its generated values outlive an Application unless a user asks otherwise.

use axum::extract::Request;
use axum::http::{Method, StatusCode};
use axum::middleware::{Next, from_fn};
use axum::response::{IntoResponse as _, Response};
use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use crate::support::{OperatorEnv, condition, envtest, eventually, plain, skip, with_script};

#[expect(dead_code, reason = "the benchmarks use the rest")]
#[path = "../support/envtest/bare.rs"]
mod bare;

const PASSWORD: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {password: {{ randAlphaNum 16 | b64enc }} }}";

fn stateful(annotations: &str) -> PackageSource {
    let claim = format!(
        "apiVersion: v1\nkind: PersistentVolumeClaim\n\
         metadata: {{name: data, annotations: {{werf.io/track-termination-mode: NonBlocking, {annotations}}}}}\n\
         spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}}}\n"
    );
    plain("shop", "1.0.0", "").with("templates/claim.yaml", &claim).with("templates/secret.yaml", PASSWORD)
}

async fn install(env: &OperatorEnv) {
    env.install("web", "shop", json!({})).await;
    let has_applied = |it: &Value| it["status"]["lastAppliedConfiguration"].is_object();
    env.wait_for_application("web", "installed", |it| {
        condition(it, "Installed").starts_with("True") && has_applied(it)
    })
    .await;
}

/// The UID of the PVC, and the password.
async fn data(env: &OperatorEnv) -> (Value, Value) {
    let claim = env.object("v1", "PersistentVolumeClaim", "data").await;
    assert!(claim.is_object() && claim["metadata"]["deletionTimestamp"].is_null(), "{claim}");
    (claim["metadata"]["uid"].clone(), env.object("v1", "Secret", "db").await["data"]["password"].take())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_orphaned_release_is_resumed_also_if_the_operator_missed_the_finalizer() {
    let env = OperatorEnv::new().await;
    env.publish(&stateful(""));
    let operator = env.operator(&[]).await;
    install(&env).await;
    let before = data(&env).await;
    env.change("web", json!({"deletionPolicy": "Orphan"})).await;
    env.delete("web").await;
    assert_eq!(data(&env).await, before);
    install(&env).await;
    assert_eq!(data(&env).await, before);

    operator.stop().await;
    let orphan = json!({"apiVersion": "v1", "kind": "DeleteOptions", "propagationPolicy": "Orphan"});
    env.send("DELETE", "apis/deckhouse.io/v1alpha1", "applications/web", &orphan).await.unwrap();
    eventually("the garbage collector to remove its finalizer", async || {
        let finalizers =
            env.object("deckhouse.io/v1alpha1", "Application", "web").await["metadata"]["finalizers"].take();
        if finalizers == json!([barbless_cluster::FINALIZER]) { Ok(()) } else { Err(finalizers.to_string()) }
    })
    .await;
    let _operator = env.operator(&[]).await;
    env.wait_for_application("web", "gone", Value::is_null).await;
    assert_eq!(data(&env).await, before);

    install(&env).await;
    env.change("web", json!({"deletionPolicy": "Delete"})).await;
    env.delete("web").await;
    assert_eq!(env.object("v1", "PersistentVolumeClaim", "data").await, Value::Null);
    assert_eq!(env.object("v1", "Secret", "sh.helm.release.v1.web.suspended").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_values_live_as_long_as_a_kept_claim() {
    let env = OperatorEnv::new().await;
    env.publish(&stateful(""));
    let _operator = env.operator(&[]).await;
    install(&env).await;
    let before = data(&env).await;
    env.delete("web").await;
    assert_eq!(data(&env).await, (before.0.clone(), Value::Null));
    install(&env).await;
    assert_eq!(data(&env).await, before);

    env.delete("web").await;
    env.send("DELETE", "api/v1", "persistentvolumeclaims/data", &json!({})).await.unwrap();
    eventually("the saved values to go with the PVC", async || {
        let saved = env.object("v1", "Secret", "sh.helm.release.v1.web.suspended").await;
        if saved.is_null() { Ok(()) } else { Err(saved["metadata"].to_string()) }
    })
    .await;
    install(&env).await;
    assert_ne!(data(&env).await.1, before.1);
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_values_outlive_a_claim_whose_volume_is_retained() {
    let env = OperatorEnv::new().await;
    let _operator = env.operator(&[]).await;
    let volume = reinstall_on_retained_volume(&env).await;

    delete_with_claim(&env).await;
    env.request("DELETE", &format!("/api/v1/persistentvolumes/{volume}"), &json!({})).await.unwrap();
    eventually("the saved values to go with the volume", async || {
        let saved = env.object("v1", "Secret", "sh.helm.release.v1.web.suspended").await;
        if saved.is_null() { Ok(()) } else { Err(saved["metadata"].to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_values_outlive_a_claim_whose_volume_may_not_be_read() {
    let env = OperatorEnv::new().await;
    let forbid = |request: Request, next: Next| async move {
        if request.uri().path().contains("/persistentvolumes/") { forbidden() } else { next.run(request).await }
    };
    let router = env.api.seen_by_the_program(env.api.router().layer(from_fn(forbid)));
    let _operator = env.operator_on(router, &[]).await;
    reinstall_on_retained_volume(&env).await;
    eventually("an Event that names the Secret", async || {
        let events = json!(env.list("Event", "").await).to_string();
        if events.contains(".suspended keeps the generated values until you delete it") { Ok(()) } else { Err(events) }
    })
    .await;
}

fn forbidden() -> Response {
    let status = json!({"kind": "Status", "status": "Failure", "reason": "Forbidden", "code": 403});
    (StatusCode::FORBIDDEN, axum::Json(status)).into_response()
}

async fn delete_with_claim(env: &OperatorEnv) {
    env.delete("web").await;
    env.send("DELETE", "api/v1", "persistentvolumeclaims/data", &json!({})).await.unwrap();
    eventually("the PVC to go", async || {
        let claim = env.object("v1", "PersistentVolumeClaim", "data").await;
        if claim.is_null() { Ok(()) } else { Err(claim["metadata"].to_string()) }
    })
    .await;
}

/// Checks that the password stays, and returns the name of the volume.
async fn reinstall_on_retained_volume(env: &OperatorEnv) -> String {
    let name = format!("{}-data", env.api.namespace());
    let spec = json!({
        "capacity": {"storage": "1Mi"}, "accessModes": ["ReadWriteOnce"], "storageClassName": "by-hand",
        "persistentVolumeReclaimPolicy": "Retain", "hostPath": {"path": "/data"},
    });
    let volume = json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": spec});
    env.request("POST", "/api/v1/persistentvolumes", &volume).await.unwrap();
    let claim = format!(
        "apiVersion: v1\nkind: PersistentVolumeClaim\n\
         metadata: {{name: data, annotations: {{werf.io/track-termination-mode: NonBlocking}}}}\n\
         spec: {{accessModes: [ReadWriteOnce], resources: {{requests: {{storage: 1Mi}}}}, storageClassName: by-hand, volumeName: {name}}}\n"
    );
    env.publish(&stateful("").with("templates/claim.yaml", &claim));
    install(env).await;
    let password = data(env).await.1;
    delete_with_claim(env).await;
    install(env).await;
    assert_eq!(data(env).await.1, password);
    name
}

#[tokio::test(flavor = "multi_thread")]
async fn a_purge_spares_a_pvc_and_the_secrets_beside_it() {
    let env = OperatorEnv::new().await;
    let kinds = ["PersistentVolumeClaim", "Secret", "ConfigMap"].map(|kind| json!({"kind": kind, "version": "v1"}));
    env.publish(&stateful("").with("values.yaml", &json!({"orphanResources": kinds}).to_string()));
    let _operator = env.operator(&[]).await;
    install(&env).await;
    let before = data(&env).await;
    let orphan = json!({"metadata": {"name": "of-hook", "labels": {barbless_package::grant::INSTANCE_LABEL: "web"}}});
    for resource in ["secrets", "configmaps"] {
        env.send("POST", "api/v1", resource, &orphan).await.unwrap();
    }
    env.delete("web").await;
    assert_eq!(data(&env).await.0, before.0);
    assert!(env.object("v1", "Secret", "of-hook").await.is_object());
    assert_eq!(env.config_map("of-hook").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn kept_values_are_not_given_to_another_package() {
    let env = OperatorEnv::new().await;
    env.publish(&stateful("helm.sh/resource-policy: keep"));
    env.publish(&plain("other", "1.0.0", "").with("templates/secret.yaml", PASSWORD));
    let _operator = env.operator(&[]).await;
    install(&env).await;
    let before = data(&env).await;
    env.delete("web").await;

    env.install("web", "other", json!({})).await;
    env.fails_with("web", "ValuesOfAnotherPackage").await;
    assert_eq!(env.object("v1", "Secret", "db").await, Value::Null);
    env.delete("web").await;
    install(&env).await;
    assert_eq!(data(&env).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_policy_stops_an_uninstall_whose_first_hook_fails() {
    let env = OperatorEnv::new().await;
    let script = r#"import { hook } from "barbless";
hook("backup", { beforeDeleteHelm: 1 }, () => { throw new Error("no backup"); });"#;
    env.publish(&with_script(&stateful(""), "hooks/backup.js", script));
    let _operator = env.operator(&[]).await;
    install(&env).await;
    let before = data(&env).await;
    env.cluster.delete_application(&env.id("web")).await.unwrap();
    env.wait_for_application("web", "failing", |it| it["status"].to_string().contains("no backup")).await;

    env.change("web", json!({"deletionPolicy": "Orphan"})).await;
    env.wait_for_application("web", "gone", Value::is_null).await;
    assert_eq!(data(&env).await, before);
    install(&env).await;
    assert_eq!(data(&env).await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_application_that_never_resumed_a_kept_release_neither_gets_nor_deletes_it() {
    let env = OperatorEnv::new().await;
    env.publish(&stateful(""));
    env.publish(&plain("other", "1.0.0", "").with("templates/secret.yaml", PASSWORD));
    let operator = env.operator(&[]).await;
    install(&env).await;
    let before = data(&env).await;
    env.change("web", json!({"deletionPolicy": "Orphan"})).await;
    env.delete("web").await;

    // Creation times have a resolution of one second.
    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
    env.install("web", "other", json!({})).await;
    env.fails_with("web", "ValuesOfAnotherPackage").await;
    env.change("web", json!({"deletionPolicy": "Delete"})).await;
    env.delete("web").await;
    assert_eq!(data(&env).await, before);

    operator.stop().await;
    env.install("web", "shop", json!({})).await;
    env.change("web", json!({"packageVersion": "9.9.9"})).await;
    let operator = env.operator(&[]).await;
    env.wait_for_application("web", "failing", |it| it["status"]["summary"]["state"] == "Failed").await;
    env.delete("web").await;
    assert_eq!(data(&env).await, before);

    operator.stop().await;
    env.publish(&plain("shop", "2.0.0", "").with("templates/secret.yaml", PASSWORD));
    env.install("web", "shop", json!({})).await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    let _operator = env.operator(&[]).await;
    env.wait_for_application("web", "waiting for approval", |it| it["status"]["pendingDeletion"].is_object()).await;
    env.delete("web").await;
    assert_eq!(data(&env).await, before);

    env.install("web", "shop", json!({})).await;
    env.change("web", json!({"deletionPolicy": "Delete"})).await;
    env.wait_for_application("web", "started", |it| !it["status"]["summary"].is_null()).await;
    env.delete("web").await;
    assert_eq!(env.object("v1", "PersistentVolumeClaim", "data").await, Value::Null);
}

/// RBAC forbids all requests for the marker, and a quota forbids only its creation.
#[tokio::test(flavor = "multi_thread")]
async fn without_a_marker_a_deletion_finishes_and_keeps_the_data() {
    let env = OperatorEnv::new().await;
    env.publish(&stateful(""));
    for forbids_reads in [true, false] {
        let forbid = move |request: Request, next: Next| async move {
            let is_marker = request.uri().path().contains("/controllerrevisions/");
            if is_marker && (forbids_reads || request.method() != Method::GET) {
                return forbidden();
            }
            next.run(request).await
        };
        let router = env.api.seen_by_the_program(env.api.router().layer(from_fn(forbid)));
        let operator = env.operator_on(router, &[]).await;
        install(&env).await;
        let before = data(&env).await;
        env.delete("web").await;
        assert_eq!(data(&env).await, (before.0, Value::Null));
        operator.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn drift_correction_does_not_undo_a_rotation() {
    let template = r#"{{ $old := (lookup "v1" "Secret" .Release.Namespace "db").data }}
{apiVersion: v1, kind: Secret, metadata: {name: db}, data: {password: {{ if $old }}{{ $old.password }}{{ else }}{{ randAlphaNum 16 | b64enc }}{{ end }} }}"#;
    let env = OperatorEnv::new().await;
    let permissions = "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]";
    env.publish(&plain("shop", "1.0.0", permissions).with("templates/secret.yaml", template));
    env.install("web", "shop", json!({})).await;
    env.change("web", json!({"driftDetection": {"mode": "Correct"}})).await;
    let _operator = env.operator(&[]).await;
    env.ready("web").await;
    env.send("PATCH", "api/v1", "secrets/db", &json!({"data": {"password": "cm90YXRlZA=="}})).await.unwrap();
    // The check that corrects this edit has seen the rotation too.
    env.send("PATCH", "api/v1", "configmaps/web-config", &json!({"data": {"word": "edited"}})).await.unwrap();
    env.shows("web", "word", json!("hello")).await;
    env.ready("web").await;
    assert_eq!(env.object("v1", "Secret", "db").await["data"]["password"], "cm90YXRlZA==");
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_of_helm_without_a_record_block_an_adoption() {
    use barbless_package::request;
    const PASSWORD_OF_HELM: &str = "SGVsbUdlbmVyYXRlZDEyMw==";
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", "").with("templates/secret.yaml", PASSWORD));
    let marks = json!({"meta.helm.sh/release-name": "web", "meta.helm.sh/release-namespace": env.api.namespace()});
    let metadata = json!({"name": "db", "labels": {"app.kubernetes.io/managed-by": "Helm"}, "annotations": marks});
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "data": {"password": PASSWORD_OF_HELM}});
    env.send("POST", "api/v1", "secrets", &secret).await.unwrap();
    env.install("web", "shop", json!({})).await;
    env.cluster.annotate_application(&env.id("web"), request::TAKE_OVER, Some("true")).await.unwrap();
    let _operator = env.operator(&[]).await;
    env.fails_with("web", "AdoptionBlocked").await;
    assert_eq!(env.object("v1", "Secret", "db").await["data"]["password"], PASSWORD_OF_HELM);

    for annotation in [request::KEEP_SECRETS, request::TAKE_OVER_ALLOW_CHANGES] {
        env.cluster.annotate_application(&env.id("web"), annotation, Some("true")).await.unwrap();
    }
    env.ready("web").await;
    let adopted = env.object("v1", "Secret", "db").await;
    assert_eq!(adopted["metadata"]["labels"][barbless_package::grant::INSTANCE_LABEL], "web");
    assert_eq!(adopted["data"]["password"], PASSWORD_OF_HELM);
}

/// It deletes a CRD, so it has a control plane of its own.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "real: starts a real control plane"]
async fn deleting_the_crd_on_a_real_control_plane_keeps_the_release() {
    use barbless::cli::{Cli, Command};
    use barbless_operator::config::Config;
    use barbless_operator::controller::Operator;
    use barbless_package::identity::{ApplicationId, Gvk};
    use clap::Parser as _;

    let plane = match envtest::source() {
        Ok(envtest::Source::Programs(_)) => bare::start().await.unwrap(),
        Ok(envtest::Source::Existing) => return skip("a control plane of its own: unset USE_EXISTING_CLUSTER"),
        Err(why) => return skip(&format!("a real control plane: {why}")),
    };
    let packages = tempfile::tempdir().unwrap();
    for (path, content) in stateful("").iter() {
        let file = packages.path().join("shop/1.0.0").join(path);
        std::fs::create_dir_all(file.parent().unwrap()).unwrap();
        std::fs::write(file, content).unwrap();
    }
    let cluster = barbless_cluster::Cluster::new(plane.client());
    let id = ApplicationId::new("default", "web").unwrap();
    let start = async || {
        let folder = packages.path().to_str().unwrap();
        let command = ["barbless", "operator", "--lease-duration=10m", "--packages", folder];
        let Command::Operator(arguments) = Cli::try_parse_from(command).unwrap().command else {
            panic!("not the operator")
        };
        let config = Config::new(&arguments, "kube-system").unwrap();
        let operator = Box::pin(Operator::start(plane.client(), crate::support::sandbox(), config)).await.unwrap();
        let stop = tokio_util::sync::CancellationToken::new();
        (stop.clone(), tokio_util::task::AbortOnDropHandle::new(tokio::spawn(operator.run(stop.cancelled_owned()))))
    };
    let objects = async || {
        let mut found = Vec::new();
        for kind in ["PersistentVolumeClaim", "Secret"] {
            let all = cluster.list(&Gvk::parse("v1", kind).unwrap(), Some("default"), "!owner").await.unwrap();
            found.extend(
                all.iter().map(|it| json!([it["metadata"]["uid"], it["metadata"]["deletionTimestamp"], it["data"]])),
            );
        }
        found
    };
    let install = async || {
        cluster.establish_crds().await.unwrap();
        let operator = start().await;
        cluster.create_application(&id, "shop", "1.0.0", &json!({})).await.unwrap();
        eventually("the installation", async || {
            let recorded = cluster.application(&id).await.unwrap().unwrap().recorded();
            if recorded.installed { Ok(()) } else { Err(format!("{recorded:?}")) }
        })
        .await;
        operator
    };
    let (stop, task) = install().await;
    let before = objects().await;
    assert_eq!(before.len(), 2);
    stop.cancel();
    task.await.unwrap().unwrap();

    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/applications.deckhouse.io";
    let crd = async |method: &str| {
        let request = axum::http::Request::builder().method(method).uri(path).body(Vec::new()).unwrap();
        plane.client().request::<Value>(request).await
    };
    crd("DELETE").await.unwrap();
    eventually("the Application to terminate", async || {
        cluster.application(&id).await.unwrap().unwrap().is_deleting().then_some(()).ok_or_else(String::new)
    })
    .await;
    let (stop, task) = start().await;
    eventually("the CRD to go", async || crd("GET").await.map_or(Ok(()), |it| Err(it["status"].to_string()))).await;
    assert_eq!(objects().await, before);
    stop.cancel();
    task.await.unwrap().unwrap();
    let _operator = install().await;
    assert_eq!(objects().await, before);
}
