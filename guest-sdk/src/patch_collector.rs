//! What a hook asks the host to do to the cluster.

use serde::Serialize;

use crate::bindings::controllers::barbless::hooks::server_side_apply::Ownership;
use crate::bindings::hooks::barbless::hooks::patch_collector as wit;
use crate::{Result, host};

pub use wit::{Propagation, Subresource};

/// An object to patch or delete.
///
/// ```
/// use barbless_sdk::prelude::*;
///
/// let target = ObjectRef::new("apps/v1", "Deployment", "web");
/// assert_eq!(target.to_string(), "apps/v1 Deployment web");
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ObjectRef {
    pub(crate) wit: wit::ObjectRef,
}

impl ObjectRef {
    /// An object in the namespace of the application, which is the only one that an application may name.
    pub fn new(api_version: impl Into<String>, kind: impl Into<String>, name: impl Into<String>) -> Self {
        let wit = wit::ObjectRef {
            api_version: api_version.into(),
            kind: kind.into(),
            namespace: String::new(),
            name: name.into(),
        };
        Self { wit }
    }

    /// Names the namespace.
    #[must_use]
    pub fn namespace(mut self, namespace: impl Into<String>) -> Self {
        self.wit.namespace = namespace.into();
        self
    }
}

/// An [`ObjectRef`] with the API version and kind of a k8s-openapi type. The hook's crate must depend on k8s-openapi.
/// With the feature `kube`, it also takes the types of `#[derive(CustomResource)]`.
///
/// ```
/// use barbless_sdk::prelude::*;
/// use k8s_openapi::api::apps::v1::Deployment;
///
/// #[hook(kubernetes(name = "workloads", resource = Deployment))]
/// fn stop(ctx: &mut Context) -> Result<()> {
///     ctx.patches().merge_patch(&object_ref!(Deployment, "web"), &json!({"spec": {"replicas": 0}}))
/// }
///
/// let outcome = TestContext::builder().run_hook::<stop>();
/// assert_eq!(outcome.operations()[0].target(), ObjectRef::new("apps/v1", "Deployment", "web"));
/// let binding = barbless_sdk::declaration::KubernetesBinding::new("workloads", "apps/v1", "Deployment");
/// assert_eq!(<stop as Hook>::declaration().bindings, [binding.into()]);
/// ```
#[macro_export]
macro_rules! object_ref {
    ($resource:ty, $name:expr) => {
        $crate::patch_collector::ObjectRef::new($crate::__kind_of!($resource).0, $crate::__kind_of!($resource).1, $name)
    };
}

impl std::fmt::Display for ObjectRef {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} {} ", self.wit.api_version, self.wit.kind)?;
        if !self.wit.namespace.is_empty() {
            write!(f, "{}/", self.wit.namespace)?;
        }
        f.write_str(&self.wit.name)
    }
}

/// Collects operations. Nothing is applied before the hook returns. All operations are then validated, and applied in
/// order if every one is well formed and granted.
///
/// Options come first, the operation last:
///
/// ```
/// use barbless_sdk::prelude::*;
///
/// fn sync(ctx: &mut Context) -> Result<()> {
///     ctx.patches().apply(&json!({
///         "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "state"}, "data": {"phase": "ready"},
///     }))?;
///     let target = ObjectRef::new("apps/v1", "Deployment", "web");
///     ctx.patches().ignore_missing_object().merge_patch(&target, &json!({"spec": {"replicas": 2}}))?;
///     ctx.patches().delete(&ObjectRef::new("v1", "Secret", "old"), Propagation::Background);
///     Ok(())
/// }
///
/// let outcome = TestContext::builder().run(sync);
/// assert_eq!(outcome.operations().len(), 3);
/// assert_eq!(outcome.operations()[0].object()["data"]["phase"], "ready");
/// ```
///
/// Limits: 1 000 operations of at most 1 MiB each and 8 MiB together; a call beyond that aborts the run.
#[derive(Debug, Clone, Copy)]
pub struct Patches<'a> {
    collector: &'a host::Collector,
    options: wit::Options,
    force: bool,
    field_manager: Option<&'a str>,
    /// Set by the options of an apply, so that only a component that uses them needs the contract 0.2.2.
    apply_with: Option<fn(&host::Collector, &str, wit::Options, &Ownership)>,
}

impl<'a> Patches<'a> {
    pub(crate) fn new(collector: &'a host::Collector) -> Self {
        let options = wit::Options { subresource: None, ignore_missing_object: false, on_failure: false };
        Self { collector, options, force: false, field_manager: None, apply_with: None }
    }

