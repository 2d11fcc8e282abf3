//! `spec.release`, and the manifests that Helm installs, under the operator.

use barbless_package::identity::ObjectRef;
use barbless_package::request::TAKE_OVER;
use serde_json::{Value, json};

use super::chart;
use crate::support::chart::{Object, account, config_map_with, definition, deployment, job, object, pod, secret};
use crate::support::{OperatorEnv, eventually, helm_secret, text};

fn documents(objects: &[Object]) -> String {
    Vec::from_iter(objects.iter().map(|it| it.0.to_string())).join("\n---\n")
}

fn publish(env: &OperatorEnv, files: &[(&str, &str)]) {
    chart(&env.path("packages"), "demo", files);
}

async fn create(env: &OperatorEnv, name: &str, release: Value) {
    let spec = json!({"packageName": "demo", "packageVersion": "1.0.0", "release": release});
    env.cluster.put_application(&env.id(name), &serde_json::from_value(spec).unwrap()).await.unwrap();
}

async fn output(env: &OperatorEnv, arguments: &[&str]) -> String {
    let output = env.program().args(arguments).args(["-n", env.api.namespace()]).output().await.unwrap();
    text(&output.stdout) + &text(&output.stderr)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_name_belongs_to_one_application() {
    let env = OperatorEnv::new().await;
    publish(&env, &[]);
    let (_server, _operator) = (env.serve(env.api.router()).await, env.operator(&[]).await);
    let name = "a".repeat(53);
    create(&env, "first", json!({"name": name})).await;
    env.ready("first").await;
    let config = env.config_map(&format!("{name}-config")).await;
    assert!(config.is_object());
    assert!(!env.list("Secret", &format!("owner=helm,name={name},status=deployed")).await.is_empty());
    for known_as in ["first", &name] {
        assert!(output(&env, &["history", known_as]).await.contains("deployed"));
    }
    for change in [json!({"release": {"name": "other"}}), json!({"release": null})] {
        let refusal = env.cluster.patch_application(&env.id("first"), &change).await.unwrap_err();
        assert!(refusal.chain().contains("spec.release.name is immutable"), "{}", refusal.chain());
    }

    create(&env, "second", json!({"name": name})).await;
    env.fails_with("second", "ReleaseOfApplication").await;
    env.cluster.annotate_application(&env.id("second"), TAKE_OVER, Some("true")).await.unwrap();
    env.change("second", json!({"deletionPolicy": "Delete"})).await;
    let is_refused = |it: &Value| it["status"].to_string().contains("belongs to Application 'first'");
    env.wait_for_application("second", "refused", is_refused).await;
    env.delete("second").await;
    assert_eq!(env.config_map(&format!("{name}-config")).await["metadata"]["uid"], config["metadata"]["uid"]);

    env.delete("first").await;
    assert_eq!(env.config_map(&format!("{name}-config")).await, Value::Null);
    assert!(env.list("Secret", "owner=helm").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn the_passwords_that_a_kept_pvc_needs_stay_with_their_application() {
    let env = OperatorEnv::new().await;
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let claim = object("v1", "PersistentVolumeClaim", "data").set("/spec", spec).resource_policy("keep");
    let login = secret("login").set("/stringData", json!({"password": "{{ randAlpha 9 }}"}));
    publish(&env, &[("templates/a.yaml", &documents(&[claim, login]))]);
    let _operator = env.operator(&[]).await;
    let install = async || {
        create(&env, "first", json!({"name": "shared", "wait": false})).await;
        env.wait_for_application("first", "applied", |it| it["status"]["lastAppliedConfiguration"].is_object()).await;
        env.object("v1", "Secret", "login").await["data"]["password"].as_str().unwrap().to_owned()
    };
    let password = install().await;
    env.delete("first").await;
    create(&env, "shared", json!({})).await;
    env.fails_with("shared", "ReleaseOfApplication").await;
    env.delete("shared").await;
    assert_eq!(install().await, password);
}

#[tokio::test(flavor = "multi_thread")]
async fn naming_a_release_of_helm_does_not_adopt_it() {
    let env = OperatorEnv::new().await;
    publish(&env, &[]);
    let record = helm_secret(env.api.namespace(), 1, "deployed", &[]);
    env.send("POST", "api/v1", "secrets", &record.0).await.unwrap();
    let _operator = env.operator(&[]).await;
    create(&env, "web", json!({"name": "r"})).await;
    env.fails_with("web", "ReleaseOfHelm").await;
    env.delete("web").await;
    assert_eq!(env.list("Secret", "owner=helm,name=r").await.len(), 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_that_waiting_holds_back_is_explained_and_starts_without_waiting() {
    let env = OperatorEnv::new().await;
    let objects = documents(&[deployment("server").run("hang"), job("migrate").hook("post-install")]);
    publish(&env, &[("templates/a.yaml", &objects)]);
    let (_server, _operator) = (env.serve(env.api.router()).await, env.operator(&[]).await);
    create(&env, "web", json!({"timeout": "1s"})).await;
    env.fails_with("web", "ApplyTimedOut").await;
    env.change("web", json!({"release": null})).await;
    eventually("why to name the hook", async || {
        let why = output(&env, &["why", "web"]).await;
        let is_named = why.contains("post-install hook Job/migrate") && why.contains("spec.release.wait to false");
        if is_named { Ok(()) } else { Err(why) }
    })
    .await;
    assert_eq!(env.object("batch/v1", "Job", "migrate").await, Value::Null);
    env.change("web", json!({"release": {"wait": false}})).await;
    env.wait_for_application("web", "installed", |it| it["status"]["currentVersion"]["version"].is_string()).await;
    eventually("the hook to finish", async || {
        let job = env.object("batch/v1", "Job", "migrate").await;
        if job["status"]["succeeded"] == 1 { Ok(()) } else { Err(job.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_crd_policy_decides_about_an_existing_crd() {
    let env = OperatorEnv::new().await;
    env.api.alone().await;
    let crd = |category: &str| definition("Widget", "Namespaced").set("/spec/names/categories", json!([category]));
    let crds = documents(&[crd("chart"), config_map_with("extra", json!({"a": "chart"}))]);
    publish(&env, &[("crds/a.yaml", &crds)]);
    env.cluster.apply_object("kubectl", "", &crd("kubectl").0).await.unwrap();
    let target = ObjectRef::of(&crd("").0).unwrap();
    let category = async || env.cluster.get(&target).await.unwrap().unwrap()["spec"]["names"]["categories"][0].clone();
    let _operator = env.operator(&[]).await;

    create(&env, "web", json!({"crds": "Skip"})).await;
    env.ready("web").await;
    assert_eq!(env.config_map("extra").await, Value::Null);

    let permission =
        json!({"apiGroups": ["apiextensions.k8s.io"], "kinds": ["*"], "verbs": ["apply"], "cluster": true});
    env.configure(&json!({}), &json!([{"packages": ["demo"], "permissions": [permission]}]));
    env.change("web", json!({"release": {"crds": "Create"}})).await;
    env.ready("web").await;
    assert_eq!((category().await, &env.config_map("extra").await["data"]["a"]), (json!("kubectl"), &json!("chart")));

    env.send("PATCH", "api/v1", "configmaps/extra", &json!({"data": {"a": "edited"}})).await.unwrap();
    env.change("web", json!({"release": null})).await;
    env.fails_with("web", "FieldConflict").await;
    env.change("web", json!({"release": {"crds": "Replace"}})).await;
    env.ready("web").await;
    env.delete("web").await;
    assert_eq!((category().await, &env.config_map("extra").await["data"]["a"]), (json!("chart"), &json!("edited")));
}

#[tokio::test(flavor = "multi_thread")]
async fn objects_in_crds_pass_the_policy() {
    let env = OperatorEnv::new().await;
    publish(&env, &[("crds/a.yaml", &documents(&[pod("p").set("/spec/hostPID", json!(true))]))]);
    let _operator = env.operator(&[]).await;
    create(&env, "web", json!({})).await;
    env.fails_with("web", "PodSecurityNotGranted").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn leases_tokens_empty_values_and_any_test_hook_install() {
    let env = OperatorEnv::new().await;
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
    publish(&env, &[("templates/a.yaml", &objects), ("values.schema.json", r#"{"required": ["absent"]}"#)]);
    let _operator = env.operator(&[]).await;
    create(&env, "web", json!({})).await;
    env.fails_with("web", "ValuesInvalid").await;

    env.change("web", json!({"release": {"skipSchemaValidation": true}})).await;
    let permissions = "  - {apiGroups: [authentication.k8s.io], kinds: [TokenRequest], verbs: [create]}\n  \
        - {apiGroups: [coordination.k8s.io], kinds: [Lease], verbs: [apply]}";
    let lists_both = |it: &Value| it["status"]["summary"]["tip"].as_str().is_some_and(|it| it.ends_with(permissions));
    env.wait_for_application("web", "denied", lists_both).await;

    let permissions: Value = serde_saphyr::from_str(permissions).unwrap();
    env.configure(&json!({}), &json!([{"packages": ["demo"], "permissions": permissions}]));
    env.ready("web").await;
    assert_eq!(env.object("v1", "Secret", "login").await["data"], json!({"password": ""}));
    assert!(env.object("coordination.k8s.io/v1", "Lease", "leader").await.is_object());
    assert_eq!(env.object("v1", "Pod", "privileged").await, Value::Null);
}
