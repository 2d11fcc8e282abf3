//! `grant` of dev.yaml: the HTTP requests that `barbless dev` allows.
//!
//! The file is in the package's folder, so no command that can reach a real cluster reads this key.

use std::path::Path;

use barbless_engine::report::{Report, failure_of};
use barbless_package::configuration::Trust;
use barbless_package::package::document::Document;
use barbless_package::reason::Code;
use serde_json::{Map, Value};

use crate::local_package::{Script, is_download};

const HTTP_KEYS: [&str; 4] = ["httpHosts", "httpNetworks", "httpCA", "httpProxy"];
/// `dev` grants these anyway. They are accepted so that the grant in a denial can be pasted.
const IMPLIED_KEYS: [&str; 2] = ["asRequested", "extraInterfaces"];

/// The HTTP fields, as written and as parsed.
#[derive(Debug, Default)]
pub(super) struct DevGrant {
    pub(super) fields: Map<String, Value>,
    pub(super) trust: Trust,
}

pub(super) fn read(package: &Path, script: &Script) -> Result<DevGrant, Report> {
    if script.grant.is_empty() {
        return Ok(DevGrant::default());
    }
    if is_download(package) {
        tracing::warn!("`grant` in the dev.yaml of a downloaded package is ignored; pass a grant with --grants");
        return Ok(DevGrant::default());
    }
    let invalid = |message: String| {
        Report::new(Code::BadDevFile.as_str(), message).at(package.join("dev.yaml").display().to_string())
    };
    let mut fields = script.grant.clone();
    fields.retain(|key, _| !IMPLIED_KEYS.contains(&key.as_str()));
    if let Some(key) = fields.keys().find(|key| !HTTP_KEYS.contains(&key.as_str())) {
        let hint = format!("use {}; pass other fields in a file for --grants", HTTP_KEYS.join(", "));
        return Err(invalid(format!("grant: the key '{key}' is not supported here")).hint(hint));
    }
    let text = Value::Object(fields.clone()).to_string();
    let trust = Document::parse("grant", &text).and_then(|it| Trust::parse(&it)).map_err(|mut problems| {
        for problem in &mut problems {
            // The positions are those of the JSON text.
            (problem.line, problem.column) = (None, None);
        }
        invalid(failure_of(&problems).message)
    })?;
    Ok(DevGrant { fields, trust })
}
