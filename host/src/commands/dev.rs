//! `barbless dev`: one package and a Kubernetes API in this process. Everything else is as on a cluster: the same loop,
//! the same sandbox, the same objects over the same API.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use barbless_cluster::Cluster;
use barbless_cluster::crd::ApplicationSpec;
use barbless_devcluster::{DevCluster, Server};
use barbless_engine::bundle::Folder;
use barbless_engine::metrics::Metrics;
use barbless_engine::process::interrupted;
use barbless_engine::progress::{Notice, Notices};
use barbless_engine::reconciler::{self, AutoGrant, DevRole, Grants, Handle, Instance, Role, Services};
use barbless_engine::report::{Exit, Report};
use barbless_engine::run_store::RunLog;
use barbless_engine::setup;
use barbless_lifecycle::blocking::blocking_failure;
use barbless_lifecycle::event::Event;
use barbless_lifecycle::pipeline::App;
use barbless_package::configuration::Trust;
use barbless_package::hook::Trigger;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::package::Manifest;
use barbless_package::package::requirement::Platform;
use barbless_package::patch_collector::OperationResult;
use barbless_package::reason::Code;
use barbless_package::run::{RunEnd, RunRecord};
use barbless_release::leftovers::Leftovers;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::sync::watch;
use tokio_util::task::AbortOnDropHandle;

use crate::cli::{Dev, Output};
use crate::local_package::{
    KUBERNETES_VERSION, Script, auto_grant, default_name_at, grants, identity, is_authored, make_objects, manifest,
    prepare_cluster, refuse_module, script,
};
use crate::local_platform::LocalPlatform;
use crate::ui::Ui;
use crate::{local_cluster, output};
use accidents::AccidentSummary;
use leftovers::{everything, leftovers, stateful_sets};
use notices::NoticeReader;
use permissions::ManifestWriter;

mod accidents;
mod controllers;
mod grant;
mod hooks;
mod leftovers;
mod notices;
mod observe;
mod permissions;
pub(crate) mod platform;
mod reload;
mod web;

/// How long the last status of the application may take to be written.
const LAST_WORD: Duration = Duration::from_secs(2);

/// The summary of `--once`.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Summary {
    ok: bool,
    application: String,
    package: String,
    version: String,
    runs: usize,
    failed_runs: usize,
    /// The failed runs that `allowFailure` permits.
    allowed_failures: usize,
    operations: usize,
    objects: usize,
    /// Unknown if the life ended early.
    #[serde(skip_serializing_if = "Option::is_none")]
    changed_setting: Option<bool>,
    /// Not looked up if the life ended early.
    #[serde(skip_serializing_if = "Option::is_none")]
    leftovers: Option<Vec<String>>,
    /// What remains as it would after `helm uninstall`.
    kept: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    accidents: Option<AccidentSummary>,
    seconds: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<Value>,
}

/// What is running.
struct Session {
    id: ApplicationId,
    manifest: Manifest,
    cluster: Cluster,
    services: Arc<Services>,
    handle: Handle,
    /// Tells the web UI when `handle` is replaced.
    handles: watch::Sender<Handle>,
    notices: NoticeReader,
    timeout: Duration,
    /// From dev.yaml. `--grants` replaces it.
    dev_grant: Trust,
    /// The last run of earlier sessions with the same folder; 0 if there was none.
    earlier: u64,
    observer: AbortOnDropHandle<()>,
    /// Set with `--write-permissions`.
    writer: Option<Arc<ManifestWriter>>,
    /// Without a sender the facts of the platform would count as gone.
    _platform: watch::Sender<Platform>,
}

impl Session {
    /// The runs of this session.
    fn runs(&self) -> Vec<Arc<RunRecord>> {
        runs_after(&self.services, &self.id, self.earlier)
    }

    fn show(&mut self, ui: &mut Ui, subject: &str, notice: &Notice) {
        let severity = self.notices.classify(subject, notice, || Some(self.handle.state()));
        ui.show(notice, severity);
    }

    /// Prints what has happened until now.
    fn show_pending(&mut self, ui: &mut Ui) {
        for (subject, notice) in self.notices.take_pending() {
            self.show(ui, &subject, &notice);
        }
    }
}

/// The runs of an application after one of them.
fn runs_after(services: &Services, id: &ApplicationId, earlier: u64) -> Vec<Arc<RunRecord>> {
    let mut records = services.runs.of(&id.to_string());
    records.retain(|record| record.id > earlier);
    records
}

