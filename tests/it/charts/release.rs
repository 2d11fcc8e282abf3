//! `spec.release`, and the manifests that Helm installs, under the operator.

use barbless_domain::identity::ObjectRef;
use barbless_domain::request::TAKE_OVER;
use serde_json::{Value, json};

use super::chart;
use crate::cli::text;
use crate::operator::{Stage, eventually};
use crate::release::chart::{Object, account, config_map_with, definition, deployment, job, object, pod, secret};
use crate::release::helm_secret;

fn documents(objects: &[Object]) -> String {
    Vec::from_iter(objects.iter().map(|it| it.0.to_string())).join("\n---\n")
}

fn publish(stage: &Stage, files: &[(&str, &str)]) {
    chart(&stage.path("packages"), "demo", files);
}

async fn create(stage: &Stage, name: &str, release: Value) {
    let spec = json!({"packageName": "demo", "packageVersion": "1.0.0", "release": release});
    stage.cluster.put_application(&stage.id(name), &serde_json::from_value(spec).unwrap()).await.unwrap();
}

async fn output(stage: &Stage, arguments: &[&str]) -> String {
    let output = stage.program().args(arguments).args(["-n", stage.api.namespace()]).output().await.unwrap();
    text(&output.stdout) + &text(&output.stderr)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_name_belongs_to_one_application() {
    let stage = Stage::new().await;
    publish(&stage, &[]);
    let (_server, _operator) = (stage.serve(stage.api.router()).await, stage.operator(&[]).await);
    let name = "a".repeat(53);
    create(&stage, "first", json!({"name": name})).await;
    stage.ready("first").await;
    let config = stage.config_map(&format!("{name}-config")).await;
    assert!(config.is_object());
    assert!(!stage.list("Secret", &format!("owner=helm,name={name},status=deployed")).await.is_empty());
    assert!(output(&stage, &["history", "first"]).await.contains("deployed"));
    for change in [json!({"release": {"name": "other"}}), json!({"release": null})] {
        let refusal = stage.cluster.patch_application(&stage.id("first"), &change).await.unwrap_err();
        assert!(refusal.chain().contains("spec.release.name is immutable"), "{}", refusal.chain());
    }

    create(&stage, "second", json!({"name": name})).await;
    stage.fails_with("second", "ReleaseOfApplication").await;
    stage.cluster.annotate_application(&stage.id("second"), TAKE_OVER, Some("true")).await.unwrap();
    stage.change("second", json!({"deletionPolicy": "Delete"})).await;
    let is_refused = |it: &Value| it["status"].to_string().contains("belongs to Application 'first'");
    stage.until("second", "refused", is_refused).await;
    stage.delete("second").await;
    assert_eq!(stage.config_map(&format!("{name}-config")).await["metadata"]["uid"], config["metadata"]["uid"]);

    stage.delete("first").await;
    assert_eq!(stage.config_map(&format!("{name}-config")).await, Value::Null);
    assert!(stage.list("Secret", "owner=helm").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_passwords_that_a_kept_pvc_needs_stay_with_their_application() {
    let stage = Stage::new().await;
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let claim = object("v1", "PersistentVolumeClaim", "data").set("/spec", spec).resource_policy("keep");
    let login = secret("login").set("/stringData", json!({"password": "{{ randAlpha 9 }}"}));
    publish(&stage, &[("templates/a.yaml", &documents(&[claim, login]))]);
    let _operator = stage.operator(&[]).await;
    let install = async || {
        create(&stage, "first", json!({"name": "shared", "wait": false})).await;
        stage.until("first", "applied", |it| it["status"]["lastAppliedConfiguration"].is_object()).await;
        stage.object("v1", "Secret", "login").await["data"]["password"].as_str().unwrap().to_owned()
    };
    let password = install().await;
    stage.delete("first").await;
    create(&stage, "shared", json!({})).await;
    stage.fails_with("shared", "ReleaseOfApplication").await;
    stage.delete("shared").await;
    assert_eq!(install().await, password);
}

#[tokio::test(flavor = "multi_thread")]
async fn naming_a_release_of_helm_does_not_adopt_it() {
    let stage = Stage::new().await;
    publish(&stage, &[]);
    let record = helm_secret(stage.api.namespace(), 1, "deployed", &[]);
    stage.send("POST", "api/v1", "secrets", &record.0).await.unwrap();
    let _operator = stage.operator(&[]).await;
    create(&stage, "web", json!({"name": "r"})).await;
    stage.fails_with("web", "ReleaseOfHelm").await;
    stage.delete("web").await;
    assert_eq!(stage.list("Secret", "owner=helm,name=r").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_that_waiting_holds_back_is_explained_and_starts_without_waiting() {
    let stage = Stage::new().await;
    let objects = documents(&[deployment("server").run("hang"), job("migrate").hook("post-install")]);
    publish(&stage, &[("templates/a.yaml", &objects)]);
    let (_server, _operator) = (stage.serve(stage.api.router()).await, stage.operator(&[]).await);
    create(&stage, "web", json!({"timeout": "1s"})).await;
    stage.fails_with("web", "ApplyTimedOut").await;
    stage.change("web", json!({"release": null})).await;
    eventually("why to name the hook", async || {
        let why = output(&stage, &["why", "web"]).await;
        let is_named = why.contains("post-install hook Job/migrate") && why.contains("spec.release.wait to false");
        if is_named { Ok(()) } else { Err(why) }
    })
    .await;
    assert_eq!(stage.object("batch/v1", "Job", "migrate").await, Value::Null);
    stage.change("web", json!({"release": {"wait": false}})).await;
    stage.until("web", "installed", |it| it["status"]["currentVersion"]["version"].is_string()).await;
    eventually("the hook to finish", async || {
        let job = stage.object("batch/v1", "Job", "migrate").await;
        if job["status"]["succeeded"] == 1 { Ok(()) } else { Err(job.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_crd_policy_decides_about_an_existing_crd() {
    let stage = Stage::new().await;
    stage.api.alone().await;
    let crd = |category: &str| definition("Widget", "Namespaced").set("/spec/names/categories", json!([category]));
    let crds = documents(&[crd("chart"), config_map_with("extra", json!({"a": "chart"}))]);
    publish(&stage, &[("crds/a.yaml", &crds)]);
    stage.cluster.apply_object("kubectl", "", &crd("kubectl").0).await.unwrap();
    let target = ObjectRef::of(&crd("").0).unwrap();
    let category =
        async || stage.cluster.get(&target).await.unwrap().unwrap()["spec"]["names"]["categories"][0].clone();
    let _operator = stage.operator(&[]).await;

    create(&stage, "web", json!({"crds": "Skip"})).await;
    stage.ready("web").await;
    assert_eq!(stage.config_map("extra").await, Value::Null);

    let permission =
        json!({"apiGroups": ["apiextensions.k8s.io"], "kinds": ["*"], "verbs": ["apply"], "cluster": true});
    stage.configure(&json!({}), &json!([{"packages": ["demo"], "permissions": [permission]}]));
    stage.change("web", json!({"release": {"crds": "Create"}})).await;
    stage.ready("web").await;
    assert_eq!((category().await, &stage.config_map("extra").await["data"]["a"]), (json!("kubectl"), &json!("chart")));

    stage.send("PATCH", "api/v1", "configmaps/extra", &json!({"data": {"a": "edited"}})).await.unwrap();
    stage.change("web", json!({"release": null})).await;
    stage.fails_with("web", "FieldConflict").await;
    stage.change("web", json!({"release": {"crds": "Replace"}})).await;
    stage.ready("web").await;
    stage.delete("web").await;
    assert_eq!((category().await, &stage.config_map("extra").await["data"]["a"]), (json!("chart"), &json!("edited")));
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_in_crds_pass_the_policy() {
    let stage = Stage::new().await;
    publish(&stage, &[("crds/a.yaml", &documents(&[pod("p").set("/spec/hostPID", json!(true))]))]);
    let _operator = stage.operator(&[]).await;
    create(&stage, "web", json!({})).await;
    stage.fails_with("web", "PodSecurityNotGranted").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leases_tokens_empty_values_and_any_test_hook_install() {
    let stage = Stage::new().await;
    let token = secret("token").note("kubernetes.io/service-account.name", "robot");
    let objects = documents(&[
        account("robot"),
        token.set("/type", json!("kubernetes.io/service-account-token")),
        object("coordination.k8s.io/v1", "Lease", "leader"),
        secret("login").set("/data", json!({"password": null})),
        pod("privileged").set("/spec/hostPID", json!(true)).hook("test"),
        object("rbac.authorization.k8s.io/v1", "ClusterRole", "ungranted").hook("test"),
        object("unserved.example.com/v1", "Probe", "p").hook("test"),
    ]);
    publish(&stage, &[("templates/a.yaml", &objects), ("values.schema.json", r#"{"required": ["absent"]}"#)]);
    let _operator = stage.operator(&[]).await;
    create(&stage, "web", json!({})).await;
    stage.fails_with("web", "ValuesInvalid").await;

    stage.change("web", json!({"release": {"skipSchemaValidation": true}})).await;
    let permissions = "  - {apiGroups: [authentication.k8s.io], kinds: [TokenRequest], verbs: [create]}\n  \
        - {apiGroups: [coordination.k8s.io], kinds: [Lease], verbs: [apply]}";
    let lists_both = |it: &Value| it["status"]["summary"]["tip"].as_str().is_some_and(|it| it.ends_with(permissions));
    stage.until("web", "denied", lists_both).await;

    let permissions: Value = serde_saphyr::from_str(permissions).unwrap();
    stage.configure(&json!({}), &json!([{"packages": ["demo"], "permissions": permissions}]));
    stage.ready("web").await;
    assert_eq!(stage.object("v1", "Secret", "login").await["data"], json!({"password": ""}));
    assert!(stage.object("coordination.k8s.io/v1", "Lease", "leader").await.is_object());
    assert_eq!(stage.object("v1", "Pod", "privileged").await, Value::Null);
}
