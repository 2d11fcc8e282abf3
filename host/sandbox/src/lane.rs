//! Divides a namespace's runs between its applications.
//!
//! A namespace runs one guest per CPU, in order of asking. A call first passes the lane of its application, which is half
//! as wide, so one application neither takes all of those slots nor fills the queue for them.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use barbless_package::identity::ApplicationId;
use tokio::sync::{Semaphore, SemaphorePermit};

use crate::share::{Reservation, Share};

/// Runs of one application that can wait for a response at the same time.
const WAITING_MAX: usize = 4;

/// Calls of one application that may ask for a permit or have one, on a machine with so many permits.
pub(crate) fn width(permits: usize) -> usize {
    permits.div_ceil(2).max(1)
}

/// The lane of one application. It goes with the last component that is linked for the application.
pub(crate) struct Lane {
    application: ApplicationId,
    gate: Semaphore,
    waiting: Semaphore,
    lanes: Arc<Lanes>,
}

/// The right of an application to have one instance. The slot is given back first, so that a call of another application
/// comes before the next of this one.
pub(crate) struct Permit<'a> {
    _slot: Reservation,
    _place: Option<SemaphorePermit<'a>>,
}

impl Lane {
    /// Waits until guest code of the application may run.
    pub(crate) async fn permit(&self, share: &Share) -> Permit<'_> {
        let place = self.gate.acquire().await.ok();
        Permit { _slot: share.slot(|pools| &pools.runs).await, _place: place }
    }

    /// The right to keep an instance while waiting for a response. Take it before [`Self::permit`].
    pub(crate) async fn waiting_permit(&self, share: &Share) -> Permit<'_> {
        let place = self.waiting.acquire().await.ok();
        Permit { _slot: share.slot(|pools| &pools.waiting_runs).await, _place: place }
    }
}

impl Drop for Lane {
    fn drop(&mut self) {
        let mut lanes = self.lanes.lock();
        // Another may have been made since the last hold on this one was given up.
        if lanes.get(&self.application).is_some_and(|lane| lane.strong_count() == 0) {
            lanes.remove(&self.application);
        }
    }
}

/// All lanes that are in use.
#[derive(Default)]
pub(crate) struct Lanes(Mutex<HashMap<ApplicationId, Weak<Lane>>>);

impl Lanes {
    fn lock(&self) -> MutexGuard<'_, HashMap<ApplicationId, Weak<Lane>>> {
        // The map is whole whatever happens while the lock is held.
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// The lane of an application on a machine with so many permits: the same for all of its components, of every
    /// version that is still loaded.
    pub(crate) fn of(self: &Arc<Self>, application: &ApplicationId, permits: usize) -> Arc<Lane> {
        let mut lanes = self.lock();
        if let Some(lane) = lanes.get(application).and_then(Weak::upgrade) {
            return lane;
        }
        let gate = Semaphore::new(width(permits));
        let lane = Arc::new(Lane {
            application: application.clone(),
            gate,
            waiting: Semaphore::new(WAITING_MAX),
            lanes: Arc::clone(self),
        });
        lanes.insert(application.clone(), Arc::downgrade(&lane));
        lane
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn application(name: &str) -> ApplicationId {
        ApplicationId::new("demo", name).expect("a valid name")
    }

    #[test]
    fn a_lane_is_half_as_wide_as_the_machine() {
        assert_eq!([1, 2, 3, 4, 8].map(width), [1, 1, 2, 2, 4]);
    }

    #[test]
    fn an_application_has_one_lane_as_long_as_it_is_used() {
        let lanes = Arc::new(Lanes::default());
        let first = lanes.of(&application("one"), 2);
        let again = lanes.of(&application("one"), 2);
        let other = lanes.of(&application("two"), 2);
        assert!(Arc::ptr_eq(&first, &again) && !Arc::ptr_eq(&first, &other));
        drop(first);
        assert_eq!(lanes.lock().len(), 2);
        drop(again);
        assert_eq!(lanes.lock().len(), 1, "a lane goes with its last user");
        drop(other);
        assert!(lanes.lock().is_empty());
    }
}
