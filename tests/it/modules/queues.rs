//! Tasks, queues and the converge: what comes when.

use barbless_cluster::crd::Maintenance;
use barbless_lifecycle::converge::{Graph, Input, Policy};
use barbless_lifecycle::effect::Effect;
use barbless_lifecycle::event::Event;
use barbless_lifecycle::pipeline::{self, App};
use barbless_package::hook::Stage::{AfterAll, AfterHelm, BeforeAll, BeforeHelm, OnStartup};
use barbless_package::hook::{Change, HookDeclaration, RateLimit, Trigger, WatchEventType};
use barbless_package::identity::ApplicationId;
use barbless_package::limits;
use barbless_package::package::module::Module;
use barbless_package::package::requirement::{ModuleGroup, Platform};
use barbless_package::queue::{Backoff, OnFailure, Position, Queue, Time};
use serde_json::json;

use super::simulation::{SchedulerSimulation, hook, module, requirement, watching};

/// One functional module `a`; it or the global hooks have these hooks.
fn with_hooks(name: &str, hooks: Vec<HookDeclaration>) -> SchedulerSimulation {
    let mut simulation = SchedulerSimulation::new(vec![module("a", None, &[])]);
    simulation.member(name).hooks = hooks;
    simulation
}

fn in_one_queue(names: &[&str]) -> SchedulerSimulation {
    SchedulerSimulation::with(
        names.iter().map(|name| module(name, None, &[])).collect(),
        Policy { parallel_queues: 1, ..Policy::default() },
        true,
    )
}

/// The lines that contain this.
pub(super) fn only<'a>(lines: &'a [String], part: &str) -> Vec<&'a str> {
    lines.iter().map(String::as_str).filter(|line| line.contains(part)).collect()
}

fn released(simulation: &SchedulerSimulation) -> Vec<&str> {
    let modules = simulation.members.iter().filter(|(_, it)| it.released.is_some());
    modules.filter_map(|(id, _)| Some(simulation.graph.get(*id)?.name.as_str())).collect()
}

fn added(name: &str) -> Event {
    let change = Change {
        binding: "pods".to_owned(),
        event: WatchEventType::Added,
        namespace: "x".to_owned(),
        name: name.to_owned(),
        last: None,
    };
    Event::ObjectsChanged { hook: "h".to_owned(), changes: vec![change] }
}

#[test]
fn global_watches_start_after_startup_and_a_change_of_values_converges() {
    let mut simulation = with_hooks("global", vec![watching("h", &[OnStartup])]);
    simulation.settle();
    assert_eq!(simulation.steps[..4], ["global load", "global onStartup", "global watches", "global synchronization"]);
    for (changes, applies) in [(0, 1), (1, 2)] {
        simulation.member("global").changes_values = ("event", changes);
        simulation.tell("global", added("pod"));
        simulation.pass(1);
        assert_eq!(only(&simulation.steps, "a apply").len(), applies);
    }
}

#[test]
fn main_waits_for_the_global_synchronization() {
    let mut simulation = with_hooks("global", vec![watching("h", &[])]);
    simulation.member("global").fails = Some("synchronization");
    simulation.pass(1000);
    assert_eq!(
        simulation.queues()["main"],
        ["GlobalHookWaitKubernetesSynchronization", "ConvergeModules OperatorStartup StandBy"]
    );
    assert!(simulation.paused, "applications do not begin without the global values");
    simulation.member("global").fails = None;
    simulation.pass(32);
    assert_eq!((released(&simulation), simulation.paused), (vec!["a"], false));
}

#[test]
fn global_schedules_run_before_the_first_converge_has_ended() {
    let mut simulation = with_hooks("global", vec![hook("h", &[OnStartup])]);
    simulation.member("a").hangs = Some("apply");
    for (hangs, runs) in [(Some("onStartup"), 0), (None, 1)] {
        simulation.member("global").hangs = hangs;
        simulation.settle();
        simulation.schedule("global", "h");
        simulation.settle();
        assert_eq!(only(&simulation.steps, "schedule").len(), runs);
    }
}

