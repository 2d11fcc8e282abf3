//! A client of an OCI registry that may be hostile: every answer is bounded in bytes and time, and every address that the
//! registry names is checked. Why this is not `oci-client`: docs/internals/decisions/0012-registries-are-not-trusted.md.

mod charts;
mod tls;
mod upload;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use barbless_engine::report::chain;
use barbless_package::catalogue::repository::{Access, Credentials};
use barbless_package::catalogue::retry::{self, Next};
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use reqwest::{Method, Response, StatusCode, Url, header};
use serde::Deserialize;
use tokio::time::Instant;

use super::image::{DOCUMENT_BYTES, Part, Store, digest};
use super::locked;
use super::oci;
use super::reach::{Reach, literal};

/// Reason of the failure for what a registry does not have.
pub const NOT_FOUND: &str = Code::VersionNotFound.as_str();
/// For a connection, and between two pieces of an answer.
const SILENCE: Duration = Duration::from_secs(30);
/// For all of an answer, beside [`SILENCE`], so that a trickle ends too.
const BYTES_PER_SECOND_MIN: u64 = 128 * 1024;
/// Before the next attempt when a registry is down; the back-off of an application would grow to hours.
const RETRY_MS: u64 = 30_000;
const REDIRECTS: usize = 5;
/// Bytes of a challenge, and of the answer of a token service.
const TOKEN_BYTES: u64 = 32 * 1024;
/// Repositories whose tokens are kept.
const TOKENS: usize = 64;
/// Pages of a list of tags, and tags of a page that are asked for.
const PAGES: usize = 200;
const PAGE: usize = 1000;

/// A client of one registry or chart repository.
pub struct Registry {
    pub access: Access,
    base: Url,
    reach: Reach,
    client: reqwest::Client,
    /// What the last challenge for each path was answered with.
    logins: Mutex<BTreeMap<String, Login>>,
    /// What tokens are requested for.
    actions: &'static str,
    /// The registry has asked for no requests before this.
    paused_until: Mutex<Option<Instant>>,
    /// Set if the user of a command has typed the address.
    typed: Option<TypedAddress>,
}

/// What Helm accepts in an address, and an operator does not.
struct TypedAddress {
    /// It is added to the URL of the index, and to relative URLs in it.
    query: Option<String>,
}

struct Request<'a> {
    method: Method,
    url: &'a Url,
    /// Media type and body.
    content: Option<(&'a str, &'a [u8])>,
    /// The header `Accept`. Default: the types of manifests.
    accept: Option<&'a str>,
    /// Whether it may use HTTP although the repository has HTTPS.
    allows_http: bool,
}

impl<'a> Request<'a> {
    const fn get(url: &'a Url) -> Self {
        Self { method: Method::GET, url, content: None, accept: None, allows_http: false }
    }
}

#[derive(Clone)]
enum Login {
    Basic(Credentials),
    /// A token, and when it expires if the token service has said so.
    Bearer(String, Option<Instant>),
}

impl Login {
    fn is_expired(&self) -> bool {
        matches!(self, Self::Bearer(_, Some(expiry)) if *expiry <= Instant::now())
    }
}

impl Registry {
    /// Blocks while the certificates of the system are read.
    pub fn new(access: Access) -> Result<Self, Failure> {
        Self::with(access, "pull", |builder| builder.read_timeout(SILENCE))
    }

    /// A client of a chart repository whose URL the user of a command has typed, with the query of that URL. Like Helm, it keeps
    /// the login in a redirect to HTTPS on the same host, and follows an index to HTTP if that has a digest for the archive.
    pub fn for_user(access: Access, query: Option<String>) -> Result<Self, Failure> {
        Ok(Self { typed: Some(TypedAddress { query }), ..Self::new(access)? })
    }

    /// Its reads use a token for pushing too: with any other, some registries deny a repository that does not exist yet.
    pub fn for_push(access: Access) -> Result<Self, Failure> {
        if access.is_docker_hub() {
            return Err(Code::PushFailed
                .failure("Docker Hub has no nested repositories, and a package needs PATH/NAME/version")
                .hint("use another registry; publish a Helm chart with `helm push` and list it in spec.charts"));
        }
        // A read timeout would include the upload.
        Self::with(access, "pull,push", |builder| builder.connect_timeout(SILENCE))
    }

