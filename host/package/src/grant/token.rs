//! Secrets that Kubernetes fills with the token of a ServiceAccount.
//!
//! Rendering one needs `create` on `TokenRequest`, with the name of the ServiceAccount. It is the counterpart of the RBAC
//! permission for `serviceaccounts/token`, so that a permission for Secrets is not one for credentials.

use serde_json::Value;

use super::reach::Wanted;
use super::{Verb, kinds};
use crate::identity::{ApplicationId, Gvk, ObjectRef};

/// The name of the operator's ServiceAccount, in whichever namespace it runs.
const OPERATOR_ACCOUNT: &str = "barbless";

/// What a token Secret asks for.
pub(super) struct TokenSecret {
    /// The ServiceAccount.
    pub(super) account: ObjectRef,
    request: Gvk,
}

impl TokenSecret {
    /// `None` for any other object.
    pub(super) fn of(target: &ObjectRef, object: &Value) -> Option<Self> {
        if !target.gvk.is_core("Secret") || object["type"] != "kubernetes.io/service-account-token" {
            return None;
        }
        let name = object["metadata"]["annotations"]["kubernetes.io/service-account.name"].as_str().unwrap_or_default();
        let gvk = Gvk { kind: "ServiceAccount".to_owned(), ..target.gvk.clone() };
        let account = ObjectRef { gvk, namespace: target.namespace.clone(), name: name.to_owned() };
        Some(Self { account, request: kinds::token_request() })
    }

    /// Why no grant allows it.
    pub(super) fn forbidden(&self) -> Option<&'static str> {
        match self.account.name.as_str() {
            "" => Some("the token Secret names no ServiceAccount"),
            OPERATOR_ACCOUNT => Some("the Secret requests a token of the operator's ServiceAccount"),
            _ => None,
        }
    }

    pub(super) fn wanted<'a>(&'a self, application: &'a ApplicationId) -> Wanted<'a> {
        Wanted { verb: Verb::Create, gvk: &self.request, ..Wanted::apply(application, &self.account) }
    }
}
