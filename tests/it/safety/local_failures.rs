//! A changed grant or a broken global hook affects no more than it has to, and says so.

use barbless_domain::package::PackageSource;
use serde_json::json;

use crate::modules::{Site, converged, module, with_guest, with_settings};
use crate::operator::{condition, eventually, plain};

#[tokio::test]
async fn a_changed_grant_restarts_only_its_module() {
    let site = Site::new().await;
    let traced = |source| with_guest(source, "tracer", &[("trace", "onStartup: 1")]);
    site.put("global-hooks", &traced(with_settings(PackageSource::new())));
    for name in ["a", "b", "idle"] {
        site.put(&format!("modules/{name}"), &traced(module(name, "")));
    }
    site.configure("idle", json!({"enabled": false})).await;
    let operator = site.operator(&[]).await;
    converged(&operator).await;
    let starts = || ["global", "a", "b", "idle"].map(|name| operator.shared.services.runs.of(name).len());
    for (granted, expected) in
        [(json!(["global", "b"]), [1, 2, 1, 0]), (json!(["b"]), [2, 2, 1, 0]), (json!(["global", "a"]), [3, 3, 2, 0])]
    {
        site.grant(&json!([{"modules": granted, "asRequested": true}]));
        eventually("the restart", async || (starts() == expected).then_some(()).ok_or(format!("{:?}", starts()))).await;
        converged(&operator).await;
        assert_eq!(starts(), expected);
    }
    site.configure("idle", json!({"enabled": true})).await;
    site.ready("idle").await;
    site.configure("a", json!({"enabled": false})).await;
    site.disabled("a").await;
}

#[tokio::test]
async fn global_hooks_that_cannot_load_show_in_each_waiting_application() {
    let site = Site::new().await;
    let stage = &site.stage;
    site.put("modules/db", &module("db", ""));
    site.put("global-hooks", &with_guest(with_settings(PackageSource::new()), "tracer", &[("trace", "onStartup: 1")]));
    stage.publish(&plain("shop", "1.0.0", ""));
    stage.install("old", "shop", json!({})).await;
    let operator = site.operator(&[]).await;
    stage.ready("old").await;
    operator.stop().await;

    site.grant(&json!([{"modules": ["global"], "interfaces": []}]));
    let _operator = site.operator(&[]).await;
    let old = stage.until("old", "told", |it| condition(it, "Stalled") == "True/GlobalHooksFailed").await;
    assert_eq!(condition(&old, "Installed"), "True/Installed");
    stage.install("new", "shop", json!({})).await;
    assert!(stage.stalled("new", "GlobalHooksFailed").await.contains("NotGranted"));
    site.grant(&json!([]));
    stage.ready("old").await;
    stage.ready("new").await;
}