#[test]
fn a_changed_config_passes_the_task_that_blocks_main_and_ends_its_back_off() {
    let mut simulation = SchedulerSimulation::new(vec![module("a", Some(1), &[]), module("b", Some(2), &[])]);
    simulation.member("b").fails = Some("apply");
    simulation.pass(100);
    // The cure may be in the settings of a module before it.
    simulation.wish("a", |it| it.input.spec.settings = Some(json!({"n": 1})));
    simulation.settle();
    assert_eq!(simulation.member("a").released, Some(json!({"n": 1})));
    simulation.tasks.clear();
    simulation.member("b").fails = None;
    simulation.wish("b", |it| it.input.spec.settings = Some(json!({"n": 2})));
    simulation.settle();
    assert_eq!(simulation.tasks[..2], ["main ApplyKubeConfigValues", "main ModuleRun b"]);
}

#[test]
fn a_converge_goes_through_its_phases_and_again_if_after_all_changed_values() {
    let mut simulation = SchedulerSimulation::new(vec![module("a", Some(1), &[]), module("b", None, &[])]);
    simulation.member("global").hooks = vec![hook("h", &[BeforeAll, AfterAll])];
    simulation.member("global").changes_values = ("afterAll", 1);
    for (name, step, phase) in [
        ("global", "beforeAll", "WaitBeforeAll"),
        ("b", "enabled", "DecideEnabled"),
        ("a", "apply", "WaitDeleteAndRunModules"),
        ("b", "apply", "WaitFunctionalModules"),
        ("global", "afterAll", "WaitAfterAll"),
    ] {
        simulation.member(name).hangs = Some(step);
        simulation.settle();
        assert_eq!(simulation.queues()["main"].last(), Some(&format!("ConvergeModules OperatorStartup {phase}")));
        simulation.member(name).hangs = None;
    }
    simulation.settle();
    assert_eq!(only(&simulation.tasks, "Converge")[1..], ["main ConvergeModules AfterAllValuesChanged WaitAfterAll"]);
}

#[test]
fn a_run_has_its_phases_and_a_later_one_begins_with_before_helm() {
    let mut simulation = with_hooks("a", vec![watching("h", &[OnStartup, BeforeHelm, AfterHelm]), hook("timed", &[])]);
    for step in ["synchronization", "beforeHelm"] {
        simulation.member("a").hangs = Some(step);
        simulation.settle();
        simulation.schedule("a", "timed");
        simulation.settle();
    }
    simulation.member("a").hangs = None;
    simulation.settle();
    let first = [
        "load",
        "enabled",
        "onStartup",
        "watches",
        "synchronization",
        "webhooks",
        "beforeHelm",
        "schedule",
        "apply",
        "afterHelm",
    ];
    assert_eq!(only(&simulation.steps, "a "), first.map(|step| format!("a {step}")));
    simulation.steps.clear();
    simulation.member("a").changes_values = ("schedule", 1);
    simulation.schedule("a", "timed");
    simulation.settle();
    assert_eq!(simulation.steps, ["a schedule", "a beforeHelm", "a apply", "a afterHelm"]);
}

#[test]
fn critical_modules_of_one_weight_run_in_parallel_while_main_waits() {
    let mut simulation =
        SchedulerSimulation::new(vec![module("a", Some(1), &[]), module("b", Some(1), &[]), module("c", Some(2), &[])]);
    simulation.member("a").fails = Some("apply");
    simulation.pass(100);
    assert_eq!(released(&simulation), ["b"]);
    assert_eq!(simulation.queues()["main"][..2], ["ParallelModuleRun a, b", "ModuleRun c"]);
    assert_eq!(simulation.queues()["parallel_queue_0"], ["ModuleRun a"]);
    assert!(simulation.scheduler.queue_views(simulation.now)[0].tasks[0].error.is_some());
    assert_eq!(simulation.scheduler.module_views()[2].waits_for, ["a"]);
    simulation.member("a").fails = None;
    simulation.pass(32);
    assert_eq!(released(&simulation), ["a", "b", "c"]);
}

#[test]
fn events_that_wait_become_one_run_with_each_object_once() {
    let mut simulation = with_hooks("a", vec![watching("h", &[])]);
    simulation.settle();
    for number in 0..500 {
        simulation.tell("a", added(&format!("pod-{}", number % 3)));
    }
    simulation.settle();
    let tasks: Vec<_> = simulation.app("a").hook_queues()["main"].iter().map(|it| it.task.trigger.clone()).collect();
    assert!(matches!(&tasks[..], [Trigger::Events(changes)] if changes.len() == 3), "{tasks:?}");
    assert_eq!(simulation.app("a").queue_views(Time(0)).last().unwrap().tasks[0].name, "ModuleHookRun");
}

