//! The PackageRepository through which the operator gets the chart.

use std::collections::BTreeMap;
use std::time::Duration;

use barbless_cluster::crd;
use barbless_engine::format::{list, text_of};
use barbless_engine::report::Report;
use barbless_lifecycle::install::{
    RepositoryChoice, check_pin, choose_repository, is_same_source, offering, other_manager, repository_name,
    with_later_versions,
};
use barbless_package::catalogue::usage::Kind;
use barbless_package::catalogue::{
    LOCAL, METADATA_LOADED, ON_DEMAND_ANNOTATION, Published, SCAN_ANNOTATION, VersionId,
};
use barbless_package::reason::Code;
use futures::future::OptionFuture;
use serde_json::{Value, json};
use tokio::time::Instant;

use super::application::Draft;
use super::login::Login;
use super::release::Release;
use super::wait::POLL;
use super::{Request, ask, ask_if_allowed};
use crate::commands::debug::Session;
use crate::source::Origin;

/// The field manager of the command line.
pub(super) const MANAGER: &str = "barbless-cli";
/// How long a scan may take. An operator of one namespace never scans, and needs no catalog.
const SCAN: Duration = Duration::from_secs(120);

/// A repository, and what has to be written for it to offer the version.
pub(super) struct Repository {
    pub(super) name: String,
    change: Change,
    /// The login to store for it.
    login: Option<Login>,
}

enum Change {
    None,
    Create {
        spec: Value,
    },
    /// The spec may be the same: then only a scan is requested.
    Extend {
        live: Value,
        spec: Value,
    },
}

fn origin<'a>(request: &'a Request<'_>) -> Result<&'a Origin, Report> {
    request.chart.origin.as_ref().ok_or_else(|| {
        Report::new(
            Code::BadArguments.as_str(),
            "the operator can get a chart only from a registry, or from a repository without a query in its URL",
        )
        .at(crate::source::shown(&request.args.chart))
        .hint(
            "add --no-operator to apply it from here; or push it to a registry and install oci://…; or name a \
                 repository that has it with --repository",
        )
    })
}

fn is_on_demand(repository: &Value) -> bool {
    repository["metadata"]["annotations"][ON_DEMAND_ANNOTATION] == "true"
}

impl Repository {
    fn existing(name: &str) -> Self {
        Self { name: name.to_owned(), change: Change::None, login: None }
    }

    /// Without a look at the cluster.
    fn new(request: &Request<'_>, release: &Release) -> Result<Self, Report> {
        if let Some(name) = &request.args.repository {
            return Ok(Self::existing(name));
        }
        let Origin { package_name, repository, credentials, .. } = origin(request)?;
        let (name, mut spec) = (repository_name(&release.id, package_name, repository), repository.clone());
        if credentials.is_some() && request.args.source.username.is_none() {
            return Err(Report::new(
                Code::RegistryUnauthorized.as_str(),
                "the operator needs a login for this repository",
            )
            .hint("pass the one to store in the cluster with --username and --password-stdin"));
        }
        if credentials.is_some() {
            spec["registry"]["secretRef"] = json!({"name": name});
        }
        Ok(Self { login: Login::given(request, &name), name, change: Change::Create { spec } })
    }

