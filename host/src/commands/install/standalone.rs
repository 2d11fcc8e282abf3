//! Runs the reconciler once in this process, with the user's credentials and an Application that exists only in memory.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{ApplicationStatus, Record};
use barbless_engine::bundle::Folder;
use barbless_engine::process::interrupted;
use barbless_engine::progress::Notice;
use barbless_engine::reconciler::{self, Grants, InstallRole, Instance, Role, Services};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::report::Report;
use barbless_lifecycle::event::Event;
use barbless_lifecycle::install::recovery::Recovery;
use barbless_lifecycle::install::{background_hooks, outcome};
use barbless_package::configuration::Trust;
use barbless_package::grant::policy::PodSecurity;
use barbless_package::package::requirement::Platform;
use barbless_package::reason::Code;
use barbless_release::application::ApplicationInput;
use barbless_release::approval::APPROVE_DELETION;
use barbless_release::release::scope::{self, ReleaseOwner};
use serde_json::{Value, json};
use tokio::sync::watch;

use super::application::Draft;
use super::flow::{self, Backend};
use super::preview::{self, Preview, Setup};
use super::release::{Reconciler, Release, create_namespace, parse};
use super::{Request, ask, confirmation, recovery, terminal};
use crate::cli::PodSecurityLevel;
use crate::commands::debug::Session;
use crate::commands::plan;
use crate::local_platform::LocalPlatform;
use crate::ui::Ui;
use crate::{local_package, output};

/// Time beyond `--timeout`, in which the reconciler ends an attempt itself and says what it was waiting for.
const GRACE: Duration = Duration::from_secs(30);

pub(super) fn grants(file: Option<&Path>, level: Option<PodSecurityLevel>) -> Result<Grants, Report> {
    let level = match level {
        Some(PodSecurityLevel::Privileged) => PodSecurity::Privileged,
        Some(PodSecurityLevel::Restricted) => PodSecurity::Restricted,
        Some(PodSecurityLevel::Baseline) | None => PodSecurity::Baseline,
    };
    if file.is_none() {
        return Ok(Grants::Configured(Trust::as_confirmed(level)));
    }
    Ok(match local_package::grants(file)? {
        Grants::Configured(trust) => Grants::Configured(trust.with_confirmation()),
        other => other,
    })
}

/// There are no modules without an operator.
pub(super) async fn platform(session: &Session) -> Result<LocalPlatform, Report> {
    Ok(LocalPlatform::complete(Some(Platform::default()), true, &[], &ask(session, session.cluster.version()).await?))
}

/// Names the flag for a failure whose own hint is about an Application or the operator's configuration.
pub(super) fn with_flag(report: Report) -> Report {
    let known = report.hint.as_ref().map(|it| format!("{it}\n")).unwrap_or_default();
    match Code::parse(&report.code) {
        Some(Code::PodSecurityNotGranted) => report.hint("to allow it, add --pod-security privileged"),
        Some(Code::AwaitingApproval) => report.hint("run the command again to review them"),
        Some(Code::FieldConflict | Code::AdoptionBlocked | Code::GeneratedValuesLost) => {
            report.hint(format!("{known}pass annotations with --annotation KEY=VALUE, and settings with -f or --set"))
        }
        Some(Code::ValuesInvalid) => {
            report.hint(format!("{known}without an operator, --skip-schema-validation skips the check"))
        }
        _ => report,
    }
}

async fn preview(session: &Session, request: &Request<'_>, draft: &Draft, grants: &Grants) -> Result<Preview, Report> {
    let setup = Box::pin(Setup::of(session, request, draft, Reconciler::ThisProcess)).await?;
    let setup = Setup { grants: grants.clone(), ..setup };
    Box::pin(preview::of(&session.cluster, request, draft, setup)).await.map_err(with_flag)
}

/// Installs or upgrades a release.
pub(super) async fn apply(
    session: &Session,
    request: &Request<'_>,
    release: &Release,
    draft: Draft,
) -> Result<(), Report> {
    let grants = grants(request.args.grants.as_deref(), request.args.pod_security)?;
    flow::run(&LocalApply { session, request, release, draft: &draft, grants: &grants }, request.consent()).await
}

struct LocalApply<'a> {
    session: &'a Session,
    request: &'a Request<'a>,
    release: &'a Release,
    draft: &'a Draft,
    grants: &'a Grants,
}

