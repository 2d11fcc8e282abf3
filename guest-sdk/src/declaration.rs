//! What a component declares about its hooks. The `#[hook]` macro writes it; it can be read in tests.

use crate::bindings::hooks::exports::barbless::hooks::hooks as wit;
use crate::{Context, Result};

pub use wit::{
    ActionBinding, AdmissionBinding, AdmissionRule, BackgroundBinding, Binding, ConversionBinding, FieldRequirement,
    HookDeclaration, KubernetesBinding, LabelOperator, LabelRequirement, LabelSelector, Projection, QueuedBinding,
    RateLimit, ReadinessBinding, ScheduleBinding, WatchEventType,
};

/// A hook. `#[hook]` implements it for a type that has the name of the function.
///
/// ```
/// use barbless_sdk::prelude::*;
/// use barbless_sdk::declaration::Binding;
///
/// #[hook(before_helm, order = 10)]
/// fn password(ctx: &mut Context) -> Result<()> {
///     ctx.values().set("/internal/password", &ctx.random().password(24))
/// }
///
/// assert_eq!(<password as Hook>::declaration().bindings, [Binding::BeforeHelm(10)]);
/// ```
pub trait Hook {
    /// Unique in the component.
    const NAME: &'static str;

    /// Why the hook runs, and how.
    fn declaration() -> HookDeclaration;

    /// The bindings that have their own queue or failure policy.
    fn binding_options() -> Vec<BindingOptions> {
        Vec::new()
    }

    /// What the options `for_each`, `owned` and `finalizer` declare.
    #[doc(hidden)]
    fn controller() -> Option<crate::__private::Controller> {
        None
    }

    /// Calls the function of `from_settings`.
    #[doc(hidden)]
    fn bindings_for(_settings: &str) -> Result<Vec<Binding>> {
        Ok(Vec::new())
    }

    /// Runs it.
    ///
    /// # Errors
    /// Those of the hook.
    fn run(ctx: &mut Context) -> Result<()>;
}

/// Replaces `queue` and `allow_failure` of a hook for one of its bindings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BindingOptions {
    /// Name of the hook.
    pub hook: String,
    /// Kind of the binding.
    pub kind: BindingKind,
    /// Name of the binding.
    pub binding: String,
    /// The queue of its runs.
    pub queue: String,
    /// What a failed run leads to.
    pub on_failure: FailurePolicy,
}

/// The kinds of binding that have a queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum BindingKind {
    /// [`Binding::Schedule`].
    Schedule,
    /// [`Binding::Kubernetes`].
    Kubernetes,
}

/// What a failed run leads to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailurePolicy {
    /// The run is retried, and blocks its queue.
    Retry,
    /// The run is only recorded.
    Ignore,
}

impl Binding {
    /// A schedule, for the function of `from_settings`.
    ///
    /// ```
    /// use barbless_sdk::declaration::{Binding, KubernetesBinding};
    /// use barbless_sdk::prelude::*;
    ///
    /// #[derive(Deserialize)]
    /// struct Settings { schedule: String }
    ///
    /// fn bindings(settings: Settings, instance: &Identity) -> Result<Vec<Binding>> {
    ///     let pods = KubernetesBinding::new("pods", "v1", "Pod").label("app", &instance.name);
    ///     Ok(vec![Binding::schedule("nightly", &settings.schedule), pods.into()])
    /// }
    ///
    /// #[hook(from_settings = bindings)]
    /// fn count(ctx: &mut Context) -> Result<()> {
    ///     ctx.values().set("/internal/pods", &ctx.snapshot("pods")?.len())
    /// }
    ///
    /// let pod = |app: &str| json!({"metadata": {"name": app, "labels": {"app": app}}});
    /// let test = TestContext::builder().settings(json!({"schedule": "@daily"})).objects("pods", vec![pod("test"), pod("other")]);
    /// assert_eq!(test.run_hook::<count>().values()["internal"]["pods"], 1);
    /// ```
    pub fn schedule(name: &str, crontab: &str) -> Self {
        Self::Schedule(ScheduleBinding { name: name.to_owned(), crontab: crontab.to_owned() })
    }
}

impl KubernetesBinding {
    /// All objects of a kind, with the defaults of `kubernetes(…)`. See [`Binding::schedule`] for an example.
    pub fn new(name: &str, api_version: &str, kind: &str) -> Self {
        Self {
            name: name.to_owned(),
            api_version: api_version.to_owned(),
            kind: kind.to_owned(),
            name_selector: Vec::new(),
            label_selector: None,
            field_selector: Vec::new(),
            filter: Projection::Whole,
            execute_on_events: vec![WatchEventType::Added, WatchEventType::Modified, WatchEventType::Deleted],
            execute_on_synchronization: true,
            wait_for_synchronization: true,
            keep_full_objects: false,
            group: None,
            include_snapshots_from: Vec::new(),
            namespace_names: Vec::new(),
            namespace_labels: None,
        }
    }

    /// Adds a name to the name selector.
    #[must_use]
    pub fn named(mut self, name: &str) -> Self {
        self.name_selector.push(name.to_owned());
        self
    }

    /// Selects only objects with this label.
    #[must_use]
    pub fn label(mut self, key: &str, value: &str) -> Self {
        let empty = LabelSelector { match_labels: Vec::new(), match_expressions: Vec::new() };
        self.label_selector.get_or_insert(empty).match_labels.push((key.to_owned(), value.to_owned()));
        self
    }
}

impl From<KubernetesBinding> for Binding {
    fn from(binding: KubernetesBinding) -> Self {
        Self::Kubernetes(binding)
    }
}
