//! Many releases of one chart, in Barbless and in helm-controller.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use barbless_package::identity::ApplicationId;
use futures::StreamExt as _;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use tokio::process::Child;

use crate::plane::{Plane, percentile, print_table};
use crate::process::{cpu_seconds, megabytes, write};
use crate::requests::{print_requests, requests};

const PER_NAMESPACE: usize = 5;
const CHANGES: usize = 30;
const FIGURES: [&str; 5] = [
    "All ready, s",
    "Controller CPU time, s",
    "API server and etcd CPU time, s",
    "Peak memory, MB",
    "A change of values, p50, ms",
];
const SOURCES: &str = "source.toolkit.fluxcd.io";

#[derive(clap::Args)]
pub(crate) struct Arguments {
    /// The archive of a chart that takes `replicaCount` and `podAnnotations`, such as podinfo.
    chart: PathBuf,
    /// How many releases.
    #[arg(long, default_value_t = 200)]
    count: usize,
    /// The program to compare with.
    #[arg(long, requires = "helm_release_crd")]
    helm_controller: Option<PathBuf>,
    /// The file with its CRD.
    #[arg(long)]
    helm_release_crd: Option<PathBuf>,
}

/// The objects that stand for releases.
struct Releases {
    api_version: &'static str,
    kind: &'static str,
    /// The field of `spec` with the values.
    values: &'static str,
    count: usize,
}

impl Releases {
    fn path(&self, number: usize) -> String {
        format!("/apis/{}/namespaces/{}/{}s", self.api_version, id(number).namespace(), self.kind.to_lowercase())
    }

    async fn create(&self, plane: &Plane, mut spec: Value) {
        spec[self.values] = json!({"replicaCount": 0});
        for number in 0..self.count {
            let (id, Self { api_version, kind, .. }) = (id(number), self);
            plane.cluster.ensure_namespace(id.namespace()).await.unwrap();
            let object =
                json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": id.name()}, "spec": spec});
            plane.create(&self.path(number), &object).await;
        }
    }

    async fn measure(&self, plane: &Plane, start: impl FnOnce() -> Child) -> [f64; 5] {
        let requests_before = requests(&plane.cluster).await;
        let (begun, before, controller) = (Instant::now(), plane.cpu_seconds(), start());
        let process = controller.id().unwrap().to_string();
        plane.until_ready(self.api_version, self.kind, self.count).await;
        let (ready, cpu, servers) =
            (begun.elapsed().as_secs_f64(), cpu_seconds(&process), plane.cpu_seconds() - before);
        let peak = megabytes(&process, "VmHWM:");
        tokio::time::sleep(Duration::from_secs(5)).await;
        println!("{}:", self.kind);
        print_requests(&requests_before, &requests(&plane.cluster).await, self.count);

        let (mut deployments, mut times) = (plane.watch("apps/v1", "Deployment"), Vec::new());
        deployments.by_ref().take(self.count).count().await;
        for change in 0..CHANGES {
            let (number, word, begun) = (change * 37 % self.count, format!("word-{change}"), Instant::now());
            let patch = json!({"spec": {self.values: {"podAnnotations": {"word": word}}}});
            plane.patch(&format!("{}/{}", self.path(number), id(number).name()), &patch).await;
            while deployments.next().await.unwrap()["spec"]["template"]["metadata"]["annotations"]["word"] != word {}
            times.push(begun.elapsed());
            tokio::time::sleep(Duration::from_millis(300)).await;
        }
        [ready, cpu, servers, peak, percentile(&times, 50)]
    }
}

fn id(number: usize) -> ApplicationId {
    ApplicationId::new(&format!("team-{}", number / PER_NAMESPACE), &format!("app-{}", number % PER_NAMESPACE)).unwrap()
}