/// Runs the command.
///
/// # Errors
/// A report for the user.
pub(crate) async fn run(args: &Dev) -> Result<Exit, Report> {
    let begun = Instant::now();
    let chart = crate::source::resolve(&args.package, &args.source).await?;
    if args.write_permissions && args.attachments.attach.is_empty() && (chart.is_downloaded() || !chart.path.is_dir()) {
        return Err(Report::new(Code::BadArguments.as_str(), "--write-permissions needs a local folder")
            .hint("download and unpack the chart first"));
    }
    let args = &Dev { package: chart.path.clone(), ..args.clone() };
    let mut ui = Ui::new(args.output != Output::Table);
    // What costs nothing is checked before hooks are built.
    let script = script(&args.package, &args.values.after(args.settings.as_ref()))?;
    let manifest = manifest(&args.package)?;
    refuse_module(&manifest, "it runs with the global hooks and the modules that it needs")?;
    if args.bundle.is_some() || args.edition.is_some() {
        return Err(Report::new(Code::BadArguments.as_str(), "--bundle and --edition are for a platform"));
    }
    grants(args.grants.as_deref())?;
    args.attachments.read()?;
    let dev_grant = grant::read(&args.package, &script)?.trust;
    barbless_engine::health::Assessor::load(&args.health)?;
    let name = args.name.clone().unwrap_or_else(|| default_name_at(&args.package, &manifest.name));
    let id = identity(&args.namespace, &name)?;

    let listener = web::listen(args).await?;
    // The web UI needs stored runs to replay them, and a kubeconfig for the commands that it shows.
    let scratch = listener.as_ref().map(|_| web::scratch()).transpose()?;
    let [kubeconfig, data_dir] = [(&args.kubeconfig, "kubeconfig"), (&args.data_dir, "data")]
        .map(|(given, name)| given.clone().or_else(|| Some(scratch.as_ref()?.path().join(name))));
    // No operator runs, so the kubeconfig tells commands where this process answers.
    let token = listener.as_ref().map(|it| format!("{}{}", super::debug::DEV_TOKEN_PREFIX, it.url));
    let (devcluster, server) = serve(args, kubeconfig.as_deref(), token.as_deref()).await?;
    ui.heading(&format!("{}/{}: package {} {}", id.namespace(), id.name(), manifest.name, manifest.version));
    ui.heading(&format!("│  kubectl --server=http://{} -n {} get all", server.local_addr(), id.namespace()));

    let mut watcher = reload::Watcher::new(args);
    hooks::build(args, &args.package, &ui)?;
    watcher.accept_components();

    let cluster = Cluster::new(local_cluster::client_of(&devcluster));
    prepare_cluster(&cluster, &id, &script).await?;
    let mut before = everything(&cluster).await?;
    // What the user makes later is the user's, too.
    before.extend(script.change.objects.iter().filter_map(|object| user_object(object, &id)));
    let mut session = start(args, cluster, id, manifest, &script, dev_grant, data_dir.as_deref()).await?;
    let web = listener.zip(kubeconfig).map(|(listener, kubeconfig)| {
        let (id, services, handle) = (session.id.clone(), Arc::clone(&session.services), session.handles.subscribe());
        web::Local { id, services, handle, data_dir }.serve(listener, &server.url(), kubeconfig)
    });
    let web = web.transpose()?.inspect(|web| ui.heading(&format!("│  web UI: {}", web.url)));
    let _metrics = match args.metrics_listen {
        Some(listen) => {
            let serving = session.services.metrics.serve(listen).await;
            let (address, serving) = serving.map_err(|error| {
                Report::of(Code::ListenFailed.as_str(), &error).hint("use another --metrics-listen address, or port 0")
            })?;
            ui.heading(&format!("│  metrics: http://{address}/metrics and /metrics/hooks"));
            Some(serving)
        }
        None => None,
    };

    let exit = if args.once {
        let cluster = session.cluster.clone();
        let mut accidents = None;
        let life = async {
            let sets = once(&mut session, &script, &mut ui).await?;
            let left = leftovers(&cluster, &before, &sets).await?;
            if args.accidents && left.unexpected.is_empty() {
                accidents = Some(Box::pin(accidents::run(args, &session, &script, &ui)).await?);
            }
            Ok((!script.change.settings.is_empty(), left))
        };
        let result = tokio::select! {
            result = life => result,
            () = interrupted() => {
                Err(Report::new(Code::Interrupted.as_str(), "stopped by the user"))
            }
        };
        ui.finish();
        summarise(args, &session, &result, accidents, begun)
    } else {
        let result = stay(args, &mut session, &mut ui, watcher, web.as_ref().map(|it| it.url.as_str())).await;
        ui.finish();
        result
    };
    let written = session.writer.as_ref().map_or(Ok(()), |it| it.result());
    let exit = exit.and_then(|exit| written.map(|()| exit));
    session.handle.stop();
    // Nothing depends on its last word.
    let _ = tokio::time::timeout(LAST_WORD, session.handle.ended()).await;
    drop((web, session));
    server.shutdown().await;
    devcluster.stop().await;
    exit
}

