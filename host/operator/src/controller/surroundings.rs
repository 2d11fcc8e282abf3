//! What applications depend on beside their own object: the configuration file and the version of the cluster.
//!
//! A requirement that is lost uninstalls an application. So nothing starts before both are known, and what cannot be read
//! later stays as it was.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Cluster, Error, MODULE, MODULE_CONFIG, SeenModule, crd};
use barbless_engine::report::{Exit, Report};
use barbless_package::configuration::Configuration;
use barbless_package::package::requirement::Platform;
use barbless_package::reason::Code;

use crate::config::Config;
use crate::modules::Modules;
use crate::shared::Shared;

/// Between two looks at the file. A mounted ConfigMap is exchanged by a link, of which the file system tells nothing.
const FILE_INTERVAL: Duration = Duration::from_millis(500);
/// Bytes of the file: what a ConfigMap holds.
const FILE_BYTES: u64 = 1 << 20;
/// Between two questions for the version, which cannot be watched.
const VERSION_INTERVAL: Duration = Duration::from_secs(30);
/// Answers in a row before a lower version is believed: during an upgrade, old and new API servers answer in turn.
const DOWNGRADE_ANSWERS: u32 = 60;
const FOREIGN_CRD_HINT: &str = "Barbless uses the same CRD names as Deckhouse and cannot share a cluster with it. If the other \
    product is gone, back up its objects and run `barbless crds | kubectl apply --server-side --force-conflicts -f -`";

/// The configuration with the version of the cluster, once the cluster is fit for an operator.
pub(crate) async fn first(cluster: &Cluster, config: &Config) -> Result<Configuration, Report> {
    let mut configuration = match &config.file {
        Some(path) => parse(path, &read(path.clone()).await?)?,
        None => Configuration::default(),
    };
    configuration.platform.kubernetes_version = served(cluster).await?.kubernetes_version;
    if config.install_crds {
        cluster.establish_crds().await.map_err(|error| match Code::parse(error.reason()) {
            Some(Code::ForeignCRD) => Report::from(error).hint(FOREIGN_CRD_HINT),
            _ => error.into(),
        })?;
    }
    let of_modules = config.modules.iter().flat_map(|_| [MODULE, MODULE_CONFIG]);
    for kind in Vec::from_iter(of_modules.chain(["Application"])) {
        cluster.resolve(&crd::gvk(kind)).await.map_err(|error| match error {
            Error::KindNotServed { .. } => Report::from(error)
                .hint("run `barbless crds | kubectl apply --server-side -f -`, or pass --install-crds")
                .exit(Exit::NotFound),
            error => error.into(),
        })?;
    }
    if let Some(modules) = &config.modules {
        check_modules_namespace(cluster, modules, &configuration).await?;
    } else if !configuration.modules().is_empty() {
        tracing::warn!("`modules` of the configuration has no effect without --modules or --enable-modules");
    }
    Ok(configuration)
}

/// In another namespace the modules would be installed a second time, with empty volumes and new passwords.
async fn check_modules_namespace(
    cluster: &Cluster,
    modules: &Modules,
    configuration: &Configuration,
) -> Result<(), Report> {
    let elsewhere = cluster.modules().await?.into_iter().find(|seen| {
        let is_ours = modules.ids().any(|id| !id.is_global() && id.name() == seen.name)
            || configuration.modules().contains_key(&seen.name);
        is_ours && seen.recorded().has_begun() && seen.namespace != modules.namespace()
    });
    let Some(SeenModule { name, namespace, .. }) = elsewhere else { return Ok(()) };
    let message = format!("module {name} is installed in namespace '{namespace}', not in '{}'", modules.namespace());
    let hint = format!(
        "start with --modules-namespace {namespace}; to move the modules, disable them there first. If that release is gone, \
         run `kubectl delete module {name}`"
    );
    Err(Report::new(Code::ModulesNamespaceChanged.as_str(), message).hint(hint))
}

