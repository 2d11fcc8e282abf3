//! From what is known of an application to what users see: conditions and a summary.
//!
//! The conditions, their reasons and when they appear are those of Deckhouse's `Application`; two defects of the
//! original are not reproduced: a failing event hook is cleared as soon as that hook succeeds, and settings count as
//! applied only when objects were applied with them.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::health::{ApplicationHealth, Unhealthy};
use crate::pipeline::{
    App, DeletionStep, DisableAt, EnableAt, NOT_SYNCHRONISED, RemoveAt, RollbackAt, RunAt, Task, again_and_again,
    not_synchronised,
};
use barbless_package::catalogue::signature::BAD_VERIFICATION;
use barbless_package::failure::Failure;
use barbless_package::grant::approval::AWAITING_APPROVAL;
use barbless_package::hook::Stage;
use barbless_package::limits::STATUS_MESSAGE_BYTES;
pub use barbless_package::progress::StatusCondition;
use barbless_package::reason::{Code, ExitClass};
use barbless_package::request::{ROLLBACK_TO, SKIP_HOOKS};
use barbless_release::application::change::{AUTO_ROLLBACK, format_time};
use barbless_release::release::tracking::Tracking;

mod activity;
mod approval;
mod availability;
mod depends_on;
mod disabled;
mod facts;
mod frozen;
mod health;
pub(crate) mod internal;
mod maintenance;
pub mod object;
mod paused;
#[cfg(test)]
mod tests;
pub(crate) mod throttled;

pub use activity::{Activity, Milestone};
pub(crate) use facts::Facts;
pub(crate) use health::Health;

/// In the message of a module, before the name of the one that blocks it by failing or awaiting approval.
pub(crate) const HELD_UP_BY: &str = "blocked by ";
/// Reasons of conditions that do not hold although nothing failed.
const WANTED: [&str; 4] = [
    Code::ApplyingManifests.as_str(),
    Code::SettingsChanged.as_str(),
    Code::RolledBack.as_str(),
    Code::InMaintenance.as_str(),
];

/// Whether a reason code says that a grant, the policy, a signature check or RBAC refused something.
#[must_use]
pub fn is_denial(reason: &str) -> bool {
    ExitClass::of(reason) == ExitClass::Denied || [BAD_VERIFICATION, "Forbidden"].contains(&reason)
}

/// A fact with three values.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Condition {
    /// Not known yet.
    #[default]
    Unknown,
    /// It holds.
    True,
    /// It does not.
    False {
        /// Stable reason in PascalCase.
        reason: String,
        /// Why, for users.
        message: String,
        /// What they can do.
        hint: Option<String>,
    },
}

impl Condition {
    /// It does not hold, for this reason.
    #[must_use]
    pub fn no(reason: &str, message: &str) -> Self {
        Self::False { reason: reason.to_owned(), message: message.to_owned(), hint: None }
    }

    fn failed(reason: &str, failure: &Failure) -> Self {
        Self::False {
            reason: reason.to_owned(),
            message: format!("{}: {}", failure.reason, failure.message),
            hint: failure.hint.clone(),
        }
    }

    /// A failure; work in progress is none.
    fn failure(&self) -> Option<(&str, &str, Option<&str>)> {
        match self {
            Self::False { reason, message, hint } if !WANTED.contains(&reason.as_str()) => {
                Some((reason, message, hint.as_deref()))
            }
            _ => None,
        }
    }
}

/// What users see.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Status {
    /// Generation of the object that this is about.
    pub observed_generation: i64,
    /// In words.
    pub summary: Summary,
    /// In detail.
    pub conditions: Vec<StatusCondition>,
    /// Whether waiting helps.
    pub activity: Activity,
    /// Of its objects, while they are observed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<Arc<ApplicationHealth>>,
    /// Version whose objects were applied last.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub current_version: Option<String>,
    /// How far a deletion has come.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub deletion_step: Option<DeletionStep>,
    /// How far the last apply, rollback or removal came.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tracking: Option<Arc<Tracking>>,
}

