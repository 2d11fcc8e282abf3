//! Known differences between Kubernetes 1.34 and the version that the development cluster imitates.
//!
//! They are accepted only from an older server. Apart from them, the answers must be equal.

use kube::Client;
use serde_json::{Value, json};

use crate::side::{Answer, Request};

/// Text of 1.34, and what replaced it.
const REWORDED: [(&str, &str); 2] = [
    ("a qualified name must consist of", "a valid label key must consist of"),
    ("pkg/api/legacyscheme/scheme.go:30", "pkg/runtime/scheme.go:111"),
];

/// The minor version of a server.
pub(crate) async fn minor(client: &Client) -> u32 {
    let version = client.apiserver_version().await.unwrap().git_version;
    version.split('.').nth(1).and_then(|minor| minor.parse().ok()).unwrap_or_else(|| panic!("version {version}"))
}

/// Whether two answers differ only in ways that are known of an older server.
pub(crate) fn explain(request: &Request, ours: &Answer, theirs: &Answer) -> bool {
    if (ours.code, &ours.warnings) != (theirs.code, &theirs.warnings) {
        return false;
    }
    let (mut a, mut b) = (ours.body.clone(), theirs.body.clone());
    if ours.code >= 400 {
        // The message repeats the causes after its first colon.
        let causes_differ = a["details"]["causes"] != b["details"]["causes"];
        for body in [&mut a, &mut b] {
            let message = body["message"].as_str().unwrap_or_default();
            let head = message.split_once(" is invalid").filter(|_| causes_differ).map(|(head, _)| head);
            body["message"] = json!(reworded(head.unwrap_or(message)));
            normalize_causes(request, body);
        }
    } else if request.path.contains("/widgets/") && request.path.contains("/status") && request.method != "GET" {
        // 1.34 moves the ownership of metadata to whoever writes the status of a custom resource.
        // It also loses all owners if the spec of the request, which it ignores, has a list item without its key.
        let mut parts = request.body["spec"]["parts"].as_array().into_iter().flatten();
        if parts.any(|part| part["name"].is_null()) && b["metadata"]["managedFields"].is_null() {
            b["metadata"]["managedFields"] = a["metadata"]["managedFields"].clone();
        }
        drop_metadata_owners(&mut a);
        drop_metadata_owners(&mut b);
    }
    a == b
}

fn reworded(text: &str) -> String {
    REWORDED.iter().fold(text.to_owned(), |text, (old, new)| text.replace(old, new))
}

fn normalize_causes(request: &Request, body: &mut Value) {
    let Some(causes) = body.pointer_mut("/details/causes").and_then(Value::as_array_mut) else { return };
    let (is_job, is_custom) = (request.path.contains("/jobs/"), request.path.contains("/widgets"));
    let mut kept = Vec::new();
    for mut cause in causes.drain(..) {
        let field = cause["field"].as_str().unwrap_or_default().to_owned();
        let mut message = reworded(cause["message"].as_str().unwrap_or_default());
        // 1.34 names the type of the value that a CEL rule rejects.
        if is_custom {
            message = message.replace("Invalid value: \"object\": ", "Invalid value: ");
        }
        // 1.34 checks the generated labels of a Job on updates too, and blames the whole template for a change.
        if is_job
            && field.starts_with("spec.template.metadata.labels[")
            && message.starts_with("Required value: must be")
        {
            continue;
        }
        if is_job && field == "spec.template.spec" && message == "field is immutable" {
            cause["field"] = json!("spec.template");
        }
        // The versions disagree on when the node selector of a suspended Job may change.
        let selects_nodes = request.body.pointer("/spec/template/spec/nodeSelector").is_some();
        if is_job && selects_nodes && cause["field"] == "spec.template" && message == "field is immutable" {
            continue;
        }
        cause["message"] = json!(message);
        // 1.34 validates some fields twice on an update, and lists both results.
        if !kept.contains(&cause) {
            kept.push(cause);
        }
    }
    // They were sorted by their old text.
    if is_custom {
        kept.sort_by_key(Value::to_string);
    }
    *causes = kept;
}

fn drop_metadata_owners(object: &mut Value) {
    // A change of ownership alone is a write.
    object["metadata"]["resourceVersion"].take();
    if let Some(entries) = object["metadata"]["managedFields"].as_array_mut() {
        entries.retain_mut(|entry| {
            entry["fieldsV1"].as_object_mut().is_some_and(|fields| {
                fields.remove("f:metadata");
                !fields.is_empty()
            })
        });
    }
}
