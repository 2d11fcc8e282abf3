//! Setting the limits of hooks: by flag, in the operator's configuration and per grant.

use std::path::Path;

use serde_json::{Value, json};

use crate::support::{OperatorEnv, barbless, component, plain, text};

/// A package whose hook allocates as many MiB as the setting `word` says.
fn allocating(name: &str) -> barbless_package::package::PackageSource {
    let mut source = plain(name, "1.0.0", "");
    source.insert("hooks/allocating.wasm", component("tests/guests/allocating.wasm")).unwrap();
    source
}

fn write(folder: &Path, source: &barbless_package::package::PackageSource) {
    for (path, bytes) in source.iter() {
        std::fs::create_dir_all(folder.join(path).parent().unwrap()).unwrap();
        std::fs::write(folder.join(path), bytes).unwrap();
    }
}

#[test]
fn a_flag_raises_a_limit_and_a_replay_uses_the_recorded_one() {
    let folder = tempfile::tempdir().unwrap();
    let (package, data) = (folder.path().join("package"), folder.path().join("data"));
    write(&package, &allocating("big").with("dev.yaml", "settings: {word: '100'}"));
    let (package, data) = (package.to_str().unwrap(), data.to_str().unwrap());

    let refused = barbless(&["plan", package]);
    let message = text(&refused.stdout) + &text(&refused.stderr);
    assert!(message.contains("HookMemoryExceeded") && message.contains("--limit memory="), "{message}");
    assert_eq!(barbless(&["plan", package, "--limit", "memory=128Mi"]).status.code(), Some(3));

    let dev = barbless(&["dev", package, "--once", "--data-dir", data, "--limit", "cpuTime=1m,memory=128Mi"]);
    assert_eq!(dev.status.code(), Some(0), "{}", text(&dev.stderr));
    let replay = |flags: &[&str]| {
        let output = barbless(&[&["replay", "1", "--data-dir", data, "-o", "json"], flags].concat());
        serde_json::from_slice::<Value>(&output.stdout).unwrap()["identical"].clone()
    };
    assert_eq!(replay(&[]), true);
    assert_eq!(replay(&["--limit", "memory=64Mi"]), false);
}

