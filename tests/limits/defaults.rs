//! The documented values of limits that other tests lower, or refer to by name.

use std::time::Duration;

use barbless_package::limits::{self, GuestLimits, JqLimits};

const MIB: u64 = 1 << 20;

#[test]
fn hooks_and_components() {
    let defaults = GuestLimits::default();
    assert_eq!((defaults.cpu_ms, defaults.wall_ms), (10_000, 30_000));
    assert_eq!(defaults.stack_bytes, 512 * 1024);
    assert_eq!(defaults.component_bytes, 160 * MIB);
    assert_eq!((defaults.compile_cpu_s, defaults.compile_wall_ms), (300, 300_000));
    assert_eq!(defaults.compile_memory_bytes, 2048 * MIB);
    assert_eq!(limits::SETTLING, Duration::from_secs(5 * 60));
    assert_eq!((limits::METRIC_SERIES_PER_HOOK, limits::METRIC_SERIES_PER_APPLICATION), (100, 1_000));
}

#[test]
fn templates() {
    assert_eq!(barbless_template::Limits::default().lookup_bytes, 32 << 20);
}

#[test]
fn jq_programs() {
    let documented = JqLimits {
        cpu_ms: 1_000,
        wall_ms: 5_000,
        memory_bytes: 64 * MIB,
        input_bytes: 4 * MIB,
        output_bytes: 4 * MIB,
        outputs: 10_000,
    };
    assert_eq!(JqLimits::default(), documented);
}

#[test]
fn webhooks() {
    assert_eq!((limits::WEBHOOK_RUNS, limits::WEBHOOK_REQUESTS), (4, 4 + 124));
    assert_eq!(limits::WEBHOOK_REQUEST_NODES, 250_000);
    assert_eq!(limits::CONVERSION_TIMEOUT * 4 / 5, Duration::from_secs(24));
}

#[test]
fn run_records() {
    assert_eq!(limits::RUN_RECORDS, 500);
    assert_eq!(limits::RECORD_INPUT_BYTES, 32 << 20);
    assert_eq!(limits::RECORD_DOCUMENTS_BYTES, 256 * MIB);
}

#[test]
fn repositories() {
    assert_eq!(limits::PACKAGES_PER_REPOSITORY, 1_000);
    assert_eq!(limits::VERSIONS_PER_PACKAGE, 1_000);
    assert_eq!(limits::CHANNELS_PER_PACKAGE, 16);
}
