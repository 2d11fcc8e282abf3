//! `render --attach`. Attachments are hooks, so a dry run on an empty development cluster surrounds the same render.

use std::sync::Arc;

use barbless_cluster::{Cluster, harmless};
use barbless_engine::bundle::Folder;
use barbless_engine::progress::Notice;
use barbless_engine::reconciler::{Grants, Instance, RenderRole, Role, Services, dry_run};
use barbless_engine::report::Report;
use barbless_engine::setup;
use barbless_package::package::requirement::Platform;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::release::Rendered;
use barbless_sandbox::Sandbox;
use tokio::sync::watch;

use super::Request;
use crate::cli::Render;
use crate::{hook_output, local_cluster, local_package, output};

/// The objects as a YAML stream.
pub(super) async fn render(args: &Render, request: Request) -> Result<String, Report> {
    if !args.show_only.is_empty() {
        return Err(Report::new(Code::BadArguments.as_str(), "--attach cannot be combined with --show-only")
            .hint("an attachment can add objects that belong to no template; filter the output instead"));
    }
    if request.id.is_module() {
        args.attachments.refuse_for_modules()?;
    }
    local_package::check_hooks(&args.package)?;
    let devcluster = local_cluster::start(None, false).await?;
    let rendered = Box::pin(objects(args, request, local_cluster::client_of(&devcluster))).await;
    devcluster.stop().await;
    rendered
}

fn stream(args: &Render, [objects, definitions]: [Vec<Rendered>; 2]) -> Result<String, Report> {
    let is_shown = |it: &Rendered| match it.object["metadata"]["annotations"]["helm.sh/hook"].as_str() {
        Some(events) => {
            !(args.no_hooks || (args.skip_tests && events.split(',').any(|it| it.trim().starts_with("test"))))
        }
        None => true,
    };
    let all = definitions.into_iter().filter(|_| args.include_crds).chain(objects.into_iter().filter(is_shown));
    all.map(|it| Ok(format!("---\n# Source: {}\n{}", it.source, output::yaml(&it.object)?))).collect()
}

async fn objects(args: &Render, request: Request, client: kube::Client) -> Result<String, Report> {
    let Request { id, input, release, platform, .. } = request;
    Cluster::new(client.clone()).ensure_namespace(&release.namespace).await?;
    let cluster = Cluster::new(harmless(client)).without_application();
    let role = Role::Render(RenderRole { release, repositories: args.attachments.repositories(&cluster) });
    let instance = Instance::launch(role, id, Arc::new(Folder::new(&args.package)), Grants::AsAsked);
    let sandbox = setup::sandbox(setup::default_cache())?.with_overrides(args.limits.overrides());
    Box::pin(with_hooks(args, cluster, sandbox, instance, input, platform)).await
}

/// The objects of a dry run with [`Role::Render`], as a YAML stream.
pub(in crate::commands) async fn with_hooks(
    args: &Render,
    cluster: Cluster,
    sandbox: Sandbox,
    instance: Instance,
    input: ApplicationInput,
    platform: Platform,
) -> Result<String, Report> {
    let redactor = Arc::clone(&instance.redactor);
    let (_platform, facts) = watch::channel(platform);
    let services = Services::temporary(cluster, sandbox, "render", facts);
    let mut notices = services.notices.subscribe();
    let run = Box::pin(dry_run(services, instance, input)).await;
    let waiting = run.waiting().map(|text| Notice::Progress { text: format!("warning: {text}") });
    hook_output::tell(&run.runs, hook_output::received(&mut notices).chain(waiting), &redactor);
    let rendered = run.planned.and_then(|it| it.rendered).ok_or_else(|| {
        let mut failure = run.failure.unwrap_or_else(|| Code::InternalError.failure("nothing was rendered"));
        redactor.redact_failure(&mut failure);
        Report::from(failure)
    })?;
    stream(args, rendered)
}