impl Status {
    /// Whether the other one says the same but for the progress of an apply. Such a status can wait a moment.
    #[must_use]
    pub(crate) fn same_but_for_tracking(&self, other: &Self) -> bool {
        let Self {
            observed_generation,
            summary,
            conditions,
            activity,
            health,
            current_version,
            deletion_step,
            tracking: _,
        } = self;
        *observed_generation == other.observed_generation
            && *summary == other.summary
            && *conditions == other.conditions
            && *activity == other.activity
            && *health == other.health
            && *current_version == other.current_version
            && *deletion_step == other.deletion_step
    }
}

/// The state in words.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Summary {
    /// One of Pending, AwaitingApproval, Failed, Updating, Ready, Degraded, Frozen, Paused, Suspended, Deleting.
    pub state: String,
    /// Why.
    pub message: String,
    /// What to do.
    pub tip: String,
}

/// The status of an application that is not looked after, and why: its user waits for something that does not come.
#[must_use]
pub fn refused(generation: i64, why: &Failure) -> Status {
    let Failure { reason, message, hint, .. } = why;
    let condition = |kind: &str| StatusCondition {
        kind: kind.to_owned(),
        status: "False".to_owned(),
        reason: reason.clone(),
        message: message.clone(),
    };
    Status {
        observed_generation: generation,
        summary: Summary {
            state: "Failed".to_owned(),
            message: message.clone(),
            tip: hint.clone().unwrap_or_default(),
        },
        conditions: vec![condition("Ready")],
        activity: Activity::Stalled(reason.clone()),
        health: None,
        current_version: None,
        deletion_step: None,
        tracking: None,
    }
}

/// What stands in the way: reason of the external condition, message, hint.
struct Blocker {
    reason: String,
    message: String,
    hint: Option<String>,
    step: Step,
}

/// The step of the lifecycle that a [`Blocker`] stops.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Step {
    Fetch,
    Load,
    Other,
}

impl Blocker {
    fn new((reason, message, hint): (&str, &str, Option<&str>)) -> Self {
        Self {
            reason: reason.to_owned(),
            message: message.to_owned(),
            hint: hint.map(str::to_owned),
            step: Step::Other,
        }
    }
}

pub(crate) fn of(app: &App) -> Status {
    let mut status = of_lifecycle(app);
    maintenance::mark(&mut status, app);
    // Before the installation, nothing exists that could be frozen.
    if let Some(why) = app.frozen().filter(|_| app.facts().is_installed() || !app.awaits_dependency_output()) {
        frozen::mark(&mut status, why);
    }
    approval::mark(&mut status, app);
    depends_on::mark(&mut status, app);
    paused::mark(&mut status, app);
    status
}