/// The user's cache of compiled components, so that a new `--data-dir` compiles nothing again. The data folder has the
/// cache only if the user has none.
fn cache(args: &Dev) -> Option<PathBuf> {
    let in_data_dir = args.data_dir.as_ref().map(|dir| dir.join("components"));
    setup::default_cache().filter(|it| in_data_dir.is_none() || std::fs::create_dir_all(it).is_ok()).or(in_data_dir)
}

/// Starts the Kubernetes API.
async fn serve(args: &Dev, kubeconfig: Option<&Path>, token: Option<&str>) -> Result<(DevCluster, Server), Report> {
    let devcluster = local_cluster::start(args.data_dir.as_deref(), true).await?;
    devcluster.skip_simulated_webhooks();
    let server = devcluster.serve(args.listen).await.map_err(|error| {
        Report::of(Code::ListenFailed.as_str(), &error).hint("use another --listen address, or port 0")
    })?;
    if let Some(path) = kubeconfig {
        local_cluster::write_kubeconfig(path, &server.kubeconfig(token))?;
    }
    Ok((devcluster, server))
}

/// An object of the script, in the words of [`everything`].
fn user_object(object: &Value, id: &ApplicationId) -> Option<String> {
    let mut target = ObjectRef::of(object).ok()?;
    if target.namespace.is_empty() {
        id.namespace().clone_into(&mut target.namespace);
    }
    Some(target.to_string())
}

async fn start(
    args: &Dev,
    cluster: Cluster,
    id: ApplicationId,
    manifest: Manifest,
    script: &Script,
    dev_grant: Trust,
    runs_dir: Option<&Path>,
) -> Result<Session, Report> {
    let grants = grants(args.grants.as_deref())?;
    let sandbox = setup::development_sandbox(cache(args))?.with_overrides(grants.limits(args.limits.overrides()));
    let runs = match runs_dir {
        Some(dir) => RunLog::open(dir).map_err(|error| error.report())?,
        None => RunLog::in_memory(),
    };
    // The cluster begins empty.
    runs.retire_all_but(&BTreeSet::from([id.to_string()]));
    let earlier = runs.of(&id.to_string()).iter().map(|record| record.id).max().unwrap_or(0);
    let platform = LocalPlatform::of_package(&args.package, args.platform.as_deref(), KUBERNETES_VERSION)?.announce();
    let (platform, facts) = watch::channel(platform);
    let notices = Notices::default();
    let shown = NoticeReader::new(&notices);
    // A folder of data is open in one process at a time, so the one that has it goes on at once with what the one before
    // it had begun.
    let owner = match &args.data_dir {
        Some(dir) => format!("dev in {}", dir.canonicalize().unwrap_or_else(|_| dir.clone()).display()),
        None => format!("dev-{}-{}", std::process::id(), reconciler::now().0),
    };
    let metrics = Metrics::default();
    let services = Arc::new(Services {
        library: barbless_engine::reconciler::Library::default(),
        health: barbless_engine::health::Assessor::load(&args.health)?,
        cluster: cluster.clone(),
        sandbox,
        runs,
        notices,
        metrics,
        owner,
        platform: facts,
    });
    let writer = args.write_permissions.then(|| {
        let package = is_authored(&args.package, &args.attachments).then(|| (args.package.clone(), manifest.clone()));
        ManifestWriter::new(Vec::from_iter(package))
    });
    let instance = instance(args, &services, &id, &manifest, grants, &dev_grant, writer.as_ref());
    let (handle, observer) = start_loop(&services, &manifest, instance);
    cluster.put_application(&id, &spec_of(args, &manifest, script)?).await?;
    Ok(Session {
        id,
        manifest,
        cluster,
        services,
        handles: watch::Sender::new(handle.clone()),
        handle,
        notices: shown,
        timeout: args.timeout,
        dev_grant,
        earlier,
        observer,
        writer,
        _platform: platform,
    })
}

