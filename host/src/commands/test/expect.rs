//! Whether what came of a run is what a case expects.
//!
//! One rule for all documents: what is written must be there, and what is not written is not looked at. Lists must have
//! the same length; `null` says that a field is absent.

use barbless_engine::difference::{self, Budget, Difference};
use barbless_package::run::ValuesChange;
use serde_json::{Map, Value, json};

use super::case::Expect;

#[cfg(test)]
mod tests;

/// What came of a run, as documents.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct Actual {
    pub(super) error: Option<Value>,
    pub(super) operations: Vec<Value>,
    /// The values afterwards.
    pub(super) values: Value,
    /// What the hook changed of them.
    pub(super) changed: Value,
    pub(super) logs: Vec<String>,
    pub(super) metrics: Vec<Value>,
    /// Of a webhook run; `null` otherwise.
    pub(super) answer: Value,
}

/// Something that is not as expected.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Mismatch {
    /// Key of the expectation.
    pub(super) part: &'static str,
    pub(super) message: String,
    pub(super) difference: Difference,
}

/// All that is not as expected.
pub(super) fn compare(expect: &Expect, actual: &Actual) -> Vec<Mismatch> {
    let mut mismatches = Vec::new();
    match (&expect.error, &actual.error) {
        (None, None) => {}
        (None, Some(error)) => mismatches.push(Mismatch {
            part: "error",
            message: format!("the run failed: {}", headline(error)),
            difference: Difference::default(),
        }),
        (Some(expected), None) => mismatches.push(Mismatch {
            part: "error",
            message: format!("the run succeeded, and should have failed: {}", headline(expected)),
            difference: Difference::default(),
        }),
        (Some(expected), Some(error)) => {
            // Of a message, a part is enough.
            let message = |error: &Value| error["message"].as_str().unwrap_or_default().to_owned();
            let mut wanted = expected.clone();
            if message(error).contains(&message(expected)) && wanted.get("message").is_some() {
                wanted["message"] = error["message"].clone();
            }
            if !matches(&wanted, error) {
                mismatches.push(differs("error", "the error differs", &wanted, error));
            }
        }
    }
    if let Some(operations) = &expect.operations {
        let (expected, found) = (json!(operations), json!(actual.operations));
        if !matches(&expected, &found) {
            let message = format!("{} expected, {} found", operations.len(), actual.operations.len());
            mismatches.push(differs("operations", &message, &expected, &found));
        }
    }
    if let Some(values) = &expect.values
        && !matches(values, &actual.values)
    {
        mismatches.push(differs("values", "the values differ", values, &actual.values));
    }
    if let Some(answer) = &expect.answer
        && !matches(answer, &actual.answer)
    {
        mismatches.push(differs("answer", "the response differs", answer, &actual.answer));
    }
    if let Some(logs) = &expect.logs
        && let Some(missing) = missing_line(logs, &actual.logs)
    {
        let difference = difference::of(Some(&json!(logs)), Some(&json!(actual.logs)), &mut Budget::default());
        let message = format!("no log line contains {missing:?}, or the lines are in a different order");
        mismatches.push(Mismatch { part: "logs", message, difference });
    }
    if let Some(metrics) = &expect.metrics {
        let (expected, found) = (json!(metrics), json!(actual.metrics));
        if !matches(&expected, &found) {
            let message = format!("{} expected, {} found", metrics.len(), actual.metrics.len());
            mismatches.push(differs("metrics", &message, &expected, &found));
        }
    }
    mismatches
}

fn headline(error: &Value) -> String {
    let part = |name: &str| error[name].as_str().unwrap_or_default().to_owned();
    match (part("code"), part("message")) {
        (code, message) if message.is_empty() => code,
        (code, message) if code.is_empty() => message,
        (code, message) => format!("{code}: {message}"),
    }
}

fn differs(part: &'static str, message: &str, expected: &Value, actual: &Value) -> Mismatch {
    let difference = difference::of(Some(expected), Some(&narrowed(expected, actual)), &mut Budget::default());
    Mismatch { part, message: message.to_owned(), difference }
}

