//! The async runtime, signals and blocking work.

use barbless_package::failure::Failure;
use barbless_package::reason::Code;

use crate::report::Report;

/// Waits until the user, or whoever started this, wants it to end.
pub async fn interrupted() {
    use tokio::signal::unix::{SignalKind, signal};
    match signal(SignalKind::terminate()) {
        Ok(mut terminate) => {
            tokio::select! {
                _ = tokio::signal::ctrl_c() => {}
                _ = terminate.recv() => {}
            }
        }
        Err(_) => {
            let _ = tokio::signal::ctrl_c().await;
        }
    }
}

/// The multi-threaded runtime of a command.
pub fn runtime() -> Result<tokio::runtime::Runtime, Report> {
    tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .build()
        .map_err(|error| Report::new(Code::InternalError.as_str(), format!("starting the runtime: {error}")))
}

/// Does work that waits for a disk or takes the processor for long.
pub async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    tokio::task::spawn_blocking(work).await.unwrap_or_else(internal)
}

/// The failure of a task that panicked or was aborted.
pub fn internal<T>(error: impl std::fmt::Display) -> Result<T, Failure> {
    Err(Code::InternalError.failure(format!("reading a package: {error}")))
}
