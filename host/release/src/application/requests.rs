//! Reads the requests in the annotations of an Application or Module.

use std::collections::{BTreeMap, BTreeSet};

use super::{ApplicationInput, CommandRequest, Confirmation};
use crate::approval::{APPROVE_DELETION, approved_id};
use crate::release::{conflict, rendering};
use barbless_package::limits::FIELD_CONFLICTS_BYTES;
use barbless_package::reason::Code;
use barbless_package::request::refused::RefusedRequest;
use barbless_package::request::{
    COMMAND, CONFIRMED_PLAN, FIELD_CONFLICTS, FORCE_CONFLICTS, KEEP_SECRETS, RESET_VALUES, RETRY, ROLLBACK_CLEARED,
    ROLLBACK_TO, SKIP_DELETE_HOOKS, SKIP_HOOKS, TAKE_OVER, TAKE_OVER_ALLOW_CHANGES, TAKE_OVER_FROM, UNDO_UPGRADE,
    UPGRADE,
};

/// What goes back with a rollback that undoes a failed upgrade.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum UndoExtent {
    /// The spec still asks for the upgrade, so the rollback holds.
    Objects,
    /// The spec is that of the restored revision.
    Spec,
}

impl UndoExtent {
    /// The value of [`UNDO_UPGRADE`].
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Objects => "objects",
            Self::Spec => "spec",
        }
    }
}

/// All requests of one object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AnnotationRequests {
    /// [`SKIP_DELETE_HOOKS`].
    pub skip_delete_hooks: bool,
    /// [`SKIP_HOOKS`], sorted and without duplicates.
    pub skip_hooks: Vec<String>,
    /// [`RETRY`].
    pub retry: String,
    /// [`ROLLBACK_TO`].
    pub rollback_to: Option<u32>,
    /// [`ROLLBACK_CLEARED`].
    pub rollback_cleared: Option<String>,
    /// [`UNDO_UPGRADE`].
    pub undo: Option<UndoExtent>,
    /// [`UPGRADE`].
    pub upgrade: Option<String>,
    /// [`FORCE_CONFLICTS`].
    pub forces_conflicts: bool,
    /// [`RESET_VALUES`].
    pub resets_values: bool,
    /// [`TAKE_OVER`].
    pub take_over: bool,
    /// [`TAKE_OVER_ALLOW_CHANGES`].
    pub adoption_allows_changes: bool,
    /// [`TAKE_OVER_FROM`].
    pub take_over_from: Option<String>,
    /// [`KEEP_SECRETS`].
    pub keeps_secrets: bool,
    /// The items of [`barbless_package::request::ROTATE_SECRETS`].
    pub rotations: BTreeSet<String>,
    /// The ID in [`APPROVE_DELETION`].
    pub deletion_approval: Option<String>,
    /// [`FIELD_CONFLICTS`], which is valid or empty.
    pub field_conflicts: String,
    /// [`CONFIRMED_PLAN`].
    pub confirmation: Option<Confirmation>,
    /// [`COMMAND`].
    pub command: Option<CommandRequest>,
}

