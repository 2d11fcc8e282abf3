//! Argo CD's `health_test.yaml` and the manifests that it names, read as leniently as Go reads them: keys of a test in
//! any case, and of two equal keys the last.

use serde_json::Value;
use serde_saphyr::options::DuplicateKeyPolicy;

use crate::verdict::Health;

/// One entry of a `health_test.yaml`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Case {
    /// The manifest, relative to the folder of the file. Its first document is the object.
    pub input_path: String,
    /// Status and message, both exact. None is the empty status.
    pub expected: Option<Health>,
}

/// The entries of a `health_test.yaml`.
///
/// # Errors
/// What is wrong with it, and where.
pub fn cases(text: &str) -> Result<Vec<Case>, String> {
    let documents = manifests(text)?;
    let tests = documents.first().and_then(|file| field(file, "tests").as_array()).ok_or("tests must be a list")?;
    tests.iter().enumerate().map(|(at, test)| case(test).map_err(|why| format!("tests[{at}]: {why}"))).collect()
}

/// The documents of a YAML or JSON text, without empty ones.
///
/// # Errors
/// What is wrong with it, and where.
pub fn manifests(text: &str) -> Result<Vec<Value>, String> {
    let options = serde_saphyr::options! { duplicate_keys: DuplicateKeyPolicy::LastWins };
    barbless_yaml::from_multiple(text, options).map_err(|error| error.to_string())
}

fn case(test: &Value) -> Result<Case, String> {
    let input_path = field(test, "inputPath").as_str().ok_or("inputPath is missing")?.to_owned();
    let text = |name| match field(field(test, "healthStatus"), name) {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        other => other.to_string(),
    };
    let expected = match text("status").as_str() {
        "" => None,
        word => Some(Health::new(word.parse().map_err(|error| format!("{error}"))?, text("message"))),
    };
    Ok(Case { input_path, expected })
}

fn field<'a>(value: &'a Value, name: &str) -> &'a Value {
    let found = value.as_object().and_then(|fields| fields.iter().find(|(key, _)| key.eq_ignore_ascii_case(name)));
    found.map_or(&Value::Null, |(_, value)| value)
}
