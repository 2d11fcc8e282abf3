//! What the API server is answered.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::Reply;
use crate::failure::Failure;
use crate::json::{KeyOrder, TreeDiff};
use crate::reason::Code;

/// What became of a request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Response {
    /// It may pass.
    Allowed {
        /// For the client.
        warnings: Vec<String>,
        /// Steps of a JSON patch.
        patch: Vec<Value>,
    },
    /// The hook refuses it.
    Denied(String),
    /// It passes unseen: it is outside the grant, or the webhook is gone and its configuration is not yet.
    Skipped,
    /// There is no answer, and the failure policy is `Ignore`.
    Ignored(Failure),
    /// There is no answer, and the failure policy is `Fail`.
    Failed(Failure),
    /// The objects in the desired version.
    Converted(Vec<Value>),
    /// They could not be converted.
    Unconverted(Failure),
}

impl Response {
    /// Of what a hook answered about this object.
    #[must_use]
    pub fn of(reply: Reply, before: &Value) -> Self {
        match reply {
            Reply::Allow { warnings, object } => {
                let patch = object.map(|after| patch_between(before, &after)).unwrap_or_default();
                Self::Allowed { warnings, patch }
            }
            Reply::Deny(message) => Self::Denied(message),
            Reply::Converted(objects) => Self::Converted(objects),
        }
    }

    /// The label of the metric.
    #[must_use]
    pub fn result(&self) -> &'static str {
        match self {
            Self::Allowed { .. } => "allowed",
            Self::Denied(_) => "denied",
            Self::Skipped => "skipped",
            Self::Ignored(_) => "ignored",
            Self::Failed(_) | Self::Unconverted(_) => "failed",
            Self::Converted(_) => "converted",
        }
    }

    /// The AdmissionReview or ConversionReview for the request with this uid.
    #[must_use]
    pub fn review(self, module: &str, uid: &str) -> Value {
        let (api_version, kind) = match self {
            Self::Converted(_) | Self::Unconverted(_) => ("apiextensions.k8s.io/v1", "ConversionReview"),
            _ => ("admission.k8s.io/v1", "AdmissionReview"),
        };
        let told = |Failure { message, hint, .. }| {
            format!("module {module}: {message}{}", hint.map(|hint| format!(" ({hint})")).unwrap_or_default())
        };
        // The API server drops a warning with a line break.
        let warned = |texts: &[String]| Value::from_iter(texts.iter().map(|it| it.replace(char::is_control, " ")));
        let refused = |code: u16, reason: &str, message: String| json!({"allowed": false, "status": {"code": code, "reason": reason, "message": message}});
        let mut response = match self {
            Self::Allowed { warnings, patch } if patch.is_empty() => {
                json!({"allowed": true, "warnings": warned(&warnings)})
            }
            Self::Allowed { warnings, patch } => {
                let patch = STANDARD.encode(Value::Array(patch).to_string());
                json!({"allowed": true, "warnings": warned(&warnings), "patchType": "JSONPatch", "patch": patch})
            }
            Self::Denied(message) => refused(403, "Forbidden", message),
            Self::Skipped => json!({"allowed": true}),
            Self::Ignored(failure) => json!({"allowed": true, "warnings": warned(&[told(failure)])}),
            Self::Failed(failure) => refused(500, Code::InternalError.as_str(), told(failure)),
            Self::Converted(objects) => {
                Value::from_iter([("result", json!({"status": "Success"})), ("convertedObjects", objects.into())])
            }
            Self::Unconverted(failure) => json!({"result": {"status": "Failure", "message": told(failure)}}),
        };
        response["uid"] = uid.into();
        Value::from_iter([("apiVersion", api_version.into()), ("kind", kind.into()), ("response", response)])
    }
}

/// Below a path of this length a value is replaced whole: each step repeats its path.
const PATH_BYTES: usize = 128;

/// The steps of a JSON patch that leads from one object to another. Lists are replaced whole.
fn patch_between(before: &Value, after: &Value) -> Vec<Value> {
    let diff = TreeDiff {
        key_order: KeyOrder::RemovedFirst,
        descend: |it| it.has_maps() && it.path.pointer().len() < PATH_BYTES,
    };
    let mut patch = Vec::new();
    diff.for_each(before, after, |difference| {
        let path = difference.path.pointer();
        patch.push(match (difference.before, difference.after) {
            (_, None) => json!({"op": "remove", "path": path}),
            (None, Some(value)) => json!({"op": "add", "path": path, "value": value}),
            (Some(_), Some(value)) => json!({"op": "replace", "path": path, "value": value}),
        });
    });
    patch
}
