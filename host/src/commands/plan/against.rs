//! The cluster that a plan is made against.

use std::fs::{File, TryLockError};
use std::path::Path;

use barbless_cluster::Cluster;
use barbless_devcluster::{Config, DevCluster};
use barbless_domain::identity::ApplicationId;
use barbless_domain::reason::Code;
use barbless_domain::release::conflict::Rule;
use barbless_domain::resources::ResourceRequest;
use barbless_domain::settings_from::SettingsSource;
use barbless_engine::report::Report;
use barbless_engine::setup;
use serde_json::Value;

use crate::cli::Plan;
use crate::local_cluster;
use crate::local_package::{self, Script};

/// File of a kept cluster.
const DATA_FILE: &str = "devcluster.redb";

/// A cluster, and what it says about the application.
pub(super) struct TargetCluster {
    /// Talks to it.
    pub(super) client: kube::Client,
    /// The cluster, in words.
    pub(super) words: String,
    /// With the settings to plan with.
    pub(super) said: RunOutput,
    devcluster: Option<DevCluster>,
    /// The copy goes with it.
    _copy: Option<tempfile::TempDir>,
}

impl TargetCluster {
    /// Whether the cluster exists for this plan only.
    pub(super) fn is_temporary(&self) -> bool {
        self.devcluster.is_some()
    }

    /// Ends what was started for the plan.
    pub(super) async fn close(self) {
        if let Some(devcluster) = self.devcluster {
            devcluster.stop().await;
        }
    }
}

/// Opens the cluster that was asked for: a real one, a copy of a kept one, or an empty one.
pub(super) async fn open(
    args: &Plan,
    id: &ApplicationId,
    package: (&str, &str),
    script: Script,
) -> Result<TargetCluster, Report> {
    let from_environment = std::env::var_os("KUBECONFIG").is_some_and(|value| !value.is_empty());
    if args.kubeconfig.is_some() || args.context.is_some() {
        return real(args, id, script).await;
    }
    match &args.data_dir {
        Some(dir) => {
            let copy = copy_of(dir)?;
            let words = format!("a copy of the development cluster in {}", dir.display());
            development(Some(copy), words, id, package, script).await
        }
        None if from_environment => real(args, id, script).await,
        None => development(None, "an empty development cluster".to_owned(), id, package, script).await,
    }
}

async fn real(args: &Plan, id: &ApplicationId, script: Script) -> Result<TargetCluster, Report> {
    let (client, words) = setup::connect(args.kubeconfig.as_deref(), args.context.as_deref()).await?;
    let cluster = Cluster::new(barbless_cluster::harmless(client.clone()));
    let said = said(&cluster, id).await?;
    // The settings of dev.yaml are those of an author; here the operator has the word.
    let settings = if args.has_settings() { Value::Object(script.settings) } else { said.settings };
    Ok(TargetCluster { client, words, said: RunOutput { settings, ..said }, devcluster: None, _copy: None })
}

/// What the `Application` of a cluster says.
#[derive(Default)]
pub(super) struct RunOutput {
    pub(super) settings: Value,
    pub(super) settings_from: Vec<SettingsSource>,
    pub(super) maintenance: bool,
    /// What Helm installed is taken over.
    pub(super) take_over: bool,
    pub(super) resource_requests: Vec<ResourceRequest>,
    /// About fields of other managers.
    pub(super) rules: Vec<Rule>,
}

async fn said(cluster: &Cluster, id: &ApplicationId) -> Result<RunOutput, Report> {
    if id.is_module() {
        return Ok(RunOutput::default());
    }
    let application = match cluster.application(id).await {
        Ok(Some(application)) => application,
        // The host was never installed there.
        Ok(None) | Err(barbless_cluster::Error::KindNotServed { .. }) => return Ok(RunOutput::default()),
        Err(error) => return Err(error.into()),
    };
    let input = application.input();
    let rules = barbless_domain::release::conflict::read(&input.requests.field_conflicts)
        .map_err(|failure| Report::from(failure).at(format!("Application {id}")))?;
    let settings_from = application.application.spec.settings_sources();
    Ok(RunOutput {
        settings: input.settings().clone(),
        settings_from,
        maintenance: input.is_in_maintenance(),
        take_over: input.requests.take_over,
        resource_requests: input.resource_requests(),
        rules,
    })
}

/// A development cluster for this plan alone, with what `barbless dev` would put into it.
async fn development(
    copy: Option<tempfile::TempDir>,
    words: String,
    id: &ApplicationId,
    (package, version): (&str, &str),
    script: Script,
) -> Result<TargetCluster, Report> {
    let config = Config {
        data_dir: copy.as_ref().map(|copy| copy.path().to_owned()),
        // Nothing changes while the plan is made.
        controllers: false,
        ..Config::default()
    };
    let devcluster =
        DevCluster::start(config).await.map_err(|error| Report::of(Code::DevClusterFailed.as_str(), &error))?;
    let client = local_cluster::client_of(&devcluster);
    let cluster = Cluster::new(client.clone());
    local_package::prepare_cluster(&cluster, id, &script).await?;
    let said = said(&cluster, id).await?;
    // The cluster is a copy, so this is done for real: what users have set by other means stays, as in `barbless dev`.
    let mut settings = Value::Object(script.settings);
    if !id.is_module() {
        settings = cluster.create_application(id, package, version, &settings).await?.input().settings().clone();
    }
    let said = RunOutput { settings, ..said };
    Ok(TargetCluster { client, words, said, devcluster: Some(devcluster), _copy: copy })
}

/// Copies the data of a kept cluster, which must not be in use.
fn copy_of(dir: &Path) -> Result<tempfile::TempDir, Report> {
    let path = dir.join("cluster").join(DATA_FILE);
    let place = path.display().to_string();
    let unusable =
        |error: &std::io::Error| Report::new(Code::DataDirUnusable.as_str(), error.to_string()).at(place.clone());
    let file = File::open(&path).map_err(|error| match error.kind() {
        std::io::ErrorKind::NotFound => Report::new(Code::ClusterNotFound.as_str(), "there is no development cluster")
            .at(place.clone())
            .hint("create one with barbless dev PACKAGE --data-dir DIR"),
        _ => unusable(&error),
    })?;
    // As long as this lock is held, nobody can open the cluster and write to it.
    match file.try_lock_shared() {
        Ok(()) => {}
        Err(TryLockError::WouldBlock) => {
            return Err(Report::new(Code::DataDirInUse.as_str(), "another process has the development cluster open")
                .at(place)
                .hint("stop barbless dev first, or plan against its API with --kubeconfig"));
        }
        Err(TryLockError::Error(error)) => return Err(unusable(&error)),
    }
    let copy = tempfile::tempdir().map_err(|error| unusable(&error))?;
    let mut into = File::create(copy.path().join(DATA_FILE)).map_err(|error| unusable(&error))?;
    std::io::copy(&mut &file, &mut into).map_err(|error| unusable(&error))?;
    Ok(copy)
}
