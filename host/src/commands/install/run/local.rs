//! Runs an action of a release that has no operator, with the user's credentials.

use std::sync::Arc;

use barbless_cluster::Cluster;
use barbless_engine::bundle::Folder;
use barbless_engine::documents::{ActionInput, ActionRequest};
use barbless_engine::reconciler::{self, Handle, Instance, Role, Services, plan_action};
use barbless_engine::report::{Exit, Report};
use barbless_engine::run_store::RunLog;
use barbless_lifecycle::event::Event;
use barbless_lifecycle::install::outcome;
use barbless_package::grant::difference::describe;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::LimitOverrides;
use barbless_package::reason::Code;
use barbless_release::release::scope;
use tokio::sync::watch;

use super::{list, run, show_plan};
use crate::cli::RunAction;
use crate::commands::debug::Session;
use crate::commands::install::release::{self, Release};
use crate::commands::install::{installed, standalone, terminal};
use crate::commands::plan;
use crate::output;

pub(super) async fn command(
    session: &Session,
    args: &RunAction,
    id: &ApplicationId,
    input: Option<ActionInput>,
) -> Result<Exit, Report> {
    let find = || Box::pin(Release::find(session, id.namespace(), id.release_name(), true));
    let release = find().await?;
    release.require_known()?;
    let last = release.history.last().ok_or_else(release::not_found)?;
    let package = Box::pin(installed::package(args.package.as_ref(), &args.source, last)).await?.ok_or_else(|| {
        let (name, version) = &last.package;
        Report::new(
            Code::PackageNeeded.as_str(),
            format!("without an operator, actions need the package {name} {version}"),
        )
        .hint("pass it with --package PACKAGE")
    })?;
    let grants = standalone::grants(args.grants.as_deref(), args.pod_security)?;
    let sandbox = plan::sandbox(&grants, LimitOverrides::default())?;
    let (_platform, facts) = watch::channel(standalone::platform(session).await?.platform);
    let seen = release::parse(&installed::application(&release))?;
    let launch = |cluster: &Cluster| {
        let role = Role::Standalone(installed::role(cluster, &release));
        let instance = Instance::launch(role, release.id.clone(), Arc::new(Folder::new(&package.path)), grants.clone());
        (
            Services::temporary(cluster.for_local_application(&seen), sandbox.clone(), "barbless", facts.clone()),
            instance,
        )
    };
    let mut application = installed::input(&release)?;
    application.observed.is_for_action = true;
    let user = session.user_name().await?;

    let (mut services, mut instance) = launch(&session.cluster);
    if let Some(input) = &input {
        let (dry_runs, preview) = launch(&session.cluster.for_dry_runs());
        let planned = Box::pin(plan_action(&dry_runs, preview, application.clone(), input, &user)).await?;
        let mut review = planned.to_review();
        review.document.cluster = terminal::cluster_name(session, "without an operator");
        review.permissions = installed::permissions(&release).iter().map(|it| describe(&release.id, it)).collect();
        show_plan(args, &review)?;
        if args.dry_run {
            return Ok(Exit::Ok);
        }
        terminal::confirm("Run?", args.yes)?;
        // The attachments and the settings come from the record.
        if find().await?.history.last().map(|it| it.as_base()) != Some(last.as_base()) {
            return Err(scope::overtaken().into());
        }
        instance = instance.within(planned.scope);
    }
    if let Some(folder) = &args.data_dir {
        Arc::make_mut(&mut services).runs = RunLog::open(folder).map_err(|error| error.report())?;
    }
    let handle = reconciler::start(Arc::clone(&services), instance);
    handle.send(Event::Input(Box::new(application))).await;
    let result = Box::pin(serve(&handle, args, &user, input)).await;
    handle.stop();
    handle.ended().await;
    services.runs.flush();
    result.map(|()| Exit::Ok).map_err(standalone::with_flag)
}

async fn serve(handle: &Handle, args: &RunAction, user: &str, input: Option<ActionInput>) -> Result<(), Report> {
    let loaded = handle.wait_for(|app| outcome(app).is_some()).await;
    loaded.as_deref().and_then(outcome).transpose()?;
    let endpoint = async |request: ActionRequest| Ok(Box::pin(handle.serve_action(user, &request)).await?);
    let Some(input) = input else { return list(args, &endpoint).await };
    if Box::pin(run(args, input, &endpoint)).await?.sets_values {
        output::tell("the action has set values; they are stored, and the next `barbless upgrade` applies them");
    }
    Ok(())
}
