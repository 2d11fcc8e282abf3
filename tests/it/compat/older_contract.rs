//! The Application `demo` of the releases whose components have the contract 0.1, which the host does not run.

use super::changes::for_each_release;
use super::stored::identities;
use super::*;

const REBUILT_VERSION: &str = "1.0.1";

for_each_release!(
    [of_0_1_0: V0_1_0, of_0_1_1: V0_1_1, of_0_1_2: V0_1_2],
    the_operator_keeps_the_release_until_it_is_upgraded_to_the_rebuilt_package,
    the_operator_uninstalls_it_once_the_delete_hooks_are_skipped,
    without_an_operator_it_is_upgraded_to_the_rebuilt_package,
    without_an_operator_it_is_uninstalled_once_the_delete_hooks_are_skipped,
);

/// Asserts that a command fails with the advice to rebuild the package, and returns its standard error.
#[track_caller]
pub(super) fn assert_advises_rebuild(arguments: &[&str]) -> String {
    assert_fails(arguments, &["ComponentOlderContract", "rebuild the package"])
}

#[track_caller]
fn assert_fails(arguments: &[&str], parts: &[&str]) -> String {
    let output = barbless(arguments);
    let printed = text(&output.stderr);
    assert!(!output.status.success() && parts.iter().all(|it| printed.contains(it)), "{arguments:?}: {printed}");
    printed
}

impl RecordedCluster {
    /// Unpacks the package as the release has built it, and returns its folder.
    fn recorded_package(&self, folder: &str) -> String {
        let blob = |digest: &Value| format!("packages/blobs/{}", digest.as_str().unwrap().replace(':', "/"));
        let index = self.state.json("packages/index.json");
        let is_package = |it: &&Value| it["annotations"]["org.opencontainers.image.ref.name"] == "compat:v1.0.0";
        let entry = index["manifests"].as_array().unwrap().iter().find(is_package).unwrap();
        let manifest = self.state.json(&blob(&entry["digest"]));
        let layer = std::fs::File::open(self.state.path(&blob(&manifest["layers"][0]["digest"]))).unwrap();
        let folder = self.state.path(folder);
        tar::Archive::new(flate2::read::GzDecoder::new(layer)).unpack(&folder).unwrap();
        folder
    }

    /// Makes a version of the package whose hooks are built with the current SDKs, and returns its folder.
    fn rebuilt_package(&self, version: &str) -> String {
        let folder = self.recorded_package("rebuilt");
        let path = |name: &str| Path::new(&folder).join(name);
        let read = |name: &str| std::fs::read_to_string(path(name)).unwrap();
        let write = |name: &str, content: &[u8]| std::fs::write(path(name), content).unwrap();
        let manifest = read("package.yaml").replace("version: 1.0.0", &format!("version: {version}"));
        write("package.yaml", manifest.as_bytes());
        match self.release.version {
            "0.1.0" => write("hooks/compat-hooks.wasm", &component("tests/guests/rebuilt-0-1-0.wasm")),
            "0.1.1" => {
                write("hooks/compat-hooks.wasm", &component("tests/guests/rebuilt-0-1-1.wasm"));
                write("hooks/compat-program.wasm", &component("tests/guests/program.wasm"));
                write("values.yaml", values_for_program().to_string().as_bytes());
                let schema = read("openapi/values.yaml") + "  program: {type: object, additionalProperties: true}\n";
                write("openapi/values.yaml", schema.as_bytes());
            }
            _ => {
                std::fs::remove_file(path("hooks/barbless-scripts.wasm")).unwrap();
                write("hooks/hooks.ts", &std::fs::read(self.release.fixture("package/hooks/hooks.ts")).unwrap());
            }
        }
        folder
    }

    /// Adds the rebuilt package to the OCI layout, or replaces the recorded one if it has this version.
    pub(super) fn publish_rebuilt_package(&self, version: &str) {
        stdout(&["package", "build", &self.rebuilt_package(version), "-o", &self.state.path("packages")]);
    }

    /// Leaves the release to the command line.
    async fn drop_application(&self) {
        let request = axum::http::Request::patch("/apis/deckhouse.io/v1alpha1/namespaces/default/applications/demo")
            .header("content-type", "application/merge-patch+json")
            .body(json!({"metadata": {"finalizers": null}}).to_string().into_bytes());
        let client = barbless_engine::setup::client_by(self.server.router(), "default");
        client.request_text(request.unwrap()).await.unwrap();
        self.api.delete_application(&application()).await.unwrap();
    }

    /// The names and UIDs of the objects, and the passwords and keys.
    async fn objects_and_credentials(&self) -> Value {
        json!([identities(self).await, self.credentials().await])
    }

    async fn revision_count(&self) -> usize {
        self.api.release_history(&application()).await.unwrap().len()
    }

    async fn assert_uninstalled(&self) {
        assert_eq!(self.find("v1", "Secret", "default", "default.demo-credentials").await, None);
        assert_eq!(self.find("v1", "ConfigMap", "default", "default.demo-config").await, None);
        assert_eq!(self.revision_count().await, 0);
    }

