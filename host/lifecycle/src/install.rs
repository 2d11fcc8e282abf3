//! The decisions of `barbless install`, `upgrade` and `uninstall`.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use crate::pipeline::App;
use barbless_package::failure::Failure;
use barbless_package::hook::HookDeclaration;
use barbless_package::identity::ApplicationId;
use barbless_package::manifest::gitops::GitOwner;
use barbless_package::progress::DeletionStep;
use barbless_package::reason::Code;
use barbless_release::application::status::deletion_step;

pub mod answer;
pub mod approvals;
pub mod label_tracking;
pub mod recovery;
pub mod rollback_status;
pub mod settings_secret;
#[cfg(test)]
mod tests;

/// Attempts at a step whose failure says that it may pass, when no operator retries it later.
const ATTEMPTS: u32 = 3;
/// Characters of `spec.charts[].versions`.
const VERSIONS_MAX: usize = 256;

/// The name of the Application for a release: the same if it fits, otherwise its beginning and a hash.
#[must_use]
pub fn application_name(release: &str) -> String {
    match release.len() <= ApplicationId::NAME_MAX && !release.contains('.') {
        true => release.to_owned(),
        false => with_hash(release, release, ApplicationId::NAME_MAX),
    }
}

/// Checks that the `deletionPolicy` of an Application says what happens to its release.
///
/// # Errors
/// If it was set to `Orphan` after the uninstall had begun, and the operator has not accepted that.
pub fn check_deletion_policy(application: &Value) -> Result<(), Failure> {
    if application["spec"]["deletionPolicy"] != "Orphan" {
        return Ok(());
    }
    let hint = match deletion_step(&answer::status_of(application)) {
        None | Some(DeletionStep::Finalize) => return Ok(()),
        Some(DeletionStep::BeforeHooks) => "a running operator still keeps the release; see barbless why",
        Some(_) => "the release cannot be kept; to go on, remove spec.deletionPolicy and run the command again",
    };
    let message = "the uninstall began before deletionPolicy was set to Orphan; nothing was changed";
    Err(Code::ReleaseInProgress.failure(message).hint(hint))
}

/// The name of a new PackageRepository with this spec. Each application gets its own, so that files in Git do not collide.
#[must_use]
pub fn repository_name(application: &ApplicationId, package: &str, spec: &Value) -> String {
    with_hash(package, &format!("{application} {}", address(spec)), 48)
}

fn with_hash(name: &str, hashed: &str, length: usize) -> String {
    let hash = hex::encode(&Sha256::digest(hashed)[..3]);
    let start: String = name.replace('.', "-").chars().take(length - hash.len() - 1).collect();
    format!("{}-{hash}", start.trim_end_matches('-'))
}

fn address(spec: &Value) -> &str {
    let repo = spec["registry"]["repo"].as_str().unwrap_or_default();
    repo.strip_prefix("oci://").unwrap_or(repo).trim_end_matches('/')
}

fn charts(spec: &Value) -> &[Value] {
    spec["charts"].as_array().map_or(&[], Vec::as_slice)
}

/// Whether the PackageRepository with the spec `live` reads the same place in the same way as `wanted`.
#[must_use]
pub fn is_same_source(live: &Value, wanted: &Value) -> bool {
    address(live) == address(wanted) && charts(live).is_empty() == charts(wanted).is_empty()
}

/// Where a new application gets its chart.
#[derive(Debug, PartialEq, Eq)]
pub enum RepositoryChoice<'a> {
    /// From this repository, which offers the version as it is.
    Shared(&'a Value),
    /// From its own repository, which needs this spec.
    Own(Value),
}

