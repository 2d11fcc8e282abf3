//! What tells the API server of a module's webhooks: two configurations, and `spec.conversion` of its definitions.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::{AdmissionBinding, WebhookKind};
use crate::grant::Interception;
use crate::hook::{LabelOperator, LabelRequirement, LabelSelector};
use crate::identity::{Gvk, ObjectRef};
use crate::run::Sum;

/// Label of these objects: the namespace of the operator that answers.
pub const OPERATOR_LABEL: &str = "webhooks.barbless.dev/operator";
/// Label of these objects: the module.
const MODULE_LABEL: &str = "webhooks.barbless.dev/module";
/// Paths are `<ROOT><module>/<kind>/<name>/<token>`.
pub const ROOT: &str = "/modules/";

/// One webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Route {
    /// Whose.
    pub module: String,
    /// What for.
    pub kind: WebhookKind,
    /// Name of the admission binding, or of the definition.
    pub name: String,
}

/// Where the API server reaches the operator.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Origin {
    /// Port 443 of the Service of this name in its namespace.
    Service(String),
    /// `https://host:port`.
    Url(String),
}

/// All that a `clientConfig` is made of.
#[derive(Clone, PartialEq, Eq)]
pub struct Endpoint {
    /// The operator's namespace.
    pub namespace: String,
    /// Its address.
    pub origin: Origin,
    /// Its CA certificates, in PEM.
    pub bundle: String,
    /// The secret behind the tokens in paths.
    pub key: String,
}

impl std::fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Endpoint").field("origin", &self.origin).finish_non_exhaustive()
    }
}

impl WebhookKind {
    /// The kind of object in which such a webhook is registered.
    #[must_use]
    pub fn gvk(self) -> Gvk {
        let (group, kind) = match self {
            Self::Validating => ("admissionregistration.k8s.io", "ValidatingWebhookConfiguration"),
            Self::Mutating => ("admissionregistration.k8s.io", "MutatingWebhookConfiguration"),
            Self::Conversion => ("apiextensions.k8s.io", "CustomResourceDefinition"),
        };
        Gvk { group: group.to_owned(), version: "v1".to_owned(), kind: kind.to_owned() }
    }

    /// Such an object.
    #[must_use]
    pub fn object(self, name: &str) -> ObjectRef {
        ObjectRef { gvk: self.gvk(), namespace: String::new(), name: name.to_owned() }
    }
}

/// The name of both configurations of a module.
#[must_use]
pub fn configuration_name(operator_namespace: &str, module: &str) -> String {
    format!("{module}.{operator_namespace}.barbless.dev")
}

/// Takes the labels of a registration off a definition.
pub fn unlabel(definition: &mut Value) {
    if let Some(Value::Object(labels)) = definition.pointer_mut("/metadata/labels") {
        labels.retain(|key, _| key != OPERATOR_LABEL && key != MODULE_LABEL);
    }
}

impl Endpoint {
    /// Half of a SHA-256, which unlike a whole one cannot be extended.
    fn token(&self, route: &Route) -> String {
        hex::encode(&Sum::of(&(&self.key, route)).digest[..16])
    }

    /// Whether the caller has the token of this webhook. Digests are compared, so the time tells nothing.
    #[must_use]
    pub fn admits(&self, route: &Route, token: &str) -> bool {
        Sum::of(&self.token(route)) == Sum::of(&token)
    }

    /// What a replica shows to another to get the machine code of this name.
    #[must_use]
    pub fn machine_code_token(&self, name: &str) -> String {
        hex::encode(&Sum::of(&(&self.key, "machine code", name)).digest[..16])
    }

    fn client_config(&self, origin: &Origin, module: &str, kind: WebhookKind, name: &str) -> Value {
        let token = self.token(&Route { module: module.to_owned(), kind, name: name.to_owned() });
        let (path, bundle) =
            (format!("{ROOT}{module}/{}/{name}/{token}", kind.as_str()), STANDARD.encode(&self.bundle));
        match origin {
            Origin::Url(origin) => json!({"caBundle": bundle, "url": format!("{origin}{path}")}),
            Origin::Service(name) => {
                json!({"caBundle": bundle, "service": {"namespace": self.namespace, "name": name, "port": 443, "path": path}})
            }
        }
    }

    fn head(&self, module: &str, kind: WebhookKind, name: &str) -> Value {
        let (gvk, labels) = (kind.gvk(), json!({OPERATOR_LABEL: self.namespace, MODULE_LABEL: module}));
        json!({"apiVersion": gvk.api_version(), "kind": gvk.kind, "metadata": {"name": name, "labels": labels}})
    }

