//! Plays random histories of people who use the commands, inline hooks and extensions, beside Helm and a tenant.
//!
//! Each write must follow from the spec, and a command's writes must also be in the plan that it showed. Commands and hooks need
//! the real clock. A step therefore waits for the state that the spec describes, and never for a time.
//!
//! The commands and the operator are processes. `BARBLESS_PROGRAM` names another program for them, by its absolute path.

mod breakpoint;
mod canaries;
mod chart;
mod component;
mod environment;
mod history;
mod journal;
mod registry;
mod steps;
mod terminal;

use super::features;
use super::runner::Suite;
use crate::support::skip_without;
use history::History;

const SUITE: Suite = Suite {
    // They take each step, with and without an operator.
    default_count: 4,
    rare_seeds: &[],
    threads_per_core: 2,
    required_coverage: &[
        "command killed",
        "operator killed",
        "rollback that prunes revisions",
        "rollback with a late status",
        "delete hook",
        "object imported",
        "adopted values replaced",
        "failed install removed",
        "upgrade by Helm after eject",
    ],
    required_features: features::USER_HISTORIES,
};

#[test]
#[ignore = "model: plays many histories, and needs Python for a terminal"]
fn each_write_was_confirmed_or_follows_from_the_spec() {
    if skip_without("python3") {
        return;
    }
    let packages = chart::publish();
    component::build();
    terminal::compile_interpreter(&chart::folder(packages.path(), 1));
    SUITE.run(move |seed, log| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        runtime.block_on(Box::pin(History::play(seed, packages.path(), log)))
    });
}
