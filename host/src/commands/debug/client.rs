//! Finds the replica that has the answer and asks it; decision 17 has the reasons.
//!
//! Whatever carries the bytes, credentials are sent only inside a TLS connection whose peer has a certificate of the CA
//! that the API server has in the operator's namespace.

use std::sync::Arc;
use std::time::Duration;

use axum::body::{Body, to_bytes};
use axum::http::{Request, StatusCode, header};
use barbless_cluster::TrustStore;
use barbless_engine::documents::{self, List};
use barbless_engine::report::Report;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use barbless_package::replicas::shard::Shard;

use barbless_engine::setup::{self, Authentication};
use barbless_inspect::endpoint::{ADDRESS_ANNOTATION, PORT_ANNOTATION, SERVER_NAME, TUNNEL_PATH, TUNNEL_PROTOCOL};
use barbless_inspect::errors::refusal;
use barbless_inspect::leader::NO_SUCH_HOOK;
use barbless_inspect::query::{ANSWER_BYTES, Options, Query, Scope, decode_error};
use barbless_inspect::routing;
use barbless_inspect::runs::keep_tail;
use hyper_util::rt::TokioIo;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, ServerName};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tower::BoxError;

use super::session::Session;

const OTHER_WAYS: &str = "is the operator running? If the API server cannot reach it, pass --operator-address, for example the address of \
     a kubectl port-forward to the leader";

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

fn unreachable(error: &dyn std::error::Error) -> Report {
    Report::of(Code::OperatorUnreachable.as_str(), error).hint(OTHER_WAYS)
}

fn no_operator(namespace: &str, message: &str) -> Report {
    Report::new(Code::OperatorNotFound.as_str(), message)
        .at(format!("namespace {namespace}"))
        .hint("this command needs a running operator with --secure-listen; name its namespace with --operator-namespace or BARBLESS_OPERATOR_NAMESPACE. The runs of barbless dev are read with --data-dir")
}

/// A request to the inspect API.
#[derive(Clone, Copy)]
enum ApiRequest<'a> {
    View(&'a Query),
    /// A path and a body.
    Post(&'a str, &'a Value),
}

async fn shard_count(session: &Session) -> Result<u32, Report> {
    match session.args.operator_address {
        Some(_) => Ok(1),
        None => routing::shard_count(&session.cluster, &session.args.operator_namespace).await.map_err(refusal),
    }
}

/// Posts to the replica that reconciles an application, or would.
pub(super) async fn post(session: &Session, id: &ApplicationId, path: &str, body: &Value) -> Result<Value, Report> {
    let config = configuration(session).await?;
    let lease = routing::lease_of(Some(id.namespace()), shard_count(session).await?);
    ask_holder(session, &config, &lease, ApiRequest::Post(path, body)).await
}

pub(super) async fn ask(session: &Session, query: &Query) -> Result<Value, Report> {
    let config = configuration(session).await?;
    let count = if query.scope.has_modules() { 1 } else { shard_count(session).await? };
    if count == 1 || query.scope != Scope::All {
        let lease = routing::lease_of(query.scope.namespace(), count);
        return ask_holder(session, &config, &lease, ApiRequest::View(query)).await;
    }
    if query.options.run.is_some() {
        return Err(Report::new(Code::ShardRequired.as_str(), "each replica numbers its own runs")
            .hint("name the namespace with -n"));
    }
    let mut answers = Vec::new();
    for index in 0..count {
        let query = Query { options: Options { shard: Some(index), ..query.options.clone() }, ..query.clone() };
        let answer = Box::pin(ask_holder(session, &config, &Shard::lease_name(index), ApiRequest::View(&query))).await;
        answers.push(answer.map_err(|report| match Code::parse(&report.code) {
            Some(Code::OperatorUnreachable | Code::ShardNotHeld) => {
                let hint = "another replica takes it over when its Lease expires; the namespaces of other shards can be selected now";
                Report { message: format!("shard {index}: {}", report.message), ..report }.hint(hint)
            }
            _ => report,
        }));
    }
    merge(query, answers)
}

