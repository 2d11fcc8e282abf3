//! Computes the values from the settings and from what hooks have set.

use std::sync::Arc;

use barbless_cluster::Record;
use barbless_cluster::UnrecordedValues;
use barbless_package::attachment::{self, hidden};
use barbless_package::failure::Failure;
use barbless_package::grant::{self, Request, Scope};
use barbless_package::identity::Gvk;
use barbless_package::package::{Package, Problem};
use barbless_package::patch_collector::Operation;
use barbless_package::reason::Code;
use barbless_package::run::{RunInput, RunOutcome, ValuesChange};
use barbless_package::values::derived::Derived;
use barbless_package::values::{Computed, Patches, Unfit, Values, digest};
use barbless_release::application::Intent;
use barbless_release::release::Rendered;
use barbless_release::release::adoption::{drop_spent_nulls, with_helm_values, without_taken_back};
use barbless_sandbox::Verdict;
use barbless_template as template;
use serde_json::{Map, Value};

use super::load::transient;
use super::{LoadedPackage, Packages, renamed, settings_bindings};
use crate::reconciler::environment::Environment;
use crate::reconciler::records;
use crate::report::failure_of;

/// Checks the settings and computes the values.
pub(crate) async fn configure(packages: &Packages, intent: &Intent, settings: Value) -> Result<(), Failure> {
    let mut helm_values = packages.data().helm_values.clone();
    let take_over = intent.input.requests.take_over;
    if take_over {
        let history = records::read(&packages.env, intent, true).await.map_err(transient)?;
        Box::pin(renamed::restore_state(packages, &history)).await.map_err(transient)?;
        (helm_values, _) = records::values(
            &history,
            records::suspended_without_records(&packages.env, intent, &history).await.map_err(transient)?,
        );
    }
    if intent.input.requests.resets_values {
        helm_values.clear();
    }
    configure_with(packages, settings, &helm_values).await
}

/// Computes the values from the settings of the last revision.
pub(crate) async fn configure_accepted(packages: &Packages, intent: &Intent) -> Result<(), Failure> {
    let settings = packages.data().released_settings.clone();
    configure(packages, intent, settings).await
}

/// Computes the values again if Helm's have changed since: Helm may upgrade or uninstall a release that awaits adoption.
pub(crate) async fn follow_helm_values(
    packages: &Packages,
    intent: &Intent,
    helm_values: &Map<String, Value>,
) -> Result<(), Failure> {
    if packages.data().helm_values == *helm_values {
        return Ok(());
    }
    let settings = intent.input.settings().clone();
    Box::pin(configure_with(packages, settings, helm_values)).await
}

/// Computes the values again with these values of hooks.
pub(crate) async fn replace_hook_values(packages: &Packages, intent: &Intent, patches: Patches) -> Result<(), Failure> {
    packages.data().unrestored = Some(patches);
    let settings = intent.input.settings().clone();
    configure(packages, intent, settings).await
}

/// The package and the settings of a release that was adopted with these values.
pub(super) fn over_helm_values(
    package: &Arc<Package>,
    settings: Value,
    helm_values: &Map<String, Value>,
) -> (Arc<Package>, Value) {
    let takes_back = package.uses_helm_values() && without_taken_back(helm_values, &settings) != *helm_values;
    let (layered, mut merged) = with_helm_values(package, settings, helm_values);
    if takes_back {
        let files = template::Files(package.source.iter().map(|(path, it)| (path.to_owned(), it.to_vec())).collect());
        let input = template::Input { values: merged.clone(), ..template::Input::first(&files, "release", "default") };
        // The render reports an invalid chart.
        if let Ok(defaults) = template::default_values(&input) {
            drop_spent_nulls(&mut merged, helm_values, &defaults);
        }
    }
    (layered, merged)
}

/// The values of an application's revision, if the active package accepts them.
pub(crate) fn recorded_values(packages: &Packages, record: &Record) -> Option<Computed> {
    let package = packages.current().ok()?;
    let helm_values = packages.data().helm_values.clone();
    // The recorded settings already include Helm's.
    let (layered, _) = with_helm_values(&package.package, record.settings.clone(), &helm_values);
    let values = values_of(layered, record.settings.clone(), record.patches.clone(), None).ok()?;
    Some(values.computed().clone())
}

