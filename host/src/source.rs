//! Turns the chart argument of a command into a local folder or archive, and downloads it if necessary.

pub(crate) mod credentials;

use std::fs;
use std::path::{Path, PathBuf};

use barbless_catalog::image::{Image, Part, digest};
use barbless_catalog::pull;
use barbless_catalog::registry::{NOT_FOUND, Registry};
use barbless_catalog::typed_url::TypedUrl;
use barbless_engine::bundle::platform::read_package;
use barbless_engine::report::{Exit, Report};
use barbless_package::catalogue::chart_index::Entry;
use barbless_package::catalogue::repository::{Access, Credentials};
use barbless_package::catalogue::selection::{Wanted, version_of_tag};
use barbless_package::catalogue::{LOCAL, VersionId, metadata};
use barbless_package::failure::Failure;
use barbless_package::package::PackageSource;
use barbless_package::package::chart::package_name;
use barbless_package::reason::Code;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::cli::ChartSource;
use crate::helm_config;
use crate::local_package::DOWNLOAD_PREFIX;

/// A chart or package on this machine.
pub(crate) struct Resolved {
    /// A folder or a `.tgz` that the local loaders accept. A downloaded one exists as long as this value.
    pub(crate) path: PathBuf,
    /// How an operator can get the same package. `None` for a local one, the URL of an archive, a URL with a query, a digest that no
    /// version's tag points to, and a chart whose `Chart.yaml` has another name or version than its repository says.
    pub(crate) origin: Option<Origin>,
    folder: Option<TempDir>,
}

/// The repository that a package was downloaded from.
pub(crate) struct Origin {
    /// `spec.packageName` of an Application.
    pub(crate) package_name: String,
    /// `spec.packageVersion` of an Application.
    pub(crate) version: String,
    /// The digest that an operator would pin: of the manifest in a registry, or of the archive of an index.
    pub(crate) digest: String,
    /// The spec of a PackageRepository that offers the package, without credentials. For a Helm chart, `charts` has one
    /// entry, whose `versions` is exactly this version: a scan downloads every version in the range.
    pub(crate) repository: Value,
    /// Username and password. A stored registry login is left out if the package can be read without it.
    pub(crate) credentials: Option<(String, String)>,
}

/// Accepts a folder, an archive, `oci://HOST/PATH/NAME[:TAG][@DIGEST]`, `NAME` with `--repo`, `REPO/NAME` of Helm's
/// `repositories.yaml`, and the URL of an archive. Anything else is returned as it is, for the loaders to report.
pub(crate) async fn resolve(reference: &Path, flags: &ChartSource) -> Result<Resolved, Report> {
    let resolved = Box::pin(locate(reference, flags)).await;
    resolved.map_err(|report| match Code::parse(&report.code) {
        Some(Code::VersionNotFound | Code::PackageNotFound) => report.exit(Exit::NotFound),
        _ => report,
    })
}

async fn locate(reference: &Path, flags: &ChartSource) -> Result<Resolved, Report> {
    let text = reference.to_str().unwrap_or_default();
    let is_url = text.contains("://");
    match &flags.repo {
        Some(_) if is_url || text.contains('/') => {
            return Err(usage("with --repo, the chart is a name, not a path or URL"));
        }
        Some(url) if url.starts_with("oci://") => {
            return Box::pin(from_registry(&format!("{}/{text}", url.trim_end_matches('/')), flags)).await;
        }
        Some(url) => return Box::pin(from_index(helm_config::repository_at(url), text, flags)).await,
        None if text.starts_with("oci://") => return Box::pin(from_registry(text, flags)).await,
        None if is_url => return Box::pin(from_url(text, flags)).await,
        None => {}
    }
    if let Some((repository, name)) = text.split_once('/').filter(|(_, name)| !name.contains('/'))
        && !reference.exists()
        && let Some(repository) = helm_config::repository_named(repository)?
    {
        return Box::pin(from_index(repository, name, flags)).await;
    }
    let is_chart_name =
        |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_".contains(c));
    if text.splitn(2, '/').all(is_chart_name) && !reference.exists() {
        return Err(unknown_chart(text));
    }
    if !flags.is_empty() && reference.exists() {
        tracing::warn!("{} is a local path, so --version and the other source flags are ignored", reference.display());
    }
    Ok(Resolved { path: reference.to_owned(), origin: None, folder: None })
}

