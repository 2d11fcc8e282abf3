//! Measurements of a package that lives its life: what is exported, and how long.

use barbless_engine::bundle;
use serde_json::json;

use crate::support::{Polling, TestEngine, built};

#[tokio::test(flavor = "multi_thread")]
async fn what_hooks_measure_is_exported_as_long_as_the_application_is_there() {
    let engine = TestEngine::new().await;
    engine.kubernetes("1.37.0");
    let app = engine.install("miniflux", bundle::read(&built("examples/miniflux")).unwrap(), json!({})).await;
    engine.cluster.patch_application(&app.id, &json!({"packageVersion": "0.1.0"})).await.unwrap();
    app.ready().await;
    let name = app.id.to_string();
    let metrics = &engine.services.metrics;
    let hooks = metrics.hooks_text().unwrap();
    let feeds =
        hooks.lines().find(|line| line.starts_with("hook_miniflux_feeds{")).unwrap_or_else(|| panic!("{hooks}"));
    assert!(feeds.contains(&format!("application=\"{name}\"")) && feeds.contains("hook=\""), "{feeds}");
    // A schedule may add one between the two.
    let kinds = runs_of(&app.records());
    let host = metrics.host_text().unwrap();
    let runs = host.lines().filter(|line| line.starts_with("barbless_hook_runs_total{"));
    assert!(runs.filter(|line| line.contains("result=\"success\"")).count() >= kinds, "{kinds} kinds\n{host}");
    let queue = format!("barbless_queue_length{{application=\"{name}\",queue=\"{name}\"}} 0");
    assert!(host.contains(&queue), "{host}");
    assert!(host.contains("state=\"Ready\"} 1"), "{host}");

    app.delete().await;
    let check = async || {
        let host = metrics.host_text().unwrap();
        if host.contains(&name) { Err(host) } else { Ok(()) }
    };
    Polling::every_millis(10).eventually("the series to be removed", check).await;
    assert_eq!(metrics.hooks_text().unwrap().trim(), "");
}

/// How many kinds of runs there were: a hook, and why it ran.
fn runs_of(records: &[std::sync::Arc<barbless_package::run::RunRecord>]) -> usize {
    let kinds: std::collections::BTreeSet<_> =
        records.iter().map(|record| (record.hook.clone(), record.trigger.as_str())).collect();
    kinds.len()
}