#[test]
fn definitions_come_before_all_runs_and_bad_ones_hold_up_their_module_only() {
    let with_crds = |name| Module { has_crds: true, ..module(name, None, &[]) };
    let mut simulation = SchedulerSimulation::new(vec![module("a", Some(1), &[]), with_crds("b"), with_crds("c")]);
    simulation.member("b").fails = Some("crds");
    simulation.pass(100);
    assert_eq!(
        only(&simulation.tasks, "main Module")[1..],
        ["main ModuleEnsureCRDs b failed", "main ModuleEnsureCRDs c", "main ModuleRun a"]
    );
    assert_eq!(released(&simulation), ["a", "c"]);
    assert_eq!(simulation.app("b").status().conditions[0].reason, "EnsureCRDsFailed");
    simulation.member("b").fails = None;
    simulation.pass(32);
    assert_eq!(released(&simulation), ["a", "b", "c"]);
}

#[test]
fn there_are_twenty_parallel_queues_and_all_are_used() {
    let mut simulation =
        SchedulerSimulation::new((0..40).map(|number| module(&format!("m{number}"), None, &[])).collect());
    simulation.members.iter_mut().take(40).for_each(|(_, it)| it.hangs = Some("apply"));
    simulation.settle();
    let queues = simulation.queues();
    assert_eq!(queues.len(), 21);
    assert!((0..20).all(|number| queues[&format!("parallel_queue_{number}")].len() == 2), "{queues:?}");
    assert_eq!(only(&simulation.steps, "apply").len(), 1 + 20, "the global hooks, and one module a queue");
}

#[test]
fn tasks_are_added_at_the_head_after_it_and_at_the_tail() {
    let mut queue = Queue::new(Backoff::MODULE, OnFailure::Block);
    for (position, tasks) in
        [(Position::After, [3, 6]), (Position::Tail, [7, 8]), (Position::After, [4, 5]), (Position::Head, [1, 2])]
    {
        queue.insert(position, tasks.into(), Time(0)).unwrap();
    }
    assert!(queue.insert(Position::Head, vec![0; limits::QUEUE_TASKS], Time(0)).is_err());
    assert_eq!(queue.iter().map(|it| it.task).collect::<Vec<_>>(), [1, 2, 3, 4, 5, 6, 7, 8]);
}

#[test]
fn a_hook_blocks_its_queue_until_it_succeeds_unless_it_may_fail() {
    for allow_failure in [false, true] {
        let mut simulation =
            with_hooks("a", vec![HookDeclaration { allow_failure, ..hook("timed", &[]) }, watching("h", &[])]);
        simulation.member("a").fails = Some("schedule");
        simulation.settle();
        simulation.schedule("a", "timed");
        simulation.tell("a", added("pod"));
        simulation.pass(1000);
        let runs = (only(&simulation.steps, "schedule").len(), only(&simulation.steps, "event").len());
        assert_eq!(runs, if allow_failure { (1, 1) } else { (34, 0) });
    }
}

#[test]
fn the_back_off_grows_from_5_to_32_seconds() {
    let mut simulation = SchedulerSimulation::new(vec![module("a", Some(1), &[])]);
    simulation.member("a").fails = Some("apply");
    for (attempts, wait) in (1..).zip([5, 10, 20, 32, 32]) {
        simulation.pass(wait - 1);
        assert_eq!(only(&simulation.steps, "a apply").len(), attempts);
        simulation.pass(1);
        assert_eq!(only(&simulation.steps, "a apply").len(), attempts + 1);
    }
    simulation.wish("a", |it| it.input.requests.retry = "now".to_owned());
    simulation.settle();
    assert_eq!(only(&simulation.steps, "a apply").len(), 7);
}