#[test]
fn a_limit_of_components_names_its_key_and_can_be_changed() {
    for flags in [&[][..], &["--no-run"]] {
        let inspect = |limit| {
            barbless(&[&["debug", "inspect", "tests/guests/allocating.wasm", "--limit", limit], flags].concat())
        };
        let error = text(&inspect("functions=3").stderr);
        assert!(error.contains("ComponentTooLarge") && error.contains("limits.functions"), "{error}");
        assert_eq!(inspect("functions=50000").status.code(), Some(0));
        let typo = inspect("function=3");
        assert_eq!(typo.status.code(), Some(2));
        assert!(text(&typo.stderr).contains("did you mean 'functions'?"), "{}", text(&typo.stderr));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_grant_raises_a_limit_for_its_applications_only() {
    let env = OperatorEnv::new().await;
    let grant =
        |packages: Value| env.configure(&json!({}), &json!([{"packages": packages, "limits": {"memory": "128Mi"}}]));
    grant(json!(["trusted"]));
    env.publish(&allocating("trusted"));
    env.publish(&allocating("other"));
    let operator = env.operator(&[]).await;
    for name in ["trusted", "other"] {
        env.install(name, name, json!({"word": "100"})).await;
    }
    env.ready("trusted").await;
    env.fails_with("other", "HookMemoryExceeded").await;

    grant(json!(["trusted", "other"]));
    env.ready("other").await;
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn snapshots_beyond_their_limit_stop_the_hook_until_they_fit_again() {
    let env = OperatorEnv::new().await;
    env.configure(&json!({}), &json!([{"packages": ["*"], "asRequested": true, "limits": {"snapshotMemory": "1Mi"}}]));
    let binding = json!({"apiVersion": "v1", "kind": "ConfigMap", "labelSelector": {"matchLabels": {"large": "yes"}}});
    let bindings = json!({"configVersion": "v1", "kubernetes": [binding]}).to_string();
    let mut source = plain("shop", "1.0.0", "permissions: [{apiGroups: [''], kinds: [ConfigMap], verbs: [watch]}]")
        .with("hooks/bindings/quiet.yaml", &bindings)
        .with("hooks/bindings/second.yaml", &bindings);
    source.insert("hooks/scripted.wasm", component("tests/guests/scripted.wasm")).unwrap();
    env.publish(&source);
    let create = async |name: &str| {
        let object =
            json!({"metadata": {"name": name, "labels": {"large": "yes"}}, "data": {"a": "x".repeat(200_000)}});
        env.send("POST", "api/v1", "configmaps", &object).await.unwrap();
    };
    create("first").await;
    let operator = env.operator(&[]).await;
    env.install("web", "shop", json!({})).await;
    env.ready("web").await;
    // Each of the two bindings would fit alone.
    create("second").await;
    create("third").await;
    let over_limit = |it: &Value| it["status"].to_string().contains("limits.snapshotMemory, 1Mi");
    env.wait_for_application("web", "over the limit", over_limit).await;
    assert!(env.config_map("web-config").await.is_object());
    for name in ["second", "third"] {
        env.send("DELETE", "api/v1", &format!("configmaps/{name}"), &json!({})).await.unwrap();
    }
    env.wait_for_application("web", "within the limit", |it| !over_limit(it)).await;
    env.ready("web").await;
    operator.stop().await;
}

#[tokio::test]
async fn a_list_for_a_hook_has_at_most_ten_thousand_objects() {
    let devcluster = barbless_devcluster::DevCluster::start(barbless_devcluster::Config::default()).await.unwrap();
    let cluster = barbless_cluster::Cluster::new(barbless_engine::setup::client_by(devcluster.router(), "default"));
    for index in 0..10_001 {
        let metadata = json!({"name": format!("c{index}"), "labels": {"last": (index == 10_000).to_string()}});
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
        cluster.apply_object("test", "default", &object).await.unwrap();
    }
    let list = async |labels: &str| {
        let selectors = barbless_package::run::external::Selectors { labels: labels.to_owned(), fields: String::new() };
        cluster
            .list_selected(
                &barbless_package::identity::Gvk::parse("v1", "ConfigMap").unwrap(),
                Some("default"),
                &selectors,
            )
            .await
    };
    assert_eq!(list("last=false").await.unwrap().len(), 10_000);
    assert!(list("last").await.unwrap_err().to_string().contains("use a selector"));
}

#[tokio::test]
async fn a_repository_has_four_downloads_at_a_time() {
    let (arrived, answer) = (tokio::sync::watch::Sender::new(0), tokio_util::sync::CancellationToken::new());
    let (counter, released) = (arrived.clone(), answer.clone());
    let registry = axum::Router::new().fallback(async move || {
        counter.send_modify(|count| *count += 1);
        released.cancelled().await;
        axum::http::StatusCode::NOT_FOUND
    });
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let spec = json!({"registry": {"repo": format!("{}/p", listener.local_addr().unwrap()), "scheme": "HTTP"}});
    tokio::spawn(axum::serve(listener, registry).into_future());
    let devcluster = barbless_devcluster::DevCluster::start(barbless_devcluster::Config::default()).await.unwrap();
    let cluster = barbless_cluster::Cluster::new(barbless_engine::setup::client_by(devcluster.router(), "default"));
    cluster.establish_crds().await.unwrap();
    let repository = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "PackageRepository", "metadata": {"name": "r"}, "spec": spec});
    cluster.apply_object("test", "default", &repository).await.unwrap();

    let bundles = barbless_catalog::Catalogue::new(cluster, Vec::new(), None).bundles(Some("r"), "shop");
    let downloads =
        futures::future::join_all(["1.0.0", "2.0.0", "3.0.0", "4.0.0", "5.0.0"].map(|it| bundles.fetch(it)));
    let observer = async {
        arrived.subscribe().wait_for(|count| *count >= 4).await.unwrap();
        tokio::time::sleep(std::time::Duration::from_secs(1)).await;
        assert_eq!(*arrived.borrow(), 4);
        answer.cancel();
    };
    crate::support::with_timeout("the downloads", futures::future::join(downloads, observer)).await;
    assert_eq!(*arrived.borrow(), 5);
}