/// Runs and log lines are ordered by time, other documents by name. None has both.
#[derive(Default, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
struct SortKey {
    started: Option<String>,
    namespace: Option<String>,
    name: Option<String>,
}

/// One list of the answers of all shards.
fn merge(query: &Query, mut answers: Vec<Result<Value, Report>>) -> Result<Value, Report> {
    if answers.iter().any(Result::is_ok) {
        answers.retain(|it| !it.as_ref().is_err_and(|report| report.code == NO_SUCH_HOOK));
    }
    let mut items = Vec::new();
    for answer in answers {
        items.extend(documents::parse::<List<Value>>(&answer?)?.items);
    }
    items.sort_by_cached_key(|item| documents::parse::<SortKey>(item).unwrap_or_default());
    keep_tail(&mut items, query.options.tail);
    Ok(json!(List { items }))
}

async fn ask_holder(
    session: &Session,
    config: &kube::Config,
    lease: &str,
    request: ApiRequest<'_>,
) -> Result<Value, Report> {
    // Before the connection is made: a credential plugin may wait for the user.
    let authentication = Box::pin(setup::authenticate(config)).await?;
    match ask_as(session, &authentication, lease, request).await {
        Err(report) if report.code == Code::Unauthorized && authentication.reject() => {
            let renewed = Box::pin(setup::authenticate(config)).await?;
            Box::pin(ask_as(session, &renewed, lease, request)).await
        }
        answer => answer,
    }
}

async fn ask_as(
    session: &Session,
    user: &Authentication,
    lease: &str,
    request: ApiRequest<'_>,
) -> Result<Value, Report> {
    if user.has_legacy_certificate {
        return Err(Report::new(
            Code::BadKubeconfig.as_str(),
            "the operator accepts only X.509 version 3 client certificates",
        )
        .hint("save the output of `kubectl create token` and pass it with --operator-token-file"));
    }
    let builder = Request::builder().header(header::HOST, SERVER_NAME);
    let request = match request {
        ApiRequest::View(query) => builder.uri(query.uri()).body(Body::empty()),
        ApiRequest::Post(path, body) => {
            let builder = builder.method("POST").uri(path).header(header::CONTENT_TYPE, "application/json");
            builder.body(Body::from(body.to_string()))
        }
    };
    let mut request = request.map_err(|error| Report::of(Code::BadArguments.as_str(), &error))?;
    request.headers_mut().extend(user.headers.clone());
    if !user.tls.client_auth_cert_resolver.has_certs() {
        // The kubeconfig of a development cluster has no credentials. That cluster accepts any token; no other does.
        request.headers_mut().entry(header::AUTHORIZATION).or_insert(header::HeaderValue::from_static("Bearer none"));
    }
    let name = ServerName::try_from(SERVER_NAME).expect("the constant is a host name");
    let connector = TlsConnector::from(Arc::new(user.tls.clone()));
    let stream = connector.connect(name, dial(session, lease).await?).await.map_err(|error| {
        Report::of(Code::OperatorNotVerified.as_str(), &error)
            .hint("no credentials were sent; check --operator-namespace and --operator-address")
    })?;
    exchange(stream, request).await
}

pub(super) async fn exchange(
    stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
    request: Request<Body>,
) -> Result<Value, Report> {
    let exchange = async {
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        tokio::spawn(connection);
        let response = sender.send_request(request).await?;
        Ok::<_, BoxError>((response.status(), to_bytes(Body::new(response.into_body()), ANSWER_BYTES).await?))
    };
    match exchange.await.map_err(|error| unreachable(&*error))? {
        (StatusCode::OK, body) => {
            serde_json::from_slice(&body).map_err(|error| Report::of(Code::BadAnswer.as_str(), &error))
        }
        (status, body) => Err(decode_error(status, &body)),
    }
}

