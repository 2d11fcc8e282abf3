//! Turns kubeconfigs and overrides into the configuration of a client, by the rules of kubectl.
//!
//! The rules are those of `tools/clientcmd` in client-go. The loader of the client library is not used: it rejects files that
//! kubectl accepts, and its errors quote credentials.

use std::path::{Path, PathBuf};

use axum::http::{HeaderValue, Uri, header};
use barbless_package::reason::Code;
use kube::config::{AuthInfo, Cluster, ExecAuthCluster};
use rustls::pki_types::ServerName;

use self::file::Kubeconfig;
use crate::report::{Exit, Report};

pub(crate) mod client;
mod file;
mod oidc;
mod plugin;
mod pool;
mod proxy;
#[cfg(test)]
mod tests;
mod tls;

const USER_AGENT: &str = concat!("barbless/", env!("CARGO_PKG_VERSION"));

/// A setting that takes precedence over the kubeconfig. It has no `Debug`, because it may be a token.
#[derive(Clone)]
pub struct Override {
    /// Never empty.
    pub value: String,
    /// The flag or variable that an error names.
    pub source: &'static str,
}

impl Override {
    /// The value of the flag or variable `source`.
    pub fn new(value: impl Into<String>, source: &'static str) -> Self {
        Self { value: value.into(), source }
    }
}

/// What flags and variables change in the kubeconfig.
#[derive(Clone, Default)]
pub struct ConfigOverrides {
    /// Replaces the current context.
    pub context: Option<Override>,
    /// Replaces the server and its `tls-server-name`. With it, no kubeconfig is needed.
    pub server: Option<Override>,
    /// Replaces all credentials except a client certificate.
    pub token: Option<Override>,
    /// Replaces the CA, and turns verification on.
    pub ca_file: Option<Override>,
    /// Turns the verification of the server off.
    pub insecure_skip_tls_verify: bool,
    /// Replaces `tls-server-name`.
    pub tls_server_name: Option<Override>,
    /// Replaces `as`.
    pub impersonate: Option<Override>,
    /// Replaces `as-groups`, unless it is empty.
    pub impersonate_groups: Vec<Override>,
}

/// The result of [`load_config`]. It has no `Debug`, because that of the configuration prints a plugin's arguments.
pub struct LoadedConfig {
    /// For [`client::client`].
    pub config: kube::Config,
    /// The context, if one is used.
    pub context: Option<String>,
    /// The context and the server, for messages.
    pub description: String,
    /// The token that the kubeconfig has for its own `http://` server. `config` lacks it.
    pub unsent_token: Option<secrecy::SecretString>,
}

/// Finds the cluster in the kubeconfig at `path`, in those of `KUBECONFIG` or in the user's. Without any, it is that of the
/// Pod that this process runs in.
///
/// # Errors
/// `BadKubeconfig`.
pub async fn load_config(path: Option<&Path>, overrides: &ConfigOverrides) -> Result<LoadedConfig, Report> {
    if let Some(path) = path.filter(|it| !it.try_exists().unwrap_or(true)) {
        let report = invalid("there is no such file").at(path.display().to_string());
        return Err(report.hint("check the path of --kubeconfig").exit(Exit::NotFound));
    }
    let files = files(path);
    let kubeconfig = Kubeconfig::read(&files)?;
    // Unlike kubectl, a mistyped KUBECONFIG does not select the cluster in which a CI job happens to run.
    let may_use_pod = path.is_none() && kubeconfig_variable().is_none();
    let selection = match Selection::of_kubeconfig(&kubeconfig, overrides)? {
        Some(selection) => selection,
        None => may_use_pod.then(Selection::of_pod).flatten().ok_or_else(|| kubeconfig.no_context(&files))?,
    };
    let mut loaded = selection.into_config(overrides)?;
    Box::pin(oidc::refresh(&mut loaded.config.auth_info, &files)).await?;
    Ok(loaded)
}

