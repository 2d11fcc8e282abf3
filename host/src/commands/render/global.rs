//! The platform of a package that is rendered by itself.

use std::sync::Arc;

use barbless_engine::format::list;
use barbless_engine::report::Report;
use barbless_lifecycle::converge::Provided;
use barbless_package::package::requirement::{Platform, parse_version};
use barbless_package::package::{Package, PackageType};
use serde_json::Value;

use crate::cli::Render;
use crate::local_platform::{self, LocalPlatform};

/// The local platform. For a module, the defaults of the global hooks and then `given`, the user's `global`, go on top.
pub(super) fn platform(args: &Render, package: &Package, given: Value, kube_version: &str) -> Result<Platform, Report> {
    // Templates see no versions.
    let modules = list(&given["enabledModules"])
        .iter()
        .filter_map(|name| Some((name.as_str()?.to_owned(), parse_version("0.0.0").ok()?)));
    let given = Provided { modules: modules.collect(), values: Arc::new(given) };
    let mut described = local_platform::described(&args.package, args.platform.as_deref())?;
    // Values that name images are complete, as Helm would need them: nothing is assumed beside them.
    let names_images = given.values.get("modulesImages").is_some();
    let has_all_values = names_images || local_platform::is_operator_configuration(args.platform.as_deref());
    if names_images {
        described = Some(given.onto(&described.unwrap_or_default()));
    }
    let is_assumed = described.is_none();
    let mut platform =
        LocalPlatform::complete(described, has_all_values, &[(&args.package, package)], kube_version).announce();
    if is_assumed && given.values.get("enabledModules").is_some() {
        platform.modules.clear();
    }
    if package.manifest.package_type == PackageType::Module {
        platform =
            Provided { values: local_platform::global_defaults(&args.package)?, ..Provided::default() }.onto(&platform);
    }
    platform = given.onto(&platform);
    if is_assumed && given.values.get("deckhouseVersion").is_some() {
        platform.deckhouse_version = None;
    }
    Ok(platform)
}
