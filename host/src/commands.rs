//! One module for each command, and the dispatch to it.

use barbless_engine::bundle::platform;
use barbless_engine::process::runtime;
use barbless_engine::report::{Exit, Report};
use barbless_package::reason::Code;

use crate::cli::{Cli, Command, DebugCommand};
use crate::telemetry;

mod build;
mod completions;
mod crds;
mod debug;
mod dev;
mod devcluster;
mod eject;
mod health;
mod inspect;
mod install;
mod lint;
mod manifests;
mod names;
mod new;
mod operator;
mod package;
mod permissions;
pub(crate) mod plan;
mod post_render;
mod render;
pub(crate) mod replay;
mod runs;
mod test;
mod types;
mod web;

/// Does what was typed.
///
/// # Errors
/// A report for the user.
pub fn run(cli: Cli) -> Result<Exit, Report> {
    let _telemetry = telemetry::start(&cli)?;
    dispatch(cli.command)
}

fn dispatch(command: Command) -> Result<Exit, Report> {
    match command {
        Command::Install(args) => runtime()?.block_on(Box::pin(install::install(&args))).map_err(install::for_command),
        Command::Upgrade(args) => runtime()?.block_on(Box::pin(install::upgrade(&args))).map_err(install::for_command),
        Command::Run(args) => runtime()?.block_on(Box::pin(install::run::command(&args))),
        Command::Uninstall(args) => {
            runtime()?.block_on(Box::pin(install::uninstall::command(&args))).map_err(install::for_command)
        }
        Command::Dev(args) if platform::is_platform(&args.package) => runtime()?.block_on(dev::platform::run(&args)),
        Command::Dev(args) => runtime()?.block_on(dev::run(&args)),
        Command::Operator(args) => runtime()?.block_on(operator::command(&args)),
        Command::Devcluster(args) => runtime()?.block_on(devcluster::command(&args)),
        Command::New(args) => new::command(&args),
        Command::Lint(args) if !args.manifests.paths.is_empty() => {
            runtime()?.block_on(Box::pin(manifests::lint(&args)))
        }
        Command::Lint(args) => runtime()?.block_on(lint::command(args)),
        Command::Build(args) => build::command(&args),
        Command::Package(command) => runtime()?.block_on(package::run(&command)),
        Command::Render(args) if !args.manifests.paths.is_empty() => {
            runtime()?.block_on(Box::pin(manifests::render(&args)))
        }
        Command::Render(args) => render::command(&args),
        Command::PostRender(args) => runtime()?.block_on(post_render::command(&args)),
        Command::Types(args) => types::command(&args),
        Command::Plan(args) if !args.manifests.paths.is_empty() => {
            runtime()?.block_on(Box::pin(manifests::plan(&args)))
        }
        Command::Plan(args) => runtime()?.block_on(plan::command(&args)).map_err(install::for_command),
        Command::Permissions(args) => runtime()?.block_on(permissions::command(&args)),
        Command::Health(args) => runtime()?.block_on(health::command(&args)),
        Command::Test(crate::cli::Test { health: Some(folder), output, .. }) => health::suite::test(&folder, output),
        Command::Test(args) => runtime()?.block_on(test::command(&args)),
        Command::Debug(DebugCommand::Rollback(args)) => {
            runtime()?.block_on(Box::pin(install::rollback::command(&args))).map_err(install::for_command)
        }
        Command::Debug(command) => runtime()?.block_on(debug::command(&command)),
        Command::DebugTool(tool) => runtime()?.block_on(debug::tool(&tool)),
        Command::Eject(args) => runtime()?.block_on(eject::command(&args)),
        Command::Ui(args) => runtime()?.block_on(web::command(&args)),
        Command::Runs(args) => runs::runs(&args),
        Command::Logs(args) => runs::logs(&args),
        Command::Replay(args) => runtime()?.block_on(replay::command(&args)),
        Command::Completions { shell } => completions::command(shell),
        Command::Crds => crds::command(),
        Command::CompileComponent => {
            Err(Report::new(Code::InternalError.as_str(), "the compiler is started before anything else"))
        }
    }
}

/// What the child process of the sandbox does.
pub fn compile_component() -> std::process::ExitCode {
    barbless_sandbox::compile_main()
}
