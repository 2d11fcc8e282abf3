//! What the folder of a platform means: names and weights of its modules, and which of them a bundle enables.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde_json::json;

use super::{Module, values_key};
use crate::identity::{ApplicationId, dns_label};
use crate::package::chart::CHART;
use crate::package::deckhouse::ignored::{ENABLED_SCRIPT, manifest_document};
use crate::package::document::{Document, join};
use crate::package::reader::{At, Reader};
use crate::package::requirement::{ModuleGroup, ModuleRequirement, Requirements};
use crate::package::{MANIFEST, MODULE_MANIFEST, Package, PackageSource, PackageType, Problem, STATIC_VALUES};
use crate::reason::Code;

mod bundles;
mod downloaded;

pub use bundles::bundle_of;

/// The folder of the global hooks.
pub const GLOBAL_HOOKS: &str = "global-hooks";
/// The folder of the modules.
pub const MODULES: &str = "modules";
/// Weight of a module whose manifest has none.
const WEIGHT_DEFAULT: u32 = 900;
/// Weight of a module that has neither a manifest nor a numeric prefix.
const WEIGHT_BARE: u32 = 100;
/// The entry for the editions that have none of their own.
const ANY_EDITION: &str = "_default";

/// The files of a platform.
#[derive(Debug, Clone, Default)]
pub struct Files {
    /// Those of `global-hooks/`.
    pub global: PackageSource,
    /// Those of each folder in `modules/`, by its name.
    pub modules: BTreeMap<String, PackageSource>,
    /// Those of [`switch_files`] that are there.
    pub switches: PackageSource,
}

/// A platform of which everything but its components and templates has been checked.
#[derive(Debug, Clone)]
pub struct Folder {
    /// The global hooks and the schemas of the global values.
    pub global: Arc<Package>,
    /// By weight, then by name.
    pub modules: Vec<(Module, Arc<Package>)>,
}

impl Folder {
    /// Reads and checks a platform.
    ///
    /// # Errors
    /// All problems, with paths from the folder of the platform.
    pub fn load(files: Files, bundle: &str, edition: Option<&str>) -> Result<Self, Vec<Problem>> {
        let mut problems = Vec::new();
        let switches = switches(&files.switches, bundle, &mut problems);
        let global = within(GLOBAL_HOOKS, global(files.global), &mut problems);
        let mut modules = Vec::new();
        let mut taken = BTreeMap::new();
        for (folder, source) in files.modules {
            let path = format!("{MODULES}/{folder}");
            let unwritten = source.manifest_file().is_none().then(|| split(&folder).0);
            let Some(package) = within(&path, module(&folder, source), &mut problems) else { continue };
            let manifest = &package.manifest;
            let key = values_key(&manifest.name);
            if let Some(other) = taken.insert(key.clone(), path.clone()) {
                let message = format!("the name '{}' ('{key}' in values) is taken by {other}", manifest.name);
                problems.push(
                    Problem::new(Code::DuplicateModule.as_str(), &path, "", message)
                        .hint("rename or remove one of them"),
                );
            }
            let entries = || edition.into_iter().chain([ANY_EDITION]).filter_map(|name| manifest.editions.get(name));
            let bundles = entries().map(|entry| &entry.enabled_in_bundles).find(|bundles| !bundles.is_empty());
            let listed = bundles.into_iter().flatten().any(|name| name.eq_ignore_ascii_case(bundle));
            let own = own_switch(&path, &package).map_err(|problem| problems.push(problem)).unwrap_or_default();
            let module = Module {
                name: manifest.name.clone(),
                version: manifest.version.clone(),
                weight: unwritten.or(manifest.weight.filter(|weight| *weight > 0)).unwrap_or(WEIGHT_DEFAULT),
                critical: manifest.critical.unwrap_or_default(),
                requirements: manifest.requirements.clone(),
                available: entries().next().map_or(manifest.editions.is_empty(), |entry| entry.available),
                in_bundle: own.or(switches.get(&key).copied()).unwrap_or(listed),
                has_crds: package.source.below("crds/").next().is_some(),
            };
            // Ignoring the script would install the module where nobody asked for it, and leaving the module out would
            // uninstall it.
            if module.in_bundle && module.available && package.source.get(ENABLED_SCRIPT).is_some() {
                let file = format!("{path}/{ENABLED_SCRIPT}");
                let problem = Problem::new(
                    Code::EnabledScript.as_str(),
                    &file,
                    "",
                    "is never run: only WebAssembly components are",
                );
                problems.push(problem.hint(format!(
                    "set `{key}Enabled: false` and enable the module with a ModuleConfig, or replace the script with \
                     a Rust function with #[check_enabled]"
                )));
            }
            modules.push((module, Arc::new(package)));
        }
        exclude_within_groups(&mut modules);
        modules.sort_by_key(|(module, _)| (module.weight, module.name.clone()));
        match global {
            Some(global) if problems.is_empty() => Ok(Self { global: Arc::new(global), modules }),
            _ => Err(problems),
        }
    }
}

