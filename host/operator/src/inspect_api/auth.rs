//! Who calls the inspect API, and whether they may. The API server decides both, anew for each request.

use std::sync::Arc;

use axum::http::{HeaderMap, header};
use barbless_cluster::{Access, Cluster, User};
use barbless_engine::report::{Exit, Report};
use barbless_inspect::leader;
use barbless_inspect::query::{Query, View};
use barbless_package::reason::Code;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::WebPkiClientVerifier;

use crate::server::tls;
use crate::shared::Shared;

const AUTHENTICATED: &str = "system:authenticated";
/// Object identifiers of X.520.
const COMMON_NAME: [u64; 4] = [2, 5, 4, 3];
const ORGANIZATION: [u64; 4] = [2, 5, 4, 10];

/// The user, if they may ask this. It narrows the query to what they may see.
pub(super) async fn admit(
    shared: &Shared,
    headers: &HeaderMap,
    chain: &[CertificateDer<'_>],
    query: &mut Query,
) -> Result<User, Report> {
    let cluster = &shared.cluster;
    let user = identify(cluster, headers, chain).await?;
    let access = Access {
        verb: "get",
        group: barbless_cluster::crd::GROUP,
        resource: if query.scope.has_modules() { "modules" } else { "applications" },
        subresource: "inspect",
        namespace: query.scope.namespace().unwrap_or_default(),
        name: query.scope.name().unwrap_or_default(),
    };
    require(cluster, &user, access).await?;
    if query.view == View::Approval {
        // The plan runs the package with permissions that it does not have yet.
        let approve =
            Access { verb: "create", group: access.group, resource: "applicationapprovals", ..Access::default() };
        require(cluster, &user, approve).await?;
    }
    if query.view == View::Uninstall || (query.view == View::History && query.options.revision.is_some()) {
        // A diff or a plan shows the contents of release records, which the operator reads with its own permissions.
        super::ownership::check(shared, query)?;
        // Whoever may change the Application could also apply that revision, or uninstall it.
        let may_change = is_allowed(cluster, &user, Access { verb: "patch", subresource: "", ..access }).await?;
        let may_plan = query.view == View::Uninstall
            && !may_change
            && is_allowed(cluster, &user, Access { verb: "plan", ..access }).await?;
        for id in leader::ids(shared, &query.scope)?.iter().filter(|id| id.is_module() || !may_change) {
            let records = Access { verb: "list", resource: "secrets", namespace: id.namespace(), ..Access::default() };
            match require(cluster, &user, records).await {
                Err(denial) if denial.exit == Exit::Denied && may_plan => query.options.hide_differences = true,
                allowed => allowed?,
            }
        }
    }
    if query.reveals() {
        // A verb, because read-only roles often have `get` on every resource of a group.
        require(cluster, &user, Access { verb: "reveal", ..access }).await?;
    }
    Ok(user)
}

/// The caller, or the user whom they impersonate.
pub(super) async fn identify(
    cluster: &Cluster,
    headers: &HeaderMap,
    chain: &[CertificateDer<'_>],
) -> Result<User, Report> {
    let caller = authenticate(cluster, headers, chain).await?.ok_or_else(|| {
        Report::new(
            Code::Unauthorized.as_str(),
            "the request has neither a token nor a client certificate that the cluster accepts",
        )
        .hint("if the kubeconfig uses an authenticating proxy, pass --operator-token-file")
        .exit(Exit::Denied)
    })?;
    impersonate(cluster, caller, headers).await
}

/// The caller may be anybody, so the details go to the log.
#[expect(clippy::needless_pass_by_value, reason = "passed to map_err")]
fn review_failed(error: barbless_cluster::Error) -> Report {
    tracing::warn!(error = error.chain(), "a caller of the inspect API cannot be checked");
    Report::new(Code::ReviewFailed.as_str(), "the operator cannot check the request with the API server").hint(
        "its log says why; it needs the roles system:auth-delegator and extension-apiserver-authentication-reader",
    )
}

async fn authenticate(
    cluster: &Cluster,
    headers: &HeaderMap,
    chain: &[CertificateDer<'_>],
) -> Result<Option<User>, Report> {
    let certified = match chain {
        [] => Ok(None),
        _ => cluster.client_authorities().await.map(|bundle| user_of(chain, &bundle?)),
    };
    let credentials = headers.get(header::AUTHORIZATION).and_then(|value| value.to_str().ok()?.split_once(' '));
    // A certificate goes first, as in the API server.
    let user = match (certified, credentials) {
        (Ok(None) | Err(_), Some((scheme, token))) if scheme.eq_ignore_ascii_case("bearer") => {
            cluster.review_token(token).await
        }
        (certified, _) => certified,
    };
    user.map_err(review_failed)
}

/// The user of a chain that leads to one of these CAs: the common name, with the organizations as groups.
fn user_of(chain: &[CertificateDer<'_>], authorities: &str) -> Option<User> {
    let (leaf, intermediates) = chain.split_first()?;
    let verifier = WebPkiClientVerifier::builder_with_provider(Arc::new(tls::roots(authorities)), tls::provider());
    verifier.build().ok()?.verify_client_cert(leaf, intermediates, UnixTime::now()).ok()?;
    let leaf = webpki::EndEntityCert::try_from(leaf).ok()?;
    let subject =
        yasna::construct_der(|writer| writer.write_sequence(|writer| writer.next().write_der(leaf.subject())));
    let attributes = yasna::parse_der(&subject, |name| {
        name.collect_sequence_of(|part| {
            part.collect_set_of(|pair| {
                pair.read_sequence(|it| Ok((it.next().read_oid()?, it.next().read_tagged_der()?)))
            })
        })
    });
    let mut user = User::default();
    for (kind, value) in attributes.ok()?.into_iter().flatten() {
        if *kind.components() == COMMON_NAME {
            user.username = value.as_str()?.to_owned();
        } else if *kind.components() == ORGANIZATION {
            user.groups.push(value.as_str()?.to_owned());
        }
    }
    user.groups.push(AUTHENTICATED.to_owned());
    (!user.username.is_empty()).then_some(user)
}

/// `--as` and `--as-group`, by the rules of the API server.
async fn impersonate(cluster: &Cluster, caller: User, headers: &HeaderMap) -> Result<User, Report> {
    let all = |name| headers.get_all(name).iter().map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned());
    let (username, mut groups) = (all("impersonate-user").next(), Vec::from_iter(all("impersonate-group")));
    let given = headers.iter().filter(|(name, _)| name.as_str().starts_with("impersonate-")).count();
    let username = match username {
        None if given == 0 => return Ok(caller),
        Some(username) if given == 1 + groups.len() && !username.is_empty() => username,
        _ => {
            return Err(Report::new(
                Code::BadImpersonation.as_str(),
                "one user and any groups can be impersonated, and nothing else",
            ));
        }
    };
    let access = Access { verb: "impersonate", ..Access::default() };
    for group in &groups {
        require(cluster, &caller, Access { resource: "groups", name: group, ..access }).await?;
    }
    match username.strip_prefix("system:serviceaccount:").and_then(|account| account.split_once(':')) {
        Some((namespace, name)) if !name.is_empty() && !name.contains(':') => {
            require(cluster, &caller, Access { resource: "serviceaccounts", namespace, name, ..access }).await?;
            if groups.is_empty() {
                groups = vec!["system:serviceaccounts".to_owned(), format!("system:serviceaccounts:{namespace}")];
            }
        }
        _ => require(cluster, &caller, Access { resource: "users", name: &username, ..access }).await?,
    }
    groups.push(if username == "system:anonymous" { "system:unauthenticated" } else { AUTHENTICATED }.to_owned());
    tracing::info!(caller = caller.username, user = username, "an inspect API caller is impersonating a user");
    Ok(User { username, groups, ..User::default() })
}

pub(super) async fn is_allowed(cluster: &Cluster, user: &User, access: Access<'_>) -> Result<bool, Report> {
    cluster.review_access(user, access).await.map_err(review_failed)
}

pub(super) async fn require(cluster: &Cluster, user: &User, access: Access<'_>) -> Result<(), Report> {
    if is_allowed(cluster, user, access).await? {
        return Ok(());
    }
    let Access { verb, group, resource, subresource, namespace, .. } = access;
    let resource = if subresource.is_empty() { resource.to_owned() } else { format!("{resource}/{subresource}") };
    let place =
        if namespace.is_empty() { "at the cluster scope".to_owned() } else { format!("in namespace {namespace:?}") };
    Err(Report::new(Code::Forbidden.as_str(), format!("user {:?} cannot {verb} {resource} {place}", user.username))
        .hint(format!("this requires a role with {{apiGroups: [{group:?}], resources: [{resource}], verbs: [{verb}]}}"))
        .exit(Exit::Denied))
}
