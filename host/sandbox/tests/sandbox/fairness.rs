//! One application or namespace cannot take the CPU or memory of another, however many calls it makes at once. Counted in calls, not in time.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use barbless_package::grant::Grant;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::{GuestLimits, JqLimits};
use barbless_sandbox::share::Resources;
use barbless_sandbox::{Compiler, Component, Config, Prepared, Sandbox};
use serde_json::json;

use crate::guest::Guest;
use crate::host::{config, input, instance, limits, wait};
use crate::worlds::{checker, filter};

/// Calls that the hog makes at once.
const CALLS: usize = 40;

fn small(in_flight: usize) -> Sandbox {
    Sandbox::new(Config { in_flight, pooling: false, ..config(Compiler::InProcess) }).expect("the sandbox can be made")
}

fn prepared(sandbox: &Sandbox, component: &Component, application: &str) -> Prepared {
    let application = ApplicationId::new("demo", application).expect("a valid name");
    let prepared = sandbox.prepare(component, &application, &Grant::with(Vec::new())).expect("it can be linked");
    prepared.with_limits(&GuestLimits { cpu_ms: 20, ..limits() })
}

/// How many calls of the hogs end while `call` waits and runs, which is made after all of them were.
async fn over_before(hogs: &[Prepared], call: impl Future<Output = ()>) -> usize {
    let over = Arc::new(AtomicUsize::new(0));
    let mut calls = tokio::task::JoinSet::new();
    for _ in 0..CALLS {
        for hog in hogs {
            let (hog, over) = (hog.clone(), Arc::clone(&over));
            calls.spawn(async move {
                assert!(!hog.run(&Arc::new(input())).await.end.is_ok());
                over.fetch_add(1, Ordering::Relaxed);
            });
        }
    }
    // One thread: each of them runs until it waits for something, most of them for a permit.
    tokio::task::yield_now().await;
    // On a busy machine some are over by now.
    let before = over.load(Ordering::Relaxed);
    call.await;
    over.load(Ordering::Relaxed) - before
}

#[test]
fn a_run_waits_for_few_runs_of_another_application() {
    // Permits, applications that are never content, and runs of theirs that the run of another may wait for: those that
    // are under way, one round of all lanes, and what ends while its answer is on the way: as many as there are permits.
    // A lane that is not fair has all of them before it.
    for (permits, hogs, bound) in [(1, 1, 3), (2, 1, 3), (1, 3, 6), (3, 2, 10)] {
        wait(async {
            let sandbox = small(permits);
            let endless = sandbox.load(Guest::run("(loop $l br $l)").component()).await.unwrap();
            let quick = sandbox.load(Guest::run("").component()).await.unwrap();
            let hogs: Vec<_> = (0..hogs).map(|hog| prepared(&sandbox, &endless, &format!("hog-{hog}"))).collect();
            let other = prepared(&sandbox, &quick, "other");
            let over = over_before(&hogs, async {
                let outcome = other.run(&Arc::new(input())).await;
                assert!(outcome.end.is_ok(), "{:?}", outcome.end);
            })
            .await;
            assert!(over <= bound, "{over} runs of {} with {permits} permits", hogs.len() * CALLS);
        });
    }
}

#[test]
fn one_application_alone_never_has_all_permits() {
    wait(async {
        let sandbox = small(4);
        let endless = sandbox.load(Guest::run("(loop $l br $l)").component()).await.unwrap();
        let quick = sandbox.load(Guest::run("").component()).await.unwrap();
        // Long runs: were there no permit left, at least one of them would be over.
        let hog = prepared(&sandbox, &endless, "hog").with_limits(&GuestLimits { cpu_ms: 5_000, ..limits() });
        let other = prepared(&sandbox, &quick, "other");
        let over = over_before(&[hog], async { assert!(other.run(&Arc::new(input())).await.end.is_ok()) }).await;
        assert_eq!(over, 0);
    });
}