pub(crate) async fn compare(arguments: &Arguments) {
    let (archive, count) = (std::fs::read(&arguments.chart).unwrap(), arguments.count.max(1));
    let mut entries = tar::Archive::new(flate2::read::GzDecoder::new(&archive[..]));
    let about = entries.entries().unwrap().map(Result::unwrap).find(|it| it.path().unwrap().ends_with("Chart.yaml"));
    let about: Value = serde_saphyr::from_str(&std::io::read_to_string(about.unwrap()).unwrap()).unwrap();
    let ours = Box::pin(of_barbless(&archive, &about, count)).await;
    let peer = match arguments.helm_controller.as_ref().zip(arguments.helm_release_crd.as_ref()) {
        Some((program, crd)) => Some(Box::pin(of_helm_controller((program, crd), archive, &about, count)).await),
        None => None,
    };
    print_table(&format!("{count} releases"), &FIGURES, &ours, peer.as_ref().map(|it| &it[..]));
}

async fn of_barbless(archive: &[u8], about: &Value, count: usize) -> [f64; 5] {
    let plane = Plane::start().await;
    plane.cluster.establish_crds().await.unwrap();
    let [name, version] = ["name", "version"].map(|key| about[key].as_str().unwrap());
    write(&plane.path(&format!("packages/{name}-{version}.tgz")), archive);
    let releases = Releases { api_version: "deckhouse.io/v1alpha1", kind: "Application", values: "settings", count };
    releases.create(&plane, json!({"packageName": name, "packageVersion": version})).await;
    releases.measure(&plane, || plane.start_barbless()).await
}

/// It gets the chart from a file server, so that the cost of source-controller is left out.
async fn of_helm_controller((program, crd): (&Path, &Path), archive: Vec<u8>, about: &Value, count: usize) -> [f64; 5] {
    let plane = Plane::start().await;
    let own: Value = serde_saphyr::from_str(&std::fs::read_to_string(crd).unwrap()).unwrap();
    let sources =
        [("HelmChart", "helmcharts"), ("OCIRepository", "ocirepositories"), ("ExternalArtifact", "externalartifacts")];
    for definition in sources.map(source_definition).iter().chain([&own]) {
        plane.create("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition).await;
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    let digest = format!("sha256:{}", hex::encode(Sha256::digest(&archive)));
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}/chart.tgz", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(async move || archive)).into_future());

    let releases = Releases { api_version: "helm.toolkit.fluxcd.io/v2", kind: "HelmRelease", values: "values", count };
    releases.create(&plane, json!({"interval": "1h", "chartRef": {"kind": "HelmChart", "name": "chart"}})).await;
    let now = jiff::Timestamp::now().to_string();
    let status = json!({"status": {
        "observedGeneration": 1,
        "artifact": {"url": url, "path": "chart.tgz", "revision": about["version"], "digest": digest, "lastUpdateTime": now},
        "conditions": [{"type": "Ready", "status": "True", "reason": "Succeeded", "message": "", "lastTransitionTime": now, "observedGeneration": 1}],
    }});
    for number in (0..count).step_by(PER_NAMESPACE) {
        let path = format!("/apis/{SOURCES}/v1/namespaces/{}/helmcharts", id(number).namespace());
        let chart = json!({"apiVersion": format!("{SOURCES}/v1"), "kind": "HelmChart", "metadata": {"name": "chart"}, "spec": {}});
        plane.create(&path, &chart).await;
        plane.patch(&format!("{path}/chart/status"), &status).await;
    }
    let flags = "--concurrent=16 --metrics-addr=0 --health-addr=127.0.0.1:0";
    releases.measure(&plane, || plane.start_peer(program, flags)).await
}

/// A CRD without a schema, in place of that of source-controller.
fn source_definition((kind, plural): (&str, &str)) -> Value {
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let version =
        json!({"name": "v1", "served": true, "storage": true, "schema": schema, "subresources": {"status": {}}});
    json!({
        "metadata": {"name": format!("{plural}.{SOURCES}")},
        "spec": {"group": SOURCES, "scope": "Namespaced", "names": {"kind": kind, "plural": plural}, "versions": [version]},
    })
}
