//! An operator environment with modules and global hooks.

use barbless_cluster::crd;
use barbless_lifecycle::converge::Scheduler;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::package::PackageSource;
use serde_json::{Value, json};

use super::{OperatorEnv, TestCluster, TestOperator, condition, eventually};

/// A cluster and a folder of modules, which get all that they ask for. Their names are the same in all tests, so on a real
/// control plane these tests take turns.
pub(crate) struct TestPlatform {
    pub(crate) env: OperatorEnv,
}

impl TestPlatform {
    pub(crate) async fn new() -> Self {
        Self::on(TestCluster::start(barbless_devcluster::Config::default()).await).await
    }

    pub(crate) async fn on(api: TestCluster) -> Self {
        let platform = Self { env: OperatorEnv::on(api).await };
        platform.env.api.alone().await;
        for plural in ["moduleconfigs", "modules"] {
            platform.send("DELETE", plural, &json!({})).await.unwrap();
        }
        platform.grant(&json!([{"modules": ["*"], "asRequested": true}]));
        platform.env.cluster.ensure_namespace(&platform.namespace()).await.unwrap();
        platform
    }

    /// The namespace that the modules share.
    pub(crate) fn namespace(&self) -> String {
        format!("{}-modules", self.env.api.namespace())
    }

    pub(crate) fn grant(&self, grants: &Value) {
        self.env.configure(&json!({}), grants);
    }

    /// Writes `modules/<name>`, `global-hooks` or `modules` of the platform.
    pub(crate) fn put(&self, folder: &str, source: &PackageSource) {
        for (path, bytes) in source.iter() {
            let path = self.env.path("platform").join(folder).join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
    }

    /// Starts an operator on the platform as it is now.
    pub(crate) async fn operator(&self, flags: &[&str]) -> TestOperator {
        let modules = format!("--modules={}", self.env.path("platform").display());
        self.env.operator(&[&[&modules, "--module-retry-first=1s", "--module-retry-max=2s"], flags].concat()).await
    }

    /// Sends a request about `modules/x` or the like. A patch is a merge patch.
    pub(crate) async fn send(&self, method: &str, object: &str, body: &Value) -> kube::Result<Value> {
        self.env.request(method, &format!("/apis/deckhouse.io/v1alpha1/{object}"), body).await
    }

    /// Applies an object; in the namespace of the modules if it names none.
    pub(crate) async fn apply(&self, object: Value) {
        self.env.cluster.apply_object("test", &self.namespace(), &object).await.unwrap();
    }

    /// Gives the ModuleConfig of a module this spec.
    pub(crate) async fn configure(&self, name: &str, spec: Value) {
        self.apply(json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "ModuleConfig", "metadata": {"name": name}, "spec": spec})).await;
    }

    /// Waits until this holds of an object; one that is not there is null.
    pub(crate) async fn wait_for_object(
        &self,
        gvk: Gvk,
        namespace: &str,
        name: &str,
        holds: impl Fn(&Value) -> bool,
    ) -> Value {
        let target = ObjectRef { gvk, namespace: namespace.to_owned(), name: name.to_owned() };
        eventually(&target.to_string(), async || {
            let object = self.env.cluster.get(&target).await.unwrap().unwrap_or_default();
            if holds(&object) { Ok(object) } else { Err(format!("{} {}", object["status"], object["data"])) }
        })
        .await
    }

    /// Waits until a Module has a condition as `Status/Reason`; gives the message of its summary.
    pub(crate) async fn has(&self, name: &str, kind: &str, value: &str) -> String {
        let module = self.wait_for_object(crd::gvk("Module"), "", name, |it| condition(it, kind) == value).await;
        module["status"]["summary"]["message"].as_str().unwrap_or_default().to_owned()
    }

    pub(crate) async fn ready(&self, name: &str) {
        self.has(name, "Ready", "True/Ready").await;
    }

    /// Gives why.
    pub(crate) async fn disabled(&self, name: &str) -> String {
        self.has(name, "Ready", "False/Disabled").await
    }

    /// Waits until the ConfigMap of a [`module`] has this in its data; null once there is none.
    pub(crate) async fn shows(&self, name: &str, key: &str, value: Value) {
        self.wait_for_object(Gvk::parse("v1", "ConfigMap").unwrap(), &self.namespace(), name, |it| {
            it["data"][key] == value
        })
        .await;
    }
}

/// Waits until the queues of the scheduler are empty.
pub(crate) async fn converged(operator: &TestOperator) {
    let modules = operator.shared.modules().unwrap();
    eventually("the converge", async || match modules.scheduler(Scheduler::is_idle) {
        Some(true) => Ok(()),
        _ => Err(format!(
            "{:?}",
            modules.scheduler(|it| it
                .queues()
                .filter(|(_, it)| !it.is_empty())
                .map(|it| format!("{it:?}"))
                .collect::<Vec<_>>())
        )),
    })
    .await;
}
