//! `random`: numbers from the recorded seed of the run.

use rand_chacha::ChaCha20Rng;
use rand_core::{Rng as _, SeedableRng as _};
use wasmtime::Result;
use wasmtime::component::HasSelf;

use super::Capability;
use crate::contract::barbless::hooks::random;
use crate::outcome::Stop;
use crate::state::{Access, State};

/// Bytes of one call of `random.bytes`.
const RANDOM_MAX: u32 = 4096;

pub(super) const CAPABILITY: Capability = Capability {
    link: |linker| random::add_to_linker::<State, HasSelf<State>>(linker, |state| state),
    record: |_, _| {},
};

impl State {
    /// The generator of this run.
    pub(super) fn random(&mut self) -> &mut ChaCha20Rng {
        let seed = match &self.access {
            Access::Run(input) => input.seed,
            Access::Instance(_) | Access::Log => [0; 32],
        };
        self.random.get_or_insert_with(|| Box::new(ChaCha20Rng::from_seed(seed)))
    }
}

impl random::Host for State {
    fn next_u64(&mut self) -> Result<u64> {
        self.run("random.next-u64")?;
        Ok(self.random().next_u64())
    }

    fn bytes(&mut self, len: u32) -> Result<Vec<u8>> {
        self.run("random.bytes")?;
        if len > RANDOM_MAX {
            return Err(Stop::Denied(format!("'random.bytes' of {len} bytes; at most {RANDOM_MAX} per call")).into());
        }
        let mut bytes = vec![0; usize::try_from(len)?];
        self.random().fill_bytes(&mut bytes);
        Ok(bytes)
    }
}
