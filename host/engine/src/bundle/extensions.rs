//! The packages of attachments: extensions that ship with Barbless or come from a repository, and inline scripts.

use std::sync::Arc;

use barbless_domain::event::Failure;
use barbless_domain::package::{MANIFEST, PackageSource, SETTINGS_SCHEMA};
use barbless_domain::reason::Code;
use barbless_sandbox::javascript;
use serde_json::json;

use super::Bundles;
use super::scripts::COMPONENT;
use crate::report::failure_of;

/// Finds the extensions that do not ship with Barbless.
pub trait Repositories: Send + Sync {
    /// The bundles of a package in a PackageRepository, or in `local`.
    fn bundles(&self, repository: &str, package: &str) -> Arc<dyn Bundles>;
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
const BUILT_IN: [BuiltIn; 6] = built_in![
    "image-mirror",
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
    let source = with_script(found.manifest, "hooks/main.ts", found.script)?.with(SETTINGS_SCHEMA, found.schema);
    match source.manifest().map_err(|problems| failure_of(&problems))?.version.to_string() {
        shipped if shipped == version => Ok(source),
        shipped => Err(Code::ExtensionNotFound
            .failure(format!("Barbless has no version {version} of {name}"))
            .hint(format!("set packageVersion to {shipped}"))),
    }
}

/// The package of an inline hook. TypeScript includes JavaScript, so the script needs no language.
pub(crate) fn inline(name: &str, script: &str) -> Result<PackageSource, Failure> {
    let manifest = json!({"type": "Application", "name": "inline-hook", "version": "0.0.0"});
    with_script(&manifest.to_string(), &format!("{name}.ts"), script)
}

fn with_script(manifest: &str, path: &str, script: &str) -> Result<PackageSource, Failure> {
    let mut source = PackageSource::new().with(MANIFEST, manifest);
    source.insert(COMPONENT, javascript::without_interpreter(&[(path, script)])).map_err(|it| failure_of(&[it]))?;
    Ok(source)
}