    fn with(
        access: Access,
        actions: &'static str,
        timeouts: fn(reqwest::ClientBuilder) -> reqwest::ClientBuilder,
    ) -> Result<Self, Failure> {
        // It fails if there is one already.
        barbless_engine::tls::install_provider();
        let base = base_url(&access)?;
        let bad_ca = || {
            Code::BadCertificate
                .failure("the registry CA is not a PEM certificate")
                .hint("use the PEM block from BEGIN CERTIFICATE to END CERTIFICATE, not base64-encoded")
        };
        let reach = Reach::new(base.clone());
        let builder = || {
            let builder = timeouts(reqwest::Client::builder())
                .user_agent(concat!("barbless/", env!("CARGO_PKG_VERSION")))
                .redirect(reqwest::redirect::Policy::none())
                .dns_resolver(reach.clone());
            if literal(&base).is_some_and(|it| it.is_loopback()) { builder.no_proxy() } else { builder }
        };
        let client = match access.ca.is_empty() {
            // The first fails on a system without certificates, where plain HTTP must still work.
            true => builder().build().or_else(|_| builder().tls_certs_only([]).build()),
            false => builder().tls_backend_preconfigured(tls::trusting(&access.ca).ok_or_else(bad_ca)?).build(),
        };
        let client = client.map_err(|_| bad_ca())?;
        Self::sharing(client, reach, access, actions)
    }

    fn sharing(client: reqwest::Client, reach: Reach, access: Access, actions: &'static str) -> Result<Self, Failure> {
        let (logins, paused_until) = Default::default();
        Ok(Self { base: base_url(&access)?, client, access, reach, logins, actions, paused_until, typed: None })
    }

    /// Whether a tag names this manifest. It tries HEAD first, which registries do not count as a pull.
    pub(super) async fn has_digest(&self, path: &str, tag: &str, expected: &str) -> Result<bool, Failure> {
        let url = self.url(path, &format!("manifests/{tag}"));
        let head = Request { method: Method::HEAD, ..Request::get(&url) };
        let answer = within(SILENCE * 2, &url, self.send(path, &head)).await?;
        let named = answer.headers().get("docker-content-digest").filter(|_| answer.status() == StatusCode::OK);
        Ok(named.is_some_and(|it| it == expected) || digest(&self.read(path, Part::Tag(tag)).await?) == expected)
    }

    /// The name of the repository at a path below the root; the root itself for an empty one.
    pub(super) fn repository(&self, path: &str) -> String {
        format!("{}/{path}", self.access.root).trim_matches('/').to_owned()
    }

    /// The tags of a repository that `keep` wants, at most `most`.
    pub(super) async fn tags(
        &self,
        path: &str,
        most: usize,
        keep: impl Fn(&str) -> bool,
    ) -> Result<BTreeSet<String>, Failure> {
        #[derive(Deserialize)]
        struct Page {
            tags: Option<Vec<String>>,
        }
        let mut url = self.url(path, "tags/list");
        url.set_query(Some(&format!("n={PAGE}")));
        let (mut tags, mut previous) = (BTreeSet::new(), None);
        for _ in 0..PAGES {
            let (bytes, next) = self.get(path, &url, DOCUMENT_BYTES).await?;
            let page: Page = serde_json::from_slice(&bytes).map_err(|_| odd(&url, "the response is not a tag list"))?;
            let page = page.tags.unwrap_or_default();
            // `Link` is optional, so a full page may not be the last one. A registry that ignores `last` repeats it.
            let last = page.last().filter(|last| page.len() == PAGE && previous.as_ref() != Some(*last)).cloned();
            tags.extend(page.into_iter().filter(|tag| keep(tag)));
            match (next, &last) {
                _ if tags.len() > most => break,
                // Only the query is taken, so the credentials stay with this repository.
                (Some(next), _) => url.set_query(next.query()),
                (None, Some(last)) => {
                    url.query_pairs_mut().clear().append_pair("n", &PAGE.to_string()).append_pair("last", last);
                }
                (None, None) => return Ok(tags),
            }
            previous = last;
        }
        let message = format!("{}: more than {most} tags or {PAGES} pages", shown(&url));
        Err(Code::TooManyTags.failure(message).hint("remove old tags from the registry"))
    }

