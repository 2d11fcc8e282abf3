//! The values of the next revision: those of the flags, over those of the release if they are reused.

use barbless_cluster::Record;
use barbless_engine::report::{Report, printable};
use barbless_lifecycle::install::Progress;
use barbless_lifecycle::install::rollback_status::reports_rollback;
use barbless_lifecycle::install::settings_secret::has_other_sources;
use barbless_package::reason::Code;
use barbless_release::release::adoption::settings_over;
use barbless_release::release::integers::{self, Integers};
use serde::Deserialize as _;
use serde_json::{Map, Value, json};

use super::release::{Reconciler, Release};
use super::{Request, secret_settings};
use crate::output;
use crate::value_flags::GivenValues;

/// What becomes of the values of a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ValuesPolicy {
    /// The flags are merged into them.
    Reuse,
    /// The flags are all the values.
    Reset,
    /// `upgrade` without a reuse flag.
    ReuseUnlessGiven,
    /// `install`. Only the values of an adopted Helm release stay, unless values are given.
    Start,
}

impl ValuesPolicy {
    /// As in Helm, flags that give no value count as none.
    pub(super) fn with_given(self, given: &GivenValues) -> Self {
        match self {
            Self::ReuseUnlessGiven if given.settings.is_empty() => Self::Reuse,
            Self::ReuseUnlessGiven | Self::Start if !given.settings.is_empty() => Self::Reset,
            _ => self,
        }
    }
}

/// Settings, and the whole numbers among them.
#[derive(Default)]
struct Settings {
    values: Map<String, Value>,
    integers: Integers,
}

/// Whether the values that the release was adopted with, or is about to be, stop applying. `None` changes nothing about that.
pub(super) fn resets_adopted(request: &Request<'_>, release: &Release) -> Option<bool> {
    let has_adopted = |record: &Record| record.identity().is_none_or(|it| !it.from_helm.values.is_empty());
    let may_have_adopted = request.args.take_ownership
        || (release.application.is_some() && release.unreadable.is_some())
        || release.current().is_some_and(has_adopted);
    match request.values_policy {
        ValuesPolicy::Reset => may_have_adopted.then_some(true),
        ValuesPolicy::Reuse => release.held_rollback().is_some_and(has_adopted).then_some(false),
        ValuesPolicy::ReuseUnlessGiven | ValuesPolicy::Start => None,
    }
}

/// Sets `spec.settings` and `spec.integerSettings`.
pub(super) fn set(
    spec: &mut Value,
    request: &Request<'_>,
    release: &Release,
    reconciler: Reconciler,
) -> Result<(), Report> {
    let identity =
        release.current().and_then(Record::identity).filter(|_| request.values_policy != ValuesPolicy::Reset);
    let Settings { values: mut settings, integers: earlier_integers } = match request.values_policy {
        ValuesPolicy::Reuse => current(release, reconciler).map_err(|report| report.at(release.to_string()))?,
        ValuesPolicy::Reset | ValuesPolicy::ReuseUnlessGiven | ValuesPolicy::Start => Settings::default(),
    };
    if let Some(identity) = &identity {
        let given = request.values.settings.clone().into();
        for pointer in integers::repeated_as_floats(&given, &request.values.integers, identity) {
            output::tell(&format!(
                "warning: {} stays an integer, as Helm had it from --set; Helm would make it a float now",
                printable(&pointer, false)
            ));
        }
    }
    let adopted = identity.map(|it| Value::Object(it.from_helm.values)).unwrap_or_default();
    let mut given = request.values.settings.clone();
    remove_nulled(&mut settings, &mut given, &adopted);
    barbless_template::merge(&mut settings, given.clone());
    let settings = Value::Object(settings);
    let integers = integers::after_merge(earlier_integers, &given.into(), &request.values.integers, &settings);
    let Some(spec) = spec.as_object_mut() else { return Ok(()) };
    spec.remove("settings");
    spec.remove("integerSettings");
    if settings != json!({}) {
        spec.insert("settings".to_owned(), settings);
    }
    if !integers.is_empty() {
        spec.insert("integerSettings".to_owned(), json!(integers));
    }
    Ok(())
}

