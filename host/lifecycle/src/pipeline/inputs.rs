//! Which application it is, and what is asked of it.

use std::sync::Arc;
use std::time::Duration;

use super::Tracked;
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::APPLY_DEADLINE;
use barbless_package::queue::Time;
use barbless_release::application::{ApplicationInput, ReconcileMode};

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Inputs {
    id: ApplicationId,
    mode: ReconcileMode,
    /// The newest input, before anything is removed from it or replaced.
    received: Option<Arc<ApplicationInput>>,
    /// The input that it runs with: without expired requests, and with what a rollback has restored.
    selected: Tracked<Option<Arc<ApplicationInput>>>,
}

impl Inputs {
    pub(super) fn new(id: ApplicationId, mode: ReconcileMode) -> Self {
        Self { id, mode, received: None, selected: Tracked::default() }
    }

    pub(super) fn id(&self) -> &ApplicationId {
        &self.id
    }

    pub(super) fn mode(&self) -> ReconcileMode {
        self.mode
    }

    pub(super) fn received(&self) -> Option<&Arc<ApplicationInput>> {
        self.received.as_ref()
    }

    pub(super) fn selected(&self) -> Option<&Arc<ApplicationInput>> {
        self.selected.as_ref()
    }

    pub(super) fn receive(&mut self, input: ApplicationInput) {
        self.received = Some(Arc::new(input));
    }

    /// Returns the input that was selected before.
    pub(super) fn select(&mut self, input: Arc<ApplicationInput>) -> Option<Arc<ApplicationInput>> {
        self.selected.replace(input)
    }

    pub(super) fn take_news(&mut self) -> bool {
        self.selected.take_touched()
    }

    pub(super) fn is_module(&self) -> bool {
        self.id.is_module()
    }

    pub(super) fn is_continuous(&self) -> bool {
        self.mode == ReconcileMode::Continuous
    }

    pub(super) fn is_paused(&self) -> bool {
        self.selected().is_some_and(|it| it.spec.paused)
    }

    pub(super) fn is_in_maintenance(&self) -> bool {
        self.selected().is_some_and(|it| it.is_in_maintenance())
    }

    pub(super) fn detects_drift(&self) -> bool {
        self.selected().is_some_and(|it| it.detects_drift())
    }

    pub(super) fn is_for_action(&self) -> bool {
        self.selected().is_some_and(|it| it.observed.is_for_action)
    }

    /// Whether a command rolls the release back. There is no spec to reconcile afterwards.
    pub(super) fn is_only_for_rollback(&self) -> bool {
        !self.is_continuous() && self.selected().is_some_and(|it| it.rollback_to().is_some())
    }

    pub(super) fn skipped_hooks(&self) -> &[String] {
        self.selected().map_or(&[], |it| &it.requests.skip_hooks)
    }

    /// Whether an operator wants a hook not to run.
    pub(super) fn is_skipped(&self, hook: &str) -> bool {
        self.skipped_hooks().iter().any(|name| name == hook)
    }

    pub(super) fn skips_delete_hooks(&self) -> bool {
        self.selected().is_some_and(|it| it.requests.skip_delete_hooks)
    }

    pub(super) fn disables_without_hooks(&self) -> bool {
        self.is_module() && self.skips_delete_hooks()
    }

    /// Why the settings are unknown.
    pub(super) fn without_settings(&self) -> Option<&Failure> {
        self.selected()?.without_settings()
    }

    pub(super) fn requested_retry(&self) -> &str {
        self.selected().map_or("", |it| &it.requests.retry)
    }

    /// `spec.release.timeout`.
    pub(super) fn timeout(&self) -> Duration {
        self.selected().and_then(|it| it.release().timeout).unwrap_or(APPLY_DEADLINE)
    }

    /// When a hook that has waited since `start` fails.
    pub(super) fn wait_deadline(&self, start: Time) -> Time {
        start.after(self.timeout())
    }
}
