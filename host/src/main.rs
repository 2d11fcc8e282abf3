//! The program: parse, run, print the error once, exit.

use std::process::ExitCode;

use barbless::cli::{Cli, Command};
use barbless_engine::report::Report;
use barbless_package::reason::Code;
use clap::Parser as _;

#[cfg(all(target_os = "linux", target_env = "gnu"))]
mod static_glibc;

fn main() -> ExitCode {
    #[cfg(all(target_os = "linux", target_env = "gnu"))]
    if cfg!(target_feature = "crt-static") {
        static_glibc::use_built_in_lookups();
    }
    match run() {
        Ok(exit) => exit,
        Err(report) if report.code == Code::OutputClosed && report.message.is_empty() => report.exit.into(),
        Err(report) => {
            // Standard error may be gone; there is nobody left to tell then.
            let _ = std::io::Write::write_fmt(&mut std::io::stderr(), format_args!("{report}\n"));
            report.exit.into()
        }
    }
}

fn run() -> Result<ExitCode, Report> {
    let cli = Cli::parse_from(barbless::cli::from_helm_form(std::env::args_os().collect())?);
    if matches!(cli.command, Command::CompileComponent) {
        // The child of the sandbox: nothing else is started in it.
        return Ok(barbless::compile_component());
    }
    barbless::run(cli).map(ExitCode::from)
}
