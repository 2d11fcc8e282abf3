//! `barbless uninstall`: deletes the Application, or reconciles its deletion in this process.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use barbless_cluster::{Record, crd};
use barbless_domain::event::Failure;
use barbless_domain::gate::{DataAtRisk, PlanFindings, guarded_writes};
use barbless_domain::identity::ObjectRef;
use barbless_domain::package::PackageSource;
use barbless_domain::reason::Code;
use barbless_domain::release::scope::{self, GuardedWrite, InputDigests, PlanScope, ReleaseOwner};
use barbless_domain::release::{HelmHook, HookEvent, RemovalInput, data_loss, plan_removal};
use barbless_domain::request::SKIP_DELETE_HOOKS;
use barbless_engine::bundle::{Bundles, Folder};
use barbless_engine::format::{list, text_of};
use barbless_engine::reconciler::{InstallRole, Instance, Role};
use barbless_engine::report::{Exit, Report};
use futures::future::BoxFuture;
use serde_json::{Value, json};

use super::release::{self, Reconciler, Release};
use super::{ask, operator, preview, standalone, terminal};
use crate::cli::Uninstall;
use crate::commands::debug::Session;
use crate::source::{self, Resolved};
use crate::ui::Ui;
use crate::{local_package, output};

/// Runs the command.
pub(crate) async fn command(args: &Uninstall) -> Result<Exit, Report> {
    release::check_name(&args.name)?;
    let session = Session::open(&args.connection).await?;
    let namespace = args.namespace.as_deref().unwrap_or(&session.config.default_namespace);
    let release = Box::pin(Release::find(&session, namespace, &args.name, args.no_operator)).await?;
    release.require_known()?;
    let reconciler = release.reconciler(args.no_operator, false)?;
    let done = match (&release.application, release.history.last()) {
        (Some(application), _) => Box::pin(through_operator(&session, args, &release, application)).await,
        (None, Some(last)) if reconciler == Reconciler::ThisProcess => {
            Box::pin(in_this_process(&session, args, &release, last)).await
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
    done.map(|()| Exit::Ok).map_err(|report| report.at(release.to_string()))
}

/// The hooks of the record that run at an uninstall.
fn delete_hooks(record: &Record) -> impl Iterator<Item = &ObjectRef> {
    let runs =
        |hook: &&HelmHook| hook.events.contains(&HookEvent::PreDelete) || hook.events.contains(&HookEvent::PostDelete);
    record.hooks.iter().map(|it| &it.hook).filter(runs).map(|it| &it.target)
}

/// What the removal deletes, as the gate finds it.
async fn plan(
    session: &Session,
    args: &Uninstall,
    release: &Release,
    reconciler: Reconciler,
) -> Result<PlanScope, Report> {
    let mut scope = PlanScope {
        release: release.to_string(),
        applied_by: reconciler.into(),
        base: release.history.last().map(Record::as_base),
        inputs: InputDigests::default(),
        permissions: BTreeSet::new(),
        writes: BTreeSet::new(),
    };
    let Some(last) = release.history.last() else { return Ok(scope) };
    let removal = plan_removal(&RemovalInput {
        application: &release.id,
        package: &last.package.0,
        inventory: &ask(session, session.cluster.inventory_of(&release.history)).await?,
        defined: &last.defined(),
        hooks: &last.hooks(),
        skip_hooks: args.no_hooks,
    });
    let deleted = match Box::pin(ask(session, session.cluster.endangered_by(&removal, &[]))).await {
        // The operator reads with its own permissions.
        Err(report) if report.code == Code::Forbidden && reconciler == Reconciler::Operator => {
            output::tell(
                "warning: you may not read all objects of the release, so PVCs that go with them are not listed",
            );
            removal
                .prune
                .iter()
                .filter(|it| data_loss::holds_data(&it.gvk))
                .map(|it| (it.clone(), String::new()))
                .collect()
        }
        found => found?,
    };
    scope.writes = guarded_writes(&removal, &PlanFindings::default(), &DataAtRisk { deleted, ..DataAtRisk::default() });
    Ok(scope)
}

fn show(session: &Session, args: &Uninstall, release: &Release, plan: &PlanScope) -> Result<(), Report> {
    let reconciler =
        if plan.applied_by == ReleaseOwner::Operator { "through the operator" } else { "without an operator" };
    output::print(&format!("uninstall {release}\ncluster: {}\n", terminal::cluster_name(session, reconciler)))?;
    let mut objects = Vec::new();
    let mut data = Vec::new();
    for write in &plan.writes {
        match write {
            GuardedWrite::Delete { object } => objects.push(object.to_string()),
            GuardedWrite::DeleteData { object } => data.push(object.to_string()),
            _ => {}
        }
    }
    let hooks = release.history.last().filter(|_| !args.no_hooks).into_iter().flat_map(delete_hooks);
    let kept = Record::inventory_of(&release.history).into_iter().filter(|it| it.keep || it.shared);
    terminal::section("Helm hooks", hooks.map(ToString::to_string))?;
    terminal::section("deleted", objects.into_iter().filter(|it| !data.contains(it)))?;
    terminal::section("kept", kept.map(|it| it.target.to_string()))?;
    terminal::section("DATA IS DELETED", data)
}

/// Asks, unless `--yes` answers. A prompt can stay open for any time, so the plan is made again after it.
async fn confirm(
    session: &Session,
    args: &Uninstall,
    release: &Release,
    reconciler: Reconciler,
    shown: &PlanScope,
) -> Result<(), Report> {
    terminal::confirm("Uninstall?", args.yes)?;
    if args.yes {
        return Ok(());
    }
    let current = Box::pin(Release::find(session, release.id.namespace(), &args.name, args.no_operator)).await?;
    shown.covers(&Box::pin(plan(session, args, &current, reconciler)).await?)?;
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

async fn through_operator(session: &Session, args: &Uninstall, release: &Release, live: &Value) -> Result<(), Report> {
    let plan = Box::pin(plan(session, args, release, Reconciler::Operator)).await?;
    let is_unadopted = release.is_standalone() || release.is_of_helm;
    if live["spec"]["deletionPolicy"] == "Orphan" {
        output::print(&format!("delete the Application of {release}; its deletionPolicy keeps the release\n"))?;
    } else if is_unadopted {
        output::print(&format!("delete the Application of {release}; it has not adopted the release, which stays\n"))?;
    } else {
        show(session, args, release, &plan)?;
    }
    terminal::section("Applications that depend on it", dependents(session, release).await)?;
    if args.dry_run {
        return Ok(());
    }
    operator::require_running(session, release).await?;
    Box::pin(confirm(session, args, release, Reconciler::Operator, &plan)).await?;
    let mut spec = live["spec"].clone();
    if is_unadopted && spec["deletionPolicy"] == "Delete" {
        // An adoption may finish meanwhile, and an operator of 0.1.2 or earlier removes a release that it has not adopted.
        spec["deletionPolicy"] = json!(crd::DeletionPolicy::Orphan);
    }
    let annotations = BTreeMap::from_iter(args.no_hooks.then(|| (SKIP_DELETE_HOOKS.to_owned(), "true".to_owned())));
    if spec != live["spec"] || !annotations.is_empty() {
        ask(session, session.cluster.replace_spec(live, &spec, &annotations)).await?;
    }
    ask(session, session.cluster.delete_for_user(live)).await?;
    let mut deleted = live.clone();
    deleted["metadata"]["deletionTimestamp"] = jiff::Timestamp::now().to_string().into();
    Box::pin(operator::follow(session, release, &deleted, None, None, args.timeout)).await?;
    let is_kept = ask(session, session.cluster.release_history(&release.id)).await.is_ok_and(|it| !it.is_empty());
    output::print(&match is_kept || is_unadopted {
        true => format!("\n{release}: the Application is deleted, and the release stays\n"),
        false => format!("\n{release} is uninstalled\n"),
    })
}

async fn in_this_process(session: &Session, args: &Uninstall, release: &Release, last: &Record) -> Result<(), Report> {
    let (name, version) = &last.package;
    let identity = last.identity();
    let package = Box::pin(package(args, last)).await?;
    // An operator's record does not say whether its package has delete hooks.
    let has_own_hooks = identity.as_ref().is_some_and(|it| it.uninstall_needs_package || !it.is_standalone);
    let has_hooks_outside = delete_hooks(last).any(|it| it.namespace != release.id.namespace());
    if package.is_none() && !args.no_hooks && (has_own_hooks || has_hooks_outside) {
        return Err(Report::new(
            Code::PackageNeeded.as_str(),
            format!("its delete hooks need the package {name} {version}"),
        )
        .hint("pass it with --package CHART, or skip them with --no-hooks"));
    }
    let grants = standalone::grants(args.grants.as_deref(), args.pod_security)?;
    let permissions = identity.and_then(|it| it.requested_permissions).unwrap_or_default();
    let plan = Box::pin(plan(session, args, release, Reconciler::ThisProcess)).await?;
    show(session, args, release, &plan)?;
    let runs_hooks = !args.no_hooks && (package.is_some() || delete_hooks(last).next().is_some());
    if runs_hooks {
        terminal::show_permissions(release, &permissions)?;
    }
    if args.dry_run {
        return Ok(());
    }
    Box::pin(confirm(session, args, release, Reconciler::ThisProcess, &plan)).await?;
    let bundles: Arc<dyn Bundles> = match &package {
        Some(package) => Arc::new(Folder::new(&package.path)),
        None => Arc::new(NoPackage),
    };
    let mut application = release::skeleton(release.id.namespace(), &release.name);
    application["metadata"]["generation"] = 1.into();
    let mut input = release::parse(&application)?.input();
    input.spec.package_version.clone_from(version);
    // Those of the record.
    input.spec.settings = Some(Value::Null);
    input.requests.skip_delete_hooks = args.no_hooks;
    input.observed.is_deleting = true;
    // A package that was given has to load.
    input.observed.recorded.installed = package.is_some();
    input.observed.recorded.version = package.as_ref().map(|_| version.clone());
    let role = Role::Standalone(InstallRole {
        approvals: preview::approvals(&release.id, name, &permissions),
        deletion: preview::confirmed_deletion(),
        repositories: crate::cli::AttachFlags::default().repositories(&session.cluster),
        skips_helm_hooks: false,
        auto_grant: None,
    });
    let instance = Instance::launch(role, release.id.clone(), bundles, grants).within(plan);
    let removal = standalone::reconcile(session, instance, application, input, args.timeout, Arc::default());
    Box::pin(removal).await.map_err(|report| match runs_hooks && report.code != Code::Interrupted {
        true => {
            let known = report.hint.as_ref().map(|it| format!("{it}\n")).unwrap_or_default();
            report.hint(format!("{known}if a delete hook cannot succeed, skip them all with --no-hooks"))
        }
        false => report,
    })?;
    output::print(&format!("\n{release} is uninstalled\n"))
}

/// The package of `--package`, in the installed version.
async fn package(args: &Uninstall, last: &Record) -> Result<Option<Resolved>, Report> {
    let (Some(reference), (name, version)) = (&args.package, &last.package) else { return Ok(None) };
    let mut flags = args.source.clone();
    flags.version = flags.version.or_else(|| (!reference.exists()).then(|| version.clone()));
    let package = Box::pin(source::resolve(reference, &flags)).await?;
    let manifest = local_package::manifest(&package.path)?;
    if manifest.name != *name || manifest.version.to_string() != *version {
        let message =
            format!("--package is {} {}, and the release is of {name} {version}", manifest.name, manifest.version);
        return Err(Report::new(Code::VersionMismatch.as_str(), message).hint("pass the installed version"));
    }
    if !package.is_downloaded() {
        local_package::build_hooks(&package.path, &Ui::new(true))?;
    }
    Ok(Some(package))
}

/// The reconciler then removes what the release record lists.
struct NoPackage;

impl Bundles for NoPackage {
    fn fetch<'a>(&'a self, _version: &'a str) -> BoxFuture<'a, Result<PackageSource, Failure>> {
        Box::pin(async { Err(Code::PackageNotFound.failure("--package is not given")) })
    }
}
