//! Tells the `process-hooks` components of a package what depends on the package and its release.

use std::sync::Arc;

use barbless_cluster::{Record, SuspendedRelease};
use barbless_package::package::{MANIFEST, PackageType};
use barbless_release::release::ReleaseStatus;
use barbless_release::release::object_names::ObjectNames;
use barbless_sandbox::ProcessOptions;

use super::{LinkedComponent, LoadedPackage};

/// Sets the options of a package that is being loaded. `active` is the package that it would replace.
pub(super) fn apply(
    loaded: &mut LoadedPackage,
    active: Option<&LoadedPackage>,
    history: &[Record],
    suspended: Option<&SuspendedRelease>,
) {
    let stored = Record::identity_of(history).map(|it| it.conventions.hook_object_names);
    let stored =
        stored.or(suspended.map(|it| it.identity.conventions.hook_object_names)).unwrap_or(ObjectNames::Undecided);
    // Hooks can create objects before any record is written.
    let earlier = match (stored, active) {
        (ObjectNames::Unknown | ObjectNames::Undecided, Some(active)) => active.object_names,
        _ => stored,
    };
    let deployed = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed).map(|it| &it.package.1);
    let installed = deployed.or(suspended.and_then(|it| it.version.as_ref()));
    let manifest = &loaded.package.manifest;
    let has_programs = loaded.components.values().any(|it| it.prepared.component().follows_addon_operator());
    loaded.object_names = earlier.after_loading(has_programs, installed == Some(&manifest.version.to_string()));
    let is_module = manifest.package_type == PackageType::Module;
    let options = ProcessOptions {
        has_root_values: is_module && loaded.package.source.manifest_file() == Some(MANIFEST),
        keeps_object_names: !is_module && loaded.object_names == ObjectNames::AsWritten,
    };
    for component in loaded.components.values_mut() {
        let LinkedComponent { path, digest, prepared } = &**component;
        let prepared = prepared.with_process_options(options);
        *component = Arc::new(LinkedComponent { path: path.clone(), digest: digest.clone(), prepared });
    }
}