    fn url(&self, path: &str, rest: &str) -> Url {
        let mut url = self.base.clone();
        url.set_path(&format!("/v2/{}/{rest}", self.repository(path)));
        url
    }

    /// The body of an answer, and the link to its next page.
    async fn get(&self, path: &str, url: &Url, most: u64) -> Result<(Vec<u8>, Option<Url>), Failure> {
        let exchange = async {
            let answer = self.send(path, &Request::get(url)).await?;
            let links = text(&answer, header::LINK);
            let next = links
                .split('<')
                .filter_map(|link| link.split_once('>'))
                .find(|(_, relation)| relation.contains("next"));
            let next = next.and_then(|(link, _)| url.join(link).ok());
            Ok((body(answer, most).await?, next))
        };
        within(patience(most), url, exchange).await
    }

    async fn referrers(&self, path: &str, url: &Url, most: u64) -> Result<Vec<u8>, Failure> {
        let exchange = async {
            let answer = self.send(path, &Request::get(url)).await?;
            match answer.status() {
                // Some registries without this API answer with these instead of 404.
                StatusCode::BAD_REQUEST | StatusCode::NOT_ACCEPTABLE => {
                    Err(Failure::new(NOT_FOUND, format!("{}: {}", shown(url), answer.status())))
                }
                _ => body(answer, most).await,
            }
        };
        within(patience(most), url, exchange).await
    }

    /// Sends a request, and again with a login if the registry asks for one.
    async fn send(&self, path: &str, request: &Request<'_>) -> Result<Response, Failure> {
        // Another host, named by a redirect or as the location of an upload, gets no credentials.
        let is_own = |url: &Url| url.origin() == self.base.origin();
        let login = locked(&self.logins).get(path).cloned().filter(|it| is_own(request.url) && !it.is_expired());
        let mut answer = self.retrying(request, login.as_ref()).await?;
        // ECR Public and others refuse an expired token without a challenge. A request without one gets the challenge.
        if matches!(login, Some(Login::Bearer(..)))
            && matches!(answer.status(), StatusCode::BAD_REQUEST | StatusCode::FORBIDDEN)
            && is_own(answer.url())
        {
            locked(&self.logins).remove(path);
            answer = self.retrying(request, None).await?;
        }
        if answer.status() == StatusCode::UNAUTHORIZED
            && is_own(request.url)
            && is_own(answer.url())
            && let Some(login) = self.log_in(path, &text(&answer, header::WWW_AUTHENTICATE)).await?
        {
            answer = self.retrying(request, Some(&login)).await?;
            let mut logins = locked(&self.logins);
            if logins.len() >= TOKENS {
                logins.clear();
            }
            logins.insert(path.to_owned(), login);
        }
        Ok(answer)
    }

    async fn retrying(&self, request: &Request<'_>, login: Option<&Login>) -> Result<Response, Failure> {
        let mut retries = 0;
        loop {
            let left = locked(&self.paused_until).and_then(|until| until.checked_duration_since(Instant::now()));
            if let Some(left) = left {
                return Err(rate_limited(request.url, left));
            }
            let answer = Box::pin(self.follow(request, login)).await?;
            let retry_after = text(&answer, header::RETRY_AFTER);
            match retry::next(answer.status().as_u16(), &retry_after, retries, jiff::Timestamp::now()) {
                Next::Retry(wait) => tokio::time::sleep(wait).await,
                Next::Pause(pause) => *locked(&self.paused_until) = Some(Instant::now() + pause),
                _ => return Ok(answer),
            }
            retries += 1;
        }
    }

