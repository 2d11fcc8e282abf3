//! Keeps all output of a history, and searches it for secrets.

use base64::prelude::*;
use serde_json::Value;

use super::super::runner::Violation;
use super::chart::CANARY;

/// The keys of the chart's Secrets whose values are generated and secret.
const SECRET_KEYS: [&str; 2] = ["value", "tls.key"];

struct Output {
    source: String,
    text: String,
}

#[derive(Default)]
pub(super) struct Outputs(Vec<Output>);

impl Outputs {
    pub(super) fn add(&mut self, source: impl Into<String>, text: impl Into<String>) {
        self.0.push(Output { source: source.into(), text: text.into() });
    }

    /// `generated` has the data of the Secrets. A command can print a value before it is in one, so this runs at the end.
    pub(super) fn check<'a>(&self, generated: impl Iterator<Item = &'a Value>) -> Result<(), Violation> {
        let mut secrets = vec![CANARY.to_owned(), BASE64_STANDARD.encode(CANARY)];
        for encoded in generated.flat_map(|data| SECRET_KEYS.into_iter().filter_map(|key| data[key].as_str())) {
            let plain = String::from_utf8(BASE64_STANDARD.decode(encoded).unwrap()).unwrap();
            // Output may indent or escape the lines of a key.
            secrets.extend(plain.lines().find(|it| !it.starts_with("-----")).map(str::to_owned));
            secrets.push(encoded.to_owned());
        }
        for Output { source, text } in &self.0 {
            if let Some(line) = text.lines().find(|line| secrets.iter().any(|it| line.contains(it.as_str()))) {
                return Err(Violation::new("secrets", format!("{source} shows a secret: {line}")));
            }
        }
        Ok(())
    }
}