    /// The next operation targets this subresource.
    #[must_use]
    pub fn subresource(mut self, subresource: Subresource) -> Self {
        self.options.subresource = Some(subresource);
        self
    }

    /// For the next operation, a missing object is not an error.
    #[must_use]
    pub fn ignore_missing_object(mut self) -> Self {
        self.options.ignore_missing_object = true;
        self
    }

    /// Applies the next operation even if the run fails after it. Use it to report a failure in a status.
    #[must_use]
    pub fn on_failure(mut self) -> Self {
        self.options.on_failure = true;
        self
    }

    /// The next apply takes the fields of other managers instead of failing. It needs the verb `patch` too.
    #[must_use]
    pub fn force(self) -> Self {
        Self { force: true, apply_with: Some(host::apply_with), ..self }
    }

    /// The next apply has a field manager of its own, so it leaves what other hooks have applied to the object.
    #[must_use]
    pub fn field_manager(self, name: &'a str) -> Self {
        Self { field_manager: Some(name), apply_with: Some(host::apply_with), ..self }
    }

    /// Creates an object; it is an error if it exists.
    ///
    /// # Errors
    /// `JsonInvalid` if the object cannot be written as JSON, as for all operations.
    pub fn create<T: Serialize + ?Sized>(self, object: &T) -> Result<()> {
        self.collector.create(&serde_json::to_string(object)?, self.options);
        Ok(())
    }

    /// Creates an object unless it exists.
    ///
    /// # Errors
    /// As [`Patches::create`].
    pub fn create_if_not_exists<T: Serialize + ?Sized>(self, object: &T) -> Result<()> {
        self.collector.create_if_not_exists(&serde_json::to_string(object)?, self.options);
        Ok(())
    }

    /// Creates an object, or replaces it as a whole: fields that are not specified are removed. Prefer
    /// [`Patches::apply`].
    ///
    /// # Errors
    /// As [`Patches::create`].
    pub fn create_or_update<T: Serialize + ?Sized>(self, object: &T) -> Result<()> {
        self.collector.create_or_update(&serde_json::to_string(object)?, self.options);
        Ok(())
    }

    /// Server-side apply: sets only the specified fields. Conflicts with other managers are errors, unless it is
    /// [forced](Patches::force).
    ///
    /// # Errors
    /// As [`Patches::create`].
    pub fn apply<T: Serialize + ?Sized>(self, object: &T) -> Result<()> {
        let object = serde_json::to_string(object)?;
        let ownership = Ownership { force: self.force, field_manager: self.field_manager.map(str::to_owned) };
        match self.apply_with {
            Some(apply) => apply(self.collector, &object, self.options, &ownership),
            None => self.collector.apply(&object, self.options),
        }
        Ok(())
    }

    /// JSON merge patch (RFC 7396). For every kind of patch, the host's identity needs the RBAC verbs `get` and
    /// `update` on the resource.
    ///
    /// # Errors
    /// As [`Patches::create`].
    pub fn merge_patch<T: Serialize + ?Sized>(self, target: &ObjectRef, patch: &T) -> Result<()> {
        self.collector.merge_patch(&target.wit, &serde_json::to_string(patch)?, self.options);
        Ok(())
    }

    /// JSON patch (RFC 6902): a list of operations.
    ///
    /// # Errors
    /// As [`Patches::create`].
    pub fn json_patch<T: Serialize + ?Sized>(self, target: &ObjectRef, patch: &T) -> Result<()> {
        self.collector.json_patch(&target.wit, &serde_json::to_string(patch)?, self.options);
        Ok(())
    }

    /// Replaces the object with the output of the jq program, which must be exactly one object.
    ///
    /// The patch is retried on a conflict; nothing is written if nothing changes. With [`Patches::subresource`]
    /// `Status` the program sees the whole object, and only its status is written. An invalid program fails the
    /// operation with `JqBadProgram`.
    pub fn jq_patch(self, target: &ObjectRef, program: &str) {
        self.collector.jq_patch(&target.wit, program, self.options);
    }

    /// Evicts a Pod, which needs the permission to delete it. An empty namespace is that of the application. The run
    /// fails if a PodDisruptionBudget refuses; a missing Pod is not an error.
    pub fn evict(self, namespace: &str, pod: &str) {
        let metadata = serde_json::json!({"namespace": namespace, "name": pod});
        let eviction = serde_json::json!({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": metadata});
        self.collector.create(&eviction.to_string(), self.options);
    }

    /// Deletes an object without waiting for it to be removed. A missing object is not an error.
    pub fn delete(self, target: &ObjectRef, propagation: Propagation) {
        self.collector.delete(&target.wit, propagation, self.options);
    }
}