fn of_lifecycle(app: &App) -> Status {
    if app.id().is_module() && !app.unmet().is_empty() {
        return disabled::of(app);
    }
    let facts = app.facts();
    let deleting = app.is_removing();
    let unmet = (!app.unmet().is_empty()).then(|| Blocker {
        reason: Code::RequirementsUnmet.as_str().to_owned(),
        message: app.unmet().join("; "),
        hint: Some("the application resumes automatically when the requirements are met".to_owned()),
        step: Step::Other,
    });
    let event_hook = app.worst_hook_failure().map(|(hook, failure, times)| {
        let failure = again_and_again(failure.clone(), hook, times);
        // The message of a failed run starts with the hook, and with the reason if the hook chose it.
        let prefixes = [format!("hook '{hook}': "), format!("{}: ", failure.reason)];
        let cause = prefixes.iter().fold(failure.message.as_str(), |rest, it| rest.strip_prefix(it).unwrap_or(rest));
        let message = prefixes.concat() + cause;
        Blocker { reason: Code::HookFailed.as_str().to_owned(), message, hint: failure.hint, step: Step::Other }
    });
    let degraded = app.binding_problem().map(|(hook, binding, why)| Blocker {
        reason: NOT_SYNCHRONISED.to_owned(),
        message: not_synchronised(hook, binding, why),
        hint: Some("the hook does not run until its snapshot is in sync again".to_owned()),
        step: Step::Other,
    });
    let mut blockers: Vec<Blocker> = unmet.into_iter().collect();
    blockers.extend(app.unapproved().map(|it| Blocker::new((&it.reason, &it.message, it.hint.as_deref()))));
    for (condition, step) in [(&facts.filesystem, Step::Fetch), (&facts.loaded, Step::Load)] {
        blockers.extend(condition.failure().map(|it| Blocker { step, ..Blocker::new(it) }));
    }
    let known = [&facts.converge, &facts.configured, &facts.hooks, &facts.manifests];
    blockers.extend(known.into_iter().filter_map(Condition::failure).map(Blocker::new));
    blockers.extend(degraded);
    blockers.extend(event_hook);
    blockers.extend(app.overflow().map(|what| Blocker {
        reason: Code::HookFailed.as_str().to_owned(),
        message: format!("a hook run was dropped: {what}"),
        hint: Some("spread the package's hooks over more queues".to_owned()),
        step: Step::Other,
    }));

    let mut conditions = conditions(app, &blockers);
    conditions.extend(requests(app));
    conditions.extend(skipped(app));
    conditions.extend(drifted(app));
    conditions.extend(throttled::condition(app.delays()));
    conditions.extend(app.controller_conditions());
    let mut summary = summary(app, deleting, &blockers);
    let messages = conditions.iter_mut().map(|condition| &mut condition.message);
    messages.chain([&mut summary.message, &mut summary.tip]).for_each(shorten);
    Status {
        observed_generation: facts.generation(),
        summary,
        conditions,
        activity: activity::of(app, &blockers),
        health: app.health().objects().cloned().filter(|_| !deleting),
        current_version: facts.version().map(str::to_owned),
        deletion_step: app.deletion_step(),
        tracking: facts.tracking.clone(),
    }
}

/// Cuts what is too long for a status, and says how much that was.
fn shorten(text: &mut String) {
    if text.len() > STATUS_MESSAGE_BYTES {
        let kept = text.floor_char_boundary(STATUS_MESSAGE_BYTES);
        let rest = text.len() - kept;
        text.truncate(kept);
        text.push_str(&format!("… ({rest} more bytes)"));
    }
}

fn drifted(app: &App) -> Option<StatusCondition> {
    let facts = app.facts();
    (!app.edited_objects().is_empty() && !facts.is_maintained() && !app.is_removing()).then(|| StatusCondition {
        kind: "Drifted".to_owned(),
        status: "True".to_owned(),
        reason: barbless_release::drift::OBJECTS_EDITED.to_owned(),
        message: app.edited_objects().join("; "),
    })
}

/// Hooks that do not run, because an operator wants it so or because they cannot.
fn skipped(app: &App) -> Option<StatusCondition> {
    let (loaded, skipped) = (app.loaded()?, &app.input()?.requests.skip_hooks);
    let named = Vec::from_iter(loaded.hook_names().filter(|name| skipped.iter().any(|it| it == name)));
    let foreign = Vec::from_iter(loaded.foreign_hooks.iter().filter(|it| !skipped.contains(it)).map(String::as_str));
    let groups = [
        (Code::SkippedByOperator.as_str(), format!("as long as the annotation {SKIP_HOOKS} names them"), named),
        (Code::NotWebAssembly.as_str(), "because they are not WebAssembly components".to_owned(), foreign),
    ];
    let groups = Vec::from_iter(groups.into_iter().filter(|(.., names)| !names.is_empty()));
    let lines = groups.iter().map(|(_, why, names)| format!("these hooks do not run {why}: {}", names.join(", ")));
    Some(StatusCondition {
        kind: "HooksSkipped".to_owned(),
        status: "True".to_owned(),
        reason: groups.first()?.0.to_owned(),
        message: Vec::from_iter(lines).join("; "),
    })
}