#[test]
fn a_blocked_main_blocks_neither_parallel_queues_nor_hook_queues() {
    let mut simulation = SchedulerSimulation::new(vec![module("a", Some(1), &[]), module("b", None, &[])]);
    simulation.member("b").hooks = vec![hook("timed", &[])];
    simulation.settle();
    simulation.member("a").fails = Some("apply");
    simulation.wish("a", |it| it.input.spec.settings = Some(json!({"n": 1})));
    simulation.settle();
    simulation.steps.clear();
    simulation.member("b").changes_values = ("schedule", 1);
    simulation.schedule("b", "timed");
    simulation.settle();
    assert_eq!(simulation.steps, ["b schedule", "b apply"]);
    assert_eq!(simulation.queues()["main"], ["ModuleRun a"]);
}

#[test]
fn the_start_has_its_order_and_ties_go_by_name() {
    let mut simulation = with_hooks("global", vec![hook("z", &[OnStartup]), hook("y", &[OnStartup])]);
    simulation.settle();
    let tasks = [
        "ApplyKubeConfigValues",
        "ModuleEnsureHooks global",
        "GlobalHookRun onStartup y",
        "GlobalHookRun onStartup z",
        "GlobalHookEnableScheduleBindings",
        "GlobalHookEnableKubernetesBindings",
        "GlobalHookWaitKubernetesSynchronization",
        "ConvergeModules OperatorStartup WaitAfterAll",
        "DiscoverHelmReleases",
    ];
    assert_eq!(only(&simulation.tasks, "main "), tasks.map(|task| format!("main {task}")));
}

#[test]
fn the_release_of_a_missing_module_is_purged_only_when_that_module_is_disabled() {
    let mut simulation = SchedulerSimulation::new(vec![module("a", None, &[])]);
    simulation.settle();
    for (disabled, purges) in [("another", &[][..]), ("old", &["main ModulePurge old"])] {
        simulation.input(Input::MissingDisabled([disabled.to_owned()].into()));
        simulation.settle();
        assert_eq!(Vec::from_iter(simulation.tasks.iter().filter(|it| it.contains("ModulePurge"))), purges);
    }
}

#[test]
fn functional_modules_wait_for_what_they_depend_on_and_not_for_weights() {
    let mut optional = module("d", None, &[]);
    optional.requirements.modules.conditional = vec![requirement("absent")];
    let light = Module { weight: 1, ..module("a", None, &[]) };
    let mut simulation =
        SchedulerSimulation::new(vec![light, module("b", None, &["a"]), module("c", Some(1), &["b"]), optional]);
    simulation.member("a").hangs = Some("apply");
    simulation.settle();
    assert_eq!(released(&simulation), ["d"]);
    simulation.steps.clear();
    simulation.member("a").hangs = None;
    simulation.settle();
    assert_eq!(only(&simulation.steps, "apply"), ["b apply", "c apply"]);
}

#[test]
fn a_run_that_fails_goes_to_the_end_of_its_queue() {
    for step in ["apply", "synchronization"] {
        let mut simulation = in_one_queue(&["a", "b", "c"]);
        simulation.member("a").hooks = vec![watching("h", &[])];
        simulation.member("a").fails = Some(step);
        simulation.member("b").hangs = Some("apply");
        simulation.settle();
        assert_eq!(simulation.queues()["parallel_queue_0"], ["ModuleRun b", "ModuleRun c", "ModuleRun a"]);
    }
}

#[test]
fn converges_that_wait_are_removed_when_one_starts() {
    let mut simulation = with_hooks("global", vec![hook("h", &[OnStartup])]);
    simulation.member("global").hangs = Some("onStartup");
    simulation.wish("a", |it| it.enabled = Some(true));
    simulation.input(Input::Platform(Platform { kubernetes_version: "1.37.0".parse().ok(), ..Platform::default() }));
    simulation.settle();
    assert_eq!(only(&simulation.queues()["main"], "Converge").len(), 3);
    simulation.member("global").hangs = None;
    simulation.settle();
    assert_eq!(only(&simulation.tasks, "Converge").len(), 1);
}

#[test]
fn a_rate_limit_delays_runs_and_loses_none() {
    let rate_limit = Some(RateLimit { min_interval_ms: 60_000, burst: 1 });
    let mut simulation = with_hooks("global", vec![HookDeclaration { rate_limit, ..hook("timed", &[]) }]);
    simulation.settle();
    for _ in 0..5 {
        simulation.schedule("global", "timed");
        simulation.pass(10);
    }
    assert_eq!(only(&simulation.steps, "schedule").len(), 1);
    simulation.pass(10);
    assert_eq!(only(&simulation.steps, "schedule").len(), 2);
}

