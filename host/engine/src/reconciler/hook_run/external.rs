//! Answers the `cluster` and `http` requests of a hook, within its grant.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Instant;

use barbless_cluster::ListBound;
use barbless_package::error::outage::is_outage;
use barbless_package::grant::needs::MissingPermission;
use barbless_package::grant::{self, Interface, Scope};
use barbless_package::limits::Limit;
use barbless_package::run::external::http::{Destination, HttpGrant, MissingGrant, check_request, requested_hosts};
use barbless_package::run::external::{Collection, HttpRequest, Request, Response};
use barbless_package::run::{Clock, RunEnd};
use barbless_release::release::Rendered;
use barbless_sandbox::{PendingResponse, Responder};
use serde_json::json;

use self::cluster::{ReadError, parse, read};
use crate::reconciler::environment::clock::elapsed_ms;
use crate::reconciler::environment::instance::Grants;
use crate::reconciler::environment::{Environment, locked};
use crate::reconciler::gate::permissions;
use crate::reconciler::package::LoadedPackage;

mod attachment;
mod cluster;
mod http;

pub use cluster::read_cluster;

/// Denied reads that are remembered of one run.
const DENIED_READS_MAX: usize = 100;

/// Whether a run has timed out after one read took half of its time.
fn is_delayed_by_read(end: &RunEnd, read_ms: u64) -> bool {
    matches!(end, RunEnd::TimedOut { clock: Clock::Wall, limit_ms } if read_ms >= limit_ms / 2)
}

/// Checks each request, and passes it on.
pub(super) struct Granted<'a> {
    env: &'a Environment,
    package: &'a LoadedPackage,
    dry_run: bool,
    /// Stands in for the cluster and the network.
    test_case: Option<&'a dyn Responder>,
    /// The permissions that its reads lacked.
    pub(super) denied_reads: Mutex<Vec<MissingPermission>>,
    /// Whether its last read is still pending, or has met an outage of the API server.
    is_read_unanswered: AtomicBool,
    longest_read_ms: AtomicU64,
}

impl<'a> Granted<'a> {
    pub(super) fn new(
        env: &'a Environment,
        package: &'a LoadedPackage,
        dry_run: bool,
        test_case: Option<&'a dyn Responder>,
    ) -> Self {
        Self {
            env,
            package,
            dry_run,
            test_case,
            denied_reads: Mutex::default(),
            is_read_unanswered: AtomicBool::default(),
            longest_read_ms: AtomicU64::default(),
        }
    }

    /// Whether the API server is the likely cause of a failed run. A read on a dead connection is repeated and succeeds, but can
    /// leave the hook too little time.
    pub(super) fn has_met_outage(&self, end: &RunEnd) -> bool {
        self.is_read_unanswered.load(Ordering::Relaxed)
            || is_delayed_by_read(end, self.longest_read_ms.load(Ordering::Relaxed))
    }

    async fn ask(&self, request: &Request) -> Response {
        if let Some(responder) = self.test_case {
            return responder.respond(request).await;
        }
        self.is_read_unanswered.store(true, Ordering::Relaxed);
        let begun = Instant::now();
        let sandbox = &self.env.services.sandbox;
        let name = Limit::ResponseMemory.to_string();
        let bound = ListBound { bytes: sandbox.overrides().response_bytes(sandbox.limits()), name: &name };
        let response = read(&self.env.cluster, request, Some(bound)).await;
        self.longest_read_ms.fetch_max(elapsed_ms(begun), Ordering::Relaxed);
        let has_met_outage = matches!(&response, Err(ReadError::Api(error)) if is_outage(error.reason()));
        self.is_read_unanswered.store(has_met_outage, Ordering::Relaxed);
        response.unwrap_or_else(Response::from)
    }

    /// Answers a read of `NAME/health`, for `wait-for-object`: the object, with its verdict in the field `health`.
    async fn with_health(&self, collection: &Collection, name: &str) -> Result<Response, Response> {
        let mut response = self.objects(collection, &Request::Get(collection.clone(), name.to_owned())).await?;
        if let Response::Objects(objects) = &mut response {
            for object in objects {
                let assessed = self.env.services.health.assess(&Arc::new(object.clone()), &[]).await;
                object["health"] = json!(assessed.member.health());
            }
        }
        Ok(response)
    }

    async fn objects(&self, collection: &Collection, request: &Request) -> Result<Response, Response> {
        let id = &self.env.id;
        let gvk = &parse(&collection.api_version, &collection.kind)?;
        let kind = match self.ask(&Request::Kinds(collection.api_version.clone())).await {
            Response::Kinds(kinds) => kinds.into_iter().find(|it| it.name == gvk.kind),
            error => return Err(error),
        };
        let kind = kind.ok_or_else(|| Response::KindNotServed(format!("the cluster does not serve {gvk}")))?;
        let name = if let Request::Get(_, name) = request { Some(name.as_str()) } else { None };
        let (scope, namespace) = match collection.namespace.as_str() {
            _ if !kind.namespaced => (Scope::Cluster, ""),
            "" if name.is_some() || !id.is_module() => (Scope::Namespaced, id.namespace()),
            named => (Scope::Namespaced, named),
        };
        let wanted = grant::Request::Read { gvk, namespace, name, scope };
        let source = format!("{} of {gvk}", if name.is_some() { "read" } else { "list" });
        let (grant, missing) = match &self.package.attached {
            Some(attached) if kind.namespaced && namespace != id.namespace() => {
                (attachment::read_grant(attached, gvk, namespace, name).map_err(Response::Denied)?, Vec::new())
            }
            _ => {
                let missing = MissingPermission::of_request(id, &self.package.grant, wanted, &source);
                let grant = self.package.grant.extended(&missing);
                let decision = grant::allows_hook_read(id, &grant, wanted).into_result();
                decision.map_err(|denial| Response::Denied(format!("{denial}; {}", denial.hint)))?;
                (grant, missing)
            }
        };
        if let Err(failure) = permissions::require(self.env, &self.package.requested, &missing) {
            let mut denied = locked(&self.denied_reads);
            let room = DENIED_READS_MAX.saturating_sub(denied.len());
            denied.extend(missing.into_iter().take(room));
            return Err(Response::Denied(format!("{}; {}", failure.message, failure.hint.unwrap_or_default())));
        }
        let mut request = request.clone();
        if let Request::Get(collection, _) | Request::List(collection, _) = &mut request {
            namespace.clone_into(&mut collection.namespace);
        }
        let mut response = self.ask(&request).await;
        if let Response::Objects(objects) = &mut response {
            objects.retain(|object| grant::sees(id, &grant, gvk, object));
            self.env.instance.redactor.add_objects(&*objects);
        }
        Ok(response)
    }

