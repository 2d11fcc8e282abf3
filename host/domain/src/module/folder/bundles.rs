//! Checks the choice of bundle and edition against the folder.

use std::collections::{BTreeMap, BTreeSet};

use super::{ANY_EDITION, Folder, MODULES, own_switch, switch_files, switches};
use crate::module::values_key;
use crate::package::{PackageSource, Problem, nearest};

/// Every platform has this bundle.
const DEFAULT_BUNDLE: &str = "default";

/// The bundle that a path such as `modules/values-minimal.yaml` is for.
#[must_use]
pub fn bundle_of(path: &str) -> Option<&str> {
    path.strip_prefix(MODULES)?.strip_prefix("/values-")?.strip_suffix(".yaml")
}

impl Folder {
    /// Checks that the platform has a bundle. `files` are the [`switch_files`] of all bundles.
    ///
    /// # Errors
    /// `UnknownBundle` if neither a manifest nor a file names it.
    pub fn check_bundle(&self, bundle: &str, files: &PackageSource) -> Result<(), Problem> {
        let editions = self.modules.iter().flat_map(|(_, package)| package.manifest.editions.values());
        let mut known: BTreeSet<_> =
            editions.flat_map(|it| &it.enabled_in_bundles).map(|it| it.to_lowercase()).collect();
        known.extend(files.iter().filter_map(|(path, _)| bundle_of(path)).chain([DEFAULT_BUNDLE]).map(str::to_owned));
        let wanted = bundle.to_lowercase();
        if known.contains(&wanted) {
            return Ok(());
        }
        let known = Vec::from_iter(known.iter().map(String::as_str));
        let guess = nearest(&wanted, &known).map(|it| format!("did you mean '{it}'? ")).unwrap_or_default();
        let message = format!("there is no bundle '{bundle}'; the bundles are: {}", known.join(", "));
        let [_, file] = switch_files(bundle);
        Err(Problem::new("UnknownBundle", MODULES, "", message)
            .hint(format!("{guess}correct --bundle, or define the bundle by creating {file}")))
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
