//! `barbless uninstall`: deletes the Application, or reconciles its deletion in this process.

use std::collections::BTreeMap;
use std::collections::BTreeSet;
use std::sync::Arc;

use barbless_cluster::{Record, crd};
use barbless_engine::format::{list, text_of};
use barbless_engine::report::{Exit, Report};
use barbless_lifecycle::install::recovery::check_uninstall;
use barbless_lifecycle::install::{ApplicationWrite, check_deletion_policy};
use barbless_package::identity::ObjectRef;
use barbless_package::reason::Code;
use barbless_package::request::{COMMAND, CONFIRMED_PLAN, SKIP_DELETE_HOOKS};
use barbless_release::application::CommandRequest;
use barbless_release::release::scope::{self, GuardedWrite, PlanScope};
use barbless_release::release::{HelmHook, HookEvent};
use serde_json::{Value, json};

use self::preview::{LocalUninstall, UninstallPlan};
use super::flow::{self, Backend, Consent};
use super::release::{self, Reconciler, Release};
use super::wait::Submitted;
use super::{ask, ask_if_allowed, confirmation, installed, operator, standalone, terminal};
use crate::cli::Uninstall;
use crate::commands::debug::Session;
use crate::output;

mod preview;

/// Runs the command.
pub(crate) async fn command(args: &Uninstall) -> Result<Exit, Report> {
    release::check_name(&args.name)?;
    let session = Session::open(&args.connection).await?;
    let namespace = args.namespace.as_deref().unwrap_or(&session.config.default_namespace);
    let release = Box::pin(Release::find(&session, namespace, &args.name, args.no_operator)).await?;
    check_not_renamed(&release)?;
    Box::pin(remove(&session, args, &release, &BTreeSet::new())).await.map(|()| Exit::Ok)
}

/// A release keeps its name in a rename, and whoever tidies up under the old name does not mean the new Application.
fn check_not_renamed(release: &Release) -> Result<(), Report> {
    let application = release.id.name();
    if release.application.is_none() || application == release::identity(release.id.namespace(), &release.name)?.name()
    {
        return Ok(());
    }
    let message = format!("release {} belongs to the Application {application}; nothing was changed", release.name);
    Err(Report::new(Code::ReleaseOfApplication.as_str(), message)
        .hint(format!("to delete that Application and the release, run barbless uninstall {application}")))
}

/// Uninstalls a release that has been found, unless that would delete an object in `spared`.
pub(super) async fn remove(
    session: &Session,
    args: &Uninstall,
    release: &Release,
    spared: &BTreeSet<ObjectRef>,
) -> Result<(), Report> {
    release.require_known()?;
    let reconciler = release.reconciler(args.no_operator, false)?;
    let done = match (&release.application, Record::installed(&release.history)) {
        (Some(application), _) => {
            installed::refuse_login(&args.source)?;
            flow::run(&OperatorUninstall { session, args, release, live: application, spared }, consent(args)).await
        }
        (None, Some(revision)) if reconciler == Reconciler::ThisProcess => {
            Box::pin(in_this_process(session, args, release, revision, spared)).await
        }
        (None, Some(_)) => {
            Err(Report::new(Code::BadArguments.as_str(), "the release was kept when its Application was deleted")
                .hint("to delete its objects, add --no-operator"))
        }
        (None, None) if release.is_of_helm => {
            Err(Report::new(Code::ReleaseOfHelm.as_str(), "Helm manages the release").hint("use helm uninstall"))
        }
        (None, None) if args.ignore_not_found => Ok(()),
        (None, None) => Err(release::not_found().hint("check --namespace; barbless list -A lists the releases")),
    };
    done.map_err(|report| report.at(release.to_string()))
}

/// The hooks of the record that run at an uninstall.
fn delete_hooks(record: &Record) -> impl Iterator<Item = &ObjectRef> {
    let runs =
        |hook: &&HelmHook| hook.events.contains(&HookEvent::PreDelete) || hook.events.contains(&HookEvent::PostDelete);
    record.hooks.iter().map(|it| &it.hook).filter(runs).map(|it| &it.target)
}

