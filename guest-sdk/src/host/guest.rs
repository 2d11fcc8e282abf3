//! In a component: thin names for the imports.

use std::mem::ManuallyDrop;
use std::ops::Deref;

use crate::bindings::controllers::barbless::hooks::server_side_apply::{self, Ownership};
use crate::bindings::hooks::barbless::hooks as wit;
use crate::{Plan, Release, ReleaseAction, Result};

pub(crate) use crate::bindings::controllers::barbless::hooks::run_state::{is_application_deleting, last_failure};
pub(crate) use crate::bindings::external::barbless::hooks::cluster::{get as cluster_get, list as cluster_list};
pub(crate) use crate::bindings::external::barbless::hooks::http::send as http_send;
pub(crate) use crate::bindings::run_inputs::barbless::hooks::base_values::get as base_value;
pub(crate) use crate::bindings::run_inputs::barbless::hooks::task::{current as task, job};
pub(crate) use wit::clock::now_unix_ms;
pub(crate) use wit::instance::current as instance;
pub(crate) use wit::log::write as log;
pub(crate) use wit::metrics::{
    counter_add, gauge_set, group_counter_add, group_expire, group_gauge_set, histogram_observe,
};
pub(crate) use wit::random::{bytes as random_bytes, next_u64};
pub(crate) use wit::release::failure;
pub(crate) use wit::review::{request as review_request, respond};
pub(crate) use wit::settings::get as settings_get;
pub(crate) use wit::snapshots::{
    Item as ItemHandle, Snapshot as SnapshotHandle, changed, open as snapshot_open, rendered,
};
pub(crate) use wit::values::{get as values_get, remove as values_remove, set as values_set};

pub(crate) fn release() -> Result<Option<Release>> {
    let Some(transition) = wit::release::current() else { return Ok(None) };
    Ok(Some(Release {
        action: action(transition.action),
        applied: transition.applied,
        previous_version: transition.previous_version,
        previous_settings: transition.previous_settings.as_deref().map(serde_json::from_str).transpose()?,
    }))
}

pub(crate) fn plan() -> Option<Plan> {
    let plan = wit::release::plan()?;
    Some(Plan { action: action(plan.action), revision: plan.revision, version: plan.version, changes: plan.changes })
}

fn action(action: wit::release::Action) -> ReleaseAction {
    match action {
        wit::release::Action::Install => ReleaseAction::Install,
        wit::release::Action::Upgrade => ReleaseAction::Upgrade,
        wit::release::Action::Rollback => ReleaseAction::Rollback,
    }
}

pub(crate) fn set_output(name: &str, value: Option<&str>) -> Result<()> {
    wit::outputs::set_output(name, value);
    Ok(())
}

pub(crate) fn apply_with(
    collector: &Collector,
    object: &str,
    options: wit::patch_collector::Options,
    ownership: &Ownership,
) {
    server_side_apply::apply(collector, object, options, ownership);
}

#[cfg(feature = "log")]
pub(crate) fn has_log() -> bool {
    true
}

/// The collector that `run` was lent.
#[derive(Debug)]
pub(crate) struct Collector {
    borrowed: ManuallyDrop<wit::patch_collector::PatchCollector>,
}

impl Collector {
    /// Keeps a second name of the borrowed handle, so that [`crate::Context`] needs no lifetime.
    ///
    /// The caller keeps `lent` until the collector is gone: `run` does, since the context lives on its stack and a hook
    /// gets only a reference to it.
    pub(crate) fn new(lent: &wit::patch_collector::PatchCollector) -> Self {
        #[expect(unsafe_code, reason = "the handle is valid until `run` returns, and `ManuallyDrop` never drops it")]
        let collector = unsafe { wit::patch_collector::PatchCollector::from_handle(lent.handle()) };
        Self { borrowed: ManuallyDrop::new(collector) }
    }
}

impl Deref for Collector {
    type Target = wit::patch_collector::PatchCollector;

    fn deref(&self) -> &Self::Target {
        &self.borrowed
    }
}
