//! Prints what the reconcilers report. A failure that `allowFailure` permits is printed as a warning, and counted.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_engine::progress::{Notice, Notices, describe_hook_run};
use barbless_lifecycle::blocking::is_allowed_failure;
use barbless_lifecycle::pipeline::App;
use tokio::sync::broadcast;
use tokio::sync::broadcast::error::{RecvError, TryRecvError};

use crate::ui::Severity;

/// Receives notices, each with the name of its application or module.
pub(super) struct NoticeReader {
    receiver: broadcast::Receiver<(String, Notice)>,
    /// The subjects and descriptions of the runs whose next [`Notice::Failed`] is an allowed failure.
    allowed_runs: BTreeSet<(String, String)>,
    pub(super) allowed_failures: usize,
}

impl NoticeReader {
    pub(super) fn new(notices: &Notices) -> Self {
        Self { receiver: notices.subscribe(), allowed_runs: BTreeSet::new(), allowed_failures: 0 }
    }

    /// Waits for the next notice. It is safe to cancel.
    pub(super) async fn next(&mut self) -> Option<(String, Notice)> {
        match self.receiver.recv().await {
            Ok(received) => Some(received),
            Err(RecvError::Lagged(count)) => Some(lost(count)),
            Err(RecvError::Closed) => None,
        }
    }

    /// The notices that were sent until now. A reconciler sends the notices of a step before its state shows the result.
    pub(super) fn take_pending(&mut self) -> Vec<(String, Notice)> {
        let pending = (0..self.receiver.len()).map_while(|_| match self.receiver.try_recv() {
            Ok(received) => Some(received),
            Err(TryRecvError::Lagged(count)) => Some(lost(count)),
            Err(TryRecvError::Empty | TryRecvError::Closed) => None,
        });
        pending.collect()
    }

    /// Says how to print a notice, and counts allowed failures. Call it once for each notice, in order. `app` gives the state
    /// of the subject.
    pub(super) fn classify(
        &mut self,
        subject: &str,
        notice: &Notice,
        app: impl FnOnce() -> Option<Arc<App>>,
    ) -> Severity {
        match notice {
            Notice::Ran(run) => {
                let key = (subject.to_owned(), describe_hook_run(&run.hook, &run.trigger));
                if run.end.is_failure() && app().is_some_and(|app| is_allowed_failure(&app, run)) {
                    self.allowed_runs.insert(key);
                    return Severity::Warning;
                }
                self.allowed_runs.remove(&key);
                Severity::Error
            }
            Notice::Failed { what, .. } if self.allowed_runs.remove(&(subject.to_owned(), what.clone())) => {
                self.allowed_failures += 1;
                Severity::Warning
            }
            _ => Severity::Error,
        }
    }
}

fn lost(count: u64) -> (String, Notice) {
    (String::new(), Notice::Progress { text: format!("{count} lines are not shown: the terminal is too slow") })
}
