//! The imports of the contract, as JavaScript objects.

use std::mem::ManuallyDrop;
use std::sync::atomic::{AtomicU32, Ordering};

use rquickjs::{Object, Result};

use crate::barbless::hooks::certificates::{Issued, KeyPair, Spec};
use crate::barbless::hooks::patch_collector::{ObjectRef, Options, PatchCollector, Propagation};
use crate::barbless::hooks::{
    base_values, certificates, cluster, crds, event_loop, http, instance, log, metrics, outputs, password_hashes,
    random, release, review, run_state, script, server_side_apply, settings, snapshots, task, values,
};
use crate::convert::{Ignored, functions};

/// The handle of the run's collector. Outside a run it is invalid, and a call with it traps.
static COLLECTOR: AtomicU32 = AtomicU32::new(0);

pub(crate) fn lend_collector(patches: &PatchCollector) {
    COLLECTOR.store(patches.handle(), Ordering::Relaxed);
}

fn collector() -> ManuallyDrop<PatchCollector> {
    // SAFETY: the handle is never dropped here, and the host checks it in each call.
    ManuallyDrop::new(unsafe { PatchCollector::from_handle(COLLECTOR.load(Ordering::Relaxed)) })
}

/// Item by item, because one call cannot carry a large snapshot.
fn projections(snapshot: snapshots::Snapshot) -> Vec<String> {
    (0..snapshot.len()).filter_map(|index| snapshot.at(index)).map(|item| item.json()).collect()
}

pub(crate) fn add_to(bridge: &Object<'_>) -> Result<()> {
    let interface = |name: &str| -> Result<Object<'_>> {
        let object = Object::new(bridge.ctx().clone())?;
        bridge.set(name, object.clone())?;
        Ok(object)
    };
    let object = interface("certificates")?;
    functions!(&object, {
        "ensure"(existing: Option<Issued>, spec: Spec) => certificates::ensure(existing.as_ref(), &spec);
        "ensureLeaf"(ca: KeyPair, existing: Option<KeyPair>, spec: Spec) =>
            certificates::ensure_leaf(&ca, existing.as_ref(), &spec);
    });
    let object = interface("cluster")?;
    functions!(&object, {
        "get"(version: String, kind: String, namespace: String, name: String) =>
            cluster::get(&version, &kind, &namespace, &name);
        "list"(version: String, kind: String, namespace: String, labels: String, fields: String) =>
            cluster::list(&version, &kind, &namespace, &labels, &fields);
        "apiVersions"() => cluster::api_versions();
        "kinds"(version: String) => cluster::kinds(&version);
    });
    let object = interface("crds")?;
    functions!(&object, {
        "read"() => crds::read();
    });
    let object = interface("eventLoop")?;
    functions!(&object, {
        "start"(request: http::Request) => event_loop::start(&request);
        "wait"(timeout_ms: u32) => event_loop::wait(timeout_ms);
        "finish"(number: u32) => event_loop::finish(number);
    });
    let object = interface("http")?;
    functions!(&object, {
        "send"(request: http::Request) => http::send(&request);
    });
    let object = interface("log")?;
    functions!(&object, {
        "write"(level: log::Level, message: String, fields: Vec<(String, String)>) =>
            log::write(level, &message, &fields);
        "reportPanic"(message: String, location: String) => log::report_panic(&message, &location);
    });
    let object = interface("passwordHashes")?;
    functions!(&object, {
        "ensure"(existing: Option<String>, password: String) => password_hashes::ensure(existing.as_deref(), &password);
        "verify"(password: String, hash: String) => password_hashes::verify(&password, &hash);
    });
    let object = interface("instance")?;
    functions!(&object, {
        "current"() => instance::current();
    });
    let object = interface("metrics")?;
    functions!(&object, {
        "groupCounterAdd"(group: String, name: String, value: f64, labels: metrics::Labels) =>
            metrics::group_counter_add(&group, &name, value, &labels);
        "groupGaugeSet"(group: String, name: String, value: f64, labels: metrics::Labels) =>
            metrics::group_gauge_set(&group, &name, value, &labels);
        "groupHistogramObserve"(group: String, name: String, value: f64, labels: metrics::Labels) =>
            metrics::group_histogram_observe(&group, &name, value, &labels);
        "groupExpire"(group: String) => metrics::group_expire(&group);
    });
    let object = interface("outputs")?;
    functions!(&object, {
        "setOutput"(name: String, value: Option<String>) => outputs::set_output(&name, value.as_deref());
    });
    let object = interface("patches")?;
    functions!(&object, {
        "create"(object: String, options: Options) => collector().create(&object, options);
        "createIfNotExists"(object: String, options: Options) => collector().create_if_not_exists(&object, options);
        "createOrUpdate"(object: String, options: Options) => collector().create_or_update(&object, options);
        "apply"(object: String, options: Options) => collector().apply(&object, options);
        "mergePatch"(target: ObjectRef, patch: String, options: Options) =>
            collector().merge_patch(&target, &patch, options);
        "jsonPatch"(target: ObjectRef, patch: String, options: Options) =>
            collector().json_patch(&target, &patch, options);
        "jqPatch"(target: ObjectRef, program: String, options: Options) =>
            collector().jq_patch(&target, &program, options);
        "delete"(target: ObjectRef, propagation: Propagation, options: Options) =>
            collector().delete(&target, propagation, options);
    });
    let object = interface("projections")?;
    functions!(&object, {
        "open"(binding: String) => snapshots::open(&binding).map(projections);
        "changed"() => projections(snapshots::changed());
        "rendered"() => snapshots::rendered().map(projections);
    });
    let object = interface("release")?;
    functions!(&object, {
        "current"() => release::current();
        "plan"() => release::plan();
        "failure"() => release::failure();
    });
    let object = interface("runState")?;
    functions!(&object, {
        "isApplicationDeleting"() => run_state::is_application_deleting();
        "lastFailure"() => run_state::last_failure();
    });
    let object = interface("serverSideApply")?;
    functions!(&object, {
        "apply"(_patches: Ignored, object: String, options: Options, ownership: server_side_apply::Ownership) =>
            server_side_apply::apply(&collector(), &object, options, &ownership);
    });
    let object = interface("settings")?;
    functions!(&object, {
        "get"(pointer: String) => settings::get(&pointer);
    });
    let object = interface("task")?;
    functions!(&object, {
        "current"() => task::current();
        "job"(name: String) => task::job(&name);
    });
    let object = interface("baseValues")?;
    functions!(&object, {
        "get"(pointer: String) => base_values::get(&pointer);
    });
    let object = interface("values")?;
    functions!(&object, {
        "get"(pointer: String) => values::get(&pointer);
        "set"(pointer: String, json: String) => values::set(&pointer, &json);
        "remove"(pointer: String) => values::remove(&pointer);
    });
    let object = interface("random")?;
    functions!(&object, {
        "nextU64"() => random::next_u64();
        "bytes"(length: u32) => random::bytes(length);
    });
    let object = interface("review")?;
    functions!(&object, {
        "request"() => review::request();
        "respond"(answer: review::Answer) => review::respond(&answer);
    });
    let object = interface("script")?;
    functions!(&object, {
        "source"() => script::source();
    });
    Ok(())
}
