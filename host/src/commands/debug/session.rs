//! The cluster of a command, and who answers its query.

use barbless_cluster::Cluster;
use barbless_domain::identity::ApplicationId;
use barbless_engine::format::MODULE;
use barbless_engine::report::Report;
use barbless_engine::setup;
use barbless_operator::inspect_api::query::{Query, Scope, bad_name};
use barbless_operator::inspect_api::status::Reader;
use barbless_operator::inspect_api::why;
use serde_json::Value;

use super::client;
use crate::cli::Connection;

pub(super) struct Session<'a> {
    pub(super) args: &'a Connection,
    pub(super) config: Box<kube::Config>,
    pub(super) cluster: Cluster,
}

impl<'a> Session<'a> {
    pub(super) async fn open(args: &'a Connection) -> Result<Self, Report> {
        let (mut config, _) = Box::pin(setup::kube_config(args.kubeconfig.as_deref(), args.context.as_deref())).await?;
        if let Some(user) = &args.as_user {
            config.auth_info.impersonate = Some(user.clone());
            config.auth_info.impersonate_groups = Some(args.as_group.clone());
        }
        let client = kube::Client::try_from(config.clone()).map_err(|error| Report::of("BadKubeconfig", &error))?;
        Ok(Self { args, config: Box::new(config), cluster: Cluster::new(client) })
    }

    /// `NAME`, `NAMESPACE/NAME`, or `NAMESPACE.NAME` as logs have it; or `module/NAME`.
    pub(super) fn one(&self, text: &str, flag: Option<&str>) -> Result<Scope, Report> {
        if let Some((MODULE, name)) = text.split_once('/') {
            return Scope::of_module(name);
        }
        let (namespace, name) =
            text.split_once(['/', '.']).unwrap_or((flag.unwrap_or(&self.config.default_namespace), text));
        if let Some(flag) = flag.filter(|flag| *flag != namespace) {
            return Err(
                Report::new("BadName", format!("'{text}' is not in the namespace '{flag}'")).hint("omit --namespace")
            );
        }
        ApplicationId::new(namespace, name).map(Scope::One).map_err(|bad| bad_name(&bad))
    }

    pub(super) fn scope(&self, application: Option<&str>, namespace: Option<&str>, all: bool) -> Result<Scope, Report> {
        match application {
            Some(text) if text.strip_suffix('/') == Some(MODULE) => Ok(Scope::Modules),
            Some(text) => self.one(text, namespace),
            None if all => Ok(Scope::All),
            None => Scope::of_namespace(namespace.unwrap_or(&self.config.default_namespace)),
        }
    }

    pub(super) async fn ask(&self, query: &Query) -> Result<Value, Report> {
        let reader = Reader {
            cluster: &self.cluster,
            operator_namespace: &self.args.operator_namespace,
            as_user: true,
            flags: &self.flags(),
        };
        self.within(async {
            match Box::pin(reader.read(query)).await? {
                Some(document) => Ok(document),
                None => Box::pin(client::ask(self, query)).await,
            }
        })
        .await
    }

    /// Within `--request-timeout`.
    pub(super) fn within<T>(
        &self,
        work: impl Future<Output = Result<T, Report>>,
    ) -> impl Future<Output = Result<T, Report>> {
        let (limit, work) = (self.args.request_timeout, Box::pin(work));
        async move {
            if limit.is_zero() {
                return work.await;
            }
            tokio::time::timeout(limit, work).await.map_err(|_| {
                Report::new("TimedOut", format!("no response within {limit:?}")).hint("increase --request-timeout")
            })?
        }
    }

    /// What a suggested command needs to go to the same cluster as the same user.
    fn flags(&self) -> String {
        let Connection { kubeconfig, context, as_user, as_group, .. } = self.args;
        let kubeconfig = kubeconfig.as_ref().map(|path| path.display().to_string());
        let flags = [
            ("kubeconfig", kubeconfig.as_slice()),
            ("context", context.as_slice()),
            ("as", as_user.as_slice()),
            ("as-group", as_group),
        ];
        flags
            .iter()
            .flat_map(|(name, values)| values.iter().map(move |it| format!(" --{name} {}", why::quoted(it))))
            .collect()
    }
}
