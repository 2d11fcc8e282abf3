//! Revisions, names, documents, fields, records.

use barbless_devcluster::{Fault, Scope};
use barbless_package::identity::ApplicationId;
use barbless_release::release::conflict;
use barbless_release::release::{UpgradeReason, upgrade_needed};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use crate::support::chart::{chart, config_map, config_map_with, deployment, job, object, service};
use crate::support::helm::recorded;
use crate::support::{TestRelease, seq, unpack};

fn two(value: &str) -> crate::support::chart::Chart {
    let data = json!({"k": value});
    chart().put("a.yaml", [config_map_with("x", data.clone()), config_map_with("y", data)])
}

/// Ours adds to it: a pending revision whose process is dead counts as failed by itself; see `recovery`.
#[tokio::test]
async fn a_pending_revision_refuses_upgrades_and_can_be_rolled_back() {
    let release = TestRelease::new().await;
    release.install(&two("1")).await.unwrap();
    assert_eq!(release.changes(), recorded("pending-upgrade last revision", "install"));
    // As Helm leaves it when it is killed: without an owner.
    release.leave_pending(1, "pending-upgrade").await;
    let refused = release.upgrade(&two("2")).await.unwrap_err();
    assert_eq!(refused.reason, "ReleaseInProgress");
    assert!(refused.hint.contains("roll back"), "{refused:?}");
    assert_eq!(release.recorder.writes(), 0);
    release.rollback(1).await.unwrap();
    assert_eq!(release.history().await, [(1, "failed"), (2, "deployed")]);
    release.upgrade(&two("3")).await.unwrap();
    assert_eq!(release.history().await, [(1, "failed"), (2, "superseded"), (3, "deployed")]);
}

#[tokio::test]
async fn a_removal_may_keep_the_history() {
    let release = TestRelease::new().await;
    release.install(&two("1")).await.unwrap();
    release.changes();
    release.with(|options| options.keep_history = true).uninstall().await.unwrap();
    assert_eq!(release.changes(), recorded("keep_history", "uninstall keep"));
    for refused in [release.install(&two("1")).await, release.upgrade(&two("1")).await] {
        assert_eq!(refused.unwrap_err().reason, "ReleaseUninstalled");
    }
    assert_eq!(release.recorder.writes(), 0);
    release.rollback(1).await.unwrap();
    assert_eq!(release.changes(), recorded("keep_history", "rollback 1"));
    assert_eq!(release.history().await, [(1, "uninstalled"), (2, "deployed")]);
}

/// Taking back an installation by itself is the policy of whoever asks.
#[tokio::test]
async fn a_failed_installation_can_be_taken_back() {
    let release = TestRelease::new().await;
    let hasty = release.hasty();
    let failed = hasty.install(&chart().put("d.yaml", [deployment("d").run("hang")])).await.unwrap_err();
    assert_eq!(failed.reason, "ApplyTimedOut");
    release.uninstall().await.unwrap();
    let expected = "R1 pending-install; A Deployment/d; R1 failed; R1 uninstalling; D Deployment/d; D R1";
    assert_eq!(release.log_without_repeats(), seq(expected));
    assert_eq!(release.history().await, []);
}

/// Ours: 24 characters, since objects of packages are called `d8a-<name>-…`.
#[test]
fn bad_names_are_refused_before_any_call() {
    for name in ["a".repeat(54).as_str(), "Abc", "", "a.b", "-a"] {
        ApplicationId::new("default", name).unwrap_err();
    }
    ApplicationId::new("default", &"a".repeat(24)).unwrap();
}

#[tokio::test]
async fn a_separator_needs_no_line_of_its_own() {
    let release = TestRelease::new().await;
    let text = "---\napiVersion: v1\nkind: ConfigMap\nmetadata: {name: b}\n---apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
    release.install(&chart().file("templates/a.yaml", text)).await.unwrap();
    assert_eq!(release.changes(), recorded("O21/O22", "install"));
}

