//! Writes the webhook configurations of modules.

use std::collections::BTreeSet;
use std::sync::Mutex;

use barbless_cluster::{Cluster, Error};
use barbless_package::hook::webhook::WebhookKind;
use barbless_package::hook::webhook::registration::{Endpoint, configuration_name};
use barbless_package::identity::ObjectRef;
use serde_json::Value;
use tokio::sync::watch;

use super::locked;

pub(crate) const ADMISSION: [WebhookKind; 2] = [WebhookKind::Validating, WebhookKind::Mutating];

/// Registers the webhooks of all modules of an operator.
#[derive(Debug)]
pub struct Registrar {
    /// With the operator's own rights: a module's ServiceAccount needs none for webhook configurations.
    pub(crate) cluster: Cluster,
    namespace: String,
    endpoint: Option<watch::Receiver<Endpoint>>,
    /// What is or may be registered, so that a module without webhooks costs no request.
    pub(crate) registered: Mutex<BTreeSet<ObjectRef>>,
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
            tracing::warn!(error = error.chain(), "cannot update a webhook before its module runs");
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

    pub(crate) async fn configure(
        &self,
        module: &str,
        kind: WebhookKind,
        configuration: Option<Value>,
    ) -> Result<(), Error> {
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

    pub(crate) fn has(&self, object: &ObjectRef) -> bool {
        locked(&self.registered).contains(object)
    }
}
