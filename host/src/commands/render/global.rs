//! The platform of a package that is rendered by itself.

use std::path::Path;
use std::sync::Arc;

use barbless_domain::converge::Provided;
use barbless_domain::limits::GuestLimits;
use barbless_domain::module::folder::GLOBAL_HOOKS;
use barbless_domain::package::{Package, PackageType};
use barbless_domain::requirement::{Platform, parse_version};
use barbless_domain::values::{self, Patches};
use barbless_engine::bundle::platform::{around, read_package};
use barbless_engine::format::list;
use barbless_engine::report::{Report, failure_of};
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
    if given.values.get("modulesImages").is_some() {
        described = Some(given.onto(&described.unwrap_or_default()));
    }
    let is_assumed = described.is_none();
    let mut platform = LocalPlatform::complete(described, &[(&args.package, package)], kube_version).announce();
    if is_assumed && given.values.get("enabledModules").is_some() {
        platform.modules.clear();
    }
    if package.manifest.package_type == PackageType::Module {
        platform = Provided { values: global_defaults(&args.package)?, ..Provided::default() }.onto(&platform);
    }
    platform = given.onto(&platform);
    if is_assumed && given.values.get("deckhouseVersion").is_some() {
        platform.deckhouse_version = None;
    }
    Ok(platform)
}

fn global_defaults(module: &Path) -> Result<Arc<Value>, Report> {
    let folder = around(module).map(|(dir, _)| dir.join(GLOBAL_HOOKS)).filter(|it| it.is_dir());
    let Some(folder) = folder else { return Ok(Arc::default()) };
    let global = Package::load(read_package(&folder)?)
        .map_err(|problems| Report::from(failure_of(&problems)).at(folder.display().to_string()))?;
    match values::compute(&global, &Value::Null, &Patches::EMPTY, None, GuestLimits::default().values_bytes) {
        Ok(defaults) => Ok(defaults.values),
        Err(problems) => {
            tracing::warn!(why = failure_of(&problems).message, "the global values have no defaults");
            Ok(Arc::default())
        }
    }
}
