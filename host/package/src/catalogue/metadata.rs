//! What an ApplicationPackageVersion says of a package, and the way back.

use serde_json::{Value, json};

use super::{VersionId, items};
use crate::failure::Failure;
use crate::limits::PUBLISHED_BYTES;
use crate::package::chart::CHART;
use crate::package::document::Document;
use crate::package::{MANIFEST, Package, PackageSource, PackageType, SETTINGS_SCHEMA};
use crate::reason::Code;

/// What changed in a version: lists `features` and `fixes`.
pub const CHANGELOG: &str = "changelog.yaml";

/// `packageMetadata` and `packageSchemas` of the status. A changelog that cannot be read is left out.
///
/// # Errors
/// `MetadataTooLarge` if they would not fit into an object; `WrongPackageType` for a module.
pub fn describe(package: &Package, changelog: Option<&[u8]>) -> Result<Value, Failure> {
    package.expect_type(PackageType::Application)?;
    let manifest = &package.manifest;
    let written = document(package.source.get(MANIFEST));
    let mut metadata = json!({"description": manifest.descriptions, "stage": manifest.stage});
    for key in ["category", "requirements", "licensing", "disable", "permissions", "versionCompatibilityRules"] {
        if !written[key].is_null() {
            metadata[if key == "disable" { "disableOptions" } else { key }] = written[key].clone();
        }
    }
    let changelog = document(changelog);
    for key in ["features", "fixes"].into_iter().filter(|key| changelog[key].is_array()) {
        metadata["changelog"][key] = items(&changelog[key]).filter_map(Value::as_str).collect();
    }
    let mut schemas = json!({});
    if package.uses_helm_values() {
        // `values.schema.json` is about the merged values, not about the settings alone.
        schemas["settingsSchema"] = json!({"type": "object", "additionalProperties": true});
    }
    for (key, schema) in [("settingsSchema", &package.settings_schema), ("valuesSchema", &package.values_schema)] {
        if let Some(schema) = schema {
            schemas[key] = schema.document().clone();
            strip(&mut schemas[key]);
        }
    }
    let status = json!({"packageMetadata": metadata, "packageSchemas": schemas});
    if status.to_string().len() > PUBLISHED_BYTES {
        let message = format!("manifest, changelog and schemas exceed {PUBLISHED_BYTES} bytes");
        return Err(Code::MetadataTooLarge.failure(message).hint("shorten descriptions and examples"));
    }
    Ok(status)
}

/// A package with the published requirements and schema of settings, and nothing else: enough for admission while the
/// bundle cannot be had.
#[must_use]
pub fn outline(id: &VersionId, status: &Value) -> Option<Package> {
    let metadata = &status["packageMetadata"];
    let mut manifest = json!({
        "type": "Application", "name": id.package(), "version": id.version(),
        "stage": metadata["stage"], "descriptions": metadata["description"],
    });
    if let Some(requirements) = metadata.get("requirements") {
        manifest["requirements"] = requirements.clone();
    }
    let mut source = PackageSource::new().with(MANIFEST, &manifest.to_string());
    if let Some(schema) = status["packageSchemas"].get("settingsSchema") {
        source = source.with(SETTINGS_SCHEMA, &schema.to_string());
    }
    Package::load(source).ok()
}

/// Refuses a bundle that says it is another package or version than the one it was fetched as. A manifest that does not
/// say is left to [`Package::load`], which reports it with its other problems.
///
/// # Errors
/// `BundleMismatch`.
pub fn confirm(id: &VersionId, source: &PackageSource) -> Result<(), Failure> {
    match identify(id.repository(), source) {
        Some(found) if found != *id => {
            let file = if source.is_chart() { CHART } else { MANIFEST };
            let message = format!("its {file} describes {} v{}", found.package(), found.version());
            Err(Code::BundleMismatch.failure(message).hint("publish the bundle under its own name and version"))
        }
        _ => Ok(()),
    }
}

/// The name and version of a package or chart.
#[must_use]
pub fn identify(repository: &str, source: &PackageSource) -> Option<VersionId> {
    if !source.is_chart() {
        return declared(repository, source.get(MANIFEST));
    }
    let manifest = source.manifest().ok()?;
    VersionId::new(Some(repository), &manifest.name, &manifest.version.to_string()).ok()
}

/// The name and version that a manifest has, whatever else is wrong with it.
#[must_use]
pub fn declared(repository: &str, manifest: Option<&[u8]>) -> Option<VersionId> {
    let manifest = document(manifest);
    let version = crate::package::Manifest::version_text(manifest["version"].as_str()?);
    VersionId::new(Some(repository), manifest["name"].as_str()?, version).ok()
}

fn document(bytes: Option<&[u8]>) -> Value {
    let text = bytes.and_then(|bytes| barbless_yaml::decode(bytes).ok());
    text.and_then(|text| Document::parse("", &text).ok()).map(|document| document.value).unwrap_or_default()
}

/// Removes private extensions. Only keywords go: a property or a default may be called `x-…` too.
fn strip(schema: &mut Value) {
    let keywords = match schema {
        Value::Array(schemas) => return schemas.iter_mut().for_each(strip),
        Value::Object(keywords) => keywords,
        _ => return,
    };
    keywords
        .retain(|key, _| !key.starts_with("x-") || key.starts_with("x-deckhouse-") || key.starts_with("x-kubernetes-"));
    for (key, value) in keywords {
        match (key.as_str(), value) {
            ("properties" | "patternProperties", Value::Object(named)) => named.values_mut().for_each(strip),
            (
                "items" | "additionalProperties" | "allOf" | "anyOf" | "oneOf" | "not" | "if" | "then" | "else",
                inner,
            ) => strip(inner),
            _ => {}
        }
    }
}