/// The error for a reference that can be a mistyped folder, or a chart without its repository.
fn unknown_chart(reference: &str) -> Report {
    let (message, remedy) = match reference.split_once('/') {
        Some((repository, name)) => (
            format!("there is no such folder, and Helm has no repository '{repository}'"),
            format!("run `helm repo add {repository} URL`, or write `{name} --repo URL`"),
        ),
        None => (
            "there is no such file or folder".to_owned(),
            format!(
                "for a chart of a repository, add --repo URL, also beside --repository, or write oci://HOST/PATH/{reference}"
            ),
        ),
    };
    let hint = format!("pass the folder that holds package.yaml or Chart.yaml, or a chart archive (.tgz); {remedy}");
    Report::new(Code::PackageNotFound.as_str(), message).at(reference).hint(hint)
}

/// A reference without the login and the query that a URL can have.
pub(crate) fn shown(reference: &Path) -> String {
    let text = reference.display().to_string();
    if text.contains("://") { TypedUrl::parse(&text).map(|it| it.public.to_string()).unwrap_or_default() } else { text }
}

/// Downloads a file, with the login that Helm has for its folder.
pub(crate) async fn download(url: &str, most: u64) -> Result<Vec<u8>, Report> {
    let url = TypedUrl::parse(url)?;
    Ok(Box::pin(file_client(&url, &ChartSource::default())?.file(&url.with_query(), most)).await?)
}

async fn from_registry(reference: &str, flags: &ChartSource) -> Result<Resolved, Report> {
    let (named, pin) = reference.split_once("@sha256:").map_or((reference, None), |(it, hex)| (it, Some(hex)));
    let (address, last) = named.trim_end_matches('/').rsplit_once('/').unwrap_or_default();
    let (name, tag) = last.split_once(':').map_or((last, None), |(name, tag)| (name, Some(tag)));
    let (Ok(access), Ok(chart)) = (Access::to(address), Access::to(&format!("{address}/{name}"))) else {
        return Err(usage("the reference is not oci://HOST/PATH/NAME[:TAG]")
            .hint("for example oci://registry.example.com/charts/web:1.2.3, in lower case and without credentials"));
    };
    let version = |text: &str| text.trim_start_matches('v').replace('_', "+");
    if tag.zip(flags.version.as_deref()).is_some_and(|(tag, flag)| version(tag) != version(flag)) {
        return Err(usage("the tag of the reference differs from --version").hint("remove one of them"));
    }
    let given = given_credentials(flags)?;
    let stored = if given.is_none() { credentials::stored(&chart)? } else { None };
    let ca = credentials::read_ca(flags.ca_file.as_deref())?;
    let anonymous = Access { plain_http: flags.plain_http, ca, ..access };
    let registry = Registry::new(Access { credentials: given.or_else(|| stored.clone()), ..anonymous.clone() })?;
    let (image, root) = match (pin, tag) {
        (Some(hex), _) => Image::read(&registry, name, Part::Manifest(&format!("sha256:{hex}"))).await?,
        (None, Some(tag)) => Box::pin(pull::by_tag(&registry, name, tag)).await?,
        (None, None) => Box::pin(by_version(&registry, name, flags)).await?,
    };
    let mut resolved = match image.chart_archive() {
        Some(archive) => Resolved::of_archive(name, archive)?,
        None => Resolved::of_files(name, &image.clone().unpack().await?)?,
    };
    let id = resolved.identify();
    if let Some(id) = id.as_ref().filter(|_| pin.is_some()) {
        check_pinned_version(id, tag, flags)?;
    }
    let Some(id) = id.filter(|id| id.package() == name) else { return Ok(resolved) };
    let offers = async |registry: &Registry| Box::pin(pull::has_version(registry, &id, &root)).await;
    if !offers(&registry).await? {
        return Ok(resolved);
    }
    // A personal login must not be copied into a cluster that does not need it.
    let is_public = stored.is_some() && offers(&Registry::new(anonymous.clone())?).await == Ok(true);
    let access = if is_public { &anonymous } else { &registry.access };
    let mut origin = Origin::new(&id, &format!("oci://{}", access.address()), access, root.clone());
    if access.plain_http {
        origin.repository["registry"]["scheme"] = json!("HTTP");
    }
    let is_scanned = image.chart_archive().is_none() && VersionId::discovered(LOCAL, name, &id.tag()).is_some();
    resolved.origin = Some(if is_scanned { origin } else { origin.with_chart() });
    Ok(resolved)
}

