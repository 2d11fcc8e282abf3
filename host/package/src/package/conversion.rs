//! Versions of the settings of a module: `x-config-version` of their schema is the latest, and
//! `openapi/conversions/vN.yaml` has the jq programs that make version N of the one before. The sandbox runs them.

use std::collections::BTreeMap;

use super::document::Document;
use super::reader::{At, Reader};
use super::{PackageSource, Problem, keep};
use crate::failure::Failure;
use crate::limits::SETTINGS_CONVERSIONS;
use crate::reason::Code;

const PREFIX: &str = "openapi/conversions/v";
const LATEST: &str = "/x-config-version";

/// The ways from older settings to the latest.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Conversions {
    /// The version that the schema describes.
    pub latest: u32,
    /// By the version that they lead to.
    steps: BTreeMap<u32, Vec<Step>>,
}

/// One program of a conversion.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The jq program.
    pub program: String,
    /// File and line.
    pub place: String,
}

impl Default for Conversions {
    fn default() -> Self {
        Self { latest: 1, steps: BTreeMap::new() }
    }
}

impl Conversions {
    pub(super) fn load(source: &PackageSource, schema: &Document) -> Result<Self, Vec<Problem>> {
        let latest = schema.value.pointer(LATEST).map_or(Some(1), |latest| u32::try_from(latest.as_u64()?).ok());
        let Some(latest @ 1..=SETTINGS_CONVERSIONS) = latest else {
            let message = format!("must be an integer from 1 to {SETTINGS_CONVERSIONS}");
            return Err(vec![schema.problem(Code::BadValue.as_str(), LATEST, message)]);
        };
        let (mut steps, mut problems) = (BTreeMap::new(), Vec::new());
        // Deckhouse keeps tests of the conversions in the same folder.
        for path in source.below(PREFIX).filter(|path| path.ends_with(".yaml")) {
            let Some(version) = (2..=latest).find(|version| path == format!("{PREFIX}{version}.yaml")) else {
                let problem = Problem::new(
                    Code::BadConversion.as_str(),
                    path,
                    "",
                    format!("would never run: x-config-version of {} is {latest}", schema.file),
                );
                problems.push(problem.hint("vN.yaml converts to version N, from 2 up to x-config-version"));
                break;
            };
            let Some(text) = source.text(path) else { continue };
            let document = text.map_err(|problem| vec![problem]).and_then(|text| Document::parse(path, &text));
            let read = document.and_then(|document| steps_of(&document, version));
            steps.insert(version, keep(read, &mut problems).unwrap_or_default());
            if steps.values().map(Vec::len).sum::<usize>() > SETTINGS_CONVERSIONS as usize {
                let message = format!("all conversions together have more than {SETTINGS_CONVERSIONS} programs");
                problems
                    .push(Problem::new(Code::BadConversion.as_str(), path, "", message).hint("join programs with `|`"));
                break;
            }
        }
        if problems.is_empty() { Ok(Self { latest, steps }) } else { Err(problems) }
    }

    /// What makes the latest settings of those of a version, in order. Without a version they are the latest.
    ///
    /// # Errors
    /// `SettingsVersionUnknown` if no unbroken chain of conversions begins there.
    pub fn steps_from(&self, version: Option<u32>) -> Result<Vec<&Step>, Failure> {
        let latest = self.latest;
        let version = version.unwrap_or(latest);
        let oldest = (1..=latest).rev().find(|version| !self.steps.contains_key(version)).unwrap_or(1);
        if !(oldest..=latest).contains(&version) {
            let known =
                if oldest == latest { format!("version {latest}") } else { format!("versions {oldest} to {latest}") };
            let message = format!("spec.version: the module supports settings {known}, not {version}");
            let hint = format!("update the settings to version {latest}, and set spec.version to {latest}");
            return Err(Code::SettingsVersionUnknown.failure(message).hint(hint));
        }
        Ok(self.steps.range(version + 1..).flat_map(|(_, steps)| steps).collect())
    }
}

fn steps_of(document: &Document, version: u32) -> Result<Vec<Step>, Vec<Problem>> {
    let mut reader = Reader::new(document);
    let root = At { pointer: String::new(), value: &document.value };
    if !reader.object(&root, &["version", "conversions", "description"]) {
        return Err(reader.problems);
    }
    if reader.required(&root, "version").is_some_and(|node| *node.value != version) {
        reader.report(
            Code::BadValue.as_str(),
            "/version",
            format!("must be {version}, as in the name of the file"),
            None,
        );
    }
    let mut steps = Vec::new();
    for item in reader.required(&root, "conversions").map(|node| reader.items(&node)).unwrap_or_default() {
        let line = document.place(&item.pointer).map_or(1, |place| place.line);
        steps.extend(reader.text(&item).map(|program| Step { program, place: format!("{}:{line}", document.file) }));
    }
    if reader.problems.is_empty() { Ok(steps) } else { Err(reader.problems) }
}

#[cfg(test)]
mod tests;
