//! The cluster of a command, and who answers its query.

use std::path::PathBuf;
use std::sync::Arc;

use barbless_cluster::Cluster;
use barbless_engine::documents::{self, ActionRequest, Diagnosis, List, OperatorStatus, Redacted, SessionInfo};
use barbless_engine::format::MODULE;
use barbless_engine::report::{Exit, Report};
use barbless_engine::review::{DraftRequest, DraftResponse};
use barbless_engine::run_store::Recording;
use barbless_inspect::errors::{not_found, refusal};
use barbless_inspect::query::{Options, Query, Scope, View, bad_name, plan_path};
use barbless_inspect::releases::{self, Release};
use barbless_inspect::replica::Replica;
use barbless_inspect::standalone::StandaloneRelease;
use barbless_inspect::status::{self, Credentials, Operator, Reader};
use barbless_inspect::{actions, leader, why};
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::dev_client::DevClient;
use super::{client, text};
use crate::cli::Connection;
use crate::commands::names;
use crate::connection::ResolvedConnection;

pub(crate) struct Session {
    pub(super) args: Connection,
    pub(crate) config: Box<kube::Config>,
    pub(crate) cluster: Cluster,
    /// The kubeconfig context that is in use.
    context: Option<String>,
    /// The context and the server, for messages.
    pub(crate) description: String,
    /// Answers in place of an operator.
    local: Option<Arc<dyn Replica>>,
    /// Likewise, from another process.
    dev: Option<DevClient>,
}

impl Session {
    /// For applications that this process reconciles. `kubeconfig` is only for suggested commands.
    pub(crate) fn local(replica: Arc<dyn Replica>, config: kube::Config, kubeconfig: PathBuf) -> Result<Self, Report> {
        let args = Connection { kubeconfig: Some(kubeconfig), ..Connection::from_environment()? };
        let description = format!("\"barbless dev\" at {}", config.cluster_url);
        let cluster = replica.services().cluster.clone();
        Ok(Self {
            args,
            config: Box::new(config),
            cluster,
            context: None,
            description,
            local: Some(replica),
            dev: None,
        })
    }

    pub(crate) async fn open(args: &Connection) -> Result<Self, Report> {
        let ResolvedConnection { config, client, context, description, unsent_token } =
            Box::pin(args.resolve()).await?;
        let cluster = Cluster::new(client);
        let dev = unsent_token.as_ref().and_then(DevClient::of);
        Ok(Self { args: args.clone(), config: Box::new(config), cluster, context, description, local: None, dev })
    }

    /// `NAME`, `NAMESPACE/NAME`, or `NAMESPACE.NAME` as logs have it; or `module/NAME`.
    pub(crate) fn one(&self, text: &str, flag: Option<&str>) -> Result<Scope, Report> {
        if let Some((MODULE, name)) = text.split_once('/') {
            return Scope::of_module(name);
        }
        // The name of a release can have a dot too.
        let with_dot = || text.split_once('.').filter(|(namespace, _)| flag.is_none_or(|flag| flag == *namespace));
        let (namespace, name) =
            text.split_once('/').or_else(with_dot).unwrap_or((flag.unwrap_or(&self.config.default_namespace), text));
        if let Some(flag) = flag.filter(|flag| *flag != namespace) {
            return Err(Report::new(Code::BadName.as_str(), format!("'{text}' is not in the namespace '{flag}'"))
                .hint("omit --namespace"));
        }
        // A release can have a name that is too long for its Application.
        let of_release = |bad| names::identity(namespace, name).map_err(|_| bad_name(&bad));
        ApplicationId::new(namespace, name).or_else(of_release).map(Scope::One)
    }

    /// As [`Self::one`], but the name of a release also stands for an Application that has another name.
    pub(crate) async fn named(&self, text: &str, flag: Option<&str>) -> Result<Scope, Report> {
        let scope = self.one(text, flag);
        let namespace = flag.unwrap_or(&self.config.default_namespace);
        let with_dot =
            (text.contains('.') && !text.contains('/')).then(|| self.one(&format!("{namespace}/{text}"), flag));
        let candidates = [scope.clone()].into_iter().chain(with_dot).flatten();
        for candidate in candidates.filter(|it| matches!(it, Scope::One(_))) {
            match Box::pin(self.release(&candidate)).await {
                Ok(Release::Application(object)) => return Ok(status::identity(&object).map_or(candidate, Scope::One)),
                Ok(Release::Standalone(_)) => return Ok(candidate),
                // The command meets the error again, unless it needs other permissions.
                Err(report) if report.exit == Exit::TimedOut => return Err(report),
                Err(_) => {}
            }
        }
        scope
    }

