//! Registers the webhook bindings of a module with the API server, and takes them back; `serve` answers them.
//!
//! Admission webhooks come and go with the module. A conversion stays with its definition: see decision 21.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_cluster::{Cluster, Error};
use barbless_domain::event::Failure;
use barbless_domain::grant::Interception;
use barbless_domain::identity::ObjectRef;
use barbless_domain::release::Rendered;
use barbless_domain::webhook::registration::{Endpoint, configuration_name};
use barbless_domain::webhook::{WebhookKind, conversion};
use serde_json::Value;
use tokio::sync::watch;

use super::Context;
use super::hooks::denied;
use super::instance::LoadedPackage;
use super::release::cluster_failure;

mod run;
mod serve;

pub(super) use serve::Serving;

const ADMISSION: [WebhookKind; 2] = [WebhookKind::Validating, WebhookKind::Mutating];

/// Registers the webhooks of all modules of an operator.
#[derive(Debug)]
pub struct Registrar {
    /// With the operator's own rights: a module's ServiceAccount needs none for webhook configurations.
    cluster: Cluster,
    namespace: String,
    endpoint: Option<watch::Receiver<Endpoint>>,
    /// What is or may be registered, so that a module without webhooks costs no request.
    registered: Mutex<BTreeSet<ObjectRef>>,
}

impl Registrar {
    /// That of the operator of a namespace; one without HTTPS has no endpoint.
    pub fn new(cluster: Cluster, namespace: &str, endpoint: Option<watch::Receiver<Endpoint>>) -> Self {
        Self { cluster, namespace: namespace.to_owned(), endpoint, registered: Mutex::default() }
    }

    /// Takes over what earlier leaders registered; before any module starts.
    pub async fn resume(&self) -> Result<(), Error> {
        let (found, written) = self.cluster.refresh_webhooks(&self.namespace, self.endpoint().as_ref(), true).await?;
        if let Err(error) = written {
            tracing::warn!(error = error.chain(), "a webhook is not brought up to date before its module runs");
        }
        locked(&self.registered).extend(found);
        Ok(())
    }

    pub fn endpoint(&self) -> Option<Endpoint> {
        self.endpoint.as_ref().map(|it| it.borrow().clone())
    }

    /// Removes the admission webhooks of a module.
    pub async fn withdraw(&self, module: &str) -> Result<(), Error> {
        for kind in ADMISSION {
            self.configure(module, kind, None).await?;
        }
        Ok(())
    }

    async fn configure(&self, module: &str, kind: WebhookKind, configuration: Option<Value>) -> Result<(), Error> {
        let object = kind.object(&configuration_name(&self.namespace, module));
        match configuration {
            Some(configuration) => {
                // Before the write, whose answer may be lost.
                locked(&self.registered).insert(object.clone());
                Box::pin(self.cluster.put_webhooks(&object, &configuration)).await
            }
            None if self.has(&object) => Box::pin(self.cluster.delete_webhooks(&object)).await,
            None => Ok(()),
        }
    }

    fn has(&self, object: &ObjectRef) -> bool {
        locked(&self.registered).contains(object)
    }
}

fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    // Each change is one insertion or removal.
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

fn endpoint(context: &Context) -> Result<Endpoint, Failure> {
    context.instance.registrar.as_ref().and_then(|it| it.endpoint()).ok_or_else(|| {
        Failure::new("WebhooksNeedHttps", "the module has webhook bindings, and the operator has no HTTPS server")
            .hint("start the operator with --secure-listen")
    })
}

