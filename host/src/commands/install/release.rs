//! What the cluster has under the name of a release, and who reconciles it.

use std::fmt;
use std::sync::Arc;

use barbless_cluster::{Record, RecordSnapshot, ReleaseStore, UnownedObjects, crd};
use barbless_engine::documents::Revision;
use barbless_engine::report::{Exit, Report};
use barbless_inspect::query::{Options, Query, Scope, View};
use barbless_lifecycle::install::{ApplicationWrite, git_warning};
use barbless_package::identity::{ApplicationId, Gvk, ObjectRef};
use barbless_package::reason::Code;
use barbless_release::release::scope::ReleaseOwner;
use barbless_release::release::{ReleaseStatus, helm_marks};
use serde_json::{Value, json};

use super::preview::Preview;
use super::{ask, ask_if_allowed, secret_settings};
use crate::cli::Install;
use crate::commands::debug::Session;
pub(super) use crate::commands::names::{identity, parse, skeleton};

/// Who applies a release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reconciler {
    Operator,
    ThisProcess,
}

impl From<Reconciler> for ReleaseOwner {
    fn from(reconciler: Reconciler) -> Self {
        match reconciler {
            Reconciler::Operator => Self::Operator,
            Reconciler::ThisProcess => Self::CommandLine,
        }
    }
}

/// A release that may not exist yet.
pub(super) struct Release {
    /// As the user wrote it.
    pub(super) name: String,
    pub(super) id: ApplicationId,
    pub(super) application: Option<Value>,
    /// The Secret with the secret settings of the Application, if it can be read.
    pub(super) settings_secret: Option<Value>,
    /// All Applications of its namespace.
    pub(super) neighbours: Vec<Value>,
    /// The revisions of Barbless. Empty if the user may not read them.
    pub(super) history: Vec<Record>,
    /// The responses that `history` is from.
    pub(super) records: Arc<RecordSnapshot>,
    /// Whether Helm has a release of this name.
    pub(super) is_of_helm: bool,
    /// Why the user may not read the records.
    pub(super) unreadable: Option<Report>,
    has_operator: bool,
}

impl Release {
    /// One that is known not to exist.
    pub(super) fn new(namespace: &str, name: &str) -> Result<Self, Report> {
        let (id, name) = (identity(namespace, name)?, name.to_owned());
        Ok(Self {
            name,
            id,
            application: None,
            settings_secret: None,
            neighbours: Vec::new(),
            history: Vec::new(),
            records: Arc::default(),
            is_of_helm: false,
            unreadable: None,
            has_operator: false,
        })
    }

    pub(super) async fn find(
        session: &Session,
        namespace: &str,
        name: &str,
        no_operator: bool,
    ) -> Result<Self, Report> {
        let (cluster, mut release) = (&session.cluster, Self::new(namespace, name)?);
        let mut forbidden = None;
        match ask(session, cluster.list(&crd::gvk("Application"), Some(namespace), "")).await {
            Ok(all) => {
                let has_release = |it: &&Value| match it["spec"]["release"]["name"].as_str() {
                    Some(release_name) => release_name == name,
                    None => it["metadata"]["name"] == name,
                };
                // During a rename, two Applications name the release. It belongs to the one that has installed it.
                let by_release =
                    all.iter().filter(has_release).min_by_key(|it| it["status"]["currentVersion"].is_null());
                let by_name = || all.iter().find(|it| it["metadata"]["name"] == release.id.name());
                (release.application, release.has_operator) = (by_release.or_else(by_name).cloned(), true);
                release.neighbours = all;
            }
            Err(report) if report.code == Code::KindNotServed => {}
            Err(report) if report.code == Code::Forbidden => (release.has_operator, forbidden) = (true, Some(report)),
            Err(report) => return Err(report),
        }
        if let Some(application) = &mut release.application {
            release.id = parse(application)?.id;
            // A list has no field managers.
            if let Ok(target) = ObjectRef::of(application)
                && let Some(mut whole) = ask_if_allowed(session, cluster.get(&target)).await?.flatten()
            {
                application["metadata"]["managedFields"] = whole["metadata"]["managedFields"].take();
            }
        }
        release.settings_secret = secret_settings::find(session, &release).await?;
        let records = ReleaseStore::new(cluster, Some(&*release.records), None);
        match ask(session, records.history(&release.id)).await {
            Err(report) if report.code == Code::Forbidden => release.unreadable = Some(report),
            history => release.history = history?,
        }
        if let Some(report) = forbidden.filter(|_| !no_operator && !release.is_standalone()) {
            return Err(report.hint("ask for access to Applications, or add --no-operator"));
        }
        if release.history.is_empty() {
            release.is_of_helm = ask_if_allowed(session, records.helm_release(&release.id)).await?.flatten().is_some();
        }
        Ok(release)
    }

    /// Fails if neither an Application nor the records show whether the release exists.
    pub(super) fn require_known(&self) -> Result<(), Report> {
        match self.unreadable.as_ref().filter(|_| self.application.is_none()) {
            Some(report) => Err(report.clone().hint("the release has no Application, and its records are Secrets")),
            None => Ok(()),
        }
    }

