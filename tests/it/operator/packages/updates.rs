//! `spec.update` and `spec.autoRollback`.

use barbless_release::release::ReleaseStatus;

use super::*;
use crate::support::chart::{config_map, deployment, job, object};

async fn says(env: &OperatorEnv, reason: &str, text: &str) -> Value {
    let holds = |it: &Value| it["reason"] == reason && it["message"].as_str().is_some_and(|it| it.contains(text));
    env.wait_for_application("a", &format!("{reason}: {text}"), |it| holds(&it["status"]["update"])).await
}

pub(super) async fn runs(env: &OperatorEnv, version: &str) -> Value {
    env.shows("a", "version", json!(version)).await;
    env.wait_for_application("a", version, |it| {
        it["status"]["currentVersion"]["version"].as_str().is_some_and(|it| it.ends_with(version))
    })
    .await;
    env.ready("a").await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_range_is_followed_within_windows_and_the_spec_is_never_written() {
    let env = OperatorEnv::new().await;
    let name = &format!("u-{}", env.api.namespace());
    env.publish(&plain(name, "1.0.0", ""));
    let _scanner = scanner(&env).await;
    env.install("a", name, json!({})).await;
    env.change("a", json!({"update": {"versions": "<2"}})).await;
    let operator = env.operator(&[]).await;
    let before = runs(&env, "1.0.0").await;
    for version in ["2.0.0", "1.1.0", "1.0.2-rc.1", "1.0.1"] {
        env.publish(&plain(name, version, ""));
    }
    let after = runs(&env, "1.0.1").await;
    assert_eq!(
        [&after["spec"], &after["metadata"]["generation"]],
        [&before["spec"], &before["metadata"]["generation"]]
    );

    let hour = |later: i64| format!("{}:00", (jiff::Timestamp::now().as_second() / 3600 + later) % 24);
    env.change("a", json!({"update": {"mode": "Auto", "windows": [{"from": hour(3), "to": hour(4)}]}})).await;
    says(&env, "WaitingForWindow", "1.1.0").await;
    runs(&env, "1.0.1").await;
    env.change("a", json!({"update": {"windows": [{"from": hour(-1), "to": hour(2)}]}})).await;
    runs(&env, "1.1.0").await;

    // Neither a restart, nor a typo, nor the end of the policy returns to spec.packageVersion.
    operator.stop().await;
    env.change("a", json!({"update": {"versions": "latest"}, "settings": {"word": "typo"}})).await;
    let operator = env.operator(&[]).await;
    says(&env, "BadUpdatePolicy", "versions").await;
    env.change("a", json!({"update": null, "settings": {"word": "manual"}})).await;
    env.shows("a", "word", json!("manual")).await;
    runs(&env, "1.1.0").await;
    let history = env.cluster.release_history(&env.id("a")).await.unwrap();
    assert!(history.iter().map(|it| &it.package.1).is_sorted());
    env.change("a", json!({"packageVersion": "2.0.0"})).await;
    runs(&env, "2.0.0").await;
    env.delete("a").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_update_that_asks_for_more_waits_for_approval() {
    let env = OperatorEnv::new().await;
    let name = &format!("p-{}", env.api.namespace());
    env.configure(&json!({}), &json!([{"packages": ["*"], "asApproved": true}]));
    env.publish(&plain(name, "1.0.0", ""));
    let _scanner = scanner(&env).await;
    env.install("a", name, json!({})).await;
    env.change("a", json!({"update": {"versions": "*"}})).await;
    let operator = env.operator(&[]).await;
    let awaits = async |version: &str| {
        env.wait_for_application("a", "waiting", |it| it["status"]["pendingApproval"]["version"] == version).await
    };
    crate::safety::permission_approval::approve(&env, &awaits("1.0.0").await).await;
    runs(&env, "1.0.0").await;
    env.publish(&plain(name, "1.0.1", "permissions: [{apiGroups: [''], kinds: [Secret], verbs: [watch]}]"));
    let waiting = awaits("1.0.1").await;
    assert_eq!(env.config_map("a-config").await["data"]["version"], "1.0.0");
    crate::safety::permission_approval::approve(&env, &waiting).await;
    runs(&env, "1.0.1").await;
    env.delete("a").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_update_is_rolled_back_and_skipped() {
    let env = OperatorEnv::new().await;
    let name = &format!("b-{}", env.api.namespace());
    let failing = job("check").hook("post-upgrade").run("fail").0.to_string();
    env.publish(&plain(name, "1.0.0", ""));
    let _scanner = scanner(&env).await;
    env.install("a", name, json!({})).await;
    env.change("a", json!({"update": {"versions": "*"}, "autoRollback": {"enabled": true, "observationPeriod": "1s"}}))
        .await;
    let operator = env.operator(&[]).await;
    runs(&env, "1.0.0").await;
    env.publish(&plain(name, "1.0.1", "").with("templates/check.yaml", &failing));
    env.wait_for_application("a", "rolled back", |it| it["status"]["update"]["failed"][0]["version"] == "1.0.1").await;
    says(&env, "UpdateBlocked", "was rolled back").await;
    runs(&env, "1.0.0").await;

    operator.stop().await;
    let known = env.cluster.release_history(&env.id("a")).await.unwrap().last().unwrap().revision;
    env.change("a", json!({"settings": {"word": "later"}})).await;
    let operator = env.operator(&[]).await;
    env.shows("a", "word", json!("later")).await;
    env.publish(&plain(name, "1.0.2", ""));
    runs(&env, "1.0.2").await;
    let history = env.cluster.release_history(&env.id("a")).await.unwrap();
    assert!(history.iter().all(|it| it.revision <= known || it.package.1 != "1.0.1"));
    env.delete("a").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_automatic_rollback_keeps_a_pvc_that_only_the_failed_version_has() {
    let env = OperatorEnv::new().await;
    let claim = object("v1", "PersistentVolumeClaim", "data")
        .note("werf.io/track-termination-mode", "NonBlocking")
        .set("/spec", json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Mi"}}}));
    let failing = plain("shop", "2.0.0", "")
        .with("templates/claim.yaml", &claim.0.to_string())
        .with("templates/extra.yaml", &config_map("extra").0.to_string())
        .with("templates/check.yaml", &job("check").hook("post-upgrade").run("fail").0.to_string());
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&failing);
    env.install("a", "shop", json!({})).await;
    env.change("a", json!({"autoRollback": {"enabled": true}})).await;
    let _operator = env.operator(&[]).await;
    runs(&env, "1.0.0").await;
    env.change("a", json!({"packageVersion": "2.0.0"})).await;
    let metadata = async || env.object("v1", "PersistentVolumeClaim", "data").await["metadata"].take();
    let uid = eventually("the PVC", async || metadata().await.get("uid").cloned().ok_or_else(String::new)).await;

    env.wait_for_application("a", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack")
        .await;
    eventually("the end of the rollback", async || {
        let last = env.cluster.latest_release(&env.id("a")).await.unwrap().unwrap();
        let is_done = last.status == ReleaseStatus::Deployed && last.package.1 == "1.0.0";
        if is_done { Ok(()) } else { Err(format!("{} is {:?}", last.package.1, last.status)) }
    })
    .await;
    assert_eq!(env.config_map("a-config").await["data"]["version"], "1.0.0");
    assert_eq!(env.config_map("extra").await, Value::Null, "other objects of the failed version are deleted");
    let kept = metadata().await;
    assert_eq!([&kept["uid"], &kept["deletionTimestamp"]], [&uid, &Value::Null]);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_automatic_rollback_does_not_put_back_the_password_of_the_earlier_version() {
    let env = OperatorEnv::new().await;
    let version = |version: &str, password: &str| {
        let secret = object("v1", "Secret", "login").set("/data", json!({"password": password}));
        plain("shop", version, "").with("templates/login.yaml", &secret.0.to_string())
    };
    let check = job("check").hook("post-upgrade").run("fail").0.to_string();
    env.publish(&version("1.0.0", "cmV0aXJlZA=="));
    env.publish(&version("2.0.0", "Y3VycmVudA==").with("templates/check.yaml", &check));
    env.publish(&version("1.0.1", "Y3VycmVudA=="));
    env.install("a", "shop", json!({})).await;
    env.change("a", json!({"autoRollback": {"enabled": true}})).await;
    let _operator = env.operator(&[]).await;
    runs(&env, "1.0.0").await;
    env.change("a", json!({"packageVersion": "2.0.0"})).await;
    env.fails_with("a", "RollbackUndoesRotation").await;

    env.change("a", json!({"packageVersion": "1.0.1"})).await;
    runs(&env, "1.0.1").await;
    let history = env.cluster.release_history(&env.id("a")).await.unwrap();
    let mut since_upgrade = history.iter().map(|it| it.package.1.as_str()).skip_while(|it| *it == "1.0.0");
    assert!(since_upgrade.all(|it| it != "1.0.0"));
    assert_eq!(env.object("v1", "Secret", "login").await["data"]["password"], "Y3VycmVudA==");
}

#[tokio::test(flavor = "multi_thread")]
async fn attachments_for_the_failed_version_do_not_block_an_automatic_rollback() {
    let env = OperatorEnv::new().await;
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true, "attachments": "Allowed"}]));
    let failing = plain("shop", "2.0.0", "")
        .with("templates/extra.yaml", &config_map("extra").0.to_string())
        .with("templates/check.yaml", &job("check").hook("post-upgrade").run("fail").0.to_string());
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&failing);
    env.install("a", "shop", json!({})).await;
    env.change("a", json!({"autoRollback": {"enabled": true}})).await;
    let _operator = env.operator(&[]).await;
    runs(&env, "1.0.0").await;
    let script = "import { hook } from 'barbless'; hook('a', { afterRender: 1 }, (ctx) => {
        for (const name of ['extra', 'a-config']) ctx.edit({ name }, (it) => { it.data = { ...it.data, edited: 'yes' }; });
    });";
    let mirrors = json!({"mirrors": {"docker.io": "mirror.example.com"}});
    let spec = json!({
        "packageVersion": "2.0.0",
        "patches": [{"target": {"name": "extra"}, "patch": "data: {patched: 'yes'}"}],
        "hooks": [{"name": "edit", "script": script}],
        "extensions": [{"packageName": "image-mirror", "packageVersion": "1.0.0", "settings": mirrors}],
    });
    env.change("a", spec).await;

    env.wait_for_application("a", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack")
        .await;
    env.rolled_back("a").await;
    env.shows("a", "version", json!("1.0.0")).await;
    assert_eq!(env.config_map("a-config").await["data"]["edited"], "yes");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_that_turns_degraded_is_rolled_back_until_the_spec_changes() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&plain("shop", "2.0.0", "").with("templates/server.yaml", &deployment("server").0.to_string()));
    env.install("a", "shop", json!({})).await;
    env.change("a", json!({"autoRollback": {"enabled": true}})).await;
    let _operator = env.operator(&[]).await;
    runs(&env, "1.0.0").await;
    env.change("a", json!({"packageVersion": "2.0.0"})).await;
    says(&env, "Observing", "2.0.0").await;
    let template = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "crash"}}});
    let patch = json!({"spec": {"progressDeadlineSeconds": 1, "template": template}});
    env.send("PATCH", "apis/apps/v1", "deployments/server", &patch).await.unwrap();
    env.shows("a", "version", json!("1.0.0")).await;
    let a = env
        .wait_for_application("a", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack")
        .await;
    assert_eq!(a["spec"]["packageVersion"], "2.0.0");
    assert!(a["status"]["update"]["failed"][0]["message"].as_str().unwrap().starts_with("Degraded"), "{a}");
    // A change before the end of the rollback would keep the Deployment, and with it the edit that makes it crash.
    env.rolled_back("a").await;
    assert_eq!(env.object("apps/v1", "Deployment", "server").await, Value::Null);
    env.change("a", json!({"settings": {"word": "fixed"}})).await;
    runs(&env, "2.0.0").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_whose_pods_crash_after_the_rollout_is_rolled_back_by_the_next_process() {
    let env = OperatorEnv::new().await;
    env.publish(&plain("shop", "1.0.0", ""));
    env.publish(&plain("shop", "2.0.0", "").with("templates/server.yaml", &deployment("server").0.to_string()));
    env.install("a", "shop", json!({})).await;
    env.change("a", json!({"autoRollback": {"enabled": true, "observationPeriod": "30s"}})).await;
    let operator = env.operator(&[]).await;
    runs(&env, "1.0.0").await;
    env.change("a", json!({"packageVersion": "2.0.0"})).await;
    runs(&env, "2.0.0").await;
    // The Deployment stays Progressing, because its progress deadline is ten minutes away.
    let template = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": "crash"}}});
    env.send("PATCH", "apis/apps/v1", "deployments/server", &json!({"spec": {"template": template}})).await.unwrap();
    // The health and `status.update` have different writers.
    let is_unavailable = |it: &Value| {
        it["status"]["update"]["upgrade"]["unavailableSince"].is_string()
            && it["status"]["health"]["status"] == "Progressing"
    };
    let a = env.wait_for_application("a", "unavailable", is_unavailable).await;
    assert!(!a["status"]["summary"].to_string().contains("rollout"), "{a}");
    operator.stop().await;

    let _operator = env.operator(&[]).await;
    env.shows("a", "version", json!("1.0.0")).await;
    let a = env
        .wait_for_application("a", "rolled back", |it| condition(it, "RequestsAccepted") == "False/UpgradeRolledBack")
        .await;
    assert!(a["status"]["update"]["failed"][0]["message"].as_str().unwrap().contains("/server has Pods"), "{a}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_manual_rollback_pauses_updates_also_after_a_restart_without_the_package() {
    let env = OperatorEnv::new().await;
    let name = &format!("h-{}", env.api.namespace());
    env.publish(&plain(name, "1.0.0", ""));
    let _scanner = scanner(&env).await;
    env.install("a", name, json!({})).await;
    env.change("a", json!({"update": {"versions": "*"}})).await;
    let operator = env.operator(&[]).await;
    runs(&env, "1.0.0").await;
    let first = env.cluster.latest_release(&env.id("a")).await.unwrap().unwrap().revision.to_string();
    env.publish(&plain(name, "1.0.1", ""));
    runs(&env, "1.0.1").await;
    env.cluster.annotate_application(&env.id("a"), barbless_package::request::ROLLBACK_TO, Some(&first)).await.unwrap();
    says(&env, "UpdatesPaused", "").await;
    operator.stop().await;

    let (folder, away) = (env.path("packages").join(name).join("1.0.1"), env.path("away"));
    std::fs::rename(&folder, &away).unwrap();
    env.publish(&plain(name, "1.0.2", ""));
    wait_for_catalog_object(&env, Kind::Version, &format!("local-{name}-v1.0.2"), |it| {
        it["metadata"]["labels"][DRAFT_LABEL] == "false"
    })
    .await;
    let operator = env.operator(&[]).await;
    // The restored version is repaired without the package of the one that it has replaced.
    env.send("DELETE", "api/v1", "configmaps/a-config", &json!({})).await.unwrap();
    env.cluster.annotate_application(&env.id("a"), barbless_package::request::RETRY, Some("1")).await.unwrap();
    env.shows("a", "version", json!("1.0.0")).await;
    std::fs::rename(away, folder).unwrap();
    assert_eq!(env.rolled_back("a").await["status"]["update"]["reason"], "UpdatesPaused");
    assert_eq!(env.config_map("a-config").await["data"]["version"], "1.0.0");
    env.change("a", json!({"settings": {"word": "again"}})).await;
    runs(&env, "1.0.2").await;
    env.delete("a").await;
    operator.stop().await;
}
