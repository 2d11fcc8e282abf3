//! Plays random histories that combine the operator's features, and checks the safety promises after each step.
//!
//! Each history has its own development cluster and a single-threaded runtime with a paused clock. That clock advances only
//! when all tasks are idle, so a sleep costs no time and ends after everything that was due before it.
//! [`users`] plays commands and hooks, which need the real clock. Both read these variables:
//!
//! | Variable | Meaning |
//! |---|---|
//! | `BARBLESS_HISTORIES` | the number of histories |
//! | `BARBLESS_SEED` | the first seed; without `BARBLESS_HISTORIES`, the only one |
//! | `BARBLESS_STEPS` | the kinds of steps to draw, such as `Version,Rollback,Approval`; default: all |

mod checks;
mod cluster;
mod features;
mod history;
mod inflation;
mod laws;
mod package;
mod pinned;
mod plan;
mod process;
mod revisions;
mod runner;
mod standalone;
mod steps;
mod users;

use barbless_sandbox::Sandbox;

use history::History;
use runner::Suite;

const SUITE: Suite = Suite {
    default_count: 24,
    // A take-over without records, and a rotation in an interrupted adoption.
    rare_seeds: &[38, 184],
    threads_per_core: 1,
    required_coverage: &[
        "Helm's integer kept",
        "Helm's float kept",
        "revision with an integer",
        "PVC deleted with the Application",
        "PVC deleted after approval",
        "value rotated",
        "value restored",
        "step without authority",
        "plan with changes",
        "plan that prunes revisions",
        "wait for a dependency",
        "revision with patches",
        "installed without an operator",
        "release ejected",
        "release adopted",
    ],
    required_features: features::OPERATOR_HISTORIES,
};

thread_local! {
    static SANDBOX: Sandbox = crate::support::sandbox();
}

fn with_paused_clock<T>(history: impl Future<Output = T>) -> T {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap();
    let result = runtime.block_on(Box::pin(history));
    runtime.shutdown_background();
    result
}

#[test]
#[ignore = "model: plays many histories"]
fn the_safety_promises_hold_where_features_meet() {
    let packages = package::publish();
    SUITE.run(move |seed, log| {
        let sandbox = SANDBOX.with(Sandbox::clone);
        with_paused_clock(History::play(seed, packages.path(), sandbox, log))
    });
}
