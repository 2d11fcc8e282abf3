//! Unit tests of hooks: `cargo test`, no cluster, no WebAssembly.
//!
//! A [`TestContext`] holds everything that a hook can see. [`TestContext::run`] runs the hook as the host would and
//! returns an [`Outcome`]: the requested operations, the values afterwards, log lines, metrics, and the error if there
//! was one.
//!
//! ```
//! use barbless_sdk::prelude::*;
//!
//! fn heartbeat(ctx: &mut Context) -> Result<()> {
//!     let beat = ctx.labelled(json!({
//!         "apiVersion": "v1",
//!         "kind": "ConfigMap",
//!         "metadata": {"name": ctx.object_name("heartbeat")},
//!         "data": {"time": ctx.now().to_string()},
//!     }))?;
//!     ctx.patches().apply(&beat)
//! }
//!
//! let outcome = TestContext::builder()
//!     .instance("production", "blog")
//!     .now(1_700_000_000_000)
//!     .run(heartbeat);
//! let [Operation::Apply { object, .. }] = outcome.operations() else { panic!("one apply") };
//! assert_eq!(object["metadata"]["name"], "d8a-blog-heartbeat");
//! assert_eq!(object["data"]["time"], "2023-11-14T22:13:20Z");
//! # use barbless_sdk::testing::Operation;
//! ```

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use serde_json::{Value, json};

use crate::bindings::hooks::exports::barbless::hooks::hooks as wit;
use crate::context::{Change, Identity, WatchEventType};
use crate::controller::RunFailure;
use crate::declaration::{BackgroundBinding, Binding, Hook, KubernetesBinding, Projection, QueuedBinding};
use crate::patch_collector::{ObjectRef, Propagation, Subresource};
use crate::{Cause, Context, Result, host, log};

mod document;
mod external;
#[cfg(feature = "jq")]
mod jq;
pub(crate) mod lifecycle;
#[cfg(feature = "scenario")]
mod scenario;
pub(crate) mod state;
#[cfg(test)]
mod tests;
mod webhook;

use state::{Contents, State};

#[cfg(feature = "scenario")]
pub use scenario::Scenario;

/// What a hook sees in a test.
#[derive(Debug, Clone)]
pub struct TestContext {
    state: State,
    trigger: Cause,
    attempt: u32,
    dry_run: bool,
    snapshots: Vec<(String, Given)>,
}

/// What a test said of a snapshot; it is projected once the hook is known.
#[derive(Debug, Clone)]
enum Given {
    Projections(Vec<Value>),
    Objects(Vec<Value>),
    NotSynchronised(String),
}

impl TestContext {
    /// Empty values and settings, the application `test` in namespace `default`, a before-helm run at a fixed time.
    pub fn builder() -> Self {
        Self { state: State::default(), trigger: Cause::BeforeHelm, attempt: 1, dry_run: false, snapshots: Vec::new() }
    }

    /// The values document without the settings, which are merged into its root as in the host.
    #[must_use]
    pub fn values(mut self, values: Value) -> Self {
        self.state.values = values;
        self
    }

    /// The values without what hooks have set. The default is [`TestContext::values`].
    #[must_use]
    pub fn base_values(mut self, values: Value) -> Self {
        self.state.base_values = Some(values);
        self
    }

    /// The effective settings. Paths below their top-level keys are read-only in the values.
    #[must_use]
    pub fn settings(mut self, settings: Value) -> Self {
        self.state.settings = settings;
        self
    }

    /// The snapshot of a binding: the projections of its objects. The names of the objects are taken from
    /// `metadata.name` or, for `fields(…)`, from the field `/metadata/name`.
    #[must_use]
    pub fn snapshot(mut self, binding: impl Into<String>, projections: Vec<Value>) -> Self {
        self.snapshots.push((binding.into(), Given::Projections(projections)));
        self
    }

    /// The snapshot of a binding: whole objects. [`TestContext::run_hook`] selects and projects them as the binding of
    /// the hook says.
    #[must_use]
    pub fn objects(mut self, binding: impl Into<String>, objects: Vec<Value>) -> Self {
        self.snapshots.push((binding.into(), Given::Objects(objects)));
        self
    }

