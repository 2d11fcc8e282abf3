//! Refreshes the token of `auth-provider: oidc` as kubectl does.
//!
//! A provider may accept a refresh token only once. The client library does not save the new one, which would break the
//! user's kubeconfig.

use std::collections::HashMap;
use std::error::Error;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use barbless_package::reason::Code;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use kube::config::AuthInfo;
use serde_json::Value;

use crate::report::Report;

const ID_TOKEN: &str = "id-token";
const REFRESH_TOKEN: &str = "refresh-token";
/// A token that expires within so many seconds is refreshed.
const MARGIN: i64 = 10;
const TIMEOUT: Duration = Duration::from_secs(30);

type Settings = HashMap<String, String>;
type Outcome<T> = Result<T, Box<dyn Error + Send + Sync>>;

/// Refreshes an expired token, and saves the new tokens in the one of `files` that has the old ones.
pub(super) async fn refresh(user: &mut AuthInfo, files: &[PathBuf]) -> Result<(), Report> {
    let Some(provider) = user.auth_provider.as_mut().filter(|it| it.name == "oidc") else { return Ok(()) };
    let settings = &mut provider.config;
    if !settings.contains_key(REFRESH_TOKEN) || settings.get(ID_TOKEN).is_some_and(|token| !is_expired(token)) {
        return Ok(());
    }
    refresh_and_save(settings, files).await.map_err(|error| {
        let report = Report::of(Code::BadKubeconfig.as_str(), &*error).hint("log in again, or run a kubectl command");
        Report { message: format!("cannot refresh the OIDC token: {}", report.message), ..report }
    })
}

fn is_expired(token: &str) -> bool {
    let claims = token.split('.').nth(1).and_then(|it| URL_SAFE_NO_PAD.decode(it).ok()).unwrap_or_default();
    let expiry = serde_json::from_slice::<Value>(&claims).unwrap_or_default()["exp"].as_i64();
    expiry.is_some_and(|expiry| expiry < jiff::Timestamp::now().as_second() + MARGIN)
}

async fn refresh_and_save(settings: &mut Settings, files: &[PathBuf]) -> Outcome<()> {
    let read = |path: &Path| {
        let text = std::fs::read_to_string(path).ok();
        text.filter(|text| replaced(text, REFRESH_TOKEN, &settings[REFRESH_TOKEN], "").is_some())
    };
    let path = files.iter().find(|it| read(it).is_some()).ok_or("the refresh token was not found in the kubeconfig")?;
    // kubectl's lock, and a file for the result, before the token is spent.
    let name = format!("{}.lock", path.file_name().unwrap_or_default().display());
    let lock = tempfile::Builder::new().prefix(&name).rand_bytes(0).tempfile_in(path.with_file_name("."));
    let _lock = lock.map_err(|error| format!("cannot create {name}: {}", error.kind()))?;
    let (mut text, path) = (read(path).ok_or("the kubeconfig has just changed")?, path.canonicalize()?);
    let mut next = tempfile::NamedTempFile::new_in(path.with_file_name("."))?;
    next.as_file().set_permissions(path.metadata()?.permissions())?;

    let tokens = exchange(settings).await?;
    let is_plain = |token: &&str| token.bytes().all(|it| it.is_ascii_alphanumeric() || b"-._~+/=!*$".contains(&it));
    for (key, field) in [(ID_TOKEN, "id_token"), (REFRESH_TOKEN, "refresh_token")] {
        let Some(new) = tokens[field].as_str().filter(|it| !it.is_empty()).filter(is_plain) else { continue };
        let old = settings.insert(key.to_owned(), new.to_owned());
        text = old.and_then(|old| replaced(&text, key, &old, new)).unwrap_or(text);
    }
    next.write_all(text.as_bytes())?;
    next.as_file().sync_all()?;
    next.persist(path)?;
    if tokens["id_token"].is_string() { Ok(()) } else { Err("the response has no id_token".into()) }
}

/// The text of a kubeconfig with another value for a key, so that its format and comments stay.
fn replaced(text: &str, key: &str, old: &str, new: &str) -> Option<String> {
    text.match_indices(key).find_map(|(start, _)| {
        let value = text[start + key.len()..].trim_start_matches(|it: char| it.is_whitespace() || "\"':".contains(it));
        let rest = value.strip_prefix(old).filter(|_| !old.is_empty())?;
        Some(format!("{}{new}{rest}", &text[..text.len() - value.len()]))
    })
}

async fn exchange(settings: &Settings) -> Outcome<Value> {
    let setting = |key: &str| settings.get(key).ok_or_else(|| format!("{key} is missing"));
    let ca = match (settings.get("idp-certificate-authority-data"), settings.get("idp-certificate-authority")) {
        (Some(data), _) => STANDARD.decode(data)?,
        (None, Some(path)) => std::fs::read(path)?,
        (None, None) => Vec::new(),
    };
    crate::tls::install_provider();
    let client = reqwest::Client::builder().timeout(TIMEOUT).redirect(reqwest::redirect::Policy::none());
    let client = client.tls_certs_merge(reqwest::Certificate::from_pem_bundle(&ca)?).build()?;
    let json = async |response: reqwest::Response| -> Outcome<Value> {
        serde_json::from_slice(&response.error_for_status()?.bytes().await?)
            .map_err(|_| "the response is not JSON".into())
    };
    let discovery = format!("{}/.well-known/openid-configuration", setting("idp-issuer-url")?.trim_end_matches('/'));
    let provider = json(client.get(discovery).send().await?).await?;
    let endpoint = provider["token_endpoint"].as_str().ok_or("the provider names no token_endpoint")?;
    let post = |more: &[(&str, &str)]| -> Outcome<_> {
        let grant = [("grant_type", "refresh_token"), ("refresh_token", setting(REFRESH_TOKEN)?.as_str())];
        let form = reqwest::Url::parse_with_params("form:", grant.iter().chain(more))?;
        let request = client.post(endpoint).header("content-type", "application/x-www-form-urlencoded");
        Ok(request.body(form.query().unwrap_or_default().to_owned()))
    };
    // Providers take the client's credentials either in a header or in the form.
    let (id, secret) = (setting("client-id")?, settings.get("client-secret"));
    let mut response = post(&[])?.basic_auth(id, secret).send().await?;
    if response.status().is_client_error() {
        let credentials =
            [("client_id", id.as_str())].into_iter().chain(secret.map(|it| ("client_secret", it.as_str())));
        response = post(&Vec::from_iter(credentials))?.send().await?;
    }
    json(response).await
}
