//! Certificates, password hashes and the settings check, which `tests/languages/README.md` specifies.

use std::path::Path;

use serde_json::{Value, json};

use super::{fails, results, without_sources, write};

/// The languages whose conformance hook implements them.
pub(super) const LANGUAGES: &[&str] = &[
    // One on each line.
    "go",
    "python",
    "rust",
    "typescript",
];

fn merge(target: &mut Value, changes: &Value) {
    match changes.as_object() {
        Some(members) => members.iter().for_each(|(name, value)| merge(&mut target[name], value)),
        None => target.clone_from(changes),
    }
}

/// The values below `internal` after each run. A run is given as its action, its date and those values before it.
fn internal_after<const N: usize>(package: &Path, runs: [(&str, &str, &Value); N]) -> [Value; N] {
    let cases = runs.iter().enumerate().map(|(index, (action, date, internal))| {
        json!({
            "name": format!("run {index}"), "hook": "conformance", "settings": {"action": action},
            "values": {"internal": internal}, "now": format!("{date}T00:00:00Z"), "seed": format!("{date} {index}"),
        })
    });
    let results = results(package, &Value::from_iter(cases));
    std::array::from_fn(|index| {
        assert!(results[index]["error"].is_null(), "{}", results[index]);
        // A result lists only the values that the run has set.
        let mut after = runs[index].2.clone();
        merge(&mut after, results[index]["values"].get("internal").unwrap_or(&json!({})));
        after
    })
}

pub(super) fn check(package: &Path) {
    let (names, password) = (json!({"dnsName": "web.example.com"}), json!({"password": "correct horse"}));
    let [first, hashed] =
        internal_after(package, [("certificates", "2030-01-01", &names), ("password", "2030-01-01", &password)]);
    let text = |value: &Value| value.as_str().unwrap().to_owned();
    let ca = text(&first["tls"]["ca"]["certificate"]);
    assert!(ca.starts_with("-----BEGIN CERTIFICATE-----") && first["tls"]["caBundle"] == ca, "{first}");
    assert!(text(&hashed["hash"]).starts_with("$2a$10$") && hashed["matched"] == false, "{hashed}");

    let mut renamed = first.clone();
    renamed["dnsName"] = json!("shop.example.com");
    let [kept, renewed, renamed, rotated, verified] = internal_after(
        package,
        [
            ("certificates", "2030-11-01", &first),
            ("certificates", "2030-12-15", &first),
            ("certificates", "2030-01-02", &renamed),
            ("certificates", "2039-12-15", &first),
            ("password", "2030-01-02", &hashed),
        ],
    );
    let unchanged =
        |after: &Value| ["/tls/ca", "/tls/leaf", "/client"].map(|it| after.pointer(it) == first.pointer(it));
    assert_eq!(kept, first);
    assert_eq!(unchanged(&renewed), [true, false, false]);
    assert_eq!(unchanged(&renamed), [true, false, true]);
    assert_eq!(unchanged(&rotated), [false, false, false]);
    let bundle = text(&rotated["tls"]["caBundle"]);
    assert!(bundle.contains(&ca) && bundle.contains(&text(&rotated["tls"]["ca"]["certificate"])), "{bundle}");
    assert_eq!((&verified["matched"], &verified["hash"]), (&json!(true), &hashed["hash"]));

    let package = without_sources(package);
    write(&package.path().join("dev.yaml"), "settings: {action: rejected}");
    // `plan` may be the first command that compiles the component with Cranelift.
    fails("plan", package.path(), &["--timeout", "900"], &["SettingsRejected", "no such action"]);
}