    /// A binding that is not synchronised, for this reason.
    #[must_use]
    pub fn snapshot_not_synchronised(mut self, binding: impl Into<String>, reason: impl Into<String>) -> Self {
        self.snapshots.push((binding.into(), Given::NotSynchronised(reason.into())));
        self
    }

    /// The time of the run, in milliseconds since 1970-01-01T00:00:00Z.
    #[must_use]
    pub fn now(mut self, unix_ms: u64) -> Self {
        self.state.now_unix_ms = unix_ms;
        self
    }

    /// The seed of the random numbers. The same seed gives the same numbers.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        self.state.random = seed;
        self
    }

    /// Namespace and name of the application.
    #[must_use]
    pub fn instance(mut self, namespace: impl Into<String>, name: impl Into<String>) -> Self {
        self.state.instance.namespace = namespace.into();
        self.state.instance.name = name.into();
        self
    }

    /// The hook runs for the module of this name.
    #[must_use]
    pub fn module(mut self, name: impl Into<String>) -> Self {
        self.state.instance.name = name.into();
        self.state.instance.is_module = true;
        self
    }

    /// The labels of a namespace, for bindings with `namespace_labels`. Namespaces that a test does not mention have none.
    #[must_use]
    pub fn namespace_labels(mut self, namespace: &str, labels: &[(&str, &str)]) -> Self {
        let labels: Value = labels.iter().copied().collect();
        self.state.namespaces.push(json!({"metadata": {"name": namespace, "labels": labels}}));
        self
    }

    /// Name and version of the package.
    #[must_use]
    pub fn package(mut self, name: impl Into<String>, version: impl Into<String>) -> Self {
        self.state.instance.package_name = name.into();
        self.state.instance.package_version = version.into();
        self
    }

    /// What triggers the run.
    #[must_use]
    pub fn cause(mut self, cause: Cause) -> Self {
        self.trigger = cause;
        self
    }

    /// A change of an object triggers the run. Several calls make one run with several changes. An object of another
    /// namespace is `<namespace>/<name>`.
    #[must_use]
    pub fn change(mut self, binding: impl Into<String>, event: WatchEventType, name: impl Into<String>) -> Self {
        let name = name.into();
        let (namespace, name) = name.split_once('/').unwrap_or((&self.state.instance.namespace, &name));
        let change = Change { binding: binding.into(), event, namespace: namespace.to_owned(), name: name.to_owned() };
        match &mut self.trigger {
            Cause::Events(changes) => changes.push(change),
            other => *other = Cause::Events(vec![change]),
        }
        self
    }

    /// The previous run of a controller for its object has failed.
    #[must_use]
    pub fn last_failure(mut self, reason: &str, message: &str) -> Self {
        let failure = RunFailure { reason: reason.to_owned(), message: message.to_owned(), operation: None };
        self.state.last_failure = Some(failure);
        self
    }

    /// The application is being deleted.
    #[must_use]
    pub fn application_deleting(mut self) -> Self {
        self.state.is_application_deleting = true;
        self
    }

    /// Which attempt it is.
    #[must_use]
    pub fn attempt(mut self, attempt: u32) -> Self {
        self.attempt = attempt;
        self
    }

    /// Nothing will be applied.
    #[must_use]
    pub fn dry_run(mut self) -> Self {
        self.dry_run = true;
        self
    }

    /// Runs a hook. Snapshots that were given as whole objects are passed unchanged.
    #[must_use = "check the outcome to see whether the hook failed"]
    pub fn run(self, hook: impl FnOnce(&mut Context) -> Result<()>) -> Outcome {
        self.run_with(&[], hook)
    }

    /// Runs a hook by its type, which has the name of the function. In addition to what [`TestContext::run`] does,
    /// snapshots are checked against the declaration: objects are selected by name, label and namespace and projected
    /// by `fields`, bindings that the test does not mention are empty, and a binding that the hook does not have is an
    /// error.
    ///
    /// # Panics
    /// If the test gives a snapshot that the hook does not declare, or whole objects for a `filter` projection, or for
    /// a `jq` projection without the feature `jq`. Give projections then.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// #[hook(kubernetes(
    ///     name = "feeds", api_version = "v1", kind = "ConfigMap", labels("feed" = "yes"), fields("/metadata/name"),
    /// ))]
    /// fn count(ctx: &mut Context) -> Result<()> {
    ///     ctx.values().set("/internal/feeds", &ctx.snapshot("feeds")?.len())
    /// }
    ///
    /// let map = |name: &str, feed: &str| json!({"metadata": {"name": name, "labels": {"feed": feed}}});
    /// let outcome = TestContext::builder().objects("feeds", vec![map("a", "yes"), map("b", "no")]).run_hook::<count>();
    /// assert_eq!(outcome.values()["internal"]["feeds"], 1);
    /// ```
    #[must_use = "check the outcome to see whether the hook failed"]
    pub fn run_hook<H: Hook>(self) -> Outcome {
        let bindings = self.bindings_of::<H>();
        for (name, _) in self.snapshots.iter().filter(|(name, _)| name != Context::RENDERED && name != Context::RELEASE)
        {
            assert!(
                bindings.iter().any(|binding| binding.name == *name),
                "the test gives a snapshot `{name}`, but hook `{}` has no such kubernetes binding",
                H::NAME,
            );
        }
        self.run_with(&bindings, H::run)
    }

    fn bindings_of<H: Hook>(&self) -> Vec<KubernetesBinding> {
        let from_settings = {
            let _guard = host::enter(Rc::new(RefCell::new(self.state.clone())));
            H::bindings_for(&self.state.settings.to_string())
        };
        let from_settings =
            from_settings.unwrap_or_else(|error| panic_with(&format!("`from_settings` failed: {error}")));
        H::declaration()
            .bindings
            .into_iter()
            .chain(from_settings)
            .filter_map(|binding| match binding {
                Binding::Kubernetes(binding)
                | Binding::Queued(QueuedBinding { binding: BackgroundBinding::Kubernetes(binding), .. }) => {
                    Some(binding)
                }
                _ => None,
            })
            .collect()
    }

    fn run_with(mut self, bindings: &[KubernetesBinding], hook: impl FnOnce(&mut Context) -> Result<()>) -> Outcome {
        for binding in bindings {
            self.state.snapshots.insert(binding.name.clone(), Contents::Items(Rc::default()));
        }
        for (name, given) in std::mem::take(&mut self.snapshots) {
            let binding = bindings.iter().find(|binding| binding.name == name);
            self.state.snapshots.insert(name, state::contents(given, binding, &self.state.namespaces));
        }
        if let Cause::Events(changes) = &self.trigger {
            self.state.changes.clone_from(changes);
        }
        self.default_release();
        self.default_task();
        self.state.base_values.get_or_insert_with(|| self.state.values.clone());
        let values = self.state.values.clone();
        let state = Rc::new(RefCell::new(self.state));
        let run = wit::Context { trigger: self.trigger, attempt: self.attempt, dry_run: self.dry_run };
        let mut ctx = Context::new(run, host::Collector::new(Rc::clone(&state)));
        let result = {
            let _guard = host::enter(Rc::clone(&state));
            hook(&mut ctx)
        };
        let state = state.borrow();
        Outcome {
            values: state.effective_values(),
            operations: state.operations.clone(),
            logs: state.logs.clone(),
            metrics: state.metrics.clone(),
            metric_groups: state.metric_groups.clone(),
            request: state.request.clone(),
            answer: state.answers.first().cloned(),
            result: result
                .and_then(|()| webhook::check(&state, &values))
                .and_then(|()| lifecycle::check(ctx.cause(), &state, &values)),
        }
    }
}

