//! `barbless devcluster`: serves the development cluster for kubectl and other clients.

use barbless_engine::process;
use barbless_engine::report::{Exit, Report};
use barbless_package::reason::Code;

use crate::cli::Devcluster;
use crate::local_cluster::{start_with, write_kubeconfig};
use crate::output;

/// Runs the command until the user, or whoever started it, wants it to end.
///
/// # Errors
/// A report for the user.
pub(crate) async fn command(args: &Devcluster) -> Result<Exit, Report> {
    let devcluster = start_with(args.data_dir.as_deref(), !args.no_controllers, args.rbac).await?;
    // Clients show tokens only over TLS.
    let serving = match args.rbac {
        true => devcluster.serve_tls(args.listen()).await,
        false => devcluster.serve(args.listen()).await,
    };
    let server = serving.map_err(|error| {
        Report::of(Code::ListenFailed.as_str(), &error)
            .hint("use another --address or --port; port 0 picks a free port")
    })?;
    if let Some(path) = &args.kubeconfig {
        let token = args.rbac.then(|| devcluster.admin_token());
        write_kubeconfig(path, &server.kubeconfig(token.as_deref()))?;
    }
    // Whoever started this may read it from a pipe.
    output::print(&format!("{}\n", server.url()))?;
    process::interrupted().await;
    server.shutdown().await;
    devcluster.stop().await;
    Ok(Exit::Ok)
}