/// Whether `KUBECONFIG`, the user's kubeconfig or the credentials of a Pod select a cluster. A kubeconfig that cannot be read
/// counts, so that its error is reported. `KUBECONFIG=/dev/null` selects none.
#[must_use]
pub fn has_cluster() -> bool {
    match kubeconfig_variable() {
        Some(variable) => variable != "/dev/null",
        None => {
            !Kubeconfig::read(&files(None)).is_ok_and(|it| it.current_context().is_none())
                || Selection::of_pod().is_some()
        }
    }
}

/// The namespace of a context, or of the current one. As in `helm template`, a kubeconfig that cannot be read has none.
#[must_use]
pub fn context_namespace(path: Option<&Path>, context: Option<&str>) -> Option<String> {
    let kubeconfig = Kubeconfig::read(&files(path)).ok()?;
    kubeconfig.context(context.or(kubeconfig.current_context())?).ok()??.value.namespace.filter(|it| !it.is_empty())
}

fn kubeconfig_variable() -> Option<std::ffi::OsString> {
    std::env::var_os("KUBECONFIG").filter(|it| !it.is_empty())
}

/// The files to merge, in order of precedence. Some may not exist.
fn files(given: Option<&Path>) -> Vec<PathBuf> {
    match (given, kubeconfig_variable()) {
        (Some(path), _) => vec![path.to_owned()],
        (None, Some(list)) => std::env::split_paths(&list).filter(|it| !it.as_os_str().is_empty()).collect(),
        (None, None) => Vec::from_iter(std::env::home_dir().map(|home| home.join(".kube/config"))),
    }
}

fn invalid(message: impl Into<String>) -> Report {
    Report::new(Code::BadKubeconfig.as_str(), message)
}

/// Where the cluster and the user come from.
enum Origin {
    Context(String),
    /// Only this flag or variable names the server.
    Override(&'static str),
    Pod,
}

/// A cluster, a user and a namespace, before the overrides.
struct Selection {
    origin: Origin,
    cluster: Cluster,
    /// Where the cluster is defined, for errors.
    cluster_place: String,
    user: AuthInfo,
    /// Where the user is defined, for errors.
    user_place: String,
    namespace: Option<String>,
}

impl Selection {
    fn empty(origin: Origin, place: &str) -> Self {
        Self {
            origin,
            cluster: Cluster::default(),
            cluster_place: place.to_owned(),
            user: AuthInfo::default(),
            user_place: place.to_owned(),
            namespace: None,
        }
    }

    /// `None` if nothing names a context or a server.
    fn of_kubeconfig(kubeconfig: &Kubeconfig, overrides: &ConfigOverrides) -> Result<Option<Self>, Report> {
        let name = overrides.context.as_ref().map(|it| it.value.as_str()).or(kubeconfig.current_context());
        let Some(name) = name else {
            return Ok(overrides.server.as_ref().map(|it| Self::empty(Origin::Override(it.source), it.source)));
        };
        let source = overrides.context.as_ref().map_or("current-context", |it| it.source);
        let context = kubeconfig.context(name)?.ok_or_else(|| kubeconfig.unknown_context(name).at(source))?;
        let mut selection = Self::empty(Origin::Context(name.to_owned()), &context.place);
        selection.namespace = context.value.namespace;
        match kubeconfig.cluster(&context.value.cluster)? {
            Some(cluster) => {
                selection.cluster = cluster.value;
                selection.cluster_place = cluster.place;
            }
            None if overrides.server.is_some() => {}
            None => {
                return Err(invalid(format!("the kubeconfig has no cluster {:?}", context.value.cluster))
                    .at(context.place)
                    .hint(
                        "set the cluster of the context with `kubectl config set-context`, or choose another context",
                    ));
            }
        }
        // As in kubectl, a user that is not defined is anonymous.
        if let Some(user) = kubeconfig.user(&context.value.user)? {
            selection.user = user.value;
            selection.user_place = user.place;
        }
        Ok(Some(selection))
    }