fn spec_of(args: &Dev, manifest: &Manifest, script: &Script) -> Result<ApplicationSpec, Report> {
    let mut spec = ApplicationSpec {
        package_name: manifest.name.clone(),
        package_version: manifest.version.to_string(),
        settings: Some(script.settings.clone().into()),
        integer_settings: script.integers.clone(),
        ..ApplicationSpec::default()
    };
    args.attachments.read()?.unwrap_or_default().write(&mut spec);
    Ok(spec)
}

fn instance(
    args: &Dev,
    services: &Arc<Services>,
    id: &ApplicationId,
    manifest: &Manifest,
    grants: Grants,
    dev_grant: &Trust,
    writer: Option<&Arc<ManifestWriter>>,
) -> Instance {
    let role = Role::Dev(DevRole {
        http_grant: Some(dev_grant.clone()),
        repositories: Some(args.attachments.repositories(&services.cluster)),
        skips_helm_hooks: false,
        auto_grant: match writer {
            Some(writer) => Some(
                AutoGrant::reporting(&writer.sink(), &manifest.name)
                    .with_attachments(writer.script_sink(&args.attachments)),
            ),
            None => auto_grant(&args.package, &grants),
        },
    });
    Instance::launch(role, id.clone(), Arc::new(Folder::new(&args.package)), grants)
}

/// Starts the application's reconciler, and the task that passes its spec to it.
fn start_loop(services: &Arc<Services>, manifest: &Manifest, instance: Instance) -> (Handle, AbortOnDropHandle<()>) {
    let id = instance.id.clone();
    let handle = reconciler::start(Arc::clone(services), instance);
    let observer = observe::observe(services.cluster.clone(), id, manifest.name.clone(), handle.clone());
    (handle, AbortOnDropHandle::new(tokio::spawn(observer)))
}

/// Install, change, delete. Returns the StatefulSets that existed meanwhile.
async fn once(session: &mut Session, script: &Script, ui: &mut Ui) -> Result<Vec<Value>, Report> {
    wait(session, ui, "installing", is_installed).await?;
    let mut sets = stateful_sets(&session.cluster).await?;
    let changes = !script.change.settings.is_empty() || !script.change.objects.is_empty();
    if changes {
        // Of a kept cluster the settings may be so already: then there is no newer generation to wait for.
        let observed = session.handle.state().status().observed_generation;
        ui.heading("changing");
        let generation = observed.max(change(&session.cluster, &session.id, script).await?);
        wait(session, ui, "changing", move |app| is_installed(app) && app.status().observed_generation >= generation)
            .await?;
    }
    run_schedules(session, ui).await?;
    controllers::settle(session, ui).await?;
    sets.extend(stateful_sets(&session.cluster).await?);
    ui.heading("deleting");
    // The check for leftovers needs the complete deletion.
    session.cluster.patch_application(&session.id, &json!({"deletionPolicy": "Delete"})).await?;
    session.cluster.delete_application(&session.id).await?;
    wait(session, ui, "deleting", App::is_finished).await?;
    Ok(sets)
}

/// Makes the change of dev.yaml. Returns the generation that has its settings, if it has any.
async fn change(cluster: &Cluster, id: &ApplicationId, script: &Script) -> Result<i64, Report> {
    make_objects(cluster, id, &script.change.objects).await?;
    if script.change.settings.is_empty() {
        return Ok(0);
    }
    Ok(cluster.change_settings(id, &Value::Object(script.change.settings.clone())).await?.generation())
}

/// The names of all schedules, each after that of its hook.
fn schedules_of(app: &App) -> Vec<(String, String)> {
    let hooks = app.loaded().into_iter().flat_map(|loaded| &loaded.hooks);
    hooks.flat_map(|hook| hook.schedules().map(|schedule| (hook.name.clone(), schedule.name.clone()))).collect()
}

/// Whether a hook has had such a run since the run `earlier`.
fn has_run(services: &Services, id: &ApplicationId, earlier: u64, hook: &str, trigger: &Trigger) -> bool {
    let records = runs_after(services, id, earlier);
    records.iter().any(|it| it.hook == hook && it.trigger == *trigger && !matches!(it.end, RunEnd::Cancelled { .. }))
}

