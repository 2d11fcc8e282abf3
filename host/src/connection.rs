//! Resolves the cluster, user and namespace of a command from its flags, the environment and the kubeconfig, in that order.
//!
//! The operator does not use this: a `HELM_*` variable in its environment must not redirect it.

use barbless_engine::report::Report;
use barbless_engine::setup::{self, ConfigOverrides, LoadedConfig, Override};
use barbless_inspect::why::quoted;
use barbless_package::reason::Code;
use clap::{Args as _, FromArgMatches as _};

use self::environment::Environment;
use crate::cli::Connection;

mod environment;

/// The cluster that a command works with. It has no `Debug`, because that of the configuration prints the arguments and
/// the environment of a credential plugin.
pub(crate) struct ResolvedConnection {
    /// Its `default_namespace` is the namespace of a command without `--namespace`.
    pub(crate) config: kube::Config,
    pub(crate) client: kube::Client,
    /// `None` if no kubeconfig context is used, as in a Pod.
    pub(crate) context: Option<String>,
    /// The context and the server, for messages.
    pub(crate) description: String,
    /// See [`LoadedConfig::unsent_token`].
    pub(crate) unsent_token: Option<secrecy::SecretString>,
}

impl Connection {
    /// The connection of a command without connection flags.
    pub(crate) fn from_environment() -> Result<Self, Report> {
        let matches = Self::augment_args(clap::Command::new("barbless")).try_get_matches_from(["barbless"]);
        matches
            .and_then(|matches| Self::from_arg_matches(&matches))
            .map_err(|it| Report::of(Code::BadArguments.as_str(), &it))
    }

    /// Reads the kubeconfig and runs its credential plugin, if it has one. Sends no request to the cluster.
    pub(crate) async fn resolve(&self) -> Result<ResolvedConnection, Report> {
        let environment = Environment::of_process();
        environment.check_storage_driver()?;
        let namespace = environment.namespace()?;
        let overrides = self.override_with_flags(environment.overrides()?);
        let loaded = Box::pin(setup::load_config(self.kubeconfig.as_deref(), &overrides)).await?;
        let LoadedConfig { mut config, context, description, unsent_token } = loaded;
        if let Some(namespace) = namespace {
            config.default_namespace = namespace;
        }
        let client = setup::client(&config)?;
        Ok(ResolvedConnection { config, client, context, description, unsent_token })
    }

    /// Whether a flag, a variable, the user's kubeconfig or the credentials of a Pod select a cluster.
    pub(crate) fn names_cluster(&self) -> bool {
        self.is_given() || self.as_user.is_some() || Environment::of_process().names_cluster() || setup::has_cluster()
    }

    /// The flags that a suggested command needs to reach the same cluster as the same user, each after a space.
    pub(crate) fn flags(&self) -> String {
        let kubeconfig = self.kubeconfig.as_ref().map(|path| path.display().to_string());
        let flags = [
            ("kubeconfig", kubeconfig.as_slice()),
            ("context", self.context.as_slice()),
            ("as", self.as_user.as_slice()),
            ("as-group", self.as_group.as_slice()),
        ];
        flags
            .iter()
            .flat_map(|(name, values)| values.iter().map(move |it| format!(" --{name} {}", quoted(it))))
            .collect()
    }

    /// As in kubectl, an empty flag is the same as none.
    fn override_with_flags(&self, mut overrides: ConfigOverrides) -> ConfigOverrides {
        if let Some(context) = self.context.as_ref().filter(|it| !it.is_empty()) {
            overrides.context = Some(Override::new(context, "--context"));
        }
        if let Some(user) = self.as_user.as_ref().filter(|it| !it.is_empty()) {
            overrides.impersonate = Some(Override::new(user, "--as"));
        }
        if !self.as_group.is_empty() {
            overrides.impersonate_groups = self.as_group.iter().map(|it| Override::new(it, "--as-group")).collect();
        }
        overrides
    }
}

/// The namespace of `BARBLESS_NAMESPACE` or `HELM_NAMESPACE`, for commands that have no cluster.
pub(crate) fn namespace_from_environment() -> Result<Option<String>, Report> {
    Environment::of_process().namespace()
}
