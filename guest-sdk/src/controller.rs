//! Hooks that run for one object at a time.
//!
//! The option `for_each` of a kubernetes binding makes its hook a controller. The snapshots of its bindings with `owned` have only
//! what that object owns. An error is retried for that object alone, and [`Error::not_yet`] repeats the run after a delay.
//!
//! With the feature `kube`, the types of `#[derive(CustomResource)]` name the kinds:
//!
//! ```
//! use barbless_sdk::prelude::*;
//! use barbless_sdk::testing::Scenario;
//! use k8s_openapi::api::core::v1::ConfigMap;
//!
//! #[derive(kube::CustomResource, Clone, Debug, Deserialize, Serialize, schemars::JsonSchema)]
//! #[kube(group = "example.com", version = "v1", kind = "Site", namespaced)]
//! struct SiteSpec { title: String }
//!
//! #[hook(
//!     kubernetes(name = "sites", resource = Site, for_each, finalizer = "example.com/site"),
//!     kubernetes(name = "pages", resource = ConfigMap, owned),
//! )]
//! fn site(ctx: &mut Context) -> Result<()> {
//!     let site: Site = ctx.object()?;
//!     if ctx.is_cleanup() {
//!         return ctx.emit_event("Closed", &site.spec.title);
//!     }
//!     let mut page = ConfigMap::default();
//!     page.metadata.name = site.metadata.name;
//!     page.data = Some([("index.html".to_owned(), site.spec.title)].into());
//!     ctx.patches().force().apply(&ctx.with_owner(&page)?)
//! }
//!
//! # fn main() {
//! let mut scenario = Scenario::new(TestContext::builder());
//! scenario.cluster().push(json!(Site::new("blog", SiteSpec { title: "Blog".into() })));
//! scenario.reconcile::<site>("blog").expect_ok();
//! assert_eq!(scenario.object("ConfigMap", "blog")["data"]["index.html"], "Blog");
//!
//! scenario.delete("Site", "blog");
//! scenario.reconcile::<site>("blog").expect_ok();
//! assert_eq!(scenario.objects("Site").count() + scenario.objects("ConfigMap").count(), 0);
//! assert_eq!(object_ref!(Site, "blog"), ObjectRef::new("example.com/v1", "Site", "blog"));
//! # }
//! ```

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

pub use crate::bindings::controllers::barbless::hooks::run_state::RunFailure;
use crate::patch_collector::Subresource;
use crate::snapshot::Item;
use crate::{Cause, Context, Error, Result, host};

/// What the name of an Event leaves for that of its object.
const EVENT_PREFIX_BYTES: usize = 253 - 17;

impl Context {
    fn item(&self) -> Result<Item> {
        let is_for_one = matches!(self.cause(), Cause::Events(changes) if changes.len() == 1);
        let item = self.changed().first().filter(|_| is_for_one);
        item.ok_or_else(|| Error::new("WrongStage", "only a run for a binding with `for_each` has an object"))
    }

    /// The API version, kind, name and UID of the object.
    fn reference(&self) -> Result<Value> {
        let item = self.item()?;
        let text = |pointer| item.get::<String>(pointer);
        Ok(json!({
            "apiVersion": text("/apiVersion")?,
            "kind": text("/kind")?,
            "name": item.name(),
            "uid": text("/metadata/uid")?,
        }))
    }

    /// The object that a controller runs for.
    ///
    /// # Errors
    /// `WrongStage` in any other run, as for all methods of controllers; `JsonInvalid` if it does not deserialize as `T`.
    pub fn object<T: DeserializeOwned>(&self) -> Result<T> {
        self.item()?.parse()
    }

    /// Whether the object is being deleted. The host removes the controller's finalizer when such a run succeeds.
    pub fn is_cleanup(&self) -> bool {
        self.item().and_then(|it| it.get::<Value>("/metadata/deletionTimestamp")).is_ok_and(|it| it.is_some())
    }

    /// Why the previous run for the object has failed. Operations stop at the first that is refused, so report it before you
    /// repeat that one. If this run succeeds, another follows without it.
    pub fn last_failure(&self) -> Option<RunFailure> {
        host::last_failure()
    }

    /// Whether the application is being deleted. It can be asked in any run.
    pub fn is_application_deleting(&self) -> bool {
        host::is_application_deleting()
    }

