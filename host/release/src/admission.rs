//! Whether an Application may be created or changed.
//!
//! [`Review::triage`] admits what needs no package, so that finalizers, annotations and maintenance never depend on a
//! registry. For the rest the caller gathers [`Facts`], and [`Review::decide`] reports all violations together.

use std::collections::{BTreeSet, VecDeque};

use barbless_api::crd::FINALIZER;
use serde_json::Value;

use crate::approval::APPROVE_DELETION;
use barbless_package::attachment::AttachmentSpec;
use barbless_package::catalogue::{Meta, Published, SCAN_ANNOTATION, VersionId, text};
use barbless_package::configuration::Trust;
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::json::merge;
use barbless_package::manifest::gitops::lacks_object;
use barbless_package::package::requirement::{ModuleRequirement, Platform, Requirements};
use barbless_package::package::{Package, PackageType, Problem};
use barbless_package::reason::Code;
use barbless_package::request::{
    AWAIT_PACKAGE, FIELD_CONFLICTS, KEEP_SECRETS, TAKE_OVER, TAKE_OVER_ALLOW_CHANGES, TAKE_OVER_FROM,
};
use barbless_package::values::{SETTINGS, effective_settings};

#[cfg(test)]
mod tests;

/// A request to write an Application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Review {
    /// The object as it is to be.
    pub new: Value,
    /// The object as it is; absent for a creation.
    pub old: Option<Value>,
}

/// What a decision is made of, beside the request.
#[derive(Debug, Clone)]
pub struct Facts {
    /// The version that is asked for, or why there is none.
    pub package: Result<Package, Failure>,
    /// The platform in the namespace.
    pub platform: Platform,
    /// Package and requirements of other Applications of the namespace; those that this one leads to are enough.
    pub neighbours: Vec<(String, Requirements)>,
    /// An Application of this name is still being removed.
    pub removing: bool,
}

/// One reason to refuse.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    /// For example `spec.settings.replicas`.
    pub field: String,
    /// What is wrong with it.
    pub failure: Failure,
}

/// The answer: admitted if there are no violations.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Decision {
    /// Why not.
    pub violations: Vec<Violation>,
    /// Shown to the user either way.
    pub warnings: Vec<String>,
    /// The effective settings, if they fit the schema: `check-settings` of the package is still to be asked about them.
    pub settings: Option<Value>,
}

impl Decision {
    /// Adds a violation.
    pub fn refuse(&mut self, field: &str, failure: Failure) {
        let violation = Violation { field: field.to_owned(), failure };
        if !self.violations.contains(&violation) {
            self.violations.push(violation);
        }
    }

    /// All violations, one a line, each with its hint.
    #[must_use]
    pub fn message(&self) -> String {
        let line = |Violation { field, failure }: &Violation| {
            let hint = failure.hint.as_ref().map(|hint| format!(" ({hint})")).unwrap_or_default();
            format!("{field}: {}: {}{hint}", failure.reason, failure.message)
        };
        match self.violations.as_slice() {
            [one] => line(one),
            all => format!("{} violations:\n* {}", all.len(), all.iter().map(line).collect::<Vec<_>>().join("\n* ")),
        }
    }

    fn refuse_settings(&mut self, problems: Vec<Problem>) {
        for Problem { reason, path, message, hint, .. } in problems {
            let dot = if path.is_empty() || path.starts_with('[') { "" } else { "." };
            self.refuse(&format!("{SETTINGS}{dot}{path}"), Failure { hint, ..Failure::new(&reason, message) });
        }
    }
}

impl Review {
    /// The decision, if it needs no facts.
    #[must_use]
    pub fn triage(&self) -> Option<Decision> {
        let (new, old) = (&self.new, self.old.as_ref()?);
        if Meta::of(old).deleting {
            let warning = "the Application is being deleted: the change has no effect; create it again once it is gone";
            let warnings = (new["spec"] != old["spec"]).then(|| warning.to_owned()).into_iter().collect();
            return Some(Decision { warnings, ..Decision::default() });
        }
        let keeps_attachments =
            barbless_package::attachment::FIELDS.iter().all(|field| new["spec"][field] == old["spec"][field]);
        (VersionId::of(new) == VersionId::of(old) && self.keeps_settings_of(old) && keeps_attachments)
            .then(Decision::default)
    }

