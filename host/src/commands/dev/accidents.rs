//! `dev --once --accidents`: repeats the lifecycle with an accident after each write of a hook, and compares the results.

use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_engine::report::Report;
use barbless_package::reason::Code;
use barbless_package::run::RunRecord;
use barbless_release::accidents::LifecycleResult;
use serde::Serialize;

use self::injector::{Accident, AccidentKind, Write};
use self::lifecycle::{Lifecycle, Played};
use super::Session;
use crate::cli::Dev;
use crate::local_package::Script;
use crate::ui::Ui;

mod injector;
mod lifecycle;

/// Each write takes two lifecycles.
const WRITES_MAX: usize = 50;
const FINDINGS_MAX: usize = 5;

/// The part of the summary about accidents.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct AccidentSummary {
    /// The writes of hooks in an undisturbed lifecycle.
    writes: usize,
    /// Of two accidents for each of them, those that have happened.
    played: usize,
    findings: Vec<Finding>,
}

#[derive(Debug, Serialize)]
struct Finding {
    accident: AccidentKind,
    hook: String,
    write: String,
    differences: Vec<String>,
}

impl AccidentSummary {
    pub(super) fn describe(&self) -> String {
        let mut lines =
            vec![format!("{} of {} played, {} with another result", self.played, 2 * self.writes, self.findings.len())];
        for Finding { accident, hook, write, differences } in &self.findings {
            lines.push(format!("{} after {write} by hook '{hook}':", accident.words()));
            lines.extend(differences.iter().map(|it| format!("  {it}")));
        }
        lines.join("\n")
    }

    /// The error of the command, if there is a finding.
    pub(super) fn failure(&self) -> Option<Report> {
        let Finding { accident, hook, write, differences } = self.findings.first()?;
        let message = format!("hook '{hook}': {} after {write}: {}", accident.words(), differences.join("; "));
        let hint = "a hook must give the same result when it runs again: keep what it generates in a value or read it from \
                    the cluster, and name objects after ctx.task()";
        Some(Report::new(Code::DiffersAfterAccident.as_str(), message).hint(hint))
    }
}

/// The hooks that have made a write. A deletion has no field manager, so only their operations tell.
fn hooks_of(write: &Write, runs: &[Arc<RunRecord>]) -> Option<String> {
    let has_made_it = |run: &&Arc<RunRecord>| run.operations.iter().any(|(operation, _)| write.is_of(operation));
    let hooks = BTreeSet::from_iter(runs.iter().filter(has_made_it).map(|it| it.hook.as_str()));
    (!hooks.is_empty()).then(|| Vec::from_iter(hooks).join("' or '"))
}

/// Plays all accidents, each on a new cluster.
pub(super) async fn run(args: &Dev, session: &Session, script: &Script, ui: &Ui) -> Result<AccidentSummary, Report> {
    let lifecycle = Lifecycle { args, session, script };
    ui.heading("repeating the lifecycle without an accident");
    let Played { result, writes, runs, .. } = lifecycle.play_undisturbed().await?;
    let writes = Vec::from_iter(writes.into_iter().filter_map(|it| Some((hooks_of(&it, &runs)?, it))));
    let mut summary = AccidentSummary { writes: writes.len(), ..AccidentSummary::default() };
    if writes.is_empty() {
        return Ok(summary);
    }
    let mut undisturbed = vec![result, lifecycle.play_undisturbed().await?.result];
    for (hook, write) in writes.into_iter().take(WRITES_MAX) {
        for kind in [AccidentKind::Restart, AccidentKind::LostResponse] {
            ui.heading(&format!("{} after {write} by hook '{hook}'", kind.words()));
            let accident = Accident { kind, after: write.place.clone() };
            let Some(mut differences) = differences_after(&lifecycle, &accident, &undisturbed).await? else {
                ui.heading("  that write did not happen this time");
                continue;
            };
            summary.played += 1;
            if !differences.is_empty() {
                // They may be due to the time of day.
                undisturbed.push(lifecycle.play_undisturbed().await?.result);
                differences = differences_after(&lifecycle, &accident, &undisturbed).await?.unwrap_or_default();
            }
            if !differences.is_empty() {
                summary.findings.push(Finding {
                    accident: kind,
                    hook: hook.clone(),
                    write: write.to_string(),
                    differences,
                });
            }
            if summary.findings.len() == FINDINGS_MAX {
                return Ok(summary);
            }
        }
    }
    Ok(summary)
}

/// `None` if the accident has not happened.
async fn differences_after(
    lifecycle: &Lifecycle<'_>,
    accident: &Accident,
    undisturbed: &[LifecycleResult],
) -> Result<Option<Vec<String>>, Report> {
    let Played { result, has_happened, unfinished, .. } = lifecycle.play(Some(accident.clone())).await?;
    Ok(has_happened.then(|| unfinished.map_or_else(|| result.differences(undisturbed), |it| vec![it.message])))
}
