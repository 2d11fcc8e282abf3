//! The debugging commands, as programs with nothing but a kubeconfig.

mod access;
mod history;
mod typescript;
pub(crate) mod web;

use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use super::{NEEDS_DB, Operating, Stage, eventually, plain, witnessed};
use crate::world::{component, root};

const SECURE: &str = "--secure-listen=127.0.0.1:0";
const RBAC: &str = "apis/rbac.authorization.k8s.io/v1";

/// A stage with a kubeconfig. For the operator the user is a ServiceAccount that may inspect the namespace.
pub(crate) struct Desk {
    pub(crate) stage: Stage,
    _api: AbortOnDropHandle<()>,
}

impl Desk {
    pub(crate) async fn new() -> Self {
        let stage = Stage::new().await;
        let metadata = json!({"name": "user"});
        stage.send("POST", "api/v1", "serviceaccounts", &json!({"metadata": metadata})).await.unwrap();
        let token = stage.send("POST", "api/v1", "serviceaccounts/user/token", &json!({"spec": {}})).await.unwrap();
        std::fs::write(stage.path("token"), token["status"]["token"].as_str().unwrap()).unwrap();
        let rule =
            json!({"apiGroups": ["deckhouse.io"], "resources": ["applications/inspect"], "verbs": ["get", "reveal"]});
        let records = json!({"apiGroups": [""], "resources": ["secrets"], "verbs": ["list"]});
        stage.send("POST", RBAC, "roles", &json!({"metadata": metadata, "rules": [rule, records]})).await.unwrap();
        let binding = json!({
            "metadata": metadata, "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "user"},
            "subjects": [{"kind": "ServiceAccount", "name": "user", "namespace": stage.api.namespace()}],
        });
        stage.send("POST", RBAC, "rolebindings", &binding).await.unwrap();
        Self { _api: stage.serve(stage.api.router()).await, stage }
    }

    /// An operator with the inspect API. Its reviews are spared the faults: a caller gets them as errors.
    pub(crate) async fn operator(&self) -> Operating {
        self.stage.operator_on(self.stage.api.router(), &[SECURE]).await
    }

    fn program(&self) -> tokio::process::Command {
        let mut program = self.stage.program();
        program.env("BARBLESS_OPERATOR_NAMESPACE", self.stage.api.namespace());
        // A development cluster needs no credentials.
        if self.stage.api.is_real() {
            program.env("BARBLESS_OPERATOR_TOKEN_FILE", self.stage.path("token"));
        }
        program
    }

    pub(crate) async fn run(&self, line: &str) -> (i32, String) {
        outcome(&mut self.program(), line).await
    }

    /// Waits until a command succeeds and prints all of this.
    pub(crate) async fn shows(&self, line: &str, parts: &[&str]) -> String {
        eventually(&format!("`{line}` to show {parts:?}"), async || match self.run(line).await {
            (0, text) if parts.iter().all(|part| text.contains(part)) => Ok(text),
            (_, text) => Err(text),
        })
        .await
    }

    async fn json(&self, line: &str, parts: &[&str]) -> Value {
        serde_json::from_str(&self.shows(&format!("{line} -o json"), parts).await).unwrap()
    }
}

