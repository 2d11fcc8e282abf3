use serde_json::{Value, json};

use super::*;
use barbless_release::application::ApplicationInput;
use barbless_release::release::ReleaseStatus::{Deployed, Failed, Superseded};

fn offer(version: &str, mut status: Value) -> Offer {
    status["packageMetadata"]["stage"] = json!("Preview");
    status["packageMetadata"]["description"] = json!({"en": "A test."});
    let verified = status["verified"].as_str().unwrap_or("True").to_owned();
    status["conditions"] =
        json!([{"type": "MetadataLoaded", "status": "True"}, {"type": "Verified", "status": verified}]);
    let spec = json!({"packageRepositoryName": "r", "packageName": "p", "packageVersion": version});
    Offer::of(&json!({"spec": spec, "status": status})).unwrap()
}

fn rules(version: &str, rules: &Value) -> Offer {
    offer(version, json!({"packageMetadata": {"versionCompatibilityRules": rules}}))
}

struct Case {
    spec: Value,
    generation: i64,
    status: UpdateStatus,
    installed: String,
    offers: Offers,
    now: Timestamp,
    change: Option<ChangeProgress>,
}

/// Reads some fields of the spec of an Application.
fn update_spec(fields: &Value) -> UpdateSpec {
    let mut spec = json!({"packageName": "", "packageVersion": ""});
    json_patch::merge(&mut spec, fields);
    UpdateSpec::from(&serde_json::from_value::<barbless_api::crd::ApplicationSpec>(spec).unwrap())
}

impl Case {
    /// Version 1.0.0 is installed, on a Monday at noon.
    fn new(mut spec: Value, versions: &[&str]) -> Self {
        spec["packageVersion"] = json!("v1.0.0");
        let versions = versions.iter().chain(&["1.0.0"]).map(|it| offer(it, json!({}))).collect();
        let offers = Offers { versions, channels: [("early-access".to_owned(), Version::new(1, 3, 0))].into() };
        let now = "2026-01-05T12:00:00Z".parse().unwrap();
        Self {
            spec,
            generation: 1,
            status: UpdateStatus::default(),
            installed: "1.0.0".into(),
            offers,
            now,
            change: None,
        }
    }

    fn input(&self) -> ApplicationInput {
        let spec = update_spec(&self.spec);
        let mut input = ApplicationInput::of_version(spec.version(), json!({}));
        input.observed.generation = self.generation;
        self.status.select(&spec, &mut input);
        input
    }

    /// Returns the version to run. The status goes through JSON, as after a restart.
    fn step(&mut self, rollout: &Rollout) -> String {
        let situation = Situation {
            spec: &update_spec(&self.spec),
            generation: self.generation,
            installed: Some(&self.installed),
            rollout,
            offers: Some(&self.offers),
            platform: &Platform::default(),
            now: self.now,
        };
        self.status =
            serde_json::from_value(json!(decide_for_change(&self.status, &situation, self.change.as_ref()).status))
                .unwrap();
        self.input().version().to_owned()
    }

    /// Installs whatever is selected, and returns the versions.
    fn path(&mut self) -> Vec<String> {
        let mut path = Vec::new();
        while self.step(&Rollout::Installed) != self.installed {
            self.installed = self.step(&Rollout::Progressing);
            path.push(self.installed.clone());
        }
        path
    }

    fn wait(&mut self, seconds: u64) {
        self.now += Duration::from_secs(seconds);
    }
}

const VERSIONS: &[&str] = &["0.9.0", "1.0.1", "1.0.2", "1.2.0", "1.3.0", "1.4.0-rc.1", "2.0.0"];