/// A short life sees few schedules: those that were not due yet are made due now, so that each hook has run.
async fn run_schedules(session: &mut Session, ui: &mut Ui) -> Result<(), Report> {
    let (id, earlier) = (session.id.clone(), session.earlier);
    let ran = |services: &Services, hook: &str, schedule: &str| {
        has_run(services, &id, earlier, hook, &Trigger::Schedule(schedule.to_owned()))
    };
    for (hook, schedule) in session.handle.read(schedules_of) {
        if ran(&session.services, &hook, &schedule) {
            continue;
        }
        ui.heading(&format!("running schedule '{schedule}' of hook '{hook}' now"));
        let event = Event::ScheduleDue { hook: hook.clone(), schedule: schedule.clone() };
        session.handle.send(event).await;
        let services = Arc::clone(&session.services);
        wait(session, ui, "running a schedule", |app| app.is_idle() && ran(&services, &hook, &schedule)).await?;
    }
    Ok(())
}

fn is_installed(app: &App) -> bool {
    app.is_idle() && app.status().summary.state == "Ready"
}

/// Shows what happens until the application is as wanted, or a failure blocks it.
async fn wait(session: &mut Session, ui: &mut Ui, what: &str, holds: impl Fn(&App) -> bool) -> Result<(), Report> {
    let deadline = tokio::time::Instant::now() + session.timeout;
    let handle = session.handle.clone();
    let reached = handle.wait_for(|app| holds(app) || blocking_failure(app).is_some());
    let mut reached = std::pin::pin!(reached);
    loop {
        tokio::select! {
            biased;
            Some((subject, notice)) = session.notices.next() => session.show(ui, &subject, &notice),
            app = &mut reached => {
                session.show_pending(ui);
                let failure = app.as_deref().and_then(blocking_failure);
                return failure.map_or(Ok(()), |it| Err(Report::from(it.clone())));
            }
            () = tokio::time::sleep_until(deadline) => {
                let summary = compiling(&session.services).unwrap_or_else(|| session.handle.state().status().summary);
                return Err(timed_out(what, session.timeout, summary));
            }
        }
    }
}

/// The component that is being compiled, if any. Every other step waits for it.
fn compiling(services: &Services) -> Option<barbless_lifecycle::status::Summary> {
    services.library.loading().map(|component| barbless_lifecycle::status::Summary {
        state: format!("still compiling {component}"),
        message: String::new(),
        tip: "increase --timeout; the compiled component is cached, so only the first start takes this long".to_owned(),
    })
}

/// What a user is told who waited for too long.
fn timed_out(what: &str, timeout: Duration, summary: barbless_lifecycle::status::Summary) -> Report {
    let mut message = format!("{what} did not finish within {timeout:?}");
    // There need be nothing to say about a state that is fine by itself.
    for part in [&summary.state, &summary.message] {
        if !part.is_empty() {
            message.push_str(": ");
            message.push_str(part);
        }
    }
    Report::new(Code::TimedOut.as_str(), message).hint(if summary.tip.is_empty() {
        "increase --timeout".to_owned()
    } else {
        summary.tip
    })
}