#[tokio::test]
async fn partials_notes_and_empty_documents_are_no_objects() {
    let release = TestRelease::new().await;
    let chart = chart()
        .file("templates/a.yaml", "---\n# nothing\n---\n\n---\n{}\n")
        .file("templates/_helpers.yaml", &config_map("helper").0.to_string())
        .file("templates/NOTES.txt", "hi {{ .Release.Name }}")
        .file("charts/s/Chart.yaml", "apiVersion: v2\nname: s\nversion: 0.1.0\n")
        .file("charts/s/templates/NOTES.txt", "kind: ConfigMap");
    let chart = chart.put("b.yaml", [config_map("b"), config_map("a")]);
    let chart = chart.file("templates/a.yaml", "---\n# nothing\n---\n\n---\n");
    release.install(&chart).await.unwrap();
    assert_eq!(release.changes(), recorded("O21/O22", "install"));
    assert_eq!(release.last().await.notes, "hi r");
}

#[tokio::test]
async fn a_field_of_somebody_else_is_a_conflict_unless_it_is_taken() {
    let release = TestRelease::new().await;
    let chart = |replicas: u32| chart().put("a.yaml", [deployment("d").set("/spec/replicas", json!(replicas))]);
    release.install(&chart(1)).await.unwrap();
    release.scale(&deployment("d"), 3).await;
    release.changes();
    let failed = release.upgrade(&chart(2)).await.unwrap_err();
    assert_eq!(failed.reason, "FieldConflict");
    for part in [".spec.replicas", "kubectl", &format!("Deployment.apps {}/d", release.id.namespace())] {
        assert!(failed.message.contains(part), "{failed:?}");
    }
    assert_eq!(release.get(&deployment("d")).await.unwrap()["spec"]["replicas"], 3, "nothing is taken");
    let rule = json!([{"object": "Deployment/d", "field": ".spec.replicas", "do": "take"}]);
    let taking = release.with(|options| options.rules = conflict::rules(&rule).unwrap());
    taking.upgrade(&chart(2)).await.unwrap();
    assert_eq!(release.get(&deployment("d")).await.unwrap()["spec"]["replicas"], 2);
    release.scale(&deployment("d"), 3).await;
    let rule = json!([{"object": "Deployment/d", "field": ".spec.replicas", "do": "yield"}]);
    let yielding = release.with(|options| options.rules = conflict::rules(&rule).unwrap());
    yielding.upgrade(&chart(1)).await.unwrap();
    assert_eq!(release.get(&deployment("d")).await.unwrap()["spec"]["replicas"], 3, "it is left to whoever scaled");
}

/// A controller that writes the status of a Deployment makes a forced apply lose its precondition.
#[tokio::test]
async fn a_field_is_taken_although_several_races_are_lost() {
    let release = TestRelease::new().await;
    let chart = |word: &str| chart().put("a.yaml", [config_map_with("x", json!({"word": word}))]);
    release.install(&chart("1")).await.unwrap();
    release.apply_as(&config_map_with("x", json!({"word": "1"})), "somebody").await;
    let rule = json!([{"object": "ConfigMap/x", "field": ".data.word", "do": "take"}]);
    let taking = release.with(|options| options.rules = conflict::rules(&rule).unwrap());
    // After the new record, every third write is the forced apply.
    for race in 0..4 {
        release.api.inject(Fault { passed: 3 + 3 * race, ..Fault::refuse(Scope::Writes, 409, 1) });
    }
    taking.upgrade(&chart("2")).await.unwrap();
    assert_eq!(release.get(&config_map("x")).await.unwrap()["data"]["word"], "2");
}

