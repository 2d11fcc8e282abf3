//! The plain HTTP port of the operator: probes in the form of the API server's, and metrics.
//!
//! Liveness does not depend on the API server: restarting the operator does not bring that back. The probes are answered
//! by the runtime that does the work, so an answer shows that it makes progress. A replica that does not lead is ready.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::sync::{Arc, OnceLock, Weak};

use axum::Router;
use axum::extract::{Path, Query};
use axum::http::StatusCode;
use axum::routing::get;
use barbless_engine::metrics::{self, Metrics};
use barbless_engine::report::Report;
use barbless_package::reason::Code;
use tokio_util::task::AbortOnDropHandle;

use crate::shared::{LEASE, Shared};

/// A check by its name; it is given no operator while that starts.
type Check = (&'static str, fn(Option<&Shared>) -> bool);

const PING: Check = ("ping", |_| true);
const LIVE: &[Check] = &[PING];
const READY: &[Check] = &[
    PING,
    // A rolling update ends the old Pod once the new one is ready.
    ("machine-code", |shared| shared.is_none_or(|it| it.is_leader() || it.preloaded.is_cancelled())),
    ("informer-sync", |shared| shared.is_some_and(Shared::is_ready)),
];

/// The operator, once it has started. Weak, because it owns the metrics that look at it.
#[derive(Debug, Clone, Default)]
struct Subject(Arc<OnceLock<Weak<Shared>>>);

impl Subject {
    fn get(&self) -> Option<Arc<Shared>> {
        self.0.get()?.upgrade()
    }
}

/// Serves until it is dropped.
#[derive(Debug)]
pub(super) struct Probes {
    subject: Subject,
    _serving: Option<AbortOnDropHandle<()>>,
}

impl Probes {
    /// Listens, if there is an address, before anything that may be slow: an operator that starts is alive and not ready.
    pub(super) async fn start(listen: Option<SocketAddr>, metrics: &Metrics) -> Result<Self, Report> {
        let subject = Subject::default();
        let Some(listen) = listen else { return Ok(Self { subject, _serving: None }) };
        let operator = subject.clone();
        metrics.process().gauge(
            "leader_election_master_status",
            "1 if this process holds the Lease",
            &[("name", LEASE)],
            move || Some(operator.get().is_some_and(|it| it.is_leader()).into()),
        );
        let operator = subject.clone();
        metrics.process().gauge(
            "barbless_shards_held",
            "Shards whose applications this process reconciles; 1 for a leader without shards",
            &[],
            move || Some(operator.get().map_or(0, |it| it.held_shards().len()) as f64),
        );
        let (address, serving) =
            metrics::serve(listen, router(&subject).merge(metrics.router())).await.map_err(|error| {
                Report::of(Code::ListenFailed.as_str(), &error)
                    .at(listen.to_string())
                    .hint("use another address with --listen")
            })?;
        tracing::info!(%address, "serving probes and metrics");
        Ok(Self { subject, _serving: Some(serving) })
    }

    /// The operator has started.
    pub(super) fn show(&self, shared: &Arc<Shared>) {
        self.subject.0.get_or_init(|| Arc::downgrade(shared));
    }
}

fn router(subject: &Subject) -> Router {
    let mut router = Router::new();
    for (probe, checks) in [("livez", LIVE), ("healthz", LIVE), ("readyz", READY)] {
        let subject = subject.clone();
        let handler =
            get(move |only: Option<Path<String>>, Query(query): Query<BTreeMap<String, String>>| async move {
                let asked = checks.iter().filter(|(name, _)| only.as_ref().is_none_or(|only| only.0 == *name));
                let results: Vec<_> = asked.map(|(name, check)| (*name, check(subject.get().as_deref()))).collect();
                answer(probe, &results, query.contains_key("verbose"))
            });
        router = router.route(&format!("/{probe}"), handler.clone()).route(&format!("/{probe}/{{check}}"), handler);
    }
    router
}

fn answer(probe: &str, results: &[(&str, bool)], verbose: bool) -> (StatusCode, String) {
    let line = |(name, ok): &(&str, bool)| if *ok { format!("[+]{name} ok\n") } else { format!("[-]{name} failed\n") };
    let lines: String = results.iter().map(line).collect();
    match results.iter().all(|(_, ok)| *ok) {
        _ if results.is_empty() => (StatusCode::NOT_FOUND, format!("no such check: see /{probe}?verbose\n")),
        true if verbose => (StatusCode::OK, format!("{lines}{probe} check passed\n")),
        true => (StatusCode::OK, "ok".to_owned()),
        false => (StatusCode::SERVICE_UNAVAILABLE, format!("{lines}{probe} check failed\n")),
    }
}
