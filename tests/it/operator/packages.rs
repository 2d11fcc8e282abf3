//! From `barbless package push` to an installed application, with a real registry.

mod commits;
mod install;
mod logins;
mod modules;
mod registry;
mod restores;
mod signatures;
mod sources;
mod updates;

use std::sync::Arc;

use barbless::cli::{Cli, Command};
use barbless_catalog::Catalogue;
use barbless_cluster::Cluster;
use barbless_operator::admission;
use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_package::catalogue::usage::{Kind, REPOSITORY_FINALIZER, VERSION_FINALIZER};
use barbless_package::catalogue::{DRAFT_LABEL, EXISTS_LABEL, SCAN_ANNOTATION, VersionId};
use barbless_package::package::PackageSource;
use base64::prelude::*;
use clap::Parser as _;
use registry::Registry;
use serde_json::{Value, json};
use tokio_util::task::AbortOnDropHandle;

use crate::support::{OperatorEnv, condition, eventually, plain};

const API: &str = "deckhouse.io/v1alpha1";

#[tokio::test]
#[ignore = "programs: needs docker-registry"]
async fn a_bundle_keeps_its_digest_from_folder_to_layout_to_registry_and_back() {
    let Some(registry) = Registry::start().await else { return };
    let run = async |line: &str| registry.command(&format!("{line} --ca-file ca.pem")).await;
    let source = plain("shop", "1.0.0", "");
    registry.write(&source);
    let built = registry.command("build source -o layout").await.unwrap();
    assert!(run("push layout ROOT --channel stable").await.unwrap().ends_with(&built));
    assert!(run("push source ROOT").await.unwrap().ends_with(&built), "the same files are the same image");
    assert_eq!(run("pull ROOT/shop:stable -o copy").await.unwrap(), built);
    assert_eq!(run(&format!("pull ROOT/{built} -o files --unpack")).await.unwrap(), built);
    assert_eq!(barbless_engine::bundle::read(&registry.path("files")).unwrap(), source);

    registry.write(&source.with("values.yaml", "a: 1"));
    for (outcome, expected) in [
        (run("push source ROOT").await, "VersionExists"),
        (run("pull ROOT/shop:v2.0.0 -o copy").await, "VersionNotFound"),
        (run("pull ROOT/shop:v1.0.0 -o files --unpack").await, "not empty"),
        (run("pull ROOT/shop:v1.0.0 -o copy -u test --password-stdin").await, "RegistryUnauthorized"),
        (registry.command("pull ROOT/shop:v1.0.0 -o copy").await, "certificate"),
        (registry.command("build source -o source/out").await, "inside the package"),
    ] {
        assert!(outcome.as_ref().is_err_and(|it| it.contains(expected)), "{expected}: {outcome:?}");
    }
}

