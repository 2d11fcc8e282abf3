//! Watches the Secrets that have generated values, so that an edited password is known even if its Secret is deleted at once.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, OnceLock};

use barbless_cluster::Observation;
use barbless_lifecycle::event::Event;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::values::digest;
use barbless_release::release::secret_edits::{DeletedSecrets, GeneratedKeys};
use futures::StreamExt as _;
use serde_json::Value;
use tokio_util::task::AbortOnDropHandle;

use super::{Environment, locked};

/// The watch of one application. It ends when it is dropped.
#[derive(Default)]
pub(crate) struct SecretWatch {
    known: Arc<Mutex<KnownSecrets>>,
    pub(crate) deleted: Arc<Mutex<DeletedSecrets>>,
    task: OnceLock<AbortOnDropHandle<()>>,
}

/// The names of the watched Secrets, each with the digest of its data once that is known.
#[derive(Default)]
struct KnownSecrets(BTreeMap<String, Option<String>>);

impl KnownSecrets {
    /// Whether an edit may have to be stored.
    fn note(&mut self, seen: &Observation, deleted: &Mutex<DeletedSecrets>) -> bool {
        match seen {
            Observation::Listed(secret) | Observation::Applied(secret) => {
                let Some((target, known)) = self.find(secret) else { return false };
                locked(deleted).remove(&target);
                let data = digest(&secret["data"]);
                known.replace(data.clone()).is_some_and(|it| it != data)
            }
            Observation::Deleted(secret) => {
                self.find(secret).map(|(target, _)| locked(deleted).insert(target, secret)).is_some()
            }
            // The regular check covers the gaps of a watch.
            Observation::ListBegins | Observation::ListEnds | Observation::Failed { .. } => false,
        }
    }

    fn find(&mut self, secret: &Value) -> Option<(ObjectRef, &mut Option<String>)> {
        let target = ObjectRef::of(secret).ok()?;
        let known = self.0.get_mut(&target.name)?;
        Some((target, known))
    }
}

impl SecretWatch {
    /// Watches these Secrets in place of the earlier ones.
    pub(crate) fn follow(&self, env: &Environment, keys: GeneratedKeys) {
        let mut known = locked(&self.known);
        let earlier = std::mem::take(&mut known.0);
        known.0.extend(keys.into_keys().map(|name| (name.clone(), earlier.get(&name).cloned().flatten())));
        if !known.0.is_empty() {
            self.task.get_or_init(|| self.start(env));
        }
    }

    fn start(&self, env: &Environment) -> AbortOnDropHandle<()> {
        let kind = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
        let namespace = env.id.namespace().to_owned();
        let mut watch = env.cluster.observe_instance(kind, Some(namespace), env.id.label()).boxed();
        let known = Arc::clone(&self.known);
        let deleted = Arc::clone(&self.deleted);
        let events = env.events.clone();
        AbortOnDropHandle::new(tokio::spawn(async move {
            loop {
                let seen = tokio::select! {
                    Some(seen) = watch.next() => seen,
                    () = events.closed() => return,
                };
                if locked(&known).note(&seen, &deleted) {
                    let _ = events.send(Event::SecretChanged).await;
                }
            }
        }))
    }
}
