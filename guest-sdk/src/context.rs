//! The context of a hook run.

use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::bindings::hooks::exports::barbless::hooks::hooks as wit;
use crate::clock::Timestamp;
use crate::metrics::Metrics;
use crate::patch_collector::Patches;
use crate::random::Random;
use crate::snapshot::Snapshot;
use crate::values::{Settings, Values};
use crate::{Error, Plan, Release, Result, RevisionFailure, host, object};

pub use crate::bindings::hooks::barbless::hooks::instance::Identity;
pub use wit::{ActionCall, Change, Trigger as Cause, WatchEventType};

/// Everything that a hook can read and request.
///
/// A hook has no other access to the outside: no files, no sockets, no environment.
#[derive(Debug)]
pub struct Context {
    run: wit::Context,
    collector: host::Collector,
    /// Asked for once, because it does not change.
    instance: std::cell::OnceCell<Identity>,
}

impl Context {
    /// The snapshot that gives a test [`Context::rendered`].
    pub const RENDERED: &'static str = "barbless:rendered";
    /// The snapshot that gives a test [`Context::release`].
    pub const RELEASE: &'static str = "barbless:release";

    pub(crate) fn new(run: wit::Context, collector: host::Collector) -> Self {
        Self { run, collector, instance: std::cell::OnceCell::new() }
    }

    /// What triggered the run. Give a `match` on it a wildcard arm, because it gains variants.
    pub fn cause(&self) -> &Cause {
        &self.run.trigger
    }

    /// The request, in the run of an action.
    ///
    /// # Errors
    /// `WrongStage` in any other run.
    pub fn action(&self) -> Result<&ActionCall> {
        match self.cause() {
            Cause::Action(call) => Ok(call),
            _ => Err(Error::new("WrongStage", "this is not the run of an action")),
        }
    }

    /// The parameters of the action, with the defaults of its schema.
    ///
    /// # Errors
    /// As [`Context::action`]; `JsonInvalid` if they do not deserialize as `T`.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// #[hook(action(name = "greet", parameters = "{type: object, properties: {name: {type: string}}}"))]
    /// fn greet(ctx: &mut Context) -> Result<()> {
    ///     ctx.set_output("greeted", ctx.parameters::<Value>()?["name"].as_str())
    /// }
    ///
    /// let outcome = TestContext::builder().action("greet", &json!({"name": "Ada"})).run(greet);
    /// assert_eq!(outcome.output("greeted"), Some("Ada"));
    /// ```
    pub fn parameters<T: DeserializeOwned>(&self) -> Result<T> {
        serde_json::from_str(&self.action()?.parameters).map_err(|error| Error::from(error).context("parameters"))
    }

    /// The revision that is about to be made, in a `before_apply` run.
    ///
    /// # Errors
    /// `WrongStage` in any other run.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// #[hook(before_apply)]
    /// fn guard(ctx: &mut Context) -> Result<()> {
    ///     match ctx.plan()?.changes.iter().find(|it| it.change == ChangeType::Delete) {
    ///         Some(object) => Err(Error::new("DeletionRefused", format!("{} would be deleted", object.name))),
    ///         None => Ok(()),
    ///     }
    /// }
    ///
    /// let changes = [(ChangeType::Delete, ObjectRef::new("v1", "Service", "web"))];
    /// let outcome = TestContext::builder().plan(ReleaseAction::Upgrade, &changes).run(guard);
    /// assert_eq!(outcome.expect_error().message(), "web would be deleted");
    /// ```
    pub fn plan(&self) -> Result<Plan> {
        host::plan().ok_or_else(|| Error::new("WrongStage", "only a before_apply run has a plan"))
    }

