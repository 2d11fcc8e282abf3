//! Converts the settings of a ModuleConfig to the version that the module reads.

use std::sync::Arc;

use barbless_package::failure::Failure;
use barbless_package::package::Package;
use barbless_package::reason::Code;
use barbless_sandbox::{JqError, Sandbox};
use serde_json::{Value, json};
use tokio::sync::Semaphore;

use super::jq;
use crate::report::chain;

/// The latest version of the settings, and these settings in it. They are not validated.
pub async fn latest_settings(
    sandbox: &Sandbox,
    package: &Package,
    version: Option<u32>,
    mut settings: Value,
) -> Result<(u32, Value), Failure> {
    let latest = package.conversions.latest;
    let turns = Arc::new(Semaphore::new(1));
    for step in package.conversions.steps_from(version)? {
        let failed = |why: &str| {
            Code::SettingsConversionFailed
                .failure(format!("{}: {why}", step.place))
                .hint(format!("fix the conversion, or update the settings to version {latest}"))
        };
        let refused = |error: JqError| {
            let retry_after_ms = matches!(error, JqError::Unavailable { .. }).then_some(jq::RETRY_MS);
            Failure { retry_after_ms, ..failed(&chain(&error)) }
        };
        if settings.is_null() {
            settings = json!({});
        }
        let filter = jq::compiled(sandbox, &turns, &step.program).await.map_err(refused)?;
        settings = match jq::evaluate(&filter, &turns, &settings).await.map_err(refused)?.as_mut_slice() {
            [converted @ Value::Object(_)] => converted.take(),
            _ => return Err(failed("the program must output exactly one object")),
        };
    }
    Ok((latest, settings))
}
