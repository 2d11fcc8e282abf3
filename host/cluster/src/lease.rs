//! The Lease of an election. Each write names the version that was read, so of two who write one fails.
//! [`barbless_domain::election`] says when to write.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_domain::election::Found;
use barbless_domain::identity::{Gvk, ObjectRef};
use jiff::Timestamp;
use serde_json::{Value, json};

use crate::Cluster;
use crate::error::Error;
use crate::request::{Target, annotation};

const MANAGER: &str = "barbless";
/// Tells two processes of one name apart, such as a container and the one that it is restarted as.
const PROCESS: &str = "barbless.dev/process";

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

impl Cluster {
    /// Reads the Lease of a claim.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn lease(&self, claim: &Claim) -> Result<Lease, Error> {
        let object = self.get(&claim.target()).await?.unwrap_or_default();
        let spec = &object["spec"];
        let found = match spec["holderIdentity"].as_str().unwrap_or_default() {
            _ if object.is_null() => Found::Nothing,
            "" => Found::Released,
            holder if holder == claim.identity && annotation(&object, PROCESS) == Some(&claim.process) => Found::Mine,
            holder => Found::Held {
                renewal: format!("{holder} {}", spec["renewTime"]),
                duration: spec["leaseDurationSeconds"].as_u64().map_or(claim.duration, Duration::from_secs),
            },
        };
        Ok(Lease { found, object })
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
        annotations.insert(PROCESS.to_owned(), claim.process.clone());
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
            let spec = json!({"leaseTransitions": lease.object["spec"]["leaseTransitions"]});
            if lease.found != Found::Mine || self.write_lease(claim, &lease, &BTreeMap::new(), &spec).await? {
                break;
            }
        }
        Ok(())
    }

    async fn write_lease(
        &self,
        claim: &Claim,
        over: &Lease,
        annotations: &BTreeMap<String, String>,
        spec: &Value,
    ) -> Result<bool, Error> {
        let target = claim.target();
        let resource = self.resolve(&target.gvk).await?;
        let at = Target { resource: &resource, object: &target };
        let mut object = json!({
            "apiVersion": target.gvk.api_version(), "kind": target.gvk.kind, "spec": spec,
            "metadata": {"namespace": claim.namespace, "name": claim.name, "annotations": annotations},
        });
        let written = if over.found == Found::Nothing {
            self.create_in(&at, MANAGER, &object).await
        } else {
            object["metadata"]["resourceVersion"] = over.object["metadata"]["resourceVersion"].clone();
            self.replace_in(&at, None, MANAGER, &object).await
        };
        match written {
            Err(error) if error.is_lost_race() || error.is_already_exists() => Ok(false),
            written => written.map(|_| true),
        }
    }
}
