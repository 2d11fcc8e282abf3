//! Gives a run the values without its earlier output, and finds what it has derived. The domain's `values::derived` decides.

use std::borrow::Cow;
use std::sync::Arc;

use barbless_package::failure::Failure;
use barbless_package::hook::{Stage, Trigger};
use barbless_package::reason::Code;
use barbless_package::run::external::{Exchange, Request};
use barbless_package::run::facts::{ReleaseChange, RevisionAction, RunTask};
use barbless_package::run::{RunInput, RunOutcome};
use barbless_package::values::derived::{
    Classification, Derived, Evidence, OutsideInput, Repetition, absolute, may_be_derived,
};
use barbless_package::values::{Computed, Values, subchart_defaults};
use barbless_sandbox::Recorded;
use serde_json::Value;

use super::run_inputs::RunInputs;
use super::{Callee, HookRunner, input};
use crate::reconciler::package::values::visible_to;
use crate::reconciler::package::{LinkedComponent, LoadedPackage, subcharts};

/// It changes each field of a date.
const CLOCK_OFFSET_MS: u64 = (400 * 86_400 + 3_661) * 1_000 + 1;
const OTHER_VERSION: &str = "987.654.321";

/// The values of one run.
pub(super) struct RunValues<'a> {
    runner: &'a HookRunner,
    package: &'a LoadedPackage,
    component: &'a LinkedComponent,
    hook: &'a str,
    /// Set if the run can derive values.
    derivation: Option<Box<Derivation>>,
}

struct Derivation {
    /// Without what this hook and later ones have derived.
    seen: Values,
    /// The hooks of its stage that run before it.
    earlier: Vec<String>,
}

fn hooks_at(application: &Arc<LoadedPackage>, stage: Stage) -> Vec<String> {
    let ordered = application.with_attachments().flat_map(|package| {
        let mut hooks =
            Vec::from_iter(package.hooks.iter().filter_map(|it| Some((it.declaration.order_at(stage)?, it.name()))));
        hooks.sort_unstable();
        hooks
    });
    ordered.map(|(_, name)| name.to_owned()).collect()
}

impl<'a> RunValues<'a> {
    /// A run that sees all values.
    pub(super) fn new(callee: Callee<'a>) -> Result<Self, Failure> {
        let Callee { runner, package, hook } = callee;
        Ok(Self { runner, package, component: callee.component()?, hook, derivation: None })
    }

    /// The stage of a run with this trigger, if it can derive values.
    fn deriving_stage(&self, trigger: &Trigger) -> Option<Stage> {
        let Self { runner, package, hook, .. } = *self;
        let mut stages = [Stage::BeforeHelm, Stage::OnStartup].into_iter();
        let stage = stages.find(|it| package.declaration(hook).is_some_and(|own| own.order_at(*it).is_some()));
        let keeps_all = runner.env.id.is_module() || package.follows_addon_operator(hook);
        stage.filter(|it| *trigger == Trigger::Lifecycle(*it) && !keeps_all)
    }

    /// For a test case, whose values count as derived by earlier hooks. Only the run of an attachment can fail by what it
    /// derives, so no other is repeated.
    pub(super) fn derive_from_given(&mut self, trigger: &Trigger) {
        if self.package.attached.is_none() || self.deriving_stage(trigger).is_none() {
            return;
        }
        let Some(mut seen) = self.runner.packages.read_values(Clone::clone) else { return };
        let given = seen.patches().entries();
        let all = Derived::from_iter(given.iter().map(|it| (it.change.pointer.clone(), Evidence::Transforms)));
        let mut earlier = Vec::from_iter(given.iter().map(|it| it.hook.clone()));
        earlier.dedup();
        for hook in &earlier {
            seen.mark_derived(hook, &all);
        }
        self.derivation = Some(Box::new(Derivation { seen, earlier }));
    }

