//! Helm hooks.

use serde_json::json;

use crate::support::chart::{
    Chart, account, chart, config_map, config_map_with, definition, deployment, job, object, pod,
};
use crate::support::helm::recorded;
use crate::support::{TestRelease, eventually, seq};

fn with_hooks(hooks: impl IntoIterator<Item = crate::support::chart::Object>) -> Chart {
    chart().put("h.yaml", hooks).put("cm.yaml", [config_map("cm")])
}

#[tokio::test]
async fn a_weight_that_is_no_number_counts_as_none() {
    let release = TestRelease::new().await;
    let hook = |name: &str| job(name).hook("pre-install");
    let chart = chart()
        .put("h.yaml", [hook("j5").weight("5"), hook("jbad").weight("abc"), hook("j0"), hook("jm5").weight("-5")]);
    release.install(&chart).await.unwrap();
    assert_eq!(
        release.log_without_repeats(),
        seq("R1 pending-install; A Job/jm5; A Job/j0; A Job/jbad; A Job/j5; R1 deployed")
    );
}

/// Ours (decision 5): weight, kind, name, as Helm documents; Helm's code has name before kind.
#[tokio::test]
async fn hooks_of_one_weight_go_by_kind() {
    let release = TestRelease::new().await;
    let chart = chart().put(
        "h.yaml",
        [job("a-job").hook("pre-install"), config_map("m-cm").hook("pre-install"), account("z-sa").hook("pre-install")],
    );
    release.install(&chart).await.unwrap();
    assert_eq!(
        release.changes(),
        seq("R1 pending-install; A ServiceAccount/z-sa; A ConfigMap/m-cm; A Job/a-job; R1 deployed")
    );
}

#[tokio::test]
async fn hooks_of_one_name_go_by_kind() {
    let release = TestRelease::new().await;
    let chart = chart().put("h.yaml", [job("x").hook("pre-install"), account("x").hook("pre-install")]);
    release.install(&chart).await.unwrap();
    assert_eq!(release.changes(), recorded("H3 equal name", "install"));
}

#[tokio::test]
async fn a_hook_of_two_events_runs_twice() {
    let release = TestRelease::new().await;
    release.install(&with_hooks([job("both").hook("pre-install,post-install")])).await.unwrap();
    assert_eq!(
        release.changes(),
        seq("R1 pending-install; A Job/both; A ConfigMap/cm; D Job/both; A Job/both; R1 deployed")
    );
}

#[tokio::test]
async fn events_are_trimmed_and_lower_cased() {
    let release = TestRelease::new().await;
    release.install(&with_hooks([config_map("h3").hook("Pre-Install , post-install")])).await.unwrap();
    let mut log = release.log();
    log.retain(|line| line != "R1 pending-install");
    assert_eq!(log, seq("A ConfigMap/h3; A ConfigMap/cm; D ConfigMap/h3; A ConfigMap/h3; R1 deployed"));
}

#[tokio::test]
async fn an_unknown_event_leaves_the_object_out() {
    let release = TestRelease::new().await;
    let chart = chart().put(
        "h.yaml",
        [config_map("a").hook("pre-instal"), config_map("b").hook("crd-install"), config_map("c").hook("")],
    );
    let told = chart.render("default", 1, &barbless_template::NoLookup).unwrap().warnings;
    assert!(told.iter().any(|line| line.contains("pre-instal")), "{told:?}");
    release.install(&chart).await.unwrap();
    assert_eq!(release.changes(), seq("R1 pending-install; R1 deployed"));
}

