//! An enabled component that does as the setting `word` says.

use barbless_sdk::prelude::*;

barbless_sdk::component!();

#[check_enabled]
fn enabled(values: Value) -> Result<Decision> {
    match values["word"].as_str() {
        Some("never") => Ok(Decision::disabled(format!("not after {}", values["global"]["enabledModules"]))),
        Some("error") => Err(Error::new("AsAsked", "it cannot tell")),
        _ => Ok(Decision::Enabled),
    }
}
