//! One object of an application: its manifest, its Events and its log, read with the user's permissions.

use barbless_cluster::{Cluster, Error, Record};
use barbless_engine::documents::{List, ObjectDifference, ObjectEvent, ObjectManifest, PodContainer, Redacted};
use barbless_engine::format::{list, text_of};
use barbless_engine::redaction::secrets::Secrets;
use barbless_engine::redaction::sources::SecretSources;
use barbless_engine::report::{Exit, Report};
use barbless_inspect::errors::refusal;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_release::release::live_difference::difference;
use serde::Deserialize;
use serde_json::Value;

use crate::commands::debug::Session;

const LOG_LINES: usize = 200;
const LOG_BYTES: i64 = 1024 * 1024;
/// It repeats the object, a Secret's data included.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

#[derive(Deserialize, Default)]
#[serde(default, deny_unknown_fields)]
pub(super) struct ObjectQuery {
    application: String,
    part: Part,
    group: String,
    version: String,
    kind: String,
    namespace: String,
    name: String,
    container: String,
    previous: bool,
}

#[derive(Deserialize, Default, Clone, Copy)]
#[serde(rename_all = "camelCase")]
enum Part {
    #[default]
    Manifest,
    Events,
    Log,
}

pub(super) async fn document(session: &Session, query: &ObjectQuery) -> Result<Redacted, Report> {
    let (cluster, scope) = (&session.cluster, session.one(&query.application, None)?);
    let gvk = Gvk { group: query.group.clone(), version: query.version.clone(), kind: query.kind.clone() };
    let target = ObjectRef { gvk, namespace: query.namespace.clone(), name: query.name.clone() };
    let release = session.release(&scope).await?;
    let id = release.id()?;
    let mut notes = Vec::new();
    let history = unless_forbidden(cluster.release_history(&id).await, "the release", &mut notes)?;
    let is_listed = Record::inventory_of(&history).iter().any(|it| it.target == target);
    if !is_listed && !id.may_enter(&target.namespace) {
        return Err(Report::new(Code::NotFound.as_str(), format!("{target} is not part of {}", query.application))
            .exit(Exit::NotFound));
    }
    let listed = Box::pin(namespace_secrets(cluster, scope.namespace(), &target)).await;
    let listed = unless_forbidden(listed, "the list of Secrets", &mut notes)?;
    let sources = SecretSources {
        records: &history,
        objects: listed.iter().collect(),
        documents: Vec::from_iter(release.settings()),
        ..SecretSources::default()
    };
    let secrets = sources.secrets();
    let live = async || cluster.get(&target).await.map_err(refusal);
    Ok(match query.part {
        Part::Manifest => {
            let manifest = ObjectManifest { notes, ..manifest(live().await?, &history, &target, &secrets) };
            Redacted::new(&manifest, &secrets)
        }
        Part::Events => Redacted::new(&List { items: events(cluster, live().await?).await? }, &secrets),
        Part::Log => Redacted::new(&List { items: log(cluster, query, &secrets).await? }, &secrets),
    })
}

/// A user who may not list Secrets still sees the object, under a note. Any other error fails the request, because less
/// would be redacted than that user can expect.
fn unless_forbidden<T>(read: Result<Vec<T>, Error>, source: &str, notes: &mut Vec<String>) -> Result<Vec<T>, Report> {
    match read {
        Err(error) if error.code() == Some(403) => {
            notes.push(format!("{source} cannot be read, so the secrets in it are not redacted: {}", error.chain()));
            Ok(Vec::new())
        }
        read => read.map_err(refusal),
    }
}

/// The operator is not asked. What it may have looked up, and what a Pod may print, is in the Secrets of the namespace.
async fn namespace_secrets(
    cluster: &Cluster,
    own_namespace: Option<&str>,
    target: &ObjectRef,
) -> Result<Vec<Value>, Error> {
    let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
    let namespace = [target.namespace.as_str(), own_namespace.unwrap_or_default()];
    match namespace.into_iter().find(|it| !it.is_empty()) {
        // Release records have this label.
        Some(namespace) => cluster.list(&gvk, Some(namespace), "owner!=helm").await,
        None => Ok(Vec::new()),
    }
}