    /// The field with which the request starts an adoption or changes what it will do, if any. Such a request needs access to
    /// the records of the Helm release.
    #[must_use]
    pub fn take_over_change(&self) -> Option<String> {
        let (new, old) = (&self.new, self.old.as_ref().unwrap_or(&Value::Null));
        let (after, before) = (&new["metadata"]["annotations"], &old["metadata"]["annotations"]);
        let field = |key: &str| format!("metadata.annotations[{key}]");
        let switches = [TAKE_OVER, TAKE_OVER_ALLOW_CHANGES];
        if let Some(key) = switches.into_iter().find(|key| after[*key] == "true" && before[*key] != "true") {
            return Some(field(key));
        }
        if !after[TAKE_OVER_FROM].is_null() && after[TAKE_OVER_FROM] != before[TAKE_OVER_FROM] {
            return Some(field(TAKE_OVER_FROM));
        }
        // After its first successful apply, the release is the Application's own.
        if after[TAKE_OVER] != "true" || !old["status"]["currentVersion"].is_null() || Meta::of(old).deleting {
            return None;
        }
        let decisions = [APPROVE_DELETION, FIELD_CONFLICTS, KEEP_SECRETS];
        let changed = decisions.into_iter().find(|key| !after[*key].is_null() && after[*key] != before[*key]);
        changed.map(field).or_else(|| (new["spec"] != old["spec"]).then(|| "spec".to_owned()))
    }

    /// Checks everything that can be checked.
    #[must_use]
    pub fn decide(&self, facts: &Facts) -> Decision {
        let mut decision = Decision::default();
        if let Err(bad) = ApplicationId::new(text(&self.new, "/metadata/namespace"), text(&self.new, "/metadata/name"))
        {
            decision.refuse(
                "metadata.name",
                Code::BadName
                    .failure(bad.to_string())
                    .hint("the name is used in the names of the application's objects"),
            );
        }
        if facts.removing {
            let failure = Code::RemovalInProgress.failure("an Application of this name is still being removed");
            decision
                .refuse("metadata.name", failure.hint("wait until it is gone; `barbless why` says what it waits for"));
        }
        match &facts.package {
            Ok(package) => match package.expect_type(PackageType::Application) {
                Ok(()) => {
                    self.check_settings(package, &mut decision);
                    check_requirements(package, facts, self.may_come_first(), &mut decision);
                }
                Err(failure) => decision.refuse("spec.packageName", failure),
            },
            Err(failure) if self.awaits_package(failure) => {
                decision.warnings.push(format!("the Application will wait for its package: {}", failure.message));
            }
            Err(failure) => {
                let field = match Code::parse(&failure.reason) {
                    Some(Code::RepositoryNotFound) => "spec.packageRepositoryName",
                    Some(Code::PackageNotFound) => "spec.packageName",
                    Some(Code::BadName) => "spec",
                    _ => "spec.packageVersion",
                };
                decision.refuse(field, failure.clone());
            }
        }
        decision
    }

    /// Refuses new attachments that are malformed, or that the grant denies whatever their content.
    pub fn check_attachments(&self, trust: Option<&Trust>, decision: &mut Decision) {
        let spec = AttachmentSpec::of(&self.new["spec"]);
        if self.old.as_ref().is_some_and(|old| AttachmentSpec::of(&old["spec"]) == spec) {
            return;
        }
        let checked = spec.parse().and_then(|all| trust.map_or(Ok(()), |it| it.attachments().check_kinds(&all)));
        checked.unwrap_or_else(|failure| decision.refuse("spec", failure));
    }

    /// Whether what it needs may arrive after it. A tool that dry-runs all its objects before it applies one would otherwise never
    /// create them. Velero restores Applications before repositories, and with their finalizer.
    fn may_come_first(&self) -> bool {
        self.new["metadata"]["annotations"][AWAIT_PACKAGE] == "true"
            || (self.old.is_none() && Meta::of(&self.new).finalizers.iter().any(|it| it == FINALIZER))
    }

