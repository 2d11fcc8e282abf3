//! Bundles in memory: one fetch and one copy of a version, however many applications ask for it.
//!
//! The lock is held for changes of the map only. A fetch is a task of its own, so it goes on when who began it leaves.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use barbless_engine::process::internal;
use barbless_package::catalogue::VersionId;
use barbless_package::catalogue::signature::Verification;
use barbless_package::failure::Failure;
use barbless_package::package::PackageSource;
use futures::FutureExt as _;
use futures::future::{BoxFuture, Shared};

use super::locked;

/// Bytes of bundles that are kept though nobody holds them, for example from admission to installation.
const IDLE_BYTES: usize = 32 * 1024 * 1024;

/// The files of a bundle, and who signed it if that is required.
pub(super) type Bundle = (PackageSource, Option<String>);
/// A bundle and the digest or stamp that it was read by.
pub(super) type Fetched = Result<(Bundle, String), Failure>;

/// What is asked for.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Wanted {
    pub(super) id: VersionId,
    /// Which state of its repository: a fetch with new credentials does not wait for one with the old.
    pub(super) origin: String,
    /// Any content will do if absent.
    pub(super) digest: Option<String>,
    /// The signatures that it must have.
    pub(super) verification: Option<Verification>,
}

#[derive(Clone, Default)]
pub(super) struct Memory(Arc<Mutex<State>>);

#[derive(Default)]
struct State {
    running: BTreeMap<Wanted, Shared<BoxFuture<'static, Result<Bundle, Failure>>>>,
    /// The most recently used first; each with its digest.
    kept: Vec<(Wanted, Bundle)>,
}

impl Memory {
    /// The bundle; `fetch` runs only if it is neither here nor on its way. A failure is not kept.
    pub(super) async fn get(&self, wanted: Wanted, fetch: BoxFuture<'static, Fetched>) -> Result<Bundle, Failure> {
        let running = {
            let mut state = locked(&self.0);
            let fits = |kept: &Wanted| {
                kept.id == wanted.id
                    && kept.verification == wanted.verification
                    && if wanted.digest.is_some() { kept.digest == wanted.digest } else { kept.origin == wanted.origin }
            };
            if let Some(index) = state.kept.iter().position(|(kept, _)| fits(kept)) {
                state.kept[..=index].rotate_right(1);
                return Ok(state.kept[0].1.clone());
            }
            let start = |wanted: &Wanted| {
                let task = tokio::spawn(self.clone().complete(wanted.clone(), fetch));
                task.map(|joined| joined.unwrap_or_else(internal)).boxed().shared()
            };
            state.running.entry(wanted).or_insert_with_key(start).clone()
        };
        running.await
    }

    async fn complete(self, wanted: Wanted, fetch: BoxFuture<'static, Fetched>) -> Result<Bundle, Failure> {
        // A task again, so that the entry goes even after a panic.
        let fetched = tokio::spawn(fetch).await.unwrap_or_else(internal);
        let mut state = locked(&self.0);
        state.running.remove(&wanted);
        let (bundle, digest) = fetched?;
        let mut idle = 0;
        state.kept.retain(|(kept, (source, _))| {
            if !source.is_shared() {
                idle +=
                    source.iter().map(|(path, bytes)| path.len() + bytes.len()).sum::<usize>().max(IDLE_BYTES / 256);
            }
            kept.id != wanted.id && (source.is_shared() || idle <= IDLE_BYTES)
        });
        state.kept.insert(0, (Wanted { digest: Some(digest), ..wanted }, bundle.clone()));
        Ok(bundle)
    }
}
