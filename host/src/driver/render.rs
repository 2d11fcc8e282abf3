//! Renders the templates of a package, with or without a cluster.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use barbless_domain::deckhouse::{crd, ignored, images, overrides};
use barbless_domain::event::Failure;
use barbless_domain::package::{Package, PackageType};
use barbless_domain::queue::Time;
use barbless_domain::requirement::Platform;
use barbless_domain::values;
use barbless_template as template;
use serde_json::{Map, Value, json};

use super::seed::Seed;

/// Rendering that takes longer than this is stopped: a template is as untrusted as a hook.
pub(super) const RENDER_DEADLINE: Duration = Duration::from_secs(30);

/// What a rendering is made of, beside the package.
#[derive(Debug, Clone)]
pub(crate) struct View {
    /// The values document.
    pub(crate) values: Value,
    /// The effective settings.
    pub(crate) settings: Value,
    /// Namespace of the application.
    pub(crate) namespace: String,
    /// Its name.
    pub(crate) name: String,
    /// Revision that the release will have.
    pub(crate) revision: i64,
    /// Whether nothing was deployed before.
    pub(crate) is_install: bool,
    /// Version of Kubernetes.
    pub(crate) kube_version: String,
    /// The registry that the package is from, as templates see it.
    pub(crate) registry: Option<Value>,
    /// The platform.
    pub(crate) platform: Platform,
    /// What the cluster serves: `v1`, `apps/v1`, `apps/v1/Deployment`; empty without a cluster.
    pub(crate) api_versions: BTreeSet<String>,
    /// The moment that templates see.
    pub(crate) now: Time,
    /// Seed of random functions: a second rendering does not differ from the first.
    pub(crate) seed: Seed,
    /// The `.Release.Name` stored with the release. Default: the name that a new release of the package gets.
    pub(crate) release_name: Option<String>,
    /// Key type of generated certificates.
    pub(crate) certificate_keys: template::CertificateKeys,
}

/// `.Release.Name` of a new release of the package.
pub(super) fn default_release_name(package: &Package, namespace: &str, name: &str) -> String {
    if package.manifest.package_type == PackageType::Module || package.uses_instance_name() {
        name.to_owned()
    } else {
        format!("{namespace}.{name}")
    }
}

/// Renders a package: pure apart from the deadline and what `lookup` reads.
pub(crate) fn render_package(
    package: &Package,
    mut view: View,
    lookup: &dyn template::Lookup,
) -> Result<template::Rendered, Failure> {
    let files = files_of(package, "");
    let manifest = &package.manifest;
    let examples = overrides::fill_examples(package, &view.platform, &mut view.values);
    let mut roots = Map::new();
    let release = view.release_name.unwrap_or_else(|| default_release_name(package, &view.namespace, &view.name));
    let values = if manifest.package_type == PackageType::Module {
        let mut values = values::for_module_templates(&view.name, view.values, view.platform.global());
        let about = images::module_context(package, view.registry, &mut values);
        roots.insert("Module".to_owned(), json!({"Name": view.name, "Package": about, "Settings": view.settings}));
        values
    } else {
        let about = images::package_context(package, view.registry, &view.platform.global());
        let instance = json!({"Name": view.name, "Namespace": view.namespace});
        roots.insert(
            "Application".to_owned(),
            json!({"Instance": instance, "Package": about, "Settings": view.settings}),
        );
        match package.uses_helm_values() {
            true => values::helm_overrides(package, &view.settings, &view.values),
            false => view.values,
        }
    };
    roots.insert("Platform".to_owned(), view.platform.for_templates(&view.kube_version));
    let begun = Instant::now();
    let late = || begun.elapsed() >= RENDER_DEADLINE;
    let first = template::Input::first(&files, &release, &view.namespace);
    let mut input = template::Input {
        values,
        roots,
        release: template::Release {
            revision: view.revision,
            is_install: view.is_install,
            is_upgrade: !view.is_install,
            ..first.release
        },
        capabilities: template::Capabilities {
            kube_version: view.kube_version,
            api_versions: match view.api_versions {
                versions if versions.is_empty() => first.capabilities.api_versions,
                versions => versions,
            },
            ..first.capabilities
        },
        now_unix_ms: i64::try_from(view.now.0).unwrap_or(i64::MAX),
        seed: view.seed.0,
        lookup,
        deadline: &late,
        ..first
    };
    input.skip_schema_validation = is_valid_without_hook_keys(package, &view.settings, &mut input);
    let mut options = template::Options::default();
    options.certificate_keys = view.certificate_keys;
    let mut rendered = template::render_with(&input, &options).map_err(|error| template_failure(package, &error))?;
    if !examples.is_empty() {
        rendered.warnings.push(format!("using x-examples for values that hooks would set: {}", examples.join(", ")));
    }
    prune_crds(&mut rendered);
    Ok(rendered)
}

/// Removes unknown fields from the CRDs that will be applied. The rendered text stays as written.
pub(super) fn prune_crds(rendered: &mut template::Rendered) {
    for manifest in rendered.crds.iter_mut().chain(&mut rendered.manifests) {
        let removed = Vec::from_iter(crd::prune_unknown_fields(&mut manifest.object));
        if !removed.is_empty() {
            rendered.warnings.push(format!(
                "{}: unknown CRD fields are dropped: {}",
                manifest.source,
                removed.join(", ")
            ));
        }
    }
}

/// Whether hooks added top-level keys to values that otherwise pass `values.schema.json`. A closed schema is no obstacle
/// to those.
fn is_valid_without_hook_keys(package: &Package, settings: &Value, input: &mut template::Input<'_>) -> bool {
    if package.components.is_empty() || package.manifest.package_type == PackageType::Module {
        return false;
    }
    let reduced = values::without_hook_keys(package, settings, input.values.clone());
    let all = std::mem::replace(&mut input.values, reduced);
    let is_valid = all != input.values && template::check_values(input).is_ok();
    input.values = all;
    is_valid
}

/// The files below a folder that rendering gets. Modules of Deckhouse keep translations of their definitions beside them.
pub(super) fn files_of(package: &Package, folder: &str) -> template::Files {
    let is_translation = |path: &str| {
        package.manifest.package_type == PackageType::Module
            && path.starts_with("crds/")
            && path.rsplit('/').next().is_some_and(|name| name.starts_with("doc-"))
    };
    let files = package
        .source
        .iter()
        .filter(|(path, _)| path.starts_with(folder) && !is_translation(path) && *path != ignored::IGNORED_HOOKS);
    template::Files(files.map(|(path, bytes)| (path.to_owned(), bytes.to_vec())).collect())
}

pub(super) fn template_failure(package: &Package, error: &template::Error) -> Failure {
    Failure {
        reason: error.code().to_owned(),
        message: format!("package '{}': {error}", package.manifest.name),
        hint: error.hint().map(str::to_owned),
        retry_after_ms: None,
    }
}
