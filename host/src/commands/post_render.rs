//! `barbless post-render`: attachments as a post-renderer of Helm, or as a KRM function.

mod input;

use std::sync::Arc;

use barbless_cluster::{Cluster, harmless};
use barbless_engine::bundle::extensions::EmptyChart;
use barbless_engine::reconciler::{AutoGrant, Grants, Instance, PostRenderRole, Purpose, Role, Services, post_render};
use barbless_engine::report::{Exit, Report};
use barbless_engine::setup;
use barbless_package::attachment::script::UnknownInput;
use barbless_package::package::requirement::Platform;
use barbless_release::application::ApplicationInput;
use barbless_release::release::Rendered;
use serde_json::json;
use tokio::sync::watch;

use self::input::Input;
use crate::attach_flags::permissions::PermissionCollector;
use crate::cli::authoring::PostRender;
use crate::commands::names;
use crate::connection::namespace_from_environment;
use crate::{hook_output, local_cluster, output};

/// Nothing is printed unless all attachments succeed: Helm would delete the objects that are missing.
pub(super) async fn command(args: &PostRender) -> Result<Exit, Report> {
    let mut application = ApplicationInput::of_version(EmptyChart::VERSION, json!({}));
    args.attachments.read()?.unwrap_or_default().write(&mut application.spec);
    let input = Input::read()?;
    // It only tells the scopes of kinds.
    let devcluster = local_cluster::start(None, false).await?;
    let cluster = Cluster::new(harmless(local_cluster::client_of(&devcluster))).without_application();
    let edited = Box::pin(edit(args, application, &input, cluster)).await;
    devcluster.stop().await;
    output::print(&input.with_objects(edited?)?)?;
    Ok(Exit::Ok)
}

async fn edit(
    args: &PostRender,
    application: ApplicationInput,
    input: &Input,
    cluster: Cluster,
) -> Result<Vec<Rendered>, Report> {
    let namespace = args.namespace.clone().or(namespace_from_environment()?);
    let id =
        names::identity(namespace.as_deref().unwrap_or("default"), args.name.as_deref().unwrap_or("release-name"))?;
    let mut unknown_inputs = vec![UnknownInput::Chart];
    unknown_inputs.extend(args.name.is_none().then_some(UnknownInput::Name));
    unknown_inputs.extend(namespace.is_none().then_some(UnknownInput::Namespace));
    let role = Role::PostRender(PostRenderRole {
        unknown_inputs,
        repositories: args.attachments.repositories(&cluster),
        // The caller applies the objects with its own credentials, so there is no grant to stay within.
        auto_grant: AutoGrant::new(Purpose::Preview).with_attachments(Arc::new(PermissionCollector::default())),
    });
    let instance = Instance::launch(role, id, Arc::new(EmptyChart), Grants::AsAsked);
    let redactor = Arc::clone(&instance.redactor);
    // Scripts need no cache, and the home folder can be read-only, as in Argo CD.
    let sandbox = setup::sandbox(setup::default_cache()).or_else(|_| setup::sandbox(None))?;
    let (_platform, facts) = watch::channel(Platform::default());
    let services = Services::temporary(cluster, sandbox.with_overrides(args.limits.overrides()), "post-render", facts);
    let mut notices = services.notices.subscribe();
    let edited = Box::pin(post_render(services, instance, application, input.objects.clone())).await;
    hook_output::tell(&[], hook_output::received(&mut notices), &redactor);
    edited.map_err(|mut failure| {
        redactor.redact_failure(&mut failure);
        Report::from(failure)
    })
}
