//! `barbless get` in a cluster without an operator: the releases that `barbless install` has made.

use std::collections::BTreeSet;

use barbless_domain::grant::INSTANCE_LABEL;
use barbless_domain::identity::Gvk;
use barbless_domain::release::ReleaseStatus;
use barbless_engine::documents::{ApplicationRow, ApplicationSummary, List};
use barbless_engine::format::text_of;
use barbless_engine::report::{Exit, Report};
use barbless_operator::inspect_api::errors::refusal;
use barbless_operator::inspect_api::query::Scope;

use super::session::Session;
use super::{print, text};
use crate::cli::Get;
use crate::commands::install::release::identity;

/// Fails with `not_served` if there is none, since the context may be the wrong one.
pub(super) async fn list(args: &Get, not_served: Report) -> Result<Exit, Report> {
    let Get { many, selector: None } = args else { return Err(not_served) };
    let session = Session::open(&many.connection).await?;
    let scope = session.scope(many.application.as_deref(), many.namespace.as_deref(), many.all_namespaces)?;
    if matches!(scope, Scope::Module(_) | Scope::Modules) {
        return Err(not_served);
    }
    let secret = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
    let labels = format!("owner=helm,{INSTANCE_LABEL}");
    let records = session.cluster.list(&secret, scope.namespace(), &labels);
    let records = session.within(async { records.await.map_err(refusal) }).await?;
    let names =
        records.iter().map(|it| &it["metadata"]).map(|it| [&it["namespace"], &it["labels"]["name"]].map(text_of));
    let mut items = Vec::new();
    for [namespace, name] in BTreeSet::from_iter(names) {
        let Ok(id) = identity(namespace, name) else { continue };
        if matches!(&scope, Scope::One(wanted) if *wanted != id) {
            continue;
        }
        let history = session.within(async { session.cluster.release_history(&id).await.map_err(refusal) }).await?;
        let Some(last) = history.last() else { continue };
        let summary = ApplicationSummary {
            namespace: Some(namespace.to_owned()),
            name: name.to_owned(),
            created: last.first_deployed.map(|it| format!("{it:.0}")).unwrap_or_default(),
            package: Some(last.package.0.clone()),
            version: Some(last.package.1.clone()),
            current_version: history
                .iter()
                .rfind(|it| it.status == ReleaseStatus::Deployed)
                .map(|it| it.package.1.clone()),
            state: last.status.as_str().to_owned(),
            message: Some(format!("revision {}, without an operator", last.revision)),
            ..ApplicationSummary::default()
        };
        items.push(ApplicationRow { summary, ..ApplicationRow::default() });
    }
    if items.is_empty() {
        return Err(not_served);
    }
    print(&List { items }, many.format.output, !many.format.no_headers, text::applications)
}
