//! Decides whether adopting a Helm release would disturb it.

use serde_json::{Value, json};

use crate::application::ApplicationInput;
use crate::release::data_loss::holds_data;
use crate::release::forecast::{Foreseen, PlannedChange, Role};
use crate::release::{Plan, ReleaseObject};
use barbless_package::failure::Failure;
use barbless_package::package::Package;
use barbless_package::reason::Code;
use barbless_package::request::{FIELD_CONFLICTS, TAKE_OVER_ALLOW_CHANGES};

/// Differences listed in a failure. The message has to fit into a condition.
const LISTED_MAX: usize = 20;

/// An adoption that has not succeeded yet.
#[derive(Debug)]
pub struct Adoption<'a> {
    /// The name and the version of the chart in Helm's current revision.
    pub chart: &'a (String, String),
    /// Whether that revision succeeded.
    pub is_deployed: bool,
    /// The objects of that revision.
    pub objects: &'a [ReleaseObject],
    /// Its user-supplied values.
    pub values: &'a Value,
    /// Whether the user accepts disruptive changes.
    pub allows_changes: bool,
}

impl Adoption<'_> {
    /// Whether only the owner of the release changes. Upgrade hooks then have no reason to run.
    #[must_use]
    pub fn skips_hooks(&self, package: &Package, input: &ApplicationInput) -> bool {
        // Flux appends the digest or the commit of its source as build metadata.
        let version = package.manifest.version.to_string();
        !self.allows_changes
            && self.is_deployed
            && !(input.requests.upgrade.is_some() && self.changes_values(input))
            && self.chart.1.trim_start_matches('v').split('+').next() == version.split('+').next()
    }

    fn changes_values(&self, input: &ApplicationInput) -> bool {
        let adopted = Value::Object(self.values.as_object().cloned().unwrap_or_default());
        let mut values = if input.requests.resets_values { json!({}) } else { adopted.clone() };
        barbless_package::json::merge(&mut values, input.settings());
        values != adopted
    }

    /// Judges a plan by its dry run.
    ///
    /// # Errors
    /// `AdoptionBlocked` if the plan would stop halfway, or would be disruptive without the user's consent.
    pub fn check(&self, plan: &Plan, foreseen: &[Foreseen]) -> Result<(), Failure> {
        let (mut lines, mut hints) = (Vec::new(), Vec::new());
        for object in foreseen {
            let (differences, hint) = match obstacle(object) {
                Some((difference, hint)) => (vec![difference], hint),
                None if self.allows_changes => continue,
                None => (self.disruptions(plan, object), self.disruption_hint()),
            };
            if !differences.is_empty() && !hints.contains(&hint) {
                hints.push(hint);
            }
            lines.extend(differences.iter().map(|difference| format!("  {}: {difference}", object.target)));
        }
        if lines.is_empty() {
            return Ok(());
        }
        if lines.len() > LISTED_MAX {
            let more = lines.split_off(LISTED_MAX).len();
            lines.push(format!("  and {more} more"));
        }
        let message = format!(
            "Helm release '{}' cannot be adopted unchanged:\n{}",
            plan.application.release_name(),
            lines.join("\n")
        );
        Err(Code::AdoptionBlocked.failure(message).hint(hints.join("; ")))
    }

    fn disruptions(&self, plan: &Plan, object: &Foreseen) -> Vec<String> {
        let Foreseen { target, role, outlook, before, after, .. } = object;
        match (outlook, before, after) {
            // A finished hook is replaced whenever it runs again.
            _ if matches!(role, Role::Hook(_)) && matches!(target.gvk.kind.as_str(), "Job" | "Pod") => Vec::new(),
            (PlannedChange::Recreated(_), ..)
                if matches!(role, Role::Hook(_)) && !target.gvk.is_core("Secret") && !holds_data(&target.gvk) =>
            {
                Vec::new()
            }
            (PlannedChange::Applied, Some(live), Some(after))
                if matches!(role, Role::Hook(_)) && target.gvk.is_core("Secret") =>
            {
                Vec::from_iter((live["data"] != after["data"]).then(|| "its data would change".to_owned()))
            }
            (PlannedChange::Untried(_), Some(_), _) => {
                vec!["may change: its dry run depends on an earlier step".to_owned()]
            }
            (PlannedChange::Deleted, ..) => vec!["would be deleted".to_owned()],
            (PlannedChange::Recreated(why), ..) => vec![format!("would be recreated: {why}")],
            (PlannedChange::Applied, Some(live), Some(after)) => {
                let Some(wanted) = plan.objects().find(|it| it.target == *target) else { return Vec::new() };
                let of_helm = self.objects.iter().rfind(|it| it.target == *target);
                super::disruptive_changes(wanted, of_helm.map_or(&Value::Null, |it| &it.object), live, after)
            }
            _ => Vec::new(),
        }
    }

    fn disruption_hint(&self) -> String {
        let (chart, version) = self.chart;
        format!(
            "adopt with the installed chart ({chart} {version}) and change settings afterwards, and give generated \
             passwords and certificates their current values in spec.settings; move the patches of a post-renderer to \
             spec.patches or --attach; or accept these changes with the annotation \
             {TAKE_OVER_ALLOW_CHANGES}: \"true\""
        )
    }
}

/// Why an object cannot be applied at all, and the remedy. Messages of the API server are left out: they quote values.
fn obstacle(object: &Foreseen) -> Option<(String, String)> {
    let (difference, hint) = match &object.outlook {
        PlannedChange::Conflict => {
            let open = object.fields.iter().filter(|it| it.settlement.is_none());
            let fields: Vec<_> = open.map(|it| format!("{} was changed by {:?}", it.field, it.manager)).collect();
            let hint = format!(
                "put the live values into spec.settings, or take or yield the fields with the annotation {FIELD_CONFLICTS}"
            );
            return Some((fields.join(", "), hint));
        }
        PlannedChange::Refused { reason, message } => match Code::parse(reason) {
            Some(Code::ObjectNotOwned) => (message.clone(), "delete the object, or remove it from the release"),
            Some(Code::UnsafeDefinition) => (message.clone(), "use a chart whose CRD has all installed versions"),
            // A new object may depend on another new one, which a dry run does not create.
            _ if object.before.is_none() => return None,
            Some(Code::ImmutableField) => (
                format!("an immutable field would change; the differences are in {}", changed_fields(object)),
                "use the chart version and values that Helm installed, or delete the object so that it is recreated",
            ),
            _ => match super::rejection::causes(message).as_slice() {
                [] => (
                    format!(
                        "the API server rejects the change ({reason}); the differences are in {}",
                        changed_fields(object)
                    ),
                    "check spec.settings, and that the operator may patch the object",
                ),
                causes => (
                    format!("the API server rejects the change ({reason}): {}", causes.join(", ")),
                    "correct these fields with `helm upgrade` first, or in spec.settings; server-side apply rejects \
                     duplicate list entries and unknown fields that client-side apply accepts",
                ),
            },
        },
        _ => return None,
    };
    Some((difference, hint.to_owned()))
}

fn changed_fields(object: &Foreseen) -> String {
    let fields = object.before.iter().zip(&object.after).flat_map(|(live, wanted)| super::changed_fields(live, wanted));
    let fields: Vec<_> = fields.take(LISTED_MAX).collect();
    if fields.is_empty() { "metadata or removed fields".to_owned() } else { fields.join(", ") }
}
