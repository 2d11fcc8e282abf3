//! `barbless operator`

use barbless_engine::report::{Exit, Report};
use barbless_engine::setup;
use barbless_operator::config;
use barbless_operator::config::Config;
use barbless_operator::controller::Operator;
use barbless_sandbox::share::Resources;

/// Runs the command.
///
/// # Errors
/// A report for the user.
pub(crate) async fn command(args: &config::Operator) -> Result<Exit, Report> {
    allow_many_connections();
    let (client, _) = setup::connect(args.kubeconfig.as_deref(), args.context.as_deref()).await?;
    let config = Config::new(args, client.default_namespace())?;
    let mut resources = Resources::default();
    (resources.memory, resources.lower_priority) = (args.memory_limit.unwrap_or_default(), true);
    let cache = config.data_dir.as_ref().map(|dir| dir.join("components")).or_else(setup::default_cache);
    let sandbox = setup::sandbox_sharing(cache, resources)?.with_overrides(args.limits.overrides());
    let mut interrupted = std::pin::pin!(barbless_engine::process::interrupted());
    let starting = async {
        Operator::check_scope(client.clone(), &config).await?;
        Box::pin(Operator::start_sharded(client, sandbox, config, args.shards)).await
    };
    let operator = tokio::select! {
        biased;
        () = &mut interrupted => return Ok(Exit::Ok),
        operator = Box::pin(starting) => operator?,
    };
    Box::pin(operator.run(interrupted)).await.map(|()| Exit::Ok)
}

/// Each watch is a connection, and the usual soft limit of 1,024 files is reached with a few hundred applications.
fn allow_many_connections() {
    use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
    let maximum = getrlimit(Resource::Nofile).maximum;
    // macOS has no hard limit, but rejects a soft limit above its OPEN_MAX.
    let current = maximum.or(Some(10_240));
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current, maximum }) {
        tracing::warn!(%error, "cannot raise the open file limit");
    }
}