/// The exit code, with the output or else the error.
async fn outcome(program: &mut tokio::process::Command, line: &str) -> (i32, String) {
    let output = program.args(line.split_whitespace()).output().await.unwrap();
    let text = if output.status.success() { output.stdout } else { output.stderr };
    (output.status.code().unwrap(), String::from_utf8(text).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn why_names_the_crashing_container_and_notices_that_the_operator_is_down() {
    let desk = Desk::new().await;
    let (stage, namespace) = (&desk.stage, desk.stage.api.namespace());
    stage.publish(&barbless::bundle::read(&root().join("examples/broken")).unwrap());
    stage.cluster.create_application(&stage.id("shop"), "broken", "0.1.0", &json!({})).await.unwrap();
    desk.shows("why shop", &["operator: has not reported on generation 1"]).await;
    let operator = stage.operator_on(stage.api.router(), &[]).await;
    // A control plane without a kubelet has no logs.
    let log = if stage.api.is_real() { "" } else { "fatal: GREETING is not set" };
    let chain =
        ["└─ Deployment/d8a-shop-web", "└─ container \"web\"", "exit code 3", "kubectl logs d8a-shop-web-", log];
    desk.shows(&format!("why {namespace}/shop"), &chain).await;
    desk.shows("tree shop", &["\n└─ Deployment/", "\n   └─ ReplicaSet/", "\n      └─ Pod/"]).await;
    for (line, code, reason) in [
        ("queue list", 5, "OperatorNotFound"),
        ("why nosuch", 5, "ApplicationNotFound"),
        ("retry nosuch", 5, "ApplicationNotFound"),
        ("status a/b -n c", 2, "BadName"),
        ("render no/such", 5, "NoPackage"),
    ] {
        let (exit, text) = desk.run(line).await;
        assert!(exit == code && text.contains(reason), "{line}: {exit} {text}");
    }

    stage.change("shop", json!({"settings": {"greeting": "hello"}})).await;
    stage.ready("shop").await;
    desk.shows("why shop -o json", &["\"causes\": []", "\"next\": []"]).await;
    desk.shows("status shop", &["state         Ready", "is the leader", "Installed"]).await;
    desk.shows("get -o wide", &["PACKAGE", "broken", "Ready"]).await;
    assert_eq!(desk.json("get -l team=other", &[]).await, json!({"items": []}));
    operator.stop().await;
    desk.shows("why shop", &["operator: is down", "nobody holds"]).await;
    let killed = json!({"spec": {"holderIdentity": "gone", "renewTime": "2020-01-01T00:00:00.000000Z", "leaseDurationSeconds": 1}});
    stage.send("PATCH", "apis/coordination.k8s.io/v1", "leases/barbless", &killed).await.unwrap();
    desk.shows("why shop", &["operator: is down", "gone has not renewed"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_that_why_suggests_for_a_failing_hook_work() {
    let desk = Desk::new().await;
    let stage = &desk.stage;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    stage.publish(&plain("needy", "1.0.0", NEEDS_DB));
    let _operator = stage.operator_on(stage.api.router(), &[SECURE, "--retry-first=1h", "--retry-max=1h"]).await;
    stage.install("web", "shop", json!({"failIn": "beforeHelm"})).await;
    stage.stalled("web", "HookFailed").await;
    let why = desk.json("why web", &["hook 'before'", "--run"]).await;
    let next = |index: usize| why["next"][index]["command"].as_str().unwrap().strip_prefix("barbless ").unwrap();
    desk.shows(next(0), &["hook          before", "beforeHelm fails"]).await;
    desk.shows("queue list", &["before", "BackOff", "beforeHelm fails"]).await;
    desk.shows("dump web -o table", &["HooksProcessed", "HookFailed"]).await;
    desk.shows(next(1), &["set packages.deckhouse.io/retry="]).await;
    desk.shows("queue dump web -o json", &["\"failures\": 2"]).await;
    assert!(!desk.shows("runs --failed -o wide", &["HookError"]).await.contains("startup"));
    assert_eq!(desk.shows("logs web --tail 1", &["before error:"]).await.lines().count(), 1);
    assert_eq!(desk.run("runs 99999").await.0, 5);
    desk.shows(next(2), &["skip-hooks=before"]).await;
    stage.ready("web").await;
    desk.shows("skip web left --delete-hooks", &["skip-hooks=before,left", "skip-delete-hooks=true"]).await;
    desk.shows("skip web left --undo", &["skip-hooks=before\n"]).await;
    desk.shows("skip web --undo", &[]).await;
    desk.shows("skip web --undo", &["nothing to undo"]).await;
    let desired = stage.cluster.application(&stage.id("web")).await.unwrap().unwrap().desired;
    assert!(desired.skip_hooks.is_empty() && !desired.skip_delete_hooks);

    stage.install("waiting", "needy", json!({})).await;
    desk.shows("scheduler", &["RequirementsUnmet", ">= 1", "Scheduled"]).await;
    // An application whose package is not loaded has one queue, and not those of all others.
    stage.install("lost", "nosuch", json!({})).await;
    assert_eq!(desk.json("queue dump lost", &["Deploy"]).await["items"].as_array().unwrap().len(), 1);
    let (exit, text) = desk.run(&format!("render {}/lost", stage.api.namespace())).await;
    assert!(exit == 1 && text.contains("NotConfigured"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_are_masked_in_every_view_and_render_shows_what_is_applied() {
    let (word, encoded) = ("correct horse battery", "Y29ycmVjdCBob3JzZSBiYXR0ZXJ5");
    let desk = Desk::new().await;
    let stage = &desk.stage;
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\ndata:\n  key: {{ .Values.word | b64enc }}\n";
    let binding = "configVersion: v1\nkubernetes:\n- {name: own, apiVersion: v1, kind: Secret, nameSelector: {matchNames: [db]}}\n";
    let mut source = plain("vault", "1.0.0", "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]")
        .with("templates/secret.yaml", secret)
        .with("hooks/bindings/told.yaml", binding);
    source.insert("hooks/scripted.wasm", component("tests/guests/scripted.wasm")).unwrap();
    stage.publish(&source);
    let _operator = desk.operator().await;
    stage.install("web", "vault", json!({"word": word})).await;
    stage.ready("web").await;
    let render = format!("render {}/web", stage.api.namespace());
    let run = format!("runs {}", desk.json("logs web --tail 1", &["db "]).await["run"]);
    for (line, secret) in
        [("dump", word), (&render, word), ("snapshots web -o wide", encoded), ("logs web", encoded), (&run, encoded)]
    {
        desk.shows(&format!("{line} --show-secrets"), &[secret]).await;
        let masked = desk.shows(line, &["(redacted)"]).await;
        assert!(!masked.contains(word) && !masked.contains(encoded), "{line}: {masked}");
    }
    desk.shows("scheduler web", &["0 0 29 2 *", "-02-29T00:00:00Z"]).await;
    let rendered =
        desk.json(&format!("{render} --show-secrets"), &["web-config", "packages.deckhouse.io/instance"]).await;
    for object in rendered["items"].as_array().unwrap().iter().map(|item| &item["object"]) {
        let live =
            stage.object("v1", object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap()).await;
        for part in ["/data", "/metadata/labels"] {
            assert_eq!(object.pointer(part), live.pointer(part));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tree_of_many_objects_shows_those_that_are_unlabelled_or_missing() {
    let desk = Desk::new().await;
    let stage = &desk.stage;
    let many =
        "{{- range until 12 }}\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: map-{{ . }} }}\n{{- end }}";
    stage.publish(&plain("shop", "1.0.0", "").with("templates/many.yaml", many));
    let operator = desk.operator().await;
    stage.install("web", "shop", json!({})).await;
    stage.ready("web").await;
    operator.stop().await;
    stage.send("PATCH", "api/v1", "configmaps/map-1", &json!({"metadata": {"labels": null}})).await.unwrap();
    stage.send("DELETE", "api/v1", "configmaps/map-2", &json!({})).await.unwrap();
    let tree = desk.json("tree web", &["Missing"]).await;
    let objects = tree["objects"].as_array().unwrap();
    let missing = Vec::from_iter(objects.iter().filter(|it| it["health"]["status"] == "Missing").map(|it| &it["name"]));
    assert_eq!((objects.len(), missing), (13, vec![&json!("map-2")]));
}
