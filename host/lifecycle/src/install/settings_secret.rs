//! The Secret in which `install` and `upgrade` keep the secret settings of an Application.
//!
//! It never changes. Other values get another Secret, so that one write of the spec changes all settings together. Its name ends
//! in a random text, because a digest would confirm a guess at a password.

use std::fmt::Write as _;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::{Map, Value, json};

use barbless_package::failure::Failure;
use barbless_package::grant::policy::USABLE_BY;
use barbless_package::identity::{ApplicationId, ObjectRef};
use barbless_package::reason::Code;
use barbless_package::values::settings_from::{SettingsSource, merge_sources};

/// The label of a Secret that a command has created and may delete. Its value names the Application.
pub const SETTINGS_OF: &str = "barbless.dev/settings-of";
const PREFIX: &str = "barbless-settings.";

/// Settings in two parts, which merge into the whole.
#[derive(Default)]
pub struct SplitSettings {
    /// For `spec.settings`.
    pub public: Map<String, Value>,
    /// For the Secret.
    pub secret: Map<String, Value>,
}

impl SplitSettings {
    /// `masked` is what redaction makes of the settings, and `stored` what the Secret had before. A list with a secret goes as a
    /// whole, because lists are not merged.
    #[must_use]
    pub fn new(settings: &Map<String, Value>, masked: &Value, stored: &Value) -> Self {
        let mut parts = Self::default();
        for (key, value) in settings {
            match (value, masked.get(key)) {
                (Value::Object(inner), Some(masked)) if !inner.is_empty() => {
                    let Self { public, secret } = Self::new(inner, masked, &stored[key]);
                    parts.public.extend((!public.is_empty()).then(|| (key.clone(), public.into())));
                    parts.secret.extend((!secret.is_empty()).then(|| (key.clone(), secret.into())));
                }
                (_, Some(masked)) if !has_secret(value, masked) && (stored[key].is_null() || is_unset(value)) => {
                    parts.public.insert(key.clone(), value.clone());
                }
                _ => {
                    parts.secret.insert(key.clone(), value.clone());
                }
            }
        }
        parts
    }
}

fn has_secret(value: &Value, masked: &Value) -> bool {
    match value {
        Value::Object(map) => map.iter().any(|(key, inner)| masked.get(key).is_none_or(|it| has_secret(inner, it))),
        Value::Array(items) => items.iter().enumerate().any(|(index, item)| has_secret(item, &masked[index])),
        _ => value != masked && !is_unset(value),
    }
}

/// Whether it has no content, or is a variable that Flux substitutes.
fn is_unset(value: &Value) -> bool {
    let is_variable = |text: &str| {
        let name = text.strip_prefix("${").and_then(|it| it.strip_suffix('}'));
        name.is_some_and(|it| it.chars().all(|c| c.is_ascii_alphanumeric() || c == '_'))
    };
    value.is_null() || value.as_str().is_some_and(|it| it.is_empty() || is_variable(it))
}

fn is_own(entry: &Value) -> bool {
    entry["kind"] == "Secret"
        && entry["name"].as_str().is_some_and(|it| it.starts_with(PREFIX))
        && entry["targetPath"].is_null()
        && entry["valuesKey"].is_null()
}

/// The name of the Secret that a spec refers to.
#[must_use]
pub fn name_in(spec: &Value) -> Option<&str> {
    spec["settingsFrom"].as_array()?.iter().find(|it| is_own(it))?["name"].as_str()
}

/// Whether a spec has sources of the user's own.
#[must_use]
pub fn has_other_sources(spec: &Value) -> bool {
    spec["settingsFrom"].as_array().is_some_and(|all| !all.iter().all(is_own))
}

/// Makes a spec refer to this Secret, or to none. A first one comes last, so that it overrides what `spec.settings` overrides.
pub fn refer_to(spec: &mut Value, name: Option<&str>) {
    let mut entries = spec["settingsFrom"].as_array().cloned().unwrap_or_default();
    let entry = name.map(|name| json!({"kind": "Secret", "name": name}));
    match (entries.iter().position(is_own), entry) {
        (Some(index), Some(entry)) => entries[index] = entry,
        (Some(index), None) => drop(entries.remove(index)),
        (None, Some(entry)) => entries.push(entry),
        (None, None) => return,
    }
    if !entries.is_empty() {
        spec["settingsFrom"] = entries.into();
    } else if let Some(spec) = spec.as_object_mut() {
        spec.remove("settingsFrom");
    }
}

/// The name of a new Secret.
#[must_use]
pub fn new_name(application: &ApplicationId, random: u64) -> String {
    format!("{PREFIX}{}.{random:016x}", application.name())
}

