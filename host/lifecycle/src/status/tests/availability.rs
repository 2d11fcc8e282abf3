//! Workloads that are Progressing.

use std::time::Duration;

use super::*;
use crate::health::ResourceHealth;
use crate::pipeline::Rollout;

const WEB: &str = "apps/Deployment:demo/web";

fn progressing(resource: &str, message: &str) -> Event {
    let status = "Progressing".to_owned();
    let one = ResourceHealth {
        resource: resource.into(),
        status: status.clone(),
        message: message.into(),
        check: "built-in".into(),
    };
    let message = format!("Caused by {resource}");
    Event::Health(Arc::new(ApplicationHealth { status, message, resources: vec![one], ..Default::default() }))
}

/// Lets time pass. It ticks only when the application asks for it.
fn after(mut scene: Scene, seconds: u64) -> Scene {
    let end = scene.now.after(Duration::from_secs(seconds));
    while scene.app.wake().is_some_and(|at| at <= end) {
        scene = scene.later().rest();
    }
    Scene { now: end, ..scene }
}

fn is_stalled(scene: &Scene) -> bool {
    let is_stalled = scene.shown.as_ref().unwrap().activity == Activity::Stalled("Degraded".into());
    assert_eq!(matches!(scene.app.rollout(), Rollout::Degraded(_)), is_stalled);
    is_stalled
}

#[test]
fn a_workload_that_loses_its_pods_stalls_after_a_minute() {
    for name in [WEB, "apps/StatefulSet:demo/db", "apps/DaemonSet:demo/agent"] {
        let scene = after(Scene::ready().then(progressing(name, "Waiting for rollout to finish")), 59);
        let why = format!("{name} has Pods that are not ready");
        assert_eq!(scene.status()[0], format!("Degraded | {why} | `barbless why` shows the cause"));
        assert_eq!(scene.app.rollout(), Rollout::Unavailable(why.clone()));
        assert!(!is_stalled(&scene));

        let scene = after(scene, 1);
        assert!(is_stalled(&scene));
        assert!(scene.status().contains(&format!("Ready=False Degraded | {why}, and makes no progress")));

        let scene = scene.then(health("Healthy", ""));
        assert_eq!((scene.app.status().activity, scene.app.rollout()), (Activity::Current, Rollout::Installed));
    }
}

#[test]
fn a_recovery_or_progress_restarts_the_deadline() {
    let lost = || after(Scene::ready().then(progressing(WEB, "0 of 2")), 50);
    for scene in
        [lost().then(health("Healthy", "")).then(progressing(WEB, "0 of 2")), lost().then(progressing(WEB, "1 of 2"))]
    {
        let scene = after(scene, 59);
        assert!(!is_stalled(&scene));
        assert!(is_stalled(&after(scene, 1)));
    }
}

#[test]
fn a_rollout_that_the_apply_did_not_wait_for_has_ten_minutes() {
    let scene = after(Scene::installing().rest().then(progressing(WEB, "0 of 2")), 599);
    assert_eq!(scene.status()[0], format!("Degraded | Caused by {WEB}: 0 of 2 | a rollout is in progress"));
    assert!(!is_stalled(&scene));
    assert!(is_stalled(&after(scene, 1)));
}

#[test]
fn a_new_process_finds_a_workload_that_is_unavailable() {
    let recorded = Recorded { generation: 1, version: Some("1.0.0".into()), installed: true, ..Recorded::default() };
    let scene = Scene { released: Some(released("d", false)), ..Scene::new() };
    let scene = scene.then(observed(input_of("1.0.0").with_recorded(recorded)));
    assert_eq!(scene.app.rollout(), Rollout::Unassessed);
    assert!(is_stalled(&after(scene.rest().then(progressing(WEB, "0 of 2")), 60)));
}

#[test]
fn other_kinds_may_be_progressing_for_any_time() {
    for name in ["batch/CronJob:demo/backup", "networking.k8s.io/Ingress:demo/web", "example.com/Deployment:demo/web"] {
        let scene = after(Scene::ready().then(progressing(name, "running")), 3600);
        assert!(!is_stalled(&scene));
        assert_eq!(scene.app.rollout(), Rollout::Installed);
    }
}

#[test]
fn the_health_of_an_earlier_revision_is_neither_success_nor_failure() {
    for earlier in ["Healthy", "Degraded"] {
        let scene = Scene::ready().then(health(earlier, "")).then(Event::HealthOutdated);
        assert_eq!(scene.app.status().activity, Activity::Reconciling("Reconciling".into()));
        assert_eq!(scene.app.rollout(), Rollout::Unassessed);
        assert_eq!(scene.then(health("Healthy", "")).app.status().activity, Activity::Current);
    }
}
