//! Registers the webhook bindings of a module with the API server, and takes them back; `serve` answers them.
//!
//! Admission webhooks come and go with the module. A conversion stays with its definition: see decision 21.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use barbless_package::failure::Failure;
use barbless_package::grant::needs::MissingPermission;
use barbless_package::grant::{Interception, Scope, Verb};
use barbless_package::hook::webhook::registration::Endpoint;
use barbless_package::hook::webhook::{WebhookKind, conversion};
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_release::release::Rendered;
use serde_json::Value;

use self::run::Lists;
use self::serve::ConcurrencyLimiter;
use super::environment::registrar::ADMISSION;
use super::environment::{Environment, cluster_failure, denied, locked};
use super::gate::permissions;
use super::hook_run::HookRunner;
use super::package::LoadedPackage;

mod run;
pub(crate) mod serve;

/// What a module keeps between requests.
pub(crate) struct Webhooks {
    env: Arc<Environment>,
    runner: Arc<HookRunner>,
    admissions: ConcurrencyLimiter,
    /// Apart, because an admission may wait for a list that waits for a conversion.
    conversions: ConcurrencyLimiter,
    /// By group and plural, of the resources that its rules name.
    kinds: Mutex<BTreeMap<(String, String), (Gvk, Scope)>>,
    lists: Lists,
}

impl Webhooks {
    pub(crate) fn new(runner: Arc<HookRunner>) -> Self {
        let (admissions, conversions, kinds, lists) = Default::default();
        Self { env: Arc::clone(&runner.env), runner, admissions, conversions, kinds, lists }
    }
}

fn endpoint(env: &Environment) -> Result<Endpoint, Failure> {
    env.instance.registrar.as_ref().and_then(|it| it.endpoint()).ok_or_else(|| {
        Code::WebhooksNeedHttps
            .failure("the module has webhook bindings, and the operator has no HTTPS server")
            .hint("start the operator with --secure-listen")
    })
}

/// Makes the module's webhook configurations those of the package in force. A webhook that is refused is left out, so that
/// none outlives its grant.
pub(crate) async fn register(webhooks: &Webhooks) -> Result<(), Failure> {
    let package = webhooks.runner.packages.current()?;
    let mut refusal = None;
    if webhooks.env.purpose().is_some() {
        require_permissions(webhooks).await?;
    }
    for kind in ADMISSION {
        let mut admitted = Vec::new();
        for hook in &package.hooks {
            for (_, binding) in Vec::from_iter(hook.declaration.admissions().filter(|(own, _)| *own == kind)) {
                let mut granted = Vec::new();
                for resource in BTreeSet::from_iter(binding.resources()) {
                    granted.push(interception(webhooks, &package, kind, resource).await?);
                }
                match granted.into_iter().collect() {
                    Ok(granted) => admitted.push((binding, granted)),
                    Err::<_, Failure>(failure) => {
                        let message =
                            format!("hook '{}', webhook '{}': {}", hook.name(), binding.name, failure.message);
                        refusal.get_or_insert(Failure { message, ..failure });
                    }
                }
            }
        }
        let configuration = match admitted.as_slice() {
            [] => None,
            admitted => Some(endpoint(&webhooks.env)?.configuration(webhooks.env.id.name(), kind, admitted)),
        };
        if let Some(registrar) = &webhooks.env.instance.registrar {
            registrar.configure(webhooks.env.id.name(), kind, configuration).await.map_err(cluster_failure)?;
        }
    }
    let Some(refusal) = refusal else { return Ok(()) };
    // The hint covers all webhooks, and not only the first that was refused.
    let all = require_permissions(webhooks).await.err();
    let hint = all.filter(|it| it.reason == Code::NotGranted && it.reason == refusal.reason).and_then(|it| it.hint);
    Err(Failure { hint: hint.or(refusal.hint), ..refusal })
}

/// Removes the module's webhook configurations. It needs no package.
pub(crate) async fn unregister(env: &Environment) -> Result<(), Failure> {
    let Some(registrar) = &env.instance.registrar else { return Ok(()) };
    registrar.withdraw(env.id.name()).await.map_err(cluster_failure)
}

