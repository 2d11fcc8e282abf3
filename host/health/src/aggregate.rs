//! One health of many objects: the worst wins.
//!
//! Only the objects themselves count, never their children. Hooks do not belong to the application, an object without a
//! check says nothing, and [`IGNORE_HEALTHCHECK_ANNOTATION`] takes an object out.

use serde_json::Value;

use crate::assess::Compatibility;
use crate::object::{IGNORE_HEALTHCHECK_ANNOTATION, Kind, annotation, is_hook, metadata_text};
use crate::verdict::{Health, Verdict};

/// How many objects a message names before it only counts.
const CAUSES_NAMED: usize = 3;

/// What is kept of one object of an application: its verdict, and which version of the object that is about.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    name: Box<str>,
    health: Option<Health>,
    /// UID and resource version; None if the object is not in the cluster.
    live: Option<(Box<str>, Box<str>)>,
    is_hook: bool,
    is_ignored: bool,
    is_application: bool,
}

impl Member {
    /// An object that is in the cluster, with what its check said.
    pub fn live(object: &Value, health: Option<Health>) -> Self {
        let version = (metadata_text(object, "uid").into(), metadata_text(object, "resourceVersion").into());
        Self { health, live: Some(version), ..Self::absent(object) }
    }

    /// An object that was rendered and is not in the cluster. The annotations that it was rendered with count.
    pub fn absent(rendered: &Value) -> Self {
        Self {
            name: name_of(rendered).into(),
            health: Some(Health::new(Verdict::Missing, "")),
            live: None,
            is_hook: is_hook(rendered),
            is_ignored: annotation(rendered, IGNORE_HEALTHCHECK_ANNOTATION) == Some("true"),
            is_application: is_application(rendered),
        }
    }

    /// The same object while nobody can tell whether or how it is in the cluster. One without a verdict stays without.
    #[must_use]
    pub fn unobserved(&self, health: &Health) -> Self {
        Self { health: self.health.as_ref().map(|_| health.clone()), live: Some(Default::default()), ..self.clone() }
    }

    /// `{group/}{Kind}:{namespace/}{name}`, as messages call it.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its own health, if it has one.
    pub fn health(&self) -> Option<&Health> {
        self.health.as_ref()
    }

    /// Whether it is left out of the health of the application: as a hook, or by its annotation.
    pub fn is_excluded(&self) -> bool {
        self.is_hook || self.is_ignored
    }

    /// Whether the verdict is about this very version of the object, so that the same check need not run again.
    pub fn is_current(&self, object: &Value) -> bool {
        self.live.as_ref().is_some_and(|(uid, version)| {
            !version.is_empty()
                && **version == *metadata_text(object, "resourceVersion")
                && **uid == *metadata_text(object, "uid")
        })
    }

    /// What it adds to the health of the application.
    fn contribution(&self, compatibility: Compatibility) -> Option<Verdict> {
        let verdict = self.health.as_ref().filter(|_| !self.is_excluded())?.status;
        let counts = match self.live {
            None => compatibility == Compatibility::Documented,
            // An application within an application that is about to be made, or of another version, is not to blame.
            Some(_) => !(self.is_application && matches!(verdict, Verdict::Missing | Verdict::Unknown)),
        };
        counts.then_some(verdict)
    }
}

/// The health of an application: that of its worst object, Healthy if there is none.
///
/// The message is empty, or names the objects that have the worst verdict: `Caused by apps/Deployment:shop/web`, at most
/// three of them in the order given, then `and 2 more`.
///
/// With [`Compatibility::ArgoCd`] an absent object does not count by itself; only an application of which no object is
/// there is Missing, with an empty message.
pub fn aggregate<'a>(members: impl IntoIterator<Item = &'a Member>, compatibility: Compatibility) -> Health {
    let mut worst = Verdict::Healthy;
    let mut causes = Vec::new();
    let mut total = 0_usize;
    let mut has_members = false;
    let mut has_live = false;

    for member in members.into_iter().filter(|member| !member.is_hook) {
        has_members = true;
        has_live |= member.live.is_some();
        let Some(verdict) = member.contribution(compatibility) else { continue };
        if verdict > worst {
            worst = verdict;
            causes.clear();
            total = 0;
        }
        if verdict == worst && verdict != Verdict::Healthy {
            total += 1;
            if causes.len() < CAUSES_NAMED {
                causes.push(member.name());
            }
        }
    }

    if compatibility == Compatibility::ArgoCd && has_members && !has_live && worst < Verdict::Missing {
        return Health::new(Verdict::Missing, "");
    }
    let mut message = String::new();
    if !causes.is_empty() {
        message = format!("Caused by {}", causes.join(", "));
        let more = total.saturating_sub(causes.len());
        if more > 0 {
            message.push_str(&format!(" and {more} more"));
        }
    }
    Health::new(worst, message)
}

fn is_application(object: &Value) -> bool {
    Kind::of(object).is_some_and(|kind| kind.group == "argoproj.io" && kind.kind == "Application")
}

/// `{group/}{Kind}:{namespace/}{name}`.
fn name_of(object: &Value) -> String {
    let with_slash = |text: &str| if text.is_empty() { String::new() } else { format!("{text}/") };
    let (group, kind) = Kind::of(object).map_or(("", ""), |kind| (kind.group, kind.kind));
    let namespace = metadata_text(object, "namespace");
    let name = metadata_text(object, "name");
    format!("{}{kind}:{}{name}", with_slash(group), with_slash(namespace))
}

#[cfg(test)]
mod tests;