    /// Answers a challenge.
    async fn log_in(&self, path: &str, challenge: &str) -> Result<Option<Login>, Failure> {
        if challenge.len() as u64 > TOKEN_BYTES {
            return Err(odd(&self.base, "its challenge is too long"));
        }
        let basic = self.access.credentials.clone().map(Login::Basic);
        let challenges = http_auth::parse_challenges(challenge).unwrap_or_default();
        let Some(bearer) = challenges.iter().find(|it| it.scheme.eq_ignore_ascii_case("bearer")) else {
            return Ok(basic);
        };
        let parameter = |name: &str| {
            bearer.params.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, it)| it.to_unescaped())
        };
        let realm = parameter("realm").and_then(|it| Url::parse(&it).ok());
        let mut realm = realm.ok_or_else(|| odd(&self.base, "its challenge names no token service"))?;
        let scope = ("scope", format!("repository:{}:{}", self.repository(path), self.actions));
        let mut query =
            Vec::from_iter(parameter("service").map(|service| ("service", service)).into_iter().chain([scope]));
        let answer = match self.access.credentials.as_ref().filter(|it| it.user == Credentials::IDENTITY_TOKEN_USER) {
            Some(Credentials { password, .. }) => {
                let grant = [("grant_type", "refresh_token"), ("client_id", "barbless"), ("refresh_token", password)];
                query.extend(grant.map(|(name, value)| (name, value.to_owned())));
                let form = serde_urlencoded::to_string(query).unwrap_or_default();
                let content = Some(("application/x-www-form-urlencoded", form.as_bytes()));
                self.retrying(&Request { method: Method::POST, content, ..Request::get(&realm) }, None).await?
            }
            None => {
                realm.query_pairs_mut().extend_pairs(query);
                self.retrying(&Request::get(&realm), basic.as_ref()).await?
            }
        };
        let answer = body(answer, TOKEN_BYTES).await;
        // A missing token service must not look like a missing package.
        let answer =
            answer.map_err(|it| if it.reason == NOT_FOUND { odd(&realm, "there is no token service") } else { it })?;
        let answer: serde_json::Value = serde_json::from_slice(&answer).unwrap_or_default();
        let token = answer["token"].as_str().or(answer["access_token"].as_str());
        let token = token.ok_or_else(|| odd(&realm, "the response has no token"))?.to_owned();
        // A little early, so that it does not expire on the way.
        let lifetime = answer["expires_in"].as_u64().filter(|it| *it > 0).map(|it| Duration::from_secs(it - it / 10));
        Ok(Some(Login::Bearer(token, lifetime.and_then(|it| Instant::now().checked_add(it)))))
    }

    /// Sends a request and follows redirects. The login goes to the origin of the first URL only.
    async fn follow(&self, request: &Request<'_>, login: Option<&Login>) -> Result<Response, Failure> {
        let Request { ref method, url: first, content, accept, allows_http } = *request;
        let manifests = [oci::MANIFEST, oci::INDEX, oci::DOCKER_MANIFEST, oci::DOCKER_INDEX, "*/*"].join(", ");
        let is_secured = |url: &Url| first.scheme() == "http" && url.scheme() == "https" && url.host() == first.host();
        let mut url = first.clone();
        for _ in 0..=REDIRECTS {
            if let Some(why) = self.reach.objection(&url, allows_http) {
                let message = format!("{} points to {}: {why}", self.access.host, shown(&url));
                return Err(Code::RedirectRefused
                    .failure(message)
                    .hint("check the storage and token settings of the registry"));
            }
            let request =
                self.client.request(method.clone(), url.clone()).header(header::ACCEPT, accept.unwrap_or(&manifests));
            let request = match content {
                Some((media_type, bytes)) => request.header(header::CONTENT_TYPE, media_type).body(bytes.to_vec()),
                None if *method == Method::POST => request.header(header::CONTENT_LENGTH, 0),
                None => request,
            };
            let request =
                match login.filter(|_| url.origin() == first.origin() || (self.typed.is_some() && is_secured(&url))) {
                    Some(Login::Basic(Credentials { user, password })) => request.basic_auth(user, Some(password)),
                    Some(Login::Bearer(token, _)) => request.bearer_auth(token),
                    None => request,
                };
            let answer = request.send().await.map_err(|error| unavailable(&url, &chain(&error.without_url())))?;
            if !answer.status().is_redirection() {
                return Ok(answer);
            }
            url =
                url.join(&text(&answer, header::LOCATION)).map_err(|_| odd(&url, "it redirects to an invalid URL"))?;
        }
        Err(odd(first, "too many redirects"))
    }
}