#[test]
fn checks_of_settings_and_filters_pass_the_same_lane() {
    wait(async {
        let sandbox = small(1);
        let filter = sandbox.load(filter("(loop $l br $l)").component()).await.unwrap();
        let check = sandbox.load(checker("").component()).await.unwrap();
        let (hog, other) = (prepared(&sandbox, &filter, "hog"), prepared(&sandbox, &check, "other"));
        let over = Arc::new(AtomicUsize::new(0));
        let mut calls = tokio::task::JoinSet::new();
        for _ in 0..CALLS {
            let (hog, over) = (hog.clone(), Arc::clone(&over));
            calls.spawn(async move {
                assert!(hog.project("hook", "pods", &json!({})).await.answer.is_err());
                over.fetch_add(1, Ordering::Relaxed);
            });
        }
        tokio::task::yield_now().await;
        let before = over.load(Ordering::Relaxed);
        let outcome = other.check_settings(&Arc::new(instance()), &json!({})).await;
        assert!(outcome.answer.is_ok(), "{:?}", outcome.answer);
        let over = over.load(Ordering::Relaxed) - before;
        assert!(over <= 2, "{over} calls");
    });
}

/// Far more than the tests take, so that a call that had to wait for such a run would show.
const ENDLESS_MS: u64 = 20_000;

fn in_namespace(
    sandbox: &Sandbox,
    component: &Component,
    namespace: &str,
    name: &str,
    limits: &GuestLimits,
) -> Prepared {
    let application = ApplicationId::new(namespace, name).expect("a valid name");
    sandbox.prepare(component, &application, &Grant::with(Vec::new())).expect("it can be linked").with_limits(limits)
}

#[test]
fn looping_namespaces_are_preempted_for_another_one() {
    wait(async {
        let sandbox = small(2);
        let endless = sandbox.load(Guest::run("(loop $l br $l)").component()).await.unwrap();
        let long = GuestLimits { cpu_ms: ENDLESS_MS, ..limits() };
        let hog =
            |number| in_namespace(&sandbox, &endless, &format!("ns-{}", number % 5), &format!("hog-{number}"), &long);
        // It needs more CPU time than its credit.
        let other = in_namespace(&sandbox, &endless, "other", "web", &GuestLimits { cpu_ms: 150, ..limits() });
        let hogs = Vec::from_iter((0..50).map(hog));
        let over = over_before(&hogs, async {
            assert_eq!(other.run(&Arc::new(input())).await.end.reason(), "HookCpuTimeExceeded");
        });
        assert_eq!(over.await, 0);
    });
}

#[test]
fn looping_jq_programs_are_preempted_for_a_hook() {
    let sandbox = Sandbox::new(Config { in_flight: 1, pooling: false, ..Config::new(Compiler::InProcess) }).unwrap();
    let endless = wait(sandbox.load(Guest::run("(loop $l br $l)").component())).unwrap();
    let other = in_namespace(&sandbox, &endless, "other", "web", &GuestLimits { cpu_ms: 150, ..limits() });
    let jq_limits = JqLimits { cpu_ms: 2_000, wall_ms: 120_000, ..JqLimits::default() };
    let filter = wait(sandbox.for_namespace("hog").jq_with("last(range(infinite))", jq_limits)).unwrap();
    std::thread::scope(|scope| {
        let hog = scope.spawn(|| filter.apply(b"null").unwrap_err());
        assert_eq!(wait(other.run(&Arc::new(input()))).end.reason(), "HookCpuTimeExceeded");
        assert!(!hog.is_finished());
        assert_eq!(hog.join().unwrap().reason(), "JqTimedOut");
    });
}

#[test]
fn a_run_waits_for_memory_that_other_work_holds() {
    let resources = Resources { memory: "48Mi".parse().unwrap(), ..Resources::default() };
    let sandbox = Sandbox::with_resources(Config { pooling: false, ..config(Compiler::InProcess) }, resources).unwrap();
    let grows = wait(sandbox.load(Guest::run("(memory.grow (i32.const 40)) drop").component())).unwrap();
    let quick = wait(sandbox.load(Guest::run("").component())).unwrap();
    let run = |component, wall_ms| {
        let prepared = in_namespace(&sandbox, component, "other", "web", &GuestLimits { wall_ms, ..limits() });
        wait(prepared.run(&Arc::new(input()))).end
    };
    let render = sandbox.for_namespace("hog").share().blocking_task();
    assert!(render.reserve_memory(5 << 20, Duration::ZERO));
    assert_eq!(run(&grows, 100).reason(), "HookTimedOut", "5 and 2.5 MiB do not leave an eighth of 8");
    assert!(run(&quick, 60_000).is_ok());
    drop(render);
    assert!(run(&grows, 60_000).is_ok());
}