    /// The configuration with a module's admission webhooks of one kind, each narrowed to what it may intercept.
    #[must_use]
    pub fn configuration(
        &self,
        module: &str,
        kind: WebhookKind,
        webhooks: &[(&AdmissionBinding, Vec<Interception>)],
    ) -> Value {
        let webhooks = webhooks.iter().map(|(binding, interceptions)| {
            let granted = Vec::from_iter(interceptions.iter().map(Interception::condition)).join(" || ");
            // A condition that uses up the budget of the API server fails the request, whatever the others say. So those of
            // the module are not evaluated outside its grant. No text can break out of the last branch of a conditional.
            let own = binding.match_conditions.iter().map(|(name, it)| (name.as_str(), format!("!({granted}) ? false : {it}")));
            let conditions = std::iter::once(("barbless.dev/granted", granted.clone())).chain(own);
            let mut namespaces = binding.namespace_labels.clone().unwrap_or_default();
            namespaces.match_expressions.push(LabelRequirement {
                key: "kubernetes.io/metadata.name".to_owned(),
                operator: LabelOperator::NotIn,
                values: vec![self.namespace.clone()],
            });
            json!({
                "name": binding.name,
                "clientConfig": self.client_config(&self.origin, module, kind, &binding.name),
                "rules": binding.rules,
                "namespaceSelector": selector(namespaces),
                "objectSelector": selector(binding.label_selector.clone().unwrap_or_default()),
                "matchConditions": Value::from_iter(conditions.map(|(name, it)| json!({"name": name, "expression": it}))),
                "matchPolicy": "Equivalent",
                "failurePolicy": if binding.ignore_failure { "Ignore" } else { "Fail" },
                "timeoutSeconds": binding.timeout_seconds,
                "sideEffects": "None",
                "admissionReviewVersions": ["v1"],
            })
        });
        let mut object = self.head(module, kind, &configuration_name(&self.namespace, module));
        // No grant reaches an object with this label.
        object["metadata"]["labels"]["app.kubernetes.io/name"] = "barbless".into();
        object["webhooks"] = webhooks.collect();
        object
    }

    /// The part of a definition that registers a module for its conversion.
    #[must_use]
    pub fn conversion(&self, module: &str, crd_name: &str) -> Value {
        let client = self.client_config(&self.origin, module, WebhookKind::Conversion, crd_name);
        let webhook = json!({"clientConfig": client, "conversionReviewVersions": ["v1"]});
        let mut object = self.head(module, WebhookKind::Conversion, crd_name);
        object["spec"] = json!({"conversion": {"strategy": "Webhook", "webhook": webhook}});
        object
    }

    /// A live registration with the current bundle and tokens. Only the leader puts its address there.
    #[must_use]
    pub fn refreshed(&self, kind: WebhookKind, live: &Value, as_leader: bool) -> Value {
        let module = live["metadata"]["labels"][MODULE_LABEL].as_str().unwrap_or_default();
        let mut object = live.clone();
        let webhooks: Vec<&mut Value> = match kind {
            WebhookKind::Conversion => object.pointer_mut("/spec/conversion/webhook").into_iter().collect(),
            _ => object.get_mut("webhooks").and_then(Value::as_array_mut).into_iter().flatten().collect(),
        };
        for webhook in webhooks {
            let client = &webhook["clientConfig"];
            let found = match (client["url"].as_str(), client["service"]["path"].as_str()) {
                (Some(url), _) => url.split_once(ROOT).map(|(origin, _)| Origin::Url(origin.to_owned())),
                (_, Some(path)) if path.starts_with(ROOT) => {
                    client["service"]["name"].as_str().map(|name| Origin::Service(name.to_owned()))
                }
                _ => None,
            };
            // Somebody has put a webhook of their own there.
            let Some(found) = found else { continue };
            let name = webhook["name"].as_str().or(live["metadata"]["name"].as_str()).unwrap_or_default();
            webhook["clientConfig"] =
                self.client_config(if as_leader { &self.origin } else { &found }, module, kind, name);
        }
        object
    }
}

fn selector(LabelSelector { match_labels, match_expressions }: LabelSelector) -> Value {
    json!({"matchLabels": BTreeMap::from_iter(match_labels), "matchExpressions": match_expressions})
}