    fn awaits_package(&self, failure: &Failure) -> bool {
        self.may_come_first() && (lacks_object(&failure.reason) || failure.retry_after_ms.is_some())
    }

    /// The installed version, if the settings change while the requested one cannot be fetched for this reason. Only the
    /// webhook compares immutable fields across versions, so it then uses the installed schema.
    #[must_use]
    pub fn version_to_compare(&self, failure: &Failure) -> Option<VersionId> {
        VersionId::installed(
            self.old.as_ref().filter(|old| self.awaits_package(failure) && !self.keeps_settings_of(old))?,
        )
    }

    /// Refuses a change of the fields that are immutable in that version.
    pub fn check_immutable(&self, installed: Result<Package, Failure>, decision: &mut Decision) {
        let mut checked = Decision::default();
        match installed {
            Ok(package) => self.check_settings(&package, &mut checked),
            Err(failure) => decision.refuse(SETTINGS, failure),
        }
        decision
            .violations
            .extend(checked.violations.into_iter().filter(|it| it.failure.reason == Code::FieldImmutable));
    }

    fn keeps_settings_of(&self, old: &Value) -> bool {
        settings_of(&self.new) == settings_of(old) && sources_of(&self.new) == sources_of(old)
    }

    fn check_settings(&self, package: &Package, decision: &mut Decision) {
        if !sources_of(&self.new).is_empty() {
            return self.check_partial_settings(package, decision);
        }
        let mut settings = settings_of(&self.new);
        let previous = self.previous(package);
        // Rules with `oldSelf` are of one schema; frozen fields stay frozen across versions.
        let comparable = previous.as_ref().filter(|(_, same_version)| *same_version).map(|(previous, _)| previous);
        decision.settings =
            effective_settings(package, &settings, comparable).map_err(|it| decision.refuse_settings(it)).ok();
        if let (Some(schema), Some((previous, _))) = (&package.settings_schema, &previous) {
            let filled = schema.fill_defaults(SETTINGS, &mut settings);
            let checked = filled.and_then(|()| schema.check_immutable(SETTINGS, previous, &settings));
            decision.refuse_settings(checked.err().unwrap_or_default());
        }
    }

    /// Reports only what no source in `spec.settingsFrom` could correct.
    fn check_partial_settings(&self, package: &Package, decision: &mut Decision) {
        let inline = settings_of(&self.new);
        let mut problems = effective_settings(package, &inline, None).err().unwrap_or_default();
        problems.retain(|it| it.reason == Code::UnknownKey || it.reason == Code::SettingsWithoutSchema);
        if let (Some(schema), Some((previous, _))) = (&package.settings_schema, self.previous(package)) {
            let mut settings = previous.clone();
            merge(&mut settings, &inline);
            problems.extend(schema.check_immutable(SETTINGS, &previous, &settings).err().unwrap_or_default());
        }
        decision.refuse_settings(problems);
    }

    /// The settings that were applied last, or else those of the old spec; and whether they are of the same version.
    fn previous(&self, package: &Package) -> Option<(Value, bool)> {
        let (old, wanted) = (self.old.as_ref()?, VersionId::of(&self.new).ok());
        if let Some(applied) = old.pointer("/status/lastAppliedConfiguration") {
            // The status hides sensitive values. The old spec has them, unless they came from a Secret; those count as unchanged.
            let mut known = settings_of(if sources_of(old).is_empty() { old } else { &self.new });
            merge(&mut known, &settings_of(old));
            if let Some(schema) = &package.settings_schema {
                // Without its default a hidden value is only left out of the comparison.
                let _ = schema.fill_defaults(SETTINGS, &mut known);
            }
            return Some((
                barbless_package::values::sensitive::restore(applied, &known)?,
                VersionId::installed(old) == wanted,
            ));
        }
        let (mut settings, same_version) = (settings_of(old), VersionId::of(old).ok() == wanted);
        if let Some(schema) = package.settings_schema.as_ref().filter(|_| same_version) {
            // Settings whose defaults are too large were never applied, so they freeze nothing.
            schema.fill_defaults(SETTINGS, &mut settings).ok()?;
        }
        Some((settings, same_version))
    }
}

