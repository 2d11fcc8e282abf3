//! `spec.dependsOn`. Retries are an hour apart, so only an event can end a wait.

use barbless_package::replicas::shard::Shard;

use super::*;
use crate::support::TestCli;

const NO_RETRIES: [&str; 2] = ["--retry-first=1h", "--retry-max=1h"];

async fn create(env: &OperatorEnv, namespace: &str, name: &str, depends_on: Value) {
    let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": name},
        "spec": {"packageName": "shop", "packageVersion": "1.0.0", "dependsOn": depends_on}});
    env.cluster.apply_object("test", namespace, &application).await.unwrap();
}

async fn waits(env: &OperatorEnv, name: &str, message: &str) -> Value {
    env.wait_for_application(name, message, |it| it["status"]["summary"]["message"] == message).await
}

#[tokio::test(flavor = "multi_thread")]
async fn installations_and_upgrades_wait_and_nothing_else_does() {
    let cli = TestCli::new().await;
    let (env, namespace) = (&cli.env, cli.env.api.namespace());
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&plain("shop", "2.0.0", ""));
    // An injected fault needs its retry.
    let flags: &[&str] = if env.api.has_faults() { &[] } else { &NO_RETRIES };
    let operator = env.operator(flags).await;
    create(env, namespace, "web", json!([{"name": "db"}])).await;
    let web = waits(env, "web", &format!("the installation waits: dependency {namespace}/db does not exist")).await;
    assert_eq!(condition(&web, "Ready"), "False/DependencyNotReady");
    assert_eq!(web["status"]["blockedBy"]["dependency"], format!("{namespace}/db"));
    assert_eq!(env.config_map("web-config").await, Value::Null);
    cli.shows("why web", &["spec.dependsOn", &format!("barbless why {namespace}/db")]).await;
    create(env, namespace, "db", json!([])).await;
    assert_eq!(condition(&env.ready("web").await, "DependenciesReady"), "True/DependenciesReady");

    // The old version of the dependency still serves, but not its current generation.
    env.change("db", json!({"packageVersion": "9.0.0"})).await;
    env.wait_for_application("db", "stalled", |it| !condition(it, "Stalled").is_empty()).await;
    let web = env
        .wait_for_application("web", "told", |it| condition(it, "DependenciesReady") == "False/DependencyNotReady")
        .await;
    assert_eq!(condition(&web, "Installed"), "True/Installed");
    env.ready("web").await;
    operator.stop().await;
    env.change("web", json!({"settings": {"word": "new"}})).await;
    let _operator = env.operator(flags).await;
    let message = format!("the upgrade waits: dependency {namespace}/db is not ready");
    waits(env, "web", &message).await;
    env.change("web", json!({"packageVersion": "2.0.0"})).await;
    waits(env, "web", &message).await;
    let config = env.config_map("web-config").await;
    assert_eq!([&config["data"]["word"], &config["data"]["version"]], ["hello", "1.0.0"]);
    env.change("db", json!({"packageVersion": "2.0.0"})).await;
    env.shows("web", "version", json!("2.0.0")).await;
    env.ready("web").await;

    env.change("db", json!({"dependsOn": [{"name": "web"}], "settings": {"word": "new"}})).await;
    let path = format!("{namespace}/db -> {namespace}/web -> {namespace}/db");
    assert_eq!(env.stalled("db", "DependencyCycle").await, format!("the upgrade waits: dependency cycle: {path}"));
    env.delete("db").await;
    env.ready("web").await;
    env.delete("web").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn another_namespace_needs_a_grant_and_may_be_in_another_shard() {
    let env = OperatorEnv::new().await;
    let own = env.api.namespace();
    // `web` is in the namespace of the operators.
    let configure = |grant: Value| env.set_configuration(json!({"enforcement": "audit", "grants": [grant]}));
    configure(json!({"packages": ["*"]}));
    let mut names = (0..1000).map(|number| format!("{own}-s{number}"));
    let other = names.find(|it| Shard::of(it, 2).index != Shard::of(own, 2).index).unwrap();
    env.cluster.ensure_namespace(&other).await.unwrap();
    env.publish(&plain("shop", "1.0.0", ""));
    let _first = env.operator(&["--shards=2"]).await;
    let _second = env.operator(&["--shards=2"]).await;
    create(&env, &other, "db", json!([])).await;
    create(&env, own, "web", json!([{"name": "db", "namespace": other}, {"name": "cache", "namespace": other}])).await;
    let denied = |name: &str| format!("dependency {other}/{name} is in a namespace that the grant does not cover");
    let message = env.stalled("web", "DependencyNotGranted").await;
    assert_eq!(message, format!("the installation waits: {}; {}", denied("db"), denied("cache")));

    configure(json!({"packages": ["*"], "dependsOnNamespaces": [other]}));
    waits(&env, "web", &format!("the installation waits: dependency {other}/cache does not exist")).await;
    create(&env, &other, "cache", json!([])).await;
    env.ready("web").await;
}
