//! Files and objects that the release wrote.

use std::collections::BTreeMap;

use super::*;

#[test]
fn the_component_loads() {
    let description = stdout(&["inspect", &RecordedState::unpack().path("compat-hooks.wasm"), "-o", "json"]);
    assert!(description.contains("\"token\"") && description.contains("\"index\""), "{description}");
}

#[test]
fn recorded_runs_are_listed_and_replay_identically() {
    let state = RecordedState::unpack();
    let (data_dir, recorded) = (state.path("operator"), state.json("runs.json"));
    let listed = stdout(&["runs", "--data-dir", &data_dir, "--show-secrets", "-o", "json"]);
    assert_superset(&serde_json::from_str(&listed).unwrap(), &recorded, "runs");
    let runs = recorded["items"].as_array().unwrap();
    assert!(runs.len() >= 3);
    for run in runs {
        // A replay with a different outcome exits with 3.
        stdout(&["replay", &run["run"].to_string(), "--data-dir", &data_dir]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_store_and_release_records_are_read_in_full() {
    let cluster = RecordedCluster::start().await;
    for old in cluster.state.json("objects.json")["items"].as_array().unwrap() {
        let field = |pointer| old.pointer(pointer).unwrap().as_str().unwrap();
        let name = field("/metadata/name");
        assert_superset(&cluster.get(field("/apiVersion"), field("/kind"), name).await, old, name);
    }
    let history = cluster.api.release_history(&application()).await.unwrap();
    let revisions: Vec<_> = history.iter().map(|it| json!([it.revision, it.settings, it.objects.len()])).collect();
    assert_eq!(json!(revisions), json!([[1, {"word": "first"}, 2], [2, {"word": "second"}, 2]]));
}

/// UIDs by name, without the release records.
async fn identities(cluster: &RecordedCluster) -> BTreeMap<String, Value> {
    let mut objects = Vec::new();
    for kind in ["ConfigMap", "Secret"] {
        objects.extend(cluster.api.list(&Gvk::parse("v1", kind).unwrap(), Some("default"), "!owner").await.unwrap());
    }
    // The operator shares the application's namespace.
    objects.retain(|it| it["metadata"]["name"] != barbless_domain::grant::policy::RECORD_KEY_SECRET);
    objects.iter().map(|it| (it["metadata"]["name"].to_string(), it["metadata"]["uid"].clone())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_keeps_names_passwords_and_keys_through_changes_and_restarts() {
    let cluster = RecordedCluster::start().await;
    let credentials = async || cluster.get("v1", "Secret", "default.demo-credentials").await["data"].take();
    let before = (identities(&cluster).await, credentials().await);
    assert_eq!(before.1.as_object().unwrap().len(), 8);

    // The second operator starts from a record that the current build wrote, and without local state.
    let data_dir = cluster.state.path("operator");
    for (flags, words) in [(&["--data-dir", &data_dir][..], ["third", "fourth"]), (&[], ["fifth", "sixth"])] {
        let operator = cluster.operator(flags).await;
        for word in words {
            cluster.set_word(word).await;
            let config = cluster.get("v1", "ConfigMap", "default.demo-config").await;
            assert_eq!(config["data"], json!({"word": word, "domain": "example.com"}));
            assert_eq!((identities(&cluster).await, credentials().await), before, "{word}");
        }
        operator.stop().await;
    }
}