fn manifest(mut live: Option<Value>, history: &[Record], target: &ObjectRef, secrets: &Secrets) -> ObjectManifest {
    if let Some(Value::Object(metadata)) = live.as_mut().and_then(|it| it.get_mut("metadata")) {
        metadata.remove("managedFields");
        if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
            annotations.remove(LAST_APPLIED);
        }
    }
    let released = history
        .iter()
        .rev()
        .find_map(|record| Some((record.revision, &record.objects.iter().find(|it| it.target == *target)?.object)));
    let differing = released.and_then(|(_, it)| difference(it, live.as_ref().unwrap_or(&Value::Null)));
    let difference = differing.map(|(released, live)| {
        let (released, live) = secrets.mask_objects(Some(&released), Some(&live));
        ObjectDifference { released: released.unwrap_or_default(), live: live.unwrap_or_default() }
    });
    let mut shown = secrets.mask_objects(None, live.as_ref()).1;
    if shown != live {
        shown.iter_mut().for_each(barbless_package::values::sensitive::prevent_apply);
    }
    ObjectManifest {
        containers: live.iter().filter(|it| it["kind"] == "Pod").flat_map(containers).collect(),
        live: shown,
        revision: released.map(|it| it.0),
        difference,
        notes: Vec::new(),
    }
}

fn containers(pod: &Value) -> impl Iterator<Item = PodContainer> {
    let statuses =
        || ["containerStatuses", "initContainerStatuses"].into_iter().flat_map(|it| list(&pod["status"][it]));
    ["containers", "initContainers"].into_iter().flat_map(|it| list(&pod["spec"][it])).map(move |container| {
        let status = statuses().find(|it| it["name"] == container["name"]).unwrap_or(&Value::Null);
        PodContainer {
            name: text_of(&container["name"]).to_owned(),
            restarts: status["restartCount"].as_u64().unwrap_or_default(),
            is_restarting: status["state"]["waiting"].is_object() && status["lastState"]["terminated"].is_object(),
        }
    })
}

/// Newest first.
async fn events(cluster: &Cluster, live: Option<Value>) -> Result<Vec<ObjectEvent>, Report> {
    let Some(live) = live else { return Ok(Vec::new()) };
    // The Events of cluster-scoped objects are in `default`.
    let namespace = live["metadata"]["namespace"].as_str().unwrap_or("default");
    let events = cluster.events_of(namespace, text_of(&live["metadata"]["uid"])).await.map_err(refusal)?;
    let events = events.iter().rev().map(|it| ObjectEvent {
        kind: text_of(&it["type"]).to_owned(),
        reason: text_of(&it["reason"]).to_owned(),
        message: text_of(&it["message"]).to_owned(),
        count: it["series"]["count"].as_u64().or(it["count"].as_u64()).unwrap_or(1),
        last_seen: it["lastTimestamp"].as_str().or(it["eventTime"].as_str()).map(str::to_owned),
    });
    Ok(events.collect())
}

async fn log(cluster: &Cluster, query: &ObjectQuery, secrets: &Secrets) -> Result<Vec<String>, Report> {
    let container = (query.namespace.as_str(), query.name.as_str(), query.container.as_str());
    let mut text =
        cluster.container_log_tail(container, query.previous, (LOG_LINES, LOG_BYTES)).await.map_err(refusal)?;
    if i64::try_from(text.len()).is_ok_and(|it| it >= LOG_BYTES) {
        // The limit may have cut a secret in two.
        text.truncate(text.rfind('\n').unwrap_or_default());
        text.push_str("\n… [cut]");
    }
    // As a whole, because a private key spans lines.
    Ok(secrets.mask_text(&text).lines().map(str::to_owned).collect())
}
