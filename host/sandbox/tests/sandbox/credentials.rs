//! `certificates` and `password-hashes`. The tests of the SDK cover the rules of renewal and the formats.

use std::sync::Arc;

use barbless_package::grant::{Grant, Interface};
use barbless_package::limits::GuestLimits;
use barbless_package::run::{Clock, RunEnd, RunInput, RunOutcome};

use crate::guest::Guest;
use crate::host::{application, input, limits, load, sandbox, wait};

/// Logs the string whose address and length are at this address.
fn log(at: usize) -> String {
    let load = |at: usize| format!("(i32.load (i32.const {at}))");
    format!("(call $log (i32.const 1) {} {} (i32.const 0) (i32.const 0))", load(at), load(at + 4))
}

fn run(guest: &Guest, input: RunInput, cpu_ms: u64) -> RunOutcome {
    let component = load(guest.clone().component()).unwrap();
    let mut grant = Grant::none();
    grant.interfaces.insert(Interface::Log);
    let prepared = sandbox().prepare(&component, &application(), &grant).unwrap();
    wait(prepared.with_limits(&GuestLimits { cpu_ms, log_line_bytes: 2048, ..limits() }).run(&Arc::new(input)))
}

fn messages(guest: &Guest, input: RunInput) -> Vec<String> {
    let outcome = run(guest, input, 60_000);
    assert_eq!(outcome.end, RunEnd::Ok);
    outcome.log.into_iter().map(|line| line.message).collect()
}

#[test]
fn certificates_depend_on_the_time_and_seed_of_the_run_and_good_ones_are_kept() {
    // The arguments are at 128, with the common name at 176. The result is at 256, with the leaf's certificate at 280.
    let ensure = format!("(call $ensure_certificates (i32.const 128) (i32.const 256)) {}", log(280));
    let body = format!(
        "(i32.store (i32.const 176) {{&name}}) (i32.store (i32.const 180) (i32.const 3)) {ensure}
         (i32.store8 (i32.const 128) (i32.const 1)) (memory.copy (i32.const 132) (i32.const 264) (i32.const 40)) {ensure}"
    );
    let guest = Guest::run(&body).text("name", "web");
    let first = messages(&guest, input());
    let [ca, leaf, issued, kept] = first.as_slice() else { panic!("{first:?}") };
    assert_eq!([ca, leaf], ["issuing a CA certificate", "issuing a leaf certificate"]);
    assert!(issued.starts_with("-----BEGIN CERTIFICATE-----"), "{issued}");
    assert_eq!(issued, kept);
    assert_eq!(messages(&guest, input()), first);
    assert_ne!(messages(&guest, RunInput { seed: [8; 32], ..input() }), first);
    assert_ne!(messages(&guest, RunInput { now_unix_ms: 1_900_000_000_000, ..input() }), first);

    let unnamed = format!("(call $ensure_certificates (i32.const 128) (i32.const 256)) {}", log(264));
    assert_eq!(messages(&Guest::run(&unnamed), input()), ["CertificateSpecInvalid"]);
}

#[test]
fn a_password_hash_replays_and_verifies() {
    let ensure =
        format!("i32.const 0 i32.const 0 i32.const 0 {{password}} i32.const 256 call $ensure_hash {}", log(264));
    let guest = Guest::run(&ensure).text("password", "secret");
    let hashes = messages(&guest, input());
    assert_eq!(barbless_sdk::password_hashes::verify("secret", &hashes[0]), Ok(true));
    assert_eq!(messages(&guest, input()), hashes);
    assert_ne!(messages(&guest, RunInput { seed: [8; 32], ..input() }), hashes);
}

#[test]
fn hashing_counts_against_the_cpu_time_limit() {
    let hash = format!("$2a$10${}", ".".repeat(53));
    let guest =
        Guest::run("{password} {hash} i32.const 256 call $verify_hash").text("password", "a").text("hash", &hash);
    let outcome = run(&guest, input(), 10);
    assert_eq!(outcome.end, RunEnd::TimedOut { clock: Clock::Cpu, limit_ms: 10 });
}
