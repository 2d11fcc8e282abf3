//! Shows hooks the defaults of subcharts. They stay out of the values themselves, because the templates get only overrides.

use std::sync::Arc;

use barbless_package::failure::Failure;
use barbless_package::values::{Computed, subchart_defaults};
use barbless_template as template;
use serde_json::Value;

use super::{LoadedPackage, Packages};
use crate::process::blocking;

/// `None` if no hook would see any. The render reports an invalid chart.
pub(super) async fn defaults(loaded: &LoadedPackage) -> Result<Option<Arc<Value>>, Failure> {
    let has_hooks = !loaded.hooks.is_empty() || loaded.attachments.packages().next().is_some();
    let package = Arc::clone(&loaded.package);
    if !has_hooks || !package.uses_helm_values() || !package.source.iter().any(|(path, _)| path.starts_with("charts/"))
    {
        return Ok(None);
    }
    blocking(move || {
        let files = template::Files(package.source.iter().map(|(path, it)| (path.to_owned(), it.to_vec())).collect());
        let all = template::subchart_values(&template::Input::first(&files, "release", "default"));
        Ok(all.ok().map(|it| Arc::new(subchart_defaults::beyond(it, &package.static_values))))
    })
    .await
}

/// The documents as hooks see them.
pub(crate) fn with_defaults(packages: &Packages, computed: Computed) -> Computed {
    match packages.current().ok().and_then(|it| it.subchart_defaults.clone()) {
        Some(defaults) => subchart_defaults::beneath(&computed, &defaults),
        None => computed,
    }
}