#[test]
fn a_converge_that_waits_lets_tasks_pass_and_does_not_spin() {
    let mut simulation = SchedulerSimulation::new(vec![module("a", Some(1), &[]), module("b", None, &[])]);
    simulation.member("b").hangs = Some("apply");
    simulation.settle();
    simulation.tasks.clear();
    simulation.wish("a", |it| it.input.spec.settings = Some(json!({"n": 1})));
    simulation.pass(200);
    assert_eq!(simulation.tasks, ["main ApplyKubeConfigValues", "main ModuleRun a"]);
    assert_eq!(simulation.scheduler.wake(), None);
}

#[test]
fn the_failure_of_an_after_all_hook_is_not_lost() {
    let mut simulation = with_hooks("global", vec![hook("h", &[AfterAll])]);
    simulation.member("global").fails = Some("afterAll");
    simulation.pass(5);
    assert_eq!(only(&simulation.tasks, "afterAll"), ["main GlobalHookRun afterAll h failed"; 2]);
    assert_eq!(simulation.app("global").status().summary.message, "AsAsked: afterAll");
    simulation.member("global").fails = None;
    simulation.pass(10);
    assert_eq!(simulation.app("global").status().summary.state, "Ready");
}

#[test]
fn missing_objects_are_not_looked_for_while_a_hook_of_any_queue_runs() {
    let mut simulation = with_hooks("a", vec![HookDeclaration { queue: "own".to_owned(), ..hook("timed", &[]) }]);
    simulation.settle();
    (simulation.member("a").hangs, simulation.member("a").released) = (Some("schedule"), None);
    simulation.schedule("a", "timed");
    simulation.pass(400);
    assert!(only(&simulation.steps, "a drift").is_empty());
    simulation.member("a").hangs = None;
    simulation.pass(1);
    assert_eq!(released(&simulation), ["a"]);
}

#[test]
fn disabling_a_module_stops_its_run() {
    let mut simulation = with_hooks("a", Vec::new());
    simulation.member("a").hangs = Some("apply");
    simulation.settle();
    simulation.steps.clear();
    simulation.wish("a", |it| it.enabled = Some(false));
    simulation.settle();
    assert_eq!(only(&simulation.steps, "a "), ["a webhooks", "a cancel", "a uninstall"]);
    assert!(simulation.scheduler.is_idle());
}

#[test]
fn the_status_of_a_module_does_not_speak_of_applications() {
    let mut simulation = with_hooks("a", Vec::new());
    simulation.member("a").fails = Some("uninstall");
    for (enabled, says) in [(true, "the module is in maintenance"), (false, "annotate the Module")] {
        simulation.wish("a", |it| {
            (it.enabled, it.input.spec.maintenance) = (Some(enabled), Some(Maintenance::NoResourceReconciliation))
        });
        simulation.settle();
        let status = json!(simulation.app("a").status()).to_string();
        assert!(status.contains(says) && !status.contains("pplication"), "{status}");
    }
}

#[test]
fn modules_that_fail_in_one_queue_keep_their_back_off() {
    let mut simulation = in_one_queue(&["a", "b"]);
    (simulation.member("a").fails, simulation.member("b").fails) = (Some("apply"), Some("apply"));
    simulation.pass(5 + 10 + 19);
    assert_eq!(only(&simulation.tasks, "failed").len(), 2 * 3);
}

#[test]
fn a_global_hook_does_not_run_in_main_while_it_runs_in_its_own_queue() {
    let mut simulation = with_hooks("global", vec![hook("h", &[BeforeAll])]);
    simulation.settle();
    simulation.steps.clear();
    simulation.member("global").hangs = Some("schedule");
    simulation.schedule("global", "h");
    simulation.wish("a", |it| it.enabled = Some(true));
    simulation.settle();
    assert_eq!(simulation.steps, ["global schedule"]);
    simulation.member("global").hangs = None;
    simulation.settle();
    assert!(simulation.scheduler.is_idle());
}