#[test]
fn the_newest_version_that_the_policy_allows_is_chosen() {
    for (update, path, reason) in [
        (json!({"mode": "Auto"}), &[][..], ""),
        (json!({"mode": "Auto", "versions": "^1"}), &["1.3.0"], "UpToDate"),
        (json!({"mode": "Auto", "versions": "<1"}), &[], "UpToDate"),
        (json!({"mode": "Auto", "versions": "^5"}), &[], "UpdateBlocked"),
        (json!({"mode": "Auto", "versions": "~1.4.0-0"}), &["1.4.0-rc.1"], "UpToDate"),
        (json!({"versions": "*"}), &["1.0.2"], "UpdateBlocked"),
        (json!({"mode": "Manual", "versions": "*"}), &[], "UpdateBlocked"),
        (json!({"mode": "Auto", "channel": "EarlyAccess"}), &["1.3.0"], "UpToDate"),
        (json!({"channel": "early-access"}), &[], "UpdateBlocked"),
        (json!({"mode": "Auto", "channel": "early-access", "versions": "<1.3"}), &[], "UpToDate"),
        (json!({"mode": "Auto", "channel": "stabel"}), &[], "UpdateBlocked"),
        (json!({"mode": "Auto", "versions": "newest"}), &[], "BadUpdatePolicy"),
        (json!({"versions": "*", "blockOnAlerts": {"enabled": true}}), &[], "BadUpdatePolicy"),
    ] {
        let mut case = Case::new(json!({"update": update}), VERSIONS);
        assert_eq!(case.path(), path, "{update}");
        assert_eq!(case.status.reason, reason, "{update}");
    }
}

#[test]
fn rules_signatures_and_requirements_are_honored() {
    let needs = json!({"packageMetadata": {"requirements": {"modules": {"mandatory": [{"name": "db"}]}}}});
    for (head, path) in [
        (rules("1.3.0", &json!({"upgrade": {"from": "1.2"}})), &["1.2.0", "1.3.0"][..]),
        (rules("1.3.0", &json!({"upgrade": {"allowSkipMinor": 1}})), &["1.2.0", "1.3.0"]),
        (rules("1.3.0", &json!({"upgrade": {"allowSkipMinor": 2, "from": ">= 0.9", "to": "1.0"}})), &["1.3.0"]),
        (rules("1.3.0", &json!({"upgrade": {"from": "soon"}})), &["1.2.0"]),
        (offer("1.3.0", json!({"verified": "False"})), &[]),
        (offer("1.3.0", needs), &[]),
    ] {
        let mut case = Case::new(json!({"update": {"mode": "Auto", "channel": "early-access"}}), &["1.2.0"]);
        case.offers.versions.push(head.clone());
        assert_eq!(case.path(), path, "{head:?}");
    }
}

#[test]
fn an_update_waits_for_a_window() {
    for (window, opens) in [
        (json!({"from": "11:00", "to": "12:01"}), None),
        (json!({"from": "11:00", "to": "12:00"}), Some("2026-01-06T11:00:00Z")),
        (json!({"from": "22:00", "to": "13:00", "days": ["Sun"]}), None),
        (json!({"from": "22:00", "to": "13:00", "days": ["Mon"]}), Some("2026-01-05T22:00:00Z")),
        (json!({"from": "1:30", "to": "2:00", "days": ["Sat", "Thu"]}), Some("2026-01-08T01:30:00Z")),
    ] {
        let mut case = Case::new(json!({"update": {"versions": "*", "windows": [window]}}), &["1.0.1"]);
        if let Some(opens) = opens {
            assert!(case.path().is_empty() && case.status.message.ends_with(opens), "{:?}", case.status);
            case.now = opens.parse().unwrap();
        }
        assert_eq!(case.path(), ["1.0.1"], "{window}");
    }
}

#[test]
fn only_another_package_version_outside_the_policy_downgrades() {
    for (version, update, expected) in [
        ("v1.0.0", json!(null), "1.3.0"),
        ("v1.0.0", json!({"versions": "~1.0"}), "1.3.0"),
        ("v1.2.0", json!({"versions": "^1"}), "1.3.0"),
        ("v1.2.0", json!({"versions": "typo"}), "1.3.0"),
        ("v1.2.0", json!({"versions": "~1.2"}), "1.2.0"),
        ("v1.2.0", json!(null), "1.2.0"),
        ("v2.0.0", json!({"versions": "^1"}), "2.0.0"),
    ] {
        let mut case = Case::new(json!({"update": {"mode": "Auto", "versions": "^1"}}), VERSIONS);
        case.path();
        case.spec = json!({"packageVersion": version, "update": update});
        assert_eq!(case.step(&Rollout::Installed), expected, "{}", case.spec);
    }
    let mut restored = Case::new(json!({"update": {"versions": "^1"}}), &[]);
    restored.status = restored.status.resumed(&update_spec(&restored.spec), "1.3.0");
    assert_eq!(restored.input().version(), "1.3.0");
}