#[test]
fn the_output_of_a_run_is_memory_of_its_namespace_until_it_is_dropped() {
    let resources = Resources { memory: "48Mi".parse().unwrap(), ..Resources::default() };
    let sandbox = Sandbox::with_resources(Config { pooling: false, ..config(Compiler::InProcess) }, resources).unwrap();
    let object = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a"}, "a": vec![json!({"": 0}); 2000]});
    let apply = "local.get $patches {object} i32.const 0 i32.const 0 i32.const 0 i32.const 0 call $apply";
    let component = wait(sandbox.load(Guest::run(apply).text("object", &object.to_string()).component())).unwrap();
    let run = |wall_ms| {
        let limits =
            GuestLimits { wall_ms, cpu_ms: 60_000, operation_bytes: 1 << 20, operations_bytes: 1 << 20, ..limits() };
        let prepared = in_namespace(&sandbox, &component, "hog", "web", &limits);
        wait(prepared.run_reserved(&Arc::new(input()), &barbless_sandbox::Recorded::default()))
    };
    let first = run(60_000);
    assert!(first.outcome.end.is_ok(), "{}", first.outcome.end);
    assert_eq!(run(100).outcome.end.reason(), "HookTimedOut", "twice 5 MiB do not fit into 8");
    drop(first);
    assert!(run(60_000).outcome.end.is_ok());
}

#[test]
fn waiting_runs_of_the_largest_kind_leave_instances_for_others() {
    struct Silent(AtomicUsize);
    impl barbless_sandbox::Responder for Silent {
        fn respond<'a>(
            &'a self,
            _: &'a barbless_package::run::external::Request,
        ) -> barbless_sandbox::PendingResponse<'a> {
            self.0.fetch_add(1, Ordering::Relaxed);
            Box::pin(std::future::pending())
        }
    }
    const WAITING: usize = 32;
    let sandbox = Sandbox::new(config(Compiler::InProcess)).unwrap();
    let mut wasm = Guest::run("i32.const 64 call $api_versions").component();
    // A nested component with 46 core instances, and one instance of that. The SDK's adapters have the other three.
    let nested =
        wat::parse_str(format!("(component (core module $m) {})", "(core instance (instantiate $m))".repeat(46)))
            .unwrap();
    let count = |payload| matches!(payload, Ok(wasmparser::Payload::ComponentSection { .. }));
    let index = wasmparser::Parser::new(0).parse_all(&wasm).map(count).filter(|it| *it).count();
    wasm.extend([4, 0x80 | (nested.len() % 128) as u8, (nested.len() / 128) as u8].into_iter().chain(nested));
    wasm.extend([5, 4, 1, 0, index as u8, 0]);
    let component = wait(sandbox.load(wasm)).unwrap();
    let grant = Grant { interfaces: barbless_package::grant::Interface::ALL.into(), ..Grant::with(Vec::new()) };
    let silent = Arc::new(Silent(AtomicUsize::new(0)));
    wait(async {
        let mut runs = tokio::task::JoinSet::new();
        for number in 0..=WAITING {
            let namespace = if number < WAITING { "hog" } else { "other" };
            let application = ApplicationId::new(namespace, &format!("a{number}")).unwrap();
            let prepared = sandbox.prepare(&component, &application, &grant).unwrap();
            let silent = Arc::clone(&silent);
            runs.spawn(async move { prepared.run_with(&Arc::new(input()), &*silent).await.0.end });
        }
        while silent.0.load(Ordering::Relaxed) < WAITING {
            assert_eq!(runs.try_join_next().map(Result::unwrap), None);
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    });
}