/// Prefers the signatures and credentials of an existing repository with the address of `wanted`. It never changes one
/// but `own`: another may come from Git, which would undo the change. `None` if there is no such repository.
///
/// # Errors
/// As [`offering`].
pub fn choose_repository<'a>(
    repositories: &'a [Value],
    wanted: &Value,
    own: &str,
) -> Result<Option<RepositoryChoice<'a>>, Failure> {
    let usable = |it: &&Value| is_same_source(&it["spec"], wanted) && it["metadata"]["deletionTimestamp"].is_null();
    let is_own = |it: &&Value| it["metadata"]["name"] == own;
    let offers = |it: &Value| offering(&it["spec"], wanted).is_ok_and(|spec| spec == it["spec"]);
    let usable = repositories.iter().filter(usable);
    let best = usable.clone().min_by_key(|it| (it["spec"]["verify"].is_null(), !offers(it), !is_own(it)));
    let Some(best) = best else { return Ok(None) };
    if offers(best) {
        return Ok(Some(RepositoryChoice::Shared(best)));
    }
    let mut spec = best["spec"].clone();
    spec["charts"] = usable.clone().find(is_own).map_or(json!([]), |it| it["spec"]["charts"].clone());
    Ok(Some(RepositoryChoice::Own(offering(&spec, wanted)?)))
}

/// Whether a command may store its login in the Secret of a repository. Other releases may share that Secret, so it must be one
/// that a command has written for the same user, unless it has the name that this release would give it.
#[must_use]
pub fn may_renew_login(secret: &Value, user: &str, own_name: &str, ours: &str) -> bool {
    let mut entries = secret["metadata"]["managedFields"].as_array().into_iter().flatten();
    let is_of_command =
        entries.any(|it| it["manager"] == ours) && secret["data"]["username"] == BASE64_STANDARD.encode(user);
    secret["data"][".dockerconfigjson"].is_null() && (is_of_command || secret["metadata"]["name"] == own_name)
}

/// The spec with all later versions of its charts too, so that an upgrade edits only the Application.
#[must_use]
pub fn with_later_versions(mut spec: Value) -> Value {
    for chart in spec.get_mut("charts").and_then(Value::as_array_mut).into_iter().flatten() {
        if let Some(version) = chart["versions"].as_str().filter(|it| semver::Version::parse(it).is_ok()) {
            chart["versions"] = format!(">={version}").into();
        }
    }
    spec
}

/// The field manager other than `ours` that has written `spec.charts` of a repository.
#[must_use]
pub fn other_manager<'a>(repository: &'a Value, ours: &str) -> Option<&'a str> {
    let entries = repository["metadata"]["managedFields"].as_array()?.iter();
    let managers = entries.filter(|it| !it["fieldsV1"]["f:spec"]["f:charts"].is_null());
    managers.filter_map(|it| it["manager"].as_str()).find(|it| *it != ours)
}

/// What a command does to an Application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ApplicationWrite {
    /// It changes the spec.
    Upgrade,
    /// It requests a rollback.
    Rollback,
    /// It deletes it.
    Delete,
}

/// The warning for a write to an Application that Flux or Argo CD applies.
#[must_use]
pub fn git_warning(metadata: &Value, write: ApplicationWrite) -> Option<String> {
    let consequence = match write {
        ApplicationWrite::Upgrade => {
            "its next sync restores the fields that Git has and keeps the others, so make this change in Git"
        }
        ApplicationWrite::Rollback => "it reports a failure until Git asks for what runs, so revert the commit too",
        ApplicationWrite::Delete => "its next sync creates it again, so remove it from Git too",
    };
    Some(format!("{} manages the Application: {consequence}", GitOwner::of(metadata)?))
}

/// The spec `live` with the chart version of `wanted` added. Earlier versions stay, because a rollback needs them.
///
/// # Errors
/// If the list of versions would be too long.
pub fn offering(live: &Value, wanted: &Value) -> Result<Value, Failure> {
    let (mut spec, mut listed) = (live.clone(), charts(live).to_vec());
    let Some(chart) = charts(wanted).first() else { return Ok(spec) };
    let version = chart["versions"].as_str().unwrap_or_default();
    match listed.iter_mut().find(|it| it["name"] == chart["name"]) {
        None => listed.push(chart.clone()),
        Some(entry) => {
            let range = entry["versions"].as_str().unwrap_or("*");
            let constraint = barbless_goformats::semver::Constraint::parse(range).ok();
            if constraint.zip(version.parse().ok()).is_some_and(|(range, version)| range.matches(&version)) {
                return Ok(spec);
            }
            let range = format!("{range} || {version}");
            if range.len() > VERSIONS_MAX {
                return Err(Code::BadArguments
                    .failure(format!("the PackageRepository lists too many versions of chart {}", chart["name"]))
                    .hint("replace them with a range in spec.charts[].versions"));
            }
            entry["versions"] = range.into();
        }
    }
    spec["charts"] = json!(listed);
    Ok(spec)
}