#[test]
fn a_blocked_update_gives_way_to_a_newer_version_or_a_narrower_range() {
    let mut case = Case::new(json!({"update": {"versions": "*"}}), &["1.0.1"]);
    assert_eq!([case.step(&Rollout::Installed), case.step(&Rollout::Blocked)], ["1.0.1", "1.0.1"]);
    case.offers.versions.push(offer("1.0.2", json!({})));
    assert_eq!([case.step(&Rollout::Progressing), case.step(&Rollout::Blocked)], ["1.0.1", "1.0.2"]);
    case.spec["update"]["versions"] = json!("1.0.0");
    assert_eq!(case.step(&Rollout::Blocked), "1.0.0");
}

#[test]
fn a_failed_update_is_rolled_back_and_skipped() {
    let mut case = Case::new(json!({"update": {"versions": "*"}, "autoRollback": {"enabled": true}}), &["1.0.1"]);
    case.step(&Rollout::Installed);
    assert_eq!(case.step(&Rollout::Failed("broken".into())), "1.0.0");
    assert!(case.status.needs_revision());
    case.status.choose_revision(&[(1, Superseded, "1.0.0"), (2, Deployed, "1.0.0"), (3, Failed, "1.0.1")]);
    case.step(&Rollout::RollingBack);
    assert_eq!(case.input().rollback_to(), Some(2));
    assert!(case.path().is_empty() && case.input().rollback_to().is_none());
    assert_eq!(case.status.message, "version 1.0.1 is not installed: it has failed and was rolled back");
    case.offers.versions.push(offer("1.0.2", json!({})));
    assert_eq!(case.path(), ["1.0.2"]);
}

#[test]
fn a_failed_package_version_is_retried_only_with_other_settings() {
    let mut case = Case::new(json!({"autoRollback": {"enabled": true}}), &[]);
    case.spec["packageVersion"] = json!("2.0.0");
    assert_eq!(case.step(&Rollout::Failed("broken".into())), "1.0.0");
    case.status.choose_revision(&[(1, Deployed, "1.0.0")]);
    assert_eq!((case.input().rollback_to(), &*case.input().refused[0].failure.reason), (None, "UpgradeRolledBack"));
    (case.generation, case.spec["resourceRequests"]) = (2, json!([]));
    assert!(case.path().is_empty());
    case.spec["settings"] = json!({"fixed": true});
    assert_eq!(case.path(), ["2.0.0"]);
    assert!(case.status.failed.is_empty() && case.input().refused.is_empty());
}

#[test]
fn only_lasting_degradation_within_the_period_rolls_back() {
    let degraded = Rollout::Degraded("Pod is crashing".into());
    // Seconds until it turns Degraded, for how long, whether the spec changed meanwhile, and the rule for downgrades.
    for (after, lasts, generation, rule, expected) in [
        (299, 10, 1, json!({"to": "1.0"}), "1.0.0"),
        (10, 9, 1, json!({}), "1.0.1"),
        (300, 60, 1, json!({}), "1.0.1"),
        (10, 60, 2, json!({}), "1.0.1"),
        (10, 60, 1, json!({"to": "1.0.1"}), "1.0.1"),
        (10, 60, 1, json!({"maxRollback": 0}), "1.0.1"),
    ] {
        let mut case = Case::new(json!({"update": {"versions": "*"}, "autoRollback": {"enabled": true}}), &[]);
        case.offers.versions.push(rules("1.0.1", &json!({"downgrade": rule})));
        case.path();
        case.wait(after);
        case.generation = generation;
        case.step(&degraded);
        case.wait(lasts);
        assert_eq!(case.step(&degraded), expected, "{after} {lasts} {generation} {rule}");
    }
}

