//! The limits of admission webhooks.

use serde_json::{Value, json};

use crate::guest::{Guest, call};
use crate::harness::{Folder, MIB, Outcome, assert_limit, pad};

/// Runs the first of `webhooks` mutating webhooks, each with a rule for `resources` resources.
fn review(webhooks: usize, resources: usize, component: Vec<u8>, answer: &Value) -> Outcome {
    let resources = Value::from_iter((0..resources).map(|index| format!("things{index}")));
    let rule =
        json!({"apiGroups": ["example.com"], "apiVersions": ["v1"], "resources": resources, "operations": ["CREATE"]});
    let webhooks = (0..webhooks).map(|index| json!({"name": format!("w{index}.example.com"), "rules": [rule]}));
    let configuration = json!({"configVersion": "v1", "kubernetesMutating": Value::from_iter(webhooks)});
    let trigger = json!({"mutating": {"binding": "w0.example.com", "request": {"operation": "CREATE", "object": {}}}});
    Folder::module()
        .file("hooks/a.wasm", component)
        .file("hooks/bindings/h0.yaml", configuration.to_string())
        .test(json!({"trigger": trigger, "expect": {"answer": answer}}))
}

/// A hook that allows the request, and returns an empty object of `size` bytes.
fn allow(warnings: usize, size: usize) -> Vec<u8> {
    let mut guest = Guest::new();
    let list = guest.text("warning").repeat(warnings);
    let list = guest.words(&list);
    let [object, _] = guest.text(&pad("{}", size));
    guest.build(&call("$respond", &[0, list, warnings, 1, object, size]))
}

#[test]
fn webhooks_per_module() {
    assert_limit(64, &["65 admission webhooks"], |count| review(count, 1, allow(0, 2), &json!({"allowed": true})));
}

#[test]
fn resources_per_webhook() {
    assert_limit(64, &["more than 64 resources"], |count| review(1, count, allow(0, 2), &json!({"allowed": true})));
}

#[test]
fn size_of_returned_objects() {
    assert_limit(3 * MIB, &["HookBadOutput", "3145728"], |size| {
        review(1, 1, allow(0, size), &json!({"allowed": true}))
    });
}

#[test]
fn warnings() {
    review(1, 1, allow(17, 2), &json!({"warnings": vec!["warning"; 16]})).assert_success();
}
