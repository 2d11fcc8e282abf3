//! The report of `--once`.

use std::collections::BTreeMap;
use std::time::Instant;

use barbless_engine::report::{Exit, Report};
use barbless_release::leftovers::Leftovers;
use serde_json::json;

use super::Session;
use crate::commands::dev;
use crate::output;

/// Prints it. `result` has what was left in the cluster.
pub(super) fn conclude(
    session: &Session<'_>,
    result: &Result<Leftovers, Report>,
    begun: Instant,
) -> Result<Exit, Report> {
    let Session { args, states, runs, failed_runs, .. } = session;
    let allowed_failures = session.allowed_failures();
    let kept = result.as_ref().map(|it| it.kept.as_slice()).unwrap_or_default();
    let result = result.as_ref().map(|it| &it.unexpected);
    let ok = result.is_ok_and(Vec::is_empty);
    let seconds = (begun.elapsed().as_secs_f64() * 1000.0).round() / 1000.0;
    let (applications, modules): (BTreeMap<_, _>, _) = states.iter().partition(|(name, _)| name.contains('.'));
    let mut summary = json!({
        "ok": ok, "modules": modules, "applications": applications, "runs": runs, "failedRuns": failed_runs, "seconds": seconds,
        "allowedFailures": allowed_failures, "kept": kept,
    });
    let left = match result {
        Ok(left) => {
            summary["leftovers"] = json!(left);
            if ok { "nothing".to_owned() } else { left.join(", ") }
        }
        Err(Report { code, place, message, hint, .. }) => {
            summary["error"] = json!({"code": code, "place": place, "message": message, "hint": hint});
            "not looked up".to_owned()
        }
    };
    let mut table = output::plain_table();
    table.add_row(["result", if ok { "ok" } else { "failed" }]);
    for (kind, states) in [("module", modules), ("application", applications)] {
        table.add_rows(states.into_iter().map(|(name, state)| [format!("{kind} {name}"), state.clone()]));
    }
    table.add_row(["hook runs", &dev::describe_runs(*runs, *failed_runs, allowed_failures)]);
    if !kept.is_empty() {
        table.add_row(["kept", &kept.join("\n")]);
    }
    table.add_row(["left in the cluster", &left]).add_row(["seconds", &format!("{seconds:.2}")]);
    dev::conclude(args.output, &summary, &format!("{table}\n"), result)
}
