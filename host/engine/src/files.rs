//! Reads YAML and JSON files that a user names.

use std::path::Path;

use barbless_package::reason::Code;

use crate::report::{Exit, Report};

/// Reads a YAML or JSON file of a user.
///
/// # Errors
/// If it cannot be read, or is neither.
pub fn read_document(path: &Path) -> Result<serde_json::Value, Report> {
    let (place, text) = (path.display().to_string(), read_text(path)?);
    barbless_yaml::from_str(&text, barbless_yaml::kubectl_options()).map_err(|error| Report {
        hint: barbless_package::package::document::unicode_space(&text),
        ..Report::new(Code::BadYaml.as_str(), describe(&error)).at(place)
    })
}

/// Some messages of the parser advise its caller, and not the user.
fn describe(error: &serde_saphyr::Error) -> String {
    error.render_with_formatter(&serde_saphyr::UserMessageFormatter)
}

/// The same for a file that an argument names: what is wrong with its contents is wrong usage.
///
/// # Errors
/// As [`read_document`].
pub fn read_argument(path: &Path) -> Result<serde_json::Value, Report> {
    read_document(path).map_err(|report| match Code::parse(&report.code) {
        Some(Code::BadYaml | Code::NotUtf8) => report.exit(Exit::Usage),
        _ => report,
    })
}

/// Reads a text file of at most 4 MiB.
pub fn read_text(path: &Path) -> Result<String, Report> {
    const BYTES: u64 = 4 * 1024 * 1024;
    let place = path.display().to_string();
    let bytes = crate::bundle::read_bounded(path, BYTES).map_err(|report| report.at(&place))?;
    barbless_yaml::decode(&bytes)
        .map(String::from)
        .map_err(|error| Report::new(Code::NotUtf8.as_str(), error.to_string()).at(place))
}
