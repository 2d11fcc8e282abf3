//! Reads the requests in the annotations of an Application or Module.

use std::collections::{BTreeMap, BTreeSet};

use super::Confirmation;
use crate::approval::{APPROVE_DELETION, approved_id};
use crate::event::RefusedRequest;
use crate::limits::FIELD_CONFLICTS_BYTES;
use crate::reason::Code;
use crate::release::{conflict, rendering};
use crate::request::{
    CONFIRMED_PLAN, FIELD_CONFLICTS, KEEP_SECRETS, RETRY, ROLLBACK_TO, SKIP_DELETE_HOOKS, SKIP_HOOKS, TAKE_OVER,
    TAKE_OVER_ALLOW_CHANGES, TAKE_OVER_FROM,
};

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
    /// [`TAKE_OVER`].
    pub take_over: bool,
    /// [`TAKE_OVER_ALLOW_CHANGES`].
    pub adoption_allows_changes: bool,
    /// [`TAKE_OVER_FROM`].
    pub take_over_from: Option<String>,
    /// [`KEEP_SECRETS`].
    pub keeps_secrets: bool,
    /// The items of [`crate::request::ROTATE_SECRETS`].
    pub rotations: BTreeSet<String>,
    /// The ID in [`APPROVE_DELETION`].
    pub deletion_approval: Option<String>,
    /// [`FIELD_CONFLICTS`], which is valid or empty.
    pub field_conflicts: String,
    /// [`CONFIRMED_PLAN`].
    pub confirmation: Option<Confirmation>,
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
            named.map(str::to_owned).partition(|name| crate::attachment::owner(name).is_some());
        if let Some(name) = attached.first() {
            let failure = crate::attachment::not_skippable(name);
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
        let requests = Self {
            skip_delete_hooks,
            skip_hooks: skip_hooks.into_iter().collect(),
            retry: text(RETRY).unwrap_or_default().to_owned(),
            rollback_to,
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