/// Ours: hooks carry our labels too, so that nothing of a package is without an owner; Helm marks none.
#[tokio::test]
async fn a_hook_is_no_part_of_the_release() {
    let release = TestRelease::new().await;
    release.install(&chart().put("a.yaml", [job("hk").hook("pre-install"), config_map("cm")])).await.unwrap();
    assert_eq!(release.changes(), recorded("H7 stamps", "install"));
    let record = release.last().await;
    let objects: Vec<&str> = record.objects.iter().map(|it| it.target.name.as_str()).collect();
    assert_eq!(objects, ["cm"]);
    assert_eq!(record.hooks.iter().map(|it| it.hook.target.name.as_str()).collect::<Vec<_>>(), ["hk"]);
    let hook = release.get(&job("hk")).await.unwrap();
    assert_eq!(hook["metadata"]["labels"].get("app.kubernetes.io/managed-by"), None);
    assert_eq!(hook["metadata"]["labels"]["packages.deckhouse.io/instance"], "r");
}

#[tokio::test]
async fn what_an_earlier_run_left_goes_first() {
    let release = TestRelease::new().await;
    let hook = job("j").hook("pre-install,pre-upgrade");
    release.install(&with_hooks([hook.clone()])).await.unwrap();
    let before = release.get(&job("j")).await.unwrap();
    release.changes();
    release
        .upgrade(&chart().put("h.yaml", [hook]).put("cm.yaml", [config_map_with("cm", json!({"k": "2"}))]))
        .await
        .unwrap();
    assert_eq!(
        release.changes(),
        seq("R2 pending-upgrade; D Job/j; A Job/j; A ConfigMap/cm; R1 superseded; R2 deployed")
    );
    let after = release.get(&job("j")).await.unwrap();
    assert_ne!(before["metadata"]["uid"], after["metadata"]["uid"]);
}

#[tokio::test]
async fn hooks_that_succeeded_go_after_the_event_last_first() {
    let release = TestRelease::new().await;
    release
        .install(&with_hooks([
            job("j1").hook("pre-install").weight("1").policy("hook-succeeded"),
            job("j2").hook("pre-install").weight("2").policy("hook-succeeded"),
            job("j3").hook("pre-install").weight("3").policy("before-hook-creation"),
        ]))
        .await
        .unwrap();
    assert_eq!(
        release.log_without_repeats(),
        seq("R1 pending-install; A Job/j1; A Job/j2; A Job/j3; D Job/j2; D Job/j1; A ConfigMap/cm; R1 deployed")
    );
    // The recorded order is the same.
    assert_eq!(recorded("hook-succeeded deletion", "install").len(), 8);
}

#[tokio::test]
async fn a_failed_hook_and_those_before_it_are_tidied_up() {
    let release = TestRelease::new().await;
    let failed = release
        .install(&with_hooks([
            job("j1").hook("pre-install").weight("1").policy("hook-succeeded"),
            job("j2").hook("pre-install").weight("2").policy("hook-failed").run("fail"),
            job("j3").hook("pre-install").weight("3"),
        ]))
        .await
        .unwrap_err();
    assert_eq!(failed.reason, "HelmHookFailed");
    assert!(failed.message.contains("j2") && failed.message.contains("pre-install"), "{failed:?}");
    assert_eq!(
        release.log_without_repeats(),
        seq("R1 pending-install; A Job/j1; A Job/j2; D Job/j2; D Job/j1; R1 failed")
    );
    assert!(!release.has(&job("j3")).await && !release.has(&config_map("cm")).await);
}

/// Ours: `before-hook-creation` is implied for Jobs and Pods, whose status is that of an earlier run.
#[tokio::test]
async fn a_job_that_is_only_deleted_on_success_does_not_stay_in_the_way() {
    let release = TestRelease::new().await;
    let chart = |run: &str| {
        with_hooks([
            job("j1").hook("pre-install").weight("1").policy("hook-succeeded"),
            job("j2").hook("pre-install").weight("2").policy("hook-succeeded").run(run),
        ])
    };
    release.install(&chart("fail")).await.unwrap_err();
    assert_eq!(release.changes(), recorded("H11", "install"), "the first attempt is as Helm's");
    release.install(&chart("succeed")).await.unwrap();
    assert_eq!(
        release.log_without_repeats(),
        seq("R2 pending-install; A Job/j1; D Job/j2; A Job/j2; D Job/j2; D Job/j1; A ConfigMap/cm; R2 deployed")
    );
}

