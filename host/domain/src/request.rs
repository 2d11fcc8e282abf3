//! What an operator asks of an application by annotations: metadata can be changed when the spec cannot, and a request
//! that is carried out once has no place in a spec.
//!
//! A value that cannot be read counts as not given and is told: it neither stops the application nor passes in silence.

use std::collections::{BTreeMap, BTreeSet};

use crate::approval::{APPROVE_DELETION, approved_id};
use crate::event::{Desired, RefusedRequest};
use crate::limits::FIELD_CONFLICTS_BYTES;
use crate::reason::Code;
use crate::release::conflict;

#[cfg(test)]
mod tests;

/// `true`: delete hooks are skipped when the application goes, those of the chart too.
pub const SKIP_DELETE_HOOKS: &str = "packages.deckhouse.io/skip-delete-hooks";
/// Names of hooks, separated by commas: they do not run as long as they are named here.
pub const SKIP_HOOKS: &str = "packages.deckhouse.io/skip-hooks";
/// Any value; its change asks for a retry at once.
pub const RETRY: &str = "packages.deckhouse.io/retry";
/// Number of a revision: the release goes back to it once; 0 is the revision before the last.
pub const ROLLBACK_TO: &str = "packages.deckhouse.io/rollback-to";
/// `true`: objects that somebody else owns are taken over.
pub const TAKE_OVER: &str = "packages.deckhouse.io/take-over";
/// `true`: a take-over may delete or recreate objects, restart Pods and replace Secret data.
pub const TAKE_OVER_ALLOW_CHANGES: &str = "packages.deckhouse.io/take-over-allow-changes";
/// Internal. The namespace that has the records of the Helm release to take over, if it is not the application's.
#[doc(hidden)]
pub const TAKE_OVER_FROM: &str = "packages.deckhouse.io/take-over-from";
/// Internal. `true`: the webhook admits a version that the catalog does not have yet.
#[doc(hidden)]
pub const AWAIT_PACKAGE: &str = "packages.deckhouse.io/await-package";
/// `true`: generated values that no release record has are read back from the existing Secrets.
pub const KEEP_SECRETS: &str = "packages.deckhouse.io/keep-secrets";
/// `NAME[/KEY][@TAG]`, separated by commas: the generated values of these Secrets are replaced, once for each item.
pub const ROTATE_SECRETS: &str = "packages.deckhouse.io/rotate-secrets";
/// What is to be done about fields that other managers have.
pub const FIELD_CONFLICTS: &str = "packages.deckhouse.io/field-conflicts";

/// All requests of one object.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Requests {
    /// [`SKIP_DELETE_HOOKS`].
    pub skip_delete_hooks: bool,
    /// [`SKIP_HOOKS`], in order and each once.
    pub skip_hooks: Vec<String>,
    /// [`RETRY`].
    pub retry: String,
    /// [`ROLLBACK_TO`].
    pub rollback_to: Option<u32>,
    /// [`TAKE_OVER`].
    pub take_over: bool,
    /// [`FIELD_CONFLICTS`], not parsed.
    pub field_conflicts: String,
    /// What cannot be read.
    pub refused: Vec<RefusedRequest>,
}

impl Requests {
    /// Reads the annotations of an object.
    #[must_use]
    pub fn of(annotations: &BTreeMap<String, String>) -> Self {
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
        let mut retry = text(RETRY).unwrap_or_default().to_owned();
        if yes(TAKE_OVER_ALLOW_CHANGES) {
            // Setting it retries a blocked take-over at once.
            retry.push_str(TAKE_OVER_ALLOW_CHANGES);
        }
        if yes(KEEP_SECRETS) {
            retry.push_str(KEEP_SECRETS);
        }
        retry.push_str(text(TAKE_OVER_FROM).unwrap_or_default());
        retry.push_str(text(ROTATE_SECRETS).unwrap_or_default());
        if let Some(approval) = text(APPROVE_DELETION) {
            // Setting it resumes the waiting operation at once.
            retry.extend([APPROVE_DELETION, approved_id(approval)]);
        }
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
            let failure = Code::NoSuchHook.failure(format!("'{name}' belongs to an attachment, and cannot be skipped"));
            let failure = failure.hint("remove the attachment instead");
            refused.push(RefusedRequest { place: SKIP_HOOKS.to_owned(), failure });
        }
        Self {
            skip_delete_hooks,
            skip_hooks: skip_hooks.into_iter().collect(),
            retry,
            rollback_to,
            take_over,
            field_conflicts: field_conflicts.unwrap_or_default().to_owned(),
            refused,
        }
    }

    /// A wish with these requests.
    #[must_use]
    pub fn onto(self, desired: Desired) -> Desired {
        let Self { skip_delete_hooks, skip_hooks, retry, rollback_to, take_over, field_conflicts, refused } = self;
        Desired { skip_delete_hooks, skip_hooks, retry, rollback_to, take_over, field_conflicts, refused, ..desired }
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