/// The user's credentials with the operator's CA. Nothing else of the kubeconfig counts, least of all
/// `insecure-skip-tls-verify`.
async fn configuration(session: &Session) -> Result<kube::Config, Report> {
    let namespace = &session.args.operator_namespace;
    let bundle = TrustStore::new(session.cluster.clone(), namespace, None, false).bundle().await.map_err(refusal)?;
    let bundle = bundle.ok_or_else(|| no_operator(namespace, "no operator has published its CA"))?;
    let mut config = kube::Config::new(session.config.cluster_url.clone());
    config.headers.clone_from(&session.config.headers);
    config.root_cert =
        Some(CertificateDer::pem_slice_iter(bundle.as_bytes()).map_while(Result::ok).map(|it| it.to_vec()).collect());
    match &session.args.operator_token_file {
        Some(file) => {
            let bytes =
                barbless_engine::bundle::read_bounded(file.as_ref(), 64 * 1024).map_err(|report| report.at(file))?;
            config.auth_info.token = Some(String::from_utf8_lossy(&bytes).trim().into());
            config.auth_info.impersonate.clone_from(&session.config.auth_info.impersonate);
            config.auth_info.impersonate_groups.clone_from(&session.config.auth_info.impersonate_groups);
        }
        None => config.auth_info.clone_from(&session.config.auth_info),
    }
    // The operator has no use for it.
    config.auth_info.password = None;
    Ok(config)
}

async fn dial(session: &Session, lease: &str) -> Result<Box<dyn Stream>, Report> {
    if let Some(address) = &session.args.operator_address {
        return direct(address).await;
    }
    let namespace = &session.args.operator_namespace;
    let leader = session.cluster.lease_holder(namespace, lease).await.map_err(refusal)?;
    let leader = leader
        .filter(|it| !it.identity.is_empty())
        .ok_or_else(|| no_operator(namespace, &format!("no operator holds the Lease {lease}")))?;
    if let Some(address) = leader.annotations.get(ADDRESS_ANNOTATION).filter(|it| !it.is_empty()) {
        return direct(address).await;
    }
    let port = leader.annotations.get(PORT_ANNOTATION).and_then(|port| port.parse().ok());
    let port = port.ok_or_else(|| no_operator(namespace, "the leader has no HTTPS server"))?;
    let response = session.cluster.upgrade_to_pod((namespace, &leader.identity, port), TUNNEL_PATH, TUNNEL_PROTOCOL);
    // A firewall drops the packets, so the API server would wait for longer than the command.
    let limit = Some(session.args.request_timeout / 2).filter(|it| !it.is_zero()).unwrap_or(Duration::MAX);
    let response = tokio::time::timeout(limit, response).await.map_err(|_| {
        let message = format!("the API server has not reached port {port} within {limit:?}; a firewall may block it");
        Report::new(Code::TimedOut.as_str(), message)
            .at(format!("Pod {namespace}/{}", leader.identity))
            .hint(OTHER_WAYS)
    })?;
    let response = response.map_err(refusal)?;
    let status = response.status();
    if status == StatusCode::SWITCHING_PROTOCOLS {
        return Ok(Box::new(TokioIo::new(hyper::upgrade::on(response).await.map_err(|error| unreachable(&error))?)));
    }
    // A leader that is no Pod most likely runs on this machine.
    if let Ok(stream) = direct(&format!("localhost:{port}")).await {
        return Ok(stream);
    }
    let body = to_bytes(Body::new(response.into_body()), ANSWER_BYTES).await.unwrap_or_default();
    let hint = if status == StatusCode::FORBIDDEN {
        "reaching the operator requires get on pods/proxy in its namespace"
    } else {
        OTHER_WAYS
    };
    Err(decode_error(status, &body).at(format!("Pod {namespace}/{}", leader.identity)).hint(hint))
}

async fn direct(address: &str) -> Result<Box<dyn Stream>, Report> {
    Ok(Box::new(TcpStream::connect(address).await.map_err(|error| unreachable(&error).at(address))?))
}
