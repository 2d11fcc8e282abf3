//! The validating webhook for Applications and ModuleConfigs. It gathers facts for [`barbless_release::admission`], asks `check-settings`, and
//! writes nothing, so every replica serves it.

use std::collections::{BTreeSet, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use axum::extract::{DefaultBodyLimit, State};
use axum::{Json, Router};
use barbless_catalog::api_failure;
use barbless_cluster::User;
use barbless_engine::process::blocking;
use barbless_engine::reconciler::{Compiled, Loan};
use barbless_engine::redaction::Redactor;
use barbless_engine::report::{chain, failure_of, printable};
use barbless_package::catalogue::signature::is_unverified;
use barbless_package::catalogue::usage::Kind;
use barbless_package::catalogue::{LOCAL, Published, VersionId, metadata};
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::limits::share::Sharing;
use barbless_package::package::requirement::Requirements;
use barbless_package::package::{Package, PackageSource};
use barbless_package::reason::Code;
use barbless_package::run::Instance;
use barbless_package::values::SETTINGS;
use barbless_release::admission::{self, Decision, Facts, Review};
use barbless_sandbox::share::Pool;
use barbless_sandbox::{Sandbox, Verdict, World};
use futures::FutureExt as _;
use serde_json::{Value, json};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use crate::shared::Shared;
use barbless_package::catalogue::repository::Repository;
use request::{ALL_NODES, AdmissionReview, Metadata, RawReview, Request};

mod module_configs;
mod request;
pub(crate) mod sources;
mod take_over;

/// Where the API server calls.
pub const PATH: &str = "/validate/v1alpha1/applications";
/// Two objects of the 3 MiB that an API server takes, and the envelope.
const REVIEW_BYTES: usize = 7 * 1024 * 1024;
/// Packages that stay compiled after a review; a replica that does not lead has no application that keeps them.
const COMPILED_KEPT: usize = 8;
/// Files of a package that is kept so.
const KEPT_BYTES: usize = 8 * 1024 * 1024;
/// Reviews under way that need a package.
const REVIEWS: u32 = 64;
/// Threads that parse, load packages and check schemas.
const THREADS: usize = 4;
/// Calls of `check-settings` at once, and of one namespace. A caller can make up any number of applications.
const CHECKS: (u64, u64) = (16, 2);
/// Reviews that wait for a compilation, which goes on after they are answered.
const COMPILING: usize = 64;

struct Webhook {
    shared: Arc<Shared>,
    /// By digest, the most recently used first.
    compiled: Mutex<VecDeque<(String, Loan)>>,
    compiling: Arc<Semaphore>,
    nodes: Arc<Semaphore>,
    threads: Arc<Semaphore>,
    checks: Pool,
}

/// The webhook at [`PATH`].
pub fn router(shared: Arc<Shared>) -> Router {
    let webhook = Webhook {
        shared,
        compiled: Mutex::default(),
        compiling: Arc::new(Semaphore::new(COMPILING)),
        nodes: Arc::new(Semaphore::new(ALL_NODES as usize)),
        threads: Arc::new(Semaphore::new(THREADS)),
        checks: Pool::new(CHECKS.0, CHECKS.1, Sharing::RoundRobin),
    };
    Router::new()
        .route(PATH, axum::routing::post(answer))
        .route(module_configs::PATH, axum::routing::post(answer))
        .layer(DefaultBodyLimit::max(REVIEW_BYTES))
        .with_state(Arc::new(webhook))
}

async fn answer(
    State(webhook): State<Arc<Webhook>>,
    uri: axum::http::Uri,
    Json(review): Json<AdmissionReview>,
) -> Json<Value> {
    let Request { uid, operation, user_info, object, old_object } = review.request;
    let patience = patience(uri.query().unwrap_or_default());
    let decided = match (operation.as_str(), object, old_object) {
        ("CREATE", Some(new), old @ None) | ("UPDATE", Some(new), old @ Some(_)) => {
            let raw = RawReview { new, old };
            match uri.path() {
                module_configs::PATH => module_configs::review(&webhook, raw, patience).boxed().await,
                _ => webhook.review(raw, &user_info, patience).boxed().await,
            }
        }
        ("DELETE" | "CONNECT", ..) => Ok(Decision::default()),
        _ => Err(Code::BadReview.failure("the objects of the request do not match its operation")),
    };
    let decision = decided.unwrap_or_else(|failure| {
        let mut decision = Decision::default();
        decision.refuse("request", failure);
        decision
    });
    let warnings: Vec<_> = decision.warnings.iter().map(|text| printable(text, false)).collect();
    let mut response = json!({"uid": uid, "allowed": decision.violations.is_empty(), "warnings": warnings});
    if !decision.violations.is_empty() {
        // Clients try again after 503; 400 is what kubectl prints as it is.
        let passes = decision.violations.iter().all(|it| it.failure.retry_after_ms.is_some());
        let (code, reason) =
            if passes { (503, Code::ServiceUnavailable.as_str()) } else { (400, Code::BadRequest.as_str()) };
        response["status"] = json!({"code": code, "reason": reason, "message": printable(&decision.message(), true)});
        let reasons: Vec<_> = decision.violations.iter().map(|it| &it.failure.reason).collect();
        tracing::info!(uid, ?reasons, "a request is refused");
    }
    Json(json!({"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "response": response}))
}

/// Four fifths of the time that the API server says it waits: an answer with a reason beats its time-out.
fn patience(query: &str) -> Duration {
    let seconds = query.split('&').find_map(|term| term.strip_prefix("timeout=")?.strip_suffix('s')?.parse().ok());
    Duration::from_secs(seconds.unwrap_or(10).clamp(1, 30)) * 4 / 5
}

async fn by<T>(deadline: Instant, what: &str, work: impl Future<Output = Result<T, Failure>>) -> Result<T, Failure> {
    timeout_at(deadline, work).await.unwrap_or_else(|_| {
        let failure = Code::AdmissionTimedOut.failure(format!("{what} timed out")).hint("try again");
        Err(Failure { retry_after_ms: Some(1000), ..failure })
    })
}

/// Runs blocking work under a permit. The permit goes with the work, which outlives a review that times out.
async fn bounded<T: Send + 'static>(
    threads: &Arc<Semaphore>,
    work: impl FnOnce() -> Result<T, Failure> + Send + 'static,
) -> Result<T, Failure> {
    let permit = Arc::clone(threads).acquire_owned().await;
    blocking(move || {
        let _permit = permit;
        work()
    })
    .await
}

fn is_small(source: &PackageSource) -> bool {
    source.iter().map(|(_, bytes)| bytes.len()).sum::<usize>() <= KEPT_BYTES
}

impl Webhook {
    /// Builds the values of a review. The permit stands for their memory.
    async fn parse(
        &self,
        raw: RawReview,
        deadline: Instant,
    ) -> Result<(Review, Option<OwnedSemaphorePermit>), Failure> {
        let parse = async {
            let (nodes, raw) = bounded(&self.threads, move || Ok((raw.nodes()?, raw))).await?;
            let held = Arc::clone(&self.nodes).acquire_many_owned(nodes.max(ALL_NODES / REVIEWS)).await.ok();
            bounded(&self.threads, move || Ok((raw.parse()?, held))).await
        };
        by(deadline, "waiting for other reviews", parse.boxed()).await
    }

    async fn review(self: &Arc<Self>, raw: RawReview, user: &User, patience: Duration) -> Result<Decision, Failure> {
        let Shared { config, cluster, fleet, .. } = &*self.shared;
        let Metadata { namespace, name, .. } = &raw.new.metadata;
        let is_foreign = config.watch_namespace.as_ref().is_some_and(|ours| ours != namespace);
        let (downloads_end, deadline) = (Instant::now() + patience / 2, Instant::now() + patience);
        let outline = raw.outline()?;
        if is_foreign {
            return Ok(outline.triage().unwrap_or_default());
        }
        let refusal = take_over::refusal(&self.shared, user, namespace, &outline).map(Ok).boxed();
        if let Some(decision) =
            by(deadline, "checking access to the release", refusal).await?.or_else(|| outline.triage())
        {
            return Ok(decision);
        }
        drop(outline);
        // A bad name is reported by the decision; the rest is checked all the same.
        let id = ApplicationId::new(namespace, name).or_else(|_| ApplicationId::new(namespace, "unnamed"));
        let id = id.map_err(|bad| Code::BadName.failure(bad.to_string()))?;
        let (review, held) = self.parse(raw, deadline).await?;
        // Different texts can be the same settings: none and `{}`.
        if let Some(decision) = review.triage() {
            return Ok(decision);
        }
        let version = VersionId::of(&review.new);
        let gather = async {
            let access = sources::authorize(cluster, user, id.namespace(), &review.new).boxed().await?;
            fleet.synced().await;
            // Not from the watch: it may still have one that has just gone.
            let removing = review.old.is_none()
                && cluster.application(&id).await.is_ok_and(|it| it.is_some_and(|it| it.is_deleting()));
            let found = async { self.package(&version.clone()?, downloads_end).await }.boxed().await;
            let (neighbours, warnings) = match &found {
                Ok((package, _)) => self.neighbours(&id, package, downloads_end + patience / 4).boxed().await,
                Err(_) => Default::default(),
            };
            let installed = match found.as_ref().err().and_then(|it| review.version_to_compare(it)) {
                Some(version) => {
                    Some(self.package(&version, downloads_end + patience / 4).boxed().await.map(|it| it.0))
                }
                None => None,
            };
            let package = found.clone().map(|(package, _)| package);
            let facts = Facts { package, platform: fleet.platform_for(&id), neighbours, removing };
            let trust = version
                .as_ref()
                .ok()
                .map(|it| fleet.configuration().borrow().trust(it.repository(), it.package(), id.namespace()));
            let decide = move || {
                let redactor = Redactor::default();
                let known = facts.package.iter().chain(installed.iter().flatten()).next();
                for object in review.old.iter().chain([&review.new]) {
                    redactor.add_settings(&object["spec"]["settings"], known);
                }
                let mut decision = review.decide(&facts);
                if let Some(installed) = installed {
                    review.check_immutable(installed, &mut decision);
                }
                review.check_attachments(trust.as_ref(), &mut decision);
                Ok((decision, redactor, held))
            };
            let (mut decision, redactor, held) = bounded(&self.threads, decide).await?;
            decision.violations.extend(access.violations);
            decision.warnings.extend(warnings);
            Ok((decision, found, redactor, held))
        };
        let (mut decision, found, redactor, _held) = by(deadline, "checking the Application", gather.boxed()).await?;
        if let (Some(settings), Ok(version), Ok((package, no_bundle))) = (decision.settings.take(), version, found) {
            let check = self.check_settings(&id, &version, package, &settings, &mut decision).boxed();
            // Safe to skip: the same check runs before anything is applied.
            if let Some(why) = by(deadline, "it", check).await.err().or(no_bundle) {
                decision
                    .warnings
                    .push(format!("check-settings of the package is left to the installation: {}", why.message));
            }
        }
        decision.violations.iter_mut().for_each(|it| redactor.redact_failure(&mut it.failure));
        decision.warnings.iter_mut().for_each(|text| redactor.redact(text));
        Ok(decision)
    }

    /// The package of a version. While its bundle cannot be had: what is published of it, and why.
    async fn package(&self, id: &VersionId, deadline: Instant) -> Result<(Package, Option<Failure>), Failure> {
        let published = if id.repository() == LOCAL { None } else { self.published(id).boxed().await? };
        let fetched = by(deadline, &format!("fetching package {id}"), self.shared.catalogue.fetch(id)).await;
        let id = id.clone();
        bounded(&self.threads, move || match fetched {
            Ok(source) => Ok((Package::load(source).map_err(|problems| failure_of(&problems))?, None)),
            Err(failure) if is_unverified(&failure) => Err(failure),
            Err(failure) => match published.and_then(|it| metadata::outline(&id, &it["status"])) {
                Some(outline) => Ok((outline, Some(failure))),
                None => Err(failure),
            },
        })
        .await
    }

    /// The ApplicationPackageVersion. It may be missing for an operator of one namespace, which scans nothing, and
    /// for a repository that is read on demand.
    async fn published(&self, id: &VersionId) -> Result<Option<Value>, Failure> {
        let Shared { config, cluster, .. } = &*self.shared;
        let failed = |error| api_failure(&error);
        let object = cluster.package_version(id).await.map_err(failed)?;
        if let Some(object) = &object {
            admission::offered(id, true, Published::of(object).as_ref())?;
        } else if config.watch_namespace.is_none()
            && cluster
                .catalogue_object(Kind::Repository, id.repository())
                .await
                .map_err(failed)?
                .is_some_and(|it| !Repository::of(&it).is_on_demand())
        {
            let package = cluster.catalogue_object(Kind::Package, id.package()).await.map_err(failed)?;
            admission::offered(id, package.is_some(), None)?;
        }
        Ok(object)
    }

    /// The requirements of the other Applications of the namespace that those of a package lead to, and warnings.
    async fn neighbours(
        &self,
        id: &ApplicationId,
        package: &Package,
        deadline: Instant,
    ) -> (Vec<(String, Requirements)>, Vec<String>) {
        let names =
            |it: &Requirements| admission::needs(it).flatten().map(|it| it.name.clone()).collect::<BTreeSet<_>>();
        let (mut needed, mut found, mut warnings) = (names(&package.manifest.requirements), Vec::new(), Vec::new());
        let others = if needed.is_empty() { Vec::new() } else { self.shared.fleet.seen(Some(id.namespace())) };
        let mut versions: BTreeSet<VersionId> = others
            .iter()
            .filter(|it| it.id != *id && !it.is_deleting())
            .map(|it| &it.application.spec)
            .filter_map(|it| {
                VersionId::new(it.package_repository_name.as_deref(), &it.package_name, &it.package_version).ok()
            })
            .collect();
        while let Some(next) = versions.iter().find(|it| needed.contains(it.package())).cloned() {
            versions.remove(&next);
            match self.package(&next, deadline).boxed().await {
                Ok((Package { manifest, .. }, _)) => {
                    needed.extend(names(&manifest.requirements));
                    found.push((manifest.name, manifest.requirements));
                }
                Err(failure) => {
                    warnings.push(format!("package {next} is not checked for a dependency cycle: {}", failure.reason))
                }
            }
        }
        (found, warnings)
    }

    /// Adds what the components of a package say. An error is why they could not be asked.
    async fn check_settings(
        self: &Arc<Self>,
        id: &ApplicationId,
        version: &VersionId,
        package: Package,
        settings: &Value,
        decision: &mut Decision,
    ) -> Result<(), Failure> {
        if package.components.is_empty() {
            return Ok(());
        }
        let trust =
            self.shared.fleet.configuration().borrow().trust(version.repository(), version.package(), id.namespace());
        let grant = trust.grant(&package.manifest.permissions);
        let instance = Arc::new(Instance {
            name: id.name().to_owned(),
            namespace: id.namespace().to_owned(),
            package_name: version.package().to_owned(),
            package_version: version.version().to_string(),
            is_module: false,
        });
        let sandbox = self.shared.services.sandbox_for(&trust).for_namespace(id.namespace());
        for (path, component) in Arc::clone(self).compile(package, sandbox.clone()).await?.components {
            if !component.has(World::CheckSettings) {
                continue;
            }
            let turn = self.checks.reservation(id.namespace().into());
            turn.grow_to(1).await;
            let prepared = sandbox.prepare(&component, id, &grant);
            let prepared =
                prepared.map_err(|error| Failure::new(error.reason(), format!("{path}: {}", chain(&error))))?;
            match prepared.check_settings(&instance, settings).await.answer {
                Ok(Verdict::Allow { warnings }) => decision.warnings.extend(warnings),
                Ok(Verdict::Reject { reason }) => decision.refuse(SETTINGS, Code::SettingsRejected.failure(reason)),
                Err(error) => decision.refuse(
                    SETTINGS,
                    Failure::new(error.reason(), format!("{path}: {}", chain(&error))).hint(error.hint()),
                ),
            }
        }
        Ok(())
    }

    /// Compiles in a task of its own, so that what is too slow for this review is there for the next.
    async fn compile(self: Arc<Self>, package: Package, sandbox: Sandbox) -> Result<Compiled, Failure> {
        let turn = Arc::clone(&self.compiling).acquire_owned().await;
        let task = tokio::spawn(async move {
            let (_turn, services) = (turn, &self.shared.services);
            let keep = is_small(&package.source);
            let (compiled, loan) = services.library.open(&sandbox, Arc::unwrap_or_clone(package.source)).await?;
            if keep {
                let mut kept = self.compiled.lock().unwrap_or_else(PoisonError::into_inner);
                kept.retain(|(digest, _)| *digest != package.digest);
                kept.push_front((package.digest, loan));
                kept.truncate(COMPILED_KEPT);
            }
            Ok(compiled)
        });
        task.await.map_err(|error| Code::InternalError.failure(format!("compiling: {error}")))?
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn abandoned_work_keeps_its_permit_until_it_ends() {
        let (threads, (finish, wait)) = (Arc::new(Semaphore::new(1)), std::sync::mpsc::channel::<()>());
        assert!(bounded(&threads, move || Ok(wait.recv())).now_or_never().is_none());
        assert_eq!(threads.available_permits(), 0);
        drop(finish);
        bounded(&threads, || Ok(())).await.unwrap();
    }

    #[test]
    fn all_files_count_for_whether_a_package_is_kept() {
        let source = PackageSource::new().with("a", &"x".repeat(KEPT_BYTES));
        assert!(is_small(&source));
        assert!(!is_small(&source.with("b", "x")));
    }
}
