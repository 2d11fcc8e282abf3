//! With shards, the leader tells the other replicas what its modules provide. Global values may be secret, so it uses a Secret.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use barbless_cluster::{PROCESS_ANNOTATION, WatchEvent, WatchSpec};
use barbless_lifecycle::converge::Provided;
use barbless_package::identity::Gvk;
use barbless_package::package::requirement::parse_version;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use futures::StreamExt as _;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::modules::Modules;
use crate::shared::{LEASE, Shared};

const SECRET: &str = "barbless-platform";
const KEY: &str = "platform.json";
const RETRY: Duration = Duration::from_secs(1);
/// The Secret is written this often in any case, which restores one that was deleted.
const REFRESH: Duration = Duration::from_secs(30);

#[derive(Serialize, Deserialize)]
struct Published {
    /// The process that wrote it.
    leader: String,
    paused: bool,
    modules: BTreeMap<String, String>,
    disabled: BTreeSet<String>,
    values: Arc<Value>,
}

/// Never ends.
pub(super) async fn publish(shared: &Shared, modules: &Modules) {
    let (mut paused, mut provided) = (modules.paused(), shared.fleet.provided.subscribe());
    let _ = paused.wait_for(Option::is_some).await;
    loop {
        let is_paused = *paused.borrow_and_update() == Some(true);
        let (Provided { modules, values }, disabled) = provided.borrow_and_update().clone();
        let modules = modules.into_iter().map(|(name, version)| (name, version.to_string())).collect();
        let document =
            Published { leader: shared.config.process.clone(), paused: is_paused, modules, disabled, values };
        let secret = json!({
            "apiVersion": "v1", "kind": "Secret",
            "metadata": {"name": SECRET, "labels": {"app.kubernetes.io/name": "barbless"}},
            "data": {KEY: STANDARD.encode(json!(document).to_string())},
        });
        let written = shared.services.cluster.apply_object("barbless", &shared.config.namespace, &secret).await;
        if let Err(error) = &written {
            tracing::warn!(error = error.chain(), "cannot tell the other replicas what the modules provide");
        }
        tokio::select! {
            _ = paused.changed() => {}
            _ = provided.changed() => {}
            () = tokio::time::sleep(if written.is_ok() { REFRESH } else { RETRY }) => {}
        }
    }
}

/// For a replica that does not lead. Never ends.
pub(super) async fn follow(shared: &Shared, modules: &Modules) {
    let namespace = &shared.config.namespace;
    let gvk = Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() };
    let spec = WatchSpec { names: vec![SECRET.to_owned()], ..WatchSpec::all(gvk, Some(namespace.clone())) };
    let mut events = shared.cluster.watch(spec).boxed();
    while let Some(event) = events.next().await {
        let secret = match event {
            WatchEvent::Synced(mut all) => all.pop(),
            WatchEvent::Applied(secret) => Some(secret),
            WatchEvent::Deleted(_) => None,
            WatchEvent::Failed { reason, message } => {
                tracing::warn!(reason, error = message, "watching the Secret {SECRET}");
                None
            }
        };
        let Some(published) = secret.as_deref().and_then(decode) else { continue };
        // What an earlier installation left could suspend applications.
        if modules.paused.borrow().is_none() && !is_leader(shared, &published.leader).await {
            continue;
        }
        let versions = published.modules.into_iter().filter_map(|(name, it)| Some((name, parse_version(&it).ok()?)));
        let pause = |paused| modules.paused.send_if_modified(|it| it.replace(paused) != Some(paused));
        // Applications wait before the platform changes, and resume after it.
        if published.paused {
            pause(true);
        }
        shared.fleet.provide(Provided { modules: versions.collect(), values: published.values }, published.disabled);
        pause(published.paused);
    }
}

fn decode(secret: &Value) -> Option<Published> {
    serde_json::from_slice(&STANDARD.decode(secret["data"][KEY].as_str()?).ok()?).ok()
}

async fn is_leader(shared: &Shared, process: &str) -> bool {
    loop {
        match shared.cluster.lease_holder(&shared.config.namespace, LEASE).await {
            Ok(holder) => {
                return holder.is_some_and(|it| it.annotations.get(PROCESS_ANNOTATION).is_some_and(|it| it == process));
            }
            Err(error) => tracing::warn!(error = error.chain(), "cannot read the Lease"),
        }
        tokio::time::sleep(RETRY).await;
    }
}
