//! From a bundle to a package in force: fetch, read, compile, link, describe; settings and values.

use std::collections::BTreeMap;
use std::sync::Arc;

use barbless_domain::declaration::{ComponentDeclarations, Hook, Hooks, v1};
use barbless_domain::event::{Answer, Failure, Loaded};
use barbless_domain::grant::{self, Scope};
use barbless_domain::hook::KubernetesBinding;
use barbless_domain::identity::Gvk;
use barbless_domain::package::{Package, PackageType, Problem};
use barbless_domain::release::adoption::with_helm_values;
use barbless_domain::release::{ReleaseStatus, rendering};
use barbless_domain::requirement::Platform;
use barbless_domain::values::{Computed, Patches, Unfit, Values};
use barbless_sandbox::{Verdict, World};
use serde_json::{Map, Value};

use super::instance::{LinkedComponent, LoadedPackage};
use super::jq::Filters;
use super::library::{Compiled, Loan};
use super::{Context, permission_approval, policy, records};
use crate::progress::Notice;
use crate::report::failure_of;

/// Pause after the API server did not answer while a package was loaded, in milliseconds.
const RETRY_MS: u64 = 5_000;
/// Pause before a version whose requirements are not met is looked at again, unless the platform changes before.
const UNMET_RETRY_MS: u64 = 60_000;

/// Fetches the bundle of a version.
pub(super) async fn deploy(context: &Context, version: &str) -> Result<(), Failure> {
    let source = context.instance.bundles.fetch(version).await?;
    context.instance.data().fetched = Some(source);
    Ok(())
}

/// Reads the bundle that was fetched last; keeps it as the candidate.
pub(super) async fn load(context: &Arc<Context>, version: &str) -> Result<Loaded, Answer> {
    let fetched = context.instance.data().fetched.take();
    // Another attempt fetches again: the bundle may have been mended.
    let source = match fetched {
        Some(source) => source,
        None => context.instance.bundles.fetch(version).await?,
    };
    let (compiled, loan) = context.services.library.open(&context.services.sandbox, source).await?;
    let found = compiled.package.manifest.version.to_string();
    if found != version {
        return Err(Failure::new("VersionMismatch", format!("package.yaml: version is {found}, not {version}"))
            .hint("the version of package.yaml and spec.packageVersion must be the same")
            .into());
    }
    for ignored in barbless_domain::deckhouse::ignored::conditions(&compiled.package) {
        tracing::warn!(target: "barbless::application", application = %context.instance.id, "{}", ignored.message);
        context.notice(Notice::Progress { text: format!("warning: {}", ignored.message) });
    }
    let mut loaded = link(context, compiled, loan).await?;
    // The package is good; that the API server does not answer passes.
    let history = records::history(context).await.map_err(transient)?;
    let mut suspended = records::suspended_without_records(context, &history).await.map_err(transient)?;
    let name = &loaded.package.manifest.name;
    let foreign = suspended.take_if(|it| it.is_left_behind && it.package.as_ref().is_some_and(|it| it != name));
    if let Some(other) = foreign.and_then(|it| it.package).filter(|_| !context.instance.intent().is_uninstalling()) {
        return Err(transient(rendering::values_of_another_package(&context.instance.id, &other)).into());
    }
    policy::admit(context, &loaded.package.manifest.name, &history, suspended.as_ref()).await?;
    permission_approval::check(context, &loaded.package).await?;
    let deployed = history.iter().rev().find(|record| record.status == ReleaseStatus::Deployed);
    for record in deployed.into_iter().chain(history.last()) {
        context.instance.redactor.add_record(record, Some(&loaded.package));
    }
    // Taking such a version into use would suspend the application, and so uninstall the version that works.
    let upgrades =
        deployed.is_some_and(|record| record.package.1 != found) && !context.instance.intent().is_uninstalling();
    if upgrades
        && !context.instance.id.is_module()
        && let unmet @ [_, ..] = unmet_by(context, &loaded).as_slice()
    {
        let failure = Failure::new("RequirementsUnmet", format!("version {found}: {}", unmet.join("; ")));
        let hint = "the installed version stays until the requirements of the new one are met";
        return Err(Failure { retry_after_ms: Some(UNMET_RETRY_MS), ..failure.hint(hint) }.into());
    }
    Box::pin(permission_approval::report_widening(context, &loaded.package, deployed)).await;
    // Settings of another version are of another schema, and those that a rollback brought back are not the user's last.
    let comparable = deployed.filter(|record| record.package.1 == found && record.set_aside.is_none());
    loaded.deployed_settings = comparable.map(|record| record.settings.clone());
    let facts = Loaded {
        version: found,
        hooks: loaded.hooks.iter().map(|hook| hook.declaration.clone()).collect(),
        release: !history.is_empty(),
        installed: deployed.map(|record| record.package.1.clone()),
    };
    let (helm_values, hook_values) = records::values(&history, suspended);
    let mut data = context.instance.data();
    data.released_settings =
        history.iter().rfind(|it| it.is_authentic()).map(|record| record.settings.clone()).unwrap_or_default();
    data.helm_values = helm_values;
    data.recorded = hook_values;
    data.candidate = Some(Arc::new(loaded));
    Ok(facts)
}

