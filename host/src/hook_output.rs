//! Prints what attachments have logged, for the commands whose standard output is manifests.

use std::collections::BTreeSet;

use barbless_engine::progress::Notice;
use barbless_engine::reconciler::DryRunHook;
use barbless_engine::redaction::Redactor;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::printable;
use barbless_engine::run_store::shown;
use barbless_package::run::{LogLevel, LogLine};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::TryRecvError;

use crate::output;

/// Writes the logs of runs and the warnings of a render to standard error. What a second render repeats is left out.
pub(crate) fn tell(runs: &[DryRunHook], notices: impl Iterator<Item = Notice>, redactor: &Redactor) {
    let known = redactor.secrets();
    let previewed = runs.iter().map(|run| {
        let secrets = Secrets::of([], [&*run.before, &*run.after]).with(&run.told);
        lines(&run.hook, &run.log, &secrets.union(&known))
    });
    let noticed = notices.filter_map(|notice| match notice {
        Notice::Ran(run) => Some(lines(&run.hook, &run.log, &shown::secrets_of(&run, false).union(&known))),
        Notice::Progress { text } => Some(vec![known.mask_text(&text)]),
        _ => None,
    });
    let mut told = BTreeSet::new();
    for line in previewed.chain(noticed).filter(|it| told.insert(it.clone())).flatten() {
        output::tell(&printable(&line, false));
    }
}

fn lines(hook: &str, log: &[LogLine], secrets: &Secrets) -> Vec<String> {
    let shown = log.iter().filter(|it| it.level != LogLevel::Debug);
    shown.map(|line| secrets.mask_text(&format!("hook '{hook}': {line}"))).collect()
}

/// The notices that have been sent so far.
pub(crate) fn received<T: Clone>(notices: &mut Receiver<(T, Notice)>) -> impl Iterator<Item = Notice> {
    std::iter::from_fn(|| match notices.try_recv() {
        Ok((_, notice)) => Some(notice),
        Err(TryRecvError::Lagged(count)) => Some(Notice::Progress { text: format!("{count} messages are not shown") }),
        Err(TryRecvError::Empty | TryRecvError::Closed) => None,
    })
}
