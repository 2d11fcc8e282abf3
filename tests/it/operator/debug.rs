//! The debugging commands, as programs with nothing but a kubeconfig.

mod access;
mod history;
mod typescript;
pub(crate) mod web;

use serde_json::{Value, json};

use crate::support::{NEEDS_DB, SECURE, TestCli, built, component, eventually, outcome, plain, witnessed};

#[tokio::test(flavor = "multi_thread")]
async fn why_names_the_crashing_container_and_notices_that_the_operator_is_down() {
    let cli = TestCli::new().await;
    let (env, namespace) = (&cli.env, cli.env.api.namespace());
    env.publish(&barbless_engine::bundle::read(&built("examples/broken")).unwrap());
    env.cluster.create_application(&env.id("shop"), "broken", "0.1.0", &json!({})).await.unwrap();
    cli.shows("why shop", &["operator: has not reported on generation 1"]).await;
    let operator = env.operator_on(env.api.router(), &[]).await;
    // A control plane without a kubelet has no logs.
    let log = if env.api.is_real() { "" } else { "fatal: GREETING is not set" };
    let chain =
        ["└─ Deployment/d8a-shop-web", "└─ container \"web\"", "exit code 3", "kubectl logs d8a-shop-web-", log];
    cli.shows(&format!("why {namespace}/shop"), &chain).await;
    cli.shows("tree shop", &["\n└─ Deployment/", "\n   └─ ReplicaSet/", "\n      └─ Pod/"]).await;
    for (line, code, reason) in [
        ("debug queue list", 5, "OperatorNotFound"),
        ("why nosuch", 5, "ApplicationNotFound"),
        ("retry nosuch", 5, "ApplicationNotFound"),
        ("status a/b -n c", 2, "BadName"),
        ("render no/such", 5, "NoPackage"),
    ] {
        let (exit, text) = cli.run(line).await;
        assert!(exit == code && text.contains(reason), "{line}: {exit} {text}");
    }

    env.change("shop", json!({"settings": {"greeting": "hello"}})).await;
    env.ready("shop").await;
    cli.shows("why shop -o json", &["\"causes\": []", "\"next\": []"]).await;
    cli.shows("status shop", &["state         Ready", "is the leader", "Installed"]).await;
    cli.shows("get -o wide", &["PACKAGE", "broken", "Ready"]).await;
    assert_eq!(cli.json("get -l team=other", &[]).await, json!({"items": []}));
    operator.stop().await;
    cli.shows("why shop", &["operator: is down", "nobody holds"]).await;
    let killed = json!({"spec": {"holderIdentity": "gone", "renewTime": "2020-01-01T00:00:00.000000Z", "leaseDurationSeconds": 1}});
    env.send("PATCH", "apis/coordination.k8s.io/v1", "leases/barbless", &killed).await.unwrap();
    cli.shows("why shop", &["operator: is down", "gone has not renewed"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_commands_that_why_suggests_for_a_failing_hook_work() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    env.publish(&witnessed("shop", "1.0.0", ""));
    env.publish(&plain("needy", "1.0.0", NEEDS_DB));
    let _operator = env.operator_on(env.api.router(), &[SECURE, "--retry-first=1h", "--retry-max=1h"]).await;
    env.install("web", "shop", json!({"failIn": "beforeHelm"})).await;
    env.stalled("web", "HookFailed").await;
    let why = cli.json("why web", &["hook 'before'", "--run"]).await;
    let next = |index: usize| why["next"][index]["command"].as_str().unwrap().strip_prefix("barbless ").unwrap();
    cli.shows(next(0), &["hook          before", "beforeHelm fails"]).await;
    cli.shows("debug queue list", &["before", "BackOff", "beforeHelm fails"]).await;
    cli.shows("debug dump web -o table", &["HooksProcessed", "HookFailed"]).await;
    cli.shows(next(1), &["set packages.deckhouse.io/retry="]).await;
    cli.shows("debug queue dump web -o json", &["\"failures\": 2"]).await;
    assert!(!cli.shows("runs --failed -o wide", &["HookError"]).await.contains("startup"));
    assert_eq!(cli.shows("logs web --tail 1", &["before error:"]).await.lines().count(), 1);
    assert_eq!(cli.run("runs 99999").await.0, 5);
    cli.shows(next(2), &["skip-hooks=before"]).await;
    env.ready("web").await;
    cli.shows("skip web left --delete-hooks", &["skip-hooks=before,left", "skip-delete-hooks=true"]).await;
    cli.shows("skip web left --undo", &["skip-hooks=before\n"]).await;
    cli.shows("skip web --undo", &[]).await;
    cli.shows("skip web --undo", &["nothing to undo"]).await;
    let requests = env.cluster.application(&env.id("web")).await.unwrap().unwrap().input().requests;
    assert!(requests.skip_hooks.is_empty() && !requests.skip_delete_hooks);

    env.install("waiting", "needy", json!({})).await;
    cli.shows("debug scheduler", &["RequirementsUnmet", ">= 1", "Scheduled"]).await;
    // An application whose package is not loaded has one queue, and not those of all others.
    env.install("lost", "nosuch", json!({})).await;
    assert_eq!(cli.json("debug queue dump lost", &["Deploy"]).await["items"].as_array().unwrap().len(), 1);
    let (exit, text) = cli.run(&format!("render {}/lost", env.api.namespace())).await;
    assert!(exit == 1 && text.contains("NotConfigured"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn secrets_are_masked_in_every_view_and_render_shows_what_is_applied() {
    let (word, encoded) = ("correct horse battery", "Y29ycmVjdCBob3JzZSBiYXR0ZXJ5");
    let cli = TestCli::new().await;
    let env = &cli.env;
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: db}\ndata:\n  key: {{ .Values.word | b64enc }}\n";
    let binding = "configVersion: v1\nkubernetes:\n- {name: own, apiVersion: v1, kind: Secret, nameSelector: {matchNames: [db]}}\n";
    let mut source = plain("vault", "1.0.0", "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]")
        .with("templates/secret.yaml", secret)
        .with("hooks/bindings/told.yaml", binding);
    source.insert("hooks/scripted.wasm", component("tests/guests/scripted.wasm")).unwrap();
    env.publish(&source);
    let _operator = cli.operator().await;
    env.install("web", "vault", json!({"word": word})).await;
    env.ready("web").await;
    let render = format!("render {}/web", env.api.namespace());
    let run = format!("runs {}", cli.json("logs web --tail 1", &["db "]).await["run"]);
    for (line, secret) in [
        ("debug dump", word),
        (&render, word),
        ("debug snapshots web -o wide", encoded),
        ("logs web", encoded),
        (&run, encoded),
    ] {
        cli.shows(&format!("{line} --show-secrets"), &[secret]).await;
        let masked = cli.shows(line, &["(redacted)"]).await;
        assert!(!masked.contains(word) && !masked.contains(encoded), "{line}: {masked}");
    }
    cli.shows("debug scheduler web", &["0 0 29 2 *", "-02-29T00:00:00Z"]).await;
    let rendered =
        cli.json(&format!("{render} --show-secrets"), &["web-config", "packages.deckhouse.io/instance"]).await;
    for object in rendered["items"].as_array().unwrap().iter().map(|item| &item["object"]) {
        let live =
            env.object("v1", object["kind"].as_str().unwrap(), object["metadata"]["name"].as_str().unwrap()).await;
        for part in ["/data", "/metadata/labels"] {
            assert_eq!(object.pointer(part), live.pointer(part));
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_tree_of_many_objects_shows_those_that_are_unlabelled_or_missing() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    let many =
        "{{- range until 12 }}\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: map-{{ . }} }}\n{{- end }}";
    env.publish(&plain("shop", "1.0.0", "").with("templates/many.yaml", many));
    let operator = cli.operator().await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    operator.stop().await;
    env.send("PATCH", "api/v1", "configmaps/map-1", &json!({"metadata": {"labels": null}})).await.unwrap();
    env.send("DELETE", "api/v1", "configmaps/map-2", &json!({})).await.unwrap();
    let tree = cli.json("tree web", &["Missing"]).await;
    let objects = tree["objects"].as_array().unwrap();
    let missing = Vec::from_iter(objects.iter().filter(|it| it["health"]["status"] == "Missing").map(|it| &it["name"]));
    assert_eq!((objects.len(), missing), (13, vec![&json!("map-2")]));
}