/// As [`load`], for a command that cannot wait for an approval.
pub(super) async fn load_now(context: &Arc<Context>, version: &str) -> Result<Loaded, Failure> {
    load(context, version).await.map_err(|answer| super::into_failure(&answer))
}

/// A failure of the API server, which says nothing about the package or its settings.
fn transient(failure: Failure) -> Failure {
    Failure { retry_after_ms: Some(RETRY_MS), ..failure }
}

/// Links the components of a package, and asks the grant for everything that they want.
async fn link(context: &Context, compiled: Compiled, loan: Loan) -> Result<LoadedPackage, Failure> {
    let Compiled { package, components } = compiled;
    let id = &context.instance.id;
    package.expect_type(if id.is_module() { PackageType::Module } else { PackageType::Application })?;
    let grant = context.instance.grant(&package);
    let mut declarations = Vec::new();
    let mut by_path = BTreeMap::new();
    let mut checkers = Vec::new();
    let mut enablers = Vec::new();
    let mut assessors = Vec::new();
    for (path, component) in &components {
        let at = |failure: Failure| Failure { message: format!("{path}: {}", failure.message), ..failure };
        let digest = component.digest().to_owned();
        let declared = component.hooks().to_vec();
        let checks_settings = component.has(World::CheckSettings);
        let prepared = context
            .services
            .sandbox
            .prepare(component, &context.instance.id, &grant)
            .map_err(|error| at(Failure::new(error.reason(), crate::report::chain(&error)).hint(error.hint())))?;
        let linked = Arc::new(LinkedComponent { path: path.clone(), digest, prepared });
        let decides = component.has(World::CheckEnabled);
        if decides {
            if !id.is_module() || id.is_global() {
                let failure = Failure::new("WrongExport", "check-enabled is supported only for modules");
                return Err(at(failure.hint("remove it: applications have requirements, and global hooks always run")));
            }
            enablers.push(Arc::clone(&linked));
        }
        // A Go program can consist of a settings check.
        if !((decides || checks_settings || component.has_only_unbound_hooks()) && declared.is_empty()) {
            declarations.push(ComponentDeclarations {
                component: path.clone(),
                hooks: declared,
                exports_filter: component.has(World::Filter),
            });
        }
        by_path.insert(path.clone(), Arc::clone(&linked));
        if component.has(World::AssessHealth) {
            assessors.push(Arc::clone(&linked));
        }
        if checks_settings {
            checkers.push(linked);
        }
    }
    let mut problems = v1::replace(&mut declarations, &package.bindings);
    if !id.is_module() {
        problems.extend(package.bindings.values().flat_map(|configuration| configuration.outside(id.namespace())));
    }
    if !problems.is_empty() {
        return Err(failure_of(&problems));
    }
    let hooks = Hooks::check(declarations).map_err(|problems| failure_of(&problems))?;
    hooks.check_stages(id).map_err(|problems| failure_of(&problems))?;
    if !context.instance.id.is_module() {
        hooks.refuse_webhooks().map_err(|problems| failure_of(&problems))?;
    }
    let hooks: Vec<Hook> = hooks.iter().cloned().collect();
    let components: BTreeMap<String, Arc<LinkedComponent>> = hooks
        .iter()
        .filter_map(|hook| Some((hook.name().to_owned(), Arc::clone(by_path.get(&hook.component)?))))
        .collect();
    let filters = Filters::read(&context.services.sandbox, &context.instance.jq, &hooks, &package.bindings).await?;
    let loaded = LoadedPackage {
        package,
        grant,
        hooks,
        components,
        checkers,
        enablers,
        assessors,
        filters,
        deployed_settings: None,
        _loan: loan,
    };
    Ok(LoadedPackage { grant: super::permissions::check_bindings(context, &loaded).await?, ..loaded })
}