#[test]
fn only_unavailability_that_begins_within_the_period_and_lasts_as_long_rolls_back() {
    let (up, restarted) = (&Rollout::Installed, &Rollout::Unassessed);
    let (down, degraded) = (&Rollout::Unavailable("no Pod".into()), &Rollout::Degraded("stalled".into()));
    // Each state follows so many seconds after the one before.
    for (period, states, expected) in [
        ("5m", &[(299, down), (300, down)][..], "1.0.0"),
        ("5m", &[(10, down), (299, down)], "1.0.1"),
        ("5m", &[(300, down), (600, down)], "1.0.1"),
        ("5m", &[(10, down), (200, up), (10, down), (200, down)], "1.0.1"),
        ("5m", &[(290, down), (20, up), (1, down), (600, down)], "1.0.1"),
        ("5m", &[(290, down), (60, degraded), (10, degraded)], "1.0.0"),
        ("5m", &[(10, down), (100, degraded), (1, down), (20, degraded)], "1.0.1"),
        ("5m", &[(10, down), (900, restarted), (1, down)], "1.0.0"),
        ("5m", &[(10, down), (900, restarted), (1, up), (1, down), (600, down)], "1.0.1"),
        ("5m", &[(295, degraded), (60, restarted), (1, degraded)], "1.0.0"),
        ("5s", &[(1, down), (29, down)], "1.0.1"),
        ("5s", &[(1, down), (30, down)], "1.0.0"),
    ] {
        let rollback = json!({"enabled": true, "observationPeriod": period});
        let mut case = Case::new(json!({"update": {"versions": "*"}, "autoRollback": rollback}), &["1.0.1"]);
        case.path();
        for (seconds, rollout) in states {
            assert_eq!(case.input().version(), "1.0.1", "{states:?}");
            case.wait(*seconds);
            case.step(rollout);
        }
        assert_eq!(case.input().version(), expected, "{period} {states:?}");
    }
}

#[test]
fn another_spelling_of_the_same_version_is_no_change() {
    let mut case = Case::new(json!({"update": {"mode": "Auto", "versions": "^1"}}), VERSIONS);
    assert_eq!(case.path(), ["1.3.0"]);
    case.spec = json!({"packageVersion": "1.0.0"});
    assert_eq!((case.step(&Rollout::Installed).as_str(), case.status.reason.as_str()), ("1.3.0", "VersionKept"));
}

#[test]
fn a_forbidden_rollback_is_shown_in_the_status() {
    let mut case = Case::new(json!({"update": {"versions": "*"}, "autoRollback": {"enabled": true}}), &[]);
    case.offers.versions.push(rules("1.0.1", &json!({"downgrade": {"to": "1.0.1"}})));
    case.step(&Rollout::Installed);
    case.step(&Rollout::Progressing);
    assert_eq!(case.step(&Rollout::Failed("no".to_owned())), "1.0.1");
    assert_eq!(case.status.reason, "RollbackForbidden");
}

#[test]
fn a_rollback_never_returns_to_a_version_that_was_not_healthy() {
    for last in ["1.2.1", "1.0.0"] {
        let mut case = Case::new(json!({"autoRollback": {"enabled": true}}), &["1.2.0", "1.2.1"]);
        let crashing = Rollout::Degraded("it crashes".to_owned());
        for (revision, version, result) in
            [(1, "1.0.0", &Rollout::Installed), (2, "1.2.0", &crashing), (3, last, &crashing)]
        {
            case.spec["packageVersion"] = json!(version);
            case.generation += 1;
            case.step(&Rollout::Progressing);
            case.installed = version.to_owned();
            case.change =
                Some(ChangeProgress { has_succeeded: true, deployed_revision: Some(revision), ..Default::default() });
            // Its Pod is ready for a moment.
            case.step(&Rollout::Installed);
            case.step(result);
        }
        case.now += Duration::from_secs(20);
        assert_eq!(case.step(&crashing), "1.0.0");
        assert_eq!(case.status.failed.len(), usize::from(last != "1.0.0"));
    }
}
