//! `wasi:clocks/monotonic-clock`, as a counter that depends only on the guest's own calls.
//!
//! It starts at zero. Each reading advances it by [`STEP_NS`], so that a busy wait ends. A sleep takes real time, which
//! counts towards the wall-clock limit, and then sets the counter to its deadline.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use wasmtime::Result;
use wasmtime::component::{HasSelf, Linker, Resource};
use wasmtime_wasi::p2::bindings::clocks::monotonic_clock;
use wasmtime_wasi::p2::{DynPollable, Pollable, subscribe};

use crate::state::State;

const STEP_NS: u64 = 1_000;

/// Replaces the real-time implementation of `wasmtime-wasi`.
pub(super) fn link(linker: &mut Linker<State>) -> Result<()> {
    monotonic_clock::add_to_linker::<State, HasSelf<State>>(linker.allow_shadowing(true), |state| state)?;
    linker.allow_shadowing(false);
    Ok(())
}

#[derive(Clone, Default)]
pub(super) struct MonotonicClock(Arc<Mutex<Counter>>);

#[derive(Default)]
struct Counter {
    now: u64,
    /// The timer that expires first, of those that the guest is waiting for.
    next: Option<TimerId>,
}

/// Orders timers by deadline, then by creation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct TimerId {
    deadline: u64,
    created: u64,
}

impl MonotonicClock {
    fn lock(&self) -> MutexGuard<'_, Counter> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn read(&self) -> u64 {
        let mut counter = self.lock();
        counter.now = counter.now.saturating_add(STEP_NS);
        counter.now
    }
}

struct Timer {
    clock: MonotonicClock,
    id: TimerId,
}

/// Ends a wait, also one that is abandoned because another pollable was ready.
struct Waiting<'a>(&'a Timer);

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        self.0.clock.lock().next.take_if(|next| *next == self.0.id);
    }
}

#[wasmtime_wasi::async_trait]
impl Pollable for Timer {
    /// Only the first of the timers in one `poll` sleeps. Otherwise the load of the host would decide how many expire.
    async fn ready(&mut self) {
        let remaining = self.id.deadline.saturating_sub(self.clock.read());
        if remaining == 0 {
            return;
        }
        let _waiting = {
            let mut counter = self.clock.lock();
            counter.next = Some(counter.next.map_or(self.id, |next| next.min(self.id)));
            Waiting(self)
        };
        // Lets the other timers of this `poll` register.
        tokio::task::yield_now().await;
        let is_next = self.clock.lock().next == Some(self.id);
        if !is_next {
            return std::future::pending().await;
        }
        tokio::time::sleep(Duration::from_nanos(remaining)).await;
        let mut counter = self.clock.lock();
        counter.now = counter.now.max(self.id.deadline);
    }
}

impl State {
    fn timer(&mut self, deadline: impl FnOnce(u64) -> u64) -> Result<Resource<DynPollable>> {
        let wasi = self.wasi();
        let created = wasi.clock.read();
        let timer = Timer { clock: wasi.clock.clone(), id: TimerId { deadline: deadline(created), created } };
        let timer = wasi.table.push(timer)?;
        subscribe(&mut wasi.table, timer)
    }
}

impl monotonic_clock::Host for State {
    fn now(&mut self) -> Result<u64> {
        Ok(self.wasi().clock.read())
    }

    fn resolution(&mut self) -> Result<u64> {
        Ok(STEP_NS)
    }

    fn subscribe_instant(&mut self, when: u64) -> Result<Resource<DynPollable>> {
        self.timer(|_| when)
    }

    fn subscribe_duration(&mut self, duration: u64) -> Result<Resource<DynPollable>> {
        self.timer(|now| now.saturating_add(duration))
    }
}