/// Asks the grant for a kubernetes binding.
pub(super) fn allows_watch(
    context: &Context,
    package: &LoadedPackage,
    hook: &str,
    binding: &KubernetesBinding,
    gvk: &Gvk,
    scope: Scope,
) -> Result<(), Failure> {
    grant::allows_binding(&context.instance.id, &package.grant, binding, gvk, scope).into_result().map_err(|denial| {
        let message = format!("hook '{hook}', binding '{}': {}: {}", binding.name, denial.what, denial.why);
        Failure::new(&denial.reason, message).hint(denial.hint)
    })
}

/// The candidate takes the place of the package in force. What hooks have set stays, in this process or in one before it,
/// as far as the package still has these hooks and its schemas allow it.
pub(super) fn adopt(context: &Context) -> Result<(), Failure> {
    let mut data = context.instance.data();
    let Some(candidate) = data.candidate.take() else {
        return Err(Failure::new("InternalError", "no package was loaded"));
    };
    // A deletion that goes on in another process has no step that checks settings, and its hooks need them all the
    // same. Settings that the schema refuses are as good as none.
    let hooks = candidate.hooks.iter().map(|hook| hook.name().to_owned()).collect();
    context.services.metrics.keep_hooks(&context.instance.id.to_string(), &hooks);
    let recorded = std::mem::take(&mut data.recorded);
    let patches = match (data.unrestored.take(), &data.values) {
        // It is the first package of this process.
        _ if data.current.is_none() => recorded,
        (Some(waiting), _) => waiting,
        (None, values) => values.as_ref().map(|values| values.patches().clone()).unwrap_or_default(),
    };
    let patches = patches.only_of(&hooks);
    let desired = Arc::clone(&data.intent.desired);
    let refused = context.instance.id.is_module() && desired.settings.is_null();
    let restore = |settings| {
        let (package, settings) = with_helm_values(&candidate.package, settings, &data.helm_values);
        restored(package, settings, &patches)
    };
    // The settings of the object are meant for the version that it names.
    let is_superseded = desired.version != candidate.package.manifest.version.to_string();
    let settings =
        if desired.settings.is_null() || is_superseded { &data.released_settings } else { &desired.settings };
    context.instance.redactor.add_settings(settings, Some(&candidate.package));
    let values = match restore(settings.clone()) {
        Ok((values, unfit)) if !refused => {
            tell(context, &unfit);
            Some(values)
        }
        _ => {
            let values = restore(Value::Null).ok().map(|(values, _)| values);
            data.unrestored = Some(patches);
            values
        }
    };
    data.values = values.map(|values| with_global(context, values));
    data.applied = None;
    data.current = Some(candidate);
    data.planned = None;
    Ok(())
}

/// Gives the values of a module the global values of this moment.
pub(super) fn with_global(context: &Context, values: Values) -> Values {
    if !context.instance.id.is_module() {
        return values;
    }
    let global = context.services.platform.borrow().global();
    values.with_global(global)
}