    /// Hides what this hook and later ones have derived, if a run with this trigger can derive values.
    pub(super) async fn hide_derived(&mut self, trigger: &Trigger) -> Result<(), Failure> {
        let Self { runner, hook, .. } = *self;
        let Some(stage) = self.deriving_stage(trigger) else { return Ok(()) };
        let application = runner.packages.current()?;
        let mut earlier = hooks_at(&application, stage);
        let mut hidden = earlier.split_off(earlier.iter().position(|it| it == hook).unwrap_or_default());
        if stage == Stage::OnStartup {
            hidden.extend(hooks_at(&application, Stage::BeforeHelm));
        }
        let unclassified = runner.packages.read_values(|it| it.without_unclassified(hook)).flatten();
        if let Some(values) = unclassified {
            self.derivation =
                Some(Box::new(Derivation { seen: values.without_derived(&hidden), earlier: earlier.clone() }));
            Box::pin(self.classify_stored(trigger)).await;
        }
        let seen = runner.packages.read_values(|it| it.without_derived(&hidden));
        self.derivation = seen.map(|seen| Box::new(Derivation { seen, earlier }));
        Ok(())
    }

    /// The documents that the run starts from.
    pub(super) fn documents(&self) -> Computed {
        self.derivation.as_ref().map_or_else(|| self.runner.packages.documents(), |it| it.seen.computed().clone())
    }

    /// Classifies what an earlier version has stored, by a run without it. All stays state if that run needs responses.
    async fn classify_stored(&self, trigger: &Trigger) {
        let callee = Callee { runner: self.runner, package: self.package, hook: self.hook };
        let input = Arc::new(input::of(callee, trigger.clone(), 1, self.documents()).0);
        let (outcome, exchanges) = self.component.prepared.run_with(&input, &Recorded::default()).await;
        let derived = if exchanges.is_empty() {
            self.classify(&input, &[], &outcome).await.unwrap_or_default()
        } else {
            Derived::new()
        };
        self.runner.packages.annotate_values(|values| values.mark_derived(self.hook, &derived));
    }

    /// Checks the output of a run, makes its changes independent of what only the hook has seen, and says which are derived.
    pub(super) async fn finish(
        &self,
        input: &RunInput,
        exchanges: &[Exchange],
        outcome: &mut Cow<'_, RunOutcome>,
    ) -> Result<Option<Derived>, Failure> {
        let packages = &self.runner.packages;
        if !outcome.end.is_ok() {
            return Ok(None);
        }
        Box::pin(self.warn_of_outdated(input, exchanges, outcome)).await;
        let defaults = packages.current()?.subchart_defaults.clone();
        let is_checked = self.derivation.is_some()
            || (self.package.attached.is_some() && !matches!(input.trigger, Trigger::Action(_)));
        let is_plain = !outcome.values.iter().any(may_be_derived) || (!is_checked && defaults.is_none());
        if is_plain {
            return Ok(self.derivation.as_ref().map(|_| Derived::new()));
        }
        // The commit reports an invalid change.
        let Some(mut changes) = absolute(&subcharts::with_defaults(packages, self.documents()).values, &outcome.values)
        else {
            return Ok(None);
        };
        if let Some(defaults) = &defaults {
            subchart_defaults::remove_with_null(&mut changes, defaults);
        }
        let known = packages.read_values(|it| it.known_derived(self.hook, &changes)).flatten();
        let derived = match known {
            None if is_checked => Box::pin(self.classify(input, exchanges, outcome)).await?,
            known => known.unwrap_or_default(),
        };
        outcome.to_mut().values = changes;
        Ok(self.derivation.as_ref().map(|_| derived))
    }

    async fn classify(
        &self,
        input: &RunInput,
        exchanges: &[Exchange],
        outcome: &RunOutcome,
    ) -> Result<Derived, Failure> {
        let packages = &self.runner.packages;
        let seen = self.derivation.as_ref().map(|it| it.seen.clone()).or_else(|| packages.read_values(Clone::clone));
        let Some((seen, run)) = seen.zip(Repetition::of(&input.values, outcome, exchanges)) else {
            return Ok(Derived::new());
        };
        let base = subcharts::with_defaults(packages, seen.without_hooks()).values;
        let again = self.repeat(input, exchanges, run.values().clone()).await;
        let application = packages.current()?;
        let chart = self.package.attached.is_some().then_some(&*application.package.source);
        let mut classification =
            Classification::new(&input.values, &base, &outcome.values, &run, again.as_ref().unwrap_or(&run), chart);
        if let Some(derivation) = &self.derivation {
            let mut upgraded = input.clone();
            upgraded.instance.package_version = OTHER_VERSION.to_owned();
            let upgraded = self.run_without_effect(upgraded, exchanges).await;
            classification.select(&seen, &derivation.earlier, self.outside_input(exchanges), upgraded.as_ref());
        }
        while let Some(values) = classification.next_input() {
            classification.narrow(self.repeat(input, exchanges, values).await.as_ref());
        }
        if self.package.attached.is_some() {
            classification.check_growth(self.hook, &seen)?;
        }
        Ok(classification.into_derived())
    }

