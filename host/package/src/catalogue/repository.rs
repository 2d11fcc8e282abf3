//! A PackageRepository: where its registry is, how to log in, and what templates may know of that.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};

use super::signature::Verification;
use super::{Meta, ON_DEMAND_ANNOTATION, SCAN_ANNOTATION, VersionId, items, text};
use crate::failure::Failure;
use crate::grant::matches_glob;
use crate::limits::{SCAN_INTERVAL, SCAN_INTERVAL_MIN};
use crate::package::requirement::Constraint;
use crate::queue::Backoff;
use crate::reason::Code;

/// The names of Docker Hub.
const DOCKER_HUB: [&str; 3] = ["docker.io", "index.docker.io", "registry-1.docker.io"];

/// A PackageRepository as it was seen.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Repository {
    /// The object.
    pub meta: Meta,
    /// Generation of its spec.
    pub generation: i64,
    /// How its registry is reached, or what is wrong with the spec.
    pub access: Result<Access, Failure>,
    /// Value of [`SCAN_ANNOTATION`].
    pub scan_request: String,
    /// The signatures that it requires.
    pub verification: Option<Verification>,
    /// The Secret with its credentials; see [`Self::with_secret`].
    pub credentials_from: Option<String>,
    /// The Helm charts that it has instead of packages, each with the range of its versions.
    charts: BTreeMap<String, Option<Constraint>>,
    /// Whether it is a chart repository with an `index.yaml`, and not a registry.
    has_index: bool,
    is_on_demand: bool,
    interval: Duration,
    /// Patterns of the namespaces whose templates get the credentials.
    shared_with: Vec<String>,
    /// `status.packages`.
    pub(super) packages: Value,
    /// `status.message`, if it is being deleted.
    pub(super) deletion_message: Option<String>,
}

/// How a registry is reached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Access {
    /// Host, perhaps with a port.
    pub host: String,
    /// Path below which the packages are.
    pub root: String,
    /// Without TLS.
    pub plain_http: bool,
    /// Certificates to trust beside those of the system, PEM; may be empty.
    pub ca: String,
    /// Anonymous if absent.
    pub credentials: Option<Credentials>,
}

/// User and password. They are never printed.
#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    /// The user.
    pub user: String,
    /// The password or token.
    pub password: String,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Credentials").finish_non_exhaustive()
    }
}

impl Credentials {
    /// The user of credentials whose password is an OAuth 2 refresh token, which Docker calls an identity token.
    pub const IDENTITY_TOKEN_USER: &'static str = "<token>";

    /// The entry for `HOST` or `HOST/PATH` in a Docker configuration: the one with the longest matching path, else the one
    /// for the whole host, else any of the host.
    ///
    /// # Errors
    /// `BadCredentials`, without any of the text.
    pub fn from_docker_config(config: &[u8], address: &str) -> Result<Option<Self>, Failure> {
        fn split(key: &str) -> (&str, &str) {
            let key = key.rsplit("://").next().unwrap_or(key).trim_end_matches('/');
            let (host, path) = key.split_once('/').unwrap_or((key, ""));
            (if DOCKER_HUB.contains(&host) { DOCKER_HUB[0] } else { host }, path)
        }
        let (host, path) = split(address);
        let rank = |prefix: &str| match prefix {
            _ if format!("{path}/").starts_with(&format!("{prefix}/")) => 1 + prefix.len(),
            "" | "v1" | "v2" => 1,
            _ => 0,
        };
        let config: Value = serde_json::from_slice(config).map_err(|_| bad_credentials("is not valid JSON"))?;
        let entries = config["auths"].as_object().into_iter().flatten().filter(|(key, _)| split(key).0 == host);
        let Some((_, entry)) = entries.min_by_key(|(key, _)| Reverse(rank(split(key).1))) else { return Ok(None) };
        if !text(entry, "/identitytoken").is_empty() {
            return Ok(Self::given(Self::IDENTITY_TOKEN_USER, text(entry, "/identitytoken")));
        }
        if text(entry, "/auth").is_empty() {
            return Ok(Self::given(text(entry, "/username"), text(entry, "/password")));
        }
        let pair = STANDARD.decode(text(entry, "/auth")).ok().and_then(|bytes| String::from_utf8(bytes).ok());
        let pair = pair.as_ref().and_then(|pair| pair.split_once(':'));
        let (user, password) =
            pair.ok_or_else(|| bad_credentials("has an `auth` that is not user:password in base64"))?;
        Ok(Self::given(user, password))
    }

