//! Helm's own configuration: the repositories of `helm repo add`, and the logins of `helm registry login`.

use std::path::PathBuf;

use barbless_engine::files;
use barbless_engine::format::{list, text_of};
use barbless_engine::report::Report;
use barbless_package::catalogue::repository::Credentials;
use serde_json::Value;

/// A chart repository.
#[derive(Default)]
pub(crate) struct Repository {
    pub(crate) url: String,
    pub(crate) credentials: Option<Credentials>,
    pub(crate) ca_file: Option<PathBuf>,
}

/// The repository that was added under this name.
pub(crate) fn repository_named(name: &str) -> Result<Option<Repository>, Report> {
    find(|entry| entry["name"] == name)
}

/// The repository at this URL, with the login that Helm has for it, if any.
pub(crate) fn repository_at(url: &str) -> Repository {
    let added = find(|entry| text_of(&entry["url"]).trim_end_matches('/') == url.trim_end_matches('/'));
    let added = added.inspect_err(|report| tracing::warn!("Helm's repositories are ignored: {report}"));
    added.ok().flatten().unwrap_or_else(|| Repository { url: url.to_owned(), ..Repository::default() })
}

/// The file with the logins for registries, in Docker's format.
pub(crate) fn registry_config() -> Option<PathBuf> {
    file("HELM_REGISTRY_CONFIG", "registry/config.json")
}

fn find(is_wanted: impl Fn(&Value) -> bool) -> Result<Option<Repository>, Report> {
    let Some(path) = file("HELM_REPOSITORY_CONFIG", "repositories.yaml").filter(|it| it.is_file()) else {
        return Ok(None);
    };
    let document = files::read_document(&path)?;
    Ok(list(&document["repositories"]).iter().find(|entry| is_wanted(entry)).map(|entry| {
        let field = |key: &str| Some(text_of(&entry[key]).to_owned()).filter(|it| !it.is_empty());
        Repository {
            url: field("url").unwrap_or_default(),
            credentials: field("username")
                .map(|user| Credentials { user, password: field("password").unwrap_or_default() }),
            ca_file: field("caFile").map(PathBuf::from),
        }
    }))
}

/// <https://helm.sh/docs/helm/helm/>
fn file(variable: &str, name: &str) -> Option<PathBuf> {
    let path = |variable: &str| std::env::var_os(variable).filter(|it| !it.is_empty()).map(PathBuf::from);
    let below_home = if cfg!(target_os = "macos") { "Library/Preferences" } else { ".config" };
    let all_programs = || path("XDG_CONFIG_HOME").or_else(|| Some(std::env::home_dir()?.join(below_home)));
    let folder = || path("HELM_CONFIG_HOME").or_else(|| Some(all_programs()?.join("helm")));
    path(variable).or_else(|| Some(folder()?.join(name)))
}

/// Whether a reference is `REPO/NAME` with a repository of `helm repo add`.
pub(crate) fn has_repository_of(reference: &str) -> bool {
    reference.split_once('/').is_some_and(|(name, _)| repository_named(name).is_ok_and(|it| it.is_some()))
}