    /// Prefers a repository of the cluster. That of an existing Application cannot be replaced.
    pub(super) async fn find(session: &Session, request: &Request<'_>, release: &Release) -> Result<Self, Report> {
        let own = release.application.as_ref().map(|it| it["spec"]["packageRepositoryName"].as_str().unwrap_or(LOCAL));
        let other = |own: &str| {
            Report::new(Code::BadArguments.as_str(), format!("the release comes from the repository '{own}'"))
                .at(release.to_string())
                .hint(format!("use the chart of that repository, or add --repository {own} if it offers this version"))
        };
        match (&request.args.repository, own) {
            (Some(name), Some(own)) if name != own => return Err(other(own)),
            (Some(name), _) => return Ok(Self::existing(name)),
            (None, Some(own)) if request.chart.origin.is_none() => return Err(other(own)),
            (None, _) => {}
        }
        let Origin { package_name, repository: wanted, digest, .. } = origin(request)?;
        let name = repository_name(&release.id, package_name, wanted);
        let all = ask(session, session.cluster.list(&crd::gvk("PackageRepository"), None, "")).await;
        let all = all.map_err(|report| report.hint("name a repository that has the chart with --repository"))?;
        let live = match own {
            Some(own) => {
                let is_own = |it: &&Value| it["metadata"]["name"] == own && is_same_source(&it["spec"], wanted);
                all.iter().find(is_own).ok_or_else(|| other(own))?
            }
            None => match choose_repository(&all, wanted, &name)? {
                Some(RepositoryChoice::Shared(live)) => live,
                Some(RepositoryChoice::Own(spec)) => {
                    let login = Box::pin(Login::renewal(session, request, &spec, &name)).await?;
                    let change = match all.iter().find(|it| it["metadata"]["name"] == name) {
                        Some(live) => Change::Extend { live: live.clone(), spec },
                        None => Change::Create { spec },
                    };
                    return Ok(Self { name, change, login });
                }
                None => return Self::new(request, release),
            },
        };
        let mut found = Self::existing(text_of(&live["metadata"]["name"]));
        found.login = Box::pin(Login::renewal(session, request, &live["spec"], &name)).await?;
        let (spec, version) = (offering(&live["spec"], wanted)?, found.version(request)?);
        let published = ask_if_allowed(session, session.cluster.package_version(&version)).await?;
        if let Some(Some(published)) = &published {
            check_pin(published, digest)?;
        }
        if spec != live["spec"] || (published == Some(None) && !is_on_demand(live)) {
            // A list has no field managers.
            let whole =
                ask_if_allowed(session, session.cluster.catalogue_object(Kind::Repository, &found.name)).await?;
            let mut live = live.clone();
            live["metadata"]["managedFields"] = whole.flatten().unwrap_or_default()["metadata"]["managedFields"].take();
            found.change = Change::Extend { live, spec };
        }
        Ok(found)
    }

    /// The application's own repository with all that it offers in the cluster, so that applying it again removes nothing.
    pub(super) async fn for_git(
        session: Option<&Session>,
        request: &Request<'_>,
        release: &Release,
    ) -> Result<Self, Report> {
        if let Some(session) = session.filter(|_| release.application.is_some()) {
            let found = Box::pin(Self::find(session, request, release)).await?;
            let own =
                request.chart.origin.as_ref().map(|it| repository_name(&release.id, &it.package_name, &it.repository));
            if own.as_ref() != Some(&found.name) {
                return Ok(found);
            }
        }
        let mut own = Self::new(request, release)?;
        if let Change::Create { spec } = &mut own.change
            && !spec["charts"].is_null()
        {
            let live = session.map(|it| ask(it, it.cluster.catalogue_object(Kind::Repository, &own.name)));
            let live = match OptionFuture::from(live).await.unwrap_or(Ok(None)) {
                Err(report) if report.code == Code::KindNotServed || report.code == Code::Forbidden => None,
                live => live?,
            };
            match live {
                Some(live) => spec["charts"] = offering(&live["spec"], spec)?["charts"].clone(),
                None => *spec = with_later_versions(spec.take()),
            }
        }
        Ok(own)
    }

    fn version(&self, request: &Request<'_>) -> Result<VersionId, Report> {
        Ok(VersionId::new(Some(&self.name), &request.manifest.name, &request.manifest.version.to_string())?)
    }

    /// The object, if it is a new one.
    pub(super) fn object(&self) -> Option<Value> {
        let Change::Create { spec } = &self.change else { return None };
        let gvk = crd::gvk("PackageRepository");
        Some(json!({"apiVersion": gvk.api_version(), "kind": gvk.kind, "metadata": {"name": self.name}, "spec": spec}))
    }

    /// The same for Git.
    pub(super) fn manifest(&self) -> Option<Value> {
        let mut object = self.object()?;
        object["metadata"]["annotations"][ON_DEMAND_ANNOTATION] = "true".into();
        Some(object)
    }

    /// The spec that [`Self::write`] would give it, if that is a new one.
    ///
    /// # Errors
    /// If it needs a login, which reaches the operator only after the confirmation.
    pub(super) fn draft_spec(&self) -> Result<Option<&Value>, Report> {
        if self.stores_login() && matches!(self.change, Change::Create { .. }) {
            let message = "the operator gets the login for this repository only after the confirmation";
            return Err(Report::new(Code::RegistryUnauthorized.as_str(), message));
        }
        Ok(match &self.change {
            Change::None => None,
            Change::Create { spec } => Some(spec),
            Change::Extend { live, spec } => Some(spec).filter(|it| **it != live["spec"]),
        })
    }