/// Makes the module's webhook configurations those of the package in force. A webhook that is refused is left out, so that
/// none outlives its grant.
pub(super) async fn register(context: &Arc<Context>) -> Result<(), Failure> {
    let package = context.instance.current()?;
    let mut refusal = None;
    for kind in ADMISSION {
        let mut webhooks = Vec::new();
        for hook in &package.hooks {
            for (_, binding) in Vec::from_iter(hook.declaration.admissions().filter(|(own, _)| *own == kind)) {
                let mut granted = Vec::new();
                for resource in BTreeSet::from_iter(binding.resources()) {
                    granted.push(interception(context, &package, kind, resource).await?);
                }
                match granted.into_iter().collect() {
                    Ok(granted) => webhooks.push((binding, granted)),
                    Err::<_, Failure>(failure) => {
                        let message =
                            format!("hook '{}', webhook '{}': {}", hook.name(), binding.name, failure.message);
                        refusal.get_or_insert(Failure { message, ..failure });
                    }
                }
            }
        }
        let configuration = match webhooks.as_slice() {
            [] => None,
            webhooks => Some(endpoint(context)?.configuration(context.instance.id.name(), kind, webhooks)),
        };
        if let Some(registrar) = &context.instance.registrar {
            registrar.configure(context.instance.id.name(), kind, configuration).await.map_err(cluster_failure)?;
        }
    }
    refusal.map_or(Ok(()), Err)
}

/// Removes the module's webhook configurations. It needs no package.
pub(super) async fn unregister(context: &Arc<Context>) -> Result<(), Failure> {
    let Some(registrar) = &context.instance.registrar else { return Ok(()) };
    registrar.withdraw(context.instance.id.name()).await.map_err(cluster_failure)
}

/// What a webhook gets of a resource, or why nothing. The outer error says that this is not known.
async fn interception(
    context: &Context,
    package: &LoadedPackage,
    kind: WebhookKind,
    (group, plural): (&str, &str),
) -> Result<Result<Interception, Failure>, Failure> {
    let (kinds, key) = (&context.instance.serving.kinds, (group.to_owned(), plural.to_owned()));
    let mut found = locked(kinds).get(&key).cloned();
    if found.is_none() {
        found = Box::pin(context.services.cluster.kind_of(group, plural)).await.map_err(cluster_failure)?;
        locked(kinds).extend(found.clone().map(|found| (key, found)));
    }
    Ok(match found {
        Some((gvk, scope)) => {
            Interception::of(&context.instance.id, &package.grant, kind, &gvk, plural, scope).map_err(denied)
        }
        None => Err(Failure::new("KindNotServed", format!("the cluster has no resource {plural} in group {group:?}"))
            .hint("put its definition into crds/, or require the module that has it")),
    })
}

/// What becomes of `spec.conversion` in the definitions of a module.
#[derive(Default)]
pub(super) struct Conversions {
    held: Vec<(ObjectRef, Value)>,
    dropped: Vec<(ObjectRef, Value)>,
}

impl Conversions {
    /// Puts the webhook into the definitions before they are applied: no version is ever served without its conversion.
    pub(super) fn prepare(
        context: &Context,
        package: &LoadedPackage,
        definitions: &mut [Rendered],
    ) -> Result<Self, Failure> {
        let hooks = || package.hooks.iter().map(|hook| &hook.declaration);
        conversion::check(hooks(), &Vec::from_iter(definitions.iter().map(|it| &it.object)))?;
        let mut conversions = Self::default();
        for Rendered { object, .. } in definitions {
            let target = WebhookKind::Conversion.object(object["metadata"]["name"].as_str().unwrap_or_default());
            if hooks().flat_map(|hook| hook.conversions()).any(|it| it.crd_name == target.name) {
                let part = endpoint(context)?.conversion(context.instance.id.name(), &target.name);
                // The check has found versions in `spec`, so it is an object.
                object["spec"]["conversion"] = part["spec"]["conversion"].clone();
                conversions.held.push((target, part));
            } else if context.instance.registrar.as_ref().is_some_and(|it| it.has(&target)) {
                conversions.dropped.push((target, conversion::successor(object)?));
            }
        }
        Ok(conversions)
    }

    /// After `manager` has applied the definitions, which has shown that they are the module's.
    pub(super) async fn register(self, context: &Context, manager: &str) -> Result<(), Failure> {
        let Some(registrar) = &context.instance.registrar else { return Ok(()) };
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
