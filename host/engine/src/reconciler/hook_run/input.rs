//! Collects what goes into a run.

use std::collections::BTreeMap;

use barbless_package::hook::{Stage, Trigger};
use barbless_package::package::Package;
use barbless_package::run::RunInput;
use barbless_package::run::facts::RunFacts;
use barbless_package::values::Computed;

use super::{Callee, HookRunner, view};
use crate::reconciler::package::values::visible_to;
use crate::reconciler::package::{LoadedPackage, subcharts};

/// Those of the documents in an input, for its record.
#[derive(Default)]
pub(super) struct Digests {
    pub(super) values: String,
    pub(super) settings: String,
}

/// The input of a run with these values and settings.
pub(super) fn of(
    Callee { runner, package, hook }: Callee<'_>,
    trigger: Trigger,
    attempt: u32,
    computed: Computed,
) -> (RunInput, Digests) {
    // An attachment is told the package that it is attached to.
    let host = runner.packages.current().ok().filter(|_| package.attached.is_some());
    let host = host.as_ref().map_or(&package.package, |it| &it.package);
    let snapshots = runner.bindings.snapshots_for(package, hook, &trigger);
    let facts = match trigger {
        Trigger::Lifecycle(stage) if !runner.env.id.is_module() => facts_at(runner, package, stage, host, &computed),
        _ => RunFacts::default(),
    };
    let computed = visible_to(&runner.packages, package, subcharts::with_defaults(&runner.packages, computed));
    let mut seed = [0u8; 32];
    // The system's generator has no failure that a program could do anything about; a seed of zeros would be worse
    // than a panic, which ends this run only.
    getrandom::fill(&mut seed).expect("the system's random number generator answers");
    let input = RunInput {
        hook: hook.to_owned(),
        trigger,
        attempt,
        dry_run: false,
        instance: runner.env.instance.identity(host),
        values: computed.values,
        settings: computed.settings,
        snapshots,
        facts,
        now_unix_ms: runner.env.instance.now().0,
        seed,
    };
    (input, Digests { values: computed.digest, settings: computed.settings_digest })
}

/// `owner` has the hook, and `package` is that of the application.
fn facts_at(
    runner: &HookRunner,
    owner: &LoadedPackage,
    stage: Stage,
    package: &Package,
    computed: &Computed,
) -> RunFacts {
    let revisions = &runner.packages.revisions;
    let mut facts = RunFacts::default();
    match (stage, revisions.next()) {
        (Stage::BeforeApply, Some((revision, plan))) => {
            let hooks = BTreeMap::from_iter(plan.hooks.values().flatten().map(|it| (&it.target, &it.object)));
            let objects = plan.objects.iter().map(|it| &it.object).chain(hooks.into_values());
            facts.rendered = Some(view::of(&runner.env, owner, objects).snapshot);
            facts.release = Some(revisions.transition().before(revision.action));
            facts.plan = Some(revision);
        }
        (Stage::OnFailure, _) => facts.failure = revisions.failure(),
        _ if stage.knows_release() => {
            let version = package.manifest.version.to_string();
            facts.release = Some(revisions.transition().describe(&version, &computed.settings_digest));
        }
        _ => {}
    }
    facts
}
