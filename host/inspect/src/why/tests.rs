use barbless_engine::documents::convert;
use barbless_lifecycle::pipeline::NOT_SYNCHRONISED;
use serde_json::{Value, json};

use super::super::{status, tree};
use super::*;

fn application(state: &str, reason: &str, message: &str) -> Status {
    status::status(&json!({
        "metadata": {"namespace": "shop", "name": "web", "generation": 2},
        "status": {"observedGeneration": 2, "summary": {"state": state, "message": message},
                   "conditions": [{"type": "Installed", "status": "False", "reason": reason, "message": message}]},
    }))
}

fn object(api_version: &str, kind: &str, name: &str, owner: &str, status: &Value) -> Value {
    json!({"apiVersion": api_version, "kind": kind, "status": status, "spec": {"restartPolicy": "Always"},
           "metadata": {"namespace": "shop", "name": name, "uid": name, "ownerReferences": [{"uid": owner}]}})
}

fn pod(name: &str, container: &Value) -> Value {
    let fine = json!({"name": "sidecar", "ready": true, "state": {"running": {}}});
    object("v1", "Pod", name, "root", &json!({"phase": "Running", "containerStatuses": [fine, container]}))
}

fn crashing() -> Value {
    json!({"name": "app", "ready": false, "state": {"waiting": {"reason": "CrashLoopBackOff"}},
           "lastState": {"terminated": {"exitCode": 3}}})
}

/// The first object is the root.
fn of(status: &Status, objects: &[Value]) -> Diagnosis {
    let roots = tree::build(objects.get(..1).unwrap_or_default(), objects);
    diagnose(status, &Operator::Running("a is the leader".to_owned()), "system", &roots).0
}

#[test]
fn the_crashing_container_is_found_below_any_owner_even_in_a_cycle() {
    let root = object("example.com/v1", "Database", "root", "b", &json!({}));
    let starting = pod("a", &json!({"name": "app", "ready": false, "state": {"running": {}}}));
    let diagnosis = of(&application("Degraded", "Degraded", "\u{1b}[2J"), &[root, starting, pod("b", &crashing())]);
    let chain: Vec<_> =
        diagnosis.causes.iter().flatten().map(|it| (it.subject.as_str(), it.message.as_str())).collect();
    let container = ("container \"app\"", "is waiting: CrashLoopBackOff, last exit code 3");
    assert_eq!(chain, [("Database/root", ""), ("Pod/b", "Degraded"), container]);
    let commands: Vec<_> = diagnosis.next.iter().map(|it| it.command.as_str()).collect();
    assert_eq!(commands, ["kubectl logs b -n shop -c app --previous", "kubectl describe pod b -n shop"]);
}

#[test]
fn a_container_that_never_ran_has_no_log_and_a_finished_job_no_fault() {
    let unpulled = pod("a", &json!({"name": "app", "state": {"waiting": {"reason": "ImagePullBackOff"}}}));
    assert_eq!(
        of(&application("Pending", "Pending", ""), &[unpulled]).next[0].command,
        "kubectl describe pod a -n shop"
    );
    let job = object("batch/v1", "Job", "root", "", &json!({"conditions": [{"type": "Complete", "status": "True"}]}));
    let diagnosis = of(&application("Ready", "", ""), &[job, pod("a", &crashing())]);
    assert!(diagnosis.causes.is_empty() && diagnosis.next.is_empty(), "{diagnosis:?}");
}

#[test]
fn each_obstacle_has_its_next_command() {
    for (reason, message, command) in [
        ("RequirementsUnmet", "needs postgres", "barbless debug scheduler shop/web"),
        ("SettingsInvalid", "replicas", "kubectl edit bapp web -n shop"),
        ("ManifestsApplyFailed", "refused", "barbless render shop/web"),
        ("HookFailed", "hook 'a': a message names no hook", "barbless debug queue dump shop/web"),
        (NOT_SYNCHRONISED, "", "barbless debug snapshots shop/web"),
        ("LoadFromFilesystemFailed", "hook 'a', binding 'b': denied", "barbless debug queue dump shop/web -o yaml"),
        ("Pending", "fetching", "barbless debug queue dump shop/web"),
    ] {
        assert_eq!(of(&application("Failed", reason, message), &[]).next[0].command, command);
    }
}

#[test]
fn a_ready_status_is_doubted_when_nobody_keeps_it_up_to_date() {
    let mut status = application("Ready", "", "");
    let causes = |status: &Status, operator| diagnose(status, &operator, "system", &[]).0.causes.len();
    assert_eq!(causes(&status, Operator::Down(String::new())), 1);
    assert_eq!(causes(&status, Operator::Unknown(String::new())), 0);
    status.generation = 3;
    assert_eq!(causes(&status, Operator::Unknown(String::new())), 1);
    assert_eq!(causes(&status, Operator::Running(String::new())), 1);
}

