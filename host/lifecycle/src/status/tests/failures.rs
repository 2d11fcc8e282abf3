//! Which failure the status shows, and for how long.

use super::*;

/// The state, the message and the activity.
fn shown(scene: &Scene) -> String {
    let status = scene.app.status();
    format!("{} | {} | {:?}", status.summary.state, status.summary.message, status.activity)
}

fn is_rollback(effect: &Work) -> bool {
    matches!(effect, Work::Rollback { .. })
}

fn tracking() -> Event {
    Event::Tracking(Tracking { completed: 1, remaining: 1, operations: vec![] })
}

/// Installed, and the next render differs from the release.
fn outdated() -> Scene {
    Scene { released: Some(released("old", false)), ..Scene::ready() }
}

#[test]
fn a_failure_stays_until_a_retry_succeeds() {
    let rollback = observed(input_of("1.0.0").with_rollback(1));
    let apply: fn(&Work) -> bool = is_apply;
    let hook: fn(&Work) -> bool = is_hook;
    for (scene, fails_at, retried_until, state, reason) in [
        (Scene::installing(), apply, apply, "Failed", "ManifestsApplyFailed"),
        (outdated().then(updated()), apply, apply, "Failed", "ManifestsApplyFailed"),
        (outdated().then(settings_changed()), apply, apply, "Degraded", "ManifestsApplyFailed"),
        (outdated().then(rollback), is_rollback, is_rollback, "Degraded", "ManifestsApplyFailed"),
        (Scene::installing(), hook, apply, "Failed", "HookFailed"),
        (outdated().then(updated()), hook, apply, "Failed", "HookFailed"),
    ] {
        let failed = scene.until(fails_at).fails("Broken");
        let is_requested = failed.app.input().is_some_and(|it| it.rollback_to().is_some());
        let what = if is_requested { "the rollback to revision 1 failed: " } else { "" };
        let expected = format!("{state} | Broken: {what}it broke | Stalled({reason:?})");
        assert_eq!(shown(&failed), expected);
        let conditions = failed.app.status().published_conditions();
        let retrying = failed.later().until(retried_until).then(tracking());
        assert_eq!(shown(&retrying), expected);
        assert_eq!(retrying.app.status().published_conditions(), conditions);
        assert_eq!(shown(&retrying.rest().then(health("Healthy", ""))), "Ready |  | Current");
    }
}

#[test]
fn a_failure_stays_when_the_platform_changes_before_the_next_attempt() {
    let failed = Scene::installing().until(is_apply).fails("Broken");
    let expected = shown(&failed);
    let restarted = failed.then(Event::PlatformChanged);
    assert_eq!(shown(&restarted), expected);
    assert_eq!(shown(&restarted.later().until(is_apply)), expected);
}

#[test]
fn the_newest_failure_replaces_an_older_one() {
    let scene = Scene::installing().until(is_hook).fails("First").later().until(is_apply).fails("Second");
    assert_eq!(shown(&scene), r#"Failed | Second: it broke | Stalled("ManifestsApplyFailed")"#);
    let scene = scene.later().until(is_hook).fails("Third");
    assert_eq!(shown(&scene), r#"Failed | Third: it broke | Stalled("HookFailed")"#);
}

#[test]
fn the_apply_of_another_spec_does_not_show_the_old_failure() {
    let from_source = observed(input_of("1.0.0").with_settings(json!({"a": 1})));
    for change in [settings_changed(), updated(), from_source] {
        for fails_at in [is_apply, is_hook] {
            let scene = Scene::installing().until(fails_at).fails("Broken").then(change.clone());
            assert!(matches!(scene.app.status().activity, Activity::Reconciling(_)));
            assert_eq!(shown(&scene.until(is_apply)), r#"Pending | applying the objects | Reconciling("Pending")"#);
        }
    }
}

#[test]
fn an_approved_apply_no_longer_waits_for_approval() {
    let waiting = outdated().then(updated()).until(is_apply).fails("ApprovalRequired");
    let approved = waiting.later().until(is_apply).then(tracking());
    assert_eq!(shown(&approved), r#"Updating | applying the objects | Reconciling("ApplyingManifests")"#);
}

#[test]
fn a_denied_package_has_the_reason_of_the_denial_and_the_installed_version_serves() {
    let fetch: fn(&Work) -> bool = |effect| matches!(effect, Work::Deploy { .. });
    for (fails_at, code, reason) in [
        (fetch, "SignatureMissing", "SignatureMissing"),
        (fetch, "SignatureInvalid", "SignatureInvalid"),
        (fetch, "BadVerification", "BadVerification"),
        (fetch, "RegistryUnavailable", "DownloadFailed"),
        (is_load, "PackageNotAllowed", "PackageNotAllowed"),
        (is_load, "NotGranted", "NotGranted"),
        (is_load, "InterfaceNotGranted", "InterfaceNotGranted"),
        (is_load, "RecordNotAuthentic", "RecordNotAuthentic"),
        (is_load, "Forbidden", "Forbidden"),
        (is_load, "BadManifest", "LoadFromFilesystemFailed"),
    ] {
        let install = Scene::installing().until(fails_at).fails(code);
        assert_eq!(shown(&install), format!("Failed | {code}: it broke | Stalled({reason:?})"));
        let update = Scene::ready().then(updated()).until(fails_at).fails(code);
        assert_eq!(shown(&update), format!("Updating | {code}: it broke | Stalled({reason:?})"));
        for line in [format!("UpdateInstalled=False {reason} | {code}: it broke"), "Ready=True Ready | ".to_owned()] {
            assert!(update.status().contains(&line), "{:?}", update.status());
        }
    }
}
