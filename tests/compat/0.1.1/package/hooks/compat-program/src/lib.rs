//! A hook in the file formats of addon-operator. It is written in Rust, because a Go or Python component has megabytes.

wit_bindgen::generate!({
    path: "../../../../../../wit",
    inline: "package test:compat; world program { export barbless:hooks/process-hooks@0.1.1; }",
    world: "test:compat/program",
    generate_all,
});

use exports::barbless::hooks::process_hooks::{Guest, HookConfig, Request, Response};

const CONFIG: &str = r#"
configVersion: v1
beforeHelm: 30
kubernetes:
  - name: inputs
    apiVersion: v1
    kind: ConfigMap
    labelSelector: {matchLabels: {example.com/input: "true"}}
    executeHookOnEvent: []
    executeHookOnSynchronization: false
"#;

struct Program;

impl Guest for Program {
    fn config() -> Vec<HookConfig> {
        vec![HookConfig { name: "program".into(), config: CONFIG.into() }]
    }

    fn run(request: Request) -> Response {
        let inputs: usize = request.snapshots.iter().map(|snapshot| snapshot.objects.lines().count()).sum();
        let is_complete = request.binding_context.contains("beforeHelm")
            && request.values.contains("\"token\"")
            && request.config_values.contains("\"apiKey\"");
        Response {
            error: (!is_complete).then(|| "the request is incomplete".into()),
            operations: String::new(),
            values: format!(r#"[{{"op": "add", "path": "/internal/program", "value": "{inputs} input"}}]"#),
            config_values: String::new(),
            metrics: r#"{"name": "program_runs_total", "action": "add", "value": 1}"#.into(),
            review: String::new(),
        }
    }
}

export!(Program);