/// Names of hooks that an operator skips and that the package does not have.
fn unknown_hooks(app: &App) -> Option<Failure> {
    let loaded = app.loaded()?;
    let skipped = &app.input()?.requests.skip_hooks;
    let unknown: Vec<&str> = skipped
        .iter()
        .filter(|name| !loaded.hook_names().any(|hook| hook == name.as_str()))
        .map(String::as_str)
        .collect();
    (!unknown.is_empty()).then(|| {
        let mut names: Vec<&str> = loaded.hook_names().collect();
        names.sort_unstable();
        let message = format!("the package has no hook {}", unknown.join(", "));
        Code::NoSuchHook.failure(message).hint(format!("its hooks are: {}", names.join(", ")))
    })
}

/// Requests of an operator that come to nothing, if there are any: what an annotation asks for is never ignored in
/// silence.
fn requests(app: &App) -> Option<StatusCondition> {
    let input = app.input()?;
    let requester = if app.is_automatic_rollback_stopped() { AUTO_ROLLBACK } else { ROLLBACK_TO };
    let rollback = app.refused_rollback().map(|failure| (requester, failure));
    let unreadable = input.refused.iter().map(|refused| (refused.place.as_str(), &refused.failure));
    let unknown = unknown_hooks(app);
    let unknown = unknown.as_ref().map(|failure| (SKIP_HOOKS, failure));
    let refused: Vec<(&str, &Failure)> = unreadable.chain(rollback).chain(unknown).collect();
    let (_, first) = refused.first()?;
    let lines = refused.iter().map(|(place, failure)| {
        let hint = failure.hint.as_ref().map(|hint| format!(" ({hint})")).unwrap_or_default();
        let what = if place.starts_with("spec.") { "field" } else { "annotation" };
        format!("{what} {place}: {}{hint}", failure.message)
    });
    Some(StatusCondition {
        kind: "RequestsAccepted".to_owned(),
        status: "False".to_owned(),
        reason: first.reason.clone(),
        message: lines.collect::<Vec<_>>().join("; "),
    })
}

