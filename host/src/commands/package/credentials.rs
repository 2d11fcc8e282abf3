//! Finds registry credentials in Docker's configuration, and asks the credential helper that it names.

use std::io::Write as _;
use std::process::{Command, Stdio};

use barbless_domain::catalogue::repository::Credentials;
use barbless_engine::format::text_of;
use barbless_engine::report::Report;
use barbless_operator::catalog::image::DOCUMENT_BYTES;
use barbless_operator::catalog::layout::read_file;
use serde_json::Value;

/// In this order: the helper of the host, its entry in `auths`, the default helper.
pub(super) fn of_docker(host: &str) -> Result<Option<Credentials>, Report> {
    let folder =
        std::env::var_os("DOCKER_CONFIG").map(Into::into).or_else(|| Some(std::env::home_dir()?.join(".docker")));
    let Some(path) = folder.map(|it| it.join("config.json")).filter(|it| it.is_file()) else { return Ok(None) };
    let bytes = read_file(&path, DOCUMENT_BYTES)?;
    let stored =
        Credentials::from_docker_config(&bytes, host).map_err(|it| Report::from(it).at(path.display().to_string()))?;
    let config: Value = serde_json::from_slice(&bytes).unwrap_or_default();
    let server = if host == "docker.io" { "https://index.docker.io/v1/" } else { host };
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
