//! What the stored input adds to the document of a run: limits, requests, snapshots and earlier values. All is redacted.

use std::collections::BTreeMap;

use barbless_engine::documents::{HookRequest, Run, SnapshotProjection, Usage, ValueDiff};
use barbless_engine::reconciler::Inspection;
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::redaction::sources::SecretSources;
use barbless_engine::run_store::{Recording, shown};
use barbless_package::limits::GuestLimits;
use barbless_package::run::external::{Collection, Exchange, Request, Response};
use barbless_package::run::{RunInput, RunRecord, SnapshotState};
use barbless_package::values;

use super::query::Options;

/// Objects that are listed for each binding.
const SNAPSHOT_OBJECTS: usize = 100;

/// `known` are the secrets of the application.
pub(super) fn add(
    document: &mut Run,
    recording: &Recording,
    inspection: Option<&Inspection>,
    known: &Secrets,
    options: &Options,
) {
    let (Some(input), Recording { record, exchanges, .. }) = (recording.input(), recording) else { return };
    let secrets = match options.show_secrets {
        true => Secrets::shown(),
        false => SecretSources {
            objects: exchanges.iter().flat_map(Exchange::objects).collect(),
            documents: vec![&*input.values, &*input.settings],
            known: Some(&shown::secrets_of(record, false).union(known)),
            ..SecretSources::default()
        }
        .secrets(),
    };
    let limits = recording.limits.apply(GuestLimits::default());
    document.limits = Some(Usage {
        cpu_us: limits.cpu_ms * 1000,
        wall_us: limits.wall_ms * 1000,
        memory_bytes: limits.memory_bytes,
        host_calls: limits.host_calls,
    });
    let sent = exchanges.iter().filter(|it| !matches!(it.request, Request::Duration(..)));
    document.requests = Some(sent.map(|it| request(it, &secrets)).collect());
    // Only a loaded application knows which values its schemas and templates make secret.
    if let Some(inspection) = inspection {
        document.values_diff = values_diff(record, &input, &secrets);
        document.snapshot_objects = Some(snapshots(record, &input, inspection, &secrets));
    }
}

fn values_diff(record: &RunRecord, input: &RunInput, secrets: &Secrets) -> Option<Vec<ValueDiff>> {
    let after = values::changed(&input.values, &record.values).ok()?;
    let (before, after) = secrets.mask_settings(Some(&input.values), Some(&after));
    let (before, after) = (before?, after?);
    let changes = record.values.iter().map(|change| ValueDiff {
        pointer: change.pointer.clone(),
        before: before.pointer(&change.pointer).cloned(),
        after: after.pointer(&change.pointer).cloned(),
    });
    Some(changes.collect())
}

fn snapshots(
    record: &RunRecord,
    input: &RunInput,
    inspection: &Inspection,
    secrets: &Secrets,
) -> BTreeMap<String, Vec<SnapshotProjection>> {
    let stored = input.stored_snapshots();
    let bindings = stored.iter().filter_map(|(binding, state)| {
        let SnapshotState::Ready(snapshot) = state else { return None };
        let items = snapshot.items.iter().take(SNAPSHOT_OBJECTS).map(|item| {
            let projection = match inspection.kind_of(record, binding) {
                None | Some("Secret") => Some(secrets.mask_all(&item.projection)),
                Some(_) => secrets.mask_objects(None, Some(&item.projection)).1,
            };
            SnapshotProjection {
                namespace: item.namespace.clone(),
                name: item.name.clone(),
                projection: projection.unwrap_or_default(),
            }
        });
        Some((binding.clone(), items.collect()))
    });
    bindings.collect()
}

/// Without headers, bodies, and the parts of a URL that usually hold credentials.
fn request(Exchange { request, response }: &Exchange, secrets: &Secrets) -> HookRequest {
    let place = |it: &Collection| match it.namespace.as_str() {
        "" => String::new(),
        namespace => format!(" in {namespace}"),
    };
    let mut summary = match request {
        Request::Get(it, name) => format!("get {}/{name}{}", it.kind, place(it)),
        Request::List(it, selectors) => {
            let selectors = [&selectors.labels, &selectors.fields].into_iter().filter(|it| !it.is_empty());
            format!("list {}{}{}", it.kind, place(it), String::from_iter(selectors.map(|it| format!(", {it}"))))
        }
        Request::ApiVersions => "list API versions".to_owned(),
        Request::Kinds(version) => format!("list the kinds of {version}"),
        Request::Http(it) => format!("{} {}", it.method, it.url),
        Request::Duration(..) => "duration".to_owned(),
        Request::Task => "read the task".to_owned(),
        Request::RunState => "read the state of the run".to_owned(),
        Request::Job(name) => format!("get Job/{name}"),
        Request::BaseValue(pointer) => format!("read the base value {pointer}"),
        Request::Crds => "read crds/".to_owned(),
    };
    let mut outcome = match response {
        Response::Task(it) => it.as_ref().map(|it| it.id.clone()).unwrap_or_default(),
        Response::RunState(it) => {
            let failure = it.last_failure.iter().map(|it| format!("the last run failed with {}", it.reason));
            let deletion = it.is_application_deleting.then(|| "the application is being deleted".to_owned());
            Vec::from_iter(failure.chain(deletion)).join("; ")
        }
        Response::Objects(it) | Response::Values(it) => format!("{} found", it.len()),
        Response::ApiVersions(it) => format!("{} found", it.len()),
        Response::Kinds(it) => format!("{} found", it.len()),
        Response::Duration(ms) => format!("{ms} ms"),
        Response::Http(it) => format!("HTTP {}, {} bytes", it.status, it.body.len()),
        Response::Denied(why) | Response::KindNotServed(why) | Response::Failed(why) => why.clone(),
    };
    if let Request::Http(it) = request {
        let (address, query) = it.url.split_at(it.url.find(['?', '#']).unwrap_or(it.url.len()));
        let authority = address.split_once("//").map_or(address, |it| it.1).split('/').next().unwrap_or_default();
        let user = &authority[..authority.rfind('@').map_or(0, |at| at + 1)];
        for (part, replacement) in [(query, "?…"), (user, "")].into_iter().filter(|it| !it.0.is_empty()) {
            (summary, outcome) = (summary.replace(part, replacement), outcome.replace(part, replacement));
        }
    }
    HookRequest {
        kind: if matches!(request, Request::Http(_)) { "http" } else { "cluster" }.to_owned(),
        summary: secrets.mask_text(&summary),
        outcome: secrets.mask_text(&outcome),
        denied: matches!(response, Response::Denied(_)),
        failed: matches!(response, Response::KindNotServed(_) | Response::Failed(_)),
    }
}

#[cfg(test)]
mod tests {
    use barbless_package::run::external::HttpRequest;
    use serde_json::json;

    use super::*;

    #[test]
    fn a_request_is_shown_without_its_credentials() {
        let url = "https://me:hunter2@example.org/v1?key=hunter3".to_owned();
        let headers = vec![("authorization".to_owned(), "hunter4".to_owned())];
        let response = Response::Denied(format!("{url} is not granted"));
        let http = HttpRequest { method: "POST".to_owned(), url, headers, body: b"hunter5".into(), timeout_ms: 0 };
        assert_eq!(
            json!(request(&Exchange { request: Request::Http(http), response }, &Secrets::default())),
            json!({
                "type": "http", "summary": "POST https://example.org/v1?…",
                "outcome": "https://example.org/v1?… is not granted", "denied": true, "failed": false,
            })
        );
    }
}
