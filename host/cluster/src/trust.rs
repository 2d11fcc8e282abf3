//! Where the operator's certificates are kept, and where clients learn to trust them.

use barbless_package::hook::LabelSelector;
use barbless_package::hook::webhook::WebhookKind;
use barbless_package::hook::webhook::registration::{Endpoint, OPERATOR_LABEL};
use barbless_package::identity::{Gvk, ObjectRef};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::{Stream, StreamExt as _};
use serde_json::{Value, json};

use crate::request::{Target, metadata};
use crate::{Cluster, Error, WatchEvent, WatchSpec};

const MANAGER: &str = "barbless";
const KEYS_FIELD: &str = "generations.json";
const BUNDLE_FIELD: &str = "ca.crt";

/// The objects that hold the certificates of one operator.
#[derive(Debug, Clone)]
pub struct TrustStore {
    cluster: Cluster,
    secret: ObjectRef,
    config_map: ObjectRef,
    webhooks: Option<ObjectRef>,
    modules: bool,
}

/// Certificates and keys as they are stored.
#[derive(Default)]
pub struct StoredKeys {
    /// The document; empty if there is none.
    pub document: Vec<u8>,
    live: Option<Value>,
}

/// An object of version `v1` of its group.
pub(crate) fn v1(group: &str, kind: &str, namespace: &str, name: &str) -> ObjectRef {
    let gvk = Gvk { group: group.to_owned(), version: "v1".to_owned(), kind: kind.to_owned() };
    ObjectRef { gvk, namespace: namespace.to_owned(), name: name.to_owned() }
}

fn blank(object: &ObjectRef) -> Value {
    json!({
        "apiVersion": object.gvk.api_version(), "kind": object.gvk.kind,
        "metadata": {"namespace": object.namespace, "name": object.name},
    })
}

impl TrustStore {
    /// That of the operator of a namespace, with the name of its ValidatingWebhookConfiguration. If it may have
    /// `modules`, their webhooks get the bundle too.
    #[must_use]
    pub fn new(cluster: Cluster, namespace: &str, webhooks: Option<&str>, modules: bool) -> Self {
        Self {
            cluster,
            modules,
            secret: v1("", "Secret", namespace, "barbless-tls"),
            config_map: v1("", "ConfigMap", namespace, "barbless-ca"),
            webhooks: webhooks
                .map(|name| v1("admissionregistration.k8s.io", "ValidatingWebhookConfiguration", "", name)),
        }
    }

    /// Writes bundle and tokens to the webhooks of modules, where they differ.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn publish_to_modules(&self, endpoint: &Endpoint) -> Result<(), Error> {
        if self.modules {
            let (_, written) = self.cluster.refresh_webhooks(&endpoint.namespace, Some(endpoint), false).await?;
            written?;
        }
        Ok(())
    }

    /// Reads the Secret.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn keys(&self) -> Result<StoredKeys, Error> {
        let live = self.cluster.get(&self.secret).await?;
        let document = live.as_ref().and_then(|live| STANDARD.decode(live["data"][KEYS_FIELD].as_str()?).ok());
        Ok(StoredKeys { document: document.unwrap_or_default(), live })
    }

    /// Writes the Secret, unless it has this document already.
    ///
    /// # Errors
    /// Code 409 if it changed since `stored` was read; or if the API server refuses or does not answer.
    pub async fn replace_keys(&self, stored: StoredKeys, document: Vec<u8>) -> Result<StoredKeys, Error> {
        if stored.document == document {
            return Ok(stored);
        }
        let mut secret = stored.live.unwrap_or_else(|| blank(&self.secret));
        secret["data"] = json!({KEYS_FIELD: STANDARD.encode(&document)});
        Ok(StoredKeys { document, live: Some(self.write(&self.secret, &secret).await?) })
    }

    /// The published CA certificates, in PEM.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn bundle(&self) -> Result<Option<String>, Error> {
        let live = self.cluster.get(&self.config_map).await?;
        Ok(live.and_then(|live| live["data"][BUNDLE_FIELD].as_str().map(str::to_owned)))
    }

    /// Writes CA certificates to the ConfigMap and to each webhook, where they differ. A webhook configuration that does
    /// not exist is not created.
    ///
    /// # Errors
    /// If the API server refuses one of them or does not answer; the other is still written.
    pub async fn publish(&self, bundle: &str) -> Result<(), Error> {
        let for_api_server = self.publish_to_webhooks(bundle).await;
        let mut config_map = self.cluster.get(&self.config_map).await?.unwrap_or_else(|| blank(&self.config_map));
        if config_map["data"][BUNDLE_FIELD] != bundle {
            config_map["data"] = json!({BUNDLE_FIELD: bundle});
            self.write(&self.config_map, &config_map).await?;
        }
        for_api_server
    }

    async fn publish_to_webhooks(&self, bundle: &str) -> Result<(), Error> {
        let Some(object) = &self.webhooks else { return Ok(()) };
        let Some(live) = self.cluster.get(object).await? else { return Ok(()) };
        let mut wanted = live.clone();
        let webhooks = wanted.get_mut("webhooks").and_then(Value::as_array_mut).into_iter().flatten();
        for client in webhooks.filter_map(|webhook| webhook.get_mut("clientConfig")?.as_object_mut()) {
            client.insert("caBundle".to_owned(), STANDARD.encode(bundle).into());
        }
        if wanted != live {
            self.write(object, &wanted).await?;
        }
        Ok(())
    }

    /// Yields whenever one of the objects may have changed. The stream has no end.
    pub fn changes(&self) -> impl Stream<Item = ()> + Send + Unpin + use<> {
        let watches = [&self.secret, &self.config_map].into_iter().chain(&self.webhooks).map(|object| {
            let namespace = Some(object.namespace.clone()).filter(|it| !it.is_empty());
            let mut spec = WatchSpec::all(object.gvk.clone(), namespace);
            spec.names = vec![object.name.clone()];
            self.cluster.watch(spec).boxed()
        });
        let of_modules = WebhookKind::ALL.into_iter().filter(|_| self.modules).map(|kind| {
            let match_labels = vec![(OPERATOR_LABEL.to_owned(), self.secret.namespace.clone())];
            let labels = Some(LabelSelector { match_labels, ..LabelSelector::default() });
            self.cluster.watch(WatchSpec { labels, ..WatchSpec::all(kind.gvk(), None) }).boxed()
        });
        futures::stream::select_all(watches.chain(of_modules))
            .filter_map(|event| std::future::ready((!matches!(event, WatchEvent::Failed { .. })).then_some(())))
    }

    async fn write(&self, object: &ObjectRef, body: &Value) -> Result<Value, Error> {
        let resource = self.cluster.resolve(&object.gvk).await?;
        let at = Target { resource: &resource, object };
        match metadata(body, "resourceVersion") {
            Some(_) => self.cluster.replace_in(&at, None, MANAGER, body).await,
            None => self.cluster.create_in(&at, MANAGER, body).await,
        }
    }
}
