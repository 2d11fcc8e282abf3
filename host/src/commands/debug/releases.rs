//! The releases that `barbless install` has made without an operator, in the form of Applications.

use std::collections::BTreeSet;

use barbless_cluster::{Cluster, Record};
use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::identity::Gvk;
use barbless_domain::reason::Code;
use barbless_domain::release::ReleaseStatus;
use barbless_engine::format::text_of;
use barbless_engine::report::Report;
use barbless_inspect::errors::refusal;
use barbless_inspect::query::Scope;
use barbless_inspect::status::STANDALONE_RELEASE;
use serde_json::{Value, json};

use crate::commands::install::release::{identity, skeleton};

/// The releases of a scope whose Applications could not be read with the error `absent`. Fails with that error if there is
/// none, since the name or the context may be the wrong one.
pub(super) async fn instead_of(cluster: &Cluster, scope: &Scope, absent: Report) -> Result<Vec<Value>, Report> {
    let is_absent = absent.code == Code::KindNotServed || absent.code == Code::ApplicationNotFound;
    let labels = match scope {
        _ if !is_absent => return Err(absent),
        Scope::Module(_) | Scope::Modules => return Err(absent),
        Scope::One(id) => format!("owner=helm,{INSTANCE_LABEL}={}", id.label()),
        _ => format!("owner=helm,{INSTANCE_LABEL}"),
    };
    let secret = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
    let records = match cluster.list(&secret, scope.namespace(), &labels).await {
        Ok(records) => records,
        Err(_) if absent.code == Code::ApplicationNotFound => return Err(absent),
        Err(error) => return Err(refusal(error)),
    };
    let names =
        records.iter().map(|it| &it["metadata"]).map(|it| [&it["namespace"], &it["labels"]["name"]].map(text_of));
    let mut releases = Vec::new();
    for [namespace, name] in BTreeSet::from_iter(names) {
        let Ok(id) = identity(namespace, name) else { continue };
        releases.extend(application(namespace, name, &cluster.release_history(&id).await.map_err(refusal)?));
    }
    if releases.is_empty() { Err(absent) } else { Ok(releases) }
}

fn application(namespace: &str, name: &str, history: &[Record]) -> Option<Value> {
    let last = history.last().filter(|it| it.is_standalone())?;
    let current = history.iter().rfind(|it| it.status == ReleaseStatus::Deployed).map(|it| &it.package.1);
    let message = format!("revision {}, without an operator", last.revision);
    let mut application = skeleton(namespace, name);
    application[STANDALONE_RELEASE] = name.into();
    application["metadata"]["creationTimestamp"] = last.first_deployed.map(|it| format!("{it:.0}")).into();
    application["spec"]["packageName"] = last.package.0.as_str().into();
    application["spec"]["packageVersion"] = last.package.1.as_str().into();
    application["status"] = json!({
        "summary": {"state": last.status.as_str(), "message": message},
        "currentVersion": {"version": current},
    });
    Some(application)
}