    fn of_pod() -> Option<Self> {
        let config = kube::Config::incluster().ok()?;
        let mut selection = Self::empty(Origin::Pod, "the ServiceAccount of the Pod");
        selection.cluster.server = Some(config.cluster_url.to_string());
        selection.cluster.certificate_authority = config.root_cert_file.map(|it| it.display().to_string());
        selection.user = config.auth_info;
        let namespace = std::env::var("POD_NAMESPACE").ok().filter(|it| !it.is_empty());
        selection.namespace = namespace.or(Some(config.default_namespace));
        Some(selection)
    }

    fn into_config(mut self, overrides: &ConfigOverrides) -> Result<LoadedConfig, Report> {
        self.override_cluster(overrides);
        self.override_user(overrides)?;
        let place = |setting: &Option<Override>| setting.as_ref().map_or(self.cluster_place.as_str(), |it| it.source);

        let mut config = kube::Config::new(self.server().map_err(|report| report.at(place(&overrides.server)))?);
        config.accept_invalid_certs = self.cluster.insecure_skip_tls_verify.unwrap_or(false);
        config.root_cert = tls::authorities(&self.cluster).map_err(|report| report.at(place(&overrides.ca_file)))?;
        if let Some(name) = self.cluster.tls_server_name.as_deref().filter(|it| ServerName::try_from(*it).is_err()) {
            return Err(invalid(format!("the TLS server name {name:?} is not a host name or an IP address"))
                .at(place(&overrides.tls_server_name))
                .hint("use a name in the server's certificate, without a scheme or a port"));
        }
        config.tls_server_name.clone_from(&self.cluster.tls_server_name);
        if let Origin::Pod = self.origin {
            // The client reads this file again, because the kubelet rotates it.
            config.root_cert_file = self.cluster.certificate_authority.as_ref().map(PathBuf::from);
        } else {
            let url = self.cluster.proxy_url.clone().or_else(|| proxy::of_environment(&config.cluster_url));
            config.proxy_url = url.as_deref().map(proxy::parse).transpose()?;
        }
        if let Some(exec) = self.user.exec.as_mut().filter(|it| it.provide_cluster_info) {
            let cluster = ExecAuthCluster::try_from(&self.cluster);
            exec.cluster = Some(cluster.map_err(|error| Report::of(Code::BadKubeconfig.as_str(), &error))?);
        }
        let mut unsent_token = None;
        // As in kubectl, credentials need TLS.
        if config.cluster_url.scheme_str() != Some("https") {
            unsent_token = self.user.token.take().filter(|_| overrides.server.is_none());
            remove_tokens(&mut self.user);
        }
        config.auth_info = self.user;
        if let Some(namespace) = self.namespace {
            config.default_namespace = namespace;
        }
        config.headers.push((header::USER_AGENT, HeaderValue::from_static(USER_AGENT)));
        // `Cluster` has its own retries, and knows when it has repeated a request.
        config.default_retry = false;

        let (name, context) = match &self.origin {
            Origin::Context(name) => (name.as_str(), Some(name.clone())),
            Origin::Override(source) => (*source, None),
            Origin::Pod => ("in-cluster", None),
        };
        let description = format!("{name:?} at {}", config.cluster_url);
        Ok(LoadedConfig { config, context, description, unsent_token })
    }

    fn override_cluster(&mut self, overrides: &ConfigOverrides) {
        let cluster = &mut self.cluster;
        if let Some(server) = &overrides.server {
            cluster.server = Some(server.value.clone());
            cluster.tls_server_name = None;
        }
        if let Some(name) = &overrides.tls_server_name {
            cluster.tls_server_name = Some(name.value.clone());
        }
        if overrides.insecure_skip_tls_verify || overrides.ca_file.is_some() {
            cluster.insecure_skip_tls_verify = Some(overrides.insecure_skip_tls_verify);
            cluster.certificate_authority = overrides.ca_file.as_ref().map(|it| it.value.clone());
            cluster.certificate_authority_data = None;
        }
    }

