//! What a release record has to hold when there is no Application beside it.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_domain::application::Intent;
use barbless_domain::event::Released;
use barbless_domain::hook::Stage;
use barbless_domain::release::ReleaseIdentity;
use barbless_domain::release::adoption::without_taken_back;
use barbless_domain::values::orphan_kinds;

use super::Release;
use crate::reconciler::package::LoadedPackage;

/// Notes who applies the revision, whether an uninstall can do without the package, and which adopted values are gone.
pub(super) fn mark(release: &Release, intent: &Intent, package: &Arc<LoadedPackage>, identity: &mut ReleaseIdentity) {
    let has_hook = |stage| package.all_hooks().any(|(_, it)| it.declaration.order_at(stage).is_some());
    let has_orphans = || orphan_kinds(&release.packages.documents().values).is_ok_and(|it| !it.is_empty());
    identity.is_standalone = release.env.instance.is_standalone;
    identity.uninstall_needs_package = identity.is_standalone
        && (has_hook(Stage::BeforeDeleteHelm) || has_hook(Stage::AfterDeleteHelm) || has_orphans());
    if identity.is_standalone {
        identity.helm_values = without_taken_back(&identity.helm_values, intent.input.settings());
    }
}

/// Makes new values, new attachments or a new version a revision even if the objects stay the same, because nothing else stores them. A
/// rollback ends with the next command.
pub(super) fn outdate(
    release: &Release,
    package: &LoadedPackage,
    last: Option<&Record>,
    released: Released,
) -> Released {
    let is_current = |last: &Record| {
        last.set_aside.is_none()
            && last.package.1 == package.package.manifest.version.to_string()
            && last.settings == *release.packages.documents().settings
            && last.identity().map(|it| it.attachments.all).unwrap_or_default() == *package.attachments.resolved
    };
    match release.env.instance.is_standalone && !last.is_some_and(is_current) {
        true => Released { digest: String::new(), set_aside: None, ..released },
        false => released,
    }
}
