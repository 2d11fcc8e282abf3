//! What `tests/run --sample` keeps of the slowest parts. The choice is fixed, so that a failure repeats.

use super::is_in;

/// The histories that each model test plays, from the first seed.
pub(super) const HISTORIES: &str = "2";

/// The sweeps that are kept: those over the writes of one operation of a release.
const SWEEPS: &[&str] = &["release::recovery::", "operator::killed::"];

/// One of this many scenarios is repeated under faults, and on a real control plane.
const REPEATS_ONE_IN: u8 = 6;

pub(super) fn has_sweep(name: &str) -> bool {
    is_in(SWEEPS, name)
}

/// Only the name decides, so a new test does not change the choice of the others.
pub(super) fn repeats(name: &str) -> bool {
    let digest = barbless_engine::run_store::component_digest(name.as_bytes());
    u8::from_str_radix(&digest[digest.len() - 2..], 16).unwrap().is_multiple_of(REPEATS_ONE_IN)
}

#[test]
fn about_a_sixth_of_the_scenarios_is_repeated() {
    let repeated = (0..600).filter(|number| repeats(&format!("release::scenario_{number}"))).count();
    assert!((70..130).contains(&repeated), "{repeated}");
}