fn consent(args: &Uninstall) -> Consent {
    Consent { verb: "Uninstall", is_dry_run: args.dry_run, is_confirmed: args.yes, allows_data_loss: true }
}

/// Fails if the release or its spec has changed beyond the plan that was shown.
async fn check_unchanged(
    session: &Session,
    args: &Uninstall,
    release: &Release,
    shown: &PlanScope,
    plan_again: impl AsyncFnOnce(&Release) -> Result<UninstallPlan, Report>,
) -> Result<(), Report> {
    let current = Box::pin(Release::find(session, release.id.namespace(), &args.name, args.no_operator)).await?;
    shown.covers(&Box::pin(plan_again(&current)).await?.scope)?;
    let spec = |it: &Release| it.application.as_ref().map(|application| application["spec"].clone());
    if spec(&current) == spec(release) { Ok(()) } else { Err(scope::overtaken().into()) }
}

/// Those that the user can see.
async fn dependents(session: &Session, release: &Release) -> Vec<String> {
    let (gvk, id) = (crd::gvk("Application"), &release.id);
    let all = match ask(session, session.cluster.list(&gvk, None, "")).await {
        Ok(all) => all,
        Err(_) => ask(session, session.cluster.list(&gvk, Some(id.namespace()), "")).await.unwrap_or_default(),
    };
    let dependents = all.iter().filter_map(|application| {
        let [namespace, name] = ["namespace", "name"].map(|key| text_of(&application["metadata"][key]));
        let is_it =
            |it: &Value| it["name"] == id.name() && it["namespace"].as_str().unwrap_or(namespace) == id.namespace();
        list(&application["spec"]["dependsOn"]).iter().any(is_it).then(|| format!("{namespace}/{name}"))
    });
    dependents.collect()
}

struct OperatorUninstall<'a> {
    session: &'a Session,
    args: &'a Uninstall,
    release: &'a Release,
    live: &'a Value,
    spared: &'a BTreeSet<ObjectRef>,
}

/// The plan, and what the Application gets before it is deleted.
struct Deletion {
    plan: UninstallPlan,
    spec: Value,
    annotations: BTreeMap<String, String>,
}

impl Backend for OperatorUninstall<'_> {
    type Plan = Deletion;

    async fn review(&self) -> Result<Deletion, Report> {
        let Self { session, args, release, live, .. } = *self;
        check_deletion_policy(live)?;
        let plan = Box::pin(preview::of_application(session, args, release)).await?;
        check_uninstall(&plan.scope, self.spared)?;
        let is_unadopted = release.is_standalone() || release.is_of_helm;
        if live["spec"]["deletionPolicy"] == "Orphan" {
            output::print(&format!("delete the Application of {release}; its deletionPolicy keeps the release\n"))?;
        } else if is_unadopted {
            output::print(&format!(
                "delete the Application of {release}; it has not adopted the release, which stays\n"
            ))?;
        }
        plan.show(args)?;
        let name = format!("Application {}/{}", release.id.namespace(), release.id.name());
        let mut writes = Vec::new();
        let mut spec = live["spec"].clone();
        if is_unadopted && spec["deletionPolicy"] == "Delete" {
            // An adoption may finish meanwhile.
            spec["deletionPolicy"] = json!(crd::DeletionPolicy::Orphan);
            writes.push(format!("set deletionPolicy: Orphan in {name}"));
        } else if args.allow_data_loss && !is_unadopted && spec["deletionPolicy"].is_null() {
            spec["deletionPolicy"] = json!(crd::DeletionPolicy::Delete);
            writes.push(format!("set deletionPolicy: Delete in {name}"));
        }
        let annotations = BTreeMap::from_iter(args.no_hooks.then(|| (SKIP_DELETE_HOOKS.to_owned(), "true".to_owned())));
        writes.extend(annotations.keys().map(|key| format!("annotate {name} with {key}")));
        writes.push(format!("delete {name}"));
        terminal::section("for the operator", writes)?;
        let stays = is_unadopted || spec["deletionPolicy"] == "Orphan";
        terminal::section("afterwards", super::secret_settings::describe_removal(release).filter(|_| !stays))?;
        terminal::section("WARNING", release.git_warning(ApplicationWrite::Delete))?;
        terminal::section("Applications that depend on it", dependents(session, release).await)?;
        if !args.dry_run {
            if spec["deletionPolicy"] != "Delete" {
                plan.require_no_data_loss()?;
            }
            operator::require_running(session, release).await?;
        }
        Ok(Deletion { plan, spec, annotations })
    }

    async fn check_again(&self, shown: &Deletion) -> Result<(), Report> {
        let Self { session, args, release, .. } = *self;
        let plan_again = async |current: &Release| preview::of_application(session, args, current).await;
        check_unchanged(session, args, release, &shown.plan.scope, plan_again).await
    }

    async fn carry_out(&self, deletion: Deletion) -> Result<(), Report> {
        let Self { session, args, release, live, .. } = *self;
        match Box::pin(self.request(&deletion)).await {
            Ok(deleted) => {
                Box::pin(Submitted::new(&release.id, &deleted).wait(session, args.timeout)).await?;
            }
            // An earlier deletion can finish between two writes of the request.
            Err(_) if Submitted::new(&release.id, live).read(session).await.is_ok_and(|it| it.is_null()) => {}
            Err(report) => return Err(report),
        }
        report_result(session, release, &deletion.plan).await
    }
}