/// What a hook did.
#[derive(Debug, Clone, PartialEq)]
pub struct Outcome {
    operations: Vec<Operation>,
    values: Value,
    logs: Vec<LogLine>,
    metrics: Vec<Measurement>,
    metric_groups: BTreeMap<String, Vec<Measurement>>,
    request: Value,
    answer: Option<crate::webhook::Answer>,
    result: Result<()>,
}

impl Outcome {
    /// The requested operations, in order.
    pub fn operations(&self) -> &[Operation] {
        &self.operations
    }

    /// The operations that the host would apply: all after a success or "not yet", and only those marked `on_failure`
    /// after an error.
    pub fn carried_out(&self) -> Vec<&Operation> {
        self.operations
            .iter()
            .filter(|operation| self.result.is_ok() || self.is_waiting() || operation.options().on_failure)
            .collect()
    }

    /// Whether the hook has answered "not yet".
    #[must_use]
    pub fn is_waiting(&self) -> bool {
        self.result.as_ref().is_err_and(|it| it.code() == crate::error::NOT_YET)
    }

    /// The values as the hook left them, with the settings at their root. The host keeps them only after a success.
    pub fn values(&self) -> &Value {
        &self.values
    }

    /// The log lines.
    pub fn logs(&self) -> &[LogLine] {
        &self.logs
    }