/// The Secret of this name.
#[must_use]
pub fn target(application: &ApplicationId, name: &str) -> ObjectRef {
    source(name).object(application.namespace())
}

fn source(name: &str) -> SettingsSource {
    let mut source = SettingsSource::default();
    "Secret".clone_into(&mut source.kind);
    name.clone_into(&mut source.name);
    source
}

/// The settings in a Secret, as the operator reads them.
///
/// # Errors
/// If it has none.
pub fn read(secret: &Value) -> Result<Value, Failure> {
    let source = source(secret["metadata"]["name"].as_str().unwrap_or_default());
    Ok(merge_sources(&[(&source, Some(secret.clone()))], &Value::Null)?.settings)
}

/// The Secret with these settings.
///
/// # Errors
/// If the operator would read other settings from it.
pub fn object(application: &ApplicationId, name: &str, settings: &Value) -> Result<Value, Failure> {
    let secret = json!({
        "apiVersion": "v1", "kind": "Secret", "immutable": true,
        "metadata": {"namespace": application.namespace(), "name": name, "annotations": {USABLE_BY: application.name()}},
        "data": {source(name).key(): BASE64_STANDARD.encode(yaml(settings))},
    });
    if read(&secret).is_ok_and(|it| it == *settings) {
        return Ok(secret);
    }
    Err(Code::BadSettings
        .failure("the secret settings cannot be stored as YAML")
        .hint("put each into a Secret of your own, and name it in spec.settingsFrom with a targetPath"))
}

/// JSON, with escapes for the characters that YAML rejects or takes for line breaks.
fn yaml(settings: &Value) -> String {
    let mut text = String::new();
    for character in format!("{settings:#}\n").chars() {
        if matches!(character, '\u{7f}'..='\u{9f}' | '\u{2028}' | '\u{2029}' | '\u{feff}' | '\u{fffe}' | '\u{ffff}') {
            let _ = write!(text, "\\u{:04x}", u32::from(character));
        } else {
            text.push(character);
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use barbless_package::json::merge;
    use barbless_package::values::sensitive::REDACTED;

    #[test]
    fn the_parts_merge_into_the_settings() {
        let settings = json!({
            "auth": {"user": "app", "password": "a", "token": "", "apiKey": "${KEY}"}, "only": {"token": 7}, "gone": null,
            "empty": {}, "env": [{"value": "b"}, {"value": "c"}], "blank": [{"password": ""}], "earlier": "d",
        });
        let mut masked = settings.clone();
        for pointer in
            ["/auth/password", "/auth/token", "/auth/apiKey", "/only/token", "/env/0/value", "/blank/0/password"]
        {
            *masked.pointer_mut(pointer).unwrap() = REDACTED.into();
        }
        let parts = SplitSettings::new(settings.as_object().unwrap(), &masked, &json!({"earlier": "e"}));
        let mut merged = Value::from(parts.secret);
        assert_eq!(
            merged,
            json!({"auth": {"password": "a"}, "only": {"token": 7}, "env": settings["env"], "earlier": "d"})
        );
        merge(&mut merged, &parts.public.into());
        assert_eq!(merged, settings);
    }

    #[test]
    fn the_operator_reads_any_password_as_it_was_given() {
        let id = ApplicationId::new("shop", "web").unwrap();
        let texts = ["0123456", "yes", " a\n\tb\r\n", "\"'\\ #: {", "\u{0}\u{7f}\u{85}\u{2028}\u{feff}ü🔑"];
        for password in texts.map(Value::from).into_iter().chain([json!(9_007_199_254_740_993_u64), json!(1.5)]) {
            let settings = json!({"password": password});
            assert_eq!(read(&object(&id, &new_name(&id, 1), &settings).unwrap()).unwrap(), settings);
        }
    }

    #[test]
    fn the_entry_keeps_its_place_among_the_sources() {
        let entry = |name: &str| json!({"kind": "Secret", "name": name});
        let [first, second] = ["barbless-settings.web.1", "barbless-settings.web.2"];
        let mut spec = json!({"settingsFrom": [entry("before")]});
        refer_to(&mut spec, Some(first));
        spec["settingsFrom"].as_array_mut().unwrap().push(entry("after"));
        refer_to(&mut spec, Some(second));
        assert_eq!(spec["settingsFrom"], json!([entry("before"), entry(second), entry("after")]));
        assert_eq!(name_in(&spec), Some(second));

        let mut spec = json!({"settingsFrom": [entry(first)]});
        assert!(!has_other_sources(&spec));
        refer_to(&mut spec, None);
        assert_eq!(spec, json!({}));
    }
}
