//! Deleting an Application whose package is no longer available.

use barbless_package::request::SKIP_DELETE_HOOKS;
use serde_json::{Value, json};

use crate::support::{OperatorEnv, plain, witnessed};

#[tokio::test(flavor = "multi_thread")]
async fn a_deletion_waits_for_its_package_only_if_that_has_delete_hooks() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("plain", "1.0.0", ""));
    env.publish(&witnessed("hooked", "1.0.0", ""));
    env.publish(&plain("other", "1.0.0", ""));
    let operator = env.operator(&[]).await;
    for name in ["plain", "hooked"] {
        env.install(name, name, json!({})).await;
        env.ready(name).await;
    }
    operator.stop().await;
    for name in ["plain", "hooked"] {
        std::fs::remove_dir_all(env.path("packages").join(name)).unwrap();
    }
    let _operator = env.operator(&[]).await;

    env.cluster.delete_application(&env.id("hooked")).await.unwrap();
    env.delete("plain").await;
    assert_eq!(env.config_map("plain-config").await, Value::Null);
    let is_waiting = |it: &Value| it["status"]["summary"]["tip"].to_string().contains("waits for the package");
    env.wait_for_application("hooked", "waiting", is_waiting).await;
    assert!(env.config_map("hooked-config").await.is_object());
    env.cluster.annotate_application(&env.id("hooked"), SKIP_DELETE_HOOKS, Some("true")).await.unwrap();
    env.wait_for_application("hooked", "gone", Value::is_null).await;
}
