//! Requests of the commands that look into an application: the leader, the way to it, Events and logs.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_release::release::OUTPUT_LINES;
use http::header;
use jiff::Timestamp;
use kube::api::{ListParams, LogParams};
use kube::client::Body;
use serde_json::Value;

use crate::limits::{OUTPUT_BYTES, PAGE};
use crate::request::{answered, check_segment};
use crate::trust::v1;
use crate::{Cluster, Error};

/// A Lease, for somebody who does not want it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LeaseHolder {
    /// Empty if it was given up.
    pub identity: String,
    /// By the clock of its holder.
    pub renewed: Option<Timestamp>,
    /// How long a renewal counts.
    pub duration: Duration,
    /// What its holder wants others to know.
    pub annotations: BTreeMap<String, String>,
}

fn bad_request(object: &str, why: impl std::fmt::Display) -> Error {
    Error::BadRequest { action: "get", object: object.to_owned(), why: why.to_string() }
}

/// The path of a core resource, once namespace and name are known to lead nowhere else.
fn collection(namespace: &str, plural: &str, name: &str) -> Result<String, Error> {
    check_segment(namespace).and(check_segment(name)).map_err(|why| bad_request(plural, why))?;
    Ok(format!("/api/v1/namespaces/{namespace}/{plural}"))
}

impl Cluster {
    /// Who holds a Lease; nothing if there is no such Lease.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn lease_holder(&self, namespace: &str, name: &str) -> Result<Option<LeaseHolder>, Error> {
        let lease = self.get(&v1("coordination.k8s.io", "Lease", namespace, name)).await?;
        Ok(lease.map(|lease| LeaseHolder {
            identity: lease["spec"]["holderIdentity"].as_str().unwrap_or_default().to_owned(),
            renewed: lease["spec"]["renewTime"].as_str().and_then(|time| time.parse().ok()),
            duration: Duration::from_secs(lease["spec"]["leaseDurationSeconds"].as_u64().unwrap_or_default()),
            annotations: serde_json::from_value(lease["metadata"]["annotations"].clone()).unwrap_or_default(),
        }))
    }

    /// Asks an HTTPS port of a Pod, through the proxy of the API server, to upgrade the connection to a protocol. The
    /// answer is given whatever its status.
    ///
    /// # Errors
    /// If the API server does not answer.
    pub async fn upgrade_to_pod(
        &self,
        (namespace, pod, port): (&str, &str, u16),
        path: &str,
        protocol: &str,
    ) -> Result<http::Response<Body>, Error> {
        let what = format!("Pod {namespace}/{pod}");
        let uri = format!("{}/https:{pod}:{port}/proxy{path}", collection(namespace, "pods", pod)?);
        let request = http::Request::get(uri).header(header::CONNECTION, "Upgrade").header(header::UPGRADE, protocol);
        let request = request.body(Body::empty()).map_err(|error| bad_request(&what, error))?;
        answered("connect to", what, self.inner.plain.send(request)).await
    }

    /// The Warning Events of an object, the oldest first; one page of them.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn warnings_of(&self, namespace: &str, uid: &str) -> Result<Vec<Value>, Error> {
        self.select_events(namespace, uid, ",type=Warning").await
    }

    /// The same for Events of all types.
    pub async fn events_of(&self, namespace: &str, uid: &str) -> Result<Vec<Value>, Error> {
        self.select_events(namespace, uid, "").await
    }

    async fn select_events(&self, namespace: &str, uid: &str, more_fields: &str) -> Result<Vec<Value>, Error> {
        let parameters = ListParams::default().fields(&format!("involvedObject.uid={uid}{more_fields}")).limit(PAGE);
        let request = kube::core::Request::new(collection(namespace, "events", uid)?).list(&parameters);
        let request = request.map_err(|error| bad_request("events", error))?;
        let list: Value = answered("list", "events", self.client().request(request)).await?;
        let mut events = list["items"].as_array().cloned().unwrap_or_default();
        events.sort_by_key(|it| it["lastTimestamp"].as_str().or(it["eventTime"].as_str()).map(str::to_owned));
        Ok(events)
    }

    /// The last lines of a container, or of its previous instance.
    ///
    /// # Errors
    /// If the API server refuses or does not answer.
    pub async fn container_log(
        &self,
        namespace: &str,
        pod: &str,
        container: &str,
        previous: bool,
    ) -> Result<String, Error> {
        self.container_log_tail((namespace, pod, container), previous, (OUTPUT_LINES, OUTPUT_BYTES)).await
    }

    /// The same with other limits.
    pub async fn container_log_tail(
        &self,
        (namespace, pod, container): (&str, &str, &str),
        previous: bool,
        (lines, bytes): (usize, i64),
    ) -> Result<String, Error> {
        let what = format!("output of Pod {namespace}/{pod}");
        let parameters = LogParams {
            container: Some(container.to_owned()),
            tail_lines: i64::try_from(lines).ok(),
            limit_bytes: Some(bytes),
            previous,
            ..LogParams::default()
        };
        let request = kube::core::Request::new(collection(namespace, "pods", pod)?).logs(pod, &parameters);
        let request = request.map_err(|error| bad_request(&what, error))?;
        answered("read", what, self.client().request_text(request)).await
    }
}