/// An object that Helm wrote with client-side apply: its fields become ours, and one that the chart drops goes.
#[tokio::test]
async fn fields_of_client_side_apply_are_taken_over() {
    let release = TestRelease::new().await;
    let old = config_map_with("x", json!({"stays": "1", "goes": "1"}));
    let old = old.label("app.kubernetes.io/managed-by", "Helm").note("meta.helm.sh/release-name", "r");
    let old = old.note("meta.helm.sh/release-namespace", release.id.namespace());
    release.put_as(&old, "helm").await;
    release.helm_record(1, "deployed", &[&old]).await;
    let refused = release.upgrade(&two("2")).await.unwrap_err();
    assert_eq!(refused.reason, "ReleaseOfHelm", "{refused:?}");
    let taking = release.with(|options| options.take_over = true);
    taking.upgrade(&chart().put("a.yaml", [config_map_with("x", json!({"stays": "2"}))])).await.unwrap();
    let live = release.get(&config_map("x")).await.unwrap();
    assert_eq!(live["data"], json!({"stays": "2"}), "no conflict with ourselves, and what was dropped is gone");
    assert_eq!(release.history().await, [(1, "superseded"), (2, "deployed")]);
}

/// A take-over that fails after its record was begun leaves a failed revision, and none that is pending.
#[tokio::test]
async fn a_take_over_that_is_refused_half_way_is_a_failed_revision() {
    let release = TestRelease::new().await;
    let old = config_map("x").label("app.kubernetes.io/managed-by", "Helm").note("meta.helm.sh/release-name", "r");
    let old = old.note("meta.helm.sh/release-namespace", release.id.namespace());
    release.put_as(&old, "helm").await;
    release.helm_record(1, "deployed", &[&old]).await;
    let taking = release.with(|options| options.take_over = true);
    // The record of Helm becomes ours and a new one begins; the fields of the object are refused.
    release.api.inject(Fault { passed: 2, ..Fault::refuse(Scope::Writes, 403, 1) });
    let refused = taking.upgrade(&chart().put("a.yaml", [config_map("x")])).await.unwrap_err();
    assert_eq!(refused.reason, "Forbidden", "{refused:?}");
    assert_eq!(release.history().await, [(1, "deployed"), (2, "failed")]);
}

#[tokio::test]
async fn a_field_that_somebody_else_has_too_stays() {
    let release = TestRelease::new().await;
    let both = config_map_with("x", json!({"shared": "1", "ours": "1"}));
    release.install(&chart().put("a.yaml", [both])).await.unwrap();
    release.apply_as(&config_map_with("x", json!({"shared": "1"})), "somebody").await;
    release.upgrade(&chart().put("a.yaml", [config_map("x")])).await.unwrap();
    assert_eq!(release.get(&config_map("x")).await.unwrap()["data"], json!({"shared": "1"}));
}

/// As in Helm.
#[tokio::test]
async fn null_in_a_map_of_strings_is_empty() {
    let release = TestRelease::new().await;
    let chart = chart().put("a.yaml", [config_map_with("a", json!({"x": null, "y": "1"}))]);
    release.install(&chart).await.unwrap();
    let live = release.get(&config_map("a")).await.unwrap();
    assert_eq!(live["data"], json!({"x": "", "y": "1"}));
}

/// Ours (as nelm): a Job that cannot be changed is made anew; other objects say what cannot be changed.
#[tokio::test]
async fn a_job_that_cannot_be_changed_is_made_anew() {
    let release = TestRelease::new().await;
    let chart = |image: &str| {
        let containers = json!([{"name": "main", "image": image}]);
        chart().put("a.yaml", [job("j").set("/spec/template/spec/containers", containers)])
    };
    release.install(&chart("one")).await.unwrap();
    let before = release.get(&job("j")).await.unwrap();
    release.changes();
    release.upgrade(&chart("two")).await.unwrap();
    assert_eq!(release.changes(), seq("R2 pending-upgrade; D Job/j; A Job/j; R1 superseded; R2 deployed"));
    let after = release.get(&job("j")).await.unwrap();
    assert_ne!(before["metadata"]["uid"], after["metadata"]["uid"]);

    let select = |app: &str| {
        let labels = json!({"app": app});
        let changed = deployment("d").set("/spec/selector/matchLabels", labels.clone());
        crate::support::chart::chart().put("a.yaml", [changed.set("/spec/template/metadata/labels", labels)])
    };
    let release = TestRelease::new().await;
    release.install(&select("a")).await.unwrap();
    let uid = release.get(&deployment("d")).await.unwrap()["metadata"]["uid"].clone();
    let failed = release.upgrade(&select("b")).await.unwrap_err();
    assert!(failed.message.contains("spec.selector") && failed.message.contains("immutable"), "{failed:?}");
    assert_eq!(release.get(&deployment("d")).await.unwrap()["metadata"]["uid"], uid, "it is not deleted unasked");
}

