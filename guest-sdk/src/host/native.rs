//! Outside of a component: the state of the test that is running on this thread.

use std::cell::RefCell;
use std::rc::Rc;

use crate::bindings::controllers::barbless::hooks::server_side_apply::Ownership;
use crate::bindings::external::barbless::hooks::cluster::ReadError;
use crate::bindings::external::barbless::hooks::http::{HttpError, Request, Response};
use crate::bindings::hooks::barbless::hooks::patch_collector::Options;
use crate::bindings::hooks::barbless::hooks::snapshots::SnapshotError;
use crate::bindings::hooks::barbless::hooks::values::ValuesError;
use crate::context::Identity;
use crate::controller::RunFailure;
use crate::log::Level;
use crate::testing::MeasurementKind;
use crate::testing::lifecycle::OUTPUT_PREFIX;
use crate::testing::state::State;
use crate::{Context, Plan, Release, RevisionFailure};

pub(crate) use crate::testing::state::{Collector, ItemHandle, SnapshotHandle};

thread_local! {
    static CURRENT: RefCell<Option<Rc<RefCell<State>>>> = const { RefCell::new(None) };
}

/// Makes a state the one of this thread while the guard lives; the one before comes back afterwards.
pub(crate) fn enter(state: Rc<RefCell<State>>) -> Guard {
    #[cfg(feature = "log")]
    crate::log::facade::install();
    Guard { before: CURRENT.replace(Some(state)) }
}

/// See [`enter`].
pub(crate) struct Guard {
    before: Option<Rc<RefCell<State>>>,
}

impl Drop for Guard {
    fn drop(&mut self) {
        CURRENT.set(self.before.take());
    }
}

fn with<R>(act: impl FnOnce(&mut State) -> R) -> R {
    let state = CURRENT.with_borrow(Clone::clone);
    let state = state.expect("outside of a component, hooks run in `TestContext::run`, which sets the state");
    act(&mut state.borrow_mut())
}

pub(crate) fn instance() -> Identity {
    with(|state| state.instance.clone())
}

pub(crate) fn values_get(pointer: &str) -> Option<String> {
    with(|state| state.values_get(pointer))
}

pub(crate) fn values_set(pointer: &str, json: &str) -> Result<(), ValuesError> {
    with(|state| state.values_set(pointer, json))
}

pub(crate) fn values_remove(pointer: &str) -> Result<(), ValuesError> {
    with(|state| state.values_remove(pointer))
}

pub(crate) fn settings_get(pointer: &str) -> Option<String> {
    with(|state| state.settings_get(pointer))
}

pub(crate) fn snapshot_open(binding: &str) -> Result<SnapshotHandle, SnapshotError> {
    with(|state| state.snapshot_open(binding))
}

pub(crate) fn rendered() -> Option<SnapshotHandle> {
    snapshot_open(Context::RENDERED).ok()
}

pub(crate) fn release() -> crate::Result<Option<Release>> {
    match snapshot_open(Context::RELEASE) {
        Ok(given) => Ok(serde_json::from_str::<Vec<Release>>(&given.json())?.pop()),
        Err(_) => Ok(with(|state| state.release.clone())),
    }
}

pub(crate) fn plan() -> Option<Plan> {
    with(|state| state.plan.clone())
}

pub(crate) fn failure() -> Option<RevisionFailure> {
    with(|state| state.failure.clone())
}

pub(crate) fn task() -> Option<crate::task::TaskIdentity> {
    with(|state| state.task.clone())
}

pub(crate) fn last_failure() -> Option<RunFailure> {
    with(|state| state.last_failure.clone())
}

pub(crate) fn is_application_deleting() -> bool {
    with(|state| state.is_application_deleting)
}

/// A test has no field managers.
pub(crate) fn apply_with(collector: &Collector, object: &str, options: Options, _: &Ownership) {
    collector.apply(object, options);
}

/// Whether a hook runs on this thread.
#[cfg(feature = "log")]
pub(crate) fn has_log() -> bool {
    CURRENT.with_borrow(Option::is_some)
}

pub(crate) fn job(name: &str) -> Result<Option<String>, String> {
    with(|state| Ok(state.cluster_get("batch/v1", "Job", "", name)))
}

pub(crate) fn base_value(pointer: &str) -> Result<Option<String>, String> {
    with(|state| {
        Ok(state
            .with_settings(state.base_values.as_ref().unwrap_or(&state.values))
            .pointer(pointer)
            .map(ToString::to_string))
    })
}

pub(crate) fn set_output(name: &str, value: Option<&str>) -> crate::Result<()> {
    Ok(values_set(&format!("/{OUTPUT_PREFIX}{name}"), &serde_json::to_string(&value)?)?)
}

pub(crate) fn changed() -> SnapshotHandle {
    with(|state| state.changed())
}

pub(crate) fn log(level: Level, message: &str, fields: &[(String, String)]) {
    with(|state| state.log(level, message, fields));
}

pub(crate) fn counter_add(name: &str, value: f64, labels: &[(String, String)]) {
    with(|state| state.counter_add(name, value, labels));
}

pub(crate) fn gauge_set(name: &str, value: f64, labels: &[(String, String)]) {
    with(|state| state.gauge_set(name, value, labels));
}

pub(crate) fn group_counter_add(group: &str, name: &str, value: f64, labels: &[(String, String)]) {
    with(|state| state.measure_in(group, MeasurementKind::CounterAdd, name, value, labels));
}

pub(crate) fn group_gauge_set(group: &str, name: &str, value: f64, labels: &[(String, String)]) {
    with(|state| state.measure_in(group, MeasurementKind::GaugeSet, name, value, labels));
}

pub(crate) fn group_expire(group: &str) {
    with(|state| state.metric_groups.insert(group.to_owned(), Vec::new()));
}

pub(crate) fn histogram_observe(name: &str, value: f64, labels: &[(String, String)]) {
    with(|state| state.histogram_observe(name, value, labels));
}

pub(crate) fn now_unix_ms() -> u64 {
    with(|state| state.now_unix_ms)
}

pub(crate) fn next_u64() -> u64 {
    with(|state| state.next_u64())
}

pub(crate) fn random_bytes(len: u32) -> Vec<u8> {
    with(|state| state.random_bytes(len))
}

pub(crate) fn cluster_get(
    api_version: &str,
    kind: &str,
    namespace: &str,
    name: &str,
) -> Result<Option<String>, ReadError> {
    with(|state| Ok(state.cluster_get(api_version, kind, namespace, name)))
}

pub(crate) fn cluster_list(
    api_version: &str,
    kind: &str,
    namespace: &str,
    labels: &str,
    _fields: &str,
) -> Result<Vec<String>, ReadError> {
    with(|state| state.cluster_list(api_version, kind, namespace, labels))
}

pub(crate) fn http_send(request: &Request) -> Result<Response, HttpError> {
    with(|state| state.http_send(request))
}

pub(crate) fn review_request() -> String {
    with(|state| state.request.to_string())
}

pub(crate) fn respond(answer: &crate::webhook::Answer) {
    with(|state| state.answers.push(answer.clone()));
}
