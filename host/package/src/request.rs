//! What an operator asks of an application by annotations: metadata can be changed when the spec cannot, and a request
//! that is carried out once has no place in a spec.
//!
//! A value that cannot be read counts as not given and is told: it neither stops the application nor passes in silence.

pub mod refused;

/// `true`: delete hooks are skipped when the application goes, those of the chart too.
pub const SKIP_DELETE_HOOKS: &str = "packages.deckhouse.io/skip-delete-hooks";
/// Names of hooks, separated by commas: they do not run as long as they are named here.
pub const SKIP_HOOKS: &str = "packages.deckhouse.io/skip-hooks";
/// Any value; its change asks for a retry at once.
pub const RETRY: &str = "packages.deckhouse.io/retry";
/// Number of a revision: the release goes back to it once; 0 is the revision before the last.
pub const ROLLBACK_TO: &str = "packages.deckhouse.io/rollback-to";
/// The ID of the change during which the operator last removed [`ROLLBACK_TO`]. A watch can miss that removal if the
/// same request follows at once.
pub const ROLLBACK_CLEARED: &str = "packages.deckhouse.io/rollback-cleared";
/// Any new value asks for one upgrade, even if nothing has changed. The operator removes it afterwards.
pub const UPGRADE: &str = "packages.deckhouse.io/upgrade";
/// `true`: the next reconciliation takes the fields that other managers own. The operator removes it afterwards.
pub const FORCE_CONFLICTS: &str = "packages.deckhouse.io/force-conflicts";
/// `objects`: the requested rollback undoes a failed upgrade. `spec`: the spec has gone back too. The operator removes it.
pub const UNDO_UPGRADE: &str = "packages.deckhouse.io/undo-upgrade";
/// `true`: the values that the release was adopted with no longer apply.
pub const RESET_VALUES: &str = "packages.deckhouse.io/reset-values";
/// `true`: objects that somebody else owns are taken over.
pub const TAKE_OVER: &str = "packages.deckhouse.io/take-over";
/// `true`: a take-over may delete or recreate objects, restart Pods and replace Secret data.
pub const TAKE_OVER_ALLOW_CHANGES: &str = "packages.deckhouse.io/take-over-allow-changes";
/// The namespace that has the records of the Helm release to take over, if it is not the application's.
pub const TAKE_OVER_FROM: &str = "packages.deckhouse.io/take-over-from";
/// `true`: the objects that the Application needs may arrive after it, and go before it.
pub const AWAIT_PACKAGE: &str = "packages.deckhouse.io/await-package";
/// What the user of a command has confirmed. The operator stays within it, and then removes it.
pub const CONFIRMED_PLAN: &str = "packages.deckhouse.io/confirmed-plan";
/// The request of the last command. `status.change` answers it.
pub const COMMAND: &str = "packages.deckhouse.io/command";
/// `true`: generated values that no release record has are read back from the existing Secrets.
pub const KEEP_SECRETS: &str = "packages.deckhouse.io/keep-secrets";
/// `NAME[/KEY][@TAG]`, separated by commas: the generated values of these Secrets are replaced, once for each item.
pub const ROTATE_SECRETS: &str = "packages.deckhouse.io/rotate-secrets";
/// What is to be done about fields that other managers have.
pub const FIELD_CONFLICTS: &str = "packages.deckhouse.io/field-conflicts";