#[test]
fn hooks_that_always_change_values_do_not_loop() {
    let mut simulation = with_hooks("global", vec![hook("h", &[AfterAll])]);
    simulation.member("a").hooks = vec![hook("h", &[AfterHelm])];
    (simulation.member("global").changes_values, simulation.member("a").changes_values) =
        (("afterAll", u32::MAX), ("afterHelm", u32::MAX));
    simulation.pass(200);
    assert_eq!((only(&simulation.tasks, "Converge").len(), only(&simulation.steps, "a apply").len()), (6, 12));
    assert!(simulation.app("global").status().summary.message.contains("6 converges in a row"));

    simulation.tasks.clear();
    simulation.member("global").changes_values = ("schedule", u32::MAX);
    for _ in 0..600 {
        simulation.schedule("global", "h");
        simulation.pass(1);
    }
    let converges = only(&simulation.tasks, "Converge").len();
    assert!((400..=481).contains(&converges), "the budget of ten minutes: {converges}");
    assert!(simulation.app("global").status().conditions.iter().any(|it| it.kind == "Throttled"));
    assert_eq!(simulation.app("global").status().summary.state, "Ready");
}

#[test]
fn a_converge_that_begins_anew_neither_skips_nor_repeats_startup_and_breaks_off_no_apply() {
    let mut simulation = SchedulerSimulation::new(vec![module("a", Some(1), &[]), module("b", None, &[])]);
    (simulation.member("a").hooks, simulation.member("b").hooks) =
        (vec![hook("h", &[OnStartup])], vec![hook("h", &[OnStartup])]);
    simulation.member("a").hangs = Some("apply");
    simulation.settle();
    simulation.wish("b", |it| it.enabled = Some(true));
    simulation.settle();
    simulation.member("a").hangs = None;
    simulation.settle();
    assert_eq!(only(&simulation.steps, "onStartup"), ["a onStartup", "b onStartup"]);
    assert_eq!(only(&simulation.steps, "a apply").len(), 1);
}

#[test]
fn applications_wait_while_a_module_is_configured_but_not_for_ever() {
    let mut simulation = with_hooks("a", Vec::new());
    simulation.settle();
    assert!(!simulation.paused);
    simulation.member("a").hangs = Some("apply");
    simulation.wish("a", |it| it.input.spec.settings = Some(json!({"n": 1})));
    simulation.pass(limits::MARKETPLACE_PAUSE.as_secs() - 1);
    assert!(simulation.paused);
    simulation.pass(1);
    assert!(!simulation.paused);

    let (app, _) = pipeline::step(App::new(ApplicationId::new("demo", "shop").unwrap()), Event::Paused(true), Time(1));
    let (app, effects) = pipeline::step(app, Event::Input(Box::default()), Time(1));
    assert!(effects.iter().all(|it| !matches!(it, Effect::Perform { .. })) && app.wake().is_none());
    assert_eq!(app.status().summary.message, "waiting while modules are installed or configured");
    assert!(matches!(pipeline::step(app, Event::Paused(false), Time(2)).1[0], Effect::Perform { .. }));
}

#[test]
fn a_cycle_is_refused_and_groups_never_make_one() {
    let cycle = Graph::new(vec![module("a", None, &["b"]), module("b", None, &["c"]), module("c", None, &["b"])]);
    assert_eq!(cycle.unwrap_err().to_string(), "modules depend on each other: b -> c -> b");
    let group = |names: &[&str]| {
        vec![ModuleGroup {
            name: "g".to_owned(),
            description: None,
            modules: names.iter().copied().map(requirement).collect(),
        }]
    };
    let mut modules =
        [module("a", None, &[]), module("x", None, &[]), module("y", None, &[]), module("z", None, &["a"])];
    modules[0].requirements.modules.any_of = group(&["x", "y", "z"]);
    modules[1].requirements.modules.none_of = group(&["y"]);
    modules[2].requirements.modules.none_of = group(&["x"]);
    let mut simulation = SchedulerSimulation::new(modules.into());
    simulation.settle();
    assert_eq!(only(&simulation.steps, "apply"), ["global apply", "x apply", "a apply", "z apply"]);
    simulation.wish("x", |it| it.enabled = Some(false));
    simulation.settle();
    assert_eq!(released(&simulation), ["y", "a", "z"]);
}