/// Requires the permissions that registering would need, and returns the resources whose kind is unknown.
pub(crate) async fn require_permissions(webhooks: &Webhooks) -> Result<Vec<String>, Failure> {
    let (id, package) = (&webhooks.env.id, webhooks.runner.packages.current()?);
    let (mut missing, mut unknown) = (Vec::new(), Vec::new());
    for (kind, binding) in package.hooks.iter().flat_map(|hook| hook.declaration.admissions()) {
        let verb = if kind == WebhookKind::Mutating { Verb::Mutate } else { Verb::Validate };
        for (group, plural) in binding.resources() {
            match Box::pin(webhooks.env.cluster.kind_of(group, plural)).await.map_err(cluster_failure)? {
                Some((gvk, scope)) => {
                    missing.extend(MissingPermission::of_webhook(id, &package.grant, verb, &gvk, scope))
                }
                None => unknown.push(format!("{plural}.{group}")),
            }
        }
    }
    permissions::require(&webhooks.env, &package.requested, &missing).map(|()| unknown)
}

/// What a webhook gets of a resource, or why nothing. The outer error says that this is not known.
async fn interception(
    webhooks: &Webhooks,
    package: &LoadedPackage,
    kind: WebhookKind,
    (group, plural): (&str, &str),
) -> Result<Result<Interception, Failure>, Failure> {
    let (kinds, key) = (&webhooks.kinds, (group.to_owned(), plural.to_owned()));
    let mut found = locked(kinds).get(&key).cloned();
    if found.is_none() {
        found = Box::pin(webhooks.env.cluster.kind_of(group, plural)).await.map_err(cluster_failure)?;
        locked(kinds).extend(found.clone().map(|found| (key, found)));
    }
    Ok(match found {
        Some((gvk, scope)) => {
            let grant = permissions::with_granted(&webhooks.env, &package.grant);
            Interception::of(&webhooks.env.id, &grant, kind, &gvk, plural, scope).map_err(denied)
        }
        None => Err(Code::KindNotServed
            .failure(format!("the cluster has no resource {plural} in group {group:?}"))
            .hint("add its CRD to crds/, or require the module that provides it")),
    })
}

/// What becomes of `spec.conversion` in the definitions of a module.
#[derive(Default)]
pub(crate) struct Conversions {
    held: Vec<(ObjectRef, Value)>,
    dropped: Vec<(ObjectRef, Value)>,
}

impl Conversions {
    /// Puts the webhook into the definitions before they are applied: no version is ever served without its conversion.
    pub(crate) fn prepare(
        env: &Environment,
        package: &LoadedPackage,
        definitions: &mut [Rendered],
        is_dry_run: bool,
    ) -> Result<Self, Failure> {
        let hooks = || package.hooks.iter().map(|hook| &hook.declaration);
        conversion::check(hooks(), &Vec::from_iter(definitions.iter().map(|it| &it.object)))?;
        let mut conversions = Self::default();
        if is_dry_run {
            return Ok(conversions);
        }
        for Rendered { object, .. } in definitions {
            let target = WebhookKind::Conversion.object(object["metadata"]["name"].as_str().unwrap_or_default());
            if hooks().flat_map(|hook| hook.conversions()).any(|it| it.crd_name == target.name) {
                let part = endpoint(env)?.conversion(env.id.name(), &target.name);
                // The check has found versions in `spec`, so it is an object.
                object["spec"]["conversion"] = part["spec"]["conversion"].clone();
                conversions.held.push((target, part));
            } else if env.instance.registrar.as_ref().is_some_and(|it| it.has(&target)) {
                conversions.dropped.push((target, conversion::successor(object)?));
            }
        }
        Ok(conversions)
    }

    /// After `manager` has applied the definitions, which has shown that they are the module's.
    pub(crate) async fn register(self, env: &Environment, manager: &str) -> Result<(), Failure> {
        let Some(registrar) = &env.instance.registrar else { return Ok(()) };
        for (target, part) in self.held {
            registrar.cluster.hold_conversion(&target, &part).await.map_err(cluster_failure)?;
        }
        for (target, successor) in self.dropped {
            registrar.cluster.hand_over_conversion(&target, manager, &successor).await.map_err(cluster_failure)?;
            locked(&registrar.registered).remove(&target);
        }
        Ok(())
    }
}
