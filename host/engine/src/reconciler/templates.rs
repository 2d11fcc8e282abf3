//! Renders the templates of a package, with or without a cluster.

use std::borrow::Cow;
use std::collections::BTreeSet;
use std::time::Duration;

use barbless_package::failure::Failure;
use barbless_package::package::deckhouse::{crd, ignored, images, overrides};
use barbless_package::package::requirement::Platform;
use barbless_package::package::{Package, PackageType};
use barbless_package::queue::Time;
use barbless_package::values::{self};
use barbless_release::release::Rendered;
use barbless_release::release::integers::{self, Integers};
use barbless_release::release::spec::{CrdPolicy, ReleaseSpec};
use barbless_template as template;
use serde_json::{Map, Value, json};

use self::lookup::ClusterLookup;
use super::environment::seed::Seed;

pub(crate) mod capabilities;
pub(crate) mod lookup;
pub(crate) mod offline;

/// Rendering that takes longer than this is stopped: a template is as untrusted as a hook.
pub(crate) const RENDER_DEADLINE: Duration = Duration::from_secs(30);

/// What a rendering is made of, beside the package.
#[derive(Debug, Clone)]
pub(crate) struct View {
    /// The values document.
    pub(crate) values: Value,
    /// The effective settings.
    pub(crate) settings: Value,
    /// The numbers among the values that are integers.
    pub(crate) integers: Integers,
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
    /// What the cluster serves: `v1`, `apps/v1`, `apps/v1/Deployment`.
    pub(crate) api_versions: BTreeSet<String>,
    /// The moment that templates see.
    pub(crate) now: Time,
    /// Seed of new random values.
    pub(crate) seed: Seed,
    /// `.Release.Name`.
    pub(crate) release_name: String,
    /// Key type of generated certificates.
    pub(crate) certificate_keys: template::CertificateKeys,
    /// See [`template::Options::only_library_subcharts`].
    pub(crate) only_library_subcharts: bool,
}

