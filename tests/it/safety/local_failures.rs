//! A changed grant or a broken global hook affects no more than it has to, and says so.

use barbless_package::package::PackageSource;
use serde_json::json;

use crate::support::{TestPlatform, condition, converged, eventually, module, plain, with_guest, with_settings};

#[tokio::test]
async fn a_changed_grant_restarts_only_its_module() {
    let platform = TestPlatform::new().await;
    let traced = |source| with_guest(source, "tracer", &[("trace", "onStartup: 1")]);
    platform.put("global-hooks", &traced(with_settings(PackageSource::new())));
    for name in ["a", "b", "idle"] {
        platform.put(&format!("modules/{name}"), &traced(module(name, "")));
    }
    platform.configure("idle", json!({"enabled": false})).await;
    let operator = platform.operator(&[]).await;
    converged(&operator).await;
    let starts = || ["global", "a", "b", "idle"].map(|name| operator.shared.services.runs.of(name).len());
    for (granted, expected) in
        [(json!(["global", "b"]), [1, 2, 1, 0]), (json!(["b"]), [2, 2, 1, 0]), (json!(["global", "a"]), [3, 3, 2, 0])]
    {
        platform.grant(&json!([{"modules": granted, "asRequested": true}]));
        eventually("the restart", async || (starts() == expected).then_some(()).ok_or(format!("{:?}", starts()))).await;
        converged(&operator).await;
        assert_eq!(starts(), expected);
    }
    platform.configure("idle", json!({"enabled": true})).await;
    platform.ready("idle").await;
    platform.configure("a", json!({"enabled": false})).await;
    platform.disabled("a").await;
}

#[tokio::test]
async fn global_hooks_that_cannot_load_show_in_each_waiting_application() {
    let platform = TestPlatform::new().await;
    let env = &platform.env;
    platform.put("modules/db", &module("db", ""));
    platform
        .put("global-hooks", &with_guest(with_settings(PackageSource::new()), "tracer", &[("trace", "onStartup: 1")]));
    env.publish(&plain("shop", "1.0.0", ""));
    env.install("old", "shop", json!({})).await;
    let operator = platform.operator(&[]).await;
    env.ready("old").await;
    operator.stop().await;

    platform.grant(&json!([{"modules": ["global"], "interfaces": []}]));
    let _operator = platform.operator(&[]).await;
    let old = env.wait_for_application("old", "told", |it| condition(it, "Stalled") == "True/GlobalHooksFailed").await;
    assert_eq!(condition(&old, "Installed"), "True/Installed");
    env.install("new", "shop", json!({})).await;
    assert!(env.stalled("new", "GlobalHooksFailed").await.contains("NotGranted"));
    platform.grant(&json!([]));
    env.ready("old").await;
    env.ready("new").await;
}
