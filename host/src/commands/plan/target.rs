//! The cluster that a plan is made against.

use std::fs::File;
use std::ops::Bound;
use std::path::{Path, PathBuf};

use barbless_devcluster::{Config, DevCluster};
use barbless_engine::report::Report;
use barbless_package::reason::Code;
use redb::StorageBackend as _;
use redb::backends::FileBackend;

use crate::cli::{Connection, Plan};
use crate::local_cluster;

/// File of a kept cluster.
const DATA_FILE: &str = "devcluster.redb";

/// Where the plan is made.
pub(in crate::commands) enum PlanTarget {
    /// The cluster that every other command would use.
    Cluster(Box<Connection>),
    /// A copy of the development cluster in this folder.
    Kept(PathBuf),
    /// An empty development cluster.
    Empty,
}

/// An open cluster.
pub(super) struct TargetCluster {
    pub(super) client: kube::Client,
    /// The cluster, in words.
    pub(super) words: String,
    devcluster: Option<DevCluster>,
    /// The copy goes with it.
    _copy: Option<tempfile::TempDir>,
}

impl PlanTarget {
    pub(in crate::commands) fn of(args: &Plan) -> Result<Self, Report> {
        if let Some(dir) = &args.data_dir {
            return Ok(Self::Kept(dir.clone()));
        }
        let of_environment = Connection::from_environment()?;
        let connection = Connection {
            kubeconfig: args.kubeconfig.clone(),
            context: args.context.clone(),
            operator_namespace: args.operator_namespace.clone().unwrap_or(of_environment.operator_namespace),
            operator_address: args.operator_address.clone().or(of_environment.operator_address),
            operator_token_file: args.operator_token_file.clone().or(of_environment.operator_token_file),
            request_timeout: args.request_timeout.unwrap_or(of_environment.request_timeout),
            ..of_environment
        };
        Ok(if connection.names_cluster() && !args.no_cluster {
            Self::Cluster(Box::new(connection))
        } else {
            Self::Empty
        })
    }

    pub(super) async fn open(self) -> Result<TargetCluster, Report> {
        let (copy, words) = match self {
            Self::Cluster(connection) => {
                let resolved = connection.resolve().await?;
                return Ok(TargetCluster {
                    client: resolved.client,
                    words: resolved.description,
                    devcluster: None,
                    _copy: None,
                });
            }
            Self::Kept(dir) => {
                (Some(copy_of(&dir)?), format!("a copy of the development cluster in {}", dir.display()))
            }
            Self::Empty => (None, "an empty development cluster".to_owned()),
        };
        let config = Config {
            data_dir: copy.as_ref().map(|copy| copy.path().to_owned()),
            // Nothing changes while the plan is made.
            controllers: false,
            ..Config::default()
        };
        let devcluster =
            DevCluster::start(config).await.map_err(|error| Report::of(Code::DevClusterFailed.as_str(), &error))?;
        Ok(TargetCluster {
            client: local_cluster::client_of(&devcluster),
            words,
            devcluster: Some(devcluster),
            _copy: copy,
        })
    }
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
    // As long as this lock is held, nobody can open the cluster and write to it. redb locks byte ranges, which `flock` does not see.
    let lock = FileBackend::new(file.try_clone().map_err(|error| unusable(&error))?);
    let is_locked = lock.try_lock_shared_range(Bound::Unbounded, Bound::Unbounded).map_err(std::io::Error::from);
    if !is_locked.map_err(|error| unusable(&error))? {
        return Err(Report::new(Code::DataDirInUse.as_str(), "another process has the development cluster open")
            .at(place)
            .hint("stop barbless dev first, or plan against its API with --kubeconfig"));
    }
    let copy = tempfile::tempdir().map_err(|error| unusable(&error))?;
    let mut into = File::create(copy.path().join(DATA_FILE)).map_err(|error| unusable(&error))?;
    std::io::copy(&mut &file, &mut into).map_err(|error| unusable(&error))?;
    Ok(copy)
}
