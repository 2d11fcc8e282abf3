//! Renaming an Application: a new one continues the release that a deleted one has kept.
//!
//! The new Application plans an ordinary upgrade from the records of the former one. The first step of that plan is the
//! [`Rename`]. The rename is unfinished until the new Application has begun a revision of its own.

use std::collections::BTreeSet;

use super::adoption::disruptive_changes;
use super::data_loss::claim_templates;
use super::scope::GuardedWrite;
use super::{Plan, ReleaseObject, ReleaseStatus, identity_of};
use crate::release::comparison::Released;
use barbless_package::failure::Failure;
use barbless_package::grant::{Permission, Verb, matches_glob};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_package::request::{TAKE_OVER, TAKE_OVER_ALLOW_CHANGES};

/// Pause before a refused Application looks at the release again, in milliseconds.
const RETRY_MS: u64 = 5_000;
/// Objects or changes that a message lists.
const LISTED_MAX: usize = 20;

/// The step of a plan that gives the records and objects of a release to the plan's application.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rename {
    /// The Applications that had the release. There are several only if an earlier rename is unfinished.
    pub former: Vec<ApplicationId>,
    /// The newest revision.
    pub revision: u32,
    /// The objects and Helm hooks of the release.
    pub objects: BTreeSet<ObjectRef>,
    /// The other objects that hooks have written.
    pub hook_objects: BTreeSet<ObjectRef>,
}

impl Rename {
    /// The note in the plan.
    #[must_use]
    pub fn describe(&self) -> String {
        let former = Vec::from_iter(self.former.iter().map(|it| format!("'{}'", it.name()))).join(" and ");
        let step = format!("the release is first taken over from Application {former}, with its records and objects");
        if self.hook_objects.is_empty() {
            return step;
        }
        let written = shortened(self.hook_objects.iter().map(ToString::to_string).collect());
        format!("{step}, and with what its hooks wrote: {}", written.join(", "))
    }
}

/// The newest revision of a release that is to be renamed.
#[derive(Debug, Clone, Copy)]
pub struct KeptRevision<'a> {
    /// The name of its package.
    pub package: &'a str,
    /// Its status.
    pub status: ReleaseStatus,
    /// Whether the operator wrote it, with the identity of the release.
    pub is_of_operator: bool,
}

/// Why an Application does not get the release of another one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Obstacle<'a> {
    /// It has not asked for it.
    NotRequested,
    /// The other one exists, if only while it is being deleted.
    Exists,
    /// The release was uninstalled, and only its generated values are saved.
    Uninstalled,
    /// The release is of this other package.
    OtherPackage(&'a str),
    /// Its last revision has not succeeded, or is not the operator's.
    NotDeployed,
    /// A record has no valid signature, which the rename would give it.
    NotAuthentic,
}

impl<'a> KeptRevision<'a> {
    /// What keeps an Application of this package from continuing it.
    #[must_use]
    pub fn obstacle(&self, package: &str) -> Option<Obstacle<'a>> {
        if self.package != package {
            return Some(Obstacle::OtherPackage(self.package));
        }
        (self.status != ReleaseStatus::Deployed || !self.is_of_operator).then_some(Obstacle::NotDeployed)
    }
}

impl Obstacle<'_> {
    /// The failure of an Application whose release name the Application `other` has.
    #[must_use]
    pub fn failure(self, release: &str, other: &str) -> Failure {
        let state = match self {
            Self::NotRequested => String::new(),
            Self::Exists => ", which still exists".to_owned(),
            Self::Uninstalled => ", which has uninstalled it and left its generated values".to_owned(),
            Self::OtherPackage(package) => format!(" of package '{package}'"),
            Self::NotDeployed => ", and its last revision is not one that the operator has deployed".to_owned(),
            Self::NotAuthentic => ", and one of its records was not signed by this operator".to_owned(),
        };
        let remedy = match self {
            Self::NotRequested => format!(
                "to rename '{other}', delete it with deletionPolicy Orphan, and set the annotation {TAKE_OVER} to \"true\" here"
            ),
            Self::Exists => format!("to rename '{other}', set its spec.deletionPolicy to Orphan, and then delete it"),
            Self::Uninstalled => format!(
                "to keep the data, let '{other}' install the release again, and delete it with deletionPolicy Orphan; to \
                 install afresh, delete its PVCs and the Secret sh.helm.release.v1.{release}.suspended"
            ),
            Self::OtherPackage(_) => "use that package".to_owned(),
            Self::NotDeployed | Self::NotAuthentic => {
                format!("create '{other}' again, wait until it is ready, and delete it with deletionPolicy Orphan")
            }
        };
        let failure = Code::ReleaseOfApplication
            .failure(format!("release '{release}' belongs to Application '{other}'{state}"))
            .hint(format!("{remedy}; or create this Application with another spec.release.name"));
        Failure { retry_after_ms: Some(RETRY_MS), ..failure }
    }
}

