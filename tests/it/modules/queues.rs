//! Tasks, queues and the converge: what comes when.

use barbless_domain::converge::{Graph, Input, Policy};
use barbless_domain::event::{Desired, Event};
use barbless_domain::hook::Stage::{AfterAll, AfterHelm, BeforeAll, BeforeHelm, OnStartup};
use barbless_domain::hook::{Change, HookDeclaration, RateLimit, Trigger, WatchEventType};
use barbless_domain::identity::ApplicationId;
use barbless_domain::limits;
use barbless_domain::module::Module;
use barbless_domain::pipeline::{self, App};
use barbless_domain::queue::{Backoff, OnFailure, Position, Queue, Time};
use barbless_domain::requirement::{ModuleGroup, Platform};
use serde_json::json;

use super::rig::{Rig, hook, module, requirement, watching};

/// One functional module `a`; it or the global hooks have these hooks.
fn with_hooks(name: &str, hooks: Vec<HookDeclaration>) -> Rig {
    let mut rig = Rig::new(vec![module("a", None, &[])]);
    rig.member(name).hooks = hooks;
    rig
}

fn in_one_queue(names: &[&str]) -> Rig {
    Rig::with(
        names.iter().map(|name| module(name, None, &[])).collect(),
        Policy { parallel_queues: 1, ..Policy::default() },
        true,
    )
}

/// The lines that contain this.
pub(super) fn only<'a>(lines: &'a [String], part: &str) -> Vec<&'a str> {
    lines.iter().map(String::as_str).filter(|line| line.contains(part)).collect()
}

