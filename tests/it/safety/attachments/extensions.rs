//! The extensions that ship with Barbless.

use base64::prelude::*;

use super::*;

/// An operator, and the package `shop` with one more template.
async fn start(permissions: &Value, manifest: &str, template: &Value) -> (OperatorEnv, TestOperator) {
    let env = OperatorEnv::new().await;
    allow(&env, permissions);
    env.publish(&plain("shop", "1.0.0", manifest).with("templates/more.yaml", &template.to_string()));
    let operator = env.operator(&[]).await;
    (env, operator)
}

fn permitted(name: &str, settings: Value, permissions: &Value) -> Value {
    let mut entry = extension(name, settings);
    entry["permissions"] = permissions.clone();
    json!({"extensions": [entry]})
}

async fn retry(env: &OperatorEnv, token: &str) {
    annotate(env, barbless_package::request::RETRY, Some(token)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn waiting_for_an_object_is_progress_until_the_deadline() {
    let read = json!([permission("", "ConfigMap", &["watch"])]);
    let (env, _operator) = start(&read, "", &deployment("server").0).await;
    create(&env, permitted("wait-for-object", json!({"objects": [{"kind": "ConfigMap", "name": "go"}]}), &read)).await;
    let web = says(&env, "ConfigMap go does not exist").await;
    assert_eq!((condition(&web, "Stalled").as_str(), data(&env).await), ("", Value::Null), "{web}");
    env.change("web", json!({"release": {"timeout": "1s"}})).await;
    says(&env, "HookWaitTimedOut").await;
    env.change("web", json!({"release": null})).await;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "go"}})).await.unwrap();
    env.ready("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_value_comes_from_a_secret_and_stays_out_of_the_status() {
    let read = json!([permission("", "Secret", &["watch"])]);
    let (env, _operator) = start(&read, "", &deployment("server").0).await;
    let source = json!({"kind": "Secret", "name": "vault", "field": "/data/word", "to": "/word"});
    create(&env, permitted("values-from-object", json!({"values": [source]}), &read)).await;
    says(&env, "Secret vault has no /data/word").await;
    let secret = json!({"metadata": {"name": "vault"}, "stringData": {"word": "grüße-aus-dem-tresor"}});
    env.send("POST", "api/v1", "secrets", &secret).await.unwrap();
    env.shows("web", "word", json!("grüße-aus-dem-tresor")).await;
    assert!(!env.ready("web").await.to_string().contains("tresor"));
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_changed_object_restarts_its_workload() {
    let (read, mut server) = (json!([permission("", "ConfigMap", &["watch"])]), deployment("server").0);
    server["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([{"configMapRef": {"name": "flags"}}]);
    let (env, operator) = start(&read, "", &server).await;
    env.send("POST", "api/v1", "configmaps", &json!({"metadata": {"name": "flags"}, "data": {"a": "1"}}))
        .await
        .unwrap();
    create(&env, permitted("restart-on-change", json!({"objects": [{"kind": "ConfigMap", "name": "flags"}]}), &read))
        .await;
    env.ready("web").await;
    let template = async || env.object("apps/v1", "Deployment", "server").await["spec"]["template"].take();
    let first = template().await;
    let operator = restart(&env, operator).await;
    assert_eq!(template().await, first);
    env.send("PATCH", "api/v1", "configmaps/flags", &json!({"data": {"a": "2"}})).await.unwrap();
    retry(&env, "1").await;
    eventually("a new template", async || (template().await != first).then_some(()).ok_or_else(String::new)).await;
    env.ready("web").await;

    let second = template().await;
    env.send("DELETE", "api/v1", "configmaps/flags", &json!({})).await.unwrap();
    let _operator = restart(&env, operator).await;
    assert_eq!(template().await, second);
}

#[tokio::test(flavor = "multi_thread")]
async fn volumes_grow_and_keep_their_claims() {
    let permissions = json!([
        permission("apps", "StatefulSet", &["watch", "delete"]),
        permission("", "PersistentVolumeClaim", &["watch", "patch"])
    ]);
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let mut set = deployment("db").0;
    (set["kind"], set["spec"]["serviceName"]) = ("StatefulSet".into(), "db".into());
    set["spec"]["volumeClaimTemplates"] = json!([{"metadata": {"name": "data"}, "spec": claim}]);
    let (env, _operator) = start(&permissions, "", &set).await;
    let class = env.api.namespace();
    let object = json!({"metadata": {"name": class}, "provisioner": "example.com/disk", "allowVolumeExpansion": true});
    env.request("POST", "/apis/storage.k8s.io/v1/storageclasses", &object).await.unwrap();
    // A real control plane unbinds a claim whose volume does not exist.
    if env.api.is_real() {
        let spec = json!({
            "accessModes": ["ReadWriteOnce"], "capacity": {"storage": "1Gi"}, "storageClassName": class,
            "csi": {"driver": "disk.example.com", "volumeHandle": class},
        });
        let volume = json!({"metadata": {"name": class}, "spec": spec});
        env.request("POST", "/api/v1/persistentvolumes", &volume).await.unwrap();
    }
    let labels = &set["spec"]["selector"]["matchLabels"];
    let mut bound = json!({"metadata": {"name": "data-db-0", "labels": labels}, "spec": claim});
    (bound["spec"]["storageClassName"], bound["spec"]["volumeName"]) = (class.into(), class.into());
    let uid = env.send("POST", "api/v1", "persistentvolumeclaims", &bound).await.unwrap()["metadata"]["uid"].take();
    let status = json!({"status": {"phase": "Bound", "capacity": {"storage": "1Gi"}}});
    env.send("PATCH", "api/v1", "persistentvolumeclaims/data-db-0/status", &status).await.unwrap();
    create(&env, json!({})).await;
    env.ready("web").await;

    let resize =
        |size: &str| json!({"extensions": [extension("resize-volumes", json!({"statefulSet": "db", "size": size}))]});
    let sizes = async || {
        let (set, claim) = (
            env.object("apps/v1", "StatefulSet", "db").await,
            env.object("v1", "PersistentVolumeClaim", "data-db-0").await,
        );
        let size = |it: &Value| it["spec"]["resources"]["requests"]["storage"].clone();
        json!([size(&set["spec"]["volumeClaimTemplates"][0]), size(&claim), claim["metadata"]["uid"]])
    };
    env.change("web", resize("2Gi")).await;
    let grown = json!(["2Gi", "2Gi", uid]);
    eventually("larger volumes", async || {
        Some(sizes().await).filter(|it| *it != grown).map_or(Ok(()), |it| Err(it.to_string()))
    })
    .await;
    env.ready("web").await;
    env.change("web", resize("1500Mi")).await;
    says(&env, "cannot shrink").await;
    assert_eq!(sizes().await, grown);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_webhook_gets_a_certificate_that_survives_a_restart() {
    let kinds = ["ValidatingWebhookConfiguration", "MutatingWebhookConfiguration"];
    let apply =
        json!([{"apiGroups": ["admissionregistration.k8s.io"], "kinds": kinds, "verbs": ["apply"], "cluster": true}]);
    let namespace = "{{ .Release.Namespace }}";
    // It has no rules, so the API server never calls it.
    let webhook = json!({"name": "a.example.com", "admissionReviewVersions": ["v1"], "sideEffects": "None",
                         "clientConfig": {"service": {"name": "guard", "namespace": namespace}}});
    let configuration = json!({"apiVersion": "admissionregistration.k8s.io/v1", "kind": kinds[0], "metadata": {"name": namespace}, "webhooks": [webhook]});
    let (env, operator) = start(&apply, &format!("permissions: {apply}"), &configuration).await;
    create(
        &env,
        json!({"extensions": [extension("webhook-certificate", json!({"service": "guard", "secretName": "tls"}))]}),
    )
    .await;
    env.ready("web").await;
    let path = format!("/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/{}", env.api.namespace());
    let issued = env.object("v1", "Secret", "tls").await["data"].take();
    assert_eq!(
        env.request("GET", &path, &json!({})).await.unwrap()["webhooks"][0]["clientConfig"]["caBundle"],
        issued["ca.crt"]
    );
    assert!(
        BASE64_STANDARD.decode(issued["tls.crt"].as_str().unwrap()).unwrap().starts_with(b"-----BEGIN CERTIFICATE")
    );
    let _operator = restart(&env, operator).await;
    assert_eq!(env.object("v1", "Secret", "tls").await["data"], issued);
    env.delete("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_certificate_follows_the_name_of_its_service() {
    let (env, _operator) = super::values::start(&json!([]), "").await;
    let spec = |service: &str| {
        let mut certificate =
            extension("webhook-certificate", json!({"service": service, "secretName": "tls", "optional": true}));
        certificate["permissions"] = json!([]);
        json!({"extensions": [certificate], "settings": {"text": service}})
    };
    create(&env, spec("mistyped")).await;
    env.ready("web").await;
    let first = env.object("v1", "Secret", "tls").await["data"].take();
    env.change("web", spec("corrected")).await;
    env.shows("web", "word", "corrected".into()).await;
    env.ready("web").await;

    let second = env.object("v1", "Secret", "tls").await["data"].take();
    let pem = String::from_utf8(BASE64_STANDARD.decode(second["tls.crt"].as_str().unwrap()).unwrap()).unwrap();
    let der = BASE64_STANDARD.decode(String::from_iter(pem.lines().filter(|it| !it.starts_with('-')))).unwrap();
    assert!(String::from_utf8_lossy(&der).contains(&format!("corrected.{}.svc", env.api.namespace())), "{pem}");
    assert_ne!(second["tls.key"], first["tls.key"]);
    assert_eq!(second["ca.crt"], first["ca.crt"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_workload_restarts_once_for_new_data_and_never_for_the_same() {
    let read = json!([permission("", "ConfigMap", &["watch"])]);
    let mut server = deployment("server").0;
    server["spec"]["template"]["spec"]["containers"][0]["envFrom"] =
        json!([{"configMapRef": {"name": "flags"}}, {"configMapRef": {"name": "web-config"}}]);
    let (env, operator) = start(&read, "", &server).await;
    let flags = json!({"metadata": {"name": "flags"}, "data": {"a": "1"}});
    env.send("POST", "api/v1", "configmaps", &flags).await.unwrap();
    let objects = ["flags", "web-config"].map(|name| json!({"kind": "ConfigMap", "name": name}));
    create(&env, permitted("restart-on-change", json!({"objects": objects}), &read)).await;
    env.ready("web").await;
    let template = async || env.object("apps/v1", "Deployment", "server").await["spec"]["template"].take();
    let first = template().await;

    env.send("DELETE", "api/v1", "configmaps/flags", &json!({})).await.unwrap();
    env.send("POST", "api/v1", "configmaps", &flags).await.unwrap();
    let operator = restart(&env, operator).await;
    assert_eq!((revision(&env).await, &template().await), (1, &first));

    env.change("web", json!({"settings": {"text": "new"}})).await;
    env.shows("web", "word", "new".into()).await;
    env.ready("web").await;
    let _operator = restart(&env, operator).await;
    assert_eq!(revision(&env).await, 2);
    assert_ne!(template().await, first);
}
