//! JSON, YAML, TOML and the base encodings.

mod toml;

use base64::{
    Engine as _,
    engine::general_purpose::{GeneralPurpose, PAD, STANDARD},
};

use super::{Answer, Call, Entry, any, bytes, s};
use crate::{
    exec::Fault,
    json::{self, EncodeError, Style},
    limits::Limit,
    value::Value,
    yaml,
};

/// Go ignores the unused bits of the last symbol.
const BASE64_DECODER: GeneralPurpose =
    GeneralPurpose::new(&base64::alphabet::STANDARD, PAD.with_decode_allow_trailing_bits(true));

const COMPACT: Style = Style { escape_html: true, pretty: false };
const PRETTY: Style = Style { escape_html: true, pretty: true };
const RAW: Style = Style { escape_html: false, pretty: false };

pub(super) const FUNCTIONS: &[Entry] = &[
    ("toJson", "a", |call, args| or_empty(call, to_json, any(args, 0))),
    ("mustToJson", "a", |call, args| to_json(call, any(args, 0))),
    ("toPrettyJson", "a", |call, args| or_empty(call, |call, v| encoded(call, json::encode(v, PRETTY)), any(args, 0))),
    ("mustToPrettyJson", "a", |call, args| encoded(call, json::encode(any(args, 0), PRETTY))),
    ("toRawJson", "a", |call, args| encoded(call, json::encode(any(args, 0), RAW))),
    ("mustToRawJson", "a", |call, args| encoded(call, json::encode(any(args, 0), RAW))),
    ("fromJson", "s", |call, args| {
        Ok(match from_json(call, s(args, 0))? {
            Ok(value @ serde_json::Value::Object(_)) => Value::from_json(&value),
            Ok(serde_json::Value::Null) => Value::dict([]),
            Ok(other) => error_map(&cannot_unmarshal(&other, "map[string]interface {}")),
            Err(message) => error_map(&message),
        })
    }),
    ("mustFromJson", "s", |call, args| {
        from_json(call, s(args, 0))?.map(|v| Value::from_json(&v)).map_err(Fault::Message)
    }),
    ("fromJsonArray", "s", |call, args| {
        Ok(match from_json(call, s(args, 0))? {
            Ok(value @ serde_json::Value::Array(_)) => Value::from_json(&value),
            Ok(serde_json::Value::Null) => Value::no_items(),
            Ok(other) => Value::list(vec![Value::str(cannot_unmarshal(&other, "[]interface {}"))]),
            Err(message) => Value::list(vec![Value::str(message)]),
        })
    }),
    ("toYaml", "a", |call, args| or_empty(call, yaml_text, any(args, 0))),
    ("mustToYaml", "a", |call, args| yaml_text(call, any(args, 0))),
    ("toYamlPretty", "a", |call, args| or_empty(call, |call, v| trimmed(call, yaml::pretty(v)), any(args, 0))),
    ("fromYaml", "s", |call, args| {
        Ok(match from_yaml(call, bytes(args, 0))? {
            Ok(value @ serde_json::Value::Object(_)) => Value::from_json(&value),
            Ok(serde_json::Value::Null) => Value::dict([]),
            Ok(other) => error_map(&format!(
                "error unmarshaling JSON: while decoding JSON: {}",
                cannot_unmarshal(&other, "map[string]interface {}")
            )),
            Err(message) => error_map(&message),
        })
    }),
    ("fromYamlArray", "s", |call, args| {
        Ok(match from_yaml(call, bytes(args, 0))? {
            Ok(value @ serde_json::Value::Array(_)) => Value::from_json(&value),
            Ok(serde_json::Value::Null) => Value::list(Vec::new()),
            Ok(other) => Value::list(vec![Value::str(format!(
                "error unmarshaling JSON: while decoding JSON: {}",
                cannot_unmarshal(&other, "[]interface {}")
            ))]),
            Err(message) => Value::list(vec![Value::str(message)]),
        })
    }),
    // Helm answers with the text of the error.
    ("toToml", "a", |call, args| match toml::to_toml(call, any(args, 0)) {
        Err(Fault::Message(message)) => call.text(message),
        other => other,
    }),
    ("mustToToml", "a", |call, args| toml::to_toml(call, any(args, 0))),
    ("fromToml", "s", |call, args| toml::from_toml(call, s(args, 0))),
    ("b64enc", "s", |call, args| call.text(STANDARD.encode(bytes(args, 0)))),
    ("b64dec", "s", |call, args| {
        let compact: String = s(args, 0).chars().filter(|c| !matches!(c, '\r' | '\n')).collect();
        match BASE64_DECODER.decode(&compact) {
            Ok(bytes) => call.text(bytes),
            Err(error) => {
                let offset = match error {
                    base64::DecodeError::InvalidByte(at, _)
                    | base64::DecodeError::InvalidLastSymbol { offset: at, .. } => at,
                    // A missing end is reported at the group of four that it belongs to.
                    _ => compact.len() / 4 * 4,
                };
                call.text(format!("illegal base64 data at input byte {offset}"))
            }
        }
    }),
    ("b32enc", "s", |call, args| call.text(data_encoding::BASE32.encode(bytes(args, 0)))),
    ("b32dec", "s", |call, args| match base32_decode(s(args, 0)) {
        Ok(bytes) => call.text(bytes),
        Err(at) => call.text(format!("illegal base32 data at input byte {at}")),
    }),
];