#[test]
fn the_verdict_of_a_custom_check_is_followed() {
    let mut roots = tree::build(&[object("example.com/v1", "Database", "db", "", &json!({}))], &[]);
    for (check, length) in [("built-in", 0), ("example.com/Database", 1)] {
        let resource = json!({"resource": "example.com/Database:shop/db", "status": "Degraded", "check": check});
        tree::take_verdicts(&mut roots, &json!({"resources": [resource]}));
        assert_eq!(worst_path(&roots).len(), length);
    }
}

#[test]
fn the_blocker_is_taken_from_fields_whatever_the_message_says() {
    let next = |reason: &str, blocked_by: Value, runs: &[(&str, &str)]| {
        let runs = runs.iter().zip(1..).map(|((hook, result), id)| {
            json!({"id": id, "hook": hook, "binding": "beforeHelm", "result": result, "startTime": ""})
        });
        let status = Status {
            blocked_by: convert(&blocked_by),
            recent_runs: convert(&Vec::from_iter(runs)),
            ..application("Failed", reason, "hook 'x': binding 'y' is blocked by module/z")
        };
        of(&status, &[]).next.swap_remove(0).command
    };
    let runs = [("a", "HookError"), ("b", "HookError"), ("b", "Succeeded"), ("c", "HookCancelled")];
    assert_eq!(next("HookFailed", Value::Null, &runs), "barbless runs shop/web --run 1");
    assert_eq!(next("Pending", Value::Null, &runs), "barbless debug queue dump shop/web");
    assert_eq!(next("HookFailed", json!({"hook": "$(id)"}), &[]), "barbless logs shop/web --hook '$(id)'");
    assert_eq!(next("", json!({"hook": "a", "binding": "b"}), &[]), "barbless debug snapshots shop/web --hook a");
    assert_eq!(next("", json!({"module": "cni"}), &[]), "barbless why module/cni");
}

#[test]
fn a_pending_deletion_is_read_from_its_field() {
    let pending = json!({"id": "0a1b", "objects": ["PersistentVolumeClaim shop/data"]});
    let object = json!({"metadata": {"namespace": "shop", "name": "web"}, "status": {"observedGeneration": 0, "pendingDeletion": pending}});
    let diagnosis = of(&status::status(&object), &[]);
    assert_eq!(diagnosis.causes[0][0].message, "it would delete PersistentVolumeClaim shop/data");
    assert_eq!(diagnosis.next[0].command, "barbless approve shop/web --id 0a1b");
}

#[test]
fn a_pending_claim_is_a_cause_unless_the_operator_finds_it_healthy() {
    let claim = object("v1", "PersistentVolumeClaim", "data", "", &json!({"phase": "Pending"}));
    let listed = |name: &str, status: &str| json!({"status": "Degraded", "resources": [{"resource": name, "status": status, "check": "built-in"}]});
    for (reported, length) in [
        (Value::Null, 1),
        (json!({"status": "Healthy"}), 0),
        (listed("PersistentVolumeClaim:shop/data", "Healthy"), 0),
        (listed("PersistentVolumeClaim:shop/data", "Progressing"), 1),
        (listed("Pod:shop/a", "Healthy"), 0),
        (listed("Pod:shop/a", "Degraded"), 1),
    ] {
        let mut roots = tree::build(std::slice::from_ref(&claim), &[]);
        tree::take_verdicts(&mut roots, &reported);
        assert_eq!(worst_path(&roots).len(), length, "{reported}");
    }
}

#[test]
fn a_run_of_a_deleted_application_of_the_same_name_is_not_the_cause() {
    let next = |start: &str| {
        let run = json!({"id": 7, "hook": "a", "binding": "beforeHelm", "result": "HookError", "startTime": start});
        let mut status = application("Failed", "HookFailed", "");
        status.summary.created = "2026-01-01T10:00:00Z".to_owned();
        (status.blocked_by, status.recent_runs) = (convert(&json!({"hook": "a"})), convert(&json!([run])));
        of(&status, &[]).next.swap_remove(0).command
    };
    assert_eq!(next("2026-01-01T10:00:00.5Z"), "barbless runs shop/web --run 7");
    assert_eq!(next("2026-01-01T09:59:59Z"), "barbless logs shop/web --hook a");
}

#[test]
fn a_skipped_delete_hook_is_no_cause() {
    let run = json!({"id": 7, "hook": "a", "binding": "beforeDeleteHelm", "result": "HookError", "startTime": ""});
    let mut status = Status { recent_runs: convert(&json!([run])), ..application("Deleting", "Deleting", "") };
    status.summary.deleted = Some("2026-01-01T10:00:00Z".to_owned());
    let blames_hook = |status: &Status| of(status, &[]).causes.iter().flatten().any(|it| it.subject == "hook 'a'");
    assert!(blames_hook(&status));
    status.skip_delete_hooks = true;
    assert!(!blames_hook(&status));
}

#[test]
fn a_skip_is_shown_with_the_command_that_ends_it() {
    let skipped = json!([{"type": "HooksSkipped", "status": "True", "reason": "SkippedByOperator", "message": "a"}]);
    let status = Status { conditions: convert(&skipped), ..application("Ready", "", "") };
    assert_eq!(of(&status, &[]).notes, ["a; to run them again, use barbless skip shop/web --undo"]);
}