    fn given(user: &str, password: &str) -> Option<Self> {
        (!user.is_empty()).then(|| Self { user: user.to_owned(), password: password.to_owned() })
    }
}

fn bad_credentials(why: &str) -> Failure {
    Code::BadCredentials
        .failure(format!("the Docker configuration {why}"))
        .hint(r#"it has the form {"auths": {"HOST": {"auth": "base64 of user:password"}}}"#)
}

impl Access {
    /// Anonymous access over TLS to `HOST[:PORT]/PATH` or `oci://HOST[:PORT][/PATH]`.
    ///
    /// # Errors
    /// `BadAddress`; the address is not quoted, since one with `user:password@` ends here.
    pub fn to(address: &str) -> Result<Self, Failure> {
        let plain = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
        let is_segment = |it: &str| it.starts_with(plain) && it.chars().all(|c| plain(c) || "._-".contains(c));
        let without_scheme = address.strip_prefix("oci://");
        let is_valid =
            |it: &Self| it.root.split('/').all(is_segment) || (it.root.is_empty() && without_scheme.is_some());
        Self::at(without_scheme.unwrap_or(address)).filter(is_valid).ok_or_else(|| {
            Code::BadAddress.failure("the registry address is not HOST[:PORT]/PATH").hint(
                "for example registry.example.com/packages or oci://ghcr.io/team/charts: lower case, without a tag",
            )
        })
    }

    /// Anonymous access to the chart repository at an HTTP or HTTPS URL.
    ///
    /// # Errors
    /// `BadAddress`, without the URL.
    pub fn to_url(url: &str) -> Result<Self, Failure> {
        let access = match url.strip_suffix("/index.yaml").unwrap_or(url).split_once("://") {
            Some((scheme @ ("http" | "https"), rest)) => {
                Self::at(rest).map(|it| Self { plain_http: scheme == "http", ..it })
            }
            _ => None,
        };
        access.filter(|it| it.root.chars().all(|c| c.is_ascii_graphic() && !"?#".contains(c))).ok_or_else(|| {
            Code::BadAddress
                .failure("the URL of the chart repository is not http[s]://HOST[:PORT][/PATH]")
                .hint("for example https://charts.example.com/stable, without credentials or a query")
        })
    }

    fn at(address: &str) -> Option<Self> {
        let address = address.trim_end_matches('/');
        let (host, root) = address.split_once('/').unwrap_or((address, ""));
        let port = host.rsplit_once(':').filter(|_| !host.ends_with(']'));
        let is_host = !host.is_empty()
            && host.chars().all(|c| c.is_ascii_alphanumeric() || ".-:[]".contains(c))
            && port.is_none_or(|(_, port)| port.parse::<u16>().is_ok());
        let (host, root) = (host.to_owned(), root.to_owned());
        is_host.then_some(Self { host, root, plain_http: false, ca: String::new(), credentials: None })
    }

    /// `HOST[:PORT]/PATH`.
    #[must_use]
    pub fn address(&self) -> String {
        format!("{}/{}", self.host, self.root).trim_end_matches('/').to_owned()
    }

    /// The address with `http://` or `https://`.
    #[must_use]
    pub fn url(&self) -> String {
        format!("{}://{}", if self.plain_http { "http" } else { "https" }, self.address())
    }

    /// Whether the host is Docker Hub.
    #[must_use]
    pub fn is_docker_hub(&self) -> bool {
        DOCKER_HUB.contains(&self.host.as_str())
    }

    fn of(registry: &Value) -> Result<Self, Failure> {
        let (repo, scheme) = (text(registry, "/repo"), text(registry, "/scheme"));
        let plain_http = scheme.eq_ignore_ascii_case("http");
        let access = if is_url(repo) { Self::to_url(repo)? } else { Self { plain_http, ..Self::to(repo)? } };
        if !scheme.is_empty() && access.plain_http != plain_http {
            let message = "spec.registry.scheme contradicts the URL in spec.registry.repo";
            return Err(Code::BadAddress.failure(message).hint("remove spec.registry.scheme"));
        }
        let mut credentials = Credentials::given(text(registry, "/login"), text(registry, "/password"));
        let config: String = text(registry, "/dockerCfg").split_whitespace().collect();
        if credentials.is_none() && !config.is_empty() {
            let config = STANDARD
                .decode(config)
                .map_err(|_| bad_credentials("of spec.registry.dockerCfg is not valid base64"))?;
            credentials = Credentials::from_docker_config(&config, &access.address())?;
        }
        Ok(Self { ca: text(registry, "/ca").to_owned(), credentials, ..access })
    }
}

fn is_url(repo: &str) -> bool {
    repo.starts_with("https://") || repo.starts_with("http://")
}

impl Repository {
    /// Reads an object.
    #[must_use]
    pub fn of(object: &Value) -> Self {
        let registry = &object["spec"]["registry"];
        let interval =
            crate::hook::schedule::go_duration(text(object, "/spec/scanInterval")).filter(|it| !it.is_zero());
        let charts = items(&object["spec"]["charts"]).enumerate().map(|(index, chart)| {
            let range = chart["versions"].as_str().map(Constraint::parse).transpose().map_err(|error| {
                Code::BadConstraint
                    .failure(format!("spec.charts[{index}].versions: {error}"))
                    .hint("write a range such as '>=1.2 <2'")
            })?;
            Ok((text(chart, "/name").to_owned(), range))
        });
        let charts: Result<BTreeMap<_, _>, Failure> = charts.collect();
        Self {
            credentials_from: registry["secretRef"]["name"].as_str().map(str::to_owned),
            charts: charts.clone().unwrap_or_default(),
            has_index: is_url(text(registry, "/repo")),
            is_on_demand: object["metadata"]["annotations"][ON_DEMAND_ANNOTATION] == "true",
            meta: Meta::of(object),
            generation: object["metadata"]["generation"].as_i64().unwrap_or_default(),
            access: charts.and_then(|_| Access::of(registry)),
            verification: Verification::of(&object["spec"]["verify"]),
            scan_request: text(&object["metadata"]["annotations"][SCAN_ANNOTATION], "").to_owned(),
            interval: interval.unwrap_or(SCAN_INTERVAL).max(SCAN_INTERVAL_MIN),
            shared_with: items(&registry["shareCredentialsWith"])
                .filter_map(Value::as_str)
                .map(str::to_owned)
                .collect(),
            packages: object["status"]["packages"].clone(),
            deletion_message: Meta::of(object).deleting.then(|| text(object, "/status/message").to_owned()),
        }
    }

    /// Takes the credentials from the Secret that [`Self::credentials_from`] names, as it was read.
    #[must_use]
    pub fn with_secret(mut self, secret: Result<Option<Value>, Failure>) -> Self {
        let bad = |why: &str| {
            let name = self.credentials_from.as_deref().unwrap_or_default();
            Code::BadCredentials.failure(format!("spec.registry.secretRef: Secret '{name}' {why}")).hint(
                "create it in the operator's namespace, with `kubectl create secret docker-registry` or with the keys \
                 username and password",
            )
        };
        self.access = self.access.clone().and_then(|access| {
            let secret = secret?.ok_or_else(|| bad("does not exist"))?;
            let data = |key: &str| STANDARD.decode(secret["data"][key].as_str()?).ok();
            let line = |key| Some(String::from_utf8(data(key)?).ok()?.trim_end_matches(['\r', '\n']).to_owned());
            let credentials = match data(".dockerconfigjson") {
                Some(config) => Credentials::from_docker_config(&config, &access.address())?,
                None => line("username").zip(line("password")).and_then(|it| Credentials::given(&it.0, &it.1)),
            };
            let credentials = credentials.ok_or_else(|| bad(&format!("has no credentials for {}", access.host)))?;
            Ok(Access { credentials: Some(credentials), ..access })
        });
        self
    }

    /// The names in `spec.charts`. If there are any, the registry holds Helm charts and has no list of packages.
    pub fn charts(&self) -> impl ExactSizeIterator<Item = &str> {
        self.charts.keys().map(String::as_str)
    }

    /// Whether it is a chart repository with an `index.yaml`, and not a registry.
    #[must_use]
    pub fn has_index(&self) -> bool {
        self.has_index
    }

    /// Whether a version enters the catalog only when an Application uses it.
    #[must_use]
    pub fn is_on_demand(&self) -> bool {
        self.is_on_demand
    }

    /// The address for which the pins of its versions hold.
    ///
    /// # Errors
    /// What is wrong with the spec.
    pub fn address(&self) -> Result<String, Failure> {
        self.access.as_ref().map(|it| if self.has_index { it.url() } else { it.address() }).map_err(Failure::clone)
    }

    /// The version that a scan takes a tag of a package or chart for.
    #[must_use]
    pub fn discovered(&self, package: &str, tag: &str) -> Option<VersionId> {
        let Some(range) = self.charts.get(package) else { return VersionId::discovered(&self.meta.name, package, tag) };
        let id = VersionId::new(Some(&self.meta.name), package, &tag.replace('_', "+")).ok()?;
        range.as_ref().map_or(id.version().pre.is_empty(), |it| it.matches(id.version())).then_some(id)
    }

    /// The versions of a package by channel, as of the last scan.
    #[must_use]
    pub fn channels(&self, package: &str) -> BTreeMap<String, semver::Version> {
        let listed = items(&self.packages).filter(|it| it["name"] == package);
        let channels = listed.filter_map(|it| it["releaseChannels"].as_object()).flatten();
        channels
            .filter_map(|(name, it)| Some((name.clone(), it.as_str()?.trim_start_matches('v').parse().ok()?)))
            .collect()
    }

    /// The pause before the next scan, after so many in a row that were incomplete.
    #[must_use]
    pub fn scan_pause(&self, failures: u32) -> Duration {
        if failures == 0 { self.interval } else { Backoff::LIFECYCLE.wait(failures, None).min(self.interval) }
    }

    /// `.Application.Package.Registry` for templates in a namespace.
    ///
    /// What a template sees, the author of the package and every user of the namespace can have. So `dockercfg` has no
    /// entry unless the repository shares its credentials with the namespace, and then only that of this registry. A chart
    /// repository has no images, so templates learn nothing of it.
    #[must_use]
    pub fn for_templates(&self, namespace: &str) -> Option<Value> {
        let access = self.access.as_ref().ok().filter(|_| !self.has_index)?;
        let mut auths = json!({});
        if let Some(Credentials { user, password }) = &access.credentials
            && self.shared_with.iter().any(|pattern| matches_glob(pattern, namespace))
        {
            auths[&access.host] = json!({"auth": STANDARD.encode(format!("{user}:{password}"))});
        }
        Some(json!({
            "name": self.meta.name,
            "repository": access.address(),
            "scheme": if access.plain_http { "HTTP" } else { "HTTPS" },
            "ca": access.ca,
            "dockercfg": STANDARD.encode(json!({"auths": auths}).to_string()),
        }))
    }
}

/// `.Application.Package` of templates. Without a registry an image is its digest alone.
#[must_use]
pub(crate) fn package_root(package: &crate::package::Package, registry: Option<Value>) -> Value {
    let manifest = &package.manifest;
    let prefix =
        registry.as_ref().map(|it| format!("{}/{}@", text(it, "/repository"), manifest.name)).unwrap_or_default();
    let mut images = serde_json::Map::new();
    for (name, digest) in &package.images {
        // Deckhouse spells names in camel case on a cluster and as they are elsewhere; both work here.
        images.entry(camel_case(name)).or_insert_with(|| format!("{prefix}{digest}").into());
        images.insert(name.clone(), format!("{prefix}{digest}").into());
    }
    let registry = registry.unwrap_or_else(|| {
        json!({"name": super::LOCAL, "repository": "", "scheme": "", "ca": "", "dockercfg": STANDARD.encode(r#"{"auths":{}}"#)})
    });
    json!({"Name": manifest.name, "Version": manifest.version.to_string(), "Images": images, "Registry": registry})
}

pub(crate) fn camel_case(name: &str) -> String {
    let mut words = name.split(['-', '_']);
    let mut joined = words.next().unwrap_or_default().to_owned();
    for mut letters in words.map(str::chars) {
        joined.extend(letters.next().map(|first| first.to_ascii_uppercase()));
        joined.extend(letters);
    }
    joined
}