fn encoded(call: &mut Call<'_, '_>, text: Result<String, EncodeError>) -> Answer {
    match text {
        Ok(text) => call.text(text),
        Err(EncodeError::Unsupported(message)) => Err(Fault::Message(message)),
        Err(EncodeError::TooLarge) => Err(Limit::StringSize.into()),
    }
}

/// The functions without `must` answer an unsupported value with an empty text. Limits stay errors.
fn or_empty(call: &mut Call<'_, '_>, encode: fn(&mut Call<'_, '_>, &Value) -> Answer, value: &Value) -> Answer {
    match encode(call, value) {
        Err(Fault::Message(_)) => Ok(Value::str("")),
        other => other,
    }
}

fn to_json(call: &mut Call<'_, '_>, value: &Value) -> Answer {
    encoded(call, json::encode(value, COMPACT))
}

fn trimmed(call: &mut Call<'_, '_>, text: Result<String, EncodeError>) -> Answer {
    encoded(call, text.map(|text| text.strip_suffix('\n').map(str::to_string).unwrap_or(text)))
}

/// `toYaml`.
pub(crate) fn yaml_text(call: &mut Call<'_, '_>, value: &Value) -> Answer {
    trimmed(call, yaml::write(value))
}

fn error_map(message: &str) -> Value {
    Value::dict([("Error", Value::str(message))])
}

fn cannot_unmarshal(value: &serde_json::Value, into: &str) -> String {
    format!("json: cannot unmarshal {} into Go value of type {into}", json::kind(value))
}

/// The outer error is a limit, the inner one an answer.
fn from_json(call: &mut Call<'_, '_>, text: &str) -> Result<Result<serde_json::Value, String>, Fault> {
    call.run.allocate(text.len())?;
    let mut budget = call.run.limits.document_budget();
    let decoded = json::decode(text, &mut budget);
    budget.check().map_err(|_| Limit::Document)?;
    decoded.iter().try_for_each(|value| call.run.convert(value))?;
    Ok(decoded)
}

/// The outer error is a limit, the inner one an answer.
fn from_yaml(call: &mut Call<'_, '_>, text: &[u8]) -> Result<Result<serde_json::Value, String>, Fault> {
    call.run.charge(text.len() as u64 / 64)?;
    call.run.allocate(text.len())?;
    if !matches!(text, [0xff, 0xfe, ..] | [0xfe, 0xff, ..])
        && let Some((_, reason)) = crate::manifest::invalid_utf8(text)
    {
        return Ok(Err(format!("error converting YAML to JSON: yaml: {reason}")));
    }
    let limits = call.run.limits;
    match yaml::read(&barbless_yaml::decode_lossy(text), limits.document_nodes, &mut limits.document_budget()) {
        Ok(value) => Ok(call.run.convert(&value).map(|()| Ok(value))?),
        Err(error) if error.limit.is_some() => Err(Limit::Document.into()),
        Err(error) => Ok(Err(format!("error converting YAML to JSON: {}", error.message))),
    }
}

/// The error is an offset into the text without line breaks.
fn base32_decode(text: &str) -> Result<Vec<u8>, usize> {
    let compact = text.replace(['\r', '\n'], "");
    let body = compact.trim_end_matches('=');
    // Go reports a bad symbol before a bad length, and ignores unused bits.
    let mut specification = data_encoding::BASE32_NOPAD.specification();
    specification.check_trailing_bits = false;
    if let Some(at) = body.find(|c| !specification.symbols.contains(c)) {
        return Err(at);
    }
    if !compact.len().is_multiple_of(8) {
        return Err(compact.len());
    }
    specification.encoding().ok().and_then(|base32| base32.decode(body.as_bytes()).ok()).ok_or(body.len())
}