impl AnnotationRequests {
    /// Returns the valid requests, and why the others are refused. A refused one counts as not made.
    #[must_use]
    pub fn read(annotations: &BTreeMap<String, String>) -> (Self, Vec<RefusedRequest>) {
        let mut refused = Vec::new();
        let text = |name: &str| annotations.get(name).map(String::as_str);
        let mut yes = |name: &str| match text(name) {
            None | Some("false" | "") => false,
            Some("true") => true,
            Some(value) => {
                refused.push(refusal(name, value, "neither true nor false", "set it to \"true\", or remove it"));
                false
            }
        };
        let skip_delete_hooks = yes(SKIP_DELETE_HOOKS);
        let take_over = yes(TAKE_OVER);
        let adoption_allows_changes = yes(TAKE_OVER_ALLOW_CHANGES);
        let keeps_secrets = yes(KEEP_SECRETS);
        let forces_conflicts = yes(FORCE_CONFLICTS);
        let resets_values = yes(RESET_VALUES);
        let rollback_to = text(ROLLBACK_TO).and_then(|value| {
            // A sign or a space is no number of Helm's.
            let digits = !value.is_empty() && value.bytes().all(|byte| byte.is_ascii_digit());
            let number = value.parse().ok().filter(|_| digits);
            if number.is_none() {
                let hint = "use a revision number, or \"0\" for the previous revision";
                refused.push(refusal(ROLLBACK_TO, value, "not a revision number", hint));
            }
            number
        });
        let undo = text(UNDO_UPGRADE).filter(|it| !it.is_empty()).and_then(|value| {
            let extent = [UndoExtent::Objects, UndoExtent::Spec].into_iter().find(|it| it.as_str() == value);
            if extent.is_none() {
                refused.push(refusal(UNDO_UPGRADE, value, "neither objects nor spec", "remove it"));
            }
            extent
        });
        let field_conflicts = text(FIELD_CONFLICTS).filter(|value| {
            let fits = value.len() <= FIELD_CONFLICTS_BYTES;
            if !fits {
                let message = format!("it has {} bytes; the limit is {FIELD_CONFLICTS_BYTES}", value.len());
                let failure = Code::BadAnnotation.failure(message).hint("use fewer rules");
                refused.push(RefusedRequest { place: FIELD_CONFLICTS.to_owned(), failure });
            }
            fits
        });
        let field_conflicts = field_conflicts.filter(|text| match conflict::read(text) {
            Ok(_) => true,
            Err(failure) => {
                refused.push(RefusedRequest { place: FIELD_CONFLICTS.to_owned(), failure });
                false
            }
        });
        let named = text(SKIP_HOOKS).unwrap_or_default().split(',').map(str::trim).filter(|name| !name.is_empty());
        let (attached, skip_hooks): (BTreeSet<String>, BTreeSet<String>) =
            named.map(str::to_owned).partition(|name| barbless_package::attachment::owner(name).is_some());
        if let Some(name) = attached.first() {
            let failure = barbless_package::attachment::not_skippable(name);
            refused.push(RefusedRequest { place: SKIP_HOOKS.to_owned(), failure });
        }
        let confirmation = text(CONFIRMED_PLAN).and_then(|value| {
            let confirmation = Confirmation::read(value);
            if confirmation.is_none() {
                let hint = "remove it, and use the command of the operator's version";
                refused.push(refusal(CONFIRMED_PLAN, value, "not a plan that this operator can read", hint));
            }
            confirmation
        });
        let command = text(COMMAND).and_then(|value| {
            let command = serde_json::from_str(value).ok();
            if command.is_none() {
                refused.push(refusal(COMMAND, value, "not a request that this operator can read", "remove it"));
            }
            command
        });
        let requests = Self {
            command,
            skip_delete_hooks,
            skip_hooks: skip_hooks.into_iter().collect(),
            retry: text(RETRY).unwrap_or_default().to_owned(),
            rollback_to,
            rollback_cleared: text(ROLLBACK_CLEARED).map(str::to_owned),
            undo,
            upgrade: text(UPGRADE).filter(|it| !it.is_empty()).map(str::to_owned),
            forces_conflicts,
            resets_values,
            take_over,
            adoption_allows_changes,
            take_over_from: text(TAKE_OVER_FROM).filter(|it| !it.is_empty()).map(str::to_owned),
            keeps_secrets,
            rotations: rendering::rotation_requests(annotations),
            deletion_approval: text(APPROVE_DELETION).map(|it| approved_id(it).to_owned()),
            field_conflicts: field_conflicts.unwrap_or_default().to_owned(),
            confirmation,
        };
        (requests, refused)
    }

    /// Whether an annotation is the approval or the single-use request with this ID.
    #[must_use]
    pub fn has_id(name: &str, value: &str, id: &str) -> bool {
        match name {
            APPROVE_DELETION => approved_id(value) == id,
            CONFIRMED_PLAN => Confirmation::read(value).is_some_and(|it| it.id() == id),
            FORCE_CONFLICTS | UNDO_UPGRADE | TAKE_OVER => id == name,
            ROLLBACK_TO => value.parse().is_ok_and(|it| rollback_id(it) == id),
            UPGRADE => upgrade_id(value) == id,
            _ => false,
        }
    }
}

impl ApplicationInput {
    /// The IDs of the requests that a reconciliation uses up, in the order in which they are removed. A command waits for the
    /// last one. In maintenance nothing is applied, so an upgrade stays requested.
    pub fn single_use_ids(&self) -> impl Iterator<Item = String> {
        let requests = &self.requests;
        let confirmation = requests.confirmation.as_ref().filter(|it| !it.is_for_uninstall());
        let of_apply = [
            requests.undo.map(|_| UNDO_UPGRADE.to_owned()),
            requests.forces_conflicts.then(|| FORCE_CONFLICTS.to_owned()),
            requests.upgrade.as_deref().map(upgrade_id),
        ];
        let of_apply = of_apply.into_iter().flatten().filter(|_| !self.is_in_maintenance());
        confirmation.map(|it| it.id().to_owned()).into_iter().chain(of_apply)
    }
}

pub(super) fn rollback_id(revision: u32) -> String {
    format!("{ROLLBACK_TO}={revision}")
}

pub(super) fn upgrade_id(value: &str) -> String {
    format!("{UPGRADE}={value}")
}

fn refusal(place: &str, value: &str, what: &str, hint: &str) -> RefusedRequest {
    // The value is echoed to show what was read, and it may be a whole document.
    let mut shown: String = value.chars().take(40).collect();
    if shown.len() < value.len() {
        shown.push('…');
    }
    let failure = Code::BadAnnotation.failure(format!("{shown:?} is {what}")).hint(hint);
    RefusedRequest { place: place.to_owned(), failure }
}

#[cfg(test)]
mod tests;