fn released(rig: &Rig) -> Vec<&str> {
    let modules = rig.members.iter().filter(|(_, it)| it.released.is_some());
    modules.filter_map(|(id, _)| Some(rig.graph.get(*id)?.name.as_str())).collect()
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
fn ao02_global_watches_start_after_startup_and_a_change_of_values_converges() {
    let mut rig = with_hooks("global", vec![watching("h", &[OnStartup])]);
    rig.settle();
    assert_eq!(rig.steps[..4], ["global load", "global onStartup", "global watches", "global synchronization"]);
    for (changes, applies) in [(0, 1), (1, 2)] {
        rig.member("global").changes_values = ("event", changes);
        rig.tell("global", added("pod"));
        rig.pass(1);
        assert_eq!(only(&rig.steps, "a apply").len(), applies);
    }
}

#[test]
fn ao03_main_waits_for_the_global_synchronization() {
    let mut rig = with_hooks("global", vec![watching("h", &[])]);
    rig.member("global").fails = Some("synchronization");
    rig.pass(1000);
    assert_eq!(
        rig.queues()["main"],
        ["GlobalHookWaitKubernetesSynchronization", "ConvergeModules OperatorStartup StandBy"]
    );
    assert!(rig.paused, "applications do not begin without the global values");
    rig.member("global").fails = None;
    rig.pass(32);
    assert_eq!((released(&rig), rig.paused), (vec!["a"], false));
}

#[test]
fn ao04_global_schedules_run_before_the_first_converge_has_ended() {
    let mut rig = with_hooks("global", vec![hook("h", &[OnStartup])]);
    rig.member("a").hangs = Some("apply");
    for (hangs, runs) in [(Some("onStartup"), 0), (None, 1)] {
        rig.member("global").hangs = hangs;
        rig.settle();
        rig.schedule("global", "h");
        rig.settle();
        assert_eq!(only(&rig.steps, "schedule").len(), runs);
    }
}

#[test]
fn ao06_a_changed_config_passes_the_task_that_blocks_main_and_ends_its_back_off() {
    let mut rig = Rig::new(vec![module("a", Some(1), &[]), module("b", Some(2), &[])]);
    rig.member("b").fails = Some("apply");
    rig.pass(100);
    // The cure may be in the settings of a module before it.
    rig.wish("a", |it| it.desired.settings = json!({"n": 1}));
    rig.settle();
    assert_eq!(rig.member("a").released, Some(json!({"n": 1})));
    rig.tasks.clear();
    rig.member("b").fails = None;
    rig.wish("b", |it| it.desired.settings = json!({"n": 2}));
    rig.settle();
    assert_eq!(rig.tasks[..2], ["main ApplyKubeConfigValues", "main ModuleRun b"]);
}

#[test]
fn ao07_a_converge_goes_through_its_phases_and_again_if_after_all_changed_values() {
    let mut rig = Rig::new(vec![module("a", Some(1), &[]), module("b", None, &[])]);
    rig.member("global").hooks = vec![hook("h", &[BeforeAll, AfterAll])];
    rig.member("global").changes_values = ("afterAll", 1);
    for (name, step, phase) in [
        ("global", "beforeAll", "WaitBeforeAll"),
        ("b", "enabled", "DecideEnabled"),
        ("a", "apply", "WaitDeleteAndRunModules"),
        ("b", "apply", "WaitFunctionalModules"),
        ("global", "afterAll", "WaitAfterAll"),
    ] {
        rig.member(name).hangs = Some(step);
        rig.settle();
        assert_eq!(rig.queues()["main"].last(), Some(&format!("ConvergeModules OperatorStartup {phase}")));
        rig.member(name).hangs = None;
    }
    rig.settle();
    assert_eq!(only(&rig.tasks, "Converge")[1..], ["main ConvergeModules AfterAllValuesChanged WaitAfterAll"]);
}

#[test]
fn ao08_a_run_has_its_phases_and_a_later_one_begins_with_before_helm() {
    let mut rig = with_hooks("a", vec![watching("h", &[OnStartup, BeforeHelm, AfterHelm]), hook("timed", &[])]);
    for step in ["synchronization", "beforeHelm"] {
        rig.member("a").hangs = Some(step);
        rig.settle();
        rig.schedule("a", "timed");
        rig.settle();
    }
    rig.member("a").hangs = None;
    rig.settle();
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
    assert_eq!(only(&rig.steps, "a "), first.map(|step| format!("a {step}")));
    rig.steps.clear();
    rig.member("a").changes_values = ("schedule", 1);
    rig.schedule("a", "timed");
    rig.settle();
    assert_eq!(rig.steps, ["a schedule", "a beforeHelm", "a apply", "a afterHelm"]);
}

#[test]
fn ao09_critical_modules_of_one_weight_run_in_parallel_while_main_waits() {
    let mut rig = Rig::new(vec![module("a", Some(1), &[]), module("b", Some(1), &[]), module("c", Some(2), &[])]);
    rig.member("a").fails = Some("apply");
    rig.pass(100);
    assert_eq!(released(&rig), ["b"]);
    assert_eq!(rig.queues()["main"][..2], ["ParallelModuleRun a, b", "ModuleRun c"]);
    assert_eq!(rig.queues()["parallel_queue_0"], ["ModuleRun a"]);
    assert!(rig.scheduler.queue_views(rig.now)[0].tasks[0].error.is_some());
    assert_eq!(rig.scheduler.module_views()[2].waits_for, ["a"]);
    rig.member("a").fails = None;
    rig.pass(32);
    assert_eq!(released(&rig), ["a", "b", "c"]);
}

#[test]
fn ao11_events_that_wait_become_one_run_with_each_object_once() {
    let mut rig = with_hooks("a", vec![watching("h", &[])]);
    rig.settle();
    for number in 0..500 {
        rig.tell("a", added(&format!("pod-{}", number % 3)));
    }
    rig.settle();
    let tasks: Vec<_> = rig.app("a").hook_queues()["main"].iter().map(|it| it.task.trigger.clone()).collect();
    assert!(matches!(&tasks[..], [Trigger::Events(changes)] if changes.len() == 3), "{tasks:?}");
    assert_eq!(rig.app("a").queue_views(Time(0)).last().unwrap().tasks[0].name, "ModuleHookRun");
}

#[test]
fn ao12_definitions_come_before_all_runs_and_bad_ones_hold_up_their_module_only() {
    let with_crds = |name| Module { has_crds: true, ..module(name, None, &[]) };
    let mut rig = Rig::new(vec![module("a", Some(1), &[]), with_crds("b"), with_crds("c")]);
    rig.member("b").fails = Some("crds");
    rig.pass(100);
    assert_eq!(
        only(&rig.tasks, "main Module")[1..],
        ["main ModuleEnsureCRDs b failed", "main ModuleEnsureCRDs c", "main ModuleRun a"]
    );
    assert_eq!(released(&rig), ["a", "c"]);
    assert_eq!(rig.app("b").status().conditions[0].reason, "EnsureCRDsFailed");
    rig.member("b").fails = None;
    rig.pass(32);
    assert_eq!(released(&rig), ["a", "b", "c"]);
}

#[test]
fn ao13_b67_there_are_twenty_parallel_queues_and_all_are_used() {
    let mut rig = Rig::new((0..40).map(|number| module(&format!("m{number}"), None, &[])).collect());
    rig.members.iter_mut().take(40).for_each(|(_, it)| it.hangs = Some("apply"));
    rig.settle();
    let queues = rig.queues();
    assert_eq!(queues.len(), 21);
    assert!((0..20).all(|number| queues[&format!("parallel_queue_{number}")].len() == 2), "{queues:?}");
    assert_eq!(only(&rig.steps, "apply").len(), 1 + 20, "the global hooks, and one module a queue");
}

#[test]
fn ao14_tasks_are_added_at_the_head_after_it_and_at_the_tail() {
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
fn ao15_a_hook_blocks_its_queue_until_it_succeeds_unless_it_may_fail() {
    for allow_failure in [false, true] {
        let mut rig =
            with_hooks("a", vec![HookDeclaration { allow_failure, ..hook("timed", &[]) }, watching("h", &[])]);
        rig.member("a").fails = Some("schedule");
        rig.settle();
        rig.schedule("a", "timed");
        rig.tell("a", added("pod"));
        rig.pass(1000);
        let runs = (only(&rig.steps, "schedule").len(), only(&rig.steps, "event").len());
        assert_eq!(runs, if allow_failure { (1, 1) } else { (34, 0) });
    }
}

#[test]
fn ao16_the_back_off_grows_from_5_to_32_seconds() {
    let mut rig = Rig::new(vec![module("a", Some(1), &[])]);
    rig.member("a").fails = Some("apply");
    for (attempts, wait) in (1..).zip([5, 10, 20, 32, 32]) {
        rig.pass(wait - 1);
        assert_eq!(only(&rig.steps, "a apply").len(), attempts);
        rig.pass(1);
        assert_eq!(only(&rig.steps, "a apply").len(), attempts + 1);
    }
    rig.wish("a", |it| it.desired.retry = "now".to_owned());
    rig.settle();
    assert_eq!(only(&rig.steps, "a apply").len(), 7);
}

#[test]
fn ao17_a_blocked_main_blocks_neither_parallel_queues_nor_hook_queues() {
    let mut rig = Rig::new(vec![module("a", Some(1), &[]), module("b", None, &[])]);
    rig.member("b").hooks = vec![hook("timed", &[])];
    rig.settle();
    rig.member("a").fails = Some("apply");
    rig.wish("a", |it| it.desired.settings = json!({"n": 1}));
    rig.settle();
    rig.steps.clear();
    rig.member("b").changes_values = ("schedule", 1);
    rig.schedule("b", "timed");
    rig.settle();
    assert_eq!(rig.steps, ["b schedule", "b apply"]);
    assert_eq!(rig.queues()["main"], ["ModuleRun a"]);
}

#[test]
fn ao18_q29_the_start_has_its_order_and_ties_go_by_name() {
    let mut rig = with_hooks("global", vec![hook("z", &[OnStartup]), hook("y", &[OnStartup])]);
    rig.settle();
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
        "ModulePurge old",
    ];
    assert_eq!(only(&rig.tasks, "main "), tasks.map(|task| format!("main {task}")));
}

#[test]
fn ao20_functional_modules_wait_for_what_they_depend_on_and_not_for_weights() {
    let mut optional = module("d", None, &[]);
    optional.requirements.modules.conditional = vec![requirement("absent")];
    let light = Module { weight: 1, ..module("a", None, &[]) };
    let mut rig = Rig::new(vec![light, module("b", None, &["a"]), module("c", Some(1), &["b"]), optional]);
    rig.member("a").hangs = Some("apply");
    rig.settle();
    assert_eq!(released(&rig), ["d"]);
    rig.steps.clear();
    rig.member("a").hangs = None;
    rig.settle();
    assert_eq!(only(&rig.steps, "apply"), ["b apply", "c apply"]);
}

#[test]
fn ao21_a_run_that_fails_goes_to_the_end_of_its_queue() {
    for step in ["apply", "synchronization"] {
        let mut rig = in_one_queue(&["a", "b", "c"]);
        rig.member("a").hooks = vec![watching("h", &[])];
        rig.member("a").fails = Some(step);
        rig.member("b").hangs = Some("apply");
        rig.settle();
        assert_eq!(rig.queues()["parallel_queue_0"], ["ModuleRun b", "ModuleRun c", "ModuleRun a"]);
    }
}

#[test]
fn ao22_converges_that_wait_are_removed_when_one_starts() {
    let mut rig = with_hooks("global", vec![hook("h", &[OnStartup])]);
    rig.member("global").hangs = Some("onStartup");
    rig.wish("a", |it| it.enabled = Some(true));
    rig.input(Input::Platform(Platform { kubernetes_version: "1.37.0".parse().ok(), ..Platform::default() }));
    rig.settle();
    assert_eq!(only(&rig.queues()["main"], "Converge").len(), 3);
    rig.member("global").hangs = None;
    rig.settle();
    assert_eq!(only(&rig.tasks, "Converge").len(), 1);
}

#[test]
fn ao24_a_rate_limit_delays_runs_and_loses_none() {
    let rate_limit = Some(RateLimit { min_interval_ms: 60_000, burst: 1 });
    let mut rig = with_hooks("global", vec![HookDeclaration { rate_limit, ..hook("timed", &[]) }]);
    rig.settle();
    for _ in 0..5 {
        rig.schedule("global", "timed");
        rig.pass(10);
    }
    assert_eq!(only(&rig.steps, "schedule").len(), 1);
    rig.pass(10);
    assert_eq!(only(&rig.steps, "schedule").len(), 2);
}

#[test]
fn b68_a_converge_that_waits_lets_tasks_pass_and_does_not_spin() {
    let mut rig = Rig::new(vec![module("a", Some(1), &[]), module("b", None, &[])]);
    rig.member("b").hangs = Some("apply");
    rig.settle();
    rig.tasks.clear();
    rig.wish("a", |it| it.desired.settings = json!({"n": 1}));
    rig.pass(200);
    assert_eq!(rig.tasks, ["main ApplyKubeConfigValues", "main ModuleRun a"]);
    assert_eq!(rig.scheduler.wake(), None);
}

#[test]
fn b69_q35_the_failure_of_an_after_all_hook_is_not_lost() {
    let mut rig = with_hooks("global", vec![hook("h", &[AfterAll])]);
    rig.member("global").fails = Some("afterAll");
    rig.pass(5);
    assert_eq!(only(&rig.tasks, "afterAll"), ["main GlobalHookRun afterAll h failed"; 2]);
    assert_eq!(rig.app("global").status().summary.message, "AsAsked: afterAll");
    rig.member("global").fails = None;
    rig.pass(10);
    assert_eq!(rig.app("global").status().summary.state, "Ready");
}

#[test]
fn b71_missing_objects_are_not_looked_for_while_a_hook_of_any_queue_runs() {
    let mut rig = with_hooks("a", vec![HookDeclaration { queue: "own".to_owned(), ..hook("timed", &[]) }]);
    rig.settle();
    (rig.member("a").hangs, rig.member("a").released) = (Some("schedule"), None);
    rig.schedule("a", "timed");
    rig.pass(400);
    assert!(only(&rig.steps, "a drift").is_empty());
    rig.member("a").hangs = None;
    rig.pass(1);
    assert_eq!(released(&rig), ["a"]);
}

#[test]
fn b72_disabling_a_module_stops_its_run() {
    let mut rig = with_hooks("a", Vec::new());
    rig.member("a").hangs = Some("apply");
    rig.settle();
    rig.steps.clear();
    rig.wish("a", |it| it.enabled = Some(false));
    rig.settle();
    assert_eq!(only(&rig.steps, "a "), ["a webhooks", "a cancel", "a uninstall"]);
    assert!(rig.scheduler.is_idle());
}

#[test]
fn b73_the_status_of_a_module_does_not_speak_of_applications() {
    let mut rig = with_hooks("a", Vec::new());
    rig.member("a").fails = Some("uninstall");
    for (enabled, says) in [(true, "the module is in maintenance"), (false, "annotate the Module")] {
        rig.wish("a", |it| (it.enabled, it.desired.maintenance) = (Some(enabled), true));
        rig.settle();
        let status = json!(rig.app("a").status()).to_string();
        assert!(status.contains(says) && !status.contains("pplication"), "{status}");
    }
}

#[test]
fn b75_modules_that_fail_in_one_queue_keep_their_back_off() {
    let mut rig = in_one_queue(&["a", "b"]);
    (rig.member("a").fails, rig.member("b").fails) = (Some("apply"), Some("apply"));
    rig.pass(5 + 10 + 19);
    assert_eq!(only(&rig.tasks, "failed").len(), 2 * 3);
}

#[test]
fn q27_a_global_hook_does_not_run_in_main_while_it_runs_in_its_own_queue() {
    let mut rig = with_hooks("global", vec![hook("h", &[BeforeAll])]);
    rig.settle();
    rig.steps.clear();
    rig.member("global").hangs = Some("schedule");
    rig.schedule("global", "h");
    rig.wish("a", |it| it.enabled = Some(true));
    rig.settle();
    assert_eq!(rig.steps, ["global schedule"]);
    rig.member("global").hangs = None;
    rig.settle();
    assert!(rig.scheduler.is_idle());
}

#[test]
fn q31_hooks_that_always_change_values_do_not_loop() {
    let mut rig = with_hooks("global", vec![hook("h", &[AfterAll])]);
    rig.member("a").hooks = vec![hook("h", &[AfterHelm])];
    (rig.member("global").changes_values, rig.member("a").changes_values) =
        (("afterAll", u32::MAX), ("afterHelm", u32::MAX));
    rig.pass(200);
    assert_eq!((only(&rig.tasks, "Converge").len(), only(&rig.steps, "a apply").len()), (6, 12));
    assert!(rig.app("global").status().summary.message.contains("6 converges in a row"));

    rig.tasks.clear();
    rig.member("global").changes_values = ("schedule", u32::MAX);
    for _ in 0..100 {
        rig.schedule("global", "h");
        rig.pass(1);
    }
    assert_eq!(only(&rig.tasks, "Converge").len(), 10 + 4, "ten at once, then after 5, 10, 20 and 32 seconds");
    assert_eq!(rig.app("global").status().summary.state, "Ready");
}

#[test]
fn a_converge_that_begins_anew_neither_skips_nor_repeats_startup_and_breaks_off_no_apply() {
    let mut rig = Rig::new(vec![module("a", Some(1), &[]), module("b", None, &[])]);
    (rig.member("a").hooks, rig.member("b").hooks) = (vec![hook("h", &[OnStartup])], vec![hook("h", &[OnStartup])]);
    rig.member("a").hangs = Some("apply");
    rig.settle();
    rig.wish("b", |it| it.enabled = Some(true));
    rig.settle();
    rig.member("a").hangs = None;
    rig.settle();
    assert_eq!(only(&rig.steps, "onStartup"), ["a onStartup", "b onStartup"]);
    assert_eq!(only(&rig.steps, "a apply").len(), 1);
}

#[test]
fn applications_wait_while_a_module_is_configured_but_not_for_ever() {
    let mut rig = with_hooks("a", Vec::new());
    rig.settle();
    assert!(!rig.paused);
    rig.member("a").hangs = Some("apply");
    rig.wish("a", |it| it.desired.settings = json!({"n": 1}));
    rig.pass(limits::MARKETPLACE_PAUSE.as_secs() - 1);
    assert!(rig.paused);
    rig.pass(1);
    assert!(!rig.paused);

    let (app, _) = pipeline::step(App::new(ApplicationId::new("demo", "shop").unwrap()), Event::Paused(true), Time(1));
    let (app, effects) = pipeline::step(app, Event::Observed(Desired::default()), Time(1));
    assert!(effects.iter().all(|it| it.ticket().is_none()) && app.wake().is_none());
    assert_eq!(app.status().summary.message, "waiting while modules are installed or configured");
    assert!(pipeline::step(app, Event::Paused(false), Time(2)).1[0].ticket().is_some());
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
    let mut rig = Rig::new(modules.into());
    rig.settle();
    assert_eq!(only(&rig.steps, "apply"), ["global apply", "x apply", "a apply", "z apply"]);
    rig.wish("x", |it| it.enabled = Some(false));
    rig.settle();
    assert_eq!(released(&rig), ["y", "a", "z"]);
}
