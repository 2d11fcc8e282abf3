//! The Lease of an election. Each write names the version that was read, so of two who write one fails.
//! [`barbless_package::replicas::election`] says when to write.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::replicas::election::Found;
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::Cluster;
use crate::error::Error;
use crate::request::{Target, annotation, metadata};
use crate::trust::v1;

const MANAGER: &str = "barbless";
/// Tells two processes of one name apart, such as a container and the one that it is restarted as.
pub const PROCESS_ANNOTATION: &str = "barbless.dev/process";

/// Who wants which Lease.
#[derive(Debug, Clone)]
pub struct Claim {
    /// Namespace of the Lease.
    pub namespace: String,
    /// Its name.
    pub name: String,
    /// `holderIdentity`, for people.
    pub identity: String,
    /// No two processes have the same.
    pub process: String,
    /// How long others are to respect it; whole seconds.
    pub duration: Duration,
    /// What its holder wants others to know.
    pub annotations: BTreeMap<String, String>,
}

impl Claim {
    fn target(&self) -> ObjectRef {
        let gvk = Gvk { group: "coordination.k8s.io".to_owned(), version: "v1".to_owned(), kind: "Lease".to_owned() };
        ObjectRef { gvk, namespace: self.namespace.clone(), name: self.name.clone() }
    }
}

/// A Lease as it was read.
#[derive(Debug, Clone)]
pub struct Lease {
    /// What it means to the one who read it.
    pub found: Found,
    /// Null if there is none.
    object: Value,
}

impl Lease {
    fn of(claim: &Claim, object: Value) -> Self {
        let (spec, process) = (&object["spec"], annotation(&object, PROCESS_ANNOTATION));
        let found = match spec["holderIdentity"].as_str().unwrap_or_default() {
            _ if object.is_null() => Found::Nothing,
            "" => Found::Released,
            holder if holder == claim.identity && process == Some(&claim.process) => Found::Mine,
            holder => Found::Held {
                renewal: format!("{holder} {}", spec["renewTime"]),
                duration: spec["leaseDurationSeconds"].as_u64().map_or(claim.duration, Duration::from_secs),
            },
        };
        Self { found, object }
    }

    /// A Lease that does not exist.
    #[must_use]
    pub fn absent() -> Self {
        Self { found: Found::Nothing, object: Value::Null }
    }

    /// Its annotations.
    #[must_use]
    pub fn annotations(&self) -> BTreeMap<String, String> {
        serde_json::from_value(self.object["metadata"]["annotations"].clone()).unwrap_or_default()
    }
}

impl Cluster {
    /// Reads the Lease of a claim.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn lease(&self, claim: &Claim) -> Result<Lease, Error> {
        Ok(Lease::of(claim, self.get(&claim.target()).await?.unwrap_or_default()))
    }

    /// Reads all Leases in the namespace of a claim at one moment, by name.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn leases(&self, claim: &Claim) -> Result<BTreeMap<String, Lease>, Error> {
        let objects = self.list(&claim.target().gvk, Some(&claim.namespace), "").await?;
        let named =
            |object: Value| (metadata(&object, "name").unwrap_or_default().to_owned(), Lease::of(claim, object));
        Ok(objects.into_iter().map(named).collect())
    }

    /// Sets an annotation on the Lease of another process. False if somebody wrote it since it was read.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn annotate_lease(&self, claim: &Claim, lease: &Lease, name: &str, value: &str) -> Result<bool, Error> {
        let mut annotations = lease.annotations();
        annotations.insert(name.to_owned(), value.to_owned());
        self.write_lease(claim, lease, &annotations, &lease.object["spec"]).await
    }

    /// Marks a Lease as released, whoever holds it. False if somebody wrote it since it was read.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn clear_lease(&self, claim: &Claim, lease: &Lease) -> Result<bool, Error> {
        let spec = json!({"leaseTransitions": lease.object["spec"]["leaseTransitions"]});
        self.write_lease(claim, lease, &BTreeMap::new(), &spec).await
    }

    /// Takes or renews a Lease. False if somebody else wrote it since it was read.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn hold_lease(&self, claim: &Claim, lease: &Lease, now: Timestamp) -> Result<bool, Error> {
        let (before, now) = (&lease.object["spec"], json!(format!("{now:.6}")));
        let renews = lease.found == Found::Mine;
        let spec = json!({
            "holderIdentity": claim.identity,
            "leaseDurationSeconds": claim.duration.as_secs(),
            "acquireTime": if renews { &before["acquireTime"] } else { &now },
            "renewTime": now,
            "leaseTransitions": before["leaseTransitions"].as_u64().map_or(0, |count| count + u64::from(!renews)),
        });
        let mut annotations = claim.annotations.clone();
        annotations.insert(PROCESS_ANNOTATION.to_owned(), claim.process.clone());
        self.write_lease(claim, lease, &annotations, &spec).await
    }

    /// Gives the Lease up, if this process holds it: the next one need not wait.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn release_lease(&self, claim: &Claim) -> Result<(), Error> {
        // A renewal that was on its way may arrive between the read and the write.
        for _ in 0..crate::limits::CONFLICT_RETRIES {
            let lease = self.lease(claim).await?;
            if lease.found != Found::Mine || self.clear_lease(claim, &lease).await? {
                break;
            }
        }
        Ok(())
    }

    /// Creates a Lease, or replaces it if the object names a `resourceVersion`. `None` if somebody else was first.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn put_lease(&self, mut object: Value) -> Result<Option<Value>, Error> {
        let text = |field: &str| metadata(&object, field).unwrap_or_default();
        let target = v1("coordination.k8s.io", "Lease", text("namespace"), text("name"));
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: &target };
        let written = if metadata(&object, "resourceVersion").is_some() {
            self.replace_in(&at, None, MANAGER, &object).await
        } else {
            if let Some(fields) = object["metadata"].as_object_mut() {
                fields.retain(|_, it| !it.is_null() && *it != json!([]));
            }
            self.create_in(&at, MANAGER, &object).await
        };
        match written {
            Err(error) if error.is_lost_race() || error.is_already_exists() => Ok(None),
            written => written.map(Some),
        }
    }

    async fn write_lease(
        &self,
        claim: &Claim,
        over: &Lease,
        annotations: &BTreeMap<String, String>,
        spec: &Value,
    ) -> Result<bool, Error> {
        let object = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "spec": spec,
            "metadata": {
                "namespace": claim.namespace, "name": claim.name, "annotations": annotations,
                "resourceVersion": over.object["metadata"]["resourceVersion"],
            },
        });
        Ok(self.put_lease(object).await?.is_some())
    }
}