    pub(super) async fn scope(
        &self,
        application: Option<&str>,
        namespace: Option<&str>,
        all: bool,
    ) -> Result<Scope, Report> {
        match application {
            Some(text) if text.strip_suffix('/') == Some(MODULE) => Ok(Scope::Modules),
            Some(text) => self.named(text, namespace).await,
            None if all => Ok(Scope::All),
            None => Scope::of_namespace(namespace.unwrap_or(&self.config.default_namespace)),
        }
    }

    fn reader<'a>(&'a self, flags: &'a str) -> Reader<'a> {
        let is_dev = self.local.is_some() || self.dev.is_some();
        Reader {
            cluster: &self.cluster,
            operator_namespace: &self.args.operator_namespace,
            credentials: Credentials::User,
            is_dev,
            flags,
        }
    }

    /// The release that a scope names, with or without an operator.
    pub(crate) async fn release(&self, scope: &Scope) -> Result<Release, Report> {
        self.within(releases::find(&self.cluster, scope)).await.map_err(|report| self.name_cluster(report))
    }

    /// Adds the cluster to the error of a release that was not found, because the context may be the wrong one.
    fn name_cluster(&self, mut report: Report) -> Report {
        if report.code == Code::ApplicationNotFound {
            report.message = format!("{} in cluster {}", report.message, self.description);
        }
        report
    }

    /// The Application or Module of a scope, for a command that needs an operator.
    pub(crate) async fn application(&self, scope: &Scope) -> Result<Value, Report> {
        match self.release(scope).await? {
            Release::Application(object) if object["metadata"]["name"].as_str() == scope.name() => Ok(object),
            Release::Application(object) => {
                let hint = format!("the Application of this release is named {}", object["metadata"]["name"]);
                Err(Report { message: "there is no such Application".to_owned(), ..not_found(scope) }.hint(hint))
            }
            Release::Standalone(release) => Err(needs_operator(&release)),
        }
    }

    /// Replaces the error of a request that needs an operator, if the scope is a release that has none.
    async fn or_standalone(&self, scope: &Scope, report: Report) -> Report {
        if !matches!(scope, Scope::One(_)) {
            return report;
        }
        match self.release(scope).await {
            Ok(Release::Standalone(release)) => needs_operator(&release),
            // Without an operator, no run outlives its application.
            Err(absent) if absent.code == Code::ApplicationNotFound && report.code == Code::OperatorNotFound => absent,
            _ => report,
        }
    }

    /// What the API server alone can answer.
    async fn read(&self, query: &Query) -> Result<Option<Redacted>, Report> {
        let flags = self.args.flags();
        Box::pin(self.reader(&flags).read(query)).await.map_err(|report| self.name_cluster(report))
    }

    /// The response as it is on the wire.
    pub(crate) async fn ask(&self, query: &Query) -> Result<Value, Report> {
        self.within(async {
            let read = match Box::pin(self.read(query)).await {
                // The operator lists the revisions for a user who may not read their Secrets.
                Err(denial) if denial.exit == Exit::Denied && query.view == View::History => {
                    return Box::pin(client::ask(self, query)).await.map_err(|_| denial);
                }
                read => read?,
            };
            match (read, &self.local, &self.dev) {
                (Some(document), ..) => Ok(document.into_json()),
                (None, Some(replica), _) => {
                    Box::pin(leader::document(&**replica, query)).await.map(Redacted::into_json)
                }
                (None, None, Some(dev)) => Box::pin(dev.ask(query)).await,
                (None, None, None) => match Box::pin(client::ask(self, query)).await {
                    Err(report) if report.exit == Exit::NotFound => {
                        Err(Box::pin(self.or_standalone(&query.scope, report)).await)
                    }
                    answer => answer,
                },
            }
        })
        .await
    }

    /// The documents of a view that responds with a list.
    pub(crate) async fn items<T: DeserializeOwned>(&self, query: &Query) -> Result<Vec<T>, Report> {
        Ok(documents::parse::<List<T>>(&self.ask(query).await?)?.items)
    }

    /// The operator's plan of an Application that is not written yet.
    pub(crate) async fn plan(&self, id: &ApplicationId, draft: &DraftRequest) -> Result<DraftResponse, Report> {
        documents::parse(&self.within(client::post(self, id, &plan_path(id), &json!(draft))).await?)
    }

