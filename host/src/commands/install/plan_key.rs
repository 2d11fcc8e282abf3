//! The key of the digests in a saved plan: the UID of an object. The commands can read it, and a reader of the file cannot.

use barbless_engine::report::Report;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_release::release::digest;
use barbless_release::release::scope::outdated;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::ask_if_allowed;
use crate::commands::debug::Session;

/// What the file says about its key.
#[derive(Serialize, Deserialize)]
pub(super) struct KeySource {
    object: ObjectRef,
    /// Tells another key from other values.
    fingerprint: String,
}

impl KeySource {
    /// The first source that can be read, with its key. A chart can render a UID, which `shown` then gives away.
    pub(super) async fn find(session: &Session, namespace: &str, shown: &str) -> Result<(Self, String), Report> {
        for (kind, namespace, name) in [
            ("Namespace", "", namespace),
            ("Namespace", "", "kube-system"),
            ("ServiceAccount", namespace, "default"),
            ("ConfigMap", namespace, "kube-root-ca.crt"),
            ("ServiceAccount", "kube-system", "default"),
            ("ConfigMap", "kube-system", "kube-root-ca.crt"),
        ] {
            let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: kind.to_owned() };
            let object = ObjectRef { gvk, namespace: namespace.to_owned(), name: name.to_owned() };
            if let Some(key) = read_uid(session, &object).await?.filter(|it| !shown.contains(it)) {
                return Ok((Self { object, fingerprint: fingerprint(&key) }, key));
            }
        }
        let message = "the plan is not saved: it needs the UID of an object as a key for its digests of values";
        Err(Report::new(Code::Forbidden.as_str(), message).hint(format!(
            "ask for `get` on the namespace '{namespace}' or its ServiceAccount 'default', or on the namespace 'kube-system' \
             while '{namespace}' does not exist"
        )))
    }

    /// Fails unless the object is still the same.
    pub(super) async fn key(&self, session: &Session) -> Result<String, Report> {
        let object = &self.object;
        let difference = match read_uid(session, object).await? {
            Some(key) if fingerprint(&key) == self.fingerprint => return Ok(key),
            Some(_) => format!("it was made in another cluster, or {object} was recreated"),
            None => format!("its values cannot be compared, because {object} is missing or cannot be read"),
        };
        Err(outdated(&[difference]).into())
    }
}

async fn read_uid(session: &Session, object: &ObjectRef) -> Result<Option<String>, Report> {
    let found = ask_if_allowed(session, session.cluster.get(object)).await?.flatten().unwrap_or_default();
    Ok(found["metadata"]["uid"].as_str().map(str::to_owned))
}

fn fingerprint(key: &str) -> String {
    digest([&json!(key)])
}