    /// See [`git_warning`].
    pub(super) fn git_warning(&self, write: ApplicationWrite) -> Option<String> {
        git_warning(&self.application.as_ref()?["metadata"], write)
    }

    pub(super) fn exists(&self) -> bool {
        self.application.is_some() || !self.history.is_empty() || self.is_of_helm
    }

    /// Whether installing again could replace values that are in use.
    pub(super) fn is_installed(&self) -> bool {
        self.application.is_some() || self.history.iter().any(|it| it.status != ReleaseStatus::Failed)
    }

    pub(super) fn is_standalone(&self) -> bool {
        self.history.last().is_some_and(Record::is_standalone)
    }

    /// The revision whose values are in use.
    pub(super) fn current(&self) -> Option<&Record> {
        self.history.iter().rfind(|it| it.status == ReleaseStatus::Deployed).or(self.history.last())
    }

    /// The deployed revision, if it is a rollback by the operator that the spec has not followed.
    pub(super) fn held_rollback(&self) -> Option<&Record> {
        self.current().filter(|it| it.set_aside.is_some())
    }

    /// A release stays with whoever has it, unless the user hands it to the operator.
    pub(super) fn reconciler(&self, no_operator: bool, take_ownership: bool) -> Result<Reconciler, Report> {
        match self.application {
            Some(_) if no_operator => Err(Report::new(Code::BadArguments.as_str(), "the release has an Application")
                .at(self.to_string())
                .hint("remove --no-operator")),
            Some(_) => Ok(Reconciler::Operator),
            None if no_operator || !self.has_operator || (self.is_standalone() && !take_ownership) => {
                Ok(Reconciler::ThisProcess)
            }
            None => Ok(Reconciler::Operator),
        }
    }
}

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.id.namespace(), self.name)
    }
}

pub(super) fn check_name(name: &str) -> Result<(), Report> {
    ApplicationId::new("default", "release").and_then(|it| it.with_release(Some(name))).map(drop).map_err(|bad| {
        Report::new(Code::BadName.as_str(), bad.to_string()).hint("the name of the release comes before the chart")
    })
}

pub(super) fn not_found() -> Report {
    Report::new(Code::NoRelease.as_str(), "there is no such release").exit(Exit::NotFound)
}

/// `None` if the user may not read namespaces.
async fn get_namespace(session: &Session, name: &str) -> Result<Option<Option<Value>>, Report> {
    let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Namespace".to_owned() };
    let target = ObjectRef { gvk, namespace: String::new(), name: name.to_owned() };
    ask_if_allowed(session, session.cluster.get(&target)).await
}

/// `None` if the user may not read namespaces.
async fn has_namespace(session: &Session, name: &str) -> Result<Option<bool>, Report> {
    Ok(get_namespace(session, name).await?.map(|it| it.is_some()))
}

/// `None` if the namespace does not exist or may not be read.
pub(super) async fn namespace_uid(session: &Session, name: &str) -> Result<Option<String>, Report> {
    let namespace = get_namespace(session, name).await?.flatten().unwrap_or_default();
    Ok(namespace["metadata"]["uid"].as_str().map(str::to_owned))
}

pub(super) async fn require_namespace(session: &Session, name: &str) -> Result<(), Report> {
    match has_namespace(session, name).await? {
        Some(false) => Err(Report::new(Code::NotFound.as_str(), format!("there is no namespace '{name}'"))
            .hint("check --namespace, or add --create-namespace")),
        _ => Ok(()),
    }
}

/// Creates the namespace as Helm does, if the flag asks for it. If the chart renders it too, it gets the marks that import it.
pub(super) async fn create_namespace(
    session: &Session,
    args: &Install,
    release: &Release,
    preview: Option<&Preview>,
) -> Result<(), Report> {
    let name = release.id.namespace();
    if !args.create_namespace || has_namespace(session, name).await? == Some(true) {
        return Ok(());
    }
    let mut object =
        json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name, "labels": {"name": name}}});
    let mut rendered = preview.iter().flat_map(|it| &it.review.document.objects).filter(|it| it.events.is_empty());
    if rendered.any(|it| it.target.gvk.is_core("Namespace") && it.target.name == name) {
        for (member, key, value) in helm_marks::of(&release.id) {
            object["metadata"][member][key] = value.into();
        }
    }
    let create = async {
        match session.cluster.create_for_user(&object).await {
            Err(error) if error.code() == Some(409) => Ok(()),
            created => created.map(drop),
        }
    };
    ask(session, create).await
}

/// The revisions, from the records or else from the operator.
pub(super) async fn history(session: &Session, scope: &Scope) -> Result<Vec<Revision>, Report> {
    session.items(&Query { scope: scope.clone(), view: View::History, options: Options::default() }).await
}

impl Reconciler {
    /// `--take-ownership` takes unmarked objects only with the user's own credentials.
    pub(super) fn unowned_objects(self, take_ownership: bool) -> UnownedObjects {
        if self == Self::ThisProcess && take_ownership { UnownedObjects::Take } else { UnownedObjects::Refuse }
    }
}
