//! A [`FairPool`] for tasks and threads.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::task::{Context, Poll, Waker};

use barbless_package::limits::share::{FairPool, Holder, Sharing};

use super::locked;

/// A quantity that namespaces share. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Pool(Arc<Inner>);

#[derive(Debug)]
struct Inner {
    next_holder: AtomicU64,
    state: Mutex<State>,
}

#[derive(Debug)]
struct State {
    pool: FairPool,
    waiting: HashMap<Holder, Waker>,
}

impl Pool {
    /// See [`FairPool::new`].
    #[must_use]
    pub fn new(capacity: u64, namespace_max: u64, sharing: Sharing) -> Self {
        let state = State { pool: FairPool::new(capacity, namespace_max, sharing), waiting: HashMap::new() };
        Self(Arc::new(Inner { next_holder: AtomicU64::new(0), state: Mutex::new(state) }))
    }

    /// An empty reservation for a namespace.
    #[must_use]
    pub fn reservation(&self, namespace: Arc<str>) -> Reservation {
        Reservation { pool: self.clone(), namespace, holder: self.0.next_holder.fetch_add(1, Ordering::Relaxed) }
    }
}

/// A part of a [`Pool`], given back on drop.
#[derive(Debug)]
pub struct Reservation {
    pool: Pool,
    namespace: Arc<str>,
    holder: Holder,
}

impl Reservation {
    /// Sets its size, if that is allowed now.
    #[must_use]
    pub fn try_resize(&self, amount: u64) -> bool {
        let mut state = locked(&self.pool.0.state);
        let is_resized = state.pool.try_resize(&self.namespace, self.holder, amount);
        wake_granted(state);
        is_resized
    }

    /// Waits until it has this size. After a cancelled wait, release or drop the reservation.
    pub async fn grow_to(&self, amount: u64) {
        std::future::poll_fn(|context| self.poll_grow_to(amount, context)).await;
    }

    pub(super) fn poll_grow_to(&self, amount: u64, context: &Context<'_>) -> Poll<()> {
        let mut state = locked(&self.pool.0.state);
        if !state.waiting.contains_key(&self.holder) {
            if state.pool.try_resize(&self.namespace, self.holder, amount) {
                return Poll::Ready(());
            }
            state.pool.enqueue(&self.namespace, self.holder, amount);
        }
        state.waiting.insert(self.holder, context.waker().clone());
        Poll::Pending
    }

    /// Makes it empty.
    pub fn release(&self) {
        let mut state = locked(&self.pool.0.state);
        if state.waiting.remove(&self.holder).is_some() {
            state.pool.dequeue(&self.namespace, self.holder);
        }
        state.pool.release(&self.namespace, self.holder);
        wake_granted(state);
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.release();
    }
}

fn wake_granted(mut state: MutexGuard<'_, State>) {
    let State { pool, waiting } = &mut *state;
    let wakers = Vec::from_iter(std::iter::from_fn(|| pool.grant()).filter_map(|holder| waiting.remove(&holder)));
    drop(state);
    wakers.into_iter().for_each(Waker::wake);
}