/// Ours (pain 2): a failed first revision is a valid base, also for an installation.
#[tokio::test]
async fn a_failed_installation_can_be_repeated() {
    let release = TestRelease::new().await;
    let chart = |run: &str| with_hooks([job("j").hook("pre-install").run(run)]);
    release.install(&chart("fail")).await.unwrap_err();
    release.install(&chart("succeed")).await.unwrap();
    assert_eq!(release.history().await, [(1, "failed"), (2, "deployed")]);
    let refused = release.install(&chart("succeed")).await.unwrap_err();
    assert_eq!(refused.reason, "ReleaseExists", "what is deployed is not installed again");
}

#[tokio::test]
async fn a_hook_that_never_ends_fails_when_the_time_is_up() {
    let release = TestRelease::new().await;
    let hasty = release.hasty();
    let failed = hasty.install(&with_hooks([job("j1").hook("pre-install").run("hang")])).await.unwrap_err();
    assert!(failed.message.contains("j1"), "{failed:?}");
    assert_eq!(release.changes(), recorded("hook job hangs", "install"));
    assert!(release.has(&job("j1")).await, "it is left for people to look at");
}

#[tokio::test]
async fn a_hook_pod_is_waited_for() {
    let release = TestRelease::new().await;
    release.install(&with_hooks([pod("p").hook("pre-install")])).await.unwrap();
    assert_eq!(release.changes(), recorded("H14 hook Pod ok", "install"));

    let release = TestRelease::new().await;
    let failed = release.install(&with_hooks([pod("p").hook("pre-install").run("fail")])).await.unwrap_err();
    assert_eq!(failed.reason, "HelmHookFailed");
    assert_eq!(release.changes(), recorded("H14 hook Pod fail", "install"));

    let release = TestRelease::new().await;
    let hasty = release.hasty();
    hasty.install(&with_hooks([pod("p").hook("pre-install").run("hang")])).await.unwrap_err();
    assert_eq!(release.changes(), seq("R1 pending-install; A Pod/p; R1 failed"));
}

#[tokio::test]
async fn other_kinds_of_hooks_are_ready_at_once() {
    let release = TestRelease::new().await;
    release.install(&with_hooks([deployment("d").hook("pre-install").run("hang")])).await.unwrap();
    assert_eq!(release.changes(), recorded("H15", "install"));
}

#[tokio::test]
async fn a_definition_is_never_deleted_by_a_policy() {
    let release = TestRelease::new().await;
    release.api.alone().await;
    let hook = definition("Widget", "Namespaced")
        .hook("pre-install,pre-upgrade")
        .policy("hook-succeeded,before-hook-creation");
    let chart = |value: &str| chart().put("h.yaml", [hook.clone(), config_map_with("cm", json!({"k": value}))]);
    release.install(&chart("1")).await.unwrap();
    let name = "CustomResourceDefinition/widgets.example.com";
    assert_eq!(release.changes(), seq(&format!("R1 pending-install; A {name}; A ConfigMap/cm; R1 deployed")));
    release.upgrade(&chart("2")).await.unwrap();
    let expected = format!("R2 pending-upgrade; A {name}; A ConfigMap/cm; R1 superseded; R2 deployed");
    assert_eq!(release.changes(), seq(&expected));
    assert!(release.has(&hook).await);
}

/// Ours: what ended well and then vanished did end well. Helm 4 waits until its time is up.
#[tokio::test]
async fn a_job_that_expires_after_it_succeeded_has_succeeded() {
    let release = TestRelease::fast().await;
    let expires = job("j").hook("pre-install").set("/spec/ttlSecondsAfterFinished", json!(0));
    release.install(&with_hooks([expires])).await.unwrap();
    assert_eq!(release.history().await, [(1, "deployed")]);
}

