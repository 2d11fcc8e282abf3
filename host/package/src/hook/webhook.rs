//! Webhook bindings: hooks of modules that answer the API server.
//!
//! Here are what a hook declares, what it is asked and what it may answer. What it may intercept is a matter of its grant.

pub mod conversion;
pub mod registration;
pub mod response;
#[cfg(test)]
mod tests;

use std::fmt;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::hook::LabelSelector;
use crate::run::RunOutcome;

/// What a webhook is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum WebhookKind {
    /// It allows or denies.
    Validating,
    /// It may also change the object.
    Mutating,
    /// It converts custom resources.
    Conversion,
}

impl WebhookKind {
    /// All of them.
    pub const ALL: [Self; 3] = [Self::Validating, Self::Mutating, Self::Conversion];

    /// The word in paths, records and test cases.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Validating => "validating",
            Self::Mutating => "mutating",
            Self::Conversion => "conversion",
        }
    }
}

/// A validating or mutating webhook.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AdmissionBinding {
    /// A DNS name, unique among the module's webhooks of its kind.
    pub name: String,
    /// Requests that match any of them are sent.
    pub rules: Vec<AdmissionRule>,
    /// `failurePolicy: Ignore`.
    pub ignore_failure: bool,
    /// How long the API server waits.
    pub timeout_seconds: u32,
    /// Labels of the object.
    pub label_selector: Option<LabelSelector>,
    /// Labels of its namespace.
    pub namespace_labels: Option<LabelSelector>,
    /// Names and CEL expressions.
    pub match_conditions: Vec<(String, String)>,
}

/// A rule, as a webhook configuration has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AdmissionRule {
    /// Groups.
    pub api_groups: Vec<String>,
    /// Versions, or `*`.
    pub api_versions: Vec<String>,
    /// Plural names, each perhaps with a subresource.
    pub resources: Vec<String>,
    /// `CREATE`, `UPDATE`, `DELETE`, `CONNECT` or `*`.
    pub operations: Vec<String>,
    /// `Cluster`, `Namespaced` or `*`.
    pub scope: String,
}

impl AdmissionBinding {
    /// Group and plural name of what its rules name; a pair may come more than once.
    pub fn resources(&self) -> impl Iterator<Item = (&str, &str)> {
        self.rules.iter().flat_map(|rule| {
            let plurals = || rule.resources.iter().filter_map(|resource| resource.split('/').next());
            rule.api_groups.iter().flat_map(move |group| plurals().map(move |plural| (group.as_str(), plural)))
        })
    }
}

/// Conversions between versions of a custom resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConversionBinding {
    /// Unique among the conversion bindings of the hook.
    pub name: String,
    /// `<plural>.<group>`.
    pub crd_name: String,
    /// From and to, each with or without the group.
    pub conversions: Vec<(String, String)>,
}

impl ConversionBinding {
    /// From and to, without the group of the definition.
    pub fn steps(&self) -> impl Iterator<Item = (&str, &str)> {
        self.conversions.iter().map(|(from, to)| (bare(&self.crd_name, from), bare(&self.crd_name, to)))
    }
}

fn group_of(crd_name: &str) -> &str {
    crd_name.split_once('.').map_or("", |(_, group)| group)
}

/// A version without the group of this definition. Another group stays, and so matches nothing.
fn bare<'a>(crd_name: &str, version: &'a str) -> &'a str {
    version.split_once('/').filter(|(group, _)| *group == group_of(crd_name)).map_or(version, |(_, version)| version)
}

/// What one run of a hook is asked.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Review {
    /// Kind of the binding.
    pub kind: WebhookKind,
    /// Its name.
    pub binding: String,
    /// The field `request` of an AdmissionReview or ConversionReview.
    pub request: Value,
}

/// What a hook answers.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reply {
    /// The request may pass.
    Allow {
        /// For the client.
        warnings: Vec<String>,
        /// What a mutating hook made of the object.
        object: Option<Value>,
    },
    /// It may not, for this reason.
    Deny(String),
    /// The objects in the desired version.
    Converted(Vec<Value>),
}

