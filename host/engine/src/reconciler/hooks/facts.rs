//! What a lifecycle run of an application is told about its release.

use std::collections::BTreeMap;

use barbless_domain::hook::{RENDERED_SNAPSHOT, Stage};
use barbless_domain::package::Package;
use barbless_domain::run::SnapshotState;
use barbless_domain::run::facts::RunFact as _;
use barbless_domain::values::Computed;

use super::{HookRunner, after_render};
use crate::reconciler::package::LoadedPackage;

/// The entries for `RunInput::snapshots`. `owner` has the hook, and `package` is that of the application.
pub(super) fn of_stage(
    runner: &HookRunner,
    owner: &LoadedPackage,
    stage: Stage,
    package: &Package,
    computed: &Computed,
) -> Vec<(String, SnapshotState)> {
    let name = runner.env.id.name();
    let data = runner.packages.data();
    match (stage, &data.next_revision) {
        (Stage::BeforeApply, Some((revision, plan))) => {
            let hooks = BTreeMap::from_iter(plan.hooks.values().flatten().map(|it| (&it.target, &it.object)));
            let objects = plan.objects.iter().map(|it| &it.object).chain(hooks.into_values());
            let rendered = after_render::view(&runner.env, owner, objects).snapshot;
            vec![
                revision.entry(name),
                data.transition.before(revision.action).entry(name),
                (RENDERED_SNAPSHOT.to_owned(), SnapshotState::Ready(rendered)),
            ]
        }
        (Stage::OnFailure, _) => data.failed_revision.iter().map(|it| it.entry(name)).collect(),
        _ if stage.knows_release() => {
            vec![data.transition.describe(&package.manifest.version.to_string(), &computed.settings_digest).entry(name)]
        }
        _ => Vec::new(),
    }
}
