//! A restore without statuses, in alphabetical order of the kinds. See `docs/operating/backup.md`.

use barbless_package::catalogue::PIN_ANNOTATION;
use barbless_package::identity::ObjectRef;
use barbless_package::request::ROLLBACK_TO;

use super::updates::runs;
use super::*;
use crate::support::chart::{config_map, job};
use crate::support::chart_server::{ChartServer, archive};

/// Deletes an object behind the back of a stopped operator, and returns what Velero would create.
async fn lose(env: &OperatorEnv, path: &str) -> Value {
    let mut object = env.request("GET", path, &json!({})).await.unwrap();
    env.request("PATCH", path, &json!({"metadata": {"finalizers": null}})).await.unwrap();
    env.request("DELETE", path, &json!({})).await.unwrap();
    object.as_object_mut().unwrap().remove("status");
    let kept = ["name", "namespace", "labels", "annotations", "finalizers"];
    object["metadata"].as_object_mut().unwrap().retain(|key, _| kept.contains(&key.as_str()));
    object
}

async fn lose_application(env: &OperatorEnv) -> Value {
    env.send("DELETE", "api/v1", "configmaps/a-config", &json!({})).await.unwrap();
    lose(env, &application_path(env)).await
}

fn application_path(env: &OperatorEnv) -> String {
    format!("/apis/{API}/namespaces/{}/applications/a", env.api.namespace())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_moved_tag_is_never_installed() {
    let server = ChartServer::start(|_, _| None).await;
    server.push_chart("charts/web", "1.0.0", &archive("1.0.0", "pinned"));
    server.put("/v2/charts/web/tags/list", json!({"tags": ["1.0.0"]}).to_string());
    let env = OperatorEnv::new().await;
    let name = format!("restored-{}", env.api.namespace());
    let registry = json!({"repo": format!("{}/charts", server.host), "scheme": "HTTP"});
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": {"registry": registry, "charts": [{"name": "web"}]}});
    let spec = json!({"packageRepositoryName": name, "packageName": "web", "packageVersion": "1.0.0"});
    let application = json!({"apiVersion": API, "kind": "Application", "metadata": {"name": "a"}, "spec": spec});
    let first_scanner = scanner(&env).await;
    let operator = env.operator(&[]).await;
    for object in [&repository, &application] {
        env.cluster.apply_object("test", env.api.namespace(), object).await.unwrap();
    }
    env.ready("a").await;
    let version = format!("{name}-web-v1.0.0");
    let is_settled =
        |it: &Value| it["metadata"]["annotations"][PIN_ANNOTATION].is_string() && it["status"]["usedByCount"] == 1;
    let pinned = wait_for_catalog_object(&env, Kind::Version, &version, is_settled).await;
    drop(first_scanner);
    operator.stop().await;
    let saved_version = lose(&env, &format!("/apis/{API}/applicationpackageversions/{version}")).await;
    let application = lose_application(&env).await;
    server.push_chart("charts/web", "1.0.0", &archive("1.0.0", "moved"));

    let operator = env.operator(&[]).await;
    env.cluster.create_for_user(&application).await.unwrap();
    env.wait_for_application("a", "refused", |it| it["status"].to_string().contains("TagMoved")).await;
    assert!(env.config_map("a-config").await.is_null());

    env.cluster.create_for_user(&saved_version).await.unwrap();
    let _scanner = scanner(&env).await;
    env.shows("a", "word", json!("pinned")).await;
    wait_for_catalog_object(&env, Kind::Version, &version, |it| it["status"]["bundle"] == pinned["status"]["bundle"])
        .await;
    env.ready("a").await;
    env.delete("a").await;
    assert!(env.config_map("a-config").await.is_null());
    let live = env.cluster.get(&ObjectRef::of(&repository).unwrap()).await.unwrap().unwrap();
    env.cluster.delete_for_user(&live).await.unwrap();
    wait_for_catalog_object(&env, Kind::Repository, &name, Value::is_null).await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_running_version_stays_and_no_migration_runs() {
    let env = OperatorEnv::new().await;
    let name = &format!("r-{}", env.api.namespace());
    let migration = config_map("migration").hook("pre-upgrade").0.to_string();
    let failing = job("check").hook("pre-upgrade").run("fail").0.to_string();
    for (version, template) in [("1.0.0", &migration), ("1.0.1", &migration), ("2.0.0", &failing)] {
        env.publish(&plain(name, version, "").with("templates/more.yaml", template));
    }
    let _scanner = scanner(&env).await;
    let mut operator = env.operator(&[]).await;
    env.install("a", name, json!({})).await;
    env.change("a", json!({"update": {"versions": "<2"}})).await;
    runs(&env, "1.0.1").await;

    let rolled_back = json!({"packageVersion": "2.0.0", "autoRollback": {"enabled": true}});
    for (edit, kind, reason) in
        [(json!({"update": null}), "Ready", "True/"), (rolled_back, "Stalled", "True/UpgradeRolledBack")]
    {
        let is_settled = |it: &Value| {
            condition(it, kind).starts_with(reason)
                && it["status"]["observedGeneration"] == it["metadata"]["generation"]
        };
        env.change("a", edit).await;
        env.wait_for_application("a", "settled", is_settled).await;
        operator.stop().await;
        let revision = async || env.cluster.latest_release(&env.id("a")).await.unwrap().unwrap().revision;
        let before = revision().await;
        let application = lose_application(&env).await;

        operator = env.operator(&[]).await;
        env.cluster.create_for_user(&application).await.unwrap();
        env.shows("a", "version", json!("1.0.1")).await;
        env.wait_for_application("a", "restored", is_settled).await;
        assert_eq!(revision().await, before);
    }
    env.delete("a").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_application_shows_its_settings_and_uninstalls_its_release() {
    let env = OperatorEnv::new().await;
    let mut operator = env.operator(&[]).await;
    for (package, is_frozen, loses_object) in
        [("intact", false, false), ("repaired", false, true), ("frozen", true, false), ("both", true, true)]
    {
        for version in ["1.0.0", "2.0.0"] {
            env.publish(&plain(package, version, ""));
        }
        env.install("a", package, json!({"word": "first"})).await;
        env.ready("a").await;
        if is_frozen {
            let first = env.cluster.latest_release(&env.id("a")).await.unwrap().unwrap().revision.to_string();
            env.change("a", json!({"packageVersion": "2.0.0", "settings": {"word": "second"}})).await;
            runs(&env, "2.0.0").await;
            std::fs::remove_dir_all(env.path("packages").join(package).join("1.0.0")).unwrap();
            env.cluster.annotate_application(&env.id("a"), ROLLBACK_TO, Some(&first)).await.unwrap();
            env.wait_for_application("a", "rolled back", |it| {
                condition(it, "Stalled") == "True/RolledBack" && it["metadata"]["annotations"][ROLLBACK_TO].is_null()
            })
            .await;
        }
        operator.stop().await;
        let revision = async || env.cluster.latest_release(&env.id("a")).await.unwrap().unwrap().revision;
        let before = revision().await;
        let application = match loses_object {
            true => lose_application(&env).await,
            false => lose(&env, &application_path(&env)).await,
        };
        // The records must be older than the Application, and creation times have whole seconds.
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;

        operator = env.operator(&[]).await;
        env.cluster.create_for_user(&application).await.unwrap();
        env.shows("a", "word", json!("first")).await;
        env.wait_for_application("a", package, |it| it["status"]["lastAppliedConfiguration"]["word"] == "first").await;
        assert_eq!(revision().await, before, "{package}");
        env.delete("a").await;
        assert!(env.config_map("a-config").await.is_null(), "{package}");
        assert!(env.cluster.latest_release(&env.id("a")).await.unwrap().is_none(), "{package}");
    }
    operator.stop().await;
}
