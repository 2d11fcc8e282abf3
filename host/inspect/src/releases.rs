//! Finds releases, whether an operator or the command line installed them. Every command and the web UI look here.
//!
//! An Application stands for its release, so the records are only read for a release that has none.

use std::collections::BTreeSet;

use barbless_cluster::{Cluster, Error, ListedRelease};
use barbless_engine::documents::Status;
use barbless_engine::format::text_of;
use barbless_engine::report::Report;
use barbless_package::identity::ApplicationId;
use futures::StreamExt as _;
use serde_json::Value;

use crate::errors::{not_found, refusal};
use crate::query::Scope;
use crate::standalone::StandaloneRelease;
use crate::status;

/// Releases that are read concurrently.
pub(crate) const CONCURRENT_RELEASES: usize = 8;

pub enum Release {
    /// An Application or a Module. It is not parsed, so that one that the operator rejects can still be shown.
    Application(Value),
    /// A release that has only its records.
    Standalone(Box<StandaloneRelease>),
}

impl Release {
    pub fn id(&self) -> Result<ApplicationId, Report> {
        match self {
            Self::Application(object) => status::identity(object),
            Self::Standalone(release) => Ok(release.id().clone()),
        }
    }

    /// A document that contains its settings, to learn secrets from.
    pub fn settings(&self) -> Option<&Value> {
        match self {
            Self::Application(object) => Some(object),
            Self::Standalone(release) => release.settings(),
        }
    }

    /// Its status, without `operator`. For a standalone release, this reads and assesses the live objects.
    pub async fn status(&self, cluster: &Cluster, show_secrets: bool) -> Status {
        match self {
            Self::Application(object) => status::status(object),
            Self::Standalone(release) => Box::pin(release.status(cluster, show_secrets)).await,
        }
    }
}

#[derive(Default)]
pub(crate) struct ReleaseList {
    pub(crate) releases: Vec<Release>,
    /// What the user may not read, and is therefore missing.
    pub(crate) notes: Vec<String>,
}

/// What the API server says about one Application.
enum ApplicationLookup {
    Found(Value),
    Absent,
    /// The cluster does not have the CRD.
    NotServed,
    Forbidden(Error),
}

impl ApplicationLookup {
    async fn of(cluster: &Cluster, id: &ApplicationId) -> Result<Self, Report> {
        match status::get(cluster, &Scope::One(id.clone())).await {
            Ok(object) => Ok(object.map_or(Self::Absent, Self::Found)),
            Err(Error::KindNotServed { .. }) => Ok(Self::NotServed),
            Err(error) if is_forbidden(&error) => Ok(Self::Forbidden(error)),
            Err(error) => Err(refusal(error)),
        }
    }
}

/// The release that a scope names, by the name of its Application or by its own.
pub async fn find(cluster: &Cluster, scope: &Scope) -> Result<Release, Report> {
    let Scope::One(id) = scope else {
        return status::application(cluster, scope).await.map(Release::Application);
    };
    let mut application = match Box::pin(ApplicationLookup::of(cluster, id)).await? {
        ApplicationLookup::Found(object) => return Ok(Release::Application(object)),
        other => other,
    };
    let all = match cluster.list_releases(Some(id.namespace()), "").await {
        Ok(all) => all,
        Err(error) if is_forbidden(&error) => return Err(records_forbidden(scope, application, error)),
        Err(error) => return Err(refusal(error)),
    };
    let by_name = all.iter().find(|it| it.id == *id);
    let Some(listed) = by_name.or_else(|| all.iter().find(|it| it.id.release_name() == id.release_name())) else {
        return Err(match application {
            ApplicationLookup::Forbidden(error) => applications_forbidden(error),
            _ => not_found(scope),
        });
    };
    if listed.id != *id {
        application = Box::pin(ApplicationLookup::of(cluster, &listed.id)).await?;
    }
    if let ApplicationLookup::Found(object) = application {
        return Ok(Release::Application(object));
    }
    let release = Box::pin(StandaloneRelease::read(cluster, listed.clone())).await;
    match application {
        ApplicationLookup::Forbidden(error) if release.may_have_application() => Err(applications_forbidden(error)),
        _ => Ok(Release::Standalone(Box::new(release))),
    }
}