    /// The revision that has failed, in an `on_failure` run.
    ///
    /// # Errors
    /// `WrongStage` in any other run.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// #[hook(on_failure)]
    /// fn report(ctx: &mut Context) -> Result<()> {
    ///     log::warn!("{}", ctx.failure()?.message);
    ///     Ok(())
    /// }
    ///
    /// let outcome = TestContext::builder().failure("ImmutableField", "the selector has changed").run(report);
    /// assert_eq!(outcome.logs()[0].message, "the selector has changed");
    /// ```
    pub fn failure(&self) -> Result<RevisionFailure> {
        host::failure().ok_or_else(|| Error::new("WrongStage", "only an on_failure run has a failure"))
    }

    /// 1 for the first attempt, 2 for the first retry, …
    pub fn attempt(&self) -> u32 {
        self.run.attempt
    }

    /// Whether this is a dry run, in which no operation is applied. A hook has no reason to behave differently.
    pub fn is_dry_run(&self) -> bool {
        self.run.dry_run
    }

    /// The application that the hook runs for.
    pub fn instance(&self) -> &Identity {
        self.instance.get_or_init(host::instance)
    }

    /// The name that an object of this application should have: `d8a-<application>-<suffix>`.
    ///
    /// ```
    /// # use barbless_sdk::prelude::*;
    /// fn hook(ctx: &mut Context) -> Result<()> {
    ///     assert_eq!(ctx.object_name("heartbeat"), "d8a-blog-heartbeat");
    ///     Ok(())
    /// }
    /// assert!(TestContext::builder().instance("ns", "blog").run(hook).result().is_ok());
    /// ```
    pub fn object_name(&self, suffix: &str) -> String {
        format!("d8a-{}-{suffix}", self.instance().name)
    }

    /// The values document.
    pub fn values(&self) -> Values {
        Values { _private: () }
    }

    /// The user's settings.
    pub fn settings(&self) -> Settings {
        Settings { _private: () }
    }

    /// The objects of a kubernetes binding, read lazily.
    ///
    /// # Errors
    /// `SnapshotUnknown` if the hook has no such binding, `SnapshotNotSynchronised` if it is not synchronised.
    pub fn snapshot(&self, binding: &str) -> Result<Snapshot> {
        Snapshot::open(binding)
    }

    /// The objects of a kubernetes binding, all of them, typed.
    ///
    /// # Errors
    /// As [`Context::snapshot`]; `JsonInvalid` if one does not deserialize as `T`.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// #[derive(Deserialize)]
    /// struct Feed { #[serde(rename = "/metadata/name")] name: String }
    ///
    /// fn collect(ctx: &mut Context) -> Result<()> {
    ///     let names: Vec<String> = ctx.snapshots::<Feed>("feeds")?.into_iter().map(|feed| feed.name).collect();
    ///     ctx.values().set("/internal/feeds", &names)
    /// }
    ///
    /// let outcome = TestContext::builder().snapshot("feeds", vec![json!({"/metadata/name": "news"})]).run(collect);
    /// assert_eq!(outcome.values()["internal"]["feeds"], json!(["news"]));
    /// ```
    pub fn snapshots<T: DeserializeOwned>(&self, binding: &str) -> Result<Vec<T>> {
        self.snapshot(binding)?.to_vec()
    }

    /// The rendered objects, Helm hooks included, in an `after_render` or `before_apply` run. The operations of an
    /// `after_render` run edit them.
    ///
    /// # Errors
    /// `SnapshotUnknown` in any other run; `JsonInvalid` if an object does not deserialize as `T`.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// #[hook(after_render)]
    /// fn team(ctx: &mut Context) -> Result<()> {
    ///     for mut object in ctx.rendered::<Value>()? {
    ///         object["metadata"]["labels"]["team"] = json!("shop");
    ///         ctx.patches().create_or_update(&object)?;
    ///     }
    ///     Ok(())
    /// }
    ///
    /// let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "web"}});
    /// let outcome = TestContext::builder().snapshot(Context::RENDERED, vec![service]).run(team);
    /// assert_eq!(outcome.operations().len(), 1);
    /// ```
    pub fn rendered<T: DeserializeOwned>(&self) -> Result<Vec<T>> {
        Snapshot::rendered()?.to_vec()
    }