/// The modules that are not disabled by being absent from `platform.modules`: those that an operator with `--modules` has left
/// in the cluster. `None` if that can be true of any name.
pub(super) async fn unlisted_modules(cluster: &Cluster, config: &Config) -> Option<BTreeSet<String>> {
    if config.modules.is_some() {
        return None;
    }
    // The operator of one namespace may not read Modules.
    if config.watch_namespace.is_some() {
        return Some(BTreeSet::new());
    }
    match cluster.modules().await {
        Ok(modules) => Some(modules.into_iter().map(|it| it.name).collect()),
        Err(Error::KindNotServed { .. }) => Some(BTreeSet::new()),
        Err(error) => {
            tracing::warn!(
                error = error.chain(),
                "modules missing from platform.modules at startup are treated as unknown"
            );
            None
        }
    }
}

/// What the cluster says of itself.
async fn served(cluster: &Cluster) -> Result<Platform, Report> {
    let text = cluster
        .version()
        .await
        .map_err(|error| Report::from(error).hint("does `kubectl version` work with this kubeconfig?"))?;
    let version =
        Platform::parse_server_version(&text).map_err(|bad| Report::new(Code::BadServerVersion.as_str(), bad.why))?;
    Ok(Platform { kubernetes_version: Some(version), ..Platform::default() })
}

async fn read(path: PathBuf) -> Result<Vec<u8>, Report> {
    let place = path.display().to_string();
    let bytes = tokio::task::spawn_blocking(move || barbless_engine::bundle::read_bounded(&path, FILE_BYTES)).await;
    bytes
        .unwrap_or_else(|error| Err(Report::of(Code::InternalError.as_str(), &error)))
        .map_err(|report| report.at(place))
}

fn parse(path: &Path, bytes: &[u8]) -> Result<Configuration, Report> {
    Configuration::parse(&path.display().to_string(), &barbless_yaml::decode_lossy(bytes))
        .map_err(|problems| Report::from(barbless_engine::report::failure_of(&problems)).exit(Exit::Usage))
}

/// Puts each valid state of the file into force. Never ends.
pub(super) async fn follow_file(shared: Arc<Shared>) {
    let Some(path) = &shared.config.file else { return std::future::pending().await };
    let (mut seen, mut judged) = (None, None);
    loop {
        tokio::time::sleep(FILE_INTERVAL).await;
        let now = read(path.clone()).await;
        // The first half of a file that is being written may be valid, too: it counts when it was the same twice.
        if seen.replace(now.clone()) != seen || seen == judged {
            continue;
        }
        judged.clone_from(&seen);
        match now.and_then(|bytes| parse(path, &bytes)) {
            Ok(mut new) => shared.fleet.configure(|old| {
                new.platform.kubernetes_version = old.platform.kubernetes_version.take();
                new.track_removed_modules(old);
                *old = new;
            }),
            Err(report) => tracing::error!(error = %report, "keeping the previous configuration"),
        }
    }
}

/// Puts each version of the cluster into force. Never ends.
pub(super) async fn follow_version(shared: Arc<Shared>) {
    let mut lower = 0;
    loop {
        tokio::time::sleep(VERSION_INTERVAL.min(shared.config.intervals.restoration)).await;
        refresh_version(&shared, &mut lower).await;
    }
}

/// Asks once. `lower` counts the answers in a row that were below the version in force.
pub(super) async fn refresh_version(shared: &Shared, lower: &mut u32) {
    match served(&shared.cluster).await {
        Ok(now) => shared.fleet.configure(|it| {
            *lower = if now.kubernetes_version < it.platform.kubernetes_version { *lower + 1 } else { 0 };
            if *lower == 0 || *lower >= DOWNGRADE_ANSWERS {
                it.platform.kubernetes_version = now.kubernetes_version;
            }
        }),
        Err(report) => tracing::warn!(error = %report, "keeping the previous cluster version"),
    }
}
