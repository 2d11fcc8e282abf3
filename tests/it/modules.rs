//! Modules and global hooks. Tests that begin with `ao`, `b` or `q` and a number are named after what they show of
//! addon-operator: a feature, a defect or a quirk.
//!
//! A [`Site`] is an operator with a folder of modules on a cluster. Order and time are tested in a [`rig::Rig`], which has the
//! scheduler and the loops of the modules without a cluster or a clock.

mod admission;
pub(crate) mod commands;
mod life;
mod model;
mod orphans;
mod plan;
mod queues;
mod reach;
mod rig;
mod safety;
pub(crate) mod standby;
mod webhooks;

use barbless_cluster::crd;
use barbless_domain::converge::Scheduler;
use barbless_domain::identity::{Gvk, ObjectRef};
use barbless_domain::package::PackageSource;
use serde_json::{Value, json};

use crate::operator::{Operating, Stage, condition, eventually};
use crate::world::component;

/// A module of the default bundle with the ConfigMap `<name>` and no hooks; `more` is added to its `module.yaml`.
pub(crate) fn module(name: &str, more: &str) -> PackageSource {
    let bundle = "accessibility: {editions: {_default: {available: true, enabledInBundles: [Default]}}}";
    let config = json!({
        "apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name},
        "data": {"word": "{{ .Values.word }}", "domain": "{{ .Values.global.domain }}", "runs": "{{ .Platform.runs }}"},
    });
    with_settings(PackageSource::new())
        .with("module.yaml", &format!("name: {name}\nversion: 1.0.0\n{bundle}\n{more}\n"))
        .with("templates/config.yaml", &config.to_string())
}

pub(crate) fn with_settings(source: PackageSource) -> PackageSource {
    let settings = json!({"type": "object", "properties": {
        "word": {"type": "string", "default": "hello"}, "fails": {"type": "boolean"}, "most": {"type": "integer"},
    }});
    source.with("openapi/config-values.yaml", &settings.to_string())
}

/// The same with a component of `tests/guests`; `bindings` are hooks of it, each with a configuration of shell-operator.
pub(crate) fn with_guest(mut source: PackageSource, guest: &str, bindings: &[(&str, &str)]) -> PackageSource {
    source.insert(&format!("hooks/{guest}.wasm"), component(&format!("tests/guests/{guest}.wasm"))).unwrap();
    bindings.iter().fold(source, |source, (hook, keys)| {
        source.with(&format!("hooks/bindings/{hook}.yaml"), &format!("{{configVersion: v1, {keys}}}"))
    })
}

/// A cluster and a folder of modules, which get all that they ask for. Their names are the same in all tests, so on a real
/// control plane one site follows the other.
pub(crate) struct Site {
    pub(crate) stage: Stage,
}

impl Site {
    pub(crate) async fn new() -> Self {
        Self::on(crate::target::Target::start(barbless_devcluster::Config::default()).await).await
    }

    pub(crate) async fn on(api: crate::target::Target) -> Self {
        let site = Self { stage: Stage::on(api).await };
        site.stage.api.alone().await;
        for plural in ["moduleconfigs", "modules"] {
            site.send("DELETE", plural, &json!({})).await.unwrap();
        }
        site.grant(&json!([{"modules": ["*"], "asRequested": true}]));
        site.stage.cluster.ensure_namespace(&site.namespace()).await.unwrap();
        site
    }

    /// The namespace that the modules share.
    pub(crate) fn namespace(&self) -> String {
        format!("{}-modules", self.stage.api.namespace())
    }

    pub(crate) fn grant(&self, grants: &Value) {
        self.stage.configure(&json!({}), grants);
    }

    /// Writes `modules/<name>`, `global-hooks` or `modules` of the platform.
    pub(crate) fn put(&self, folder: &str, source: &PackageSource) {
        for (path, bytes) in source.iter() {
            let path = self.stage.path("platform").join(folder).join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, bytes).unwrap();
        }
    }

    /// Starts an operator on the platform as it is now.
    pub(crate) async fn operator(&self, flags: &[&str]) -> Operating {
        let modules = format!("--modules={}", self.stage.path("platform").display());
        self.stage.operator(&[&[&modules, "--module-retry-first=1s", "--module-retry-max=2s"], flags].concat()).await
    }

    /// Sends a request about `modules/x` or the like. A patch is a merge patch.
    pub(crate) async fn send(&self, method: &str, object: &str, body: &Value) -> kube::Result<Value> {
        self.stage.request(method, &format!("/apis/deckhouse.io/v1alpha1/{object}"), body).await
    }

    /// Applies an object; in the namespace of the modules if it names none.
    pub(crate) async fn apply(&self, object: Value) {
        self.stage.cluster.apply_object("test", &self.namespace(), &object).await.unwrap();
    }

    /// Gives the ModuleConfig of a module this spec.
    pub(crate) async fn configure(&self, name: &str, spec: Value) {
        self.apply(json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "ModuleConfig", "metadata": {"name": name}, "spec": spec})).await;
    }

    /// Waits until this holds of an object; one that is not there is null.
    pub(crate) async fn until(&self, gvk: Gvk, namespace: &str, name: &str, holds: impl Fn(&Value) -> bool) -> Value {
        let target = ObjectRef { gvk, namespace: namespace.to_owned(), name: name.to_owned() };
        eventually(&target.to_string(), async || {
            let object = self.stage.cluster.get(&target).await.unwrap().unwrap_or_default();
            if holds(&object) { Ok(object) } else { Err(format!("{} {}", object["status"], object["data"])) }
        })
        .await
    }

    /// Waits until a Module has a condition as `Status/Reason`; gives the message of its summary.
    pub(crate) async fn has(&self, name: &str, kind: &str, value: &str) -> String {
        let module = self.until(crd::gvk("Module"), "", name, |it| condition(it, kind) == value).await;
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
        self.until(Gvk::parse("v1", "ConfigMap").unwrap(), &self.namespace(), name, |it| it["data"][key] == value)
            .await;
    }
}

/// Waits until the queues of the scheduler are empty.
pub(crate) async fn converged(operator: &Operating) {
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
