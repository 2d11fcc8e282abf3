//! A user of the public Rust API that release 0.1.1 added. It must compile and pass without edits.

use std::collections::{BTreeMap, BTreeSet};

use barbless_cluster::Cluster;
use barbless_devcluster::DevCluster;
use barbless_domain::configuration::Configuration;
use barbless_domain::grant::approval::ApprovalRequest;
use barbless_domain::identity::ApplicationId;
use barbless_domain::limits::{GuestLimits, LimitOverrides};
use barbless_domain::package::{Package, PackageSource};
use barbless_domain::reason::{ExitClass, Reason};
use barbless_template::{
    Capabilities, CertificateKeys, Files, GeneratedValues, Input, Limits, NoLookup, Options, Release, ReleaseState,
};
use serde_json::{Map, json};

#[test]
fn renders_a_release_with_its_generated_values() {
    let template = "apiVersion: v1\nkind: Secret\nmetadata:\n  name: web\nstringData:\n  \
        password: {{ randAlphaNum 16 | quote }}\n";
    let files = Files(BTreeMap::from([
        ("Chart.yaml".into(), "{apiVersion: v2, name: web, version: 1.0.0}".into()),
        ("templates/secret.yaml".into(), template.into()),
    ]));
    let input = |seed| Input {
        files: &files,
        values: json!({}),
        whole_numbers_are_int64: false,
        roots: Map::new(),
        release: Release {
            name: "web".into(),
            namespace: "shop".into(),
            revision: 1,
            is_install: true,
            is_upgrade: false,
            service: "Helm".into(),
        },
        capabilities: Capabilities {
            kube_version: "v1.34.0".into(),
            api_versions: BTreeSet::new(),
            helm_version: "v4.2.0".into(),
        },
        now_unix_ms: 0,
        seed: [seed; 32],
        skip_schema_validation: false,
        limits: Limits::default(),
        lookup: &NoLookup,
        deadline: &|| false,
    };
    let mut options = Options::default();
    options.certificate_keys = CertificateKeys::Ecdsa;
    barbless_template::check_values(&input(0)).unwrap();
    assert_eq!(barbless_template::render_with(&input(0), &options).unwrap().manifests.len(), 1);

    let mut state = ReleaseState::default();
    let first = barbless_template::render_release(&input(1), &options, &state).unwrap();
    state.values = serde_json::from_value::<GeneratedValues>(json!(first.values)).unwrap();
    let second = barbless_template::render_release(&input(2), &options, &state).unwrap();
    assert_eq!(second.rendered.helm_output(), first.rendered.helm_output());
    assert!(state.values.rotate("web", Some("password")));
    let third = barbless_template::render_release(&input(3), &options, &state).unwrap();
    assert_ne!(third.rendered.helm_output(), first.rendered.helm_output());
}

#[tokio::test]
async fn approves_the_permissions_of_a_package() {
    let package =
        Package::load(PackageSource::new().with("package.yaml", include_str!("package/package.yaml"))).unwrap();
    let configuration = Configuration::parse("operator.yaml", include_str!("operator.yaml")).unwrap();
    assert!(configuration.uses_approvals() && configuration.trust("local", "compat", "team-a").needs_approval());

    let server = DevCluster::start(barbless_devcluster::Config::default()).await.unwrap();
    let cluster = Cluster::new(barbless::app::client_of(&server));
    cluster.establish_crds().await.unwrap();
    let request = ApprovalRequest {
        application: &ApplicationId::new("team-a", "web").unwrap(),
        repository: "local",
        package: "compat",
        permissions: &package.manifest.permissions,
    };
    assert_eq!(request.check("1.0.0", &[]).unwrap_err().reason, "AwaitingApproval");
    cluster.approve(&request).await.unwrap();
    request.check("1.0.0", &cluster.approvals().await.unwrap()).unwrap();
    assert!(cluster.capabilities().await.unwrap().api_versions().contains("apps/v1"));
    server.stop().await;
}

#[test]
fn overrides_a_limit() {
    let overrides = LimitOverrides::parse("cpuTime", "30s").unwrap();
    assert_eq!(overrides.apply(GuestLimits::default()).cpu_ms, 30_000);
}

#[test]
fn looks_up_a_reason_code() {
    assert_eq!(
        Reason::find("NoPackage").map(|reason| (reason.code, reason.exit)),
        Some(("NoPackage", ExitClass::NotFound))
    );
    assert!(Reason::all().any(|reason| reason.code == "AwaitingApproval"));
}

#[test]
fn reads_yaml_as_helm_does() {
    let text = barbless_yaml::decode(b"\xff\xfe[\0a\0,\0 \0-\0]\0").unwrap();
    let items: Vec<String> = barbless_yaml::from_str(&text, serde_saphyr::Options::default()).unwrap();
    assert_eq!(items, ["a", "-"]);
}
