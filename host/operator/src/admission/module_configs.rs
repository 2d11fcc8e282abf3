//! Checks the settings of a ModuleConfig when it is written, as the leader does before it uses them.

use std::time::Duration;

use barbless_engine::redaction::Redactor;
use barbless_package::failure::Failure;
use barbless_package::values::SETTINGS;
use barbless_release::admission::Decision;
use futures::FutureExt as _;
use tokio::time::Instant;

use super::request::RawReview;
use super::{Webhook, by};
use crate::module_controller::check_config;

pub(super) const PATH: &str = "/validate/v1alpha1/moduleconfigs";

pub(super) async fn review(webhook: &Webhook, raw: RawReview, patience: Duration) -> Result<Decision, Failure> {
    let (mut decision, deadline, name) =
        (Decision::default(), Instant::now() + patience, raw.new.metadata.name.clone());
    let Some(modules) = webhook.shared.modules().filter(|_| !raw.has_same_spec()) else { return Ok(decision) };
    let modules = &*modules.set();
    let (review, _held) = webhook.parse(raw, deadline).await?;
    let checked = by(deadline, "the check", check_config(&webhook.shared, modules, &name, &review.new).boxed()).await;
    let Err(mut failure) = checked else { return Ok(decision) };
    let package = modules.package(&name).map(|package| &**package);
    let redactor = Redactor::default();
    redactor.add_settings(&review.new["spec"]["settings"], package);
    redactor.redact_failure(&mut failure);
    let is_same = |key: &str| review.old.as_ref().is_some_and(|old| old["spec"][key] == review.new["spec"][key]);
    // A ModuleConfig may come before its module, and `enabled` must stay writable beside settings that no longer fit.
    if package.is_none() || failure.retry_after_ms.is_some() || (is_same("settings") && is_same("version")) {
        let hint = failure.hint.map(|hint| format!(" ({hint})")).unwrap_or_default();
        decision.warnings.push(format!("{}: {}{hint}", failure.reason, failure.message));
    } else {
        decision.refuse(SETTINGS, failure);
    }
    Ok(decision)
}