/// The files whose keys `<camelCaseName>Enabled` say what a bundle enables; the later one wins.
#[must_use]
pub fn switch_files(bundle: &str) -> [String; 2] {
    [format!("{MODULES}/values.yaml"), format!("{MODULES}/values-{}.yaml", bundle.to_lowercase())]
}

/// The files of a module with a manifest: without one of its own it is named after its folder. A `module.yaml` without
/// `name` gets that of the chart, or else of the folder.
#[must_use]
pub fn with_manifest(folder: &str, source: PackageSource) -> PackageSource {
    if source.manifest_file().is_none() {
        return source.with(MODULE_MANIFEST, &json!({"name": split(folder).1}).to_string());
    }
    let is_unnamed = |it: &Document| {
        it.file == MODULE_MANIFEST && (it.value.is_object() || it.value.is_null()) && it.value.get("name").is_none()
    };
    let Some(manifest) = manifest_document(&source).filter(is_unnamed) else { return source };
    let text = source.text(CHART).and_then(Result::ok).unwrap_or_default();
    let chart = Document::parse_lenient(CHART, &text).map(|it| it.value).unwrap_or_default();
    with_key(source, manifest, "name", chart["name"].as_str().unwrap_or(split(folder).1))
}

/// Adds a key to `module.yaml`.
fn with_key(
    source: PackageSource,
    Document { value: mut manifest, .. }: Document,
    key: &str,
    value: &str,
) -> PackageSource {
    manifest[key] = value.into();
    // Appending keeps the line numbers in errors, but works only for a block mapping.
    let written = source.text(MODULE_MANIFEST).and_then(Result::ok).unwrap_or_default();
    let appended = format!("{written}\n{key}: {}\n", manifest[key]);
    let is_same = Document::parse(MODULE_MANIFEST, &appended).is_ok_and(|it| it.value == manifest);
    source.with(MODULE_MANIFEST, &if is_same { appended } else { manifest.to_string() })
}

/// `<camelCaseName>Enabled` in the module's own `values.yaml`, unless a schema declares it as an ordinary value.
fn own_switch(path: &str, package: &Package) -> Result<Option<bool>, Problem> {
    let key = values_key(&package.manifest.name) + "Enabled";
    let mut schemas = package.settings_schema.iter().chain(&package.values_schema);
    let is_declared = schemas.any(|schema| schema.properties().contains(&key));
    let Some(value) = package.static_values.get(&key).filter(|it| !is_declared && !it.is_null()) else {
        return Ok(None);
    };
    let switch = value.as_bool().or_else(|| value.as_str()?.parse().ok());
    let file = format!("{path}/{STATIC_VALUES}");
    switch
        .map(Some)
        .ok_or_else(|| Problem::new(Code::BadType.as_str(), &file, &join("", &key), "must be true or false"))
}

/// Turns each `exclusiveGroup` into `noneOf` requirements among its members.
fn exclude_within_groups(modules: &mut [(Module, Arc<Package>)]) {
    let group_of =
        |package: &Package| Some(manifest_document(&package.source)?.value["exclusiveGroup"].as_str()?.to_owned());
    let groups: BTreeMap<_, _> =
        modules.iter().filter_map(|(it, package)| Some((it.name.clone(), group_of(package)?))).collect();
    for (module, _) in modules {
        let Some(group) = groups.get(&module.name) else { continue };
        let others = groups.iter().filter(|(name, it)| *it == group && **name != module.name);
        let modules = others.map(|(name, _)| ModuleRequirement { name: name.clone(), constraint: None }).collect();
        module.requirements.modules.none_of.push(ModuleGroup { name: group.clone(), description: None, modules });
    }
}