impl Store for Registry {
    async fn read(&self, path: &str, part: Part<'_>) -> Result<Vec<u8>, Failure> {
        let (name, most) = part.name_and_bound();
        let kind = match part {
            Part::Tag(_) | Part::Manifest(_) => "manifests",
            Part::Blob(..) => "blobs",
            Part::Referrers(_) => {
                return self.referrers(path, &self.url(path, &format!("referrers/{name}")), most).await;
            }
        };
        Ok(self.get(path, &self.url(path, &format!("{kind}/{name}")), most).await?.0)
    }
}

fn base_url(access: &Access) -> Result<Url, Failure> {
    let scheme = if access.plain_http { "http" } else { "https" };
    let host = if access.host == "docker.io" { "registry-1.docker.io" } else { &access.host };
    Url::parse(&format!("{scheme}://{host}/")).map_err(|error| Code::BadAddress.failure(format!("{host}: {error}")))
}

/// The body of a bad answer is not read: it would end in a status that others can see.
fn successful(answer: Response) -> Result<Response, Failure> {
    let (url, status) = (answer.url().clone(), answer.status());
    let refused = |reason, hint| Err(Failure::new(reason, format!("{}: {status}", shown(&url))).hint(hint));
    match status.as_u16() {
        200 => Ok(answer),
        401 | 403 => refused(Code::RegistryUnauthorized.as_str(), "check the credentials for this registry"),
        404 => refused(NOT_FOUND, "check the address of the registry, and the name and version of the package"),
        _ => Err(unavailable(&url, &status.to_string())),
    }
}

async fn next_chunk(answer: &mut Response) -> Result<Option<Vec<u8>>, Failure> {
    let chunk = answer.chunk().await;
    Ok(chunk.map_err(|error| unavailable(answer.url(), &chain(&error.without_url())))?.map(Vec::from))
}

/// The body of a good answer.
async fn body(answer: Response, most: u64) -> Result<Vec<u8>, Failure> {
    let (mut answer, mut bytes) = (successful(answer)?, Vec::new());
    while let Some(chunk) = next_chunk(&mut answer).await? {
        if (bytes.len() + chunk.len()) as u64 > most {
            return Err(odd(answer.url(), &format!("the response exceeds {most} bytes")));
        }
        bytes.extend(chunk);
    }
    Ok(bytes)
}

/// The time for an answer of at most so many bytes.
fn patience(most: u64) -> Duration {
    SILENCE + Duration::from_secs(most / BYTES_PER_SECOND_MIN)
}

fn text(answer: &Response, name: header::HeaderName) -> String {
    answer.headers().get_all(name).iter().filter_map(|it| it.to_str().ok()).collect::<Vec<_>>().join(", ")
}

/// Without the query, which in a redirect is a signature.
fn shown(url: &Url) -> String {
    let port = url.port().map(|port| format!(":{port}")).unwrap_or_default();
    format!("{:.20}://{:.300}{port}{:.300}", url.scheme(), url.host_str().unwrap_or_default(), url.path())
}

fn unavailable(url: &Url, why: &str) -> Failure {
    let failure = Code::RegistryUnavailable.failure(format!("{}: {why}", shown(url)));
    Failure {
        retry_after_ms: Some(RETRY_MS),
        ..failure.hint(
            "check that the registry is up, and its address, scheme and CA; without TLS, commands need --plain-http",
        )
    }
}

fn rate_limited(url: &Url, left: Duration) -> Failure {
    let failure = unavailable(url, "the registry has asked for a pause in requests (429 or Retry-After)");
    let hint = format!("retry in {} minutes; logging in often raises a rate limit", left.as_secs().div_ceil(60));
    Failure { retry_after_ms: Some(left.as_millis() as u64 + 1), ..failure.hint(hint) }
}

async fn within<T>(
    patience: Duration,
    url: &Url,
    work: impl Future<Output = Result<T, Failure>>,
) -> Result<T, Failure> {
    let late = |_| Err(unavailable(url, &format!("no complete response within {patience:?}")));
    tokio::time::timeout(patience, Box::pin(work)).await.unwrap_or_else(late)
}

fn odd(url: &Url, why: &str) -> Failure {
    Code::BadRegistryAnswer.failure(format!("{}: {why}", shown(url))).hint("check that this is an OCI registry")
}