/// Ours: what is deleted while it runs has failed, and the error says why.
#[tokio::test]
async fn a_job_that_is_deleted_while_it_runs_has_failed() {
    let release = TestRelease::new().await;
    let chart = with_hooks([job("j").hook("pre-install").run("hang")]);
    let (result, ()) = tokio::join!(release.install(&chart), async {
        release.wait_for_object("the hook runs", &job("j"), |job| job["status"]["active"] == 1).await;
        // Until a create request is answered, a Job that is gone looks like one that was never created.
        eventually("the release to wait for the Job", async || {
            let requests = release.recorder.requests();
            if requests.contains_key("watch jobs") { Ok(()) } else { Err(format!("{requests:?}")) }
        })
        .await;
        release.remove(&job("j")).await;
    });
    let failed = result.unwrap_err();
    assert_eq!(failed.reason, "HelmHookFailed");
    assert!(failed.message.contains("deleted while running"), "{failed:?}");
    assert_eq!(release.history().await, [(1, "failed")]);
}

#[tokio::test]
async fn a_failed_hook_before_an_upgrade_leaves_everything_as_it_was() {
    let release = TestRelease::new().await;
    release.install(&chart().put("a.yaml", [config_map("x"), config_map("y")])).await.unwrap();
    assert_eq!(release.changes(), recorded("pre-upgrade hook fails", "install"));
    let change = |value: &str| config_map_with("x", json!({"k": value}));
    let bad = chart().put("a.yaml", [change("1"), job("mig").hook("pre-upgrade").run("fail")]);
    release.upgrade(&bad).await.unwrap_err();
    assert_eq!(release.changes(), recorded("pre-upgrade hook fails", "upgrade bad"));
    assert_eq!(release.history().await, [(1, "deployed"), (2, "failed")]);
    let good = chart().put("a.yaml", [change("2"), config_map_with("y", json!({"k": "2"}))]);
    release.upgrade(&good).await.unwrap();
    assert_eq!(release.changes(), recorded("pre-upgrade hook fails", "upgrade ok"));
    assert_eq!(release.history().await, [(1, "superseded"), (2, "failed"), (3, "deployed")]);
}

/// Revision 1 has x and y, the next x and z and a hook that fails.
fn with_failing_end() -> (Chart, Chart) {
    let first = chart().put("a.yaml", [config_map("x"), config_map("y")]);
    let changed = config_map_with("x", json!({"k": "2"}));
    let second = chart().put("a.yaml", [changed, config_map("z"), job("mig").hook("post-upgrade").run("fail")]);
    (first, second)
}

#[tokio::test]
async fn a_failed_hook_after_an_upgrade_leaves_the_new_objects() {
    let release = TestRelease::new().await;
    let (first, second) = with_failing_end();
    release.install(&first).await.unwrap();
    release.changes();
    release.upgrade(&second).await.unwrap_err();
    assert_eq!(release.changes(), recorded("post-upgrade hook fails", "upgrade bad"));
    assert_eq!(release.history().await, [(1, "deployed"), (2, "failed")]);
    assert!(release.has(&config_map("z")).await && !release.has(&config_map("y")).await);
}

/// Going back by itself is the policy of whoever asks; `history::last_good` says where to.
#[tokio::test]
async fn a_failed_upgrade_goes_back_to_the_last_good_revision() {
    let release = TestRelease::new().await;
    let (first, second) = with_failing_end();
    release.install(&first).await.unwrap();
    release.upgrade(&second).await.unwrap_err();
    release.changes();
    let failed = release.upgrade_or_go_back(&second).await.unwrap_err();
    assert_eq!(failed.reason, "HelmHookFailed", "the error is that of the upgrade");
    assert_eq!(
        release.history().await,
        [(1, "superseded"), (2, "failed"), (3, "failed"), (4, "deployed")],
        "as recorded of Helm"
    );
    assert!(release.has(&config_map("y")).await && !release.has(&config_map("z")).await);
    assert_eq!(release.get(&config_map("x")).await.unwrap().get("data"), None, "the change of x is taken back");
    let going_back = release.changes().into_iter().skip_while(|line| line != "R4 pending-rollback").collect::<Vec<_>>();
    assert_eq!(
        going_back,
        seq("R4 pending-rollback; A ConfigMap/x; A ConfigMap/y; D ConfigMap/z; R1 superseded; R4 deployed")
    );
}