/// As in Helm, a null takes back an earlier value. It has to stay over an adopted one, which would apply again.
fn remove_nulled(previous: &mut Map<String, Value>, given: &mut Map<String, Value>, adopted: &Value) {
    given.retain(|key, value| match (previous.get_mut(key), value) {
        (Some(Value::Object(previous)), Value::Object(given)) => {
            remove_nulled(previous, given, &adopted[key]);
            true
        }
        (Some(earlier), Value::Null) if !earlier.is_null() && adopted[key].is_null() => previous.remove(key).is_none(),
        _ => true,
    });
}

/// An Application does not get the values of an adopted release: the reconciler keeps those beneath the settings.
fn current(release: &Release, reconciler: Reconciler) -> Result<Settings, Report> {
    if let Some(live) = &release.application {
        return match release.held_rollback() {
            Some(rollback) => restored(release, live, rollback),
            None if release.unreadable.is_some() && reports_rollback(live) => {
                Err(not_reusable("you may not read its release records"))
            }
            None => of_spec(release, live),
        };
    }
    let Some(record) = release.current() else { return Ok(Settings::default()) };
    let identity = record.identity();
    let is_secret =
        identity.as_ref().is_some_and(|it| !it.settings.secrets.is_empty() || !it.from_helm.values.is_empty());
    let values = match reconciler {
        Reconciler::Operator if release.is_standalone() => Map::new(),
        Reconciler::Operator if is_secret => {
            return Err(Report::new(Code::BadArguments.as_str(), "the values of the release may be secret")
                .hint("a new Application would show them; pass its values with -f, or create it with kubectl"));
        }
        Reconciler::Operator | Reconciler::ThisProcess => map_of(&record.settings),
    };
    Ok(Settings { values, integers: identity.map(|it| it.settings.integers).unwrap_or_default() })
}

fn of_spec(release: &Release, live: &Value) -> Result<Settings, Report> {
    if Progress::of(live) != Progress::Applied {
        output::tell("warning: the values of the Application are reused, although the operator has not applied them");
    }
    let integers = Integers::deserialize(&live["spec"]["integerSettings"]).unwrap_or_default();
    Ok(Settings { values: map_of(&secret_settings::of_application(release, live)?), integers })
}

/// The values that a rollback has restored. The spec still has those that it has replaced.
fn restored(release: &Release, live: &Value, rollback: &Record) -> Result<Settings, Report> {
    if has_other_sources(&live["spec"]) {
        let mut with_spec = map_of(&rollback.settings);
        barbless_template::merge(&mut with_spec, map_of(&secret_settings::of_application(release, live)?));
        let has_gone_back = Progress::of(live) == Progress::Applied && with_spec == map_of(&rollback.settings);
        return if has_gone_back {
            of_spec(release, live)
        } else {
            Err(not_reusable("they include those of spec.settingsFrom"))
        };
    }
    let adopted = rollback.identity().map(|it| it.from_helm.values).unwrap_or_default();
    let values = settings_over(&adopted, &map_of(&rollback.settings));
    let earlier = |it: &&Record| {
        release.history.iter().find(|other| Some(other.revision) == it.rollback_of.filter(|to| *to < it.revision))
    };
    let origin = std::iter::successors(Some(rollback), earlier).last().and_then(Record::identity);
    if origin.is_none() && !values.is_empty() {
        return Err(not_reusable("they are Helm's, and the Application would show them"));
    }
    Ok(Settings { values, integers: origin.map(|it| it.settings.integers).unwrap_or_default() })
}

fn not_reusable(why: &str) -> Report {
    Report::new(Code::RolledBack.as_str(), format!("the values that the rollback has restored cannot be reused: {why}"))
        .hint("pass all values with -f or --set, and without --reuse-values; if there are none, pass --reset-values")
}

fn map_of(value: &Value) -> Map<String, Value> {
    value.as_object().cloned().unwrap_or_default()
}
