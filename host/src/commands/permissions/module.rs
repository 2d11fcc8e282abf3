//! What the `dev.yaml` of a platform says about one of its modules.

use std::path::Path;

use barbless_cluster::crd::ModuleConfigSpec;
use barbless_cluster::{Cluster, MODULE_CONFIG};
use barbless_engine::bundle::platform::{around, read_package};
use barbless_engine::reconciler::latest_settings;
use barbless_engine::report::{Report, failure_of};
use barbless_lifecycle::converge::Provided;
use barbless_package::identity::ApplicationId;
use barbless_package::package::Package;
use barbless_package::package::requirement::Platform;
use barbless_package::reason::Code;
use barbless_sandbox::Sandbox;
use serde::Deserialize as _;
use serde_json::{Value, json};

use crate::cli::ValueFlags;
use crate::{local_package, local_platform};

/// The objects of the platform's `dev.yaml`, before and after its change.
#[derive(Default)]
pub(super) struct PlatformObjects {
    all: Vec<Value>,
    /// Those that are not in the cluster yet.
    pending: Vec<Value>,
}

impl PlatformObjects {
    /// Empty unless the folder is a part of a platform and has no `dev.yaml` of its own.
    pub(super) fn around(folder: &Path) -> Result<Self, Report> {
        let Some((platform, _)) = around(folder).filter(|_| !folder.join("dev.yaml").is_file()) else {
            return Ok(Self::default());
        };
        let script = local_package::script(&platform, &ValueFlags::default())?;
        let all = [script.objects, script.change.objects].concat();
        Ok(Self { pending: all.clone(), all })
    }

    fn configs<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Value> {
        self.all.iter().filter(move |it| it["kind"] == MODULE_CONFIG && it["metadata"]["name"] == name)
    }

    /// The settings of each ModuleConfig of the module, in their latest version.
    pub(super) async fn settings(&self, folder: &Path, name: &str, sandbox: &Sandbox) -> Result<Vec<Value>, Report> {
        let mut all = Vec::new();
        for config in Vec::from_iter(self.configs(name)) {
            let at = |report: Report| report.at(format!("dev.yaml: ModuleConfig {name}"));
            let package = Package::load(read_package(folder)?).map_err(|problems| failure_of(&problems))?;
            let spec = ModuleConfigSpec::deserialize(config.get("spec").unwrap_or(&json!({})))
                .map_err(|error| at(Report::of(Code::BadModuleConfig.as_str(), &error)))?;
            let written = spec.settings.unwrap_or_else(|| json!({}));
            all.push(latest_settings(sandbox, &package, spec.version, written).await.map_err(|it| at(it.into()))?.1);
        }
        all.dedup();
        Ok(all)
    }

    /// Adds the defaults of the global hooks beneath the platform's values, and the global settings above them.
    pub(super) fn with_global_values(&self, folder: &Path, platform: &Platform) -> Result<Platform, Report> {
        let own = Value::Object(platform.values.clone()).into();
        let settings = self.configs(ApplicationId::GLOBAL).filter_map(|it| it["spec"].get("settings")).next();
        let layers =
            [local_platform::global_defaults(folder)?, own].into_iter().chain(settings.cloned().map(Into::into));
        Ok(layers.fold(platform.clone(), |below, values| Provided { values, ..Provided::default() }.onto(&below)))
    }

    /// Applies the objects that the cluster accepts now. The others may need a CRD or a Namespace of a module.
    pub(super) async fn apply(&mut self, cluster: &Cluster) {
        // A new client does not remember which kinds were not served.
        let cluster = Cluster::new(cluster.client().clone());
        for object in std::mem::take(&mut self.pending) {
            if Box::pin(cluster.apply_object("barbless-dev", "default", &object)).await.is_err() {
                self.pending.push(object);
            }
        }
    }

    /// The objects that no hook has seen.
    pub(super) fn unapplied(&self) -> impl Iterator<Item = String> {
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        self.pending.iter().map(move |it| format!("{} {}", text(&it["kind"]), text(&it["metadata"]["name"])))
    }
}