/// Weight and name of a folder such as `040-node-manager`.
fn split(folder: &str) -> (u32, &str) {
    let prefixed = folder.split_once('-').and_then(|(prefix, name)| Some((prefix.parse().ok()?, name)));
    prefixed.unwrap_or((WEIGHT_BARE, folder))
}

fn module(folder: &str, source: PackageSource) -> Result<Package, Vec<Problem>> {
    if source.iter().next().is_none() {
        return Err(vec![
            Problem::new(Code::EmptyModule.as_str(), "", "", "has no files")
                .hint("check the mount, or remove the folder"),
        ]);
    }
    let file = source.manifest_file().unwrap_or_default();
    let bad = |message: String| vec![Problem::new(Code::BadName.as_str(), file, "", message).hint("rename the module")];
    if file.is_empty() {
        dns_label("module name", split(folder).1).map_err(|error| bad(error.to_string()))?;
    }
    let package = package(folder, source)?;
    let id = ApplicationId::module(MODULES, &package.manifest.name).map_err(|error| bad(error.to_string()))?;
    if id.is_global() {
        return Err(bad(format!("the name 'global' is reserved for {GLOBAL_HOOKS}/")));
    }
    Ok(package)
}

fn global(source: PackageSource) -> Result<Package, Vec<Problem>> {
    let file = source.manifest_file().unwrap_or_default();
    let package = package(ApplicationId::GLOBAL, source)?;
    let mut problems = Vec::new();
    if package.manifest.name != ApplicationId::GLOBAL {
        problems.push(Problem::new(Code::BadName.as_str(), file, "/name", "must be 'global'"));
    }
    if package.manifest.requirements != Requirements::default() {
        let problem = Problem::new(Code::BadValue.as_str(), file, "/requirements", "global hooks always run");
        problems.push(problem.hint("move the requirements to the modules that need them"));
    }
    if package.has_chart || package.source.below("crds/").next().is_some() {
        let problem = Problem::new(Code::GlobalChart.as_str(), "", "", "global hooks have no release");
        problems.push(problem.hint("move Chart.yaml, templates/ and crds/ into a critical module"));
    }
    if problems.is_empty() { Ok(package) } else { Err(problems) }
}

fn package(folder: &str, source: PackageSource) -> Result<Package, Vec<Problem>> {
    let package = Package::load(with_manifest(folder, source))?;
    match package.expect_type(PackageType::Module) {
        Ok(()) => Ok(package),
        Err(wrong) => {
            Err(vec![Problem { hint: wrong.hint, ..Problem::new(&wrong.reason, MANIFEST, "/type", wrong.message) }])
        }
    }
}

/// Keeps the problems of a package under the path of its folder.
fn within(path: &str, loaded: Result<Package, Vec<Problem>>, problems: &mut Vec<Problem>) -> Option<Package> {
    let moved = |problem: Problem| Problem { file: format!("{path}/{}", problem.file), ..problem };
    loaded.map_err(|more| problems.extend(more.into_iter().map(moved))).ok()
}

/// The switches by key of the module. One for a module that is not there is no error: editions share these files.
fn switches(files: &PackageSource, bundle: &str, problems: &mut Vec<Problem>) -> BTreeMap<String, bool> {
    let mut switches = BTreeMap::new();
    for file in switch_files(bundle) {
        let Some(text) = files.text(&file) else { continue };
        let document = text.map_err(|problem| vec![problem]).and_then(|text| Document::parse_lenient(&file, &text));
        let document = document.map_err(|more| problems.extend(more)).ok();
        let Some(document) = document.filter(|document| !document.value.is_null()) else { continue };
        let mut reader = Reader::new(&document);
        for (key, value) in reader.map(&At { pointer: String::new(), value: &document.value }).into_iter().flatten() {
            let node = At { pointer: join("", key), value };
            if let Some(module) = key.strip_suffix("Enabled").filter(|module| !module.contains('-')) {
                switches.extend(reader.flag(&node).map(|on| (module.to_owned(), on)));
            } else {
                let hint = format!("other values belong in values.yaml of their module, or of {GLOBAL_HOOKS}/");
                reader.report(
                    Code::UnknownKey.as_str(),
                    &node.pointer,
                    "is not of the form <camelCaseName>Enabled",
                    Some(hint),
                );
            }
        }
        problems.extend(reader.problems);
    }
    switches
}

#[cfg(test)]
mod tests;