impl OperatorUninstall<'_> {
    /// Asks the operator for the deletion, and returns the Application with that request.
    async fn request(&self, Deletion { plan, spec, annotations }: &Deletion) -> Result<Value, Report> {
        let Self { session, release, live, .. } = *self;
        if *spec != live["spec"] || !annotations.is_empty() {
            ask(session, session.cluster.replace_spec(live, spec, annotations)).await?;
        }
        let mut deleted = live.clone();
        deleted["metadata"]["deletionTimestamp"] = jiff::Timestamp::now().to_string().into();
        let delete = async {
            Box::pin(bind_operator(session, release, &deleted, plan)).await?;
            ask(session, session.cluster.delete_for_user(live)).await
        };
        if let Err(report) = delete.await {
            if spec["deletionPolicy"] == "Delete" && live["spec"]["deletionPolicy"].is_null() {
                // The flag must not decide for a later deletion.
                let unset = json!({"deletionPolicy": null});
                if ask(session, session.cluster.patch_application(&release.id, &unset)).await.is_err() {
                    output::tell("warning: the Application may still have deletionPolicy: Delete; remove that field");
                }
            }
            // It would hold up a later deletion. If it stays, the status of that deletion names it.
            ask(session, session.cluster.annotate_application(&release.id, CONFIRMED_PLAN, None)).await.ok();
            return Err(report);
        }
        if live["metadata"]["deletionTimestamp"].is_string() {
            // The status has the failure of an earlier attempt.
            let command =
                CommandRequest::new(release::parse(live)?.generation(), jiff::Timestamp::now()).to_annotation();
            if ask_if_allowed(session, session.cluster.annotate_application(&release.id, COMMAND, Some(&command)))
                .await?
                .is_some()
            {
                deleted["metadata"]["annotations"][COMMAND] = command.into();
            }
        }
        Ok(deleted)
    }
}

/// The Application also disappears if somebody removes its finalizer. The operator deletes the records after the objects.
async fn report_result(session: &Session, release: &Release, plan: &UninstallPlan) -> Result<(), Report> {
    let history = ask_if_allowed(session, session.cluster.release_history(&release.id)).await?;
    let is_kept = release.is_standalone() || release.is_of_helm || history.as_ref().is_some_and(|it| !it.is_empty());
    if is_kept && plan.scope.writes.iter().any(|it| matches!(it, GuardedWrite::Delete { .. })) {
        return Err(Report::new(
            Code::RequestChanged.as_str(),
            "the Application is gone, but its release is not uninstalled",
        )
        .hint("to delete its objects, run the command again with --no-operator"));
    }
    if !is_kept {
        Box::pin(super::secret_settings::delete_unless_data_stays(session, release)).await;
    }
    output::print(&match history {
        _ if is_kept => format!("\n{release}: the Application is deleted, and the release stays\n"),
        Some(_) => format!("\n{release} is uninstalled\n"),
        None => format!("\n{release}: the Application is deleted\n"),
    })
}