/// The error for a user who may read release records, but not Applications.
fn applications_forbidden(error: Error) -> Report {
    refusal(error).hint("there is no such release without an operator; for any other, ask for access to Applications")
}

/// The error for a user who may not read release records, and for whom no Application was found.
fn records_forbidden(scope: &Scope, application: ApplicationLookup, error: Error) -> Report {
    match application {
        ApplicationLookup::Forbidden(error) => refusal(error),
        ApplicationLookup::Absent => Report { message: "there is no such Application".to_owned(), ..not_found(scope) }
            .hint(format!("releases without an operator were not searched: {}", error.chain())),
        ApplicationLookup::NotServed | ApplicationLookup::Found(_) => refusal(error),
    }
}

/// The releases of a namespace or of all namespaces, by namespace and name. `labels` selects Applications by their labels,
/// and other releases by those of their last record.
pub(crate) async fn list(cluster: &Cluster, scope: &Scope, labels: &str) -> Result<ReleaseList, Report> {
    let applications = match status::list_objects(cluster, scope, labels).await {
        Err(error) if !is_forbidden(&error) && !matches!(error, Error::KindNotServed { .. }) => {
            return Err(refusal(error));
        }
        applications => applications,
    };
    let mut list = ReleaseList::default();
    let mut listed = match list_records(cluster, scope, labels).await {
        Ok(listed) => listed,
        Err(error) if is_forbidden(&error) && applications.is_ok() => {
            list.notes.push(format!("releases without an operator are not shown: {}", error.chain()));
            Vec::new()
        }
        Err(error) => return Err(refusal(applications.err().filter(is_forbidden).unwrap_or(error))),
    };
    let mut are_applications_known = true;
    match applications {
        Ok(selected) => {
            remove_owned(&mut listed, &selected);
            if !labels.is_empty() && !listed.is_empty() {
                // An Application that is not selected still stands for its release.
                remove_owned(&mut listed, &status::list_objects(cluster, scope, "").await.map_err(refusal)?);
            }
            list.releases.extend(selected.into_iter().map(Release::Application));
        }
        Err(Error::KindNotServed { .. }) => {}
        Err(error) => {
            list.notes.push(format!("Applications are not shown: {}", error.chain()));
            are_applications_known = false;
        }
    }
    let reads = Vec::from_iter(listed.into_iter().map(|it| Box::pin(StandaloneRelease::read(cluster, it))));
    let mut reads = futures::stream::iter(reads).buffered(CONCURRENT_RELEASES);
    while let Some(release) = reads.next().await {
        if are_applications_known || !release.may_have_application() {
            list.releases.push(Release::Standalone(Box::new(release)));
        }
    }
    list.releases.sort_by_cached_key(names);
    Ok(list)
}

async fn list_records(cluster: &Cluster, scope: &Scope, labels: &str) -> Result<Vec<ListedRelease>, Error> {
    let mut all = cluster.list_releases(scope.namespace(), "").await?;
    if !labels.trim().is_empty() {
        let selected = cluster.list_releases(scope.namespace(), labels).await?;
        let selected = BTreeSet::from_iter(selected.iter().map(|it| (&it.id, it.id.release_name(), it.last_revision)));
        all.retain(|it| selected.contains(&(&it.id, it.id.release_name(), it.last_revision)));
    }
    Ok(all)
}

/// Removes the releases that belong to one of these Applications.
fn remove_owned(listed: &mut Vec<ListedRelease>, applications: &[Value]) {
    let owners = BTreeSet::from_iter(applications.iter().filter_map(|it| status::identity(it).ok()));
    listed.retain(|it| owners.get(&it.id).is_none_or(|owner| owner.release_name() != it.id.release_name()));
}

/// The namespace and the name.
fn names(release: &Release) -> [String; 2] {
    match release {
        Release::Application(object) => ["namespace", "name"].map(|key| text_of(&object["metadata"][key]).to_owned()),
        Release::Standalone(release) => [release.id().namespace(), release.id().release_name()].map(str::to_owned),
    }
}

fn is_forbidden(error: &Error) -> bool {
    error.code() == Some(403)
}
