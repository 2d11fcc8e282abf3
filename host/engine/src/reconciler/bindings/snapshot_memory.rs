//! Bounds the memory of snapshots: for each application by its limit, and for each namespace by its share.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use barbless_package::limits::Limit;
use barbless_sandbox::share::Reservation;

use crate::reconciler::environment::Environment;

/// The memory of one binding's snapshot.
pub(crate) struct SnapshotMemory {
    reservation: Reservation,
    bytes: AtomicU64,
    application_bytes: Arc<AtomicU64>,
    limit: u64,
}

impl SnapshotMemory {
    /// `application_bytes` is the sum of all bindings that share the limit.
    pub(crate) fn new(env: &Environment, application_bytes: &Arc<AtomicU64>) -> Self {
        let sandbox = &env.services.sandbox;
        Self {
            reservation: sandbox.share().snapshot_memory(),
            bytes: AtomicU64::new(0),
            application_bytes: Arc::clone(application_bytes),
            limit: sandbox.overrides().snapshot_bytes(),
        }
    }

    /// Sets its size. Less than before always succeeds.
    pub(crate) fn resize(&self, bytes: u64) -> Result<(), String> {
        let before = self.bytes.load(Relaxed);
        let within = |all: u64| Some(all - before + bytes).filter(|all| bytes <= before || *all <= self.limit);
        if self.application_bytes.try_update(Relaxed, Relaxed, within).is_err() {
            let limit = Limit::SnapshotMemory;
            return Err(format!("the snapshots need more memory than {limit}, {}", limit.format(self.limit)));
        }
        if !self.reservation.try_resize(bytes) {
            self.application_bytes.fetch_sub(bytes - before, Relaxed);
            return Err("the snapshots of this namespace need more than its share of --memory-limit".to_owned());
        }
        self.bytes.store(bytes, Relaxed);
        Ok(())
    }
}

impl Drop for SnapshotMemory {
    fn drop(&mut self) {
        self.application_bytes.fetch_sub(self.bytes.load(Relaxed), Relaxed);
    }
}