/// Has the operator delete only what a complete plan has shown. Another plan replaces an earlier confirmation with none.
async fn bind_operator(
    session: &Session,
    release: &Release,
    deleted: &Value,
    plan: &UninstallPlan,
) -> Result<(), Report> {
    let annotation = if plan.is_complete { confirmation::for_operator(deleted, &plan.scope)? } else { None };
    if annotation.is_none() && deleted["metadata"]["annotations"][CONFIRMED_PLAN].is_null() {
        return Ok(());
    }
    let write = session.cluster.annotate_application(&release.id, CONFIRMED_PLAN, annotation.as_deref());
    if ask_if_allowed(session, write).await?.is_none() {
        output::tell("warning: you may not patch the Application, so the operator is not bound to this plan");
    }
    Ok(())
}

async fn in_this_process(
    session: &Session,
    args: &Uninstall,
    release: &Release,
    revision: &Record,
    spared: &BTreeSet<ObjectRef>,
) -> Result<(), Report> {
    let (name, version) = &revision.package;
    let identity = revision.identity();
    let package = Box::pin(installed::package(args.package.as_ref(), &args.source, revision)).await?;
    // An operator's record does not say whether its package has delete hooks, and neither does one without an identity.
    let has_own_hooks = identity
        .as_ref()
        .map_or(!revision.written_by_helm, |it| it.hooks.uninstall_needs_package || !it.revision.is_standalone);
    let has_hooks_outside = delete_hooks(revision).any(|it| it.namespace != release.id.namespace());
    if package.is_none() && !args.no_hooks && (has_own_hooks || has_hooks_outside) {
        return Err(Report::new(
            Code::PackageNeeded.as_str(),
            format!("its delete hooks need the package {name} {version}"),
        )
        .hint("pass it with --package PACKAGE, or skip them with --no-hooks"));
    }
    let runs_hooks = !args.no_hooks && (package.is_some() || delete_hooks(revision).next().is_some());
    let local = LocalUninstall {
        reconciler: Reconciler::ThisProcess,
        package: package.as_ref(),
        grants: standalone::grants(args.grants.as_deref(), args.pod_security)?,
        runs_hooks,
    };
    flow::run(&StandaloneUninstall { session, args, release, local: &local, spared }, consent(args)).await
}

struct StandaloneUninstall<'a> {
    session: &'a Session,
    args: &'a Uninstall,
    release: &'a Release,
    local: &'a LocalUninstall<'a>,
    spared: &'a BTreeSet<ObjectRef>,
}

impl Backend for StandaloneUninstall<'_> {
    type Plan = UninstallPlan;

    async fn review(&self) -> Result<UninstallPlan, Report> {
        let plan = Box::pin(self.local.plan(self.session, self.args, self.release)).await?;
        check_uninstall(&plan.scope, self.spared)?;
        plan.show(self.args)?;
        if !self.args.dry_run {
            plan.require_granted_hooks()?;
            if !self.args.allow_data_loss {
                plan.require_no_data_loss()?;
            }
        }
        Ok(plan)
    }

    async fn check_again(&self, shown: &UninstallPlan) -> Result<(), Report> {
        let Self { session, args, release, local, .. } = *self;
        let plan_again = async |current: &Release| local.plan(session, args, current).await;
        check_unchanged(session, args, release, &shown.scope, plan_again).await
    }

    async fn carry_out(&self, plan: UninstallPlan) -> Result<(), Report> {
        let Self { session, args, release, local, .. } = *self;
        let application = installed::application(release);
        let input = local.input(args, release)?;
        let instance = local.instance(&session.cluster, release).within(plan.scope);
        let removal = standalone::reconcile(session, instance, application, input, args.timeout, Arc::default(), &[]);
        Box::pin(removal).await.map_err(|report| match local.runs_hooks && report.code != Code::Interrupted {
            true => {
                let known = report.hint.as_ref().map(|it| format!("{it}\n")).unwrap_or_default();
                report.hint(format!("{known}if a delete hook cannot succeed, skip them all with --no-hooks"))
            }
            false => report,
        })?;
        output::print(&format!("\n{release} is uninstalled\n"))
    }
}
