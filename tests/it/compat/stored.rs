//! Files and objects that the releases wrote.

use std::collections::{BTreeMap, BTreeSet};

use super::older_contract::assert_advises_rebuild;
use super::*;

#[test]
fn components_of_the_contract_0_1_are_refused() {
    for (release, component) in
        [(V0_1_0, "compat-hooks.wasm"), (V0_1_1, "compat-hooks.wasm"), (V0_1_1, "compat-program.wasm")]
    {
        assert_advises_rebuild(&["debug", "inspect", &RecordedState::unpack(release).path(component)]);
    }
}

#[test]
fn components_of_the_contract_0_2_load() {
    for (release, component, hooks) in [
        (V0_1_3, "compat-hooks.wasm", &["announce", "label", "review", "report", "greet"][..]),
        (V0_1_4, "compat-hooks.wasm", &["announce", "label", "review", "report", "greet", "backup"]),
        (V0_1_5, "compat-hooks.wasm", &["announce", "label", "review", "report", "greet", "backup", "order"]),
    ] {
        let description = stdout(&["debug", "inspect", &RecordedState::unpack(release).path(component), "-o", "json"]);
        assert!(hooks.iter().all(|hook| description.contains(&format!("\"{hook}\""))), "{description}");
    }
}

/// The hook `license` has `cluster` and `http` responses, and `program` is in a `process-hooks` component. The hooks of
/// 0.1.2 are JavaScript, and those with a colon belong to attachments. 0.1.3 adds Rust hooks of the contract 0.2.0. The
/// hook `backup` of 0.1.4 reads the inputs of the contract 0.2.1, and `order` of 0.1.5 is a controller.
#[test]
fn recorded_runs_are_listed_and_replay_identically_or_advise_a_rebuild() {
    for (release, hooks) in [
        (V0_1_0, &["index", "token"][..]),
        (V0_1_1, &["index", "license", "program", "ready", "token"]),
        (V0_1_2, &["image-mirror:rewrite", "license", "team:label", "team:replicas", "token"]),
        (
            V0_1_3,
            &[
                "announce",
                "greet",
                "image-mirror:rewrite",
                "label",
                "license",
                "review",
                "team:label",
                "team:replicas",
                "token",
            ],
        ),
        (
            V0_1_4,
            &[
                "announce",
                "backup",
                "greet",
                "image-mirror:rewrite",
                "label",
                "license",
                "review",
                "team:label",
                "team:replicas",
                "token",
            ],
        ),
        (
            V0_1_5,
            &[
                "announce",
                "backup",
                "greet",
                "image-mirror:rewrite",
                "label",
                "license",
                "order",
                "review",
                "team:label",
                "team:replicas",
                "token",
            ],
        ),
    ] {
        let state = RecordedState::unpack(release);
        let (data_dir, recorded) = (state.path("operator"), state.json("runs.json"));
        let listed = stdout(&["runs", "--data-dir", &data_dir, "--show-secrets", "-o", "json"]);
        assert_superset(&serde_json::from_str(&listed).unwrap(), &recorded, "runs");
        let mut replayed = BTreeSet::new();
        for run in recorded["items"].as_array().unwrap() {
            let (id, hook) = (run["run"].to_string(), run["hook"].as_str().unwrap());
            let shown = stdout(&["runs", &id, "--data-dir", &data_dir]);
            assert!(shown.contains(hook), "{shown}");
            let replay = ["replay", &id, "--data-dir", &data_dir];
            // The script of an attachment runs on the interpreter of the host.
            if release.has_older_contract() && !hook.contains(':') {
                assert_advises_rebuild(&replay);
            } else {
                // A replay with a different outcome exits with 3.
                stdout(&replay);
            }
            replayed.insert(hook);
        }
        assert_eq!(Vec::from_iter(replayed), hooks);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_store_and_release_records_are_read_in_full() {
    let settings = |word| json!({"word": word, "apiKey": "from-a-secret"});
    for (release, expected) in [
        (V0_1_0, json!([[1, {"word": "first"}, 2, 0], [2, {"word": "second"}, 2, 0]])),
        (V0_1_1, json!([[1, settings("first"), 2, 1], [2, settings("first"), 2, 1], [3, settings("second"), 2, 1]])),
        (V0_1_2, json!([[1, settings("first"), 2, 1], [2, settings("first"), 2, 1], [3, settings("second"), 2, 1]])),
        (V0_1_3, json!([[1, settings("first"), 2, 1], [2, settings("first"), 2, 1], [3, settings("second"), 2, 1]])),
        (V0_1_4, json!([[1, settings("first"), 2, 1], [2, settings("first"), 2, 1], [3, settings("second"), 2, 1]])),
        (V0_1_5, json!([[1, settings("first"), 2, 1], [2, settings("first"), 2, 1], [3, settings("second"), 2, 1]])),
    ] {
        let cluster = RecordedCluster::start_as_recorded(release).await;
        for old in cluster.state.json("objects.json")["items"].as_array().unwrap() {
            let field = |pointer| old.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
            let (namespace, name) = (field("/metadata/namespace"), field("/metadata/name"));
            let new = cluster.find(field("/apiVersion"), field("/kind"), namespace, name).await;
            assert_superset(&new.expect(name), old, name);
        }
        let history = cluster.api.release_history(&application()).await.unwrap();
        let revisions = history.iter().map(|it| json!([it.revision, it.settings, it.objects.len(), it.hooks.len()]));
        assert_eq!(Value::from_iter(revisions), expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_causes_of_revisions_are_read() {
    let cluster = RecordedCluster::start(V0_1_5).await;
    let history = cluster.api.release_history(&application()).await.unwrap();
    let causes = history.iter().map(|it| json!(it.identity().unwrap().revision.origin)["cause"].take());
    assert_eq!(Value::from_iter(causes), json!(["Request", "Rotation", "Request"]));
}

/// UIDs by name, without the release records.
pub(super) async fn identities(cluster: &RecordedCluster) -> BTreeMap<String, Value> {
    let mut objects = Vec::new();
    for kind in ["ConfigMap", "Secret"] {
        objects.extend(cluster.api.list(&Gvk::parse("v1", kind).unwrap(), Some("default"), "!owner").await.unwrap());
    }
    // The operator shares the application's namespace.
    objects.retain(|it| it["metadata"]["name"] != barbless_package::grant::policy::RECORD_KEY_SECRET);
    objects.iter().map(|it| (it["metadata"]["name"].to_string(), it["metadata"]["uid"].clone())).collect()
}

async fn assert_kept_through_changes_and_restarts(release: Release, keys: usize) {
    let cluster = RecordedCluster::start(release).await;
    let before = (identities(&cluster).await, cluster.credentials().await);
    assert_eq!(before.1.as_object().unwrap().len(), keys);

    // The second operator starts from a record that the current build wrote, and without local state.
    let data_dir = cluster.state.path("operator");
    for (flags, words) in [(&["--data-dir", &data_dir][..], ["third", "fourth"]), (&[], ["fifth", "sixth"])] {
        let operator = cluster.operator(flags).await;
        for word in words {
            cluster.set_word(word).await;
            let config = cluster.get("v1", "ConfigMap", "default.demo-config").await;
            assert_eq!(config["data"], json!({"word": word, "domain": "example.com"}));
            assert_eq!((identities(&cluster).await, cluster.credentials().await), before, "{word}");
        }
        operator.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_of_0_1_0_keeps_names_passwords_and_keys() {
    assert_kept_through_changes_and_restarts(V0_1_0, 8).await;
}

/// Its Application still has the annotation of a rotation, which must not take effect again.
#[tokio::test(flavor = "multi_thread")]
async fn a_release_of_0_1_1_keeps_names_passwords_and_keys() {
    assert_kept_through_changes_and_restarts(V0_1_1, 11).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_of_0_1_2_keeps_names_passwords_and_keys() {
    assert_kept_through_changes_and_restarts(V0_1_2, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_of_0_1_3_keeps_names_passwords_and_keys() {
    assert_kept_through_changes_and_restarts(V0_1_3, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_of_0_1_4_keeps_names_passwords_and_keys() {
    assert_kept_through_changes_and_restarts(V0_1_4, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_of_0_1_5_keeps_names_passwords_and_keys() {
    assert_kept_through_changes_and_restarts(V0_1_5, 10).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_suspended_application_resumes_with_its_password() {
    for release in [V0_1_1, V0_1_2, V0_1_3, V0_1_4, V0_1_5] {
        let cluster = RecordedCluster::start(release).await;
        let secret = async || cluster.find("v1", "Secret", "team-a", "dependent").await;
        assert_eq!(secret().await, None);
        let operator = cluster.operator(&[]).await;
        let resumed = eventually("the resumed Secret", async || secret().await.ok_or_else(String::new)).await;
        assert_eq!(resumed["data"], cluster.state.json("suspended.json")["data"]);
        operator.stop().await;
    }
}

/// The text of `barbless-release.json` in each release record of a fixture.
fn stored_identities(state: &RecordedState) -> Vec<String> {
    use base64::Engine as _;
    let decoded = |text: &[u8]| base64::engine::general_purpose::STANDARD.decode(text).unwrap();
    let unpacked = |bytes: Vec<u8>| {
        let text = std::io::read_to_string(flate2::read::GzDecoder::new(&bytes[..]));
        text.unwrap_or_else(|_| String::from_utf8(bytes).unwrap())
    };
    let objects = state.json("objects.json");
    let mut texts = Vec::new();
    for secret in objects["items"].as_array().unwrap().iter().filter(|it| it["type"] == "helm.sh/release.v1") {
        let payload = decoded(&decoded(secret["data"]["release"].as_str().unwrap().as_bytes()));
        let record: Value = serde_json::from_str(&unpacked(payload)).unwrap();
        let files = record["chart"]["files"].as_array().into_iter().flatten();
        for file in files.filter(|it| it["name"] == "barbless-release.json") {
            texts.push(unpacked(decoded(file["data"].as_str().unwrap().as_bytes())));
        }
    }
    texts
}

/// The signature covers this text. Only the records of earlier versions gain keys when they are written again.
#[test]
fn the_identity_of_a_release_is_written_as_it_was_stored() {
    let mut count = 0;
    for release in RELEASES {
        for path in ["state.tar.gz", "changes.tar.gz"].map(|it| release.fixture(it)).iter().filter(|it| it.exists()) {
            for text in stored_identities(&RecordedState::unpack_file(path)) {
                let stored: Value = serde_json::from_str(&text).unwrap();
                let identity: barbless_release::release::ReleaseIdentity =
                    serde_json::from_value(stored.clone()).unwrap();
                let written = json!(identity);
                if release.version == V0_1_5.version {
                    assert_eq!(written.to_string(), text);
                }
                assert_superset(&written, &stored, release.version);
                for key in written.as_object().unwrap().keys() {
                    assert!(stored.get(key).is_some() || key == "hookObjectNames", "{}: {key}", release.version);
                }
                count += 1;
            }
        }
    }
    assert_eq!(count, 103);
}
