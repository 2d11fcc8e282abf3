//! A user of the public Rust API that release 0.1.4 added. It must compile and pass without edits.

use barbless::cli::{Cli, Command};
use barbless_cluster::crd::AutoRollback;
use barbless_devcluster::FaultRates;
use clap::Parser as _;
use serde_json::json;

#[test]
fn reads_the_new_field_of_the_spec() {
    let policy: AutoRollback = serde_json::from_value(json!({"enabled": true, "includeSettings": true})).unwrap();
    assert_eq!(policy.include_settings, Some(true));
}

#[test]
fn parses_the_cancellation_of_an_action() {
    let cli = Cli::try_parse_from(["barbless", "run", "shop", "--cancel", "abc"]).unwrap();
    let Command::Run(arguments) = cli.command else { panic!("not the command `run`") };
    assert_eq!(arguments.cancel.as_deref(), Some("abc"));
}

#[test]
fn stalls_watches_by_default() {
    assert!(FaultRates::default().watch_stalled > 0);
}