    pub(super) fn stores_login(&self) -> bool {
        self.login.is_some()
    }

    /// Makes the draft refer to it.
    pub(super) fn name_in(&self, draft: &mut Draft) {
        if self.name != LOCAL {
            draft.object["spec"]["packageRepositoryName"] = self.name.as_str().into();
        }
    }

    /// What [`Self::object`] does not cover. Neither a login nor an existing repository, which may hold one, is printed.
    pub(super) fn left_to_do(&self) -> Option<String> {
        let name = &self.name;
        match &self.change {
            Change::Extend { live, spec } if live["spec"] != *spec => {
                Some(format!("also set spec.charts of PackageRepository {name} to {}", spec["charts"]))
            }
            _ => {
                self.login.as_ref().map(|it| format!("also create {} with the keys username and password", it.place()))
            }
        }
    }

    /// Its writes, one line each.
    pub(super) fn describe(&self, request: &Request<'_>) -> Vec<String> {
        let name = &self.name;
        let login = request.args.source.username.iter().map(|user| match &self.login {
            Some(login) => format!("store the login of {user} in {}", login.place()),
            None => format!("keep the login of PackageRepository {name}; --username is for this command's download"),
        });
        let change = match &self.change {
            Change::None => None,
            Change::Create { spec } => {
                Some(format!("create PackageRepository {name} for {}", text_of(&spec["registry"]["repo"])))
            }
            Change::Extend { live, spec } => {
                let other = other_manager(live, MANAGER).filter(|_| live["spec"] != *spec);
                let note = other.map(|it| format!("; {it} manages it, so add the version to its manifest too"));
                let version = &request.manifest.version;
                Some(format!("add version {version} to PackageRepository {name}{}", note.unwrap_or_default()))
            }
        };
        login.chain(change).collect()
    }

    /// Writes it, and waits until the catalog has the version: the webhook refuses an Application before that.
    pub(super) async fn write(&self, session: &Session, request: &Request<'_>) -> Result<(), Report> {
        let cluster = &session.cluster;
        if let Some(login) = &self.login {
            login.store(session).await?;
        }
        let written = match (&self.change, self.object()) {
            (Change::Extend { live, spec }, _) => {
                let scan = BTreeMap::from([(SCAN_ANNOTATION.to_owned(), jiff::Timestamp::now().to_string())]);
                ask(session, cluster.replace_spec(live, spec, &scan)).await?
            }
            (_, Some(object)) => ask(session, cluster.create_for_user(&object)).await?,
            _ => return Ok(()),
        };
        let (version, deadline) = (self.version(request)?, Instant::now() + SCAN.min(request.timeout()));
        while Instant::now() < deadline && !is_on_demand(&written) {
            let live = ask(session, cluster.catalogue_object(Kind::Repository, &self.name)).await?.unwrap_or_default();
            let Some(published) = ask_if_allowed(session, cluster.package_version(&version)).await? else { break };
            let published = published.unwrap_or_default();
            let loaded = list(&published["status"]["conditions"]).iter().find(|it| it["type"] == METADATA_LOADED);
            let status = &live["status"];
            let is_scanned =
                status["observedGeneration"] == written["metadata"]["generation"] && *status != written["status"];
            let problem = match loaded {
                _ if Published::of(&published).is_some_and(|it| it.draft.is_none()) => {
                    return Ok(check_pin(&published, &origin(request)?.digest)?);
                }
                // The webhook refuses the version until the operator's next write has removed its label.
                Some(loaded) if loaded["status"] == "True" => None,
                _ if !is_scanned => None,
                Some(loaded) => Some(loaded),
                None => list(&status["conditions"]).iter().find(|it| it["status"] == "False"),
            };
            if let Some(problem) = problem {
                return Err(Report::new(text_of(&problem["reason"]), text_of(&problem["message"]))
                    .at(format!("PackageRepository {}", self.name))
                    .hint("the operator has to reach the repository; correct or delete the PackageRepository"));
            }
            tokio::time::sleep(POLL).await;
        }
        Ok(())
    }
}
