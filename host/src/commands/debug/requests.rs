//! Retry and skip: the annotations that ask the operator for them.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use barbless_engine::documents::AnnotationChange;
use barbless_engine::report::Report;
use barbless_inspect::errors::{not_found, refusal};
use barbless_inspect::query::{Options, Query, Scope, View};
use barbless_inspect::{leader, status};
use barbless_package::attachment;
use barbless_package::request::{RETRY, SKIP_DELETE_HOOKS, SKIP_HOOKS};
use barbless_release::application::AnnotationRequests;
use serde::Deserialize;

use super::Session;
use crate::output;

/// How long `skip` waits for the leader to confirm the names of hooks.
const CONFIRMATION: Duration = Duration::from_secs(10);

/// New values of annotations; `None` removes one.
type Annotations = BTreeMap<&'static str, Option<String>>;

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub(crate) struct Skip {
    pub(super) hooks: Vec<String>,
    pub(super) delete_hooks: bool,
    pub(super) undo: bool,
}

pub(crate) async fn retry(session: &Session, scope: &Scope) -> Result<AnnotationChange, Report> {
    let now = jiff::Timestamp::now().to_string();
    annotate(session, scope, |_| BTreeMap::from([(RETRY, Some(now.clone()))])).await
}

pub(crate) async fn skip(session: &Session, scope: &Scope, skip: &Skip) -> Result<AnnotationChange, Report> {
    if let Some(hook) = skip.hooks.iter().find(|it| attachment::owner(it).is_some() && !skip.undo) {
        return Err(attachment::not_skippable(hook).into());
    }
    Box::pin(confirm_hooks(session, scope, skip)).await?;
    annotate(session, scope, |requests| skips(skip, requests)).await
}

/// Only the leader knows the hooks. A skip must also work without it: the condition `RequestsAccepted` then tells.
async fn confirm_hooks(session: &Session, scope: &Scope, skip: &Skip) -> Result<(), Report> {
    for hook in skip.hooks.iter().filter(|_| !skip.undo) {
        let options = Options { hook: Some(hook.clone()), tail: Some(0), ..Options::default() };
        let query = Query { scope: scope.clone(), view: View::Logs, options };
        match tokio::time::timeout(CONFIRMATION, session.ask(&query)).await {
            Ok(Ok(_)) => {}
            Ok(Err(report)) if report.code == leader::NO_SUCH_HOOK => return Err(report),
            _ => {
                output::tell("the operator has not confirmed these names; barbless status will show unknown ones");
                break;
            }
        }
    }
    Ok(())
}

fn skips(skip: &Skip, requests: AnnotationRequests) -> Annotations {
    let undo_all = skip.undo && skip.hooks.is_empty() && !skip.delete_hooks;
    let mut hooks = BTreeSet::from_iter(requests.skip_hooks);
    if skip.undo {
        hooks.retain(|hook| !undo_all && !skip.hooks.contains(hook));
    } else {
        hooks.extend(skip.hooks.iter().cloned());
    }
    let mut annotations = Annotations::new();
    if undo_all || !skip.hooks.is_empty() {
        annotations.insert(SKIP_HOOKS, (!hooks.is_empty()).then(|| Vec::from_iter(hooks).join(",")));
    }
    if undo_all || skip.delete_hooks {
        annotations.insert(SKIP_DELETE_HOOKS, (!skip.undo).then(|| "true".to_owned()));
    }
    annotations
}

async fn annotate(
    session: &Session,
    scope: &Scope,
    change: impl Fn(AnnotationRequests) -> Annotations + Sync,
) -> Result<AnnotationChange, Report> {
    let id = status::identity(&session.application(scope).await?)?;
    let written = session.within(async { session.cluster.change_requests(&id, &change).await.map_err(refusal) });
    let annotations = written.await?.ok_or_else(|| not_found(scope))?;
    Ok(AnnotationChange {
        namespace: scope.namespace().map(str::to_owned),
        name: id.name().to_owned(),
        annotations: annotations.into_iter().map(|(name, value)| (name.to_owned(), value)).collect(),
    })
}