async fn configure_with(packages: &Packages, settings: Value, helm_values: &Map<String, Value>) -> Result<(), Failure> {
    let package = packages.current()?;
    let (layered, settings) = over_helm_values(&package.package, settings, helm_values);
    packages.env.instance.redactor.add_settings(&settings, Some(&package.package));
    // What hooks have set stays; rules that compare, compare with what was applied last.
    let compute = || {
        let data = packages.data();
        if let Some(deployed) = package.deployed_settings.as_ref().filter(|_| data.applied.is_none()) {
            barbless_package::values::effective_settings(&package.package, &settings, Some(deployed))?;
        }
        if let Some(waiting) = &data.unrestored {
            return restored(Arc::clone(&layered), settings.clone(), waiting);
        }
        let patches = data.values.as_ref().map(|values| values.patches().clone()).unwrap_or_default();
        values_of(Arc::clone(&layered), settings.clone(), patches, data.applied.as_ref())
            .map(|values| (values, Vec::new()))
    };
    let (values, _) = compute().map_err(|problems| failure_of(&problems))?;
    check_settings(&packages.env, &package, &values.computed().settings).await?;
    for attachment in package.attachments.packages() {
        if let Some(attached) = attachment.attached.as_ref().filter(|it| it.settings.is_none()) {
            let visible = visible_to(packages, attachment, values.computed().clone()).settings;
            check_settings(&attached.env, attachment, &visible).await?;
        }
    }
    let bound = Box::pin(settings_bindings::bind(packages, Arc::clone(&package), values.computed())).await?;
    let _one_at_a_time = packages.committing.lock().await;
    // A hook may have set values while the checks ran; they stay.
    let (values, unfit) = compute().map_err(|problems| failure_of(&problems))?;
    tell(&packages.env, &unfit);
    let mut data = packages.data();
    data.values = Some(with_global(&packages.env, values));
    data.helm_values.clone_from(helm_values);
    // An inspection can render while another package is activated.
    if let Some(current) = data.current.as_mut().filter(|it| Arc::ptr_eq(it, &package)) {
        *current = bound;
    }
    data.unrestored = None;
    data.unsaved.is_discarded = false;
    Ok(())
}

/// Asks the components of a package that judge settings.
pub(super) async fn check_settings(
    env: &Environment,
    package: &LoadedPackage,
    settings: &Arc<Value>,
) -> Result<(), Failure> {
    let instance = Arc::new(env.instance.identity(&package.package));
    for checker in &package.checkers {
        let outcome = checker.prepared.check_settings(&instance, settings).await;
        match outcome.answer {
            Ok(Verdict::Allow { warnings }) => {
                for warning in warnings {
                    env.caution(warning);
                }
            }
            Ok(Verdict::Reject { reason }) => {
                return Err(Code::SettingsRejected
                    .failure(format!("{}: {reason}", checker.path))
                    .hint("fix spec.settings as described in the message"));
            }
            Err(error) => {
                let message = format!("{}: checking the settings: {}", checker.path, crate::report::chain(&error));
                return Err(Failure::new(error.reason(), message).hint(error.hint()));
            }
        }
    }
    Ok(())
}

/// Whether the hooks of a package see the application's secrets. An attachment needs the permission to read all Secrets.
pub(crate) fn sees_secrets(env: &Environment, package: &LoadedPackage, name: Option<&str>) -> bool {
    let gvk = &Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
    let read = Request::Read { gvk, namespace: env.id.namespace(), name, scope: Scope::Namespaced };
    package.attached.is_none() || grant::allows_hook_read(&env.id, &package.grant, read).into_result().is_ok()
}

/// The documents as the hooks of a package see them. An attachment always sees the values that it has set itself.
pub(crate) fn visible_to(packages: &Packages, package: &LoadedPackage, computed: Computed) -> Computed {
    let Some(attached) = &package.attached else { return computed };
    let Computed { mut settings, mut values, .. } = computed;
    if !sees_secrets(&attached.env, package, None) {
        let secrets = attached.env.instance.redactor.secrets();
        let mask = |document: &Value| {
            let mut masked = secrets.mask_settings(None, Some(document)).1.unwrap_or_default();
            hidden::reveal_empty(document, &mut masked);
            hidden::reveal_images(document, &mut masked, false);
            masked
        };
        let (mut masked, patches) = (mask(&values), packages.patches());
        let own = patches.entries().iter().filter(|it| attachment::owner(&it.hook) == Some(&attached.name));
        for ValuesChange { pointer, value } in own.map(|it| &it.change) {
            if let (Some(own), Some(current), Some(place)) =
                (value, values.pointer(pointer), masked.pointer_mut(pointer))
            {
                hidden::reveal_own(own, current, place);
            }
        }
        (settings, values) = (Arc::new(mask(&settings)), Arc::new(masked));
    }
    let settings = attached.settings.clone().unwrap_or(settings);
    Computed { digest: digest(&values), settings_digest: digest(&settings), settings, values }
}

/// Gives the values of a module the global values of this moment.
pub(crate) fn with_global(env: &Environment, values: Values) -> Values {
    if !env.id.is_module() {
        return values;
    }
    let global = env.services.platform.borrow().global();
    values.with_global(global)
}

pub(crate) fn restored(
    package: Arc<Package>,
    settings: Value,
    patches: &Patches,
) -> Result<(Values, Vec<Unfit>), Vec<Problem>> {
    let bytes = barbless_package::limits::GuestLimits::default().values_bytes;
    Values::restored(package, settings, patches, bytes)
}