/// As in Helm, a `--version` such as `1.2` or `2024.01.05` is a tag if the registry has one.
async fn by_version(registry: &Registry, name: &str, flags: &ChartSource) -> Result<(Image, String), Report> {
    let is_numbers = |text: &&str| text.trim_start_matches('v').split('.').all(|it| it.parse::<u64>().is_ok());
    if let Some(tag) = flags.version.as_deref().filter(is_numbers).filter(|it| version_of_tag(it).is_none()) {
        match Box::pin(pull::by_tag(registry, name, tag)).await {
            Err(failure) if failure.reason == NOT_FOUND => {}
            found => return Ok(found?),
        }
    }
    Ok(Box::pin(pull::newest(registry, name, &wanted(flags)?)).await?)
}

/// A digest decides what is read, so a version beside it must be that of the chart.
fn check_pinned_version(id: &VersionId, tag: Option<&str>, flags: &ChartSource) -> Result<(), Report> {
    let of_tag = tag.and_then(version_of_tag).map(|it| it.to_string());
    let Some(named) = flags.version.clone().or(of_tag) else { return Ok(()) };
    if Wanted::new(Some(&named), true).is_ok_and(|it| it.select("", std::iter::once(id.version())).is_ok()) {
        return Ok(());
    }
    Err(usage(&format!("the digest is that of version {}, not {named}", id.version()))
        .hint("correct or remove one of them"))
}

async fn from_index(repository: helm_config::Repository, name: &str, flags: &ChartSource) -> Result<Resolved, Report> {
    let wanted = wanted(flags)?;
    let url = TypedUrl::parse(&repository.url).map_err(bad_address)?;
    let client = client_of(&url, url.public.as_str(), repository, flags)?;
    let index = Box::pin(client.chart_index([package_name(name)].into())).await?;
    let versions = index.versions(name)?;
    let version = wanted.select(name, versions.keys())?;
    let archive = Box::pin(client.chart_archive(&version.to_string(), &versions[version])).await?;
    let mut resolved = Resolved::of_archive(name, &archive)?;
    let id = resolved.identify().filter(|id| id.package() == package_name(name) && id.version() == version);
    // A PackageRepository has no place for a query, which is often a secret.
    let id = id.filter(|_| url.query.is_none());
    resolved.origin =
        id.map(|id| Origin::new(&id, &client.access.url(), &client.access, digest(&archive)).with_chart());
    Ok(resolved)
}

async fn from_url(url: &str, flags: &ChartSource) -> Result<Resolved, Report> {
    let url = TypedUrl::parse(url).map_err(bad_address)?;
    if ![".tgz", ".tar.gz"].iter().any(|it| url.public.path().ends_with(it)) {
        return Err(usage("the URL is not that of a chart archive (.tgz)")
            .hint("for a chart repository, pass the name of the chart and --repo URL"));
    }
    let entry = Entry { url: url.with_query().into(), digest: None };
    Resolved::of_archive("chart", &Box::pin(file_client(&url, flags)?.chart_archive("", &entry)).await?)
}

