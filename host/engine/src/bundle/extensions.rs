//! The packages of attachments: extensions that ship with Barbless or come from a repository, and inline scripts.

use std::sync::Arc;

use barbless_package::attachment::script::{ScriptOptions, permissions};
use barbless_package::attachment::{Extension, InlineHook};
use barbless_package::failure::Failure;
use barbless_package::grant::Permission;
use barbless_package::package::chart::CHART;
use barbless_package::package::{MANIFEST, PackageSource, SETTINGS_SCHEMA};
use barbless_package::reason::Code;
use barbless_sandbox::javascript;
use futures::future::BoxFuture;
use serde_json::json;

use super::scripts::COMPONENT;
use super::{Bundles, inline_component};
use crate::report::failure_of;

/// Finds the extensions that do not ship with Barbless.
pub trait Repositories: Send + Sync {
    /// The bundles of a package in a PackageRepository, or in `local`.
    fn bundles(&self, repository: &str, package: &str) -> Arc<dyn Bundles>;

    /// The same, but each version is read from the manifest with this digest. `None` if that is not supported.
    fn pinned(&self, _repository: &str, _package: &str, _digest: &str) -> Option<Arc<dyn Bundles>> {
        None
    }
}

/// The files of a folder in `extensions/`.
struct BuiltIn {
    name: &'static str,
    manifest: &'static str,
    schema: &'static str,
    script: &'static str,
}

macro_rules! built_in {
    ($($name:literal),*) => {
        [$(BuiltIn {
            name: $name,
            manifest: include_str!(concat!("../../extensions/", $name, "/package.yaml")),
            schema: include_str!(concat!("../../extensions/", $name, "/openapi/settings.yaml")),
            script: include_str!(concat!("../../extensions/", $name, "/hooks/main.ts")),
        }),*]
    };
}

/// Applications name their versions and approvals cover them, so a released version stays, with its behaviour.
const BUILT_IN: [BuiltIn; 8] = built_in![
    "image-mirror",
    "ingress-to-httproute",
    "pod-defaults",
    "resize-volumes",
    "restart-on-change",
    "values-from-object",
    "wait-for-object",
    "webhook-certificate"
];

/// An extension that ships with Barbless.
pub(crate) fn built_in(name: &str, version: &str) -> Result<PackageSource, Failure> {
    let Some(found) = BUILT_IN.iter().find(|it| it.name == name) else {
        let names = BUILT_IN.map(|it| it.name).join(", ");
        return Err(Code::ExtensionNotFound
            .failure(format!("no extension '{name}' ships with Barbless"))
            .hint(format!("set packageRepositoryName, or use one of {names}")));
    };
    let component = javascript::without_interpreter(("hooks/main.ts", found.script), &[], &ScriptOptions::default());
    let source = with_component(found.manifest, component)?.with(SETTINGS_SCHEMA, found.schema);
    match source.manifest().map_err(|problems| failure_of(&problems))?.version.to_string() {
        shipped if shipped == version => Ok(source),
        shipped => Err(Code::ExtensionNotFound
            .failure(format!("Barbless has no version {version} of {name}"))
            .hint(format!("set packageVersion to {shipped}"))),
    }
}

/// What an extension requests, unless only its repository can tell.
#[must_use]
pub fn known_permissions(extension: &Extension) -> Option<Vec<Permission>> {
    if extension.permissions.is_some() || extension.package_repository_name.is_some() {
        return extension.permissions.clone();
    }
    Some(built_in(&extension.package_name, extension.version()).ok()?.manifest().ok()?.permissions)
}

/// The package of an inline hook whose script has been read.
pub(crate) fn inline(hook: &InlineHook, options: &ScriptOptions) -> Result<PackageSource, Failure> {
    let manifest = json!({"type": "Application", "name": "inline-hook", "version": "0.0.0"});
    if let Some(component) = &hook.component {
        return with_component(&manifest.to_string(), inline_component::decode(component)?);
    }
    let script = hook.script.as_deref().unwrap_or_default();
    let imports = Vec::from_iter(hook.imports.iter().map(|(path, text)| (path.as_str(), text.as_str())));
    let options = ScriptOptions { requests_permissions: permissions::is_requested(script), ..options.clone() };
    let component = javascript::without_interpreter((&hook.file(), script), &imports, &options);
    with_component(&manifest.to_string(), component)
}

/// The package of a component that was published on its own. It requests no permissions.
///
/// # Errors
/// If a package cannot hold it.
pub fn of_component(name: &str, version: &str, component: Vec<u8>) -> Result<PackageSource, Failure> {
    with_component(&json!({"type": "Application", "name": name, "version": version}).to_string(), component)
}

fn with_component(manifest: &str, component: Vec<u8>) -> Result<PackageSource, Failure> {
    let mut source = PackageSource::new().with(MANIFEST, manifest);
    source.insert(COMPONENT, component).map_err(|it| failure_of(&[it]))?;
    Ok(source)
}

/// A chart without templates, for attachments that run on their own.
pub struct EmptyChart;

impl EmptyChart {
    /// Its version.
    pub const VERSION: &str = "0.0.0";

    /// Its files.
    #[must_use]
    pub fn source() -> PackageSource {
        PackageSource::new()
            .with(CHART, &json!({"apiVersion": "v2", "name": "chart", "version": Self::VERSION}).to_string())
    }
}

impl Bundles for EmptyChart {
    fn fetch<'a>(&'a self, _version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        Box::pin(async { Ok(Self::source()) })
    }
}