    async fn http(&self, request: &Request, http: &HttpRequest) -> Result<Response, String> {
        check_request(http, self.dry_run)?;
        let url = http::parse(http)?;
        if let Some(attached) = &self.package.attached {
            // A test case sends nothing, so it needs a grant only if the user has given one.
            let granted = attachment::http_grant(attached, http::destination(&url)?, !self.dry_run);
            return match (self.test_case, granted) {
                (Some(_), Err(why)) if matches!(self.env.instance.grants, Grants::Configured(_)) => Err(why),
                (Some(responder), _) => Ok(responder.respond(request).await),
                (None, Ok((grant, transport))) => Ok(Box::pin(http::send(http, url, &grant, &transport)).await),
                (None, Err(why)) => Err(why),
            };
        }
        let (destination, requested) = (http::destination(&url)?, requested_hosts(&self.package.package.source));
        let (grant, transport) = self.env.instance.http();
        if self.test_case.is_some() && self.env.instance.grants == Grants::AsAsked {
            // A test case sends nothing, so it needs no administrator.
            HttpGrant { hosts: requested.clone(), networks: Vec::new() }.check_host(&requested, destination)?;
        } else if grant.check_host(&requested, destination).is_err() {
            return Err(self.http_denial(destination));
        }
        Ok(match self.test_case {
            Some(responder) => responder.respond(request).await,
            None => Box::pin(http::send(http, url, &grant, &transport)).await,
        })
    }

    /// Names all that the manifest and the grant lack for a destination and for the other hosts of the package.
    fn http_denial(&self, destination: Destination<'_>) -> String {
        let (instance, requested) = (&self.env.instance, requested_hosts(&self.package.package.source));
        let hosts = MissingGrant::of_hosts(&instance.http().0, &requested, Some(destination));
        let imported = self.package.components.values().flat_map(|it| it.prepared.component().interfaces());
        let missing =
            instance.with_missing_interfaces(hosts, imported.copied().chain([Interface::Http]), &self.package.grant);
        let as_requested = HttpGrant { hosts: requested.clone(), networks: Vec::new() };
        match as_requested.check_host(&requested, destination) {
            Ok(()) => format!("{destination} is not granted: {missing}"),
            Err(unrequested) if missing.is_empty() => unrequested,
            Err(unrequested) => format!("{unrequested}, and {missing}"),
        }
    }
}

impl Responder for Granted<'_> {
    fn respond<'a>(&'a self, request: &'a Request) -> PendingResponse<'a> {
        Box::pin(async move {
            match request {
                Request::Get(collection, name) if let Some(name) = name.strip_suffix("/health") => {
                    Box::pin(self.with_health(collection, name)).await.unwrap_or_else(|error| error)
                }
                Request::Get(collection, _) | Request::List(collection, _) => {
                    self.objects(collection, request).await.unwrap_or_else(|error| error)
                }
                Request::ApiVersions
                | Request::Kinds(_)
                | Request::Duration(..)
                | Request::Task
                | Request::RunState
                | Request::BaseValue(_) => self.ask(request).await,
                Request::Job(name) => {
                    let jobs = Collection {
                        api_version: "batch/v1".to_owned(),
                        kind: "Job".to_owned(),
                        namespace: String::new(),
                    };
                    self.respond(&Request::Get(jobs, name.clone())).await
                }
                Request::Crds => Response::Denied("only an afterRender run reads crds/".to_owned()),
                Request::Http(http) => self.http(request, http).await.unwrap_or_else(Response::Denied),
            }
        })
    }

    fn is_live(&self) -> bool {
        self.test_case.is_none()
    }

    fn missing_grant(&self, request: &Request) -> Option<String> {
        let Request::Http(http) = request else { return None };
        Some(self.http_denial(http::destination(&http::parse(http).ok()?).ok()?))
    }
}

/// Answers with the objects of `crds/`, and denies every other request: its result would depend on the moment.
pub(super) struct CrdsOnly<'a>(pub(super) &'a [Rendered]);

impl Responder for CrdsOnly<'_> {
    fn respond<'a>(&'a self, request: &'a Request) -> PendingResponse<'a> {
        Box::pin(std::future::ready(match request {
            Request::Crds => Response::Objects(self.0.iter().map(|it| it.object.clone()).collect()),
            _ => Response::Denied(self.missing_grant(request).unwrap_or_default()),
        }))
    }

    fn missing_grant(&self, _: &Request) -> Option<String> {
        let remedy = "read it in a beforeHelm hook, and pass it on in the values";
        Some(format!("an afterRender hook cannot read the cluster or send HTTP requests; {remedy}"))
    }
}