    /// Whether this is an installation, an upgrade or a rollback, in an `on_startup`, `before_helm`, `before_apply` or
    /// `after_helm` run of an application.
    ///
    /// # Errors
    /// `SnapshotUnknown` in any other run.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// fn announce(ctx: &mut Context) -> Result<()> {
    ///     ctx.set_output("upgradedFrom", ctx.release()?.previous_version.as_deref())
    /// }
    ///
    /// let outcome = TestContext::builder().release(ReleaseAction::Upgrade, Some("1.0.0")).run(announce);
    /// assert_eq!(outcome.output("upgradedFrom"), Some("1.0.0"));
    /// assert_eq!(TestContext::builder().run(announce).expect_ok().output("upgradedFrom"), None);
    /// ```
    pub fn release(&self) -> Result<Release> {
        host::release()?.ok_or_else(|| Error::new("SnapshotUnknown", "this run has no release"))
    }

    /// Sets or removes an entry of the application's `status.outputs`. It appears when the release has been applied.
    ///
    /// # Errors
    /// Only in a test. The host checks outputs after the run.
    pub fn set_output(&self, name: &str, value: Option<&str>) -> Result<()> {
        host::set_output(name, value)
    }

    /// The objects whose changes triggered this run, one for each of [`Cause::Events`] and in the same order: their
    /// current state or, if deleted, their last known state. Empty for other triggers.
    ///
    /// A run may receive fewer changes than there were, and an interruption of the watch hides some: decide by the
    /// snapshots, and use this to save work.
    ///
    /// ```
    /// use barbless_sdk::prelude::*;
    ///
    /// fn names(ctx: &mut Context) -> Result<()> {
    ///     let names: Vec<String> = ctx.changed().iter().map(|object| object.name()).collect();
    ///     ctx.values().set("/internal/changed", &names)
    /// }
    ///
    /// let pod = json!({"metadata": {"name": "web-0"}});
    /// let test = TestContext::builder().snapshot("pods", vec![pod]).change("pods", WatchEventType::Modified, "web-0");
    /// assert_eq!(test.run(names).values()["internal"]["changed"], json!(["web-0"]));
    /// ```
    pub fn changed(&self) -> Snapshot {
        Snapshot::of_changes(host::changed())
    }

    /// Where operations are collected.
    pub fn patches(&self) -> Patches<'_> {
        Patches::new(&self.collector)
    }

    /// Labels an object as belonging to this application, so that it is found when the application is purged.
    ///
    /// # Errors
    /// `ObjectInvalid` if the object, its metadata or its labels are not a JSON object.
    pub fn label(&self, object: &mut Value) -> Result<()> {
        let instance = self.instance();
        let prefix = if instance.is_module { "module." } else { "" };
        object::set_label(object, object::INSTANCE_LABEL, &[prefix, &instance.name].concat())
    }

    /// As [`Context::label`], for an object that is being built.
    ///
    /// # Errors
    /// As [`Context::label`].
    pub fn labelled(&self, mut object: Value) -> Result<Value> {
        self.label(&mut object)?;
        Ok(object)
    }

    /// The time of the run.
    pub fn now(&self) -> Timestamp {
        Timestamp::from_unix_ms(host::now_unix_ms())
    }

    /// Reads objects from the cluster.
    pub fn cluster(&self) -> crate::cluster::Cluster {
        crate::cluster::Cluster { _private: () }
    }

    /// Sends an HTTP request; see [`crate::http`].
    ///
    /// # Errors
    /// `HttpDenied` or `HttpFailed`. A response with any status is not an error.
    pub fn http(&self, request: &crate::http::Request) -> Result<crate::http::Response> {
        Ok(host::http_send(request)?)
    }

    /// Random numbers.
    pub fn random(&self) -> Random {
        Random { _private: () }
    }

    /// Metrics.
    pub fn metrics(&self) -> Metrics {
        Metrics { _private: () }
    }
}
