//! A fast test that discards composite candidates, which is most of the work of generating an RSA key.
//!
//! It never accepts a prime on its own: `crypto-primes` does. Numbers have 60-bit limbs, so that a column of products
//! fits into a `u128` without carries, and spare high bits, so that Montgomery reduction needs no final subtraction.

use crypto_bigint::{BoxedUint, Odd};

const LIMB_BITS: u32 = 60;
const LIMB_MASK: u64 = (1 << LIMB_BITS) - 1;

/// Whether 2^(n-1) differs from 1 (mod n). `false` for sizes other than 1024 and 2048 bits.
pub(super) fn proves_composite(n: &Odd<BoxedUint>) -> bool {
    match n.bits_precision() {
        1024 => !passes::<18>(n),
        2048 => !passes::<35>(n),
        _ => false,
    }
}

fn passes<const N: usize>(n: &Odd<BoxedUint>) -> bool {
    let bits = N as u32 * LIMB_BITS;
    let modulus = limbs::<N>(n);
    // Newton's iteration for -1/n (mod 2^64).
    let inverse =
        (0..6).fold(1_u64, |x, _| x.wrapping_mul(2_u64.wrapping_sub(modulus[0].wrapping_mul(x)))).wrapping_neg();
    let one = BoxedUint::one_with_precision(bits + 1).wrapping_shl_vartime(bits).rem(n.as_nz_ref());
    let mut power = limbs::<N>(&one);
    for bit in (0..n.bits_precision()).rev() {
        power = square(&power, bit > 0 && n.bit_vartime(bit), &modulus, inverse);
    }
    let power = power.iter().rev().fold(BoxedUint::zero_with_precision(bits), |high, &limb| {
        high.wrapping_shl_vartime(LIMB_BITS).wrapping_add(BoxedUint::from(limb))
    });
    power.rem(n.as_nz_ref()) == one
}

fn limbs<const N: usize>(n: &BoxedUint) -> [u64; N] {
    std::array::from_fn(|i| (0..LIMB_BITS).map(|bit| u64::from(n.bit_vartime(i as u32 * LIMB_BITS + bit)) << bit).sum())
}

/// The Montgomery square of `a`, optionally doubled.
fn square<const N: usize>(a: &[u64; N], double: bool, modulus: &[u64; N], inverse: u64) -> [u64; N] {
    let product = |x: u64, y: u64| u128::from(x) * u128::from(y);
    let mut columns = [[0_u128; N]; 2];
    let columns = columns.as_flattened_mut();
    for i in 0..N {
        let scaled = a[i] << u32::from(double);
        columns[2 * i] += product(scaled, a[i]);
        for (column, limb) in columns[2 * i + 1..].iter_mut().zip(&a[i + 1..]) {
            *column += product(scaled << 1, *limb);
        }
    }
    let mut carry = 0;
    for i in 0..N {
        let quotient = ((columns[i] + carry) as u64).wrapping_mul(inverse) & LIMB_MASK;
        for (column, limb) in columns[i..i + N].iter_mut().zip(modulus) {
            *column += product(quotient, *limb);
        }
        carry = (columns[i] + carry) >> LIMB_BITS;
    }
    std::array::from_fn(|i| {
        let sum = columns[N + i] + carry;
        carry = sum >> LIMB_BITS;
        sum as u64 & LIMB_MASK
    })
}

#[cfg(test)]
mod tests {
    use crypto_primes::{Flavor, is_prime};
    use rand_chacha::{ChaCha12Rng, rand_core::SeedableRng as _};

    use super::*;

    #[test]
    fn agrees_with_the_library() {
        // The largest prime of each size has the largest column sums.
        let largest =
            [(1024, 104_u32), (2048, 1556)].map(|(bits, gap)| BoxedUint::max(bits).wrapping_sub(BoxedUint::from(gap)));
        let mut rng = ChaCha12Rng::from_seed([1; 32]);
        let random = [1024, 1024, 2048].map(|bits| crypto_primes::random_prime(&mut rng, Flavor::Any, bits));
        for prime in largest.into_iter().chain(random) {
            assert!(!proves_composite(&prime.to_odd().unwrap()));
            let next = prime.wrapping_add(BoxedUint::from(2_u8));
            assert_eq!(proves_composite(&next.to_odd().unwrap()), !is_prime(Flavor::Any, &next));
        }
    }
}
