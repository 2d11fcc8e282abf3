//! The global values of a module that is rendered by itself.

use std::path::Path;
use std::sync::Arc;

use barbless_domain::converge::Provided;
use barbless_domain::limits::GuestLimits;
use barbless_domain::module::folder::GLOBAL_HOOKS;
use barbless_domain::package::Package;
use barbless_domain::requirement::{Platform, parse_version};
use barbless_domain::values::{self, Patches};
use serde_json::Value;

use crate::bundle::platform::{around, read_package};
use crate::debug::list;
use crate::driver::failure_of;
use crate::report::Report;

/// The defaults of the platform that the module is in, with what the user gave as `global` on top.
pub(super) fn platform(module: &Path, given: Option<Value>, kube_version: &str) -> Result<Platform, Report> {
    let mut base =
        Platform { kubernetes_version: Platform::parse_server_version(kube_version).ok(), ..Platform::default() };
    if let Some(folder) = around(module).map(|(dir, _)| dir.join(GLOBAL_HOOKS)).filter(|it| it.is_dir()) {
        let global = Package::load(read_package(&folder)?)
            .map_err(|problems| Report::from(failure_of(&problems)).at(folder.display().to_string()))?;
        match values::compute(&global, &Value::Null, &Patches::EMPTY, None, GuestLimits::default().values_bytes) {
            Ok(defaults) => base.values = defaults.values.as_object().cloned().unwrap_or_default(),
            Err(problems) => tracing::warn!(why = failure_of(&problems).message, "the global values have no defaults"),
        }
    }
    let given = given.unwrap_or_default();
    // Templates see no versions.
    let modules = list(&given["enabledModules"])
        .iter()
        .filter_map(|name| Some((name.as_str()?.to_owned(), parse_version("0.0.0").ok()?)));
    Ok(Provided { modules: modules.collect(), values: Arc::new(given) }.onto(&base))
}