/// Checks that the operator would install the content with the digest `planned`. `published` is the package version in its catalog.
///
/// # Errors
/// `TagMoved`, if the catalog has pinned other content.
pub fn check_pin(published: &Value, planned: &str) -> Result<(), Failure> {
    match published["status"]["bundle"]["digest"].as_str() {
        Some(pinned) if pinned != planned => Err(Code::TagMoved
            .failure(format!("the version was published again as {planned}, and the operator installs {pinned}"))
            .hint("publish the change as a new version")),
        _ => Ok(()),
    }
}

/// The hooks that run on a schedule or when objects change, and so need an operator.
#[must_use]
pub fn background_hooks(hooks: &[HookDeclaration]) -> Vec<&str> {
    let needs_operator = |hook: &&HookDeclaration| {
        hook.schedules().next().is_some() || hook.kubernetes().any(|it| !it.execute_on_events.is_empty())
    };
    hooks.iter().filter(needs_operator).map(|hook| hook.name.as_str()).collect()
}

/// How a reconciliation without an operator has ended, if it has.
#[must_use]
pub fn outcome(app: &App) -> Option<Result<(), Failure>> {
    if app.is_finished() {
        return Some(Ok(()));
    }
    let is_deleting = app.input()?.observed.is_deleting;
    let Some(head) = app.lifecycle().head() else {
        if let Some(refusal) = app.refused_rollback() {
            return Some(Err(refusal.clone()));
        }
        return match app.unmet() {
            _ if is_deleting => None,
            [] => Some(Ok(())),
            unmet => Some(Err(Code::RequirementsNotMet.failure(unmet.join("; ")))),
        };
    };
    head.failure.clone().filter(|it| it.retry_after_ms.is_none() || head.failures >= ATTEMPTS).map(Err)
}

/// How far the operator is with the current generation of an Application.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress<'a> {
    /// It is working on it, or has not seen it yet.
    Working,
    /// The objects are applied, and ready if the spec says to wait.
    Applied,
    /// It is not getting further, for the reason with this code.
    Stalled(&'a str),
}

impl<'a> Progress<'a> {
    /// Reads an Application.
    #[must_use]
    pub fn of(application: &'a Value) -> Self {
        let status = &application["status"];
        let reason = |kind: &str, holds: &str| {
            let conditions = status["conditions"].as_array()?;
            conditions.iter().find(|it| it["type"] == kind && it["status"] == holds)?["reason"].as_str()
        };
        if status["observedGeneration"] != application["metadata"]["generation"] {
            return Self::Working;
        }
        let configured = Code::ConfigurationApplied.as_str();
        let is_applying = reason("Reconciling", "True")
            .is_some_and(|it| it == "Pending" || it == Code::SettingsChanged || it == Code::ApplyingManifests);
        let is_updating = reason(Code::UpdateInstalled.as_str(), "False").is_some();
        let is_waiting = reason(Code::DependenciesReady.as_str(), "False")
            .is_some_and(|it| [reason("Reconciling", "True"), reason("Stalled", "True")].contains(&Some(it)));
        if reason(configured, "True").is_some() && !is_applying && !is_updating && !is_waiting {
            return Self::Applied;
        }
        // A retry shows the failure of the attempt before it.
        let operations = status["tracking"]["report"]["operations"].as_array();
        if operations.into_iter().flatten().any(|it| it["status"] == "Progressing") {
            return Self::Working;
        }
        let held = reason(configured, "False").filter(|it| *it == Code::RolledBack && !is_applying);
        reason("Stalled", "True").or(held).map_or(Self::Working, Self::Stalled)
    }
}
