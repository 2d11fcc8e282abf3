//! Delegated authentication and authorization: the API server says who a caller is and what they may do.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::request::Target;
use crate::trust::v1;
use crate::{Cluster, Error};

/// A user of the cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(default)]
pub struct User {
    /// The name.
    pub username: String,
    /// Tells users of one name apart.
    pub uid: String,
    /// The groups.
    pub groups: Vec<String>,
    /// What else the authenticator says, such as the scopes of a token.
    pub extra: BTreeMap<String, Vec<String>>,
}

/// What a user wants to do, in the terms of RBAC.
#[derive(Debug, Clone, Copy, Default, Serialize)]
pub struct Access<'a> {
    /// The verb.
    pub verb: &'a str,
    /// API group of the resource.
    pub group: &'a str,
    /// The resource.
    pub resource: &'a str,
    /// Its subresource, or empty.
    pub subresource: &'a str,
    /// Empty for all namespaces.
    pub namespace: &'a str,
    /// Empty for all objects.
    pub name: &'a str,
}

impl Cluster {
    /// Whose bearer token this is; nobody's if the API server does not accept it.
    ///
    /// # Errors
    /// If the API server refuses the TokenReview or does not answer.
    pub async fn review_token(&self, token: &str) -> Result<Option<User>, Error> {
        let status = self.review("authentication.k8s.io", "TokenReview", json!({"token": token})).await?;
        Ok(User::deserialize(&status["user"]).ok().filter(|_| status["authenticated"] == true))
    }

    /// The name of the user whose credentials this client has.
    pub async fn own_user_name(&self) -> Result<String, Error> {
        let status = self.review("authentication.k8s.io", "SelfSubjectReview", Value::Null).await?;
        Ok(status["userInfo"]["username"].as_str().unwrap_or_default().to_owned())
    }

    /// Whether a user may do something.
    ///
    /// # Errors
    /// If the API server refuses the SubjectAccessReview or does not answer.
    pub async fn review_access(&self, user: &User, access: Access<'_>) -> Result<bool, Error> {
        let User { username, uid, groups, extra } = user;
        let spec =
            json!({"user": username, "uid": uid, "groups": groups, "extra": extra, "resourceAttributes": access});
        Ok(self.review("authorization.k8s.io", "SubjectAccessReview", spec).await?["allowed"] == true)
    }

    /// The CAs whose client certificates the API server accepts, in PEM.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn client_authorities(&self) -> Result<Option<String>, Error> {
        let live = self.get(&v1("", "ConfigMap", "kube-system", "extension-apiserver-authentication")).await?;
        Ok(live.and_then(|live| live["data"]["client-ca-file"].as_str().map(str::to_owned)))
    }

    pub(crate) async fn review(&self, group: &str, kind: &str, spec: Value) -> Result<Value, Error> {
        let object = v1(group, kind, "", "");
        let resource = self.resolve(&object.gvk).await?;
        let mut review = json!({"apiVersion": object.gvk.api_version(), "kind": kind});
        if !spec.is_null() {
            review["spec"] = spec;
        }
        let answer = self.create_in(&Target { resource: &resource, object: &object }, "barbless", &review).await?;
        Ok(answer["status"].clone())
    }
}
