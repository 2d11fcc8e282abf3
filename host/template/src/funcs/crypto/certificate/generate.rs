//! Private keys from the seed of a render.
//!
//! Every key takes 32 bytes from the random stream, whatever its type. Importing the keys of a 0.1.0 release
//! depends on this derivation.

use crypto_bigint::{BoxedUint, NonZero, Resize as _, modular::BoxedMontyForm};
use rand_chacha::{
    ChaCha12Rng,
    rand_core::{Rng as _, SeedableRng as _},
};

use super::{der, key::PrivateKey, prime};
use crate::exec::{Fault, Run};

// Fixed prices: whether a chart fits its budget must not depend on the seed.
const CURVE_STEPS: u64 = 5_000;
const RSA_2048_STEPS: u64 = 50_000;
const DSA_STEPS: u64 = 400_000;

const RSA_EXPONENT: u32 = 65_537;
/// An attempt fails with a probability of 2^-15 for RSA and 2^-32 for P-256.
const ATTEMPTS: usize = 16;

fn seed(run: &mut Run<'_>, steps: u64) -> Result<[u8; 32], Fault> {
    run.charge(steps)?;
    let mut seed = [0; 32];
    run.rng.fill_bytes(&mut seed);
    Ok(seed)
}

fn failed() -> Fault {
    Fault::message("failed to generate private key")
}

pub(super) fn ecdsa(run: &mut Run<'_>) -> Result<PrivateKey, Fault> {
    for _ in 0..ATTEMPTS {
        if let Ok(key) = p256::ecdsa::SigningKey::from_slice(&seed(run, CURVE_STEPS)?) {
            return Ok(PrivateKey::P256(key));
        }
    }
    Err(failed())
}

pub(super) fn ed25519(run: &mut Run<'_>) -> Result<PrivateKey, Fault> {
    Ok(PrivateKey::Ed25519(seed(run, CURVE_STEPS)?.into()))
}

pub(super) fn rsa(run: &mut Run<'_>, bits: u32) -> Result<PrivateKey, Fault> {
    let mut rng = ChaCha12Rng::from_seed(seed(run, RSA_2048_STEPS * u64::from(bits / 2048).pow(3))?);
    for _ in 0..ATTEMPTS {
        let (p, q) = (prime::random(run, &mut rng, bits / 2)?, prime::random(run, &mut rng, bits / 2)?);
        if let Ok(key) = rsa::PrivateKey::from_p_q(p, q, RSA_EXPONENT.into()) {
            return Ok(PrivateKey::Rsa(key));
        }
    }
    Err(failed())
}

/// A DSA key (L = 2048, N = 256) in OpenSSL's format. As in Go, certificates cannot use it.
pub(super) fn dsa_pem(run: &mut Run<'_>) -> Result<String, Fault> {
    const BITS: u32 = 2048;
    let mut rng = ChaCha12Rng::from_seed(seed(run, DSA_STEPS)?);
    let non_zero = |n: BoxedUint| NonZero::new(n).into_option().ok_or_else(failed);
    let q = non_zero(prime::random(run, &mut rng, 256)?.resize(BITS))?;
    let step = non_zero(q.wrapping_add(&*q))?;
    let start = prime::random_odd(&mut rng, BITS);
    let p = prime::first(run, start.wrapping_sub(start.rem(&step)).wrapping_add(BoxedUint::one()), &step)?;
    let g = BoxedMontyForm::one(&p).double().pow(&p.modulus().wrapping_div(&q));
    let x = prime::random_odd(&mut rng, BITS).rem(&q);
    let fields = [&BoxedUint::zero(), &**p.modulus(), &*q, &g.retrieve(), &g.pow(&x).retrieve(), &x];
    Ok(der::to_pem("DSA PRIVATE KEY", &der::sequence(&fields.map(|n| der::integer(&n.to_be_bytes())))))
}
