//! Renders the templates of a package, with or without a cluster.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use barbless_domain::deckhouse::{crd, ignored, images, overrides};
use barbless_domain::event::Failure;
use barbless_domain::package::{Package, PackageType};
use barbless_domain::queue::Time;
use barbless_domain::release::Rendered;
use barbless_domain::release::spec::{CrdPolicy, ReleaseSpec};
use barbless_domain::requirement::Platform;
use barbless_domain::values;
use barbless_template as template;
use serde_json::{Map, Value, json};

use self::lookup::ClusterLookup;
use super::environment::seed::Seed;

pub(crate) mod capabilities;
pub(crate) mod lookup;

/// Rendering that takes longer than this is stopped: a template is as untrusted as a hook.
pub(crate) const RENDER_DEADLINE: Duration = Duration::from_secs(30);

/// What a rendering is made of, beside the package.
#[derive(Debug, Clone)]
pub struct View {
    /// The values document.
    pub values: Value,
    /// The effective settings.
    pub settings: Value,
    /// Namespace of the application.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// Revision that the release will have.
    pub revision: i64,
    /// Whether nothing was deployed before.
    pub is_install: bool,
    /// Version of Kubernetes.
    pub kube_version: String,
    /// The registry that the package is from, as templates see it.
    pub registry: Option<Value>,
    /// The platform.
    pub platform: Platform,
    /// What the cluster serves: `v1`, `apps/v1`, `apps/v1/Deployment`; empty without a cluster.
    pub api_versions: BTreeSet<String>,
    /// The moment that templates see.
    pub now: Time,
    /// Seed of new random values.
    pub seed: Seed,
    /// The `.Release.Name` stored with the release. Default: the name that a new release of the package gets.
    pub release_name: Option<String>,
    /// Key type of generated certificates.
    pub certificate_keys: template::CertificateKeys,
}

/// `.Release.Name` of a new release of the package.
pub(crate) fn default_release_name(package: &Package, namespace: &str, name: &str) -> String {
    if package.manifest.package_type == PackageType::Module || package.uses_instance_name() {
        name.to_owned()
    } else {
        format!("{namespace}.{name}")
    }
}

/// Renders for a cluster. Helm installs `crds/` before it renders, so `.Capabilities` includes them from the first install on.
pub(crate) fn render_with_own_crds(
    package: &Package,
    mut view: View,
    spec: &ReleaseSpec,
    lookup: &ClusterLookup,
    state: &template::ReleaseState,
) -> Result<template::ReleaseRender, Failure> {
    let late = &|| lookup.is_late();
    let skips_crds = spec.crds == Some(CrdPolicy::Skip);
    if view.is_install
        && !skips_crds
        && package.source.iter().any(|(path, _)| path.starts_with("crds/") || path.starts_with("charts/"))
    {
        let (only_crds, _) = render_with(package, view.clone(), spec, lookup, late, |input, options| {
            options.skip_templates = true;
            template::render_with(input, options)
        })?;
        view.api_versions.extend(only_crds.crds.iter().flat_map(|it| served_versions(&it.object)));
    }
    let (mut release, warning) = render_with(package, view, spec, lookup, late, |input, options| {
        options.skip_crd_parsing = skips_crds;
        template::render_release(input, options, state)
    })?;
    release.rendered.warnings.extend(warning);
    prune_crds(&mut release.rendered);
    Ok(release)
}

/// `GROUP/VERSION` and `GROUP/VERSION/KIND` for each served version of a CRD.
fn served_versions(crd: &Value) -> impl Iterator<Item = String> {
    let spec = &crd["spec"];
    let served = spec["versions"].as_array().into_iter().flatten().filter(|it| it["served"] == true);
    let names = served.filter_map(|version| {
        let api_version = format!("{}/{}", spec["group"].as_str()?, version["name"].as_str()?);
        Some([format!("{api_version}/{}", spec["names"]["kind"].as_str()?), api_version])
    });
    names.flatten()
}

/// Renders a package without a cluster.
pub fn render_package(package: &Package, view: View, is_seed_secret: bool) -> Result<template::Rendered, Failure> {
    let begun = Instant::now();
    let late = &|| begun.elapsed() >= RENDER_DEADLINE;
    let (mut rendered, warning) =
        render_with(package, view, &ReleaseSpec::default(), &template::NoLookup, late, |input, options| {
            render_offline(input, options, is_seed_secret)
        })?;
    rendered.warnings.extend(warning);
    prune_crds(&mut rendered);
    Ok(rendered)
}

