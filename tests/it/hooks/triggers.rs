//! What each run of a hook is told.

use barbless_package::hook::snapshot::{Projected, SnapshotStore};
use barbless_package::hook::{Change, KubernetesBinding, Projection, Trigger, WatchEventType};
use barbless_package::run::SnapshotState;
use serde_json::{Value, json};

fn binding() -> KubernetesBinding {
    serde_json::from_value(json!({
        "name": "objects", "apiVersion": "v1", "kind": "ConfigMap", "filter": "whole",
        "executeOnEvents": ["Added", "Modified", "Deleted"],
        "executeOnSynchronization": false, "waitForSynchronization": false,
    }))
    .unwrap()
}

fn shown(trigger: &Trigger) -> Value {
    serde_json::to_value(trigger).unwrap()
}

#[test]
fn a_run_is_told_why_in_one_of_four_ways() {
    use barbless_package::hook::Stage;
    assert_eq!(shown(&Trigger::Lifecycle(Stage::OnStartup)), json!({"lifecycle": "onStartup"}));
    assert_eq!(shown(&Trigger::Schedule("every-5m".to_owned())), json!({"schedule": "every-5m"}));
    let names = vec!["a".to_owned(), "b".to_owned()];
    assert_eq!(shown(&Trigger::Synchronization(names)), json!({"synchronization": ["a", "b"]}));
    let change = Change {
        binding: "objects".to_owned(),
        event: WatchEventType::Added,
        namespace: "demo".to_owned(),
        name: "o".to_owned(),
        last: None,
    };
    let expected = json!({"events": [{"binding": "objects", "event": "Added", "namespace": "demo", "name": "o"}]});
    assert_eq!(shown(&Trigger::Events(vec![change])), expected);
}

#[test]
fn snapshots_are_ordered_by_namespace_and_name_and_may_be_empty() {
    let mut store = SnapshotStore::new(&binding());
    assert!(matches!(store.view(), SnapshotState::NotSynchronised(_)), "there is no empty list before the first one");
    store.replace(Vec::new());
    let SnapshotState::Ready(empty) = store.view() else { panic!("synchronised") };
    assert_eq!(serde_json::to_value(&*empty).unwrap(), json!({"items": []}));
    let objects = [
        ("default", "pod-qwe"),
        ("kube-system", "kube-proxy-lh65x"),
        ("kube-system", "kube-proxy-rkrr7"),
        ("kube-system", "kindnet-bcpzg"),
        ("default", "registry-proxy"),
        ("kube-system", "coredns"),
        ("kube-system", "kube-apiserver"),
    ];
    let projected = |(namespace, name): &(&str, &str)| Projected {
        namespace: (*namespace).to_owned(),
        name: (*name).to_owned(),
        projection: Value::Null,
        object: None,
    };
    store.replace(objects.iter().map(projected).collect());
    let SnapshotState::Ready(view) = store.view() else { panic!("synchronised") };
    let names: Vec<&str> = view.items.iter().map(|item| item.name.as_str()).collect();
    let expected = [
        "pod-qwe",
        "registry-proxy",
        "coredns",
        "kindnet-bcpzg",
        "kube-apiserver",
        "kube-proxy-lh65x",
        "kube-proxy-rkrr7",
    ];
    assert_eq!(names, expected);
}

#[test]
fn an_item_has_its_projection_and_the_object_if_it_is_kept() {
    let object = json!({"metadata": {"name": "o", "managedFields": [1]}, "spec": "asd"});
    let project = |projection: &Projection| barbless_package::hook::snapshot::project(projection, &object);
    assert_eq!(project(&Projection::Whole), Some(json!({"metadata": {"name": "o"}, "spec": "asd"})));
    let fields = Projection::Fields(vec!["/spec".to_owned(), "/status".to_owned()]);
    assert_eq!(project(&fields), Some(json!({"/spec": "asd", "/status": null})), "the key is there");
    let item = |object: Option<Value>| {
        let mut store = SnapshotStore::new(&binding());
        let projection = json!("asd");
        store.replace(vec![Projected { namespace: String::new(), name: "o".to_owned(), projection, object }]);
        let SnapshotState::Ready(view) = store.view() else { panic!("synchronised") };
        serde_json::to_value(&view.items[0]).unwrap()
    };
    assert_eq!(item(None), json!({"namespace": "", "name": "o", "projection": "asd"}));
    assert_eq!(item(Some(json!({"a": 1})))["object"], json!({"a": 1}));
}
