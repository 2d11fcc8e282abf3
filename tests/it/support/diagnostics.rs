//! What a test prints when it times out: the status of its Applications and the log of its operators.

use std::cell::RefCell;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::time::Duration;

use barbless_cluster::{Cluster, crd};

use super::cluster::clients_of_this_test;

/// The API server may be what the test was waiting for.
const LIST_TIMEOUT: Duration = Duration::from_secs(10);
const LOG_LINES_MAX: usize = 200;

thread_local! {
    /// The logs of the child processes of the test that runs on this thread.
    static LOG_FILES: RefCell<Vec<PathBuf>> = const { RefCell::new(Vec::new()) };
}

/// Sends the log of this process to the test harness, which prints a test's part of it if that test fails.
pub(super) fn capture_log() {
    // Only the first call in a process succeeds.
    let _ = tracing_subscriber::fmt().with_ansi(false).with_test_writer().try_init();
}

/// Creates the file for the standard error of an operator that runs as a child process. A timeout prints its last lines.
pub(crate) fn operator_log(path: impl AsRef<Path>) -> File {
    let path = path.as_ref();
    LOG_FILES.with_borrow_mut(|files| {
        files.retain(|it| it != path);
        files.push(path.to_owned());
    });
    File::create(path).unwrap()
}

/// Fails the test.
pub(super) async fn timed_out(what: &str) -> ! {
    let mut report = vec![format!("timed out waiting for {what}")];
    for (client, namespace) in clients_of_this_test() {
        let cluster = Cluster::new(client);
        let kind = crd::gvk("Application");
        match tokio::time::timeout(LIST_TIMEOUT, cluster.list(&kind, namespace.as_deref(), "")).await {
            Ok(Ok(applications)) => report.extend(applications.iter().map(describe)),
            failed => report.push(format!("cannot list the Applications: {failed:?}")),
        }
    }
    for path in LOG_FILES.take() {
        let log = std::fs::read_to_string(&path).unwrap_or_else(|error| error.to_string());
        let omitted = log.lines().count().saturating_sub(LOG_LINES_MAX);
        report.push(format!("end of {}:", path.display()));
        report.extend(log.lines().skip(omitted).map(str::to_owned));
    }
    panic!("{}", report.join("\n"));
}

fn describe(application: &serde_json::Value) -> String {
    let metadata = &application["metadata"];
    format!(
        "Application {} in {}, generation {}, has the status {:#}",
        metadata["name"], metadata["namespace"], metadata["generation"], application["status"]
    )
}
