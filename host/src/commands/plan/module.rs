//! What a plan for a module starts from: its Module and ModuleConfig, and the global values.

use barbless_cluster::crd::{self, ModuleConfigSpec};
use barbless_cluster::{Cluster, Error, MODULE, MODULE_CONFIG, SeenModule};
use barbless_engine::bundle::platform::read_package;
use barbless_engine::reconciler::latest_settings;
use barbless_engine::report::{Exit, Report, failure_of};
use barbless_lifecycle::converge::Provided;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::package::{Manifest, Package};
use barbless_package::reason::Code;
use barbless_release::application::{ApplicationInput, Observed};
use barbless_sandbox::Sandbox;
use serde::Deserialize as _;
use serde_json::Value;

use super::target::TargetCluster;
use crate::cli::Plan;
use crate::commands::debug;
use crate::local_package::{self, Script};
use crate::local_platform::{self, LocalPlatform};

/// Its identity, unless the cluster has the modules in another namespace.
pub(super) fn identity(args: &Plan, manifest: &Manifest) -> Result<ApplicationId, Report> {
    let usage = |message: &str| Err(Report::new(Code::BadArguments.as_str(), message).exit(Exit::Usage));
    args.attachments.refuse_for_modules()?;
    if manifest.name == ApplicationId::GLOBAL {
        return usage("the global hooks have no release to plan");
    }
    if args.name.as_ref().is_some_and(|name| *name != manifest.name) {
        return usage("a module always has its own name, so omit --name");
    }
    local_package::identity_of(manifest, args.namespace.as_deref().filter(|it| *it != "default"), None)
}

/// Returns the identity of the module in the cluster, its input and its platform.
pub(super) async fn prepare(
    args: &Plan,
    id: ApplicationId,
    target: &TargetCluster,
    script: Script,
    sandbox: &Sandbox,
    kube_version: &str,
) -> Result<(ApplicationId, ApplicationInput, LocalPlatform), Report> {
    let cluster = Cluster::new(barbless_cluster::harmless(target.client.clone()));
    let package = Package::load(read_package(&args.package)?).map_err(|problems| failure_of(&problems))?;
    let global = read(&cluster, MODULE, ApplicationId::GLOBAL).await?.map(|it| SeenModule::of(&it));
    let own = read(&cluster, MODULE, id.name()).await?;
    let mut input = own.as_ref().map(|it| SeenModule::of(it).input).unwrap_or_default();
    input.observed = Observed { generation: 1, ..Observed::default() };
    // The settings of dev.yaml are those of an author, so they do not count in a real cluster.
    input.spec.settings = (args.has_settings() || target.is_temporary()).then(|| script.settings.into());
    if let Some(config) = read(&cluster, MODULE_CONFIG, id.name()).await? {
        let at = |report: Report| report.at(format!("ModuleConfig {}", id.name()));
        let spec = ModuleConfigSpec::deserialize(&config["spec"])
            .map_err(|it| at(Report::of(Code::BadModuleConfig.as_str(), &it)))?;
        input.spec.maintenance = spec.maintenance;
        if !args.has_settings() {
            let converted = latest_settings(sandbox, &package, spec.version, spec.settings.unwrap_or_default()).await;
            // Null would mean that the settings were refused.
            input.spec.settings = Some(converted.map_err(|failure| at(failure.into()))?.1).filter(|it| !it.is_null());
        }
    }
    let has_operator = global.is_some() && !target.is_temporary();
    let mut local = if has_operator && args.platform.is_none() {
        let section =
            Box::pin(debug::platform(args.kubeconfig.clone(), args.context.clone())).await.map_err(|report| {
                let message = format!("cannot get the global values from the operator: {}", report.message);
                Report { message, ..report }
                    .hint("this needs the RBAC verb `reveal` on modules/inspect; or pass --platform")
            })?;
        LocalPlatform::complete(
            Some(local_platform::parse("the operator".as_ref(), &section)?),
            true,
            &[],
            kube_version,
        )
    } else {
        let mut local = LocalPlatform::of_package(&args.package, args.platform.as_deref(), kube_version)?;
        let defaults = Provided { values: local_platform::global_defaults(&args.package)?, ..Provided::default() };
        let described = Provided { values: Value::Object(local.platform.values.clone()).into(), ..Provided::default() };
        local.platform = described.onto(&defaults.onto(&local.platform));
        local.notes.push("the global hooks are not run, so values that they set are missing".to_owned());
        local
    };
    local.platform.modules.insert(id.name().to_owned(), package.manifest.version.clone());
    if package.source.iter().any(|(path, _)| path.starts_with("crds/")) {
        local.notes.push("the CRDs in crds/ are applied first; the plan does not compare them".to_owned());
    }
    let namespace = own.as_ref().map(SeenModule::of).or(global).map(|it| it.namespace);
    let id = local_package::identity_of(&package.manifest, Some(namespace.as_deref().unwrap_or(id.namespace())), None)?;
    Ok((id, input, local))
}

async fn read(cluster: &Cluster, kind: &str, name: &str) -> Result<Option<Value>, Error> {
    match cluster.get(&ObjectRef { gvk: crd::gvk(kind), namespace: String::new(), name: name.to_owned() }).await {
        Err(Error::KindNotServed { .. }) => Ok(None),
        outcome => outcome,
    }
}