fn conditions(app: &App, blockers: &[Blocker]) -> Vec<StatusCondition> {
    let facts = app.facts();
    let mut list = Vec::new();
    let mut add = |kind: &str, blocker: Option<(&str, &str, &str)>| {
        list.push(match blocker {
            None => StatusCondition {
                kind: kind.to_owned(),
                status: "True".to_owned(),
                reason: kind.to_owned(),
                message: String::new(),
            },
            Some((status, reason, message)) => StatusCondition {
                kind: kind.to_owned(),
                status: status.to_owned(),
                reason: reason.to_owned(),
                message: message.to_owned(),
            },
        });
    };
    let no = |blocker: &Blocker| -> (&'static str, String, String) {
        ("False", blocker.reason.clone(), blocker.message.clone())
    };
    if app.is_removing() {
        let kinds: &[&str] = if facts.is_installed() {
            &["Installed", "Ready", "Scaled", "Managed", Code::ConfigurationApplied.as_str()]
        } else {
            &["Installed"]
        };
        let update = (facts.is_installed() && facts.is_updated()).then_some(Code::UpdateInstalled.as_str());
        for kind in kinds.iter().copied().chain(update) {
            add(kind, Some(("False", "Deleting", "the application is being deleted")));
        }
        return list;
    }
    let requirements = blockers.iter().find(|blocker| blocker.reason == Code::RequirementsUnmet);
    let scaled = match app.health().objects() {
        None => Some(("Unknown", "Unknown".to_owned(), "nothing was observed yet".to_owned())),
        Some(_) => app.health().unscaled().map(|it| (it.status, it.reason.to_owned(), it.message)),
    };
    let installed = if let Some(blocker) = requirements {
        Some(no(blocker))
    } else if facts.is_intact() {
        None
    } else if let Some(blocker) = blockers.first() {
        Some(no(blocker))
    } else {
        Some(("False", "Pending".to_owned(), progress(app)))
    };
    let shown = |given: &Option<(&'static str, String, String)>| {
        given.as_ref().map(|(status, reason, message)| (*status, reason.clone(), message.clone()))
    };
    let mut push = |kind: &str, given: Option<(&'static str, String, String)>| {
        add(kind, given.as_ref().map(|(status, reason, message)| (*status, reason.as_str(), message.as_str())));
    };
    let is_installed = installed.is_none();
    push("Installed", shown(&installed));
    if !is_installed {
        return list;
    }
    let applying = match &facts.manifests {
        Condition::False { reason, message, .. } => Some(("False", reason.clone(), message.clone())),
        Condition::Unknown => {
            Some(("Unknown", Code::ApplyingManifests.as_str().to_owned(), "not applied yet".to_owned()))
        }
        Condition::True => None,
    };
    let settings = match &facts.configured {
        Condition::False { reason, message, .. } => Some(("False", reason.clone(), message.clone())),
        Condition::Unknown => {
            Some(("Unknown", Code::ApplyingManifests.as_str().to_owned(), "not applied yet".to_owned()))
        }
        Condition::True => None,
    };
    // The old version serves until the hooks or the objects of the new one fail; settings alone break nothing.
    let updating = facts.updating();
    let blocker = blockers.iter().find(|blocker| match Code::parse(&blocker.reason) {
        Some(Code::SettingsInvalid) => false,
        Some(Code::AwaitingApproval) => !updating,
        _ => !updating || blocker.step == Step::Other,
    });
    let scaled = match blocker {
        Some(blocker) if updating && blocker.reason == Code::ManifestsApplyFailed => Some(no(blocker)),
        Some(blocker) if updating || blocker.step == Step::Fetch => {
            Some(("Unknown", blocker.reason.clone(), blocker.message.clone()))
        }
        _ => scaled,
    };
    let blocking = blocker.map(no);
    if updating {
        push(
            Code::UpdateInstalled.as_str(),
            blockers.first().map(no).or_else(|| {
                let applying = matches!(&facts.manifests, Condition::False { .. });
                let reason = if applying { Code::ApplyingManifests.as_str() } else { "Pending" };
                Some(("False", reason.to_owned(), progress(app)))
            }),
        );
    }
    if facts.is_updated() && !updating {
        push(Code::UpdateInstalled.as_str(), None);
    }
    push("Scaled", scaled.clone());
    let unready = app.health().unready().map(|it| (it.status, it.reason.to_owned(), it.message));
    push("Ready", blocking.clone().or_else(|| scaled.clone()).or(unready));
    let maintained = facts.is_maintained().then(|| {
        (
            "False",
            Code::NoResourceReconciliation.as_str().to_owned(),
            format!("the {} is in maintenance", app.id().noun()),
        )
    });
    push("Managed", blocking.or(maintained).or(applying.clone()).or(scaled));
    let unapplied = blockers.first().map(|blocker| {
        let (status, reason, message) = no(blocker);
        // Whether the settings suit a version that cannot be had is not known.
        (if blocker.step == Step::Fetch { "Unknown" } else { status }, reason, message)
    });
    push(Code::ConfigurationApplied.as_str(), unapplied.or(settings).or(applying));
    list
}

