//! A Helm chart as a package.
//!
//! `Chart.yaml` supplies the name, version and description. A `package.yaml` without `name` is optional and adds to
//! them, typically `permissions`.

use serde_json::{Value, json};

use super::document::Document;
use super::{MANIFEST, MODULE_MANIFEST, Manifest, Package, PackageSource, PackageType, Problem};
use crate::package::requirement::parse_version;
use crate::reason::Code;

/// Metadata file of a Helm chart.
pub const CHART: &str = "Chart.yaml";

impl PackageSource {
    /// Whether this is a Helm chart with no package manifest.
    #[must_use]
    pub fn is_bare_chart(&self) -> bool {
        self.get(CHART).is_some() && self.manifest_file().is_none()
    }

    /// Whether it has hooks of its own.
    #[must_use]
    pub fn has_components(&self) -> bool {
        self.iter().any(|(path, _)| path.starts_with("hooks/") && path.ends_with(".wasm"))
    }

    /// Whether `Chart.yaml` names the package: there is no manifest, or a `package.yaml` without `name`.
    #[must_use]
    pub fn is_chart(&self) -> bool {
        let adds_to_chart = |it: Document| it.value.get("name").is_none() && it.value["type"] != "Module";
        self.get(CHART).is_some() && self.get(MODULE_MANIFEST).is_none() && self.package_yaml().is_ok_and(adds_to_chart)
    }

    /// Reads the manifest from `package.yaml`, `module.yaml` or `Chart.yaml`.
    ///
    /// # Errors
    /// `ManifestMissing`, or all problems of the file.
    pub fn manifest(&self) -> Result<Manifest, Vec<Problem>> {
        if self.is_chart() {
            return self.chart_manifest();
        }
        let file = self.manifest_file().unwrap_or(MANIFEST);
        match self.text(file) {
            Some(text) => Manifest::parse(file, &text.map_err(|problem| vec![problem])?),
            None => {
                Err(vec![Problem::new(Code::ManifestMissing.as_str(), MANIFEST, "", "is missing").hint(
                    "a package has a package.yaml with type, name and version, or the Chart.yaml of a Helm chart",
                )])
            }
        }
    }

    fn chart_manifest(&self) -> Result<Manifest, Vec<Problem>> {
        let chart = document(self, CHART)?;
        let string = |key: &str| match &chart.value[key] {
            Value::String(text) => text.trim().to_owned(),
            Value::Number(number) => number.to_string(),
            _ => String::new(),
        };
        let invalid =
            |pointer, why, hint: &str| vec![chart.problem(Code::ChartInvalid.as_str(), pointer, why).hint(hint)];
        let name = package_name(&string("name"));
        if name.is_empty() {
            return Err(invalid("/name", "must contain a letter or digit", "for example `name: web-shop`"));
        }
        let version = parse_version(&string("version"))
            .map_err(|_| invalid("/version", "must be a semantic version", "for example `version: 1.2.3`"))?;
        let description = Some(string("description")).filter(|it| !it.is_empty()).unwrap_or_else(|| name.clone());
        let mut manifest = json!({
            "type": "Application", "name": name, "version": version, "stage": "Unspecified",
            "descriptions": {"en": description},
        });
        let mut written = self.package_yaml()?;
        if !written.value.is_null() {
            crate::json::merge(&mut manifest, &written.value);
        }
        written.value = manifest;
        Manifest::of_document(&written)
    }

    /// An absent file reads as an empty one.
    fn package_yaml(&self) -> Result<Document, Vec<Problem>> {
        let text = self.text(MANIFEST).transpose().map_err(|problem| vec![problem])?;
        Document::parse(MANIFEST, &text.unwrap_or_default())
    }
}

impl Package {
    /// Whether `.Release.Name` of a new release is the application's name rather than `<namespace>.<name>`.
    #[must_use]
    pub fn uses_instance_name(&self) -> bool {
        self.source.is_chart() || self.source.package_yaml().is_ok_and(|it| it.value["releaseName"] == "instance")
    }

    /// The key `release` of its manifest.
    #[must_use]
    pub fn release_defaults(&self) -> serde_json::Value {
        self.source.package_yaml().map(|it| it.value["release"].clone()).unwrap_or_default()
    }

    /// Whether the settings are the values of a chart, merged and validated as Helm does.
    #[must_use]
    pub fn uses_helm_values(&self) -> bool {
        self.manifest.package_type == PackageType::Application
            && self.source.get(CHART).is_some()
            && self.uses_instance_name()
    }
}

/// The package name for a chart name. Helm also allows upper case, `_` and `.`; a package name is a DNS label.
#[must_use]
pub fn package_name(chart: &str) -> String {
    let label: String =
        chart.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '-' }).collect();
    let label: String = label.trim_start_matches('-').chars().take(63).collect();
    label.trim_end_matches('-').to_owned()
}

/// Reads one of Helm's files. An absent file reads as an empty one.
pub(super) fn document(source: &PackageSource, file: &str) -> Result<Document, Vec<Problem>> {
    let text = source.text(file).transpose().map_err(|problem| vec![problem])?;
    Document::parse_lenient(file, &text.unwrap_or_default())
}

#[cfg(test)]
mod tests;
