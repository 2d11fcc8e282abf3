//! Plays the lifecycle of `--once` on a new cluster, and replaces its reconciler if an accident kills that.

use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{Cluster, Observation, WatchSpec};
use barbless_devcluster::DevCluster;
use barbless_engine::progress::Notices;
use barbless_engine::reconciler::{self, Handle, Services};
use barbless_engine::report::Report;
use barbless_engine::run_store::RunLog;
use barbless_engine::setup::client_by;
use barbless_lifecycle::event::Event;
use barbless_lifecycle::pipeline::App;
use barbless_package::hook::Trigger;
use barbless_package::hook::schedule::Occurrence;
use barbless_package::identity::Gvk;
use barbless_package::run::RunRecord;
use barbless_release::accidents::LifecycleResult;
use futures::StreamExt as _;
use futures::stream::{BoxStream, select_all};
use tokio::time::{Instant, sleep};
use tokio_util::task::AbortOnDropHandle;

use super::super::leftovers::listed;
use super::super::{Session, change, has_run, instance, is_installed, schedules_of, spec_of, start_loop, timed_out};
use super::injector::{Accident, AccidentInjector, Write};
use crate::cli::Dev;
use crate::local_cluster;
use crate::local_package::{Script, grants, prepare_cluster};

/// How long nothing is written before a step counts as finished. A write can trigger a hook.
const QUIET: Duration = Duration::from_millis(200);

/// What is the same in each lifecycle.
pub(super) struct Lifecycle<'a> {
    pub(super) args: &'a Dev,
    pub(super) session: &'a Session,
    pub(super) script: &'a Script,
}

pub(super) struct Played {
    pub(super) result: LifecycleResult,
    pub(super) writes: Vec<Write>,
    /// Those of the last process.
    pub(super) runs: Vec<Arc<RunRecord>>,
    pub(super) has_happened: bool,
    /// Why it has not reached its end.
    pub(super) unfinished: Option<Report>,
}

/// A reconciler, which knows nothing of the one before it.
struct Process {
    services: Arc<Services>,
    handle: Handle,
    _observer: AbortOnDropHandle<()>,
}

impl Drop for Process {
    fn drop(&mut self) {
        self.handle.stop();
    }
}

struct Player<'a> {
    lifecycle: &'a Lifecycle<'a>,
    devcluster: &'a DevCluster,
    /// The user's connection, which has no faults.
    cluster: Cluster,
    injector: Arc<AccidentInjector>,
    process: Process,
    /// Of Secrets and Jobs.
    versions: BoxStream<'static, Observation>,
    result: LifecycleResult,
}

impl Lifecycle<'_> {
    pub(super) async fn play_undisturbed(&self) -> Result<Played, Report> {
        let begun = Instant::now();
        let mut played = self.play(None).await?;
        // The next one has to see other times, so that they do not count.
        tokio::time::sleep_until(begun + Duration::from_secs(1)).await;
        played.unfinished.take().map_or(Ok(played), Err)
    }

    pub(super) async fn play(&self, accident: Option<Accident>) -> Result<Played, Report> {
        let devcluster = local_cluster::start(None, true).await?;
        devcluster.skip_simulated_webhooks();
        let played = Box::pin(self.play_on(&devcluster, accident)).await;
        devcluster.stop().await;
        played
    }

    async fn play_on(&self, devcluster: &DevCluster, accident: Option<Accident>) -> Result<Played, Report> {
        let Session { id, manifest, .. } = self.session;
        let cluster = Cluster::new(local_cluster::client_of(devcluster));
        prepare_cluster(&cluster, id, self.script).await?;
        let watches = [("", "Secret"), ("batch", "Job")].map(|(group, kind)| {
            let kind = Gvk { group: group.to_owned(), version: "v1".to_owned(), kind: kind.to_owned() };
            cluster.observe_alone(WatchSpec::all(kind, None)).boxed()
        });
        let mut versions = select_all(watches).boxed();
        let mut result = LifecycleResult::default();
        let mut lists = 0;
        while lists < 2 {
            match versions.next().await {
                Some(Observation::Listed(object)) => result.note_version(&object),
                Some(Observation::ListBegins) => {}
                _ => lists += 1,
            }
        }
        let injector = AccidentInjector::new(devcluster, accident);
        let process = self.start(devcluster, &injector)?;
        cluster.put_application(id, &spec_of(self.args, manifest, self.script)?).await?;
        let mut player = Player { lifecycle: self, devcluster, cluster, injector, process, versions, result };
        let unfinished = player.run().await.err();
        let has_happened = player.injector.has_happened();
        let writes = std::mem::take(&mut *player.injector.writes());
        let runs = player.process.services.runs.of(&id.to_string());
        Ok(Played { result: player.result, writes, runs, has_happened, unfinished })
    }

    fn start(&self, devcluster: &DevCluster, injector: &Arc<AccidentInjector>) -> Result<Process, Report> {
        let Session { id, manifest, services, dev_grant, .. } = self.session;
        // It keeps the name of the owner, and so continues an interrupted revision at once.
        let services = Arc::new(Services {
            cluster: Cluster::new(client_by(injector.connect(devcluster), "default")),
            runs: RunLog::in_memory(),
            notices: Notices::default(),
            ..Services::clone(services)
        });
        let grants = grants(self.args.grants.as_deref())?;
        // The player fires each schedule once. With the clock, the result would depend on when a lifecycle begins.
        let instance = instance(self.args, &services, id, manifest, grants, dev_grant, None).without_schedule_timers();
        let (handle, observer) = start_loop(&services, manifest, instance);
        Ok(Process { services, handle, _observer: observer })
    }
}

