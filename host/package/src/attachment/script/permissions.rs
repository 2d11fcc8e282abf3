//! Reads and extends the call `requestPermissions([...])` of a script. It starts a line, and its argument is a literal.

use serde::Deserialize;
use serde_json::Value;
use serde_json::json;

use crate::failure::Failure;
use crate::grant::Permission;
use crate::reason::Code;
use crate::run::external::http::HostPattern;

const CALL: &str = "requestPermissions(";
const IMPORT: &str = "import { requestPermissions } from \"barbless\";";

/// Whether a script has the call.
#[must_use]
pub fn is_requested(script: &str) -> bool {
    arguments(script).next().is_some()
}

/// The position of the argument of each call.
fn arguments(script: &str) -> impl Iterator<Item = usize> {
    let before = |start: usize| script[..start].trim_end_matches([' ', '\t', '\u{feff}']).chars().next_back();
    let calls = script.match_indices(CALL).filter(move |(start, _)| before(*start).is_none_or(|it| it == '\n'));
    // A script can have a function of its own with that name.
    let is_imported = is_imported(script);
    calls.filter(move |_| is_imported).map(|(start, _)| start + CALL.len())
}

fn is_imported(script: &str) -> bool {
    let mut lists = script.split("import").filter_map(|statement| statement.split_once('}'));
    lists.any(|(names, rest)| {
        let module = rest.trim_start().strip_prefix("from").and_then(|it| it.split(['"', '\'']).nth(1));
        module == Some("barbless") && names.contains("requestPermissions")
    })
}

/// An item of the call that is about HTTP.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct HostRequest {
    http_hosts: Vec<HostPattern>,
}

/// The HTTP hosts that a script requests. [`read`] reports an invalid call.
#[must_use]
pub fn http_hosts(script: &str) -> Vec<HostPattern> {
    parse("", script).map(|(_, hosts)| hosts).unwrap_or_default()
}

/// The permissions that a script requests.
///
/// # Errors
/// `BadAttachment`, with the line of the call.
pub fn read(file: &str, script: &str) -> Result<Vec<Permission>, Failure> {
    Ok(parse(file, script)?.0)
}

fn parse(file: &str, script: &str) -> Result<(Vec<Permission>, Vec<HostPattern>), Failure> {
    let invalid = |position: usize, why: &str| {
        let line = script[..position].lines().count();
        Code::BadAttachment.failure(format!("{file}:{line}: requestPermissions: {why}")).hint(
            r#"it is read before the script runs; write requestPermissions([{ apiGroups: [""], kinds: ["ConfigMap"], verbs: ["watch"] }]);"#,
        )
    };
    let mut calls = arguments(script);
    let Some(start) = calls.next() else { return Ok(Default::default()) };
    if let Some(second) = calls.next() {
        return Err(invalid(second, "a script can have only one call"));
    }
    let list = to_json(&script[start..]).and_then(|it| serde_json::from_str::<Vec<Value>>(&it).ok());
    let list =
        list.ok_or_else(|| invalid(start, "the argument must be a literal list, without variables or expressions"))?;
    let (hosts, others): (Vec<_>, Vec<_>) = list.into_iter().partition(|it| it.get("httpHosts").is_some());
    let hosts = Vec::<HostRequest>::deserialize(Value::from(hosts)).map_err(|it| invalid(start, &it.to_string()))?;
    let permissions = serde_json::from_value(others.into()).map_err(|it| invalid(start, &it.to_string()))?;
    Ok((permissions, hosts.into_iter().flat_map(|it| it.http_hosts).collect()))
}

/// Translates a JavaScript literal that is followed by `)`.
fn to_json(mut rest: &str) -> Option<String> {
    let mut json = String::new();
    loop {
        rest = rest.trim_start();
        let first = rest.chars().next()?;
        let tail = &rest[first.len_utf8()..];
        if matches!(first, ']' | '}' | ')') && json.ends_with(',') {
            json.pop();
        }
        rest = match first {
            ')' => return Some(json),
            '/' if tail.starts_with('/') => tail.split_once(['\n', '\r', '\u{2028}', '\u{2029}'])?.1,
            '/' => tail.strip_prefix('*')?.split_once("*/")?.1,
            '[' | ']' | '{' | '}' | ',' | ':' => {
                json.push(first);
                tail
            }
            '"' | '\'' => {
                let (text, tail) = tail.split_once(first).filter(|(text, _)| !text.contains('\\'))?;
                json += &json!(text).to_string();
                tail
            }
            _ => {
                let (word, tail) =
                    rest.split_at(rest.find(|it: char| !it.is_ascii_alphabetic()).filter(|end| *end > 0)?);
                json += &if tail.trim_start().starts_with(':') { json!(word).to_string() } else { word.to_owned() };
                tail
            }
        };
    }
}

/// The lines with which a script requests these permissions.
#[must_use]
pub fn statement(permissions: &[Permission]) -> String {
    format!("{IMPORT}\n{CALL}[{}\n]);\n", items(permissions))
}

fn items(permissions: &[Permission]) -> String {
    permissions.iter().map(|it| format!("\n  {},", literal(it))).collect()
}

/// A permission in JavaScript, which is valid YAML too.
pub(crate) fn literal(permission: &Permission) -> String {
    let document = json!(permission);
    let keys = ["apiGroups", "kinds", "verbs", "names", "namespaces", "cluster"];
    let fields =
        keys.iter().filter_map(|key| Some(format!("{key}: {}", document.get(key)?).replace("\",\"", "\", \"")));
    format!("{{ {} }}", Vec::from_iter(fields).join(", "))
}

/// The script with these permissions added. Text is only inserted. `None` if the result would not request them.
#[must_use]
pub fn add(script: &str, missing: &[Permission]) -> Option<String> {
    let (position, new) = match arguments(script).next() {
        Some(start) => (start + script[start..].find('[')? + 1, items(missing)),
        None => {
            let after_import = end_of_sdk_import(script)?;
            let skipped = if is_imported(script) { IMPORT.len() } else { 0 };
            (after_import, statement(missing).split_off(skipped))
        }
    };
    let mut edited = script.to_owned();
    edited.insert_str(position, &if script.contains("\r\n") { new.replace('\n', "\r\n") } else { new });
    (read("", &edited).ok()? == [missing, &read("", script).ok()?].concat()).then_some(edited)
}

/// The end of the last line that ends an import from the SDK. Without one, the start of the code.
fn end_of_sdk_import(script: &str) -> Option<usize> {
    let mut found = if script.starts_with("#!") { script.find('\n')? + 1 } else { 0 };
    let mut end = 0;
    for line in script.split_inclusive('\n') {
        end += line.len();
        let module =
            line.trim_end().trim_end_matches(';').rsplit_once(" from ").map(|it| it.1.trim_matches(['"', '\'']));
        let is_import = line.starts_with("import ") || line.starts_with("} from ");
        if is_import
            && line.ends_with('\n')
            && module.is_some_and(|it| it.starts_with("barbless") && !it.contains(['"', '\'']))
        {
            found = end;
        }
    }
    Some(found)
}