/// A package that shows its image and its pull secret.
fn shop(name: &str, version: &str, word: &str) -> PackageSource {
    let config = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "a-config"}, "data": {
        "word": word, "image": "{{ .Application.Package.Images.web }}", "pull": "{{ .Application.Package.Registry.dockercfg }}",
    }});
    plain(name, version, "")
        .with("templates/config.yaml", &config.to_string())
        .with("images_digests.json", &format!(r#"{{"web": "sha256:{:064}"}}"#, 0))
}

async fn request(client: &kube::Client, method: &str, path: &str, body: Value) -> Value {
    let kind = if method == "PATCH" { "application/merge-patch+json" } else { "application/json" };
    let request = axum::http::Request::builder().method(method).uri(path).header("content-type", kind);
    client.request(request.body(body.to_string().into_bytes()).unwrap()).await.unwrap()
}

/// Waits for an object of the catalogue; one that is not there is null.
async fn wait_for_catalog_object(env: &OperatorEnv, kind: Kind, name: &str, holds: impl Fn(&Value) -> bool) -> Value {
    eventually(&format!("{kind:?} {name}"), async || {
        let object = env.cluster.catalogue_object(kind, name).await.unwrap().unwrap_or_default();
        if holds(&object) { Ok(object) } else { Err(object.to_string()) }
    })
    .await
}

/// The catalogue as the leader of a whole cluster keeps it. The operators of an `OperatorEnv` have one namespace.
async fn scanner(env: &OperatorEnv) -> AbortOnDropHandle<()> {
    env.api.alone().await;
    let cluster =
        Cluster::new(barbless_engine::setup::client_by(env.api.seen_by_the_program(env.api.router()), "default"));
    let catalogue = Catalogue::new(cluster.clone(), vec![env.path("packages")], None);
    catalogue.read_secrets_in(env.api.namespace());
    AbortOnDropHandle::new(tokio::spawn(async move { catalogue.run(cluster, None).await }))
}

/// The answers of a replica for the whole cluster that has just started and does not lead.
async fn reviews<const N: usize>(env: &OperatorEnv, specs: [Value; N]) -> [Value; N] {
    let Command::Operator(args) = Cli::parse_from(["barbless", "operator"]).command else {
        panic!("it is an operator")
    };
    let config = Config::new(&args, env.api.namespace()).unwrap();
    let replica = Box::pin(Operator::start(env.api.client(), crate::support::sandbox(), config)).await.unwrap();
    let webhook = barbless_engine::setup::client_by(admission::router(Arc::clone(replica.shared())), "default");
    let mut answers = specs;
    for spec in &mut answers {
        let object = json!({"metadata": {"namespace": env.api.namespace(), "name": "b"}, "spec": spec});
        let review = json!({"request": {"uid": "1", "operation": "CREATE", "object": object}});
        *spec = request(&webhook, "POST", &format!("{}?timeout=30s", admission::PATH), review).await["response"].take();
    }
    answers
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
async fn a_repository_is_scanned_used_rotated_lost_and_removed() {
    let Some(mut registry) = Registry::start().await else { return };
    let env = OperatorEnv::new().await;
    let (client, namespace) = (env.api.client(), env.api.namespace());
    // Of the repository and of its package.
    let name = &format!("r-{namespace}");
    let (all, version) = (format!("/apis/{API}/packagerepositories"), |tag: &str| format!("{name}-{name}-{tag}"));
    let edit = async |patch| request(&client, "PATCH", &format!("{all}/{name}"), patch).await;
    let scanned = async |outcome: &str| {
        wait_for_catalog_object(&env, Kind::Repository, name, |it| {
            condition(it, "LastOperationScanFinished") == outcome
        })
        .await
    };
    let spec = |version: &str, settings: Value| json!({"packageRepositoryName": name, "packageName": name, "packageVersion": version, "settings": settings});
    let pull_secret = |auths: Value| json!(BASE64_STANDARD.encode(json!({"auths": auths}).to_string()));

    registry.push(&shop(name, "1.0.0", "first"), "--channel stable").await;
    let _scanner = scanner(&env).await;
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": {"registry": registry.spec()}});
    request(&client, "POST", &all, repository).await;
    assert_eq!(scanned("True/Succeeded").await["status"]["packagesCount"], 1);
    let published = wait_for_catalog_object(&env, Kind::Version, &version("v1.0.0"), |it| {
        it["metadata"]["labels"][DRAFT_LABEL] == "false"
    })
    .await;
    assert_eq!(published["status"]["packageSchemas"]["settingsSchema"]["properties"]["word"]["default"], "hello");

    // What was scanned is installed, wherever the tag has moved; and the package sees no password.
    registry.push(&shop(name, "1.0.0", "moved"), "--force").await;
    edit(json!({"metadata": {"annotations": {SCAN_ANNOTATION: "1"}}})).await;
    scanned("False/TagMoved").await;
    std::fs::create_dir(env.path("data")).unwrap();
    let operator = env.operator(&[&format!("--data-dir={}", env.path("data").display())]).await;
    env.cluster
        .put_application(&env.id("a"), &serde_json::from_value(spec("v1.0.0", json!({}))).unwrap())
        .await
        .unwrap();
    env.ready("a").await;
    let image = format!("{}/packages/{name}@sha256:{:064}", registry.host, 0);
    assert_eq!(
        env.config_map("a-config").await["data"],
        json!({"word": "first", "image": image, "pull": pull_secret(json!({}))})
    );
    let used = wait_for_catalog_object(&env, Kind::Version, &version("v1.0.0"), |it| {
        it["status"]["usedByCount"] == 1 && it["metadata"]["finalizers"][0] == VERSION_FINALIZER
    })
    .await;
    assert_eq!(used["status"]["usedBy"], json!([{"namespace": namespace, "name": "a"}]));
    let aggregate = json!({
        "availableRepositories": [name], "releaseChannels": {name: {"stable": "v1.0.0"}},
        "instances": {namespace: [{"name": "a"}]}, "instancesOverall": 1,
    });
    wait_for_catalog_object(&env, Kind::Package, name, |it| it["status"] == aggregate).await;

    // The password changes: an upgrade waits for the new one, and sharing it renders the application again.
    registry.require_password(1);
    registry.push(&shop(name, "2.0.0", "second"), "").await;
    env.change("a", json!({"packageVersion": "v2.0.0"})).await;
    env.wait_for_application("a", "locked out", |it| it["status"].to_string().contains("401 Unauthorized")).await;
    edit(json!({"spec": {"registry": {"password": "second-secret"}}})).await;
    env.shows("a", "word", json!("second")).await;
    env.ready("a").await;
    edit(json!({"spec": {"registry": {"shareCredentialsWith": [namespace]}}})).await;
    env.shows(
        "a",
        "pull",
        pull_secret(json!({&registry.host: {"auth": BASE64_STANDARD.encode("test:second-secret")}})),
    )
    .await;
    wait_for_catalog_object(&env, Kind::Version, &version("v2.0.0"), |it| {
        it["metadata"]["labels"][DRAFT_LABEL] == "false"
    })
    .await;

    // A version that nobody uses goes with its tag.
    std::fs::remove_dir_all(
        registry.path(&format!("storage/docker/registry/v2/repositories/packages/{name}/_manifests/tags/v1.0.0")),
    )
    .unwrap();
    edit(json!({"metadata": {"annotations": {SCAN_ANNOTATION: "2"}}})).await;
    wait_for_catalog_object(&env, Kind::Version, &version("v1.0.0"), Value::is_null).await;

    // The registry is down: nothing is withdrawn, a new process has the bundle on disk, admission has the published schema.
    registry.process.kill().await.unwrap();
    edit(json!({"metadata": {"annotations": {SCAN_ANNOTATION: "3"}}})).await;
    wait_for_catalog_object(&env, Kind::Repository, name, |it| {
        it["status"]["phase"] == "Error" && it["status"]["packagesCount"] == 1
    })
    .await;
    let restarted = |cache| Catalogue::new(env.cluster.clone(), Vec::new(), cache).bundles(Some(name), name);
    assert_eq!(restarted(Some(env.path("data/bundles"))).fetch("2.0.0").await, Ok(shop(name, "2.0.0", "second")));
    assert_eq!(restarted(None).fetch("2.0.0").await.unwrap_err().reason, "RegistryUnavailable");
    let [good, bad, absent] =
        reviews(&env, [spec("v2.0.0", json!({})), spec("v2.0.0", json!({"word": 1})), spec("v3.0.0", json!({}))]).await;
    assert!(good["allowed"] == true && good["warnings"].to_string().contains("left to the installation"), "{good}");
    assert!(bad["status"].to_string().contains("spec.settings.word: BadType"), "{bad}");
    assert!(absent["status"].to_string().contains("no ApplicationPackageVersion"), "{absent}");

    // The repository stays for its last application, and takes its versions and packages along.
    wait_for_catalog_object(&env, Kind::Repository, name, |it| it["metadata"]["finalizers"][0] == REPOSITORY_FINALIZER)
        .await;
    request(&client, "DELETE", &format!("{all}/{name}"), json!({})).await;
    env.delete("a").await;
    for (kind, name) in [(Kind::Repository, name), (Kind::Version, &version("v2.0.0")), (Kind::Package, name)] {
        wait_for_catalog_object(&env, kind, name, Value::is_null).await;
    }
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
async fn a_deletion_waits_for_its_registry_until_the_delete_hooks_are_skipped() {
    let Some(mut registry) = Registry::start().await else { return };
    let env = OperatorEnv::new().await;
    let (name, all) = (&format!("r-{}", env.api.namespace()), format!("/apis/{API}/packagerepositories"));
    let hook = "{apiVersion: v1, kind: ConfigMap, metadata: {name: backup, annotations: {helm.sh/hook: pre-delete}}}";
    registry.push(&shop(name, "1.0.0", "first").with("templates/hook.yaml", hook), "").await;
    let _scanner = scanner(&env).await;
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": {"registry": registry.spec()}});
    env.request("POST", &all, &repository).await.unwrap();
    let operator = env.operator(&[]).await;
    let spec = json!({"packageRepositoryName": name, "packageName": name, "packageVersion": "v1.0.0"});
    env.cluster.put_application(&env.id("a"), &serde_json::from_value(spec).unwrap()).await.unwrap();
    env.ready("a").await;
    operator.stop().await;

    registry.process.kill().await.unwrap();
    let operator = env.operator(&[]).await;
    env.wait_for_application("a", "without its package", |it| it["status"].to_string().contains("RegistryUnavailable"))
        .await;
    env.cluster.delete_application(&env.id("a")).await.unwrap();
    env.wait_for_application("a", "waiting", |it| {
        it["status"]["summary"]["tip"].to_string().contains("waits for the package")
    })
    .await;
    assert_eq!(env.config_map("a-config").await["data"]["word"], "first");
    let skip = barbless_package::request::SKIP_DELETE_HOOKS;
    env.cluster.annotate_application(&env.id("a"), skip, Some("true")).await.unwrap();
    env.wait_for_application("a", "gone", Value::is_null).await;
    assert_eq!(env.config_map("a-config").await, Value::Null);
    assert_eq!(env.list("Secret", "owner=helm").await, [] as [Value; 0]);
    operator.stop().await;
    env.request("DELETE", &format!("{all}/{name}"), &json!({})).await.unwrap();
    wait_for_catalog_object(&env, Kind::Repository, name, Value::is_null).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn folders_are_published_and_a_broken_package_stays_a_draft() {
    let env = OperatorEnv::new().await;
    let name = &format!("f-{}", env.api.namespace());
    let version = |tag: &str| format!("local-{name}-{tag}");
    env.publish(&plain(name, "1.0.0", "category: Shops"));
    env.publish(&plain(name, "2.0.0", "catgory: Shops"));
    env.install("a", name, json!({})).await;
    let scanner = scanner(&env).await;
    wait_for_catalog_object(&env, Kind::Version, &version("v1.0.0"), |it| {
        it["status"]["packageMetadata"]["category"] == "Shops"
    })
    .await;
    let broken = wait_for_catalog_object(&env, Kind::Version, &version("v2.0.0"), |it| {
        condition(it, "MetadataLoaded") == "False/UnknownKey"
    })
    .await;
    assert_eq!(broken["metadata"]["labels"][DRAFT_LABEL], "true");
    std::fs::rename(env.path("packages").join(name), env.path("removed")).unwrap();
    wait_for_catalog_object(&env, Kind::Version, &version("v2.0.0"), Value::is_null).await;
    wait_for_catalog_object(&env, Kind::Version, &version("v1.0.0"), |it| {
        it["metadata"]["labels"][EXISTS_LABEL] == "false"
    })
    .await;
    env.delete("a").await;
    wait_for_catalog_object(&env, Kind::Version, &version("v1.0.0"), Value::is_null).await;
    drop(scanner);

    // Two versions whose usual names are the same get an object each.
    let ids = [(name.clone(), "b-c"), (format!("{name}-b"), "c")]
        .map(|(repository, package)| VersionId::new(Some(&repository), package, "1.0.0").unwrap());
    for (index, id) in ids.iter().enumerate() {
        env.cluster.publish_version(id, Ok(&json!({}))).await.unwrap();
        assert_eq!(
            env.cluster.package_version(id).await.unwrap().unwrap()["metadata"]["name"],
            id.object_names()[index]
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs docker-registry"]
async fn a_replaced_tag_and_a_pruned_repository_have_remedies_that_work() {
    let Some(registry) = Registry::start().await else { return };
    let env = OperatorEnv::new().await;
    let (name, all) = (&format!("r-{}", env.api.namespace()), format!("/apis/{API}/packagerepositories"));
    let (version, path) = (format!("{name}-{name}-v1.0.0"), format!("{all}/{name}"));
    registry.push(&shop(name, "1.0.0", "first"), "").await;
    let _scanner = scanner(&env).await;
    let repository = json!({"apiVersion": API, "kind": "PackageRepository", "metadata": {"name": name}, "spec": {"registry": registry.spec()}});
    env.request("POST", &all, &repository).await.unwrap();
    let operator = env.operator(&[]).await;
    let spec = json!({"packageRepositoryName": name, "packageName": name, "packageVersion": "v1.0.0"});
    env.cluster.put_application(&env.id("a"), &serde_json::from_value(spec).unwrap()).await.unwrap();
    env.ready("a").await;
    let is_held =
        |it: &Value| it["metadata"]["finalizers"][0] == VERSION_FINALIZER && it["status"]["bundle"].is_object();
    let pinned =
        wait_for_catalog_object(&env, Kind::Version, &version, is_held).await["status"]["bundle"]["digest"].clone();
    operator.stop().await;

    registry.push(&shop(name, "1.0.0", "second"), "--force").await;
    let revision = pinned.as_str().unwrap().replace(':', "/");
    let manifests = format!("storage/docker/registry/v2/repositories/packages/{name}/_manifests");
    std::fs::remove_dir_all(registry.path(&format!("{manifests}/revisions/{revision}"))).unwrap();
    let operator = env.operator(&[]).await;
    let remedy = format!("kubectl delete apv {version}");
    env.wait_for_application("a", "without its package", |it| it["status"]["summary"].to_string().contains(&remedy))
        .await;
    env.request("DELETE", &format!("/apis/{API}/applicationpackageversions/{version}"), &json!({})).await.unwrap();
    let is_new = |it: &Value| is_held(it) && it["status"]["bundle"]["digest"] != pinned;
    assert!(
        wait_for_catalog_object(&env, Kind::Version, &version, is_new).await["metadata"]["deletionTimestamp"].is_null()
    );
    env.shows("a", "word", json!("second")).await;

    wait_for_catalog_object(&env, Kind::Repository, name, |it| it["metadata"]["finalizers"][0] == REPOSITORY_FINALIZER)
        .await;
    env.request("DELETE", &path, &json!({})).await.unwrap();
    let waiting =
        wait_for_catalog_object(&env, Kind::Repository, name, |it| it["status"]["phase"] == "Terminating").await;
    assert!(waiting["status"]["message"].to_string().contains(&format!("{}/a", env.api.namespace())), "{waiting}");
    env.request("PATCH", &path, &json!({"metadata": {"finalizers": null}})).await.unwrap();
    env.request("POST", &all, &repository).await.unwrap();
    wait_for_catalog_object(&env, Kind::Repository, name, |it| it["status"]["phase"] == "Active").await;
    wait_for_catalog_object(&env, Kind::Version, &version, is_new).await;
    env.ready("a").await;

    env.delete("a").await;
    operator.stop().await;
    env.request("DELETE", &path, &json!({})).await.unwrap();
    wait_for_catalog_object(&env, Kind::Repository, name, Value::is_null).await;
}