impl Player<'_> {
    async fn run(&mut self) -> Result<(), Report> {
        let Lifecycle { session: Session { id, .. }, script, .. } = *self.lifecycle;
        self.wait("installing", |it| it.handle.read(is_installed), None).await?;
        self.note_objects("the installation").await?;

        let generation = change(&self.cluster, id, script).await?;
        let has_changed = |app: &App| is_installed(app) && app.status().observed_generation >= generation;
        self.wait("changing", |it| it.handle.read(has_changed), None).await?;
        for (hook, schedule) in self.process.handle.read(schedules_of) {
            let trigger = Trigger::Schedule(schedule.clone());
            let has_ended =
                |it: &Process| it.handle.read(App::is_idle) && has_run(&it.services, id, 0, &hook, &trigger);
            // A process that follows gets the same time, and so the same task.
            let now = reconciler::now();
            let occurrence = Occurrence { due: now, fired: now, next: now };
            let event = Event::ScheduleFired { hook: hook.clone(), schedule, occurrence };
            self.wait("running a schedule", has_ended, Some(event)).await?;
        }
        self.note_objects("the change").await?;

        self.cluster.delete_application(id).await?;
        self.wait("deleting", |it| it.handle.read(App::is_finished), None).await?;
        self.note_objects("the deletion").await
    }

    /// Waits until a step has finished. Unlike the first lifecycle it goes on after a failure, which an accident may cause.
    /// Each process that has not finished the step by itself gets `event` once it is ready.
    async fn wait(&mut self, what: &str, holds: impl Fn(&Process) -> bool, event: Option<Event>) -> Result<(), Report> {
        let timeout = self.lifecycle.session.timeout;
        let deadline = Instant::now() + timeout;
        let mut unsent = event.clone();
        let mut writes = None;
        let mut tick = std::pin::pin!(sleep(Duration::ZERO));
        loop {
            tokio::select! {
                biased;
                () = self.injector.killed.notified() => {
                    self.process = self.lifecycle.start(self.devcluster, &self.injector)?;
                    unsent.clone_from(&event);
                    writes = None;
                }
                Some(seen) = self.versions.next() => {
                    if let Observation::Listed(object) | Observation::Applied(object) = seen {
                        self.result.note_version(&object);
                    }
                }
                () = &mut tick => {
                    tick.as_mut().reset(Instant::now() + QUIET);
                    let now = holds(&self.process).then(|| self.injector.writes().len());
                    if now.is_some() && now == writes {
                        return Ok(());
                    }
                    writes = now;
                    if let Some(event) = unsent.take_if(|_| now.is_none() && self.process.handle.read(is_installed)) {
                        self.process.handle.send(event).await;
                    }
                    if Instant::now() > deadline {
                        return Err(timed_out(what, timeout, self.process.handle.read(|app| app.status().summary)));
                    }
                }
            }
        }
    }

    async fn note_objects(&mut self, step: &'static str) -> Result<(), Report> {
        let mut objects = Vec::new();
        for target in listed(&self.cluster).await? {
            objects.extend(self.cluster.get(&target).await?);
        }
        self.result.note_objects(step, &objects);
        Ok(())
    }
}