#[tokio::test]
async fn a_rollback_runs_the_hooks_of_its_target() {
    let release = TestRelease::new().await;
    let hooks =
        |of: &str| [job(&format!("pre-{of}")).hook("pre-rollback"), job(&format!("post-{of}")).hook("post-rollback")];
    let first = chart()
        .put("a.yaml", [config_map_with("same", json!({"v": "1"})), config_map("gone")])
        .put("h.yaml", hooks("one"));
    let second =
        chart().put("a.yaml", [config_map_with("same", json!({"v": "2"})), account("new")]).put("h.yaml", hooks("two"));
    release.install(&first).await.unwrap();
    release.upgrade(&second).await.unwrap();
    release.changes();
    release.rollback(1).await.unwrap();
    assert_eq!(
        release.changes(),
        seq("R3 pending-rollback; A Job/pre-one; A ConfigMap/gone; A ConfigMap/same; D ServiceAccount/new; \
             A Job/post-one; R2 superseded; R3 deployed")
    );
}

/// Ours (pain 3): the status changes only after the hooks before have allowed it; Helm writes it first.
#[tokio::test]
async fn hooks_around_a_removal_stay_behind() {
    let release = TestRelease::new().await;
    let chart = chart().put(
        "a.yaml",
        [config_map("x"), deployment("d"), job("pre-del").hook("pre-delete"), job("post-del").hook("post-delete")],
    );
    release.install(&chart).await.unwrap();
    release.changes();
    release.uninstall().await.unwrap();
    assert_eq!(
        release.changes(),
        // The run of the hook is written into the record before it begins.
        seq("R1 deployed; A Job/pre-del; R1 uninstalling; D Deployment/d; D ConfigMap/x; A Job/post-del; D R1")
    );
    assert!(release.has(&job("pre-del")).await && release.has(&job("post-del")).await);
}

/// Ours (pain 3): a removal that is refused leaves the release deployed; it can be repeated and upgraded.
#[tokio::test]
async fn a_failed_hook_before_a_removal_keeps_the_release() {
    let release = TestRelease::new().await;
    let chart = |run: &str, value: &str| {
        let hook = job("pre-del").hook("pre-delete").run(run);
        chart().put("a.yaml", [config_map_with("x", json!({"k": value})), hook])
    };
    release.install(&chart("fail", "1")).await.unwrap();
    assert_eq!(release.uninstall().await.unwrap_err().reason, "HelmHookFailed");
    assert!(release.has(&config_map("x")).await);
    assert_eq!(release.history().await, [(1, "deployed")]);
    assert_eq!(release.uninstall().await.unwrap_err().reason, "HelmHookFailed", "it can be tried again");
    release.upgrade(&chart("succeed", "2")).await.unwrap();
    release.uninstall().await.unwrap();
    assert_eq!(release.history().await, []);
    assert!(!release.has(&config_map("x")).await);
}

/// Ours: the record stays, so that the removal can be repeated; with Helm it is gone and the hook can never run again.
#[tokio::test]
async fn a_failed_hook_after_a_removal_is_an_error() {
    let release = TestRelease::new().await;
    let hook = job("post-del").hook("post-delete").run("fail");
    release.install(&chart().put("a.yaml", [config_map("x"), hook])).await.unwrap();
    assert_eq!(release.uninstall().await.unwrap_err().reason, "HelmHookFailed");
    assert!(!release.has(&config_map("x")).await);
    assert_eq!(release.history().await, [(1, "uninstalling")]);
    release.annotate(&job("post-del"), "devcluster.barbless.dev/run", "succeed").await;
    let without = release.with(|options| options.hooks = false);
    without.uninstall().await.unwrap();
    assert_eq!(release.history().await, []);
}