/// Checks the plan of a rename against the deployed objects. Templates may use the name of the Application, and a workload
/// that is named after it would start on an empty volume.
///
/// # Errors
/// `AdoptionBlocked` if the plan drops an object or a claim template. Also if it restarts Pods or changes the key of a Secret,
/// unless the user allows changes.
pub fn check_plan(
    plan: &Plan,
    deployed: &[ReleaseObject],
    secret_changes: &BTreeSet<GuardedWrite>,
    allows_changes: bool,
) -> Result<(), Failure> {
    let mut losses = Vec::from_iter(plan.prune.iter().chain(&plan.kept).map(|it| format!("it would drop {it}")));
    let mut changes = Vec::from_iter(secret_changes.iter().map(|it| format!("it would {it}")));
    for wanted in plan.objects().filter(|it| !it.target.gvk.is_core("Secret")) {
        let target = &wanted.target;
        let Some(before) = deployed.iter().find(|it| identity_of(&it.target) == identity_of(target)) else { continue };
        let templates = BTreeSet::from_iter(claim_templates(&wanted.object));
        let unused = claim_templates(&before.object).filter(|it| !templates.contains(it));
        losses.extend(unused.map(|it| format!("{target} would no longer use the PVCs {it}-*")));
        let disruptions = disruptive_changes(wanted, &before.object, &before.object, &wanted.object);
        changes.extend(disruptions.iter().map(|it| format!("{target}: {it}")));
    }
    let remedy = "rename with the installed version and settings, and change them afterwards";
    if !losses.is_empty() {
        let hint = format!("{remedy}; a release whose objects are named after the Application cannot be renamed");
        return Err(blocked(plan, losses).hint(hint));
    }
    if !changes.is_empty() && !allows_changes {
        let hint = format!("{remedy}; or accept these changes with the annotation {TAKE_OVER_ALLOW_CHANGES}: \"true\"");
        return Err(blocked(plan, changes).hint(hint));
    }
    Ok(())
}

fn blocked(plan: &Plan, lines: Vec<String>) -> Failure {
    let release = plan.application.release_name();
    let lines = shortened(lines).join("\n  ");
    Code::AdoptionBlocked.failure(format!("release '{release}' cannot be renamed unchanged:\n  {lines}"))
}

fn shortened(mut lines: Vec<String>) -> Vec<String> {
    if lines.len() > LISTED_MAX {
        let more = lines.split_off(LISTED_MAX).len();
        lines.push(format!("and {more} more"));
    }
    lines
}

/// The revision that the plan of a rename is compared with. A rename needs a revision even if no object changes.
#[must_use]
pub fn compared(released: Released) -> Released {
    Released { digest: String::new(), set_aside: None, ..released }
}

/// Whether hooks with these permissions may have written objects of this kind.
#[must_use]
pub fn is_writable(permissions: &[Permission], gvk: &Gvk) -> bool {
    let lists = |patterns: &[String], name: &str| patterns.iter().any(|it| matches_glob(it, name));
    permissions.iter().any(|it| {
        it.verbs.iter().any(|verb| matches!(verb, Verb::Create | Verb::Apply | Verb::Patch))
            && lists(&it.api_groups, &gvk.group)
            && lists(&it.kinds, &gvk.kind)
    })
}
