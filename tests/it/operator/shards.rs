//! Several replicas that divide the namespaces among themselves.

mod processes;

use barbless_domain::shard::Shard;

use super::debug::Desk;
use super::*;
use crate::modules::{Site, module};

/// Creates the Application `web` in a new namespace for each shard. They have the label `test`.
async fn install_in_each_shard(stage: &Stage, count: u32) -> Vec<String> {
    let (own, mut namespaces) = (stage.api.namespace(), Vec::new());
    for index in 0..count {
        let mut names = (0..1000).map(|number| format!("{own}-s{number}"));
        let namespace = names.find(|it| Shard::of(it, count).index == index).unwrap();
        stage.cluster.ensure_namespace(&namespace).await.unwrap();
        let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
            "metadata": {"name": "web", "labels": {"test": own}}, "spec": {"packageName": "shop", "packageVersion": "1.0.0"}});
        stage.cluster.apply_object("test", &namespace, &application).await.unwrap();
        namespaces.push(namespace);
    }
    namespaces
}

/// Whether the ConfigMap in each namespace has this word; null for none.
async fn all_show(stage: &Stage, namespaces: &[String], word: &Value) -> Result<(), String> {
    for namespace in namespaces {
        let path = format!("/api/v1/namespaces/{namespace}/configmaps/web-config");
        let config = stage.request("GET", &path, &Value::Null).await.unwrap_or_default();
        if config["data"]["word"] != *word {
            return Err(format!("{namespace} has {}", config["data"]));
        }
    }
    Ok(())
}

async fn one_shard_each(replicas: &[&Operating]) {
    eventually("one shard for each replica", async || {
        let held = Vec::from_iter(replicas.iter().map(|it| it.shared.held_shards()));
        if held.iter().all(|it| it.len() == 1) { Ok(()) } else { Err(format!("{held:?}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_find_the_replica_of_a_namespace() {
    let desk = Desk::new().await;
    let stage = &desk.stage;
    stage.publish(&witnessed("shop", "1.0.0", ""));
    let namespaces = install_in_each_shard(stage, 2).await;
    let flags = ["--shards=2", "--secure-listen=127.0.0.1:0"];
    let first = stage.operator_on(stage.api.router(), &flags).await;
    eventually("the installations", async || all_show(stage, &namespaces, &json!("hello")).await).await;
    let second = stage.operator_on(stage.api.router(), &flags).await;
    one_shard_each(&[&first, &second]).await;
    for namespace in &namespaces {
        desk.shows(&format!("runs -n {namespace}"), &["startup"]).await;
        desk.shows(&format!("dump {namespace}/web"), &["hello"]).await;
    }
    assert_eq!([&first, &second].map(|it| it.shared.fleet.handles().len()), [1, 1]);
    desk.shows("runs -A", &[&namespaces[0], &namespaces[1]]).await;
    let ui = super::debug::web::WebUi::start(&desk).await;
    for namespace in &namespaces {
        ui.get("/api/v1/scheduler", &format!(r#""namespace":"{namespace}""#)).await;
    }
    assert!(desk.run("runs 1 -A").await.1.contains("ShardRequired"));
    let address = second.shared.config.https.secure_listen.unwrap();
    let elsewhere = &namespaces[first.shared.held_shards()[0].index as usize];
    assert!(desk.run(&format!("runs -n {elsewhere} --operator-address {address}")).await.1.contains("ShardNotHeld"));

    first.stop().await;
    desk.shows("runs -A", &[&namespaces[0], &namespaces[1]]).await;
    second.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn every_shard_learns_what_the_modules_provide() {
    let site = Site::new().await;
    let stage = &site.stage;
    site.put("modules/db", &module("db", ""));
    stage.publish(&plain("shop", "1.0.0", NEEDS_DB));
    let (first, second) = (site.operator(&["--shards=2"]).await, site.operator(&["--shards=2"]).await);
    one_shard_each(&[&first, &second]).await;
    let namespaces = install_in_each_shard(stage, 2).await;
    eventually("the installations", async || all_show(stage, &namespaces, &json!("hello")).await).await;
    let uids = async || {
        let gvk = Gvk::parse("v1", "ConfigMap").unwrap();
        let all = stage.cluster.list(&gvk, None, "packages.deckhouse.io/instance=web");
        Vec::from_iter(all.await.unwrap().iter().map(|it| it["metadata"]["uid"].clone()))
    };
    let before = uids().await;
    assert_eq!(before.len(), 2);

    // The modules move to another replica, and no application is suspended meanwhile.
    let (leader, standby) = if first.shared.is_leader() { (first, second) } else { (second, first) };
    leader.stop().await;
    let third = site.operator(&["--shards=2"]).await;
    one_shard_each(&[&standby, &third]).await;
    for namespace in &namespaces {
        let id = ApplicationId::new(namespace, "web").unwrap();
        stage.cluster.patch_application(&id, &json!({"settings": {"word": "moved"}})).await.unwrap();
    }
    eventually("the change", async || all_show(stage, &namespaces, &json!("moved")).await).await;
    assert_eq!(uids().await, before);
    site.configure("db", json!({"enabled": false})).await;
    eventually("the suspensions", async || all_show(stage, &namespaces, &Value::Null).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_replicas_use_the_key_that_one_of_them_creates() {
    use barbless_domain::grant::policy::RECORD_KEY_SECRET;

    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    let namespaces = install_in_each_shard(&stage, 2).await;
    let all_are_signed = async || {
        eventually("the end of the request to sign", async || {
            let key = stage.object("v1", "Secret", RECORD_KEY_SECRET).await;
            let is_done = key.is_object() && key["metadata"]["annotations"][barbless_cluster::SIGN_RECORDS].is_null();
            is_done.then_some(()).ok_or_else(String::new)
        })
        .await;
    };
    let leader = stage.operator(&["--shards=2"]).await;
    eventually("the installations", async || all_show(&stage, &namespaces, &json!("hello")).await).await;
    all_are_signed().await;

    stage.send("DELETE", "api/v1", &format!("secrets/{RECORD_KEY_SECRET}"), &json!({})).await.unwrap();
    let restarted = stage.operator(&["--shards=2"]).await;
    one_shard_each(&[&leader, &restarted]).await;
    all_are_signed().await;
    let change = async |word: &str| {
        for namespace in &namespaces {
            let id = ApplicationId::new(namespace, "web").unwrap();
            stage.cluster.patch_application(&id, &json!({"settings": {"word": word}})).await.unwrap();
        }
        eventually(word, async || all_show(&stage, &namespaces, &json!(word)).await).await;
    };
    change("new key").await;
    // What the old replica has written since is valid for the new one.
    leader.stop().await;
    change("alone").await;
}