#[tokio::test]
async fn an_installation_runs_no_test() {
    let release = TestRelease::new().await;
    release.install(&with_hooks([pod("tst").hook("test")])).await.unwrap();
    assert_eq!(release.changes(), seq("R1 pending-install; A ConfigMap/cm; R1 deployed"));
}

#[tokio::test]
async fn hooks_of_subcharts_are_in_the_same_list() {
    let release = TestRelease::new().await;
    let chart = chart()
        .put("p.yaml", [job("p").hook("pre-install").weight("1")])
        .file("charts/s/Chart.yaml", "apiVersion: v2\nname: s\nversion: 0.1.0\n")
        .file("charts/s/templates/s.yaml", &job("s0").hook("pre-install").weight("0").0.to_string());
    release.install(&chart).await.unwrap();
    let expected = recorded("subchart hooks", "install");
    // The recorded chart also had a definition in crds/, which `order` tests.
    assert_eq!(release.changes(), expected[1..]);
}

#[tokio::test]
async fn without_hooks_none_runs_and_none_goes() {
    let release = TestRelease::new().await;
    let chart = |value: &str| {
        let hook = job("j").hook("pre-install,pre-upgrade,pre-delete,post-delete").policy("hook-succeeded");
        chart().put("a.yaml", [config_map_with("cm", json!({"k": value})), hook])
    };
    let without = release.with(|options| options.hooks = false);
    without.install(&chart("1")).await.unwrap();
    assert_eq!(release.changes(), seq("R1 pending-install; A ConfigMap/cm; R1 deployed"));
    without.upgrade(&chart("2")).await.unwrap();
    without.uninstall().await.unwrap();
    assert!(release.log().iter().all(|line| !line.contains("Job")));
}

#[tokio::test]
async fn hooks_after_wait_for_what_comes_before() {
    let release = TestRelease::new().await;
    let hasty = release.hasty();
    let chart = chart().put("a.yaml", [deployment("d").run("hang"), job("post").hook("post-install")]);
    let failed = hasty.install(&chart).await.unwrap_err();
    assert_eq!(failed.reason, "ApplyTimedOut");
    assert_eq!(release.changes(), recorded("wait=watcher", "install"));
}

/// Ours: there is no mode without waiting, but an author may say of an object that nothing waits for it.
#[tokio::test]
async fn what_nobody_waits_for_does_not_hold_back_hooks() {
    let release = TestRelease::new().await;
    let free = deployment("d").run("hang").note("werf.io/track-termination-mode", "NonBlocking");
    release.install(&chart().put("a.yaml", [free, job("post").hook("post-install")])).await.unwrap();
    assert_eq!(release.changes(), recorded("no wait (hookOnly)", "install"));
}

#[tokio::test]
async fn the_record_is_written_before_each_hook() {
    let release = TestRelease::new().await;
    let hook = |name: &str, event: &str| job(name).hook(event);
    release
        .install(&with_hooks([hook("a", "pre-install"), hook("b", "pre-install"), hook("c", "post-install")]))
        .await
        .unwrap();
    let log = release.log();
    assert_eq!(log.iter().filter(|line| line.starts_with("R1 ")).count(), 2 + 3, "{log:?}");
    let place = |line: &str| log.iter().position(|it| it == line).unwrap();
    for hook in ["A Job/a", "A Job/b", "A Job/c"] {
        assert_eq!(log[place(hook) - 1], "R1 pending-install", "{log:?}");
    }
    let record = release.last().await;
    let phases: Vec<String> = record.hooks.iter().map(|it| format!("{:?}", it.last_run.unwrap().phase)).collect();
    assert_eq!(phases, ["Succeeded", "Succeeded", "Succeeded"]);
}