/// Ours: objects are the same whatever version their manifest is written in, and a version that is gone is passed over.
#[tokio::test]
async fn a_version_that_is_gone_does_not_stop_an_upgrade() {
    let release = TestRelease::new().await;
    release.install(&chart().put("a.yaml", [deployment("d"), config_map("c")])).await.unwrap();
    let before = release.get(&deployment("d")).await.unwrap();
    release.rewrite_record(1, "apiVersion: apps/v1\n", "apiVersion: apps/v1beta1\n").await;
    let previous = release.last().await.inventory();
    assert!(previous.iter().any(|item| item.target.gvk.version == "v1beta1"), "{previous:?}");
    release.changes();
    release.upgrade(&chart().put("a.yaml", [deployment("d").set("/spec/replicas", json!(2))])).await.unwrap();
    let log = release.changes();
    assert_eq!(log, seq("R2 pending-upgrade; A Deployment/d; D ConfigMap/c; R1 superseded; R2 deployed"));
    let after = release.get(&deployment("d")).await.unwrap();
    assert_eq!(before["metadata"]["uid"], after["metadata"]["uid"]);
}

/// Ours (as nelm): there is nothing to upgrade, and if it is asked for all the same, nothing is written to the objects.
#[tokio::test]
async fn without_a_change_there_is_nothing_to_do() {
    let release = TestRelease::new().await;
    let chart = chart().put("a.yaml", [config_map("a"), service("s"), deployment("d")]);
    release.install(&chart).await.unwrap();
    release.changes();
    let (last, plan) = (release.last().await, release.plan(&chart).await.unwrap());
    assert_eq!(upgrade_needed(Some((last.status, &last.digest)), &plan.digest, &[]), None);
    let missing = release.missing().await;
    assert_eq!(missing, []);
    // Nobody asks for it then; who does gets a revision, and nothing else is written.
    let version = |object: Value| object["metadata"]["resourceVersion"].clone();
    let before = version(release.get(&config_map("a")).await.unwrap());
    release.upgrade(&chart).await.unwrap();
    assert_eq!(release.changes(), seq("R2 pending-upgrade; R1 superseded; R2 deployed"));
    assert_eq!(version(release.get(&config_map("a")).await.unwrap()), before);
    let gone = [plan.objects[0].target.clone()];
    let reason = upgrade_needed(Some((last.status, &last.digest)), &plan.digest, &gone);
    assert_eq!(reason, Some(UpgradeReason::ObjectsMissing(gone.to_vec())));
}

/// As with Helm the namespace exists and is not the release's; for an application it is not even its own to have.
#[tokio::test]
async fn the_namespace_of_the_release_is_not_part_of_it() {
    let release = TestRelease::new().await;
    let chart = chart().put("a.yaml", [object("v1", "Namespace", release.id.namespace()), config_map("c")]);
    assert_eq!(release.install(&chart).await.unwrap_err().reason, "ObjectNotOwned");
    let strict = release.with(|options| options.cluster_allowed = false);
    assert_eq!(strict.install(&chart).await.unwrap_err().reason, "ClusterScopeNotGranted");
    assert_eq!(release.recorder.writes(), 0);
}

