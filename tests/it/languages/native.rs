//! Compares the Go hook in the sandbox with the same source as a process.

use std::fs;
use std::path::Path;
use std::process::Command;

use serde_json::{Value, json};

use super::{results, write};
use crate::support::text;

/// Runs the hook as addon-operator would. Returns its error, or the content of its output files.
fn run_natively(program: &Path, index: usize, action: &str) -> Result<[Vec<Value>; 3], String> {
    let folder = tempfile::tempdir().unwrap();
    let snapshots = json!([{"snapshots": {"inputs": [{"filterResult": "one"}, {"filterResult": "two"}]}}]);
    let inputs = [
        ("BINDING_CONTEXT_PATH", snapshots),
        ("VALUES_PATH", json!({"action": action, "internal": {"old": 1, "kept": "é"}})),
        ("CONFIG_VALUES_PATH", json!({"action": action})),
    ];
    let outputs = ["KUBERNETES_PATCH_PATH", "VALUES_JSON_PATCH_PATH", "METRICS_PATH"];
    let mut command = Command::new(program);
    command.args(["hook", "run", &index.to_string()]).current_dir(folder.path());
    for (name, content) in
        inputs.map(|(name, it)| (name, it.to_string())).into_iter().chain(outputs.map(|it| (it, String::new())))
    {
        write(&folder.path().join(name), content);
        command.env(name, folder.path().join(name));
    }
    let output = command.output().unwrap();
    if !output.status.success() {
        return Err(text(&output.stderr));
    }
    Ok(outputs.map(|name| {
        let content = fs::read_to_string(folder.path().join(name)).unwrap();
        let values = serde_json::Deserializer::from_str(&content).into_iter::<Value>().map(Result::unwrap);
        values.flat_map(|it| it.as_array().cloned().unwrap_or_else(|| vec![it])).collect()
    }))
}

pub(super) fn compare(package: &Path) {
    let folder = tempfile::tempdir().unwrap();
    let program = folder.path().join("hooks");
    let built =
        Command::new("go").args(["build", "-o"]).arg(&program).current_dir(package.join("hooks/go")).output().unwrap();
    assert!(built.status.success(), "{}", text(&built.stderr));
    let config: Value =
        serde_json::from_slice(&Command::new(&program).args(["hook", "config"]).output().unwrap().stdout).unwrap();
    let is_ours = |hook: &Value| hook["kubernetes"][0]["name"] == "inputs";
    let index = config["hooks"].as_array().unwrap().iter().position(is_ours).unwrap();

    let actions = ["values", "operations", "error"];
    let cases = actions.map(|action| {
        let projections = ["one", "two"].map(|word| json!({"name": word, "projection": word}));
        json!({"name": action, "hook": "conformance", "settings": {"action": action},
            "values": {"internal": {"old": 1, "kept": "é"}}, "snapshots": {"inputs": {"projections": projections}}})
    });
    let mut compared = 0;
    for (action, ours) in actions.into_iter().zip(results(package, &json!(cases))) {
        let [operations, values, metrics] = match run_natively(&program, index, action) {
            Ok(outputs) => outputs,
            Err(error) => {
                assert!(error.contains(ours["error"]["message"].as_str().unwrap()), "{error}");
                continue;
            }
        };
        let list = |key: &str| ours[key].as_array().cloned().unwrap_or_default();
        assert_eq!((operations.len(), metrics.len()), (list("operations").len(), list("metrics").len()));
        for (native, ours) in operations.iter().zip(list("operations")) {
            let verb = ours["operation"].as_str().unwrap().replace('-', "");
            assert!(native["operation"].as_str().unwrap().to_lowercase().starts_with(&verb), "{native} {ours}");
            assert_eq!(native["object"]["metadata"]["name"], ours["object"]["metadata"]["name"]);
            assert_eq!(native.get("mergePatch").or(native.get("jsonPatch")), ours.get("patch"));
            assert_eq!(native.get("jqFilter"), ours.get("program"));
            assert!(native.get("name").is_none_or(|name| *name == ours["target"]["name"]), "{native} {ours}");
        }
        for (native, ours) in metrics.iter().zip(list("metrics")) {
            assert_eq!((&native["name"], native["value"].as_f64()), (&ours["name"], ours["value"].as_f64()));
        }
        for patch in &values {
            assert_eq!(ours["values"].pointer(patch["path"].as_str().unwrap()), Some(&patch["value"]), "{patch}");
        }
        compared += operations.len() + values.len() + metrics.len();
    }
    assert_eq!(compared, 12);
}
