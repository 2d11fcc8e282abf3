//! Checks the choice of bundle and edition against the folder.

use std::collections::BTreeMap;

use super::{ANY_EDITION, Folder, MODULES, own_switch, switch_files, switches};
use crate::package::module::values_key;
use crate::package::{PackageSource, Problem, nearest};
use crate::reason::Code;

/// Every platform has this bundle.
const DEFAULT_BUNDLE: &str = "default";

/// The bundle that a path such as `modules/values-minimal.yaml` is for.
#[must_use]
pub fn bundle_of(path: &str) -> Option<&str> {
    path.strip_prefix(MODULES)?.strip_prefix("/values-")?.strip_suffix(".yaml")
}

/// A bundle's name as it is usually written, from the lower-case form in a file name.
fn capitalised(name: &str) -> String {
    let mut chars = name.chars();
    chars.next().into_iter().flat_map(char::to_uppercase).chain(chars).collect()
}

impl Folder {
    /// Checks that the platform has a bundle. `files` are the [`switch_files`] of all bundles.
    ///
    /// # Errors
    /// `UnknownBundle` if neither a manifest nor a file names it.
    pub fn check_bundle(&self, bundle: &str, files: &PackageSource) -> Result<(), Problem> {
        let editions = self.modules.iter().flat_map(|(_, package)| package.manifest.editions.values());
        let in_files = files.iter().filter_map(|(path, _)| bundle_of(path)).chain([DEFAULT_BUNDLE]).map(capitalised);
        let in_manifests = editions.flat_map(|it| &it.enabled_in_bundles).cloned();
        // Names match in any case. A manifest's spelling comes last, so it is the one shown.
        let known: BTreeMap<_, _> = in_files.chain(in_manifests).map(|name| (name.to_lowercase(), name)).collect();
        let wanted = bundle.to_lowercase();
        if known.contains_key(&wanted) {
            return Ok(());
        }
        let keys = Vec::from_iter(known.keys().map(String::as_str));
        let guess = nearest(&wanted, &keys).map(|it| format!("did you mean '{}'? ", known[it])).unwrap_or_default();
        let known = Vec::from_iter(known.values().map(String::as_str));
        let message = format!("there is no bundle '{bundle}'; the bundles are: {}", known.join(", "));
        let [_, file] = switch_files(bundle);
        Err(Problem::new(Code::UnknownBundle.as_str(), MODULES, "", message)
            .hint(format!("{guess}correct --bundle, or define the bundle by creating {file}")))
    }

    /// A warning for each switch of a module which the folder does not have. It is no error, because
    /// editions share these files, and a module can come from a repository.
    #[must_use]
    pub fn unmatched_switches(&self, bundle: &str, files: &PackageSource) -> Vec<String> {
        let keys = Vec::from_iter(self.modules.iter().map(|(module, _)| values_key(&module.name)));
        let keys = Vec::from_iter(keys.iter().map(String::as_str));
        let switched = switches(files, bundle, &mut Vec::new()).into_keys();
        let unmatched = switched.filter(|key| !keys.contains(&key.as_str()));
        let warnings = unmatched.map(|key| {
            // A prefix of the folder, such as `d8-`, is part of the name.
            let has_prefix = |it: &&str| it.to_lowercase().ends_with(&key.to_lowercase());
            let remedy = match keys.iter().copied().find(has_prefix).or_else(|| nearest(&key, &keys)) {
                Some(similar) => format!("did you mean {similar}Enabled?"),
                None => "unless that module comes from a repository, correct or remove the key".to_owned(),
            };
            format!("{key}Enabled in {MODULES}/values*.yaml matches no module in {MODULES}/; {remedy}")
        });
        warnings.collect()
    }

    /// The modules that are off only because a file or flag may be missing, each with what is missing. `files` are the
    /// [`switch_files`] of all bundles.
    #[must_use]
    pub fn doubtful_defaults(&self, edition: Option<&str>, files: &PackageSource) -> BTreeMap<String, String> {
        let [common, _] = switch_files(DEFAULT_BUNDLE);
        let bundles = files.iter().filter_map(|(path, _)| bundle_of(path));
        let switched: BTreeMap<_, _> = bundles.flat_map(|it| switches(files, it, &mut Vec::new())).collect();
        let doubts = self.modules.iter().filter_map(|(module, package)| {
            let editions = &package.manifest.editions;
            let why = if module.available {
                let is_mentioned = switched.contains_key(&values_key(&module.name))
                    || editions.values().any(|it| !it.enabled_in_bundles.is_empty())
                    || own_switch("", package).is_ok_and(|it| it.is_some());
                (!is_mentioned && files.get(&common).is_none()).then(|| format!("{common} is missing"))
            } else if edition.into_iter().chain([ANY_EDITION]).any(|it| editions.contains_key(it)) {
                None
            } else {
                Some(
                    edition
                        .map_or("--edition is not set".to_owned(), |it| format!("its manifest has no edition '{it}'")),
                )
            };
            Some((module.name.clone(), why?))
        });
        doubts.collect()
    }
}