#[tokio::test]
async fn webhooks_do_not_wait_for_workloads_and_go_first() {
    let release = TestRelease::new().await;
    release.api.alone().await;
    let webhook = object("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "w").set(
        "/webhooks",
        json!([{
            "name": "w.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"], "failurePolicy": "Fail",
            "clientConfig": {"service": {"name": "d", "namespace": "default"}},
            "rules": [{"apiGroups": ["none.example.com"], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["nothings"]}],
        }]),
    );
    let chart = chart().put("a.yaml", [webhook.clone(), deployment("d").run("hang"), service("d")]);
    let (result, ()) = tokio::join!(release.install(&chart), async {
        release.wait_for_object("the webhook is there", &webhook, |_| true).await;
        assert_eq!(release.history().await, [(1, "pending-install")]);
        release.scale(&deployment("d"), 0).await;
    });
    result.unwrap();
    assert_eq!(
        release.changes(),
        seq("R1 pending-install; A Service/d; A Deployment/d; A ValidatingWebhookConfiguration/w; R1 deployed")
    );
    release.uninstall().await.unwrap();
    assert_eq!(
        release.changes(),
        seq("R1 uninstalling; D ValidatingWebhookConfiguration/w; D Service/d; D Deployment/d; D R1")
    );
}

/// The three layers of Helm's record. That real Helm reads it is shown where records are written (`host/cluster`).
#[tokio::test]
async fn records_are_in_the_format_of_helm() {
    let release = TestRelease::new().await;
    let chart = two("1").put("h.yaml", [job("j").hook("pre-install").weight("3").policy("hook-succeeded")]);
    release.install(&chart.file("templates/NOTES.txt", "hi")).await.unwrap();
    let secret = release.get(&object("v1", "Secret", "sh.helm.release.v1.r.v1")).await.unwrap();
    assert_eq!(secret["type"], "helm.sh/release.v1");
    let labels = &secret["metadata"]["labels"];
    for (label, value) in [("name", "r"), ("owner", "helm"), ("status", "deployed"), ("version", "1")] {
        assert_eq!(labels[label], value);
    }
    let record = unpack(&secret);
    assert_eq!((&record["name"], &record["version"]), (&json!("r"), &json!(1)));
    assert_eq!((&record["info"]["status"], &record["info"]["notes"]), (&json!("deployed"), &json!("hi")));
    let manifest = record["manifest"].as_str().unwrap();
    assert!(manifest.starts_with("---\n# Source: t/templates/a.yaml\n"), "{manifest}");
    assert!(!manifest.contains("kind: Job"));
    let hook = &record["hooks"][0];
    assert_eq!((&hook["name"], &hook["kind"], &hook["weight"]), (&json!("j"), &json!("Job"), &json!(3)));
    assert_eq!((&hook["events"], &hook["delete_policies"]), (&json!(["pre-install"]), &json!(["hook-succeeded"])));
    assert_eq!(hook["last_run"]["phase"], "Succeeded");
    assert_eq!(record["chart"].get("templates").and_then(Value::as_array).map_or(0, Vec::len), 0, "no files");
}

#[tokio::test]
async fn a_record_that_is_too_large_stops_everything_beforehand() {
    let release = TestRelease::new().await;
    // Text that does not get smaller: a generator of numbers in base 64.
    let mut state = 1_u64;
    let mut noise = |bytes: usize| {
        let bytes: Vec<u8> = std::iter::repeat_with(|| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 56) as u8
        })
        .take(bytes)
        .collect();
        STANDARD.encode(bytes)
    };
    let large =
        [config_map_with("huge", json!({"k": noise(700_000)})), config_map_with("big", json!({"k": noise(500_000)}))];
    let failed = release.install(&chart().put("a.yaml", large).put("b.yaml", [config_map("small")])).await.unwrap_err();
    assert_eq!(failed.reason, "ReleaseTooLarge", "{failed:?}");
    let (huge, big) = (failed.message.find("huge").unwrap(), failed.message.find("big").unwrap());
    assert!(huge < big, "the largest are named: {failed:?}");
    assert_eq!(release.recorder.writes(), 0);
}
