//! Starts the development cluster in this process.

use std::path::Path;

use barbless_devcluster::{Config, DataTrouble, DevCluster, Error};
use barbless_engine::report::{Exit, Report};
use barbless_engine::setup::client_by;
use barbless_package::reason::Code;

/// Starts a development cluster that is kept in the folder `cluster` of a data folder, if one is given.
///
/// # Errors
/// A report for the user.
pub(crate) async fn start(data_dir: Option<&Path>, controllers: bool) -> Result<DevCluster, Report> {
    start_with(data_dir, controllers, false).await
}

pub(crate) async fn start_with(data_dir: Option<&Path>, controllers: bool, rbac: bool) -> Result<DevCluster, Report> {
    let config = Config { data_dir: data_dir.map(|dir| dir.join("cluster")), controllers, rbac, ..Config::default() };
    DevCluster::start(config).await.map_err(|error| unusable(data_dir, &error))
}

/// Why there is no cluster. To remove a folder is advice for one that is damaged only.
fn unusable(data_dir: Option<&Path>, error: &Error) -> Report {
    let failed = |code| Report::of(code, error);
    let report = match error.data_trouble() {
        Some(DataTrouble::InUse) => {
            Report::new(Code::DataDirInUse.as_str(), "another process has the development cluster open")
                .hint("stop the other barbless dev first, or use another --data-dir")
        }
        Some(DataTrouble::Denied) => failed(Code::DataDirUnusable.as_str())
            .hint("make the folder writable by this user, or use another --data-dir"),
        Some(DataTrouble::Damaged) => failed(Code::DevClusterFailed.as_str())
            .hint("the data in the folder may be corrupt: remove the folder, or use another --data-dir"),
        Some(DataTrouble::Other) => {
            failed(Code::DataDirUnusable.as_str()).hint("check that the disk has free space and is mounted")
        }
        None => failed(Code::DevClusterFailed.as_str()),
    };
    match data_dir {
        Some(dir) => report.at(dir.display().to_string()),
        None => report,
    }
}

/// Writes the kubeconfig of a development cluster.
pub(crate) fn write_kubeconfig(path: &Path, text: &str) -> Result<(), Report> {
    may_replace(path)?;
    // Clients warn of a kubeconfig that others may read.
    crate::output::write_private(path, text).map_err(|error| {
        Report::new(Code::KubeconfigNotWritten.as_str(), error.to_string()).at(path.display().to_string())
    })
}

/// Refuses a file with anything but the kubeconfig of an earlier development cluster: other commands read the file of this flag.
fn may_replace(path: &Path) -> Result<(), Report> {
    let is_ours = |kubeconfig: serde_json::Value| {
        let entries = ["clusters", "users"].into_iter().filter_map(|list| kubeconfig[list].as_array()).flatten();
        entries.map(|entry| entry["name"].as_str()).eq([Some("devcluster"); 2])
    };
    let has_content = path.metadata().is_ok_and(|it| it.is_file() && it.len() > 0);
    if has_content && !barbless_engine::files::read_document(path).is_ok_and(is_ours) {
        return Err(Report::new(
            Code::KubeconfigNotWritten.as_str(),
            "the file has other contents, which would be lost",
        )
        .at(path.display().to_string())
        .hint("pass a new file to --kubeconfig")
        .exit(Exit::Usage));
    }
    Ok(())
}

/// A client of the API in this process.
pub(crate) fn client_of(devcluster: &DevCluster) -> kube::Client {
    client_by(devcluster.router(), "default")
}

#[cfg(test)]
mod tests;