/// Renders without a release, and warns about secrets that others can compute.
pub fn render_offline(
    input: &template::Input<'_>,
    options: &template::Options,
    is_seed_secret: bool,
) -> Result<template::Rendered, template::Error> {
    const WARNING: &str = "the output has predictable secrets: anyone who knows the namespace and the name can compute its \
                           generated passwords and keys; use --random for output that you apply";
    if is_seed_secret {
        return template::render_with(input, options);
    }
    let (mut rendered, has_secrets) = template::render_detecting_secrets(input, options)?;
    rendered.warnings.extend(has_secrets.then(|| WARNING.to_owned()));
    Ok(rendered)
}

/// Builds the input of the templates for `render`. Returns its result and a warning about the input.
fn render_with<T>(
    package: &Package,
    mut view: View,
    spec: &ReleaseSpec,
    lookup: &dyn template::Lookup,
    late: &dyn Fn() -> bool,
    render: impl FnOnce(&template::Input<'_>, &mut template::Options) -> Result<T, template::Error>,
) -> Result<(T, Option<String>), Failure> {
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
        deadline: late,
        ..first
    };
    input.skip_schema_validation = spec.skips_schema_validation
        || validate_without_hook_keys(package, &view.settings, &mut input)
            .map_err(|error| template_failure(package, &error))?;
    let mut options = template::Options::default();
    options.certificate_keys = view.certificate_keys;
    // Releases with ECDSA certificates are those of version 0.1.0, which ignored `charts/` without a `Chart.yaml`. Subcharts
    // would add objects to them.
    options.only_library_subcharts = view.certificate_keys == template::CertificateKeys::Ecdsa;
    let rendered = render(&input, &mut options).map_err(|error| template_failure(package, &error))?;
    let warning = || format!("using x-examples for values that hooks would set: {}", examples.join(", "));
    Ok((rendered, (!examples.is_empty()).then(warning)))
}

/// Removes unknown fields from the CRDs that will be applied. The rendered text stays as written.
pub(crate) fn prune_crds(rendered: &mut template::Rendered) {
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

/// Validates the values without the top-level keys that hooks added, which a closed `values.schema.json` would reject. Returns
/// whether there were such keys.
fn validate_without_hook_keys(
    package: &Package,
    settings: &Value,
    input: &mut template::Input<'_>,
) -> Result<bool, template::Error> {
    // The hooks of a bare chart are attached to it.
    let may_have_hooks = !package.components.is_empty() || package.uses_helm_values();
    if !may_have_hooks || package.manifest.package_type == PackageType::Module {
        return Ok(false);
    }
    let reduced = values::without_hook_keys(package, settings, input.values.clone());
    if reduced == input.values {
        return Ok(false);
    }
    let all = std::mem::replace(&mut input.values, reduced);
    let checked = template::check_values(input);
    input.values = all;
    // The schema may require a key that a hook supplies.
    checked.or_else(|error| template::check_values(input).map_err(|_| error)).map(|()| true)
}

/// The files below a folder that rendering gets. Modules of Deckhouse keep translations of their definitions beside them.
pub(crate) fn files_of(package: &Package, folder: &str) -> template::Files {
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

pub(crate) fn template_failure(package: &Package, error: &template::Error) -> Failure {
    Failure {
        reason: error.code().to_owned(),
        message: format!("package '{}': {error}", package.manifest.name),
        hint: match error.kind {
            template::Kind::Schema => Some(
                "change the settings to match values.schema.json, or set spec.release.skipSchemaValidation".to_owned(),
            ),
            _ => error.hint().map(str::to_owned),
        },
        retry_after_ms: None,
    }
}

/// Without templates, a rendering only reads `crds/`. Returns the CRDs and warnings about them.
pub(crate) fn read_crds(package: &Package) -> Result<(Vec<Rendered>, Vec<String>), Failure> {
    let files = files_of(package, "crds/");
    let mut rendered = template::render(&template::Input::first(&files, &package.manifest.name, ""))
        .map_err(|error| template_failure(package, &error))?;
    prune_crds(&mut rendered);
    Ok((
        rendered.crds.into_iter().map(|it| Rendered { object: it.object, source: it.source }).collect(),
        rendered.warnings,
    ))
}