/// The client of the repository that a file is in.
fn file_client(url: &TypedUrl, flags: &ChartSource) -> Result<Registry, Report> {
    let folder = url.public.as_str().rsplit_once('/').unwrap_or_default().0;
    client_of(url, folder, helm_config::repository_at(folder), flags)
}

fn client_of(
    url: &TypedUrl,
    address: &str,
    stored: helm_config::Repository,
    flags: &ChartSource,
) -> Result<Registry, Report> {
    let access = Access::to_url(address).map_err(bad_address)?;
    let credentials = given_credentials(flags)?.or(stored.credentials).or_else(|| url.credentials.clone());
    let ca = credentials::read_ca(flags.ca_file.as_deref().or(stored.ca_file.as_deref()))?;
    Ok(Registry::for_user(Access { ca, credentials, ..access }, url.query.clone())?)
}

fn bad_address(failure: Failure) -> Report {
    Report::from(failure).exit(Exit::Usage)
}

fn wanted(flags: &ChartSource) -> Result<Wanted, Report> {
    Wanted::new(flags.version.as_deref(), flags.devel)
        .map_err(|error| usage(&format!("--version: {error}")).hint("for example 1.2.3, ^1.2 or '>=1.2 <2'"))
}

fn given_credentials(flags: &ChartSource) -> Result<Option<Credentials>, Report> {
    let Some(user) = flags.username.clone() else { return Ok(None) };
    let password = match &flags.password {
        Some(password) => password.clone(),
        None if flags.password_stdin => credentials::read_password()?,
        None => return Err(usage("--username needs --password or --password-stdin")),
    };
    Ok(Some(Credentials { user, password }))
}

impl Resolved {
    /// Whether the path is a temporary copy.
    pub(crate) fn is_downloaded(&self) -> bool {
        self.folder.is_some()
    }

    fn of_archive(name: &str, archive: &[u8]) -> Result<Self, Report> {
        Self::temporary(&format!("{}.tgz", package_name(name)), |path| fs::write(path, archive))
    }

    pub(crate) fn of_files(name: &str, files: &PackageSource) -> Result<Self, Report> {
        Self::temporary(name, |folder| {
            files.iter().try_for_each(|(path, bytes)| {
                let path = folder.join(path);
                path.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::write(&path, bytes))
            })
        })
    }

    fn temporary(name: &str, write: impl FnOnce(&Path) -> std::io::Result<()>) -> Result<Self, Report> {
        let stored = TempDir::with_prefix(DOWNLOAD_PREFIX).and_then(|folder| {
            let path = folder.path().join(name);
            write(&path).map(|()| Self { path, origin: None, folder: Some(folder) })
        });
        stored.map_err(|error| {
            Report::of(Code::FileUnwritable.as_str(), &error)
                .at(std::env::temp_dir().display().to_string())
                .hint("set TMPDIR to a writable folder")
        })
    }

    fn identify(&self) -> Option<VersionId> {
        metadata::identify(LOCAL, &read_package(&self.path).ok()?)
    }
}

impl Origin {
    fn new(id: &VersionId, repo: &str, access: &Access, digest: String) -> Self {
        let mut repository = json!({"registry": {"repo": repo}});
        if !access.ca.is_empty() {
            repository["registry"]["ca"] = json!(access.ca);
        }
        let credentials = access.credentials.clone().map(|it| (it.user, it.password));
        Self {
            package_name: id.package().to_owned(),
            version: id.version().to_string(),
            digest,
            repository,
            credentials,
        }
    }

    fn with_chart(mut self) -> Self {
        self.repository["charts"] = json!([{"name": self.package_name, "versions": self.version}]);
        self
    }
}

fn usage(message: &str) -> Report {
    Report::new(Code::BadArguments.as_str(), message)
}