fn restored(package: Arc<Package>, settings: Value, patches: &Patches) -> Result<(Values, Vec<Unfit>), Vec<Problem>> {
    let bytes = barbless_domain::limits::GuestLimits::default().values_bytes;
    Values::restored(package, settings, patches, bytes)
}

/// What a hook set before and does not fit any more is no reason to stop: the hook will set what does.
fn tell(context: &Context, unfit: &[Unfit]) {
    for Unfit { hook, problems } in unfit {
        let why: Vec<String> = problems.iter().map(ToString::to_string).collect();
        let why = why.join("; ");
        tracing::warn!(application = %context.instance.id, hook, why, "values set by the hook are dropped");
        let text = format!("warning: the values set by hook '{hook}' are no longer valid and are dropped: {why}");
        context.notice(Notice::Progress { text });
    }
}

fn values_of(
    package: Arc<Package>,
    settings: Value,
    patches: Patches,
    applied: Option<&Computed>,
) -> Result<Values, Vec<Problem>> {
    let bytes = barbless_domain::limits::GuestLimits::default().values_bytes;
    Values::new(package, settings, patches, applied, bytes)
}

/// One line for each requirement of the package in force that is not met, and why they are unknown if they are.
pub(super) fn check_requirements(context: &Context) -> (Vec<String>, Option<Failure>) {
    let Ok(current) = context.instance.current() else { return Default::default() };
    let manifest = &current.package.manifest;
    let locked = context.services.platform.borrow();
    let (platform, absent) = (locked.clone().seen_by(&manifest.name), context.instance.absent_modules.borrow().clone());
    drop(locked);
    let unmet = manifest.requirements.unmet(&platform).iter().map(ToString::to_string).collect();
    (unmet, manifest.requirements.unknown(&platform, &absent))
}

fn unmet_by(context: &Context, package: &LoadedPackage) -> Vec<String> {
    let platform = context.services.platform.borrow().clone().seen_by(&package.package.manifest.name);
    package.package.manifest.requirements.unmet(&platform).iter().map(ToString::to_string).collect()
}