/// Whether all that is written is there.
pub(super) fn matches(expected: &Value, actual: &Value) -> bool {
    match (expected, actual) {
        (Value::Object(expected), Value::Object(actual)) => {
            expected.iter().all(|(key, expected)| match actual.get(key) {
                Some(actual) => matches(expected, actual),
                None => expected.is_null(),
            })
        }
        (Value::Array(expected), Value::Array(actual)) => {
            expected.len() == actual.len()
                && expected.iter().zip(actual).all(|(expected, actual)| matches(expected, actual))
        }
        // 1 and 1.0 are the same number.
        (Value::Number(expected), Value::Number(actual)) => expected == actual || expected.as_f64() == actual.as_f64(),
        (expected, actual) => expected == actual,
    }
}

/// What is there of what is looked at.
pub(super) fn narrowed(expected: &Value, actual: &Value) -> Value {
    match (expected, actual) {
        (Value::Object(expected), Value::Object(actual)) => {
            let mut narrow = Map::new();
            for (key, expected) in expected {
                match actual.get(key) {
                    Some(actual) => narrow.insert(key.clone(), narrowed(expected, actual)),
                    None if expected.is_null() => narrow.insert(key.clone(), Value::Null),
                    None => None,
                };
            }
            Value::Object(narrow)
        }
        (Value::Array(expected), Value::Array(actual)) => {
            let known = expected.iter().map(Some).chain(std::iter::repeat(None));
            actual
                .iter()
                .zip(known)
                .map(|(actual, known)| known.map_or_else(|| actual.clone(), |it| narrowed(it, actual)))
                .collect()
        }
        (Value::Number(a), Value::Number(b)) if a.as_f64() == b.as_f64() => expected.clone(),
        (_, actual) => actual.clone(),
    }
}

/// The first expected text that no line contains after the line for the one before.
fn missing_line<'e>(expected: &'e [String], log: &[String]) -> Option<&'e String> {
    let mut lines = log.iter();
    expected.iter().find(|text| !lines.any(|line| line.contains(text.as_str())))
}

/// The expectation that the run fulfils: as narrow as the one that it did not, and everything where there was none.
pub(super) fn updated(expect: &Expect, written: bool, actual: &Actual) -> Value {
    let mut document = Map::new();
    let mut put = |key: &str, value: Value| document.insert(key.to_owned(), value);
    match (&expect.error, &actual.error) {
        (_, None) => None,
        (Some(expected), Some(error)) => put("error", narrowed_error(expected, error)),
        (None, Some(error)) => put("error", error.clone()),
    };
    match &expect.operations {
        Some(expected) => put("operations", narrowed(&json!(expected), &json!(actual.operations))),
        None if !written => put("operations", json!(actual.operations)),
        None => None,
    };
    match &expect.values {
        Some(expected) => put("values", narrowed(expected, &actual.values)),
        None if !written && actual.changed.as_object().is_some_and(|it| !it.is_empty()) => {
            put("values", actual.changed.clone())
        }
        None => None,
    };
    match &expect.answer {
        Some(expected) => put("answer", narrowed(expected, &actual.answer)),
        None if !written && !actual.answer.is_null() => put("answer", actual.answer.clone()),
        None => None,
    };
    match &expect.logs {
        Some(expected) if missing_line(expected, &actual.logs).is_none() => put("logs", json!(expected)),
        Some(_) => put("logs", json!(actual.logs)),
        None if !written && !actual.logs.is_empty() => put("logs", json!(actual.logs)),
        None => None,
    };
    match &expect.metrics {
        Some(expected) => put("metrics", narrowed(&json!(expected), &json!(actual.metrics))),
        None if !written && !actual.metrics.is_empty() => put("metrics", json!(actual.metrics)),
        None => None,
    };
    separate_outputs(&mut document);
    Value::Object(document)
}

/// Moves the outputs from `values` to a key of their own.
fn separate_outputs(expectation: &mut Map<String, Value>) {
    let Some(Value::Object(values)) = expectation.get_mut("values") else { return };
    let mut outputs = Map::new();
    values.retain(|key, value| match ValuesChange::output_name(&format!("/{key}")) {
        Some(name) => {
            outputs.insert(name.to_owned(), value.take());
            false
        }
        None => true,
    });
    if !outputs.is_empty() {
        expectation.insert("outputs".to_owned(), outputs.into());
    }
}

/// A part of a message that still fits stays as it is.
fn narrowed_error(expected: &Value, error: &Value) -> Value {
    let mut narrow = narrowed(expected, error);
    if let (Some(wanted), Some(message)) = (expected["message"].as_str(), error["message"].as_str())
        && message.contains(wanted)
    {
        narrow["message"] = json!(wanted);
    }
    narrow
}