    /// The samples that a group has after the run: none if it was expired, and `None` if the run did not touch it.
    pub fn metric_group(&self, group: &str) -> Option<&[Measurement]> {
        self.metric_groups.get(group).map(Vec::as_slice)
    }

    /// The metric samples outside groups.
    pub fn metrics(&self) -> &[Measurement] {
        &self.metrics
    }

    /// What it returned.
    pub fn result(&self) -> &Result<()> {
        &self.result
    }

    /// What it returned, for tests that expect a success and want its error shown otherwise.
    ///
    /// # Panics
    /// If the hook failed.
    #[track_caller]
    pub fn expect_ok(self) -> Self {
        if let Err(error) = &self.result {
            panic_with(&format!("the hook failed: {}: {error}", error.code()));
        }
        self
    }

    /// The error that it returned.
    ///
    /// # Panics
    /// If the hook succeeded.
    #[must_use]
    #[track_caller]
    pub fn expect_error(&self) -> &crate::Error {
        match &self.result {
            Err(error) => error,
            Ok(()) => panic_with("the hook succeeded"),
        }
    }
}

#[track_caller]
#[expect(clippy::panic, reason = "an assertion of tests: a panic is its answer")]
fn panic_with(message: &str) -> ! {
    panic!("{message}")
}

/// One log line.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogLine {
    /// The log level.
    pub level: log::Level,
    /// The message.
    pub message: String,
    /// Its fields.
    pub fields: Vec<(String, String)>,
}

/// One metric sample.
#[derive(Debug, Clone, PartialEq)]
pub struct Measurement {
    /// What was done with the value.
    pub kind: MeasurementKind,
    /// Name of the metric.
    pub name: String,
    /// The value.
    pub value: f64,
    /// Labels of the series.
    pub labels: Vec<(String, String)>,
}

/// How a sample updates its metric.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MeasurementKind {
    /// Adds to a counter.
    CounterAdd,
    /// Sets a gauge.
    GaugeSet,
    /// Adds to a histogram.
    HistogramObserve,
}

/// How an operation is applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Options {
    /// The whole object if absent.
    pub subresource: Option<Subresource>,
    /// A missing object is not an error.
    pub ignore_missing_object: bool,
    /// Applied even if the run fails.
    pub on_failure: bool,
}

/// An operation that a hook requested.
#[derive(Debug, Clone, PartialEq, Eq)]
#[expect(missing_docs, reason = "the fields are what the methods of `Patches` were given")]
pub enum Operation {
    /// [`crate::patch_collector::Patches::create`]
    Create { object: Value, options: Options },
    /// [`crate::patch_collector::Patches::create_if_not_exists`]
    CreateIfNotExists { object: Value, options: Options },
    /// [`crate::patch_collector::Patches::create_or_update`]
    CreateOrUpdate { object: Value, options: Options },
    /// [`crate::patch_collector::Patches::apply`]
    Apply { object: Value, options: Options },
    /// [`crate::patch_collector::Patches::merge_patch`]
    MergePatch { target: ObjectRef, patch: Value, options: Options },
    /// [`crate::patch_collector::Patches::json_patch`]
    JsonPatch { target: ObjectRef, patch: Value, options: Options },
    /// [`crate::patch_collector::Patches::jq_patch`]
    JqPatch { target: ObjectRef, program: String, options: Options },
    /// [`crate::patch_collector::Patches::delete`]
    Delete { target: ObjectRef, propagation: Propagation, options: Options },
}

