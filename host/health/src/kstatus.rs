//! The conventions of kstatus as a check for custom resources that have no other.
//!
//! kstatus itself calls every object Current that says nothing. Here such an object has no verdict.

use serde_json::Value;

use crate::object::{Fields, Kind, Reading};
use crate::verdict::{Health, Verdict};

/// Groups below `k8s.io` that the API server has without a definition. Others, such as the Gateway API, are custom.
const BUILT_IN_GROUPS: [&str; 13] = [
    "admissionregistration",
    "apiextensions",
    "apiregistration",
    "certificates",
    "coordination",
    "discovery",
    "events",
    "flowcontrol.apiserver",
    "networking",
    "node",
    "rbac.authorization",
    "scheduling",
    "storage",
];

pub(crate) fn applies_to(kind: Kind<'_>) -> bool {
    kind.group.contains('.') && !kind.group.strip_suffix(".k8s.io").is_some_and(|name| BUILT_IN_GROUPS.contains(&name))
}

pub(crate) fn assess(object: &Value) -> Option<Health> {
    judge(Fields::of(object)).unwrap_or_else(|malformed| Some(Health::new(Verdict::Unknown, malformed.to_string())))
}

fn judge(fields: Fields<'_>) -> Reading<Option<Health>> {
    let generation = fields.integer("metadata.generation")?;
    let outdated = |observed: Option<i64>| {
        let (generation, observed) = generation.zip(observed).filter(|(one, other)| one != other)?;
        let message = format!("generation is {generation}, but latest observed generation is {observed}");
        Some(Health::new(Verdict::Progressing, message))
    };
    let observed = fields.integer("status.observedGeneration")?;
    if let Some(health) = outdated(observed) {
        return Ok(Some(health));
    }
    let mut follows = observed.is_some();
    let mut ready = None;
    for condition in fields.items("status.conditions")? {
        let says = |verdict| -> Reading<Option<Health>> {
            let health = Health::new(verdict, condition.text("message")?);
            Ok(outdated(condition.integer("observedGeneration")?).or(Some(health)))
        };
        match (condition.text("type")?, condition.text("status")?) {
            ("Reconciling", "True") => return says(Verdict::Progressing),
            ("Stalled", "True") => return says(Verdict::Degraded),
            ("Reconciling" | "Stalled", _) => follows = true,
            ("Ready", "True") => ready = ready.or(says(Verdict::Healthy)?),
            ("Ready", _) => ready = ready.or(says(Verdict::Progressing)?),
            _ => {}
        }
    }
    Ok(ready.or_else(|| follows.then(|| Health::new(Verdict::Healthy, ""))))
}
