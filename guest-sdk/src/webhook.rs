//! Admission and conversion webhooks of modules: [`Context::validate`], [`Context::mutate`] and [`Context::convert`].
//!
//! Each calls its closure only in a run of its kind, so a hook can have other bindings too. A webhook run reads values,
//! settings and snapshots; it fails if it requests an operation or sets a value.
//!
//! ```
//! use barbless_sdk::prelude::*;
//!
//! #[hook(mutating(
//!     name = "replicas.example.com",
//!     rule(api_version = "apps/v1", resources("deployments"), operations("CREATE", "UPDATE")),
//!     namespace_labels("stage" = "production"), condition("people" = "!request.userInfo.username.contains(':')"),
//! ))]
//! fn replicas(ctx: &mut Context) -> Result<()> {
//!     ctx.mutate(|request| {
//!         let replicas = &mut request.object["spec"]["replicas"];
//!         if *replicas == 1 {
//!             *replicas = json!(2);
//!         }
//!         Ok(if *replicas == 0 { Verdict::reject("production cannot be scaled to zero") } else { Verdict::allow() })
//!     })
//! }
//!
//! #[hook(conversion(crd = "baskets.example.com", steps("v1" -> "v2", "v2" -> "v1")))]
//! fn baskets(ctx: &mut Context) -> Result<()> {
//!     ctx.convert(|basket, _from, to| {
//!         let (old, new) = if to == "v2" { ("size", "litres") } else { ("litres", "size") };
//!         basket["spec"] = json!({new: basket["spec"][old]});
//!         Ok(())
//!     })
//! }
//!
//! let request = Admission::create(json!({"spec": {"replicas": 1}}));
//! let outcome = TestContext::builder().mutating("replicas.example.com", &request).run(replicas);
//! assert_eq!(outcome.verdict(), Verdict::allow());
//! assert_eq!(outcome.objects(), [json!({"spec": {"replicas": 2}})]);
//!
//! let old = json!({"apiVersion": "example.com/v1", "spec": {"size": 3}});
//! let outcome = TestContext::builder().conversion("baskets.example.com", &[old], "example.com/v2").run(baskets);
//! assert_eq!(outcome.objects(), [json!({"apiVersion": "example.com/v2", "spec": {"litres": 3}})]);
//!
//! let unanswered = TestContext::builder().validating("replicas.example.com", &request).run(replicas);
//! assert_eq!(unanswered.expect_error().code(), "HookBadOutput");
//! ```

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

pub(crate) use crate::bindings::hooks::barbless::hooks::review::{Allowed, Answer};
use crate::optional::Verdict;
use crate::{Cause, Context, Result, host};

/// An admission request.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Admission {
    /// `CREATE`, `UPDATE`, `DELETE` or `CONNECT`.
    pub operation: String,
    /// The requested resource.
    pub resource: Resource,
    /// `status`, `exec`, …; empty for the object itself.
    pub sub_resource: String,
    /// Namespace of the object.
    pub namespace: String,
    /// Its name; empty while the server has yet to generate it.
    pub name: String,
    /// The user who made the request.
    pub user_info: User,
    /// The new object; `null` for `DELETE`.
    pub object: Value,
    /// The existing object; `null` for `CREATE`.
    pub old_object: Value,
    /// `CreateOptions`, `DeleteOptions`, …
    pub options: Value,
    /// Nothing will be stored.
    pub dry_run: bool,
}

/// A resource of the API.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Resource {
    /// Empty for the core group.
    pub group: String,
    /// For example `v1`.
    pub version: String,
    /// The plural name.
    pub resource: String,
}

/// A user, as the API server authenticated them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct User {
    /// Their name.
    pub username: String,
    /// Their groups.
    pub groups: Vec<String>,
    /// What else the authenticator knows.
    pub extra: BTreeMap<String, Vec<String>>,
}

impl Admission {
    /// A creation, for tests.
    pub fn create(object: Value) -> Self {
        Self::of("CREATE", Value::Null, object)
    }

    /// An update, for tests.
    pub fn update(old_object: Value, object: Value) -> Self {
        Self::of("UPDATE", old_object, object)
    }

    /// A deletion, for tests.
    pub fn delete(old_object: Value) -> Self {
        Self::of("DELETE", old_object, Value::Null)
    }

    fn of(operation: &str, old_object: Value, object: Value) -> Self {
        let metadata = object.get("metadata").unwrap_or(&old_object["metadata"]);
        let [namespace, name] = ["namespace", "name"].map(|key| metadata[key].as_str().unwrap_or_default().to_owned());
        Self { operation: operation.to_owned(), namespace, name, object, old_object, ..Self::default() }
    }
}

#[derive(Deserialize)]
struct Conversion {
    #[serde(rename = "desiredAPIVersion")]
    desired: String,
    objects: Vec<Value>,
}

impl Context {
    /// Responds to a validating request; does nothing in other runs.
    ///
    /// # Errors
    /// The errors of `decide`. An error is not a rejection: the failure policy applies.
    pub fn validate(&self, decide: impl FnOnce(&Admission) -> Result<Verdict>) -> Result<()> {
        if let Cause::Validating(_) = self.cause() {
            respond(decide(&serde_json::from_str(&host::review_request())?)?, None);
        }
        Ok(())
    }

    /// Responds to a mutating request with [`Admission::object`] as changed by `decide`; does nothing in other runs.
    ///
    /// # Errors
    /// As [`Context::validate`].
    pub fn mutate(&self, decide: impl FnOnce(&mut Admission) -> Result<Verdict>) -> Result<()> {
        if let Cause::Mutating(_) = self.cause() {
            let mut request: Admission = serde_json::from_str(&host::review_request())?;
            let before = request.object.to_string();
            let verdict = decide(&mut request)?;
            respond(verdict, Some(request.object.to_string()).filter(|after| *after != before));
        }
        Ok(())
    }

    /// Responds to a conversion request; does nothing in other runs. `convert` gets each object with the source and
    /// target versions, such as `v1`. Its `apiVersion` is set afterwards.
    ///
    /// # Errors
    /// The first error of `convert`; the client sees its message.
    pub fn convert(&self, mut convert: impl FnMut(&mut Value, &str, &str) -> Result<()>) -> Result<()> {
        let Cause::Conversion(_) = self.cause() else { return Ok(()) };
        let Conversion { desired, objects } = serde_json::from_str(&host::review_request())?;
        let version = |api_version: &str| api_version.rsplit('/').next().unwrap_or_default().to_owned();
        let (to, mut converted) = (version(&desired), Vec::with_capacity(objects.len()));
        for mut object in objects {
            let from = version(object["apiVersion"].as_str().unwrap_or_default());
            convert(&mut object, &from, &to)?;
            object["apiVersion"] = desired.as_str().into();
            converted.push(object.to_string());
        }
        host::respond(&Answer::Converted(converted));
        Ok(())
    }
}

fn respond(verdict: Verdict, object: Option<String>) {
    host::respond(&match verdict {
        Verdict::Allow(warnings) => Answer::Allow(Allowed { warnings, object }),
        Verdict::Reject(reason) => Answer::Deny(reason),
    });
}
