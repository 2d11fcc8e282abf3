//! Stands in for a Go or Python component, which takes minutes to build.
//!
//! The value `program.HOOK` has the texts `operations` and `values` that the hook returns. In `values`, `$color` stands for
//! the value `/internal/color` at the root of the hook's input.

wit_bindgen::generate!({
    path: "../../../wit",
    inline: "package test:program; world program { export barbless:hooks/process-hooks@0.2.2; }",
    world: "test:program/program",
    generate_all,
});

use exports::barbless::hooks::process_hooks::{Guest, HookConfig, Request, Response};
use serde_json::Value;

const HOOKS: [(&str, &str); 2] = [("install", "beforeHelm"), ("cleanup", "afterDeleteHelm")];

struct Program;

impl Guest for Program {
    fn config() -> Vec<HookConfig> {
        let config = |stage| format!("{{configVersion: v1, {stage}: 1}}");
        HOOKS.map(|(name, stage)| HookConfig { name: name.into(), config: config(stage) }).into()
    }

    fn run(request: Request) -> Response {
        let values: Value = serde_json::from_str(&request.values).unwrap_or_default();
        // The values of a module can be below its key.
        let mut places = [&values].into_iter().chain(values.as_object().into_iter().flat_map(|it| it.values()));
        let program = places.find_map(|it| it.get("program")).unwrap_or(&Value::Null);
        let text = |file: &str| program[HOOKS[request.hook as usize].0][file].as_str().unwrap_or_default().to_owned();
        Response {
            error: None,
            operations: text("operations"),
            values: text("values").replace("$color", values["internal"]["color"].as_str().unwrap_or("unseen")),
            config_values: String::new(),
            metrics: String::new(),
            review: String::new(),
        }
    }
}

export!(Program);
