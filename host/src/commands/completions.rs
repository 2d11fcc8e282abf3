//! `barbless completions`

use barbless_engine::report::{Exit, Report};
use clap::CommandFactory as _;
use clap_complete::Shell;

use crate::cli::Cli;
use crate::output;

pub(super) fn command(shell: Shell) -> Result<Exit, Report> {
    // The generator panics if its writer fails, so it does not write to standard output itself.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "barbless", &mut script);
    output::print(&String::from_utf8_lossy(&script)).map(|()| Exit::Ok)
}
