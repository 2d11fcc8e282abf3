//! A deterministic prime search that observes the render deadline.
//!
//! The result is the first prime of an arithmetic progression. That definition does not depend on how a library draws
//! its candidates, so a dependency update cannot change the keys of a release.

use std::sync::LazyLock;

use crypto_bigint::{
    BoxedUint, Limb, NonZero,
    modular::{BoxedMontyForm, BoxedMontyParams},
};
use crypto_primes::{Flavor, is_prime};
use rand_chacha::{ChaCha12Rng, rand_core::Rng as _};

use crate::{exec::Run, limits::Limit};

/// Above this, trial division costs more than the exponentiations that it saves.
const TRIAL_DIVISOR_MAX: usize = 1 << 16;

static TRIAL_DIVISORS: LazyLock<Vec<NonZero<Limb>>> = LazyLock::new(|| {
    let mut composite = vec![false; TRIAL_DIVISOR_MAX];
    let mut primes = Vec::new();
    for n in (3..TRIAL_DIVISOR_MAX).step_by(2) {
        if !composite[n] {
            primes.extend(NonZero::new(Limb::from(n as u32)).into_option());
            (n * n..TRIAL_DIVISOR_MAX).step_by(n).for_each(|multiple| composite[multiple] = true);
        }
    }
    primes
});

/// An odd number with the two highest bits set, so that the product of two has twice as many bits.
pub(super) fn random_odd(rng: &mut ChaCha12Rng, bits: u32) -> BoxedUint {
    let length = bits as usize / 8;
    let mut bytes = vec![0; length];
    rng.fill_bytes(&mut bytes);
    bytes[0] |= 0xc0;
    bytes[length - 1] |= 1;
    BoxedUint::from_be_slice_truncated(&bytes, bits)
}

pub(super) fn random(run: &Run<'_>, rng: &mut ChaCha12Rng, bits: u32) -> Result<BoxedUint, Limit> {
    Ok(first(run, random_odd(rng, bits), &BoxedUint::from(2_u8))?.modulus().as_ref().clone())
}

/// The first prime among `start`, `start + step` and so on, as a modulus. The two must be coprime.
pub(super) fn first(run: &Run<'_>, start: BoxedUint, step: &BoxedUint) -> Result<BoxedMontyParams, Limit> {
    let residues: Vec<_> = TRIAL_DIVISORS
        .iter()
        .map(|&divisor| (start.rem_limb(divisor).0, step.rem_limb(divisor).0, divisor.get().0))
        .collect();
    let (mut candidate, mut index) = (start, 0);
    loop {
        if residues.iter().all(|&(start, step, divisor)| (start + index * step) % divisor != 0)
            && let Some(odd) = candidate.to_odd().into_option()
        {
            if (run.deadline)() {
                return Err(Limit::Deadline);
            }
            let modulus = BoxedMontyParams::new(odd);
            if passes_fermat_test(&modulus) && is_prime(Flavor::Any, &candidate) {
                return Ok(modulus);
            }
        }
        candidate = candidate.wrapping_add(step);
        index += 1;
    }
}

/// Whether 2^n = 2 (mod n). Multiplying by two is an addition, so this rejects composites faster than `is_prime`.
fn passes_fermat_test(modulus: &BoxedMontyParams) -> bool {
    let one = BoxedMontyForm::one(modulus);
    let mut power = one.clone();
    for bit in (0..modulus.bits_precision()).rev() {
        power = power.square();
        if modulus.modulus().bit_vartime(bit) {
            power = power.double();
        }
    }
    power == one.double()
}