/// Why the package in force says that its module is not to run; nothing if it is.
///
/// What its hooks have set is left out, so that the answer does not depend on whether the module has run.
pub(super) async fn check_enabled(context: &Context, platform: &Platform) -> Result<Vec<String>, Failure> {
    let package = context.instance.current()?;
    let mut reasons = Vec::new();
    if package.enablers.is_empty() {
        return Ok(reasons);
    }
    let settings = context.instance.intent().desired.settings.clone();
    let own = values_of(Arc::clone(&package.package), settings, Patches::default(), None)
        .map_err(|problems| failure_of(&problems))?;
    let values = Arc::clone(&own.with_global(platform.global()).computed().values);
    let instance = Arc::new(context.instance.identity(&package.package));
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

/// Checks the settings and computes the values.
pub(super) async fn configure(context: &Arc<Context>, settings: Value) -> Result<(), Failure> {
    let mut helm_values = context.instance.data().helm_values.clone();
    let take_over = context.instance.intent().desired.take_over;
    if take_over {
        let history = records::read(context, true).await.map_err(transient)?;
        (helm_values, _) =
            records::values(&history, records::suspended_without_records(context, &history).await.map_err(transient)?);
    }
    configure_with(context, settings, &helm_values).await
}

/// Computes the values again if Helm's have changed since: Helm may upgrade or uninstall a release that awaits adoption.
pub(super) async fn follow_helm_values(
    context: &Arc<Context>,
    helm_values: &Map<String, Value>,
) -> Result<(), Failure> {
    if context.instance.data().helm_values == *helm_values {
        return Ok(());
    }
    let settings = context.instance.intent().desired.settings.clone();
    Box::pin(configure_with(context, settings, helm_values)).await
}

/// Computes the values again with these values of hooks.
pub(super) async fn replace_hook_values(context: &Arc<Context>, patches: Patches) -> Result<(), Failure> {
    context.instance.data().unrestored = Some(patches);
    let settings = context.instance.intent().desired.settings.clone();
    configure(context, settings).await
}

async fn configure_with(
    context: &Arc<Context>,
    settings: Value,
    helm_values: &Map<String, Value>,
) -> Result<(), Failure> {
    let package = context.instance.current()?;
    let (layered, settings) = with_helm_values(&package.package, settings, helm_values);
    context.instance.redactor.add_settings(&settings, Some(&package.package));
    // What hooks have set stays; rules that compare, compare with what was applied last.
    let compute = || {
        let data = context.instance.data();
        if let Some(deployed) = package.deployed_settings.as_ref().filter(|_| data.applied.is_none()) {
            barbless_domain::values::effective_settings(&package.package, &settings, Some(deployed))?;
        }
        if let Some(waiting) = &data.unrestored {
            return restored(Arc::clone(&layered), settings.clone(), waiting);
        }
        let patches = data.values.as_ref().map(|values| values.patches().clone()).unwrap_or_default();
        values_of(Arc::clone(&layered), settings.clone(), patches, data.applied.as_ref())
            .map(|values| (values, Vec::new()))
    };
    let (values, _) = compute().map_err(|problems| failure_of(&problems))?;
    let instance = Arc::new(context.instance.identity(&package.package));
    for checker in &package.checkers {
        let outcome = checker.prepared.check_settings(&instance, &values.computed().settings).await;
        match outcome.answer {
            Ok(Verdict::Allow { warnings }) => {
                for warning in warnings {
                    context.notice(Notice::Progress { text: format!("warning: {warning}") });
                }
            }
            Ok(Verdict::Reject { reason }) => {
                return Err(Failure::new("SettingsRejected", format!("{}: {reason}", checker.path))
                    .hint("fix spec.settings as described in the message"));
            }
            Err(error) => {
                let message = format!("{}: checking the settings: {}", checker.path, crate::report::chain(&error));
                return Err(Failure::new(error.reason(), message).hint(error.hint()));
            }
        }
    }
    let _one_at_a_time = context.instance.committing.lock().await;
    // A hook may have set values while the checks ran; they stay.
    let (values, unfit) = compute().map_err(|problems| failure_of(&problems))?;
    tell(context, &unfit);
    let mut data = context.instance.data();
    data.values = Some(with_global(context, values));
    data.helm_values.clone_from(helm_values);
    data.unrestored = None;
    Ok(())
}

/// Forgets everything that is kept for the application.
pub(super) async fn undeploy(context: &Context) -> Result<(), Failure> {
    super::bindings::stop(context).await;
    let mut data = context.instance.data();
    data.fetched = None;
    data.planned = None;
    data.candidate = None;
    data.current = None;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn problem(message: &str, hint: Option<&str>) -> Problem {
        Problem {
            reason: "BadKey".into(),
            file: "a.yaml".into(),
            line: Some(1),
            column: Some(2),
            path: String::new(),
            message: message.into(),
            hint: hint.map(str::to_owned),
        }
    }

    #[test]
    fn each_problem_has_its_own_hint_and_a_common_one_is_told_once() {
        let told = |problems: &[Problem]| {
            let failure = failure_of(problems);
            (failure.message, failure.hint)
        };
        assert_eq!(told(&[problem("x", Some("h"))]), ("a.yaml:1:2: x".to_owned(), Some("h".to_owned())));
        let same = [problem("x", Some("h")), problem("y", Some("h"))];
        assert_eq!(told(&same), ("a.yaml:1:2: x\na.yaml:1:2: y".to_owned(), Some("h".to_owned())));
        let others = [problem("x", Some("h")), problem("y", None), problem("z", Some("i"))];
        assert_eq!(
            told(&others),
            ("a.yaml:1:2: x\n  help: h\na.yaml:1:2: y\na.yaml:1:2: z\n  help: i".to_owned(), None)
        );
    }
}