impl Review {
    /// The objects in the request.
    pub fn objects(&self) -> impl Iterator<Item = &Value> {
        let listed = self.request["objects"].as_array().into_iter().flatten();
        [&self.request["object"], &self.request["oldObject"]].into_iter().filter(|it| !it.is_null()).chain(listed)
    }

    /// What a run record keeps: who asked what about which object. The objects belong to others, and are left out.
    #[must_use]
    pub fn outline(&self) -> Self {
        let text = |pointer| {
            let text = self.request.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
            text.chars().take(253).collect::<String>()
        };
        let request = match self.kind {
            WebhookKind::Conversion => json!({
                "from": text("/objects/0/apiVersion"), "to": text("/desiredAPIVersion"), "count": self.objects().count(),
            }),
            WebhookKind::Validating | WebhookKind::Mutating => json!({
                "operation": text("/operation"), "kind": text("/kind/kind"), "namespace": text("/namespace"),
                "name": text("/name"), "user": text("/userInfo/username"), "dryRun": self.request["dryRun"] == true,
            }),
        };
        Self { kind: self.kind, binding: self.binding.clone(), request }
    }

    /// What is wrong with a run that returned well.
    #[must_use]
    pub fn misfit(&self, outcome: &RunOutcome) -> Option<String> {
        if !outcome.operations.is_empty() || !outcome.values.is_empty() || !outcome.outputs.is_empty() {
            return Some("a webhook run cannot request operations or change values".to_owned());
        }
        let kind = self.kind.as_str();
        match (self.kind, &outcome.reply) {
            (_, None) => Some(format!("it did not respond to the {kind} request")),
            (WebhookKind::Conversion, Some(Reply::Converted(objects))) => self.misconverted(objects),
            (WebhookKind::Mutating, Some(Reply::Allow { object: Some(object), .. })) => {
                let before = &self.request["object"];
                if !before.is_object() || !object.is_object() {
                    return Some(
                        "a mutation must return an object, and a DELETE request has none to mutate".to_owned(),
                    );
                }
                let version = (before["apiVersion"] != object["apiVersion"]).then(|| "/apiVersion".to_owned());
                version.or_else(|| crate::grant::tampered(before, object)).map(|what| format!("it changed {what}"))
            }
            (
                WebhookKind::Validating | WebhookKind::Mutating,
                Some(Reply::Allow { object: None, .. } | Reply::Deny(_)),
            ) => None,
            (_, Some(_)) => Some(format!("its response does not match a {kind} request")),
        }
    }

    fn misconverted(&self, objects: &[Value]) -> Option<String> {
        let (given, desired) = (self.objects().count(), &self.request["desiredAPIVersion"]);
        if objects.len() != given {
            return Some(format!("it returned {} objects for {given}", objects.len()));
        }
        self.objects().zip(objects).enumerate().find_map(|(index, (before, after))| {
            if after["apiVersion"] != *desired {
                return Some(format!("object {index} does not have the apiVersion {desired}"));
            }
            crate::grant::tampered(before, after).map(|what| format!("it changed {what} of object {index}"))
        })
    }
}

impl Reply {
    /// As test cases expect it.
    #[must_use]
    pub fn document(&self) -> Value {
        match self {
            Self::Allow { warnings, object } => json!({"allowed": true, "warnings": warnings, "object": object}),
            Self::Deny(message) => json!({"allowed": false, "message": message}),
            Self::Converted(objects) => json!({"objects": objects}),
        }
    }
}

/// Without the objects.
impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Allow { warnings, object } => {
                f.write_str(if object.is_some() { "allowed with changes" } else { "allowed" })?;
                warnings.iter().try_for_each(|warning| write!(f, "; warning: {warning}"))
            }
            Self::Deny(message) => write!(f, "denied: {message}"),
            Self::Converted(objects) => write!(f, "converted: {}", objects.len()),
        }
    }
}
