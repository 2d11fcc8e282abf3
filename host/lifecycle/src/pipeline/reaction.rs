//! What a new input means for an application that had another one.
//!
//! The spec and the requests are destructured without `..`, so a new field does not compile until it is handled here.

use barbless_api::crd::ApplicationSpec;

use crate::effect::Cause;
use barbless_release::application::{AnnotationRequests, ApplicationInput};

#[cfg(test)]
mod tests;

/// What the lifecycle does about a change.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Reaction {
    /// The package is loaded again.
    Update,
    /// The reconciliation starts again from the settings.
    Reschedule(Cause),
    /// What has failed or waits is tried again at once.
    Retry,
    /// A failed step is tried again at once. An idle application stays idle.
    EndBackoff,
}

/// The differences between two inputs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Changes {
    /// The strongest reaction that a difference needs.
    pub(crate) reaction: Option<Reaction>,
    /// Whether something changed that a failed or waiting step may be waiting for.
    pub(crate) may_unblock: bool,
}

impl Changes {
    pub(crate) fn between(old: &ApplicationInput, new: &ApplicationInput, is_module: bool) -> Self {
        let ApplicationSpec {
            // Compared below in their effective form.
            package_version: _,
            settings: _,
            // They reach the pipeline as the settings, the version and the state of the dependencies.
            settings_from: _,
            update: _,
            auto_rollback: _,
            depends_on: _,
            // Immutable.
            package_name: _,
            package_repository_name: _,
            // Without effect.
            release_channel: _,
            settings_version: _,
            // It only holds the queues.
            paused: _,
            // Read when the object is deleted.
            deletion_policy: _,
            integer_settings,
            release,
            patches,
            hooks,
            extensions,
            maintenance,
            resource_requests,
            drift_detection,
        } = &new.spec;
        let AnnotationRequests {
            // A rollback is a task of its own.
            rollback_to: _,
            rollback_cleared: _,
            undo: _,
            // It only names the change that the other requests make.
            command: _,
            upgrade,
            forces_conflicts,
            resets_values,
            skip_delete_hooks,
            skip_hooks,
            retry,
            take_over,
            adoption_allows_changes,
            take_over_from,
            keeps_secrets,
            rotations,
            deletion_approval,
            field_conflicts,
            confirmation,
        } = &new.requests;

        let has_other_attachments = *patches != old.spec.patches
            || *hooks != old.spec.hooks
            || *extensions != old.spec.extensions
            || new.observed.scripts_digest != old.observed.scripts_digest;
        let may_unblock = *retry != old.requests.retry
            || *adoption_allows_changes != old.requests.adoption_allows_changes
            || *take_over_from != old.requests.take_over_from
            || *keeps_secrets != old.requests.keeps_secrets
            || *rotations != old.requests.rotations
            || *deletion_approval != old.requests.deletion_approval
            || *release != old.spec.release
            || *drift_detection != old.spec.drift_detection
            || has_other_attachments;
        let has_other_requests = *skip_hooks != old.requests.skip_hooks
            || (is_module && *skip_delete_hooks != old.requests.skip_delete_hooks)
            || *take_over != old.requests.take_over
            || *field_conflicts != old.requests.field_conflicts;
        // Only a reconciliation that began after such a request may remove it. Its removal needs no reaction.
        let has_new_single_use_request = (upgrade.is_some() && *upgrade != old.requests.upgrade)
            || (*forces_conflicts && !old.requests.forces_conflicts)
            || (confirmation.as_ref().is_some_and(|it| !it.is_for_uninstall())
                && *confirmation != old.requests.confirmation);

        let reaction = if new.version() != old.version() || new.restored() != old.restored() || has_other_attachments {
            Some(Reaction::Update)
        } else if new.settings() != old.settings()
            || *integer_settings != old.spec.integer_settings
            || *resets_values != old.requests.resets_values
        {
            Some(Reaction::Reschedule(Cause::SettingsChanged))
        } else if *maintenance != old.spec.maintenance {
            Some(Reaction::Reschedule(Cause::MaintenanceChanged))
        } else if *resource_requests != old.spec.resource_requests {
            Some(Reaction::Reschedule(Cause::ResourceRequestsChanged))
        } else if new.release() != old.release() {
            // The running apply may be waiting for something that the new spec does not wait for.
            Some(Reaction::Reschedule(Cause::RetryRequested))
        } else if has_new_single_use_request {
            Some(Reaction::Reschedule(Cause::RetryRequested))
        } else if *take_over && !old.requests.take_over && !is_module {
            // The values of the Helm release now apply, so hooks have to run again.
            Some(Reaction::Reschedule(Cause::RetryRequested))
        } else if may_unblock || has_other_requests {
            Some(Reaction::Retry)
        } else {
            (*confirmation != old.requests.confirmation).then_some(Reaction::EndBackoff)
        };
        Self { reaction, may_unblock }
    }
}
