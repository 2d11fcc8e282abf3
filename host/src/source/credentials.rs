//! The credentials and the CA of a registry: from flags, from Helm's and Docker's configuration, or from the credential
//! helper that those name.

use std::io::{Read as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use barbless_catalog::image::DOCUMENT_BYTES;
use barbless_catalog::layout::read_file;
use barbless_engine::format::text_of;
use barbless_engine::report::Report;
use barbless_package::catalogue::repository::{Access, Credentials};
use barbless_package::reason::Code;
use serde_json::Value;

/// The text of `--ca-file`; empty without one.
pub(crate) fn read_ca(path: Option<&Path>) -> Result<String, Report> {
    let bytes = path.map(|path| read_file(path, DOCUMENT_BYTES)).transpose()?.unwrap_or_default();
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The password of `--password-stdin`.
pub(crate) fn read_password() -> Result<String, Report> {
    let password = std::io::read_to_string(std::io::stdin().take(DOCUMENT_BYTES))
        .map_err(|error| Report::new(Code::BadArgument.as_str(), format!("reading the password: {error}")))?;
    Ok(password.trim_end_matches(['\r', '\n']).to_owned())
}

/// Helm's login for a registry, or else Docker's.
pub(crate) fn stored(access: &Access) -> Result<Option<Credentials>, Report> {
    of_config(crate::helm_config::registry_config(), access)?.map_or_else(|| of_docker(access), |it| Ok(Some(it)))
}

/// Docker's login for a registry.
pub(crate) fn of_docker(access: &Access) -> Result<Option<Credentials>, Report> {
    let folder =
        std::env::var_os("DOCKER_CONFIG").map(Into::into).or_else(|| Some(std::env::home_dir()?.join(".docker")));
    of_config(folder.map(|it| it.join("config.json")), access)
}

/// In this order: the helper of the host, its entry in `auths`, the default helper.
fn of_config(path: Option<PathBuf>, access: &Access) -> Result<Option<Credentials>, Report> {
    let Some(path) = path.filter(|it| it.is_file()) else { return Ok(None) };
    let bytes = read_file(&path, DOCUMENT_BYTES)?;
    if bytes.trim_ascii().is_empty() {
        return Ok(None);
    }
    let stored = Credentials::from_docker_config(&bytes, &access.address())
        .map_err(|it| Report::from(it).at(path.display().to_string()))?;
    let config: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let server = if access.is_docker_hub() { "https://index.docker.io/v1/" } else { access.host.as_str() };
    let from = |helper: &Value| {
        let program = format!("docker-credential-{}", helper.as_str().filter(|it| !it.is_empty())?);
        // The registry may need no credentials.
        ask(&program, server).unwrap_or_else(|why| {
            tracing::warn!("the credential helper {program} of {} is not used: {why}", path.display());
            None
        })
    };
    Ok(from(&config["credHelpers"][server]).or(stored).or_else(|| from(&config["credsStore"])))
}

/// <https://github.com/docker/docker-credential-helpers#development>
fn ask(program: &str, server: &str) -> Result<Option<Credentials>, Box<dyn std::error::Error>> {
    let mut child = Command::new(program).arg("get").stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
    // A helper may answer without reading.
    drop(child.stdin.take().map(|mut stdin| stdin.write_all(server.as_bytes())));
    let output = child.wait_with_output()?;
    let said = String::from_utf8_lossy(&output.stdout);
    if !output.status.success() {
        let is_absent = said.trim() == "credentials not found in native keychain";
        // Its output could be a secret.
        return if is_absent { Ok(None) } else { Err(format!("it failed with {}", output.status).into()) };
    }
    let answer: Value = serde_json::from_str(&said).map_err(|_| "its output is not JSON")?;
    match [&answer["Username"], &answer["Secret"]].map(text_of) {
        ["", _] => Ok(None),
        [user, password] => Ok(Some(Credentials { user: user.to_owned(), password: password.to_owned() })),
    }
}
