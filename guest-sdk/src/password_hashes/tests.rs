use super::*;
use crate::testing::TestContext;

/// Computed with crypt(3) of libxcrypt.
const U_STAR_U: &str = "$2a$05$CCCCCCCCCCCCCCCCCCCCC.E5YPO9kmyuRGyh0XouQYb4YMJKvyOeW";

fn run(seed: u64, call: impl FnOnce(&Context) -> Result<String>) -> Result<String> {
    let mut output = String::new();
    let outcome = TestContext::builder().seed(seed).run(|ctx| call(ctx).map(|it| output = it));
    outcome.result().clone().map(|()| output)
}

#[test]
fn hashes_from_libxcrypt_match_only_their_password() {
    for (password, hash) in [
        ("U*U", U_STAR_U),
        ("", "$2b$04$CCCCCCCCCCCCCCCCCCCCC.Cg0ly9t/KVBCBYYDfOmZKwry9JuXClC"),
        (&"x".repeat(71), "$2b$04$CCCCCCCCCCCCCCCCCCCCC.mwrsLq6gtszNEQrpvY85c8XKy5rgdwW"),
        (&"x".repeat(72), "$2y$04$CCCCCCCCCCCCCCCCCCCCC.ug0A3dTXhy5U.dFjx/qguZ8I4CB77BC"),
        ("pässwörd", "$2a$06$CCCCCCCCCCCCCCCCCCCCC.3UgB4./dyHRt.82oQf7QOTi1UG8wzNG"),
    ] {
        assert_eq!(verify(password, hash), Ok(true), "{password}");
        assert_eq!(verify("other", hash), Ok(false), "{password}");
    }
}

#[test]
fn the_seed_determines_the_hash() {
    let [first, again, other] = [1, 1, 2].map(|seed| run(seed, |ctx| hash(ctx, "secret")).unwrap());
    assert_eq!(first, again);
    assert_ne!(first, other);
    assert_eq!((&first[..7], first.len()), ("$2a$10$", 60));
}

#[test]
fn a_hash_is_kept_until_the_password_changes() {
    let ensured = |password| run(1, |ctx| ensure(ctx, Some(U_STAR_U.to_owned()), password)).unwrap();
    assert_eq!(ensured("U*U"), U_STAR_U);
    assert_eq!(verify("new", &ensured("new")), Ok(true));
}

#[test]
fn a_password_that_would_be_truncated_is_an_error() {
    for password in ["x".repeat(73), "ä".repeat(37), "a\0b".to_owned()] {
        assert_eq!(run(1, |ctx| ensure(ctx, None, &password)).unwrap_err().code(), "PasswordInvalid");
        assert_eq!(verify(&password, U_STAR_U).unwrap_err().code(), "PasswordInvalid");
    }
}

#[test]
fn a_malformed_or_too_expensive_hash_is_an_error() {
    let mut hashes = vec![String::new(), "hunter2".to_owned(), U_STAR_U[..59].to_owned(), format!("{U_STAR_U}\n")];
    let edits = [("$2a", "$2x"), ("$05", "$03"), ("$05", "$+5"), ("$05", "$15"), ("$05", "$32"), (".E", "ä")];
    hashes.extend(edits.map(|(from, to)| U_STAR_U.replace(from, to)));
    for hash in hashes {
        let error = run(1, |ctx| ensure(ctx, Some(hash.clone()), "U*U")).unwrap_err();
        assert_eq!(error.code(), "PasswordHashInvalid", "{hash}");
        assert!(!error.message().contains("hunter2"));
    }
}

#[test]
fn an_htpasswd_line_has_one_user_and_one_hash() {
    assert_eq!(htpasswd_line("admin", U_STAR_U), Ok(format!("admin:{U_STAR_U}")));
    for user in ["", "a:b", "a\nb", "#a", " a"] {
        assert_eq!(htpasswd_line(user, U_STAR_U).unwrap_err().code(), "HtpasswdUserInvalid", "{user}");
    }
    assert_eq!(htpasswd_line("admin", "plain text").unwrap_err().code(), "PasswordHashInvalid");
}