fn sources_of(application: &Value) -> &[Value] {
    application["spec"]["settingsFrom"].as_array().map_or(&[], Vec::as_slice)
}

fn settings_of(application: &Value) -> Value {
    application.pointer("/spec/settings").filter(|it| !it.is_null()).cloned().unwrap_or_else(|| serde_json::json!({}))
}

/// Whether the catalogue offers a version of a repository that is scanned.
///
/// # Errors
/// `PackageNotFound`, `VersionNotFound` or `VersionIsDraft`.
pub fn offered(id: &VersionId, has_package: bool, version: Option<&Published>) -> Result<(), Failure> {
    let (reason, message) = match version {
        Some(Published { draft: None, .. }) => return Ok(()),
        Some(Published { draft: Some(why), meta, .. }) => {
            (Code::VersionIsDraft.as_str(), format!("ApplicationPackageVersion '{}' is a draft: {why}", meta.name))
        }
        None if has_package => {
            (Code::VersionNotFound.as_str(), format!("there is no ApplicationPackageVersion for {id}"))
        }
        None => (Code::PackageNotFound.as_str(), format!("there is no ApplicationPackage '{}'", id.package())),
    };
    let scan = format!("kubectl annotate --overwrite packagerepository {} {SCAN_ANNOTATION}=$RANDOM", id.repository());
    Err(Failure::new(reason, message).hint(format!("`kubectl get apv` lists versions; `{scan}` scans for new ones")))
}

fn check_requirements(package: &Package, facts: &Facts, may_wait: bool, decision: &mut Decision) {
    let (name, requirements) = (&package.manifest.name, &package.manifest.requirements);
    for unmet in requirements.unmet(&facts.platform.clone().seen_by(name)) {
        if may_wait {
            decision.warnings.push(format!("the Application will wait for its requirements: {unmet}"));
        } else {
            decision.refuse("spec.packageVersion", Failure::new(&unmet.reason, unmet.to_string()));
        }
    }
    if let Some(cycle) = cycle(name, requirements, facts) {
        let failure =
            Code::DependencyCycle.failure(format!("packages would require each other: {}", cycle.join(" -> ")));
        decision.refuse("spec.packageVersion", failure.hint("once one is suspended, none could be installed again"));
    }
}

/// What must be installed first: one of each group. Conditional requirements and `noneOf` wait for nothing.
pub fn needs(requirements: &Requirements) -> impl Iterator<Item = &[ModuleRequirement]> {
    let modules = &requirements.modules;
    modules.mandatory.chunks(1).chain(modules.any_of.iter().map(|group| group.modules.as_slice()))
}

/// The shortest chain by which a package waits for itself if the namespace is installed from nothing.
fn cycle<'a>(name: &'a str, own: &'a Requirements, facts: &'a Facts) -> Option<Vec<&'a str>> {
    fn awaited<'a>(requirements: &'a Requirements, there: &BTreeSet<&str>) -> Vec<&'a str> {
        let open = needs(requirements).filter(|group| !group.iter().any(|it| there.contains(it.name.as_str())));
        open.flatten().map(|it| it.name.as_str()).collect()
    }
    let mut there: BTreeSet<&str> = facts.platform.modules.keys().map(String::as_str).collect();
    while let Some((next, _)) =
        facts.neighbours.iter().find(|(name, it)| !there.contains(name.as_str()) && awaited(it, &there).is_empty())
    {
        there.insert(next);
    }
    let (mut chains, mut visited) = (VecDeque::from([(vec![name], own)]), BTreeSet::new());
    while let Some((chain, requirements)) = chains.pop_front() {
        for next in awaited(requirements, &there).into_iter().filter(|next| visited.insert(*next)) {
            let chain = [&chain[..], &[next]].concat();
            if next == name {
                return Some(chain);
            }
            chains.extend(facts.neighbours.iter().filter(|(name, _)| name == next).map(|(_, it)| (chain.clone(), it)));
        }
    }
    None
}
