//! The platform that commands assume for a Deckhouse package when the user describes none. The operator assumes nothing.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use semver::Version;
use serde_json::{Value, json};

use super::images::platform_digests;
use crate::catalogue::repository::camel_case;
use crate::json::merge;
use crate::package::Package;
use crate::package::module::values_key;
use crate::package::requirement::{Constraint, ModuleRequirement, Platform};

/// The platform value that turns on [`super::overrides::fill_examples`].
pub(super) const USE_EXAMPLES: &str = "useExampleValues";
/// Images of the platform that lib-helm refers to.
const COMMON_IMAGES: [&str; 4] = ["checkKernelVersion", "init", "kubeRbacProxy", "pause"];
/// Images of the platform that exist once for each minor version of Kubernetes.
const CSI_IMAGES: [&str; 6] = [
    "csiExternalAttacher",
    "csiExternalProvisioner",
    "csiExternalResizer",
    "csiExternalSnapshotter",
    "csiLivenessprobe",
    "csiNodeDriverRegistrar",
];

/// Adds a Deckhouse version and the modules that the packages require and do not provide. Returns what was added.
pub fn meet_requirements(platform: &mut Platform, packages: &[&Package]) -> Vec<String> {
    let mut assumed = Vec::new();
    let requirements = || packages.iter().map(|it| &it.manifest.requirements);
    let constraints: Vec<_> = requirements().filter_map(|it| it.deckhouse.as_ref()).collect();
    if let Some(version) = Constraint::satisfying(&constraints).filter(|_| !constraints.is_empty()) {
        assumed.push(format!("Deckhouse {version}"));
        platform.deckhouse_version = Some(version);
    }
    let is_provided = |module: &ModuleRequirement| packages.iter().any(|it| it.manifest.name == module.name);
    let groups = requirements().flat_map(|it| &it.modules.any_of).filter(|it| !it.modules.iter().any(is_provided));
    let mandatory = requirements().flat_map(|it| &it.modules.mandatory).filter(|it| !is_provided(it));
    let needed: Vec<_> = mandatory.chain(groups.filter_map(|it| it.modules.first())).collect();
    for name in needed.iter().map(|it| &it.name).collect::<BTreeSet<_>>() {
        let all = needed.iter().copied().chain(requirements().flat_map(|it| &it.modules.conditional));
        let constraints: Vec<_> = all.filter(|it| it.name == *name).filter_map(|it| it.constraint.as_ref()).collect();
        if let Some(version) = Constraint::satisfying(&constraints) {
            assumed.push(format!("module {name} {version}"));
            platform.modules.insert(name.clone(), version);
        }
    }
    assumed
}

/// Whether the templates expect values that only a Deckhouse platform has.
#[must_use]
pub fn needs_platform_values(package: &Package) -> bool {
    const MARKERS: [&str; 4] = ["\"helm_lib_", ".modulesImages", ".Package.Digests", ".Platform.applications."];
    package.manifest.requirements.deckhouse.is_some()
        || super::templates(package).any(|text| MARKERS.iter().any(|it| text.contains(it)))
}

/// Puts the global values of a one-node cluster without TLS beneath the platform's own.
pub fn add_placeholder_values(platform: &mut Platform) {
    let minor = platform.kubernetes_version.as_ref().map(|Version { major, minor, .. }| format!("{major}{minor}"));
    let versioned = CSI_IMAGES.map(|name| format!("{name}{}", minor.as_deref().unwrap_or_default()));
    let web = |domain: &str| json!({"ingressClass": "nginx", "publicDomainTemplate": domain, "https": {"mode": "Disabled"}, "placement": {}});
    let authority = json!({"cert": "placeholder", "key": "placeholder"});
    add_defaults(
        platform,
        json!({
            "applications": web("%s.%s.example.com"),
            "modules": web("%s.example.com"),
            USE_EXAMPLES: true,
            "deckhouseEdition": "CE",
            "deckhouseVersion": "dev",
            "clusterIsBootstrapped": true,
            "clusterConfiguration": {
                "clusterType": "Static", "clusterDomain": "cluster.local",
                "podSubnetCIDR": "10.244.0.0/16", "serviceSubnetCIDR": "10.96.0.0/12",
            },
            "discovery": {
                "apiVersions": [], "clusterDomain": "cluster.local", "clusterDNSAddress": "10.96.0.10",
                "clusterMasterCount": 1, "clusterControlPlaneIsHighlyAvailable": false, "d8SpecificNodeCountByRole": {},
                "clusterUUID": "00000000-0000-0000-0000-000000000000", "prometheusScrapeInterval": 30,
            },
            "internal": {"modules": {"kubeRBACProxyCA": authority, "admissionWebhookClientCA": authority}},
            "modulesImages": {
                "registry": placeholder_registry(),
                "digests": {"common": placeholder_digests(versioned.into_iter().chain(COMMON_IMAGES.map(String::from)))},
            },
        }),
    );
}

/// Gives a package that was not built a digest for each folder of its `images/` and each image that a template names.
/// Returns whether it needed any.
pub fn add_placeholder_images(platform: &mut Platform, package: &Package, folders: Vec<String>) -> bool {
    if !package.images.is_empty() || platform_digests(package, &platform.global()).is_some() {
        return false;
    }
    let lines = super::templates(package).flat_map(str::lines);
    let named = lines.filter_map(|line| {
        let markers =
            ["helm_lib_module_image\"", "helm_lib_module_image_digest\"", "Package.Images ", "Package.Digests "];
        markers.iter().find_map(|marker| line.split_once(marker)?.1.split('"').nth(1))
    });
    let names: Vec<_> = named.map(str::to_owned).chain(folders).flat_map(|name| [camel_case(&name), name]).collect();
    if names.is_empty() {
        return false;
    }
    let digests = json!({values_key(&package.manifest.name): placeholder_digests(names)});
    add_defaults(platform, json!({"modulesImages": {"registry": placeholder_registry(), "digests": digests}}));
    true
}

/// The `.invalid` domain never resolves.
fn placeholder_registry() -> Value {
    json!({"base": "registry.invalid/packages", "dockercfg": STANDARD.encode(r#"{"auths":{}}"#)})
}

fn placeholder_digests(names: impl IntoIterator<Item = String>) -> Value {
    names.into_iter().map(|name| (name, format!("sha256:{:064}", 0))).collect()
}

fn add_defaults(platform: &mut Platform, mut defaults: Value) {
    merge(&mut defaults, &Value::Object(std::mem::take(&mut platform.values)));
    if let Value::Object(values) = defaults {
        platform.values = values;
    }
}
