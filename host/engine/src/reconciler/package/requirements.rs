//! Whether the active package may run.

use std::sync::Arc;

use barbless_package::failure::Failure;
use barbless_package::package::requirement::Platform;
use barbless_package::values::Patches;
use barbless_release::application::Intent;

use super::values::values_of;
use super::{LinkedComponent, LoadedPackage, Packages};
use crate::reconciler::environment::Environment;
use crate::report::failure_of;

/// One line for each requirement of the package in force that is not met, and why they are unknown if they are.
pub(crate) fn check_requirements(packages: &Packages) -> (Vec<String>, Option<Failure>) {
    let Ok(current) = packages.current() else { return Default::default() };
    let manifest = &current.package.manifest;
    let locked = packages.env.services.platform.borrow();
    let (platform, absent) =
        (locked.clone().seen_by(&manifest.name), packages.env.instance.absent_modules.borrow().clone());
    drop(locked);
    let unmet = manifest.requirements.unmet(&platform).iter().map(ToString::to_string).collect();
    (unmet, manifest.requirements.unknown(&platform, &absent))
}

pub(crate) fn unmet_by(env: &Environment, package: &LoadedPackage) -> Vec<String> {
    let platform = env.services.platform.borrow().clone().seen_by(&package.package.manifest.name);
    package.package.manifest.requirements.unmet(&platform).iter().map(ToString::to_string).collect()
}

/// Why the package in force says that its module is not to run; nothing if it is.
///
/// What its hooks have set is left out, so that the answer does not depend on whether the module has run.
pub(crate) async fn check_enabled(
    packages: &Packages,
    intent: &Intent,
    platform: &Platform,
) -> Result<Vec<String>, Failure> {
    let package = packages.current()?;
    let mut reasons = Vec::new();
    if package.enablers.is_empty() {
        return Ok(reasons);
    }
    let settings = intent.input.settings().clone();
    let own = values_of(Arc::clone(&package.package), settings, Patches::default(), None)
        .map_err(|problems| failure_of(&problems))?;
    let values = Arc::clone(&own.with_global(platform.global()).computed().values);
    let instance = Arc::new(packages.env.instance.identity(&package.package));
    for LinkedComponent { path, prepared, .. } in package.enablers.iter().map(Arc::as_ref) {
        let reason = prepared.why_disabled(&instance, &values).await.answer.map_err(|error| {
            Failure::new(error.reason(), format!("{path}: {}", crate::report::chain(&error))).hint(
                "the module stays as it is until the component returns a decision, or its ModuleConfig disables it",
            )
        })?;
        reasons.extend(reason.map(|reason| format!("{path}: {reason}")));
    }
    Ok(reasons)
}
