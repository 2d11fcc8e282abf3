//! Fails if a field of the spec, a built-in extension or a command that writes to a cluster has no step in the model.
//!
//! The default histories must use everything that [`OPERATOR_HISTORIES`] and [`USER_HISTORIES`] list.

use std::collections::BTreeSet;

use barbless::cli::Cli;
use clap::CommandFactory as _;
use serde_json::{Value, json};

pub(super) const OPERATOR_HISTORIES: &[&str] = &[
    "spec.autoRollback.enabled",
    "spec.autoRollback.observationPeriod",
    "spec.deletionPolicy",
    "spec.dependsOn",
    "spec.driftDetection.mode",
    "spec.integerSettings",
    "spec.maintenance",
    "spec.packageName",
    "spec.packageVersion",
    "spec.patches",
    "spec.release.historyLimit",
    "spec.settings",
    "spec.update.mode",
    "spec.update.versions",
];

pub(super) const LAW_HISTORIES: &[&str] =
    &["spec.autoRollback.includeSettings", "spec.paused", "spec.release.helmHookRetries", "spec.release.helmHooks"];

pub(super) const USER_HISTORIES: &[&str] = &[
    "barbless approve",
    "barbless eject",
    "barbless install",
    "barbless operator",
    "barbless retry",
    "barbless rollback",
    "barbless run",
    "barbless skip",
    "barbless ui",
    "barbless uninstall",
    "barbless upgrade",
    "extension image-mirror",
    "extension ingress-to-httproute",
    "extension pod-defaults",
    "extension resize-volumes",
    "extension restart-on-change",
    "extension values-from-object",
    "extension wait-for-object",
    "extension webhook-certificate",
    "spec.driftDetection.ignore",
    "spec.extensions",
    "spec.hooks",
    "spec.packageRepositoryName",
    "spec.release.crds",
    "spec.release.name",
    "spec.release.skipSchemaValidation",
    "spec.release.timeout",
    "spec.release.wait",
    "spec.resourceRequests",
    "spec.settingsFrom",
    "spec.update.blockOnAlerts",
    "spec.update.channel",
    "spec.update.windows",
];

/// The fields that are accepted and ignored.
const WITHOUT_EFFECT: &[&str] = &["spec.releaseChannel", "spec.settingsVersion"];

/// The commands that write to no cluster, or only to one in their own process.
const OTHER_COMMANDS: &[&str] = &[
    "build",
    "compile-component",
    "completions",
    "crds",
    "debug",
    "dev",
    "devcluster",
    "get",
    "health",
    "history",
    "lint",
    "logs",
    "new",
    "package",
    "permissions",
    "plan",
    "post-render",
    "render",
    "replay",
    "runs",
    "status",
    "test",
    "tree",
    "types",
    "why",
];

/// The fields and extensions that a spec sets.
pub(super) fn of_spec(spec: &Value) -> Vec<String> {
    let mut used = Vec::new();
    for (name, value) in set_fields(spec) {
        used.push(format!("spec.{name}"));
        used.extend(set_fields(value).map(|(inner, _)| format!("spec.{name}.{inner}")));
    }
    let extensions = spec["extensions"].as_array().into_iter().flatten();
    used.extend(extensions.map(|it| format!("extension {}", it["packageName"].as_str().unwrap())));
    used
}

fn set_fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten().filter(|(_, it)| !it.is_null() && **it != json!([]))
}

pub(super) fn assert_used(listed: &[&str], used: &BTreeSet<String>) {
    let unused = Vec::from_iter(listed.iter().filter(|it| !used.contains(**it)));
    assert!(unused.is_empty(), "no history used {unused:?}");
}

/// The fields of the spec. An object with a schema counts as its fields.
fn spec_fields() -> Vec<String> {
    let crds = json!(barbless_cluster::crds());
    let crd = crds.as_array().unwrap().iter().find(|it| it["spec"]["names"]["kind"] == "Application").unwrap();
    let spec = &crd["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["spec"];
    let mut fields = Vec::new();
    for (name, schema) in spec["properties"].as_object().unwrap() {
        match schema["properties"].as_object() {
            Some(inner) => fields.extend(inner.keys().map(|inner| format!("spec.{name}.{inner}"))),
            None => fields.push(format!("spec.{name}")),
        }
    }
    fields
}

fn writing_commands() -> Vec<String> {
    let cli = Cli::command();
    let names = cli.get_subcommands().map(clap::Command::get_name);
    names.filter(|it| !OTHER_COMMANDS.contains(it)).map(|it| format!("barbless {it}")).collect()
}

fn extensions() -> Vec<String> {
    let folders = std::fs::read_dir(crate::support::root().join("host/engine/extensions")).unwrap();
    let folders = folders.map(|it| it.unwrap().path()).filter(|it| it.join("package.yaml").exists());
    folders.map(|it| format!("extension {}", it.file_name().unwrap().display())).collect()
}

#[test]
fn each_field_extension_and_writing_command_has_a_step() {
    let existing = [spec_fields(), writing_commands(), extensions()].concat();
    let existing = BTreeSet::from_iter(existing.iter().map(String::as_str));
    let played = OPERATOR_HISTORIES.iter().chain(USER_HISTORIES).chain(LAW_HISTORIES).copied();
    let listed = BTreeSet::from_iter(played.chain(WITHOUT_EFFECT.iter().copied()));
    let missing = Vec::from_iter(existing.difference(&listed));
    assert!(missing.is_empty(), "add a step for each of {missing:?} to the model, and list it in this file");
    let gone = Vec::from_iter(listed.difference(&existing));
    assert!(gone.is_empty(), "these are listed, but do not exist: {gone:?}");
}