    /// A child with the object as its controlling owner, and in its namespace.
    ///
    /// # Errors
    /// `ObjectInvalid` if the child has no metadata.
    pub fn with_owner<T: Serialize + ?Sized>(&self, child: &T) -> Result<Value> {
        let mut child = serde_json::to_value(child)?;
        let metadata = child.get_mut("metadata").and_then(Value::as_object_mut);
        let metadata = metadata.ok_or_else(|| Error::new("ObjectInvalid", "the child has no metadata"))?;
        let mut owner = self.reference()?;
        owner["controller"] = true.into();
        let mut owners = metadata.get("ownerReferences").and_then(Value::as_array).cloned().unwrap_or_default();
        owners.retain(|it| it["uid"] != owner["uid"]);
        owners.push(owner);
        metadata.insert("ownerReferences".to_owned(), owners.into());
        let namespace = self.item()?.namespace();
        if !namespace.is_empty() {
            metadata.insert("namespace".to_owned(), namespace.into());
        }
        Ok(child)
    }

    /// An entry for `status.conditions`. It keeps the `lastTransitionTime` of the object's entry if that has the same status.
    ///
    /// # Errors
    /// `JsonInvalid` if the conditions of the object are not a list.
    pub fn condition(&self, kind: &str, is_true: bool, reason: &str, message: &str) -> Result<Value> {
        let item = self.item()?;
        let status = if is_true { "True" } else { "False" };
        let earlier = item.get::<Vec<Value>>("/status/conditions")?.unwrap_or_default();
        let earlier = earlier.iter().find(|it| it["type"] == kind && it["status"] == status);
        let since = earlier.and_then(|it| it["lastTransitionTime"].as_str());
        Ok(json!({
            "type": kind,
            "status": status,
            "reason": reason,
            "message": message,
            "lastTransitionTime": since.map_or_else(|| self.now().to_string(), str::to_owned),
            "observedGeneration": item.get::<i64>("/metadata/generation")?.unwrap_or_default(),
        }))
    }

    /// Applies the status of the object with force, even if the hook then returns an error. It needs `apply` and `patch`.
    ///
    /// # Errors
    /// `JsonInvalid` if it cannot be written as JSON.
    pub fn set_status<T: Serialize + ?Sized>(&self, status: &T) -> Result<()> {
        let reference = self.reference()?;
        let object = json!({
            "apiVersion": reference["apiVersion"],
            "kind": reference["kind"],
            "metadata": {"name": reference["name"], "namespace": self.item()?.namespace()},
            "status": serde_json::to_value(status)?,
        });
        self.patches().subresource(Subresource::Status).ignore_missing_object().on_failure().force().apply(&object)
    }

    /// Creates an Event of the type `Normal` for the object, even if the hook then returns an error. The same text makes one Event
    /// for each generation. It needs `create` on Events.
    ///
    /// # Errors
    /// See [`Context::object`].
    pub fn emit_event(&self, reason: &str, message: &str) -> Result<()> {
        self.emit("Normal", reason, message)
    }

    /// The same with the type `Warning`.
    ///
    /// # Errors
    /// See [`Context::object`].
    pub fn emit_warning(&self, reason: &str, message: &str) -> Result<()> {
        self.emit("Warning", reason, message)
    }

    fn emit(&self, kind: &str, reason: &str, message: &str) -> Result<()> {
        let item = self.item()?;
        let mut involved = self.reference()?;
        involved["namespace"] = item.namespace().into();
        let identity = json!([involved, item.get::<i64>("/metadata/generation")?, kind, reason, message]);
        let name = item.name();
        let prefix = name.get(..EVENT_PREFIX_BYTES).unwrap_or(&name).trim_end_matches(['.', '-']);
        // The API server wants the Events of a cluster-scoped object there.
        let namespace = Some(item.namespace()).filter(|it| !it.is_empty()).unwrap_or_else(|| "default".to_owned());
        let now = self.now().to_string();
        self.patches().on_failure().create_if_not_exists(&json!({
            "apiVersion": "v1",
            "kind": "Event",
            "metadata": {"name": format!("{prefix}.{:016x}", fnv(&identity.to_string())), "namespace": namespace},
            "involvedObject": involved,
            "type": kind,
            "reason": reason,
            "message": message,
            "source": {"component": self.instance().package_name},
            "firstTimestamp": now,
            "lastTimestamp": now,
            "count": 1,
        }))
    }
}

/// FNV-1a. Unlike the hasher of the standard library, it stays the same in a rebuilt component.
fn fnv(text: &str) -> u64 {
    text.bytes().fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}
