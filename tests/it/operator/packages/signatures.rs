//! Signatures made by real cosign. cosign 3 writes the format of cosign 2 with `--new-bundle-format=false`.

use barbless_package::request::ROLLBACK_TO;

use super::updates::runs;
use super::*;

const FORMATS: [&str; 2] = ["--new-bundle-format=false", "--new-bundle-format=true"];

impl Registry {
    /// Returns the public key.
    async fn generate_key(&self, name: &str) -> Option<String> {
        self.cosign(&format!("generate-key-pair --output-key-prefix {name}")).await?;
        Some(std::fs::read_to_string(self.path(&format!("{name}.pub"))).unwrap())
    }

    async fn sign(&self, key: &str, format: &str, image: &str) {
        let offline = "--use-signing-config=false --tlog-upload=false";
        self.cosign(&format!("sign --yes --key {key}.key {offline} {format} {image}")).await.unwrap();
    }
}

#[tokio::test]
#[ignore = "programs: needs docker-registry and cosign"]
async fn signatures_cross_an_air_gap_and_join_those_of_the_destination() {
    let Some(registry) = Registry::start().await else { return };
    let (Some(_), Some(_)) = (registry.generate_key("vendor").await, registry.generate_key("ours").await) else {
        return;
    };
    registry.cosign("trusted-root create --out root.json").await;
    let run = async |line: &str| registry.command(&format!("{line} --ca-file ca.pem")).await.unwrap();
    registry.push(&plain("shop", "1.0.0", ""), "").await;
    run("push source ROOT-inside").await;
    for format in FORMATS {
        registry.sign("vendor", format, "ROOT/shop:v1.0.0").await;
        registry.sign("ours", format, "ROOT-inside/shop:v1.0.0").await;
    }
    for _ in 0..2 {
        run("pull ROOT/shop:v1.0.0 -o transfer").await;
        run("push transfer ROOT-inside").await;
    }
    let index: Value = serde_json::from_slice(&std::fs::read(registry.path("transfer/index.json")).unwrap()).unwrap();
    assert_eq!(index["manifests"].as_array().unwrap().len(), 3, "the bundle and one signature of each format");
    for key in ["vendor", "ours"] {
        for format in [FORMATS[0], "--trusted-root root.json"] {
            registry
                .cosign(&format!("verify --key {key}.pub --insecure-ignore-tlog {format} ROOT-inside/shop:v1.0.0"))
                .await;
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry and cosign"]
async fn a_repository_that_requires_signatures_installs_only_what_its_keys_have_signed() {
    let Some(mut registry) = Registry::start().await else { return };
    let (Some(ours), Some(theirs)) = (registry.generate_key("ours").await, registry.generate_key("theirs").await)
    else {
        return;
    };
    let env = OperatorEnv::new().await;
    let (name, all) = (&format!("s-{}", env.api.namespace()), format!("/apis/{API}/packagerepositories"));
    for major in 1..=4 {
        registry.push(&shop(name, &format!("{major}.0.0"), &major.to_string()), "").await;
    }
    for (major, key, format) in [(1, "ours", FORMATS[0]), (2, "ours", FORMATS[1]), (3, "theirs", FORMATS[1])] {
        registry.sign(key, format, &format!("ROOT/{name}:v{major}.0.0")).await;
    }
    let scanned = async |major: u32, outcome: &str| {
        let version = format!("{name}-{name}-v{major}.0.0");
        wait_for_catalog_object(&env, Kind::Version, &version, |it| condition(it, "Verified") == outcome).await
    };
    let verify = async |verify: Value| {
        env.request("PATCH", &format!("{all}/{name}"), &json!({"spec": {"verify": verify}})).await.unwrap();
    };
    let shows =
        async |outcome: &str| env.wait_for_application("a", outcome, |it| condition(it, "Verified") == outcome).await;
    let _scanner = scanner(&env).await;
    let spec = json!({"registry": registry.spec(), "verify": {"publicKeys": [ours]}});
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": spec});
    env.request("POST", &all, &repository).await.unwrap();
    scanned(1, "True/Succeeded").await;
    scanned(2, "True/Succeeded").await;
    for (major, outcome) in [(3, "False/SignatureInvalid"), (4, "False/SignatureMissing")] {
        assert_eq!(scanned(major, outcome).await["status"]["packageMetadata"], Value::Null, "it was not unpacked");
    }

    std::fs::create_dir(env.path("data")).unwrap();
    let operator = env.operator(&[&format!("--data-dir={}", env.path("data").display())]).await;
    let spec = json!({"packageRepositoryName": name, "packageName": name, "packageVersion": "v1.0.0"});
    env.cluster.put_application(&env.id("a"), &serde_json::from_value(spec).unwrap()).await.unwrap();
    env.ready("a").await;
    for (version, outcome) in [("v4.0.0", "False/SignatureMissing"), ("v3.0.0", "False/SignatureInvalid")] {
        env.change("a", json!({"packageVersion": version})).await;
        shows(outcome).await;
        assert_eq!(env.config_map("a-config").await["data"]["word"], "1");
    }
    env.change("a", json!({"packageVersion": "v2.0.0"})).await;
    env.shows("a", "word", json!("2")).await;
    assert_eq!(condition(&env.ready("a").await, "Verified"), "True/Succeeded");

    // Removing a key revokes what is cached and running, and deletes nothing.
    verify(json!({"publicKeys": [theirs]})).await;
    shows("False/SignatureInvalid").await;
    scanned(2, "False/SignatureInvalid").await;
    assert_eq!(env.config_map("a-config").await["data"]["word"], "2");
    verify(Value::Null).await;
    shows("").await;
    scanned(2, "").await;
    verify(json!({"publicKeys": [theirs, ours]})).await;
    shows("True/Succeeded").await;

    registry.process.kill().await.unwrap();
    let restarted = Catalogue::new(env.cluster.clone(), Vec::new(), Some(env.path("data/bundles")));
    assert_eq!(restarted.bundles(Some(name), name).fetch("2.0.0").await, Ok(shop(name, "2.0.0", "2")));
    env.delete("a").await;
    operator.stop().await;
    env.request("DELETE", &format!("{all}/{name}"), &json!({})).await.unwrap();
    wait_for_catalog_object(&env, Kind::Repository, name, Value::is_null).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry and cosign"]
async fn a_rollback_to_a_version_that_only_a_removed_key_signed_is_refused() {
    let Some(registry) = Registry::start().await else { return };
    let (Some(old), Some(new)) = (registry.generate_key("old").await, registry.generate_key("new").await) else {
        return;
    };
    let env = OperatorEnv::new().await;
    let (name, all) = (&format!("k-{}", env.api.namespace()), format!("/apis/{API}/packagerepositories"));
    let (id, path) = (env.id("a"), format!("{all}/{name}"));
    for (version, key) in [("1.0.0", "old"), ("2.0.0", "new")] {
        registry.push(&plain(name, version, ""), "").await;
        registry.sign(key, FORMATS[1], &format!("ROOT/{name}:v{version}")).await;
    }
    let _scanner = scanner(&env).await;
    let spec = json!({"registry": registry.spec(), "verify": {"publicKeys": [old, new]}});
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": spec});
    env.request("POST", &all, &repository).await.unwrap();
    let operator = env.operator(&[]).await;
    let spec = json!({"packageRepositoryName": name, "packageName": name, "packageVersion": "v1.0.0"});
    env.cluster.put_application(&id, &serde_json::from_value(spec).unwrap()).await.unwrap();
    runs(&env, "1.0.0").await;
    let revision = async || env.cluster.latest_release(&id).await.unwrap().unwrap().revision;
    let first = revision().await.to_string();
    env.change("a", json!({"packageVersion": "v2.0.0"})).await;
    runs(&env, "2.0.0").await;
    let before = (revision().await, env.config_map("a-config").await);
    let assert_refused = async || {
        env.wait_for_application("a", "refusing", |it| it["status"]["blockedBy"]["rollback"] == "SignatureInvalid")
            .await;
        env.cluster.annotate_application(&id, ROLLBACK_TO, None).await.unwrap();
        env.wait_for_application("a", "without a request", |it| it["status"]["blockedBy"]["rollback"].is_null()).await;
        env.ready("a").await;
        assert_eq!((revision().await, env.config_map("a-config").await), before);
    };

    env.request("PATCH", &path, &json!({"spec": {"verify": {"publicKeys": [new]}}})).await.unwrap();
    let revoked = format!("{name}-{name}-v1.0.0");
    wait_for_catalog_object(&env, Kind::Version, &revoked, |it| condition(it, "Verified") == "False/SignatureInvalid")
        .await;
    env.cluster.annotate_application(&id, ROLLBACK_TO, Some(&first)).await.unwrap();
    assert_refused().await;

    // A new process finds the request before it has loaded a package.
    operator.stop().await;
    env.cluster.annotate_application(&id, ROLLBACK_TO, Some(&first)).await.unwrap();
    let operator = env.operator(&[]).await;
    assert_refused().await;

    env.delete("a").await;
    operator.stop().await;
    env.request("DELETE", &path, &json!({})).await.unwrap();
    wait_for_catalog_object(&env, Kind::Repository, name, Value::is_null).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry, cosign and oras"]
async fn a_component_in_the_wasm_layout_is_attached_by_its_digest_once_it_is_signed() {
    let Some(registry) = Registry::start().await else { return };
    let Some(key) = registry.generate_key("ours").await else { return };
    std::fs::write(registry.path("hook.wasm"), crate::support::component("tests/guests/labeller.wasm")).unwrap();
    std::fs::write(registry.path("wasm.json"), r#"{"architecture": "wasm", "os": "wasip2"}"#).unwrap();
    let parts = "--config wasm.json:application/vnd.wasm.config.v0+json hook.wasm:application/wasm";
    let push = format!("push ROOT/labeller:v1.0.0 {parts} --export-manifest manifest.json");
    let Some(()) = registry.oras(&push).await else { return };
    let digest = barbless_catalog::image::digest(&std::fs::read(registry.path("manifest.json")).unwrap());

    let env = OperatorEnv::new().await;
    let (name, all) = (&format!("w-{}", env.api.namespace()), format!("/apis/{API}/packagerepositories"));
    let spec = json!({"registry": registry.spec(), "verify": {"publicKeys": [key]}});
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": spec});
    env.request("POST", &all, &repository).await.unwrap();
    let permissions = json!([{"apiGroups": [""], "kinds": ["ConfigMap"], "verbs": ["watch", "patch"]}]);
    let grant =
        json!({"packages": ["*"], "asRequested": true, "attachments": "Allowed", "attachmentPermissions": permissions});
    env.configure(&json!({}), &json!([grant]));
    env.publish(&plain("shop", "1.0.0", ""));
    let map = json!({"metadata": {"name": "theirs", "labels": {"reads": "snapshot"}}});
    env.send("POST", "api/v1", "configmaps", &map).await.unwrap();
    let operator = env.operator(&[]).await;
    env.install("a", "shop", json!({})).await;
    env.ready("a").await;
    let attach = async |digest: Option<&str>| {
        let mut entry = json!({"packageRepositoryName": name, "packageName": "labeller", "packageVersion": "1.0.0"});
        entry["permissions"] = permissions.clone();
        entry.as_object_mut().unwrap().extend(digest.map(|it| ("digest".to_owned(), it.into())));
        env.change("a", json!({"extensions": [entry]})).await;
    };
    let says =
        async |text: &str| env.wait_for_application("a", text, |it| it["status"].to_string().contains(text)).await;

    attach(Some(&digest)).await;
    says("SignatureMissing").await;
    assert!(env.config_map("theirs").await["metadata"]["labels"]["owner"].is_null());
    registry.sign("ours", FORMATS[1], &format!("ROOT/labeller@{digest}")).await;
    attach(None).await;
    says("it is a WebAssembly component").await;
    attach(Some(&digest)).await;
    eventually("the label", async || {
        let owner = env.config_map("theirs").await["metadata"]["labels"]["owner"].take();
        owner.is_string().then_some(()).ok_or_else(String::new)
    })
    .await;
    env.ready("a").await;
    // The version alone does not find what its digest has fetched.
    attach(None).await;
    says("it is a WebAssembly component").await;

    env.delete("a").await;
    operator.stop().await;
    env.request("DELETE", &format!("{all}/{name}"), &json!({})).await.unwrap();
}
