//! Attached scripts, patches and extensions in the commands that need no cluster.

mod edits;
mod extensions;
mod kustomize;
mod lone_file;
mod post_render;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use serde_json::Value;

use crate::support::{isolated_command, skip_without, text};

const LABEL: &str =
    r#"ctx.edit("Deployment", (object) => { object.metadata.labels = { ...object.metadata.labels, team: "shop" }; });"#;
const OBJECTS: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {tier: front}}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      serviceAccountName: web
      containers:
        - {name: web, image: nginx, env: [{name: STEP, value: "1"}], envFrom: [{configMapRef: {name: web}}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: web, annotations: {note: a}}
data: {word: "yes"}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ports: [{name: secure, port: 443, targetPort: https}]}
"#;

/// A folder in which programs run. It has the chart `chart`, whose only template is also their standard input.
struct Workspace(tempfile::TempDir);

struct Printed {
    stdout: String,
    stderr: String,
}

impl Workspace {
    fn new(objects: &str) -> Self {
        let workspace = Self(tempfile::tempdir().unwrap());
        workspace.write("chart/Chart.yaml", "{apiVersion: v2, name: chart, version: 1.0.0}");
        workspace.write("chart/templates/all.yaml", objects);
        workspace
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write(&self, name: &str, content: &str) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
    }

    /// Writes `team.js`. The body starts in line 3.
    fn script(&self, stage: &str, body: &str) {
        self.write(
            "team.js",
            &format!(
                "import {{ hook }} from 'barbless';\nhook('a', {{ {stage}: 1 }}, async (ctx) => {{\n{body}\n}});\n"
            ),
        );
    }

    fn command(&self, line: &str) -> Command {
        let mut words = line.split(' ');
        let mut command = isolated_command(words.next().unwrap());
        let binaries = Path::new(env!("CARGO_BIN_EXE_barbless")).parent().unwrap();
        command
            .args(words)
            .current_dir(self.path(""))
            .stdin(fs::File::open(self.path("chart/templates/all.yaml")).unwrap());
        command.env("PATH", format!("{}:{}", binaries.display(), std::env::var("PATH").unwrap()));
        command.env("XDG_CACHE_HOME", env!("CARGO_TARGET_TMPDIR")).env("XDG_DATA_HOME", self.path("home"));
        command
    }

    #[track_caller]
    fn run(&self, line: &str, code: i32) -> Printed {
        let output = self.command(line).output().unwrap();
        let printed = Printed { stdout: text(&output.stdout), stderr: text(&output.stderr) };
        assert_eq!(output.status.code(), Some(code), "{line}: {}{}", printed.stdout, printed.stderr);
        printed
    }
}

impl Printed {
    fn objects(&self) -> Vec<Value> {
        objects(&self.stdout)
    }

    #[track_caller]
    fn has(&self, part: &str) -> &Self {
        assert!(
            self.stdout.contains(part) || self.stderr.contains(part),
            "no {part:?} in {}{}",
            self.stdout,
            self.stderr
        );
        self
    }
}

/// By kind and name.
fn objects(stream: &str) -> Vec<Value> {
    let mut all = Vec::from_iter(barbless_template::stream::read("", stream).unwrap().into_iter().map(|it| it.object));
    all.sort_by_key(|it| (it["kind"].to_string(), it["metadata"]["name"].to_string()));
    all
}

#[test]
fn lint_takes_the_value_flags() {
    let workspace = Workspace::new("{{ if not .Values.word }}{{ fail \"no word\" }}{{ end }}");
    workspace.write("a.yaml", "word: a");
    workspace.run("barbless lint chart", 1).has("no word");
    for flags in ["--set word=a", "-f a.yaml", "--settings a.yaml"] {
        workspace.run(&format!("barbless lint chart {flags}"), 0);
    }
}

#[test]
fn a_package_reads_octal_settings_and_refuses_encrypted_values() {
    let workspace = Workspace::new(
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: a}, data: {mode: 'is {{ .Values.mode }}'} }",
    );
    workspace.write("a.yaml", "mode: 0644");
    workspace.write("chart/secret-values.yaml", "password: 1000abcd");
    workspace.run("barbless render chart -f a.yaml", 0).has("is 420");
    workspace.write("chart/package.yaml", "{type: Application, name: chart, version: 1.0.0}");
    workspace.write("chart/openapi/settings.yaml", "{type: object, properties: {mode: {type: integer}}}");
    workspace.run("barbless render chart -f a.yaml", 1).has("SecretValuesNotSupported");
    fs::remove_file(workspace.path("chart/secret-values.yaml")).unwrap();
    workspace.run("barbless render chart -f a.yaml", 0).has("is 420");
}

#[test]
fn a_plan_prints_the_remedy_of_a_denial_once() {
    let workspace = Workspace::new(OBJECTS);
    workspace.script("beforeHelm", "ctx.patches.delete({ apiVersion: 'v1', kind: 'ConfigMap', name: 'old' });");
    let Printed { stdout, stderr } = workspace.run("barbless plan chart --no-cluster --attach team.js", 6);
    assert_eq!((stdout + &stderr).matches("requestPermissions([").count(), 1);
}
