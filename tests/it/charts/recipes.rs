//! Runs the files of `docs/guides/recipes.md`.

use serde_json::{Value, json};

use super::write;
use crate::support::{TestCli, files_of_page, outcome};

const PAGE: &str = include_str!("../../../docs/guides/recipes.md");
const OBJECTS: &str = "
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 1, selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}}, spec: {containers: [{name: web, image: nginx, env: [{name: A, value: '{{ .Chart.Version }}'},
    {name: B, valueFrom: {secretKeyRef: {name: login, key: password}}}]}]}}}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: cache}, spec: {replicas: 0, serviceName: web, selector: {matchLabels: {a: c}},
  template: {metadata: {labels: {a: c}}, spec: {containers: [{name: cache, image: redis}]}}}}
---
{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 443}]}}
---
{apiVersion: v1, kind: Secret, metadata: {name: login}, stringData: {password: correct-horse-battery}}
";

struct Recipes(TestCli);

impl Recipes {
    async fn new() -> Self {
        let recipes = Self(TestCli::new().await);
        let namespace = format!("{}-platform", recipes.0.env.api.namespace());
        for (name, content) in files_of_page(PAGE) {
            recipes.write(name, &content.replace("platform", &namespace));
        }
        recipes.write("web/templates/all.yaml", OBJECTS);
        recipes.set_version("1.0.0");
        recipes
    }

    fn write(&self, name: &str, content: &str) {
        write(&self.0.env.path(name), content.as_bytes());
    }

    fn set_version(&self, version: &str) {
        self.write("web/Chart.yaml", &format!("{{apiVersion: v2, name: web, version: {version}}}"));
    }

    async fn run(&self, line: &str, code: i32) -> String {
        let (exit, text) = outcome(self.0.program().current_dir(self.0.env.path("")), line).await;
        assert_eq!(exit, code, "{line}: {text}");
        text
    }

    async fn upgrade(&self, flags: &str, code: i32) -> String {
        self.run(&format!("upgrade --install web ./web --no-operator --skip-background-hooks --yes {flags}"), code)
            .await
    }

    async fn create(&self, namespace: &str, object: Value) {
        self.0.env.cluster.apply_object("test", namespace, &object).await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_recipes_for_rendered_objects_work_together() {
    let recipes = Recipes::new().await;
    let env = &recipes.0.env;
    let files = "--attach mirror.yaml --attach pods.yaml --attach restart.yaml --attach claims.yaml --attach budget.js";
    recipes.upgrade(files, 0).await;
    let template = env.object("apps/v1", "Deployment", "web").await["spec"]["template"].take();
    assert_eq!(template["spec"]["containers"][0]["image"], "mirror.example.com/hub/library/nginx");
    assert_eq!(template["spec"]["containers"][0]["resources"]["limits"]["memory"], "512Mi");
    assert_eq!(template["spec"]["imagePullSecrets"], json!([{"name": "registry"}]));
    assert!(template["metadata"]["annotations"]["packages.deckhouse.io/restart-on-change"].is_string(), "{template}");
    let cache = env.object("apps/v1", "StatefulSet", "cache").await;
    assert_eq!(cache["spec"]["persistentVolumeClaimRetentionPolicy"]["whenDeleted"], "Delete");
    assert_eq!(
        env.object("policy/v1", "PodDisruptionBudget", "web").await["spec"]["selector"]["matchLabels"]["a"],
        "b"
    );

    for (time, is_night) in [("12:00", false), ("23:00", true)] {
        let line = format!("plan ./web --name web --no-operator {files} --attach night.js --now 2027-01-01T{time}:00Z");
        let output = recipes.0.program().current_dir(env.path("")).args(line.split(' ')).output().await.unwrap();
        let plan = String::from_utf8(output.stdout).unwrap();
        assert_eq!(output.status.code(), Some(3), "{plan}");
        assert_eq!(plan.contains("+  replicas: 0"), is_night, "{plan}");
    }

    let webhook = "{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: web},
        webhooks: [{name: a.example.com, clientConfig: {service: {name: web, namespace: '{{ .Release.Namespace }}'} } }]}";
    recipes.write("web/templates/webhook.yaml", webhook);
    let rendered = recipes.run("render ./web --attach certificate.yaml", 0).await;
    assert!(rendered.contains("caBundle: ") && rendered.contains("name: web-tls"), "{rendered}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_waits_for_its_database_copies_a_secret_and_is_backed_up() {
    let recipes = Recipes::new().await;
    let env = &recipes.0.env;
    let (own, platform) = (env.api.namespace(), &format!("{}-platform", env.api.namespace()));
    env.cluster.ensure_namespace(platform).await.unwrap();
    let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "wildcard-tls"}, "data": {"key": "c2VjcmV0LWtleQ=="}});
    recipes.create(platform, secret.clone()).await;
    let claim = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}});
    let claim =
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": "backups"}, "spec": claim});
    recipes.create(own, claim).await;

    let files = "--attach wait.yaml --attach copy.js --attach backup.js --grants grants.yaml";
    let plan = recipes.upgrade(&format!("{files} --dry-run"), 0).await;
    assert!(plan.contains("StatefulSet db does not exist"), "{plan}");
    let pod =
        json!({"metadata": {"labels": {"a": "db"}}, "spec": {"containers": [{"name": "db", "image": "postgres"}]}});
    let spec = json!({"serviceName": "db", "selector": {"matchLabels": {"a": "db"}}, "template": pod});
    recipes
        .create(own, json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}))
        .await;
    recipes.upgrade(files, 0).await;
    assert_eq!(env.object("v1", "Secret", "wildcard-tls").await["data"], secret["data"]);

    let job = barbless_package::identity::Gvk::parse("batch/v1", "Job").unwrap();
    let backups = async || env.cluster.list(&job, Some(own), "").await.unwrap().len();
    recipes.upgrade(&format!("{files} --set word=other"), 0).await;
    assert_eq!(backups().await, 0);
    recipes.set_version("2.0.0");
    recipes.upgrade(files, 0).await;
    assert_eq!(backups().await, 1);

    let case = |name: &str, values: Value, requests: Value| {
        let expect = json!({"values": {"internal": {"announced": "test"}}});
        json!({"name": name, "hook": "announce", "values": values, "http": requests, "expect": expect})
    };
    let post = json!([{"method": "POST", "url": "https://chat.example.com/hooks/releases", "status": 200}]);
    let cases = [case("first", json!({}), post), case("again", json!({"internal": {"announced": "test"}}), json!([]))];
    recipes.write("chat.test.yaml", &json!({"cases": cases}).to_string());
    assert!(recipes.run("test --attach chat.js", 0).await.contains("2 passed"));
}