impl Operation {
    /// The object of a creation or apply, `null` for the others.
    pub fn object(&self) -> &Value {
        match self {
            Self::Create { object, .. }
            | Self::CreateIfNotExists { object, .. }
            | Self::CreateOrUpdate { object, .. }
            | Self::Apply { object, .. } => object,
            Self::MergePatch { .. } | Self::JsonPatch { .. } | Self::JqPatch { .. } | Self::Delete { .. } => {
                &Value::Null
            }
        }
    }

    /// The target object.
    pub fn target(&self) -> ObjectRef {
        match self {
            Self::Create { object, .. }
            | Self::CreateIfNotExists { object, .. }
            | Self::CreateOrUpdate { object, .. }
            | Self::Apply { object, .. } => {
                let text = |pointer| object.pointer(pointer).and_then(Value::as_str).unwrap_or_default();
                ObjectRef::new(text("/apiVersion"), text("/kind"), text("/metadata/name"))
                    .namespace(text("/metadata/namespace"))
            }
            Self::MergePatch { target, .. }
            | Self::JsonPatch { target, .. }
            | Self::JqPatch { target, .. }
            | Self::Delete { target, .. } => target.clone(),
        }
    }

    /// The options of the operation.
    pub fn options(&self) -> Options {
        match self {
            Self::Create { options, .. }
            | Self::CreateIfNotExists { options, .. }
            | Self::CreateOrUpdate { options, .. }
            | Self::Apply { options, .. }
            | Self::MergePatch { options, .. }
            | Self::JsonPatch { options, .. }
            | Self::JqPatch { options, .. }
            | Self::Delete { options, .. } => *options,
        }
    }
}

impl Default for State {
    fn default() -> Self {
        Self {
            values: json!({}),
            settings: json!({}),
            base_values: None,
            task: None,
            instance: Identity {
                name: "test".to_owned(),
                namespace: "default".to_owned(),
                package_name: "test-package".to_owned(),
                package_version: "0.1.0".to_owned(),
                is_module: false,
            },
            snapshots: std::collections::BTreeMap::new(),
            namespaces: Vec::new(),
            changes: Vec::new(),
            release: None,
            plan: None,
            failure: None,
            last_failure: None,
            is_application_deleting: false,
            // 2025-01-01T00:00:00Z
            now_unix_ms: 1_735_689_600_000,
            random: 1,
            operations: Vec::new(),
            logs: Vec::new(),
            metrics: Vec::new(),
            metric_groups: BTreeMap::new(),
            request: Value::Null,
            answers: Vec::new(),
            cluster: Vec::new(),
            http: Vec::new(),
        }
    }
}

/// Whether a projection can be evaluated here.
fn project(projection: &Projection, object: &Value) -> Option<Value> {
    match projection {
        Projection::Whole => Some(object.clone()),
        Projection::Fields(pointers) => {
            let field = |pointer: &String| (pointer.clone(), object.pointer(pointer).cloned().unwrap_or(Value::Null));
            Some(Value::Object(pointers.iter().map(field).collect()))
        }
        Projection::Jq(program) => Some(match evaluate_jq(program, object)? {
            Ok(mut outputs) if outputs.len() <= 1 => outputs.pop().unwrap_or_default(),
            Ok(outputs) => outputs.into(),
            Err(why) => panic_with(&format!("the jq filter `{program}` fails: {why}")),
        }),
        Projection::Component => None,
    }
}

#[cfg(feature = "jq")]
fn evaluate_jq(program: &str, input: &Value) -> Option<Result<Vec<Value>, String>> {
    Some(jq::evaluate(program, input))
}

#[cfg(not(feature = "jq"))]
fn evaluate_jq(_: &str, _: &Value) -> Option<Result<Vec<Value>, String>> {
    None
}
