//! bcrypt password hashes and htpasswd lines. Requires the feature `password-hashes`.
//!
//! Salts come from [`Context::random`], so a run can be replayed. Each hash or verification counts against the CPU time
//! limit of the run, which is 10 seconds by default.
//!
//! ```
//! use barbless_sdk::password_hashes;
//! use barbless_sdk::prelude::*;
//!
//! fn basic_auth(ctx: &mut Context) -> Result<()> {
//!     let password: String = ctx.settings().require("/password")?;
//!     let existing = ctx.values().get("/internal/hash")?;
//!     let hash = password_hashes::ensure(ctx, existing, &password)?;
//!     ctx.values().set("/internal/htpasswd", &password_hashes::htpasswd_line("admin", &hash)?)?;
//!     ctx.values().set("/internal/hash", &hash)
//! }
//!
//! let outcome = TestContext::builder().settings(json!({"password": "secret"})).run(basic_auth).expect_ok();
//! assert!(outcome.values()["internal"]["htpasswd"].as_str().is_some_and(|line| line.starts_with("admin:$2a$10$")));
//! ```

#[cfg(test)]
mod tests;

use base64::Engine;
use base64::engine::{GeneralPurpose, general_purpose};
use subtle::ConstantTimeEq;

use crate::{Context, Error, Result};

/// The cost that Helm's `htpasswd` function uses. Each increment doubles the CPU time.
const COST: u32 = 10;
const COST_MIN: u32 = 4;
/// A verification at this cost takes more than a second, and a few more increments exceed the default CPU time limit.
const COST_MAX: u32 = 14;

const PASSWORD_BYTES_MAX: usize = 72;
const SALT_BYTES: usize = 16;
const SALT_CHARS: usize = 22;
const DIGEST_BYTES: usize = 23;

const BASE64: GeneralPurpose =
    GeneralPurpose::new(&base64::alphabet::BCRYPT, general_purpose::NO_PAD.with_decode_allow_trailing_bits(true));

/// The parts of `$2a$<cost>$<salt><digest>`.
struct Hash {
    cost: u32,
    salt: [u8; SALT_BYTES],
    digest: [u8; DIGEST_BYTES],
}

/// Returns `existing` if it is a hash of `password`, and otherwise a new hash.
///
/// # Errors
/// As [`verify`].
pub fn ensure(ctx: &Context, existing: Option<String>, password: &str) -> Result<String> {
    ensure_with(existing, password, || salt(ctx))
}

/// Internal. [`ensure`] without a [`Context`]. The host calls it for hooks in other languages.
#[doc(hidden)]
pub fn ensure_with(
    existing: Option<String>,
    password: &str,
    salt: impl FnOnce() -> [u8; SALT_BYTES],
) -> Result<String> {
    match existing {
        Some(existing) if verify(password, &existing)? => Ok(existing),
        _ => hash_with(password, salt()),
    }
}

/// Hashes a password with a new salt and a cost of 10. Use [`ensure`] for a hash that stays the same between runs.
///
/// # Errors
/// `PasswordInvalid` if the password is longer than 72 bytes or contains a NUL character.
pub fn hash(ctx: &Context, password: &str) -> Result<String> {
    hash_with(password, salt(ctx))
}

fn salt(ctx: &Context) -> [u8; SALT_BYTES] {
    let mut salt = [0; SALT_BYTES];
    salt.copy_from_slice(&ctx.random().bytes(SALT_BYTES));
    salt
}

fn hash_with(password: &str, salt: [u8; SALT_BYTES]) -> Result<String> {
    let digest = digest(password, COST, salt)?;
    Ok(format!("$2a${COST:02}${}{}", BASE64.encode(salt), BASE64.encode(digest)))
}

/// Whether `hash` is a hash of `password`.
///
/// # Errors
/// As [`hash()`]; `PasswordHashInvalid` unless `hash` is a `$2a$`, `$2b$` or `$2y$` hash with a cost of 4 to 14.
pub fn verify(password: &str, hash: &str) -> Result<bool> {
    let Hash { cost, salt, digest: expected } = Hash::parse(hash)?;
    if cost > COST_MAX {
        let message = format!("the bcrypt hash has a cost of {cost}, and a hook can verify at most {COST_MAX}");
        return Err(invalid_hash(message));
    }
    Ok(digest(password, cost, salt)?.ct_eq(&expected).into())
}

/// The line `<user>:<hash>` of an htpasswd file, without a line break.
///
/// # Errors
/// `HtpasswdUserInvalid` if the user name is empty, starts with `#` or a space, or contains `:` or a control character;
/// `PasswordHashInvalid` if `hash` is not a bcrypt hash.
pub fn htpasswd_line(user: &str, hash: &str) -> Result<String> {
    if user.is_empty() || user.starts_with(['#', ' ']) || user.contains(|it: char| it == ':' || it.is_control()) {
        return Err(Error::new("HtpasswdUserInvalid", format!("{user:?} is not a valid user name for htpasswd"))
            .hint("use a name without `:` or control characters that does not start with `#` or a space"));
    }
    Hash::parse(hash)?;
    Ok(format!("{user}:{hash}"))
}

impl Hash {
    fn parse(text: &str) -> Result<Self> {
        let parse = || {
            let rest = ["$2a$", "$2b$", "$2y$"].into_iter().find_map(|prefix| text.strip_prefix(prefix))?;
            let (cost, rest) = rest.split_once('$')?;
            let (salt, digest) = rest.split_at_checked(SALT_CHARS)?;
            Some(Self {
                cost: (COST_MIN..32).find(|it| format!("{it:02}") == cost)?,
                salt: BASE64.decode(salt).ok()?.try_into().ok()?,
                digest: BASE64.decode(digest).ok()?.try_into().ok()?,
            })
        };
        // The message omits the text, which could be a password that was passed by mistake.
        parse().ok_or_else(|| invalid_hash("the password hash is not a bcrypt hash".to_owned()))
    }
}

/// The `bcrypt` crate has its own functions for whole hashes only with features that need `getrandom`.
fn digest(password: &str, cost: u32, salt: [u8; SALT_BYTES]) -> Result<[u8; DIGEST_BYTES]> {
    let invalid = |message: &str, hint: &str| Err(Error::new("PasswordInvalid", message).hint(hint));
    if password.len() > PASSWORD_BYTES_MAX {
        return invalid("the password is longer than the 72 bytes that bcrypt uses", "use a shorter password");
    }
    // Implementations in C stop at the first NUL, and would compute a different hash.
    if password.contains('\0') {
        return invalid("the password contains a NUL character", "remove the character from the password");
    }
    let key: Vec<u8> = password.bytes().chain([0]).take(PASSWORD_BYTES_MAX).collect();
    let [digest @ .., _] = bcrypt::bcrypt(cost, salt, &key);
    Ok(digest)
}

fn invalid_hash(message: String) -> Error {
    Error::new("PasswordHashInvalid", message).hint("delete the stored hash to have a new one created")
}