    fn outside_input(&self, exchanges: &[Exchange]) -> OutsideInput {
        let bindings = self.package.declaration(self.hook).into_iter().flat_map(|it| it.kubernetes());
        let requests = exchanges.iter().filter_map(|it| match &it.request {
            Request::Http(_) => Some(true),
            Request::Get(collection, _) | Request::List(collection, ..) => Some(collection.kind == "Secret"),
            other => other.reads_cluster().then_some(false),
        });
        match bindings.map(|it| it.kind == "Secret").chain(requests).max() {
            Some(true) => OutsideInput::Credentials,
            Some(false) => OutsideInput::Objects,
            None => OutsideInput::None,
        }
    }

    /// Warns of an attachment's state that a new installation would compute differently.
    async fn warn_of_outdated(&self, input: &RunInput, exchanges: &[Exchange], outcome: &RunOutcome) -> Option<()> {
        let seen = &self.derivation.as_ref().filter(|_| self.package.attached.is_some())?.seen;
        let pointers = Some(seen.public_pointers(self.hook)).filter(|it| !it.is_empty())?;
        let packages = &self.runner.packages;
        let [values, bare] = seen
            .without_state(self.hook)
            .map(|it| visible_to(packages, self.package, subcharts::with_defaults(packages, it)).values);
        let run = Repetition::of(&input.values, outcome, exchanges)?;
        let fresh = self
            .run_without_effect(RunInput { values, ..input.clone() }, exchanges)
            .await
            .filter(|it| it.values() != run.values())?;
        let other = self.repeat(input, exchanges, Arc::unwrap_or_clone(bare)).await?;
        let places = Vec::from_iter(pointers.iter().filter_map(|it| run.outdated_place(it, [&fresh, &other])).take(3));
        for place in places {
            let message = format!(
                "hook '{}': {place} keeps its earlier value or builds on it, unlike in a new installation; if that is intended, \
                 keep the state below /internal, and otherwise set or remove the value in each run, by ctx.values.base",
                self.hook
            );
            Box::pin(self.runner.env.warn_user(Code::ValueKept.failure(message))).await;
        }
        Some(())
    }

    /// Runs the hook without effect, as at another point in the life of the release.
    async fn repeat(&self, first: &RunInput, exchanges: &[Exchange], values: Value) -> Option<Repetition> {
        let now_unix_ms = first.now_unix_ms.saturating_add(CLOCK_OFFSET_MS);
        let mut input =
            RunInput { values: Arc::new(values), seed: first.seed.map(|byte| !byte), now_unix_ms, ..first.clone() };
        if let Some(release) = &first.facts.release {
            let is_install = release.action == RevisionAction::Install;
            input.facts.release = Some(ReleaseChange {
                action: if is_install { RevisionAction::Upgrade } else { RevisionAction::Install },
                applied: !release.applied,
                previous_version: is_install.then(|| first.instance.package_version.clone()),
                previous_settings: is_install.then(|| Value::clone(&first.settings)),
            });
        }
        self.run_without_effect(input, exchanges).await
    }

    async fn run_without_effect(&self, input: RunInput, exchanges: &[Exchange]) -> Option<Repetition> {
        let recorded = Recorded::from(exchanges.to_vec());
        let task = RunTask { id: format!("{:x}", input.now_unix_ms), start_unix_ms: input.now_unix_ms };
        let responder = RunInputs::new(&self.runner.packages, self.package, Some(task), &recorded);
        let input = Arc::new(input);
        let (outcome, exchanges) = self.component.prepared.run_with(&input, &responder).await;
        Repetition::of(&input.values, &outcome, &exchanges)
    }
}