/// Shows what happens until the user has enough.
async fn stay(
    args: &Dev,
    session: &mut Session,
    ui: &mut Ui,
    mut watcher: reload::Watcher,
    mut url: Option<&str>,
) -> Result<Exit, Report> {
    let mut stopped = std::pin::pin!(interrupted());
    loop {
        let handle = session.handle.clone();
        tokio::select! {
            Some((subject, notice)) = session.notices.next() => session.show(ui, &subject, &notice),
            Some(_) = handle.wait_for(is_installed), if url.is_some() => {
                session.show_pending(ui);
                ui.heading(&format!("└─ ready. Open {} or press Ctrl-C to stop", url.take().unwrap_or_default()));
            }
            _ = handle.wait_for(App::is_finished) => return Ok(Exit::Ok),
            () = &mut stopped => return Ok(Exit::Ok),
            () = watcher.changed() => {
                ui.heading("reloading");
                if let Err(report) = Box::pin(reload::reload(args, session, &mut watcher)).await {
                    ui.heading(&format!("{report}
        the previous version keeps running"));
                }
            }
        }
    }
}

fn summarise(
    args: &Dev,
    session: &Session,
    result: &Result<(bool, Leftovers), Report>,
    accidents: Option<AccidentSummary>,
    begun: Instant,
) -> Result<Exit, Report> {
    let records = session.runs();
    let carried_out = |result: &OperationResult| matches!(result, OperationResult::Done | OperationResult::Unchanged);
    let finding = accidents.as_ref().and_then(AccidentSummary::failure);
    let failure = result.as_ref().err().or(finding.as_ref());
    let error = failure.map(|report| json!({"code": report.code, "message": report.message, "hint": report.hint}));
    let leftovers = result.as_ref().ok().map(|(_, leftovers)| leftovers.unexpected.clone());
    let ok = failure.is_none() && leftovers.as_ref().is_some_and(Vec::is_empty);
    let summary = Summary {
        ok,
        application: session.id.to_string(),
        package: session.manifest.name.clone(),
        version: session.manifest.version.to_string(),
        runs: records.len(),
        failed_runs: records.iter().filter(|record| record.end.is_failure()).count(),
        allowed_failures: session.notices.allowed_failures,
        operations: records
            .iter()
            .flat_map(|record| &record.operations)
            .filter(|(_, result)| carried_out(result))
            .count(),
        objects: session.handle.objects(),
        changed_setting: result.as_ref().ok().map(|(changed, _)| *changed),
        leftovers,
        kept: result.as_ref().map(|(_, leftovers)| leftovers.kept.clone()).unwrap_or_default(),
        accidents,
        seconds: (begun.elapsed().as_secs_f64() * 1000.0).round() / 1000.0,
        error,
    };
    let leftovers = result.as_ref().map(|(_, leftovers)| &leftovers.unexpected);
    conclude(args.output, &summary, &table(&summary), failure.map_or(leftovers, Err))
}

/// Prints the summary of `--once`, and says how the program ends.
fn conclude(
    output: Output,
    summary: &impl Serialize,
    table: &str,
    leftovers: Result<&Vec<String>, &Report>,
) -> Result<Exit, Report> {
    match output {
        Output::Json => output::print(&format!("{}\n", serde_json::to_string(summary).unwrap_or_default()))?,
        Output::Yaml => output::print(&output::yaml(summary)?)?,
        Output::Table => output::print(table)?,
    }
    match leftovers {
        Err(report) => Err(report.clone()),
        Ok(leftovers) if leftovers.is_empty() => Ok(Exit::Ok),
        Ok(leftovers) => {
            Err(Report::new(Code::LeftOver.as_str(), format!("still in the cluster: {}", leftovers.join(", "))).hint(
                "delete it in an afterDeleteHelm hook, or list its kind in orphanResources of openapi/values.yaml",
            ))
        }
    }
}

fn describe_runs(runs: usize, failed: usize, allowed: usize) -> String {
    match allowed {
        0 => format!("{runs} ({failed} failed)"),
        _ => format!("{runs} ({failed} failed, {allowed} of them with allowFailure)"),
    }
}

fn table(summary: &Summary) -> String {
    let mut table = comfy_table::Table::new();
    table.load_style(comfy_table::presets::NOTHING);
    let mut row = |name: &str, value: String| {
        table.add_row(vec![name.to_owned(), value]);
    };
    row("result", if summary.ok { "ok".to_owned() } else { "failed".to_owned() });
    row("release", format!("{} ({} {})", summary.application.replacen('.', "/", 1), summary.package, summary.version));
    row("hook runs", describe_runs(summary.runs, summary.failed_runs, summary.allowed_failures));
    row("operations of hooks", summary.operations.to_string());
    row("objects of the release", summary.objects.to_string());
    row(
        "changed a setting",
        match summary.changed_setting {
            Some(true) => "yes",
            Some(false) => "no",
            None => "unknown",
        }
        .to_owned(),
    );
    row(
        "left in the cluster",
        match &summary.leftovers {
            None => "not looked up".to_owned(),
            Some(left) if left.is_empty() => "nothing".to_owned(),
            Some(left) => left.join(", "),
        },
    );
    if !summary.kept.is_empty() {
        row("kept", summary.kept.join("\n"));
    }
    if let Some(accidents) = &summary.accidents {
        row("accidents", accidents.describe());
    }
    row("seconds", format!("{:.2}", summary.seconds));
    format!("{table}\n")
}

#[cfg(test)]
mod tests;