    /// Only 0.1.1 has a program. With the name prefix, it would have created another object.
    async fn assert_program_kept_its_names(&self) {
        let annotations = self.get("v1", "ConfigMap", "input").await["metadata"]["annotations"].take();
        assert_eq!(annotations["example.com/program"] == "ran", self.release.version == "0.1.1");
    }
}

/// The source of 0.1.1's program names its contract, so `tests/guests/program` replaces it. With these values, that sets the same
/// value, and applies an object as the PatchCollector of a Go hook does.
fn values_for_program() -> Value {
    let values = json!([{"op": "add", "path": "/internal/program", "value": "1 input"}]);
    let metadata = json!({"name": "input", "annotations": {"example.com/program": "ran"}});
    let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata});
    let operations = json!({"operation": "Apply", "prefixName": true, "object": object});
    json!({"program": {"install": {"values": values.to_string(), "operations": operations.to_string()}}})
}

fn is_refused(application: &Value) -> bool {
    condition(application, "Stalled").starts_with("True/")
        && application["status"]["conditions"].to_string().contains("ComponentOlderContract")
}

async fn the_operator_keeps_the_release_until_it_is_upgraded_to_the_rebuilt_package(release: Release) {
    let cluster = RecordedCluster::start_without_rebuild(release).await;
    cluster.publish_rebuilt_package(REBUILT_VERSION);
    let (recorded, revisions) = (cluster.objects_and_credentials().await, cluster.revision_count().await);
    let operator = cluster.operator(&[]).await;
    cluster.wait_for_application("the refusal", is_refused).await;
    assert_eq!(cluster.objects_and_credentials().await, recorded);
    assert_eq!(cluster.revision_count().await, revisions);

    let upgrade = json!({"packageVersion": REBUILT_VERSION});
    cluster.api.patch_application(&application(), &upgrade).await.unwrap();
    cluster.set_word("third").await;
    assert_eq!(cluster.get("v1", "ConfigMap", "default.demo-config").await["data"]["word"], "third");
    assert_eq!(cluster.objects_and_credentials().await, recorded);
    cluster.assert_program_kept_its_names().await;
    operator.stop().await;
}

async fn the_operator_uninstalls_it_once_the_delete_hooks_are_skipped(release: Release) {
    let cluster = RecordedCluster::start_without_rebuild(release).await;
    let recorded = cluster.objects_and_credentials().await;
    let (_server, kubeconfig) = cluster.serve().await;
    let operator = cluster.operator(&[]).await;
    cluster.wait_for_application("the refusal", is_refused).await;

    let uninstall = ["uninstall", "demo", "-n", "default", "--yes", "--kubeconfig", &kubeconfig];
    let printed = assert_advises_rebuild(&uninstall);
    assert!(printed.contains("the deletion waits for the package's delete hooks"), "{printed}");
    assert_eq!(cluster.objects_and_credentials().await, recorded);

    stdout(&[&uninstall[..], &["--no-hooks"]].concat());
    cluster.assert_uninstalled().await;
    assert_eq!(cluster.find("deckhouse.io/v1alpha1", "Application", "default", "demo").await, None);
    operator.stop().await;
}

async fn without_an_operator_it_is_upgraded_to_the_rebuilt_package(release: Release) {
    let cluster = RecordedCluster::start_without_rebuild(release).await;
    cluster.drop_application().await;
    let (recorded, revisions) = (cluster.objects_and_credentials().await, cluster.revision_count().await);
    let (_server, kubeconfig) = cluster.serve().await;
    let grants = cluster.state.path("grants.yaml");
    std::fs::write(&grants, "{asRequested: true, extraInterfaces: [cluster, http]}").unwrap();
    let flags = ["-n", "default", "--yes", "--no-operator", "--skip-background-hooks", "--reuse-values"];
    let inputs = ["--set", "word=third", "--grants", &grants, "--kubeconfig", &kubeconfig];

    let older = cluster.recorded_package("recorded");
    assert_advises_rebuild(&[&["upgrade", "demo", &older][..], &flags, &inputs].concat());
    assert_eq!(cluster.revision_count().await, revisions);

    let rebuilt = cluster.rebuilt_package(REBUILT_VERSION);
    stdout(&[&["upgrade", "demo", &rebuilt][..], &flags, &inputs].concat());
    assert_eq!(cluster.get("v1", "ConfigMap", "default.demo-config").await["data"]["word"], "third");
    assert_eq!(cluster.objects_and_credentials().await, recorded);
    cluster.assert_program_kept_its_names().await;
}

async fn without_an_operator_it_is_uninstalled_once_the_delete_hooks_are_skipped(release: Release) {
    let cluster = RecordedCluster::start_without_rebuild(release).await;
    cluster.drop_application().await;
    let recorded = cluster.objects_and_credentials().await;
    let (_server, kubeconfig) = cluster.serve().await;
    let uninstall = ["uninstall", "demo", "-n", "default", "--yes", "--no-operator", "--kubeconfig", &kubeconfig];

    assert_fails(&uninstall, &["PackageNeeded", "--no-hooks"]);
    let older = cluster.recorded_package("recorded");
    assert_advises_rebuild(&[&uninstall[..], &["--package", &older]].concat());
    assert_eq!(cluster.objects_and_credentials().await, recorded);

    stdout(&[&uninstall[..], &["--no-hooks"]].concat());
    cluster.assert_uninstalled().await;
}
