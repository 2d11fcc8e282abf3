//! What templates read of the cluster: the `lookup` function, bound by the grant of the package.
//!
//! Rendering is no `async` work: it runs on a thread of its own, on which a question to the API server may block.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Capabilities, Cluster, ListBound};
use barbless_package::grant::needs::MissingPermission;
use barbless_package::grant::{self, Grant, Request, Scope};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_sandbox::share::BlockingTask;
use barbless_template::Lookup;
use serde_json::{Value, json};
use tokio::runtime::Handle;

use super::capabilities;
use crate::reconciler::environment::Environment;
use crate::reconciler::environment::auto_grant::Purpose;
use crate::redaction::Redactor;

/// Memory of the objects of one call.
const RESULT_BOUND: ListBound<'_> = ListBound { bytes: 128 << 20, name: "the limit of a lookup" };

/// The cluster as templates of one application see it.
pub(crate) struct ClusterLookup {
    cluster: Cluster,
    capabilities: Arc<Capabilities>,
    application: ApplicationId,
    grant: Grant,
    grants_on_demand: bool,
    missing: RefCell<Vec<MissingPermission>>,
    listed_kinds: RefCell<BTreeSet<String>>,
    has_failed: Cell<bool>,
    redactor: Arc<Redactor>,
    runtime: Handle,
    time: Duration,
    task: BlockingTask,
}

impl ClusterLookup {
    /// For one render, on its thread, which has entered the runtime. Blocks until it is the namespace's turn.
    pub(crate) fn new(env: &Environment, grant: Grant, time: Duration, capabilities: Arc<Capabilities>) -> Self {
        Self {
            capabilities,
            cluster: env.cluster.clone(),
            application: env.id.clone(),
            grant,
            grants_on_demand: env.purpose().is_some_and(|it| it != Purpose::Request),
            missing: RefCell::default(),
            listed_kinds: RefCell::default(),
            has_failed: Cell::default(),
            redactor: Arc::clone(&env.instance.redactor),
            runtime: Handle::current(),
            time,
            task: env.services.sandbox.share().blocking_task(),
        }
    }

    /// Whether the render is out of time. It first lets other namespaces have their turn.
    pub(crate) fn is_late(&self) -> bool {
        self.task.checkpoint();
        self.time_left().is_zero()
    }

    fn time_left(&self) -> Duration {
        self.time.saturating_sub(self.task.elapsed())
    }

    /// The permissions that reads lacked. Such a read finds nothing, so that the render goes on and one denial can list
    /// them all. The render must not be used unless the gate accepts these.
    pub(crate) fn into_missing(self) -> Vec<MissingPermission> {
        self.missing.into_inner()
    }

    /// The kinds of which the templates have read all objects.
    pub(crate) fn listed_kinds(&self) -> BTreeSet<String> {
        self.listed_kinds.borrow().clone()
    }

    /// Whether a question to the cluster had no answer.
    pub(crate) fn has_failed(&self) -> bool {
        self.has_failed.get()
    }

    async fn read(&self, gvk: &Gvk, namespace: &str, name: &str) -> Result<Value, String> {
        let resource = match self.cluster.resolve(gvk).await {
            Ok(resource) => resource,
            // As Helm says it.
            Err(error) => {
                let Gvk { kind, .. } = gvk;
                return Err(format!(
                    "unable to get apiresource from unstructured: {}, Kind={kind}: {}",
                    gvk.api_version(),
                    error.chain()
                ));
            }
        };
        let namespace = if resource.scope == Scope::Cluster { "" } else { namespace };
        // Charts build such names by mistake. In Helm they find nothing, and only a name that is no path segment fails.
        if grant::bad_name(gvk, name).is_some() && !matches!(name, "" | "." | "..") && !name.contains(['/', '%']) {
            return Ok(json!({}));
        }
        let wanted = (!name.is_empty()).then_some(name);
        let request = Request::Read { gvk, namespace, name: wanted, scope: resource.scope };
        let missing = MissingPermission::of_request(&self.application, &self.grant, request, "lookup");
        let grant = self.grant.extended(&missing);
        grant::allows(&self.application, &grant, request)
            .into_result()
            .map_err(|denial| format!("{denial}; {}", denial.hint))?;
        let is_denied = !missing.is_empty() && !self.grants_on_demand;
        self.missing.borrow_mut().extend(missing);
        if is_denied {
            return Ok(json!({}));
        }
        let sees = |object: &Value| grant::sees(&self.application, &grant, gvk, object);
        let Some(name) = wanted else {
            self.listed_kinds.borrow_mut().insert(gvk.kind.clone());
            let space = (!namespace.is_empty()).then_some(namespace);
            let mut items =
                self.cluster.list_all_within(gvk, space, RESULT_BOUND).await.map_err(|error| error.chain())?;
            items.retain(sees);
            self.redactor.add_objects(&items);
            return Ok(json!({"apiVersion": gvk.api_version(), "kind": format!("{}List", gvk.kind), "items": items}));
        };
        let target = ObjectRef { gvk: gvk.clone(), namespace: namespace.to_owned(), name: name.to_owned() };
        let found = self.cluster.get_within(&target, Some(RESULT_BOUND)).await.map_err(|error| error.chain())?;
        let found = found.filter(sees);
        self.redactor.add_objects(&found);
        Ok(found.unwrap_or_else(|| json!(BTreeMap::<String, Value>::new())))
    }
}

impl Lookup for ClusterLookup {
    fn check_api_version(&self, name: &str) -> Result<(), String> {
        capabilities::check(&self.capabilities, name).inspect_err(|_| self.has_failed.set(true))
    }

    fn reserve_memory(&self, total_bytes: u64) -> bool {
        self.task.reserve_memory(total_bytes, self.time_left())
    }

    fn lookup(&self, api_version: &str, kind: &str, namespace: &str, name: &str) -> Result<Value, String> {
        let gvk = Gvk::parse(api_version, kind).map_err(|error| error.to_string())?;
        let read = tokio::time::timeout(self.time_left(), self.read(&gvk, namespace, name));
        let answer = self.task.without_cpu(|| self.runtime.block_on(read));
        let answer = answer.unwrap_or_else(|_| Err("the API server did not respond while rendering".to_owned()));
        answer.inspect_err(|_| self.has_failed.set(true))
    }
}