/// The files that are rendered.
#[derive(Debug, Clone, Copy)]
pub enum TemplateSource<'a> {
    /// A chart as Helm reads it. Its templates see only what Helm gives them.
    Chart(&'a template::Files),
    /// A package, which may be a chart too.
    Package(&'a Package),
}

/// `.Release.Name` of a new release of the package.
pub fn default_release_name(package: &Package, namespace: &str, name: &str) -> String {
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
    let source = TemplateSource::Package(package);
    let skips_crds = spec.crds == Some(CrdPolicy::Skip);
    if view.is_install
        && !skips_crds
        && package.source.iter().any(|(path, _)| path.starts_with("crds/") || path.starts_with("charts/"))
    {
        let (only_crds, _) = render_with(source, view.clone(), spec, lookup, late, |input, options| {
            options.skip_templates = true;
            template::render_with(input, options)
        })?;
        view.api_versions.extend(only_crds.crds.iter().flat_map(|it| served_versions(&it.object)));
    }
    let (mut release, warning) = render_with(source, view, spec, lookup, late, |input, options| {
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

/// Builds the input of the templates, with or without a cluster. Returns the result of `render` and a warning about the input.
fn render_with<T>(
    source: TemplateSource<'_>,
    mut view: View,
    spec: &ReleaseSpec,
    lookup: &dyn template::Lookup,
    late: &dyn Fn() -> bool,
    render: impl FnOnce(&template::Input<'_>, &mut template::Options) -> Result<T, template::Error>,
) -> Result<(T, Option<String>), Failure> {
    let (files, mut context) = match source {
        TemplateSource::Chart(files) => {
            (Cow::Borrowed(files), TemplateContext { values: view.values.take(), ..TemplateContext::default() })
        }
        TemplateSource::Package(package) => {
            barbless_package::package::deckhouse::ignored::refuse_secret_values(&package.source)?;
            (Cow::Owned(files_of(package, "")), package_context(package, &mut view))
        }
    };
    let has_integers = !view.integers.is_empty();
    if has_integers {
        context.keep_only(&view.integers);
    }
    let failure = |error: template::Error| match source {
        TemplateSource::Chart(_) => {
            Failure { hint: error.hint().map(str::to_owned), ..Failure::new(error.code(), error.to_string()) }
        }
        TemplateSource::Package(package) => template_failure(package, &error),
    };
    let first = template::Input::first(&files, &view.release_name, &view.namespace);
    let mut input = template::Input {
        values: context.values,
        roots: context.roots,
        whole_numbers_are_int64: has_integers,
        release: template::Release {
            revision: view.revision,
            is_install: view.is_install,
            is_upgrade: !view.is_install,
            ..first.release
        },
        capabilities: template::Capabilities {
            kube_version: view.kube_version,
            api_versions: view.api_versions,
            ..first.capabilities
        },
        now_unix_ms: i64::try_from(view.now.0).unwrap_or(i64::MAX),
        seed: view.seed.0,
        lookup,
        deadline: late,
        ..first
    };
    input.skip_schema_validation = match source {
        _ if spec.skips_schema_validation => true,
        TemplateSource::Chart(_) => false,
        TemplateSource::Package(package) => {
            validate_without_hook_keys(package, &view.settings, &mut input).map_err(failure)?
        }
    };
    let mut options = template::Options::default();
    options.certificate_keys = view.certificate_keys;
    options.keeps_integers = has_integers;
    options.only_library_subcharts = view.only_library_subcharts;
    let rendered = render(&input, &mut options).map_err(failure)?;
    let warning = || format!("using x-examples for values that hooks would set: {}", context.examples.join(", "));
    Ok((rendered, (!context.examples.is_empty()).then(warning)))
}

/// `.Values` and the objects beside it.
#[derive(Default)]
struct TemplateContext {
    values: Value,
    roots: Map<String, Value>,
    /// The values that were taken from `x-examples`.
    examples: Vec<String>,
}

impl TemplateContext {
    /// Turns each number into a float, except these settings.
    fn keep_only(&mut self, settings: &Integers) {
        integers::keep_only(&mut self.values, settings.iter().cloned());
        for (name, root) in &mut self.roots {
            let pointers = settings.iter().filter(|_| name == "Application").map(|it| format!("/Settings{it}"));
            integers::keep_only(root, pointers);
        }
    }
}

/// Takes the values and the registry out of the view.
fn package_context(package: &Package, view: &mut View) -> TemplateContext {
    let examples = overrides::fill_examples(package, &view.platform, &mut view.values);
    let mut roots = Map::new();
    let values = if package.manifest.package_type == PackageType::Module {
        let mut values = values::for_module_templates(&view.name, view.values.take(), view.platform.global());
        let about = images::module_context(package, view.registry.take(), &mut values);
        roots.insert("Module".to_owned(), json!({"Name": view.name, "Package": about, "Settings": view.settings}));
        values
    } else {
        let about = images::package_context(package, view.registry.take(), &view.platform.global());
        let instance = json!({"Name": view.name, "Namespace": view.namespace});
        roots.insert(
            "Application".to_owned(),
            json!({"Instance": instance, "Package": about, "Settings": view.settings}),
        );
        match package.uses_helm_values() {
            true => values::helm_overrides(package, &view.settings, &view.values),
            false => view.values.take(),
        }
    };
    roots.insert("Platform".to_owned(), view.platform.for_templates(&view.kube_version));
    TemplateContext { values, roots, examples }
}

/// Removes unknown fields from the CRDs that will be applied. The rendered text stays as written.
pub(crate) fn prune_crds(rendered: &mut template::Rendered) {
    for manifest in rendered.crds.iter_mut().chain(&mut rendered.manifests) {
        let removed = Vec::from_iter(crd::prune_unknown_fields(&mut manifest.object));
        rendered.warnings.extend(unknown_crd_fields(&manifest.source, &removed));
    }
}

/// The warning about these fields of a CRD, if there are any.
fn unknown_crd_fields(source: &str, fields: &[String]) -> Option<String> {
    (!fields.is_empty()).then(|| format!("{source}: unknown CRD fields are dropped: {}", fields.join(", ")))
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
                "change the settings to match values.schema.json, or set spec.release.skipSchemaValidation; a value that a \
                 hook has generated stays until a hook removes it".to_owned(),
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