/// Ours: the failure names the Pod's container, reason and exit code.
#[tokio::test]
async fn a_failed_hook_says_how_its_pod_ended_but_not_what_it_said() {
    let release = TestRelease::new().await;
    let hook = job("mig").hook("pre-install").policy("hook-failed").run("fail");
    let hook =
        hook.note("devcluster.barbless.dev/exit-code", "42").note("helm.sh/hook-output-log-policy", "hook-failed");
    let said = json!({"devcluster.barbless.dev/log": "one\ntwo\n"});
    let hook = hook.set("/spec/template/metadata/annotations", said);
    let failed = release.install(&with_hooks([hook.clone()])).await.unwrap_err();
    assert!(failed.message.contains("42") && !failed.message.contains("two"), "{failed:?}");
    assert!(!release.has(&hook).await, "it was asked before it was deleted");
}

/// Ours: a Job is made anew, so that its changed template is no error.
#[tokio::test]
async fn a_changed_hook_is_made_anew() {
    let release = TestRelease::new().await;
    let chart = |image: &str| {
        let hook = job("mig").hook("pre-install,pre-upgrade").policy("hook-failed");
        let hook = hook.set("/spec/template/spec/containers", json!([{"name": "main", "image": image}]));
        chart().put("a.yaml", [hook, config_map_with("cm", json!({"image": image}))])
    };
    release.install(&chart("one")).await.unwrap();
    release.changes();
    release.upgrade(&chart("two")).await.unwrap();
    assert_eq!(
        release.changes(),
        seq("R2 pending-upgrade; D Job/mig; A Job/mig; A ConfigMap/cm; R1 superseded; R2 deployed")
    );
}

/// Ours: the release fails, nobody holds it, and the hook before is tidied up.
#[tokio::test]
async fn a_cancelled_hook_leaves_an_orderly_release() {
    let release = TestRelease::new().await;
    let chart = with_hooks([
        job("j1").hook("pre-install").weight("1").policy("hook-succeeded"),
        job("j2").hook("pre-install").weight("2").run("hang"),
        job("j3").hook("pre-install").weight("3"),
    ]);
    let cancel = release.options.cancel.clone();
    let (result, ()) = tokio::join!(release.install(&chart), async {
        release.wait_for_object("the second hook runs", &job("j2"), |job| job["status"]["active"] == 1).await;
        cancel.cancel();
    });
    assert_eq!(result.unwrap_err().reason, "Cancelled");
    assert_eq!(release.log_without_repeats(), seq("R1 pending-install; A Job/j1; A Job/j2; D Job/j1; R1 failed"));
    let record = release.last().await;
    assert_eq!(record.owner, None);
    release.again().install(&with_hooks([])).await.unwrap();
    assert_eq!(release.history().await, [(1, "failed"), (2, "deployed")]);
}

/// `werf.io/deploy-on` works as in nelm, but the order and deletion of hooks follow Helm (decision 5).
#[tokio::test]
async fn an_object_of_nobody_is_deployed_at_its_moments_and_never_deleted() {
    let release = TestRelease::new().await;
    let chart = |value: &str| {
        let free = config_map_with("free", json!({"k": value}));
        let free = free.note("werf.io/deploy-on", "pre-install,upgrade").note("werf.io/ownership", "anyone");
        chart().put("a.yaml", [free, config_map_with("cm", json!({"k": value}))])
    };
    release.install(&chart("1")).await.unwrap();
    release.uninstall().await.unwrap();
    assert!(release.has(&object("v1", "ConfigMap", "free")).await);
}

#[tokio::test]
async fn a_hook_can_be_of_a_kind_that_an_earlier_hook_installs() {
    let release = TestRelease::new().await;
    release.api.alone().await;
    let installer = job("crds").hook("pre-install");
    let widget = object("example.com/v1", "Widget", "w").hook("post-install");
    // The Job stands for one that applies the CRD, so the kind is unknown while the release is planned.
    let chart = chart().put("a.yaml", [installer, config_map("c"), widget.clone()]);
    let (result, ()) = tokio::join!(release.install(&chart), async {
        release.wait_for_object("the objects are applied", &config_map("c"), |_| true).await;
        release.define("Widget").await;
    });
    result.unwrap();
    release.wait_for_object("the hook is applied", &widget, |_| true).await;
}
