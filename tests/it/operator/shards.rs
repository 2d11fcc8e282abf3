//! Several replicas that divide the namespaces among themselves.

mod processes;

use barbless_package::replicas::shard::Shard;

use super::*;
use crate::support::{TestCli, TestPlatform, module};

/// Creates the Application `web` in a new namespace for each shard. They have the label `test`.
async fn install_in_each_shard(env: &OperatorEnv, count: u32) -> Vec<String> {
    let (own, mut namespaces) = (env.api.namespace(), Vec::new());
    for index in 0..count {
        let mut names = (0..1000).map(|number| format!("{own}-s{number}"));
        let namespace = names.find(|it| Shard::of(it, count).index == index).unwrap();
        env.cluster.ensure_namespace(&namespace).await.unwrap();
        let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
            "metadata": {"name": "web", "labels": {"test": own}}, "spec": {"packageName": "shop", "packageVersion": "1.0.0"}});
        env.cluster.apply_object("test", &namespace, &application).await.unwrap();
        namespaces.push(namespace);
    }
    namespaces
}

/// Whether the ConfigMap in each namespace has this word; null for none.
async fn all_show(env: &OperatorEnv, namespaces: &[String], word: &Value) -> Result<(), String> {
    for namespace in namespaces {
        let path = format!("/api/v1/namespaces/{namespace}/configmaps/web-config");
        let config = env.request("GET", &path, &Value::Null).await.unwrap_or_default();
        if config["data"]["word"] != *word {
            return Err(format!("{namespace} has {}", config["data"]));
        }
    }
    Ok(())
}

async fn one_shard_each(replicas: &[&TestOperator]) {
    eventually("one shard for each replica", async || {
        let held = Vec::from_iter(replicas.iter().map(|it| it.shared.held_shards()));
        if held.iter().all(|it| it.len() == 1) { Ok(()) } else { Err(format!("{held:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_find_the_replica_of_a_namespace() {
    let cli = TestCli::new().await;
    let env = &cli.env;
    env.publish(&witnessed("shop", "1.0.0", ""));
    let namespaces = install_in_each_shard(env, 2).await;
    let flags = ["--shards=2", "--secure-listen=127.0.0.1:0"];
    let first = env.operator_on(env.api.router(), &flags).await;
    eventually("the installations", async || all_show(env, &namespaces, &json!("hello")).await).await;
    let second = env.operator_on(env.api.router(), &flags).await;
    one_shard_each(&[&first, &second]).await;
    for namespace in &namespaces {
        cli.shows(&format!("runs -n {namespace}"), &["startup"]).await;
        cli.shows(&format!("debug dump {namespace}/web"), &["hello"]).await;
        let mut plan = cli.program();
        plan.arg("plan").arg(env.path("packages/shop/1.0.0")).args(["--name", "web", "-n", namespace, "-o", "json"]);
        let output = plan.output().await.unwrap();
        let plan: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        assert_eq!(plan["source"], json!({"type": "operator"}), "{output:?}");
    }
    assert_eq!([&first, &second].map(|it| it.shared.fleet.handles().len()), [1, 1]);
    cli.shows("runs -A", &[&namespaces[0], &namespaces[1]]).await;
    let ui = super::debug::web::WebUi::start(&cli).await;
    for namespace in &namespaces {
        ui.get("/api/v1/scheduler", &format!(r#""namespace":"{namespace}""#)).await;
    }
    assert!(cli.run("runs 1 -A").await.1.contains("ShardRequired"));
    let address = second.shared.config.https.secure_listen.unwrap();
    let elsewhere = &namespaces[first.shared.held_shards()[0].index as usize];
    assert!(cli.run(&format!("runs -n {elsewhere} --operator-address {address}")).await.1.contains("ShardNotHeld"));

    first.stop().await;
    cli.shows("runs -A", &[&namespaces[0], &namespaces[1]]).await;
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_shard_learns_what_the_modules_provide() {
    let platform = TestPlatform::new().await;
    let env = &platform.env;
    platform.put("modules/db", &module("db", ""));
    env.publish(&plain("shop", "1.0.0", NEEDS_DB));
    let (first, second) = (platform.operator(&["--shards=2"]).await, platform.operator(&["--shards=2"]).await);
    one_shard_each(&[&first, &second]).await;
    let namespaces = install_in_each_shard(env, 2).await;
    eventually("the installations", async || all_show(env, &namespaces, &json!("hello")).await).await;
    let uids = async || {
        let gvk = Gvk::parse("v1", "ConfigMap").unwrap();
        let all = env.cluster.list(&gvk, None, "packages.deckhouse.io/instance=web");
        Vec::from_iter(all.await.unwrap().iter().map(|it| it["metadata"]["uid"].clone()))
    };
    let before = uids().await;
    assert_eq!(before.len(), 2);

    // The modules move to another replica, and no application is suspended meanwhile.
    let (leader, standby) = if first.shared.is_leader() { (first, second) } else { (second, first) };
    leader.stop().await;
    let third = platform.operator(&["--shards=2"]).await;
    one_shard_each(&[&standby, &third]).await;
    for namespace in &namespaces {
        let id = ApplicationId::new(namespace, "web").unwrap();
        env.cluster.patch_application(&id, &json!({"settings": {"word": "moved"}})).await.unwrap();
    }
    eventually("the change", async || all_show(env, &namespaces, &json!("moved")).await).await;
    assert_eq!(uids().await, before);
    platform.configure("db", json!({"enabled": false})).await;
    eventually("the suspensions", async || all_show(env, &namespaces, &Value::Null).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_replicas_use_a_replaced_key() {
    use barbless_package::grant::policy::RECORD_KEY_SECRET;

    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    let namespaces = install_in_each_shard(&env, 2).await;
    let all_are_signed = async || {
        eventually("the end of the request to sign", async || {
            let key = env.object("v1", "Secret", RECORD_KEY_SECRET).await;
            let is_done = key.is_object() && key["metadata"]["annotations"][barbless_cluster::SIGN_RECORDS].is_null();
            is_done.then_some(()).ok_or_else(String::new)
        })
        .await;
    };
    let leader = env.operator(&["--shards=2"]).await;
    eventually("the installations", async || all_show(&env, &namespaces, &json!("hello")).await).await;
    let other = env.operator(&["--shards=2"]).await;
    one_shard_each(&[&leader, &other]).await;

    env.replace_record_key().await;
    all_are_signed().await;
    let change = async |word: &str| {
        for namespace in &namespaces {
            let id = ApplicationId::new(namespace, "web").unwrap();
            env.cluster.patch_application(&id, &json!({"settings": {"word": word}})).await.unwrap();
        }
        eventually(word, async || all_show(&env, &namespaces, &json!(word)).await).await;
    };
    change("new key").await;
    // What one replica has written since is valid for the other.
    leader.stop().await;
    change("alone").await;
}
