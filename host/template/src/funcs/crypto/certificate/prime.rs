//! A deterministic prime search that observes the render deadline.
//!
//! The result is the first prime of an arithmetic progression. That definition does not depend on how a library draws
//! its candidates, so a dependency update cannot change the keys of a release.

use std::sync::LazyLock;

use crypto_bigint::{BoxedUint, Limb, NonZero, modular::BoxedMontyParams};
use crypto_primes::{Flavor, is_prime};
use rand_chacha::{ChaCha12Rng, rand_core::Rng as _};

use super::fermat;
use crate::{exec::Run, limits::Limit};

/// Candidates that are sieved at once. One in about 700 odd numbers of 2048 bits is prime.
const WINDOW: usize = 4096;

// Beyond these bounds, sieving costs more than the exponentiations that it saves. Three divisors must fit into 64 bits.
static DIVISORS_1024: LazyLock<Vec<u64>> = LazyLock::new(|| odd_primes(1 << 18));
static DIVISORS_2048: LazyLock<Vec<u64>> = LazyLock::new(|| odd_primes(1 << 21));

fn odd_primes(bound: usize) -> Vec<u64> {
    let mut composite = vec![false; bound / 2];
    let mut primes = Vec::new();
    for n in (3..bound).step_by(2) {
        if !composite[n / 2] {
            primes.push(n as u64);
            (n * n / 2..bound / 2).step_by(n).for_each(|multiple| composite[multiple] = true);
        }
    }
    primes
}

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
    let mut candidate = start;
    loop {
        for has_divisor in sieve(&candidate, step) {
            if !has_divisor && let Some(odd) = candidate.to_odd().into_option() {
                if (run.deadline)() {
                    return Err(Limit::Deadline);
                }
                // Without optimization the shortcut is slower than the library. The result is the same either way.
                let is_composite = !cfg!(debug_assertions) && fermat::proves_composite(&odd);
                if !is_composite && is_prime(Flavor::Any, &candidate) {
                    return Ok(BoxedMontyParams::new(odd));
                }
            }
            candidate = candidate.wrapping_add(step);
        }
    }
}

/// Which of the next candidates have a small divisor.
fn sieve(start: &BoxedUint, step: &BoxedUint) -> [bool; WINDOW] {
    let mut has_divisor = [false; WINDOW];
    let divisors = if start.bits_precision() > 1024 { &DIVISORS_2048 } else { &DIVISORS_1024 };
    for group in divisors.chunks(3) {
        let Some(product) = NonZero::new(Limb(group.iter().product())).into_option() else { continue };
        let (start, step) = (start.rem_limb(product).0, step.rem_limb(product).0);
        for &divisor in group {
            let first = (divisor - start % divisor) * inverse(step % divisor, divisor) % divisor;
            (first as usize..WINDOW).step_by(divisor as usize).for_each(|index| has_divisor[index] = true);
        }
    }
    has_divisor
}

/// 1/n (mod prime).
fn inverse(n: u64, prime: u64) -> u64 {
    if n <= 1 { n } else { (prime - prime / n) * inverse(prime % n, prime) % prime }
}
