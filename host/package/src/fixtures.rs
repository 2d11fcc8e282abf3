//! Declarations of hooks for tests, plain unless said otherwise. The tests of the lifecycle include this file too.

use barbless_package::hook::{
    Binding, HookDeclaration, KubernetesBinding, Projection, ScheduleBinding, Stage, WatchEventType,
};

/// A hook of queue `main` whose failures count.
pub(crate) fn hook(name: &str, bindings: Vec<Binding>) -> HookDeclaration {
    HookDeclaration {
        name: name.to_owned(),
        bindings,
        queue: "main".to_owned(),
        allow_failure: false,
        rate_limit: None,
    }
}

/// A lifecycle binding.
pub(crate) fn at(stage: Stage, order: i32) -> Binding {
    Binding::Lifecycle { stage, order }
}

/// A schedule binding.
pub(crate) fn schedule(name: &str, crontab: &str) -> Binding {
    Binding::Schedule(ScheduleBinding { name: name.to_owned(), crontab: crontab.to_owned() })
}

/// A binding to all ConfigMaps, whole, waited for and with all events.
pub(crate) fn objects(name: &str) -> KubernetesBinding {
    KubernetesBinding {
        name: name.to_owned(),
        api_version: "v1".to_owned(),
        kind: "ConfigMap".to_owned(),
        namespace_names: Vec::new(),
        namespace_labels: None,
        name_selector: Vec::new(),
        label_selector: None,
        field_selector: Vec::new(),
        filter: Projection::Whole,
        execute_on_events: vec![WatchEventType::Added, WatchEventType::Modified, WatchEventType::Deleted],
        execute_on_synchronization: true,
        wait_for_synchronization: true,
        keep_full_objects: false,
        group: None,
        include_snapshots_from: Vec::new(),
    }
}