    fn override_user(&mut self, overrides: &ConfigOverrides) -> Result<(), Report> {
        let user = &mut self.user;
        let mut token_place = self.user_place.as_str();
        if let Some(token) = &overrides.token {
            remove_tokens(user);
            user.token = Some(token.value.as_str().into());
            token_place = token.source;
        }
        prefer_token_file(user);
        client::check_token(user).map_err(|report| report.at(token_place))?;
        let has_certificate = user.client_certificate.is_some() || user.client_certificate_data.is_some();
        if has_certificate || user.token.is_some() || user.token_file.is_some() || user.username.is_some() {
            // kubectl runs a plugin only if there are no other credentials.
            user.exec = None;
        }

        for name in overrides.impersonate.iter().chain(&overrides.impersonate_groups) {
            if HeaderValue::from_str(&name.value).is_err() {
                return Err(invalid("the name contains a line break or another control character")
                    .at(name.source)
                    .hint("remove that character"));
            }
        }
        if let Some(name) = &overrides.impersonate {
            user.impersonate = Some(name.value.clone());
        }
        if !overrides.impersonate_groups.is_empty() {
            user.impersonate_groups = Some(overrides.impersonate_groups.iter().map(|it| it.value.clone()).collect());
        }
        if user.impersonate.is_none() && user.impersonate_groups.as_ref().is_some_and(|it| !it.is_empty()) {
            return Err(invalid("groups cannot be impersonated without a user")
                .at(overrides.impersonate_groups.first().map_or(self.user_place.as_str(), |it| it.source))
                .hint("name a user with --as or HELM_KUBEASUSER"));
        }
        Ok(())
    }

    /// The error does not quote the URL, which may contain a password.
    fn server(&self) -> Result<Uri, Report> {
        let hint = "write it as https://HOST:PORT";
        let server = self.cluster.server.as_ref().ok_or_else(|| invalid("the cluster has no server").hint(hint))?;
        let url = match server.contains("://") {
            true => server.clone(),
            // kubectl would use HTTP and ignore those settings.
            false if self.expects_tls() => return Err(invalid("the URL of the server has no scheme").hint(hint)),
            false => format!("http://{server}"),
        };
        let is_usable =
            |it: &Uri| matches!(it.scheme_str(), Some("http" | "https")) && it.host().is_some_and(|it| !it.is_empty());
        url.parse().ok().filter(is_usable).ok_or_else(|| invalid("the server is not an http or https URL").hint(hint))
    }

    /// Whether there are TLS settings or credentials.
    fn expects_tls(&self) -> bool {
        let Self { cluster, user, .. } = self;
        let settings = [
            &cluster.certificate_authority,
            &cluster.certificate_authority_data,
            &user.client_certificate,
            &user.client_certificate_data,
            &user.token_file,
            &user.username,
        ];
        settings.iter().any(|it| it.is_some())
            || cluster.insecure_skip_tls_verify == Some(true)
            || user.token.is_some()
            || user.exec.is_some()
            || user.auth_provider.is_some()
    }
}

/// Removes every source of an `Authorization` header.
fn remove_tokens(user: &mut AuthInfo) {
    user.token = None;
    user.token_file = None;
    user.username = None;
    user.password = None;
    user.auth_provider = None;
    user.exec = None;
}

/// As in kubectl, a token file that can be read wins over an inline token. The library reads such a file again every minute
/// but does not trim it, so a file with white space is read only once, here.
fn prefer_token_file(user: &mut AuthInfo) {
    let text = user.token_file.as_ref().and_then(|path| std::fs::read_to_string(path).ok());
    match text.filter(|it| !it.trim().is_empty()) {
        Some(text) if text.contains(char::is_whitespace) => {
            user.token = Some(text.trim().into());
            user.token_file = None;
        }
        Some(_) => user.token = None,
        None => {}
    }
}