fn summary(app: &App, deleting: bool, blockers: &[Blocker]) -> Summary {
    let facts = app.facts();
    let make = |state: &str, message: String, tip: Option<&str>| Summary {
        state: state.to_owned(),
        message,
        tip: tip.unwrap_or_default().to_owned(),
    };
    let failure = app.lifecycle().head().and_then(|head| head.failure.as_ref());
    if deleting {
        return match failure {
            Some(failure) => make(
                "Deleting",
                format!("{}: {}", failure.reason, failure.message),
                failure.hint.as_deref().or(Some(
                    "the step is retried; to skip the delete hooks, annotate the Application with \
                     packages.deckhouse.io/skip-delete-hooks=true",
                )),
            ),
            None => make("Deleting", progress(app), None),
        };
    }
    if let Some(blocker) = blockers.iter().find(|blocker| blocker.reason == Code::RequirementsUnmet) {
        let state = if facts.is_installed() || facts.is_suspended() { "Suspended" } else { "Pending" };
        if let Some(failure) = failure {
            let message =
                format!("{}; {} failed: {}: {}", blocker.message, progress(app), failure.reason, failure.message);
            return make(state, message, failure.hint.as_deref());
        }
        return make(state, blocker.message.clone(), blocker.hint.as_deref());
    }
    let updating = facts.updating();
    // What runs is judged before what was only written: invalid settings come last once it is installed.
    let first = if facts.is_installed() && !updating {
        blockers.iter().find(|blocker| blocker.reason != Code::SettingsInvalid).or(blockers.first())
    } else {
        blockers.first()
    };
    if let Some(blocker) = first {
        let served = updating && (blocker.step != Step::Other || blocker.reason == Code::SettingsInvalid);
        let state = match (facts.is_installed(), served) {
            _ if blocker.reason == AWAITING_APPROVAL => AWAITING_APPROVAL,
            (_, true) => "Updating",
            (true, false) if !updating => "Degraded",
            _ => "Failed",
        };
        let waiting = app.waiting_hook().filter(|it| !blocker.message.contains(it));
        let waiting = waiting.map(|it| format!("; the next step waits for {it}")).unwrap_or_default();
        return make(state, format!("{}{waiting}", blocker.message), blocker.hint.as_deref());
    }
    if updating {
        return make("Updating", progress(app), None);
    }
    if !facts.is_intact() {
        return make("Pending", progress(app), None);
    }
    match app.health().unhealthy() {
        _ if facts.manifests != Condition::True || app.waiting_hook().is_some() || app.awaited_action().is_some() => {
            make("Updating", progress(app), None)
        }
        Some(Unhealthy { reason: health::WAIT_FOR_READINESS, message, .. }) => make("Updating", message, None),
        Some(Unhealthy { message, tip, .. }) => make("Degraded", message, tip),
        None => match facts.held_version() {
            Some(version) => make(
                "Ready",
                format!("rolled back to the objects of version {version}"),
                Some(if app.id().is_module() {
                    "to end the rollback, change spec.settings of its ModuleConfig"
                } else {
                    "to end the rollback, change the version, settings or attachments in the spec, or run `barbless upgrade`"
                }),
            ),
            None => match app.input().and_then(|it| it.version_rollback()) {
                Some(why) => make("Ready", why.message.clone(), why.hint.as_deref()),
                None => make("Ready", String::new(), None),
            },
        },
    }
}

