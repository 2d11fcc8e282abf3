//! `spec.dependsOn`. Retries are an hour apart, so only an event can end a wait.

use barbless_domain::shard::Shard;

use super::debug::Desk;
use super::*;

const NO_RETRIES: [&str; 2] = ["--retry-first=1h", "--retry-max=1h"];

async fn create(stage: &Stage, namespace: &str, name: &str, depends_on: Value) {
    let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": name},
        "spec": {"packageName": "shop", "packageVersion": "1.0.0", "dependsOn": depends_on}});
    stage.cluster.apply_object("test", namespace, &application).await.unwrap();
}

async fn waits(stage: &Stage, name: &str, message: &str) -> Value {
    stage.until(name, message, |it| it["status"]["summary"]["message"] == message).await
}

#[tokio::test(flavor = "multi_thread")]
async fn installations_and_upgrades_wait_and_nothing_else_does() {
    let desk = Desk::new().await;
    let (stage, namespace) = (&desk.stage, desk.stage.api.namespace());
    stage.publish(&plain("shop", "1.0.0", ""));
    stage.publish(&plain("shop", "2.0.0", ""));
    // An injected fault needs its retry.
    let flags: &[&str] = if stage.api.has_faults() { &[] } else { &NO_RETRIES };
    let operator = stage.operator(flags).await;
    create(stage, namespace, "web", json!([{"name": "db"}])).await;
    let web = waits(stage, "web", &format!("the installation waits: dependency {namespace}/db does not exist")).await;
    assert_eq!(condition(&web, "Ready"), "False/DependencyNotReady");
    assert_eq!(web["status"]["blockedBy"]["dependency"], format!("{namespace}/db"));
    assert_eq!(stage.config_map("web-config").await, Value::Null);
    desk.shows("why web", &["spec.dependsOn", &format!("barbless why {namespace}/db")]).await;
    create(stage, namespace, "db", json!([])).await;
    assert_eq!(condition(&stage.ready("web").await, "DependenciesReady"), "True/DependenciesReady");

    // The old version of the dependency still serves, but not its current generation.
    stage.change("db", json!({"packageVersion": "9.0.0"})).await;
    stage.until("db", "stalled", |it| !condition(it, "Stalled").is_empty()).await;
    let web = stage.until("web", "told", |it| condition(it, "DependenciesReady") == "False/DependencyNotReady").await;
    assert_eq!(condition(&web, "Installed"), "True/Installed");
    stage.ready("web").await;
    operator.stop().await;
    stage.change("web", json!({"settings": {"word": "new"}})).await;
    let _operator = stage.operator(flags).await;
    let message = format!("the upgrade waits: dependency {namespace}/db is not ready");
    waits(stage, "web", &message).await;
    stage.change("web", json!({"packageVersion": "2.0.0"})).await;
    waits(stage, "web", &message).await;
    let config = stage.config_map("web-config").await;
    assert_eq!([&config["data"]["word"], &config["data"]["version"]], ["hello", "1.0.0"]);
    stage.change("db", json!({"packageVersion": "2.0.0"})).await;
    stage.shows("web", "version", json!("2.0.0")).await;
    stage.ready("web").await;

    stage.change("db", json!({"dependsOn": [{"name": "web"}], "settings": {"word": "new"}})).await;
    let path = format!("{namespace}/db -> {namespace}/web -> {namespace}/db");
    assert_eq!(stage.stalled("db", "DependencyCycle").await, format!("the upgrade waits: dependency cycle: {path}"));
    stage.delete("db").await;
    stage.ready("web").await;
    stage.delete("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_namespace_needs_a_grant_and_may_be_in_another_shard() {
    let stage = Stage::new().await;
    let own = stage.api.namespace();
    let mut names = (0..1000).map(|number| format!("{own}-s{number}"));
    let other = names.find(|it| Shard::of(it, 2).index != Shard::of(own, 2).index).unwrap();
    stage.cluster.ensure_namespace(&other).await.unwrap();
    stage.publish(&plain("shop", "1.0.0", ""));
    let _first = stage.operator(&["--shards=2"]).await;
    let _second = stage.operator(&["--shards=2"]).await;
    create(&stage, &other, "db", json!([])).await;
    create(&stage, own, "web", json!([{"name": "db", "namespace": other}, {"name": "cache", "namespace": other}]))
        .await;
    let denied = |name: &str| format!("dependency {other}/{name} is in a namespace that the grant does not cover");
    let message = stage.stalled("web", "DependencyNotGranted").await;
    assert_eq!(message, format!("the installation waits: {}; {}", denied("db"), denied("cache")));

    stage.configure(&json!({}), &json!([{"packages": ["*"], "dependsOnNamespaces": [other]}]));
    waits(&stage, "web", &format!("the installation waits: dependency {other}/cache does not exist")).await;
    create(&stage, &other, "cache", json!([])).await;
    stage.ready("web").await;
}