    /// Sends a request for an action to whoever reconciles the application.
    pub(crate) async fn action(&self, id: &ApplicationId, request: &ActionRequest) -> Result<Value, Report> {
        self.within(async {
            match (&self.local, &self.dev) {
                (Some(replica), _) => Box::pin(actions::serve(&**replica, id, &self.user_name().await?, request)).await,
                (None, Some(dev)) => Box::pin(dev.post(&actions::path(id), &json!(request))).await,
                (None, None) => Box::pin(client::post(self, id, &actions::path(id), &json!(request))).await,
            }
        })
        .await
    }

    /// The user of the kubeconfig, as the API server names them.
    pub(crate) async fn user_name(&self) -> Result<String, Report> {
        self.within(async { self.cluster.own_user_name().await.map_err(refusal) }).await
    }

    /// The cluster, for the head of a plan that the operator has made.
    pub(crate) fn operator_cluster(&self) -> String {
        format!("{}, through the operator", self.description)
    }

    /// Whether there is a leader.
    pub(crate) async fn operator(&self) -> OperatorStatus {
        documents::convert(&self.reader("").operator(None).await)
    }

    /// Why the operator of a namespace does not run, if that is known.
    pub(crate) async fn operator_of(&self, namespace: &str) -> Operator {
        self.reader("").operator(Some(namespace)).await
    }

    /// What `why` prints. An Application that is not in the cluster gets no suggestions, most of which need one.
    pub(crate) async fn why(&self, id: &ApplicationId, application: &Value, is_local: bool) -> Result<String, Report> {
        let flags = self.args.flags();
        let mut reader = self.reader(&flags);
        reader.is_dev |= is_local;
        let release = Release::Application(application.clone());
        let document = self.within(async { Ok(reader.why(id, &release, false).await) }).await?;
        let mut diagnosis: Diagnosis = documents::parse(&document.into_json())?;
        if is_local {
            diagnosis.next.clear();
        }
        Ok(text::why(&diagnosis, text::Style { wide: false, headers: true }))
    }

    /// Within `--request-timeout`.
    pub(crate) fn within<T>(
        &self,
        work: impl Future<Output = Result<T, Report>>,
    ) -> impl Future<Output = Result<T, Report>> {
        let (limit, work) = (self.args.request_timeout, Box::pin(work));
        async move {
            if limit.is_zero() {
                return work.await;
            }
            tokio::time::timeout(limit, work).await.map_err(|_| {
                Report::new(Code::TimedOut.as_str(), format!("no response within {limit:?}"))
                    .hint("increase --request-timeout")
            })?
        }
    }

    /// The input of a run, which needs the verb `reveal`.
    pub(crate) async fn recording(&self, scope: Scope, run: u64) -> Result<Recording, Report> {
        let options = Options { run: Some(run), ..Options::default() };
        serde_json::from_value(self.ask(&Query { scope, view: View::Recording, options }).await?).map_err(|_| {
            Report::new(Code::BadAnswer.as_str(), "the operator's record cannot be read")
                .hint("use the operator's version of barbless")
        })
    }

    /// The cluster, and the flags that commands need to reach it.
    pub(crate) fn describe(&self, dev: bool) -> SessionInfo {
        let url = &self.config.cluster_url;
        let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
        let mut flags = self.args.flags();
        let Connection { operator_namespace, operator_address, operator_token_file, .. } = &self.args;
        let namespace = Some(operator_namespace).filter(|it| *it != Connection::OPERATOR_NAMESPACE);
        for (name, value) in [
            ("namespace", namespace),
            ("address", operator_address.as_ref()),
            ("token-file", operator_token_file.as_ref()),
        ] {
            flags.extend(value.map(|it| format!(" --operator-{name} {}", why::quoted(it))));
        }
        SessionInfo {
            cluster: format!("{}{port}", url.host().unwrap_or_default()),
            context: self.context.clone(),
            namespace: self.config.default_namespace.clone(),
            flags,
            version: env!("CARGO_PKG_VERSION").to_owned(),
            dev,
        }
    }
}

pub(crate) fn needs_operator(release: &StandaloneRelease) -> Report {
    let message = match release.may_have_application() {
        true => "this needs an operator, and the release has no Application",
        false => "this needs an operator, and the release was installed without one",
    };
    Report::new(Code::NeedsOperator.as_str(), message).hint(
        "install, upgrade and rollback print what hooks log; `barbless get manifest NAME --revision N` prints a revision",
    )
}