/// What is being done now, in words.
pub(crate) fn progress(app: &App) -> String {
    if app.is_paused() && app.is_held() {
        return "paused".to_owned();
    }
    if app.frozen().is_some() && app.is_held() && !app.awaits_dependency_output() {
        if app.has_unmet_in_maintenance() {
            return "frozen until its requirements are met".to_owned();
        }
        let what = if app.missing_settings().is_some() { "settings" } else { "requirements" };
        return format!("frozen until its {what} are known");
    }
    if app.is_waiting_for_dependencies() {
        return "waiting for the Applications in spec.dependsOn".to_owned();
    }
    if let Some(opening) = app.awaited_window() {
        return format!("waiting for the update window that opens at {}", format_time(opening));
    }
    if let Some(message) = app.awaited_action() {
        return message;
    }
    if let Some(message) = app.waiting_hook() {
        return message.to_owned();
    }
    if let Some(hook) = app.earlier_hook() {
        return format!(
            "waiting for the Helm hook {hook} of an earlier attempt; deleting it ends the wait, but kills a migration that it runs"
        );
    }
    if let Some(other) = app.held_up_by() {
        return format!("{HELD_UP_BY}module/{other}");
    }
    if app.is_held() && app.lifecycle().head().is_none_or(|head| head.running.is_none() && head.failure.is_none()) {
        let what = if app.id().is_module() { "for its turn" } else { "while modules are installed or configured" };
        return format!("waiting {what}");
    }
    let Some(head) = app.lifecycle().head() else { return "waiting for work".to_owned() };
    let hook = |stage: Stage| format!("running {} hooks", stage.as_str());
    match &head.task {
        Task::Deploy { version } => format!("fetching version {version}"),
        Task::Load { version } => format!("loading version {version}"),
        Task::Switch(_) => "switching to the new version".to_owned(),
        Task::Requirements => "checking the requirements".to_owned(),
        Task::Configure | Task::ConfigureAccepted => "checking the settings".to_owned(),
        Task::Enable(EnableAt::Crds) => "creating the CRDs that the hooks watch".to_owned(),
        Task::Enable(EnableAt::Bindings) | Task::StartBindings => "waiting for the snapshots of the hooks".to_owned(),
        Task::Enable(EnableAt::Synchronization) => "waiting for the synchronization of the hooks".to_owned(),
        Task::Enable(EnableAt::Startup(_)) => hook(Stage::OnStartup),
        Task::Enable(EnableAt::Schedules) => "starting the schedules".to_owned(),
        Task::Enable(EnableAt::Webhooks) => "registering the webhooks".to_owned(),
        Task::GlobalHook(stage, _) => hook(*stage),
        // A run that failed begins anew, wherever it was.
        Task::Run { .. } if head.running.is_none() && head.failure.is_some() => {
            "waiting for the next attempt".to_owned()
        }
        Task::Run { at: RunAt::Before(_), .. } => hook(Stage::BeforeHelm),
        Task::Run { at: RunAt::Render, .. } => "rendering the templates".to_owned(),
        Task::Run { at: RunAt::Admit(_), .. } | Task::Rollback(RollbackAt::Prepare(_) | RollbackAt::Admit(_)) => {
            "checking the plan".to_owned()
        }
        Task::Run { at: RunAt::BeforeApply(..), .. } | Task::Rollback(RollbackAt::BeforeApply(..)) => {
            hook(Stage::BeforeApply)
        }
        Task::ReportFailure(_) => hook(Stage::OnFailure),
        Task::Run { at: RunAt::Apply(_), .. } => "applying the objects".to_owned(),
        Task::Run { at: RunAt::After(_), .. } => hook(Stage::AfterHelm),
        Task::Disable(DisableAt::Bindings) => "waiting for the snapshots of the hooks".to_owned(),
        Task::Disable(DisableAt::Before(_)) => hook(Stage::BeforeDeleteHelm),
        Task::Disable(DisableAt::Uninstall | DisableAt::Gone) => "removing the objects".to_owned(),
        Task::Disable(DisableAt::After(_)) => hook(Stage::AfterDeleteHelm),
        Task::Disable(DisableAt::Stop | DisableAt::Idle) => "stopping the hooks".to_owned(),
        Task::Disable(DisableAt::Purge | DisableAt::Purged) => "deleting orphan resources".to_owned(),
        Task::Run { at: RunAt::Restore(revision), .. } => format!("restoring the objects of revision {revision}"),
        Task::Rollback(RollbackAt::Pin) => "looking up the revision to roll back to".to_owned(),
        Task::Rollback(RollbackAt::Apply(revision)) => format!("rolling back to revision {revision}"),
        Task::Rollback(RollbackAt::Settle(_)) => "clearing the rollback request".to_owned(),
        Task::CheckDrift => "checking for missing objects".to_owned(),
        Task::Remove { step, at: RemoveAt::Persist | RemoveAt::Bindings | RemoveAt::Act(_) | RemoveAt::Idle } => {
            match step {
                DeletionStep::BeforeHooks => hook(Stage::BeforeDeleteHelm),
                DeletionStep::Uninstall => "removing the objects and waiting until they are gone".to_owned(),
                DeletionStep::AfterHooks => hook(Stage::AfterDeleteHelm),
                DeletionStep::StopHooks => "stopping the hooks".to_owned(),
                DeletionStep::Purge => "deleting orphan resources".to_owned(),
                DeletionStep::Undeploy => "unloading the package".to_owned(),
                DeletionStep::Finalize => "removing the finalizer".to_owned(),
            }
        }
    }
}
