//! Gives hooks the bindings that depend on the settings. Those pass the same checks as declared ones.

use std::sync::Arc;

use barbless_lifecycle::event::{Answer, Failure};
use barbless_package::attachment::{declared_name, qualify};
use barbless_package::hook::Binding;
use barbless_package::hook::declaration::{ComponentDeclarations, Hooks};
use barbless_package::reason::Code;
use barbless_package::run::Instance;
use barbless_package::values::Computed;
use barbless_sandbox::{CallError, World};
use serde_json::Value;

use super::jq::Filters;
use super::values::visible_to;
use super::{LoadedPackage, Packages, watch_permissions};
use crate::report::{chain, failure_of};

const HINT: &str = "these bindings come from the settings: correct the setting, or the hook";

fn has_any(package: &Arc<LoadedPackage>) -> bool {
    package.all_hooks().any(|(_, hook)| hook.declaration.depends_on_settings())
}

/// The answer to valid settings.
pub(crate) fn answer(packages: &Packages) -> Answer {
    match packages.current().ok().filter(has_any) {
        Some(package) => Answer::Bound(package.all_hooks().map(|(_, hook)| hook.declaration.clone()).collect()),
        None => Answer::Done,
    }
}

/// Gives the active package the bindings of the current values. A deletion, a rollback or an action can start its bindings
/// without a check of the settings.
pub(crate) async fn refresh(packages: &Packages) -> Result<Arc<LoadedPackage>, Failure> {
    let bound = Box::pin(bind(packages, packages.current()?, &packages.documents())).await;
    let bound = bound.map_err(|it| Failure { reason: Code::BindingNotSynchronised.as_str().to_owned(), ..it })?;
    packages.data().current = Some(Arc::clone(&bound));
    Ok(bound)
}

/// A package and its attachments with the bindings for these settings.
pub(crate) async fn bind(
    packages: &Packages,
    package: Arc<LoadedPackage>,
    computed: &Computed,
) -> Result<Arc<LoadedPackage>, Failure> {
    if !has_any(&package) {
        return Ok(package);
    }
    let instance = Arc::new(packages.env.instance.identity(&package.package));
    let mut bound = bind_own(packages, &package, &instance, computed).await?;
    for attached in Arc::make_mut(&mut bound.attachments).packages_mut() {
        *attached = Arc::new(bind_own(packages, attached, &instance, computed).await?);
    }
    Ok(Arc::new(bound))
}

async fn bind_own(
    packages: &Packages,
    package: &LoadedPackage,
    instance: &Arc<Instance>,
    computed: &Computed,
) -> Result<LoadedPackage, Failure> {
    let settings = visible_to(packages, package, computed.clone()).settings;
    let mut declarations = Vec::new();
    for hook in package.hooks.iter().filter(|it| it.declaration.depends_on_settings()) {
        declarations.push(declare(package, hook.name(), instance, &settings).await?);
    }
    let checked = Hooks::check(declarations).map_err(|problems| {
        let failure = failure_of(&problems);
        let hint = Vec::from_iter(failure.hint.as_deref().into_iter().chain([HINT])).join("; ");
        failure.hint(hint)
    })?;
    let mut bound = package.clone();
    for hook in &mut bound.hooks {
        let Some(new) = checked.get(declared_name(hook.name())) else { continue };
        hook.clone_from(new);
        if let Some(attached) = &package.attached {
            qualify(&attached.name, &mut hook.declaration);
        }
    }
    if bound.hooks != package.hooks {
        let env = package.environment(&packages.env);
        bound.filters =
            Filters::read(&env.services.sandbox, &packages.jq, &bound.hooks, &bound.package.bindings).await?;
        bound.grant = watch_permissions::check_all(env, &bound).await?;
    }
    Ok(bound)
}

/// What the component has declared of a hook, with what it returns for the settings.
async fn declare(
    package: &LoadedPackage,
    hook: &str,
    instance: &Arc<Instance>,
    settings: &Value,
) -> Result<ComponentDeclarations, Failure> {
    let linked = package.component(hook)?;
    let more = linked.prepared.bindings_for(hook, instance, settings).await.answer.map_err(|error| match error {
        CallError::Refused { message, .. } => {
            Code::SettingsRejected.failure(format!("the bindings of hook '{hook}': {message}")).hint(HINT)
        }
        error => {
            Failure::new(error.reason(), format!("the bindings of hook '{hook}': {}", chain(&error))).hint(error.hint())
        }
    })?;
    let component = linked.prepared.component();
    let mut hooks = Vec::from_iter(component.hooks().iter().filter(|it| it.name == declared_name(hook)).cloned());
    for declaration in &mut hooks {
        let had_readiness = declaration.readiness().is_some();
        declaration.bindings.extend_from_slice(&more);
        let is_background = |it: &Binding| matches!(it.plain(), Binding::Schedule(_) | Binding::Kubernetes(_));
        if !more.iter().all(is_background) || declaration.readiness().is_some() != had_readiness {
            let message = format!("hook '{hook}': only schedules and kubernetes bindings can come from the settings");
            return Err(Code::BadBinding.failure(message).hint("declare the others with the hook"));
        }
    }
    Ok(ComponentDeclarations { component: linked.path.clone(), hooks, exports_filter: component.has(World::Filter) })
}