/// What a hook set before and does not fit any more is no reason to stop: the hook will set what does.
pub(crate) fn tell(env: &Environment, unfit: &[Unfit]) {
    for Unfit { hook, problems } in unfit {
        let why: Vec<String> = problems.iter().map(ToString::to_string).collect();
        let why = why.join("; ");
        tracing::warn!(application = %env.id, hook, why, "values set by the hook are dropped");
        env.caution(format!(
            "the values set by hook '{hook}' are no longer valid and are dropped, except generated ones that fit: {why}"
        ));
    }
}

pub(crate) fn values_of(
    package: Arc<Package>,
    settings: Value,
    patches: Patches,
    applied: Option<&Computed>,
) -> Result<Values, Vec<Problem>> {
    let bytes = barbless_package::limits::GuestLimits::default().values_bytes;
    Values::new(package, settings, patches, applied, bytes)
}

/// Validates the changes of a run, and returns whether they change anything.
pub(crate) fn check_values(
    packages: &Packages,
    hook: &str,
    changes: &[ValuesChange],
    derived: Option<&Derived>,
) -> Result<bool, Failure> {
    let may_hide_settings = packages.current().is_ok_and(|it| it.follows_addon_operator(hook));
    let data = packages.data();
    let Some(values) = &data.values else { return Err(without_values(hook)) };
    Ok(differ(values, &storable(values, hook, changes, derived, may_hide_settings)?))
}

/// The values after a run, if a release record can hold them.
fn storable(
    values: &Values,
    hook: &str,
    changes: &[ValuesChange],
    derived: Option<&Derived>,
    may_hide_settings: bool,
) -> Result<Values, Failure> {
    let remaining = derived.map(|_| values.without_abandoned(hook, changes));
    let changed = remaining.as_ref().unwrap_or(values).apply_hook_changes(hook, changes, may_hide_settings);
    let mut changed = changed.map_err(|it| failure_of(&it))?;
    if let Some(derived) = derived {
        changed.mark_derived(hook, derived);
    }
    let excess = if differ(values, &changed) { UnrecordedValues::excess_bytes(changed.patches()) } else { 0 };
    if excess > 0 && excess > UnrecordedValues::excess_bytes(values.patches()) {
        return Err(Code::ValuesTooLarge
            .failure(format!(
                "hook '{hook}': the values of hooks would be {excess} bytes too large for a release record"
            ))
            .hint("keep large data in cluster objects and only their names in the values"));
    }
    Ok(changed)
}

fn differ(before: &Values, after: &Values) -> bool {
    after.computed().digest != before.computed().digest || after.patches().outputs() != before.patches().outputs()
}

/// Keeps the values that a run set. They were checked before the operations, and nobody else commits meanwhile; a new
/// package may have been taken into use, so the whole document is validated again.
pub(crate) fn commit_values(
    packages: &Packages,
    hook: &str,
    changes: &[ValuesChange],
    derived: Option<&Derived>,
) -> Result<bool, Failure> {
    if changes.is_empty() && derived.is_none() {
        return Ok(false);
    }
    let package = packages.current().ok();
    let may_hide_settings = package.as_ref().is_some_and(|it| it.follows_addon_operator(hook));
    let mut data = packages.data();
    let Some(values) = &data.values else { return Err(without_values(hook)) };
    let mut changed = storable(values, hook, changes, derived, may_hide_settings)?;
    if let Some(package) = &package {
        changed.note_author(hook, &package.attachments.resolved);
    }
    let differs = differ(values, &changed);
    data.values = Some(changed);
    Ok(differs)
}

/// Notes what a committed run means for the generated values.
pub(crate) fn note_run(packages: &Packages, input: &RunInput, outcome: &RunOutcome) {
    if let Some(values) = &mut packages.data().values {
        values.note_run(&input.hook, &input.trigger, &outcome.operations);
    }
}

/// Marks the values of hooks that these operations write to a Secret as generated.
pub(crate) fn note_written(packages: &Packages, operations: &[Operation]) {
    if let Some(values) = &mut packages.data().values {
        values.mark_written(operations);
    }
}

/// Marks the values of hooks that the Secrets among these manifests contain as generated.
pub(crate) fn mark_generated(packages: &Packages, manifests: &[Rendered]) {
    if let Some(values) = &mut packages.data().values {
        values.mark_generated(manifests.iter().map(|it| &it.object));
    }
}

/// Only hooks of a deletion run before any settings were found valid.
fn without_values(hook: &str) -> Failure {
    Code::ValuesUnavailable
        .failure(format!(
            "hook '{hook}' sets values, and there are none: neither spec.settings nor the defaults satisfy the schema"
        ))
        .hint(
            "change the hook to set no values, or skip the delete hooks with the annotation \
         packages.deckhouse.io/skip-delete-hooks",
        )
}