impl Backend for LocalApply<'_> {
    type Plan = (Preview, Option<Recovery>);

    async fn review(&self) -> Result<Self::Plan, Report> {
        let Self { session, request, release, draft, grants } = *self;
        let args = request.args;
        let preview = Box::pin(preview(session, request, draft, grants)).await?;
        // The values and attachments of the draft come from the records that were read before the plan.
        let base = preview.scope.base.as_ref();
        let is_helms = base.is_some_and(|it| it.owner == ReleaseOwner::Helm);
        if !is_helms && base != release.history.last().map(Record::as_base).as_ref() {
            return Err(scope::overtaken().into());
        }
        confirmation::check_saved(session, request, release, &preview).await?;
        let skipped = background_hooks(&preview.hooks);
        if !skipped.is_empty() && !args.skip_background_hooks {
            let message =
                format!("these hooks run on schedules or events, which needs an operator: {}", skipped.join(", "));
            return Err(Report::new(Code::NeedsOperator.as_str(), message)
                .hint("install the operator, or add --skip-background-hooks"));
        }
        terminal::show(request, &preview)?;
        terminal::section("hooks that will not run on schedules and events", skipped.into_iter().map(str::to_owned))?;
        let recovery = Box::pin(recovery::announce(session, request, release, Some(&preview))).await?;
        if args.dry_run {
            terminal::end_dry_run(Some(&preview))?;
        }
        Ok((preview, recovery))
    }

    fn loses_data((preview, _): &Self::Plan) -> bool {
        preview.data_loss.is_some()
    }

    async fn check_again(&self, (shown, _): &Self::Plan) -> Result<(), Report> {
        Ok(shown.scope.covers(&Box::pin(preview(self.session, self.request, self.draft, self.grants)).await?.scope)?)
    }

    async fn carry_out(&self, (preview, recovery): Self::Plan) -> Result<(), Report> {
        let Self { session, request, release, draft, grants } = *self;
        let Request { args, chart, manifest, .. } = request;
        let mut draft = draft.clone();
        if let Some(confirmed) = &preview.data_loss {
            draft.object["metadata"]["annotations"][APPROVE_DELETION] = confirmed.id.as_str().into();
        }
        create_namespace(session, request.args, release, Some(&preview)).await?;
        let bundles = Arc::new(Folder::new(&chart.path));
        let role = Role::Standalone(InstallRole {
            approvals: preview::approvals(&release.id, &manifest.name, &preview.permissions),
            deletion: preview::confirmed_deletion(),
            unowned_objects: Reconciler::ThisProcess.unowned_objects(args.take_ownership),
            repositories: args.attachments.repositories(&session.cluster),
            skips_helm_hooks: args.no_hooks,
            auto_grant: None,
        });
        let base = preview.scope.base.as_ref().map_or(0, |it| it.number);
        let instance = Instance::launch(role, release.id.clone(), bundles, grants.clone()).within(preview.scope);
        let input = draft.seen()?.input();
        // Only a failure of the reconciler is undone, and hooks can wait for one timeout before its deadline starts.
        let timeout = request.timeout().saturating_mul(if recovery.is_some() { 2 } else { 1 });
        let applied = reconcile(
            session,
            instance,
            draft.object,
            input,
            timeout,
            Arc::clone(&preview.secrets),
            &preview.review.document.notes,
        );
        if let Err(failure) = Box::pin(applied).await {
            return Err(Box::pin(recovery::in_this_process(session, request, release, recovery, base, failure)).await);
        }
        terminal::succeeded(session, request, release, Some(&preview.secrets)).await
    }
}

/// Shows progress until the input is reconciled. After a failure, it prints what `why` would.
///
/// `known` are the secrets of the dry run. They only redact the output, so that hooks get the same input as in the plan.
pub(super) async fn reconcile(
    session: &Session,
    instance: Instance,
    mut application: Value,
    input: ApplicationInput,
    timeout: Duration,
    known: Arc<Secrets>,
    shown_notes: &[String],
) -> Result<(), Report> {
    let (id, cluster) = (instance.id.clone(), session.cluster.for_local_application(&parse(&application)?));
    let (_platform, facts) = watch::channel(platform(session).await?.platform);
    let services =
        Services::temporary(cluster, plan::sandbox(&instance.grants, Default::default())?, "barbless", facts);
    let (mut notices, mut ui) = (services.notices.subscribe(), Ui::new(false).redacting(Arc::clone(&known)));
    let handle = reconciler::start(Arc::clone(&services), instance);
    handle.send(Event::Input(Box::new(input))).await;
    let mut ended = std::pin::pin!(handle.wait_for(|app| outcome(app).is_some()));
    let mut stopped = std::pin::pin!(interrupted());
    let mut late = std::pin::pin!(tokio::time::sleep(timeout.saturating_add(GRACE)));
    let mut show = |notice| match notice {
        // The failure that counts is reported at the end.
        Notice::Failed { .. } => {}
        Notice::Progress { text } if shown_notes.contains(&known.mask_text(&text)) => {}
        notice => ui.notice(&notice),
    };
    let (result, app) = loop {
        tokio::select! {
            biased;
            () = &mut stopped => break (Err(Report::new(Code::Interrupted.as_str(), "stopped by the user")), None),
            notice = notices.recv() => {
                if let Ok((_, notice)) = notice {
                    show(notice);
                }
            }
            app = &mut ended => {
                let app = app.unwrap_or_else(|| handle.state());
                let result = outcome(&app).unwrap_or_else(|| Err(Code::InternalError.failure("the reconciler has stopped")));
                break (result.map_err(|it| with_flag(it.into())), Some(app));
            }
            () = &mut late => {
                let report = Report::new(Code::TimedOut.as_str(), format!("it did not finish within {timeout:?}"));
                break (Err(report.hint("run the command again with a longer --timeout")), Some(handle.state()));
            }
        }
    };
    // The last step can send its notices and end between the polls of two branches.
    crate::hook_output::received(&mut notices).for_each(show);
    ui.finish();
    handle.stop();
    // An attempt that is cut off marks its revision as failed.
    let _ = tokio::time::timeout(GRACE, handle.ended()).await;
    if let Some(app) = app.filter(|_| result.is_err()) {
        let mut status = ApplicationStatus::from(&app.status());
        // The error that follows has them in full.
        status.summary.iter_mut().for_each(|it| (it.message, it.tip) = Default::default());
        status.conditions.clear();
        application["status"] = json!(status);
        if let Ok(why) = Box::pin(session.why(&id, &application, true)).await {
            output::tell(&format!("\n{}", known.mask_text(&why)));
        }
    }
    result.map_err(|it| Report {
        message: known.mask_text(&it.message),
        hint: it.hint.as_deref().map(|hint| known.mask_text(hint)),
        ..it
    })
}
