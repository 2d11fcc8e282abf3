//! `spec.update` and `spec.autoRollback`.

use barbless_domain::release::ReleaseStatus;

use super::*;
use crate::release::chart::{config_map, deployment, job, object};

async fn says(stage: &Stage, reason: &str, text: &str) -> Value {
    let holds = |it: &Value| it["reason"] == reason && it["message"].as_str().is_some_and(|it| it.contains(text));
    stage.until("a", &format!("{reason}: {text}"), |it| holds(&it["status"]["update"])).await
}

pub(super) async fn runs(stage: &Stage, version: &str) -> Value {
    stage.shows("a", "version", json!(version)).await;
    stage
        .until("a", version, |it| {
            it["status"]["currentVersion"]["version"].as_str().is_some_and(|it| it.ends_with(version))
        })
        .await;
    stage.ready("a").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_range_is_followed_within_windows_and_the_spec_is_never_written() {
    let stage = Stage::new().await;
    let name = &format!("u-{}", stage.api.namespace());
    stage.publish(&plain(name, "1.0.0", ""));
    let _scanner = scanner(&stage).await;
    stage.install("a", name, json!({})).await;
    stage.change("a", json!({"update": {"versions": "<2"}})).await;
    let operator = stage.operator(&[]).await;
    let before = runs(&stage, "1.0.0").await;
    for version in ["2.0.0", "1.1.0", "1.0.2-rc.1", "1.0.1"] {
        stage.publish(&plain(name, version, ""));
    }
    let after = runs(&stage, "1.0.1").await;
    assert_eq!(
        [&after["spec"], &after["metadata"]["generation"]],
        [&before["spec"], &before["metadata"]["generation"]]
    );

    let hour = |later: i64| format!("{}:00", (jiff::Timestamp::now().as_second() / 3600 + later) % 24);
    stage.change("a", json!({"update": {"mode": "Auto", "windows": [{"from": hour(3), "to": hour(4)}]}})).await;
    says(&stage, "WaitingForWindow", "1.1.0").await;
    runs(&stage, "1.0.1").await;
    stage.change("a", json!({"update": {"windows": [{"from": hour(-1), "to": hour(2)}]}})).await;
    runs(&stage, "1.1.0").await;

    // Neither a restart, nor a typo, nor the end of the policy returns to spec.packageVersion.
    operator.stop().await;
    stage.change("a", json!({"update": {"versions": "latest"}, "settings": {"word": "typo"}})).await;
    let operator = stage.operator(&[]).await;
    says(&stage, "BadUpdatePolicy", "versions").await;
    stage.change("a", json!({"update": null, "settings": {"word": "manual"}})).await;
    stage.shows("a", "word", json!("manual")).await;
    runs(&stage, "1.1.0").await;
    let history = stage.cluster.release_history(&stage.id("a")).await.unwrap();
    assert!(history.iter().map(|it| &it.package.1).is_sorted());
    stage.change("a", json!({"packageVersion": "2.0.0"})).await;
    runs(&stage, "2.0.0").await;
    stage.delete("a").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_that_asks_for_more_waits_for_approval() {
    let stage = Stage::new().await;
    let name = &format!("p-{}", stage.api.namespace());
    stage.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true}]));
    stage.publish(&plain(name, "1.0.0", ""));
    let _scanner = scanner(&stage).await;
    stage.install("a", name, json!({})).await;
    stage.change("a", json!({"update": {"versions": "*"}})).await;
    let operator = stage.operator(&[]).await;
    let awaits = async |version: &str| {
        stage.until("a", "waiting", |it| it["status"]["pendingApproval"]["version"] == version).await
    };
    crate::safety::permission_approval::approve(&stage, &awaits("1.0.0").await).await;
    runs(&stage, "1.0.0").await;
    stage.publish(&plain(name, "1.0.1", "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]"));
    let waiting = awaits("1.0.1").await;
    assert_eq!(stage.config_map("a-config").await["data"]["version"], "1.0.0");
    crate::safety::permission_approval::approve(&stage, &waiting).await;
    runs(&stage, "1.0.1").await;
    stage.delete("a").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_update_is_rolled_back_and_skipped() {
    let stage = Stage::new().await;
    let name = &format!("b-{}", stage.api.namespace());
    let failing = job("check").hook("post-upgrade").run("fail").0.to_string();
    stage.publish(&plain(name, "1.0.0", ""));
    let _scanner = scanner(&stage).await;
    stage.install("a", name, json!({})).await;
    stage
        .change("a", json!({"update": {"versions": "*"}, "autoRollback": {"enabled": true, "observationPeriod": "1s"}}))
        .await;
    let operator = stage.operator(&[]).await;
    runs(&stage, "1.0.0").await;
    stage.publish(&plain(name, "1.0.1", "").with("templates/check.yaml", &failing));
    stage.until("a", "rolled back", |it| it["status"]["update"]["failed"][0]["version"] == "1.0.1").await;
    says(&stage, "UpdateBlocked", "was rolled back").await;
    runs(&stage, "1.0.0").await;

    operator.stop().await;
    let known = stage.cluster.release_history(&stage.id("a")).await.unwrap().last().unwrap().revision;
    stage.change("a", json!({"settings": {"word": "later"}})).await;
    let operator = stage.operator(&[]).await;
    stage.shows("a", "word", json!("later")).await;
    stage.publish(&plain(name, "1.0.2", ""));
    runs(&stage, "1.0.2").await;
    let history = stage.cluster.release_history(&stage.id("a")).await.unwrap();
    assert!(history.iter().all(|it| it.revision <= known || it.package.1 != "1.0.1"));
    stage.delete("a").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_automatic_rollback_keeps_a_pvc_that_only_the_failed_version_has() {
    let stage = Stage::new().await;
    let claim = object("v1", "PersistentVolumeClaim", "data")
        .note("werf.io/track-termination-mode", "NonBlocking")
        .set("/spec", json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}));
    let failing = plain("shop", "2.0.0", "")
        .with("templates/claim.yaml", &claim.0.to_string())
        .with("templates/extra.yaml", &config_map("extra").0.to_string())
        .with("templates/check.yaml", &job("check").hook("post-upgrade").run("fail").0.to_string());
    stage.publish(&plain("shop", "1.0.0", ""));
    stage.publish(&failing);
    stage.install("a", "shop", json!({})).await;
    stage.change("a", json!({"autoRollback": {"enabled": true}})).await;
    let _operator = stage.operator(&[]).await;
    runs(&stage, "1.0.0").await;
    stage.change("a", json!({"packageVersion": "2.0.0"})).await;
    let metadata = async || stage.object("v1", "PersistentVolumeClaim", "data").await["metadata"].take();
    let uid = eventually("the PVC", async || metadata().await.get("uid").cloned().ok_or_else(String::new)).await;

    stage.until("a", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack").await;
    eventually("the end of the rollback", async || {
        let last = stage.cluster.latest_release(&stage.id("a")).await.unwrap().unwrap();
        let is_done = last.status == ReleaseStatus::Deployed && last.package.1 == "1.0.0";
        if is_done { Ok(()) } else { Err(format!("{} is {:?}", last.package.1, last.status)) }
    })
    .await;
    assert_eq!(stage.config_map("a-config").await["data"]["version"], "1.0.0");
    assert_eq!(stage.config_map("extra").await, Value::Null, "other objects of the failed version are deleted");
    let kept = metadata().await;
    assert_eq!([&kept["uid"], &kept["deletionTimestamp"]], [&uid, &Value::Null]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_that_turns_degraded_is_rolled_back_until_the_spec_changes() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    stage.publish(&plain("shop", "2.0.0", "").with("templates/server.yaml", &deployment("server").0.to_string()));
    stage.install("a", "shop", json!({})).await;
    stage.change("a", json!({"autoRollback": {"enabled": true}})).await;
    let _operator = stage.operator(&[]).await;
    runs(&stage, "1.0.0").await;
    stage.change("a", json!({"packageVersion": "2.0.0"})).await;
    says(&stage, "Observing", "2.0.0").await;
    let template = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "crash"}}});
    let patch = json!({"spec": {"progressDeadlineSeconds": 1, "template": template}});
    stage.send("PATCH", "apis/apps/v1", "deployments/server", &patch).await.unwrap();
    stage.shows("a", "version", json!("1.0.0")).await;
    let a = stage.until("a", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack").await;
    assert_eq!(a["spec"]["packageVersion"], "2.0.0");
    assert!(a["status"]["update"]["failed"][0]["message"].as_str().unwrap().starts_with("Degraded"), "{a}");
    stage.change("a", json!({"settings": {"word": "fixed"}})).await;
    runs(&stage, "2.0.0").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_whose_pods_crash_after_the_rollout_is_rolled_back_by_the_next_process() {
    let stage = Stage::new().await;
    stage.publish(&plain("shop", "1.0.0", ""));
    stage.publish(&plain("shop", "2.0.0", "").with("templates/server.yaml", &deployment("server").0.to_string()));
    stage.install("a", "shop", json!({})).await;
    stage.change("a", json!({"autoRollback": {"enabled": true, "observationPeriod": "30s"}})).await;
    let operator = stage.operator(&[]).await;
    runs(&stage, "1.0.0").await;
    stage.change("a", json!({"packageVersion": "2.0.0"})).await;
    runs(&stage, "2.0.0").await;
    // The Deployment stays Progressing, because its progress deadline is ten minutes away.
    let template = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "crash"}}});
    stage.send("PATCH", "apis/apps/v1", "deployments/server", &json!({"spec": {"template": template}})).await.unwrap();
    // The health and `status.update` have different writers.
    let is_unavailable = |it: &Value| {
        it["status"]["update"]["upgrade"]["unavailableSince"].is_string()
            && it["status"]["health"]["status"] == "Progressing"
    };
    let a = stage.until("a", "unavailable", is_unavailable).await;
    assert!(!a["status"]["summary"].to_string().contains("rollout"), "{a}");
    operator.stop().await;

    let _operator = stage.operator(&[]).await;
    stage.shows("a", "version", json!("1.0.0")).await;
    let a = stage.until("a", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack").await;
    assert!(a["status"]["update"]["failed"][0]["message"].as_str().unwrap().contains("/server has Pods"), "{a}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manual_rollback_pauses_updates_also_after_a_restart_without_the_package() {
    let stage = Stage::new().await;
    let name = &format!("h-{}", stage.api.namespace());
    stage.publish(&plain(name, "1.0.0", ""));
    let _scanner = scanner(&stage).await;
    stage.install("a", name, json!({})).await;
    stage.change("a", json!({"update": {"versions": "*"}})).await;
    let operator = stage.operator(&[]).await;
    runs(&stage, "1.0.0").await;
    let first = stage.cluster.latest_release(&stage.id("a")).await.unwrap().unwrap().revision.to_string();
    stage.publish(&plain(name, "1.0.1", ""));
    runs(&stage, "1.0.1").await;
    stage
        .cluster
        .annotate_application(&stage.id("a"), barbless_domain::request::ROLLBACK_TO, Some(&first))
        .await
        .unwrap();
    says(&stage, "UpdatesPaused", "").await;
    operator.stop().await;

    let (folder, away) = (stage.path("packages").join(name).join("1.0.1"), stage.path("away"));
    std::fs::rename(&folder, &away).unwrap();
    stage.publish(&plain(name, "1.0.2", ""));
    until(&stage, Kind::Version, &format!("local-{name}-v1.0.2"), |it| {
        it["metadata"]["labels"][DRAFT_LABEL] == "false"
    })
    .await;
    let operator = stage.operator(&[]).await;
    stage.fails_with("a", "VersionNotFound").await;
    std::fs::rename(away, folder).unwrap();
    assert_eq!(stage.ready("a").await["status"]["update"]["reason"], "UpdatesPaused");
    assert_eq!(stage.config_map("a-config").await["data"]["version"], "1.0.0");
    stage.change("a", json!({"settings": {"word": "again"}})).await;
    runs(&stage, "1.0.2").await;
    stage.delete("a").await;
    operator.stop().await;
}
