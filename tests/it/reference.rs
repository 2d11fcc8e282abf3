//! Generates the pages of `docs/reference` that derive from the code, and fails if a committed page differs.
//!
//! With `BARBLESS_UPDATE_DOCS=1` the tests rewrite the pages instead.

use std::collections::{BTreeMap, BTreeSet};

use barbless::cli::Cli;
use barbless_engine::report::Exit;
use barbless_package::reason::{AREAS, ExitClass};
use barbless_package::run::metrics::Metrics;
use barbless_package::run::{Measurement, MetricKind, RunRecord};
use clap::{Arg, ArgAction, Command, CommandFactory as _};
use serde_json::{Value, json};
use tower::ServiceExt as _;

use crate::support::{TestPlatform, eventually, module, root, text, with_guest, witnessed};

const REGENERATE: &str = "BARBLESS_UPDATE_DOCS=1 cargo test --workspace --test it reference::";

/// Compares a page with these blocks of Markdown, or rewrites it.
fn check(name: &str, blocks: &[String]) {
    let path = root().join("docs/reference").join(name);
    let page = format!("<!-- Generated. To update: {REGENERATE} -->\n\n{}\n", blocks.join("\n\n"));
    if std::env::var_os("BARBLESS_UPDATE_DOCS").is_some_and(|it| it == "1") {
        return std::fs::write(path, page).unwrap();
    }
    let committed = std::fs::read_to_string(path).unwrap_or_default();
    let diff = similar::TextDiff::from_lines(&committed, &page);
    assert!(committed == page, "docs/reference/{name} is stale; run {REGENERATE}\n{}", diff.unified_diff());
}

/// Keeps `<name>` outside of code spans from being read as HTML.
fn escaped(text: &str) -> String {
    let parts = text.split('`').enumerate();
    let parts = parts.map(|(index, part)| if index % 2 == 0 { part.replace('<', "\\<") } else { part.to_owned() });
    parts.collect::<Vec<_>>().join("`")
}

/// A Markdown table, without the columns that are empty in every row.
fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let rows: Vec<_> = rows.into_iter().collect();
    let used: Vec<usize> = (0..N).filter(|column| rows.iter().any(|row| !row[*column].is_empty())).collect();
    let cell = |text: &str| escaped(&text.split_whitespace().collect::<Vec<_>>().join(" ")).replace('|', "\\|");
    let line = |row: [String; N]| format!("| {} |", Vec::from_iter(used.iter().map(|it| cell(&row[*it]))).join(" | "));
    let head = [header, ["---"; N]].map(|row| row.map(str::to_owned));
    Vec::from_iter(head.into_iter().chain(rows).map(line)).join("\n")
}

fn code_spans(words: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    Vec::from_iter(words.into_iter().map(|word| format!("`{word}`"))).join(", ")
}

/// A description as a sentence, followed by the values that are allowed.
fn described(description: &str, values: &str) -> String {
    let stop = if description.is_empty() || description.ends_with('.') { "" } else { "." };
    if values.is_empty() { format!("{description}{stop}") } else { format!("{description}{stop} Values: {values}.") }
}

const ERROR_FORMAT: &str = "\
# Errors and reason codes

## Error format

A command that fails writes one error to standard error. The place and the `help` line are optional.

```text
error[Code]: place: what failed and why
  help: what to do
```

`Code` is a reason code. The same codes appear in conditions, Events, run records and the `error.code` field of logs.
A released code is never removed or renamed, so scripts should match the code and not the message.

## Exit codes";

const EXIT_RULES: &str = "\
A reason code exits 1 unless its row below has another exit code. In addition:

* Codes from outside Barbless are not listed and exit 1: the code of an error that a hook returns, and the reason in an
  API server's `Status`. Commands that query a running operator exit 2 when the API server responds with 400, and 6
  with 401 or 403.
* An error in a file that is given as an argument, such as a values file or a test file, usually exits 2.
* `barbless plan` exits 6 if any problem of the plan is a denial, and 1 if it has only other problems.
* When the operator renders an application for `barbless render`, every rendering error exits 1, including a denial.";

#[test]
fn errors() {
    let exits = [
        (Exit::Ok, "Success."),
        (Exit::Failed, "Any failure without an exit code of its own."),
        (Exit::Usage, "An argument, or a file given as one, is invalid."),
        (Exit::Difference, "`plan` or `replay` found a difference."),
        (Exit::TimedOut, "The command timed out."),
        (Exit::NotFound, "Something that the command names does not exist."),
        (Exit::Denied, "Denied by a grant or by RBAC."),
        (Exit::ChecksFailed, "Test cases or checks failed in `test`, `health` or `inspect`."),
        (Exit::Interrupted, "Interrupted by the user."),
    ];
    let exits = table(["Exit code", "Meaning"], exits.map(|(exit, it)| [exit.code().to_string(), it.to_owned()]));
    let mut blocks = vec![ERROR_FORMAT.to_owned(), exits, EXIT_RULES.to_owned()];
    for area in AREAS {
        let all_exit_1 = area.reasons.iter().all(|it| it.exit == ExitClass::Failed && it.exit_exception.is_none());
        let rows = area.reasons.iter().map(|it| {
            let exit = match (Exit::from(it.exit).code(), it.exit_exception) {
                _ if all_exit_1 => String::new(),
                (code, Some(exception)) => format!("{code} ({exception})"),
                (code, None) => code.to_string(),
            };
            [format!("`{}`", it.code), it.meaning.to_owned(), it.remedy.unwrap_or_default().to_owned(), exit]
        });
        blocks.push(format!("## {}", area.title));
        blocks.push(table(["Code", "Meaning", "What to do", "Exit code"], rows));
    }
    check("errors.md", &blocks);
}

fn argument_row(argument: &Arg) -> [String; 4] {
    let short = argument.get_short().filter(|_| argument.get_long().is_some()).map(|it| format!("-{it}"));
    let aliases = argument.get_visible_aliases().into_iter().flatten().map(|it| format!("--{it}"));
    let names = code_spans(short.into_iter().chain([argument.to_string()]).chain(aliases));
    let help = argument.get_long_help().or(argument.get_help()).map(ToString::to_string).unwrap_or_default();
    let values = argument.get_possible_values();
    let values = code_spans(values.iter().filter(|it| !it.is_hide_set()).map(|it| it.get_name()));
    let repeats = matches!(argument.get_action(), ArgAction::Append) && !argument.is_positional();
    let description = described(&help, &values) + if repeats { " Can be repeated." } else { "" };
    let defaults = argument.get_default_values().iter().filter(|_| argument.get_action().takes_values());
    let defaults = code_spans(defaults.filter(|it| !it.is_empty()).map(|it| it.display()));
    [names, description, defaults, code_spans(argument.get_env().map(|it| it.display()))]
}

/// Adds the section of a command and those of its subcommands. Global options are listed where they are declared.
fn command_sections(command: &Command, parent: Option<&Command>, blocks: &mut Vec<String>) {
    let name = |command: &Command| command.get_bin_name().unwrap_or(command.get_name()).to_owned();
    let about = |text: Option<&clap::builder::StyledStr>| described(&text.cloned().unwrap_or_default().to_string(), "");
    let usage = command.clone().render_usage().to_string();
    blocks.push(format!("## {}", name(command)));
    blocks.push(escaped(&about(command.get_long_about().or(command.get_about()))));
    blocks.push(format!("```text\n{usage}\n```"));

    let is_inherited = |it: &Arg| it.is_global_set() && parent.is_some_and(|up| up.get_arguments().any(|up| up == it));
    let is_listed = |it: &&Arg| {
        let is_built_in = matches!(it.get_action(), ArgAction::Help | ArgAction::Version);
        !it.is_hide_set() && !is_built_in && !is_inherited(it)
    };
    let arguments = command.get_positionals().chain(command.get_arguments().filter(|it| !it.is_positional()));
    let rows = Vec::from_iter(arguments.filter(is_listed).map(argument_row));
    if !rows.is_empty() {
        blocks.push(table(["Argument", "Description", "Default", "Environment variable"], rows));
    }
    let subcommands =
        Vec::from_iter(command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help"));
    if !subcommands.is_empty() {
        let link = |it: &Command| format!("[`{}`](#{})", it.get_name(), name(it).replace(' ', "-"));
        blocks.push(table(["Command", "Description"], subcommands.iter().map(|it| [link(it), about(it.get_about())])));
    }
    for subcommand in subcommands {
        command_sections(subcommand, Some(command), blocks);
    }
}

const CLI_INTRODUCTION: &str = "\
# Command line

Every command accepts `--help` and the options of `barbless` itself. Data goes to standard output, and everything else to
standard error. [Errors and reason codes](errors.md) lists the exit codes.";

#[test]
fn cli() {
    let mut command = Cli::command();
    command.build();
    let mut blocks = vec![CLI_INTRODUCTION.to_owned()];
    command_sections(&command, None, &mut blocks);
    check("cli.md", &blocks);
}

fn type_of(schema: &Value) -> String {
    match schema["type"].as_str() {
        Some("array") => format!("array of {}", type_of(&schema["items"])),
        Some("object") if schema["additionalProperties"].is_object() => {
            format!("map of {}", type_of(&schema["additionalProperties"]))
        }
        Some(name) => name.to_owned(),
        None if schema["x-kubernetes-int-or-string"] == true => "integer or string".to_owned(),
        None => "any".to_owned(),
    }
}

/// Adds a row for every field below a schema.
fn field_rows(path: &str, schema: &Value, rows: &mut Vec<[String; 5]>) {
    let plain = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    for (name, field) in schema["properties"].as_object().into_iter().flatten() {
        let path = if path.is_empty() { name.clone() } else { format!("{path}.{name}") };
        let is_required = schema["required"].as_array().is_some_and(|it| it.contains(&json!(name)));
        let values = field["enum"].as_array().or(field["items"]["enum"].as_array());
        let values = code_spans(values.into_iter().flatten().filter(|it| !it.is_null()).map(plain));
        rows.push([
            format!("`{path}`"),
            type_of(field),
            if is_required { "yes" } else { "" }.to_owned(),
            code_spans(field.get("default").map(plain).map(|it| if it.is_empty() { "\"\"".to_owned() } else { it })),
            described(field["description"].as_str().unwrap_or_default(), &values),
        ]);
        field_rows(&path, field, rows);
    }
    for (key, suffix) in [("items", "[]"), ("additionalProperties", ".*")] {
        if let Some(element) = schema.get(key) {
            field_rows(&format!("{path}{suffix}"), element, rows);
        }
    }
}

const CRDS_INTRODUCTION: &str = "\
# Custom resources

`barbless crds` prints these CRDs as YAML, including their bounds and validation rules. In a field's path, `[]` stands for
an item of an array and `*` for a key of a map. A required field must be set whenever its parent is.";

#[test]
fn crds() {
    let mut blocks = vec![CRDS_INTRODUCTION.to_owned()];
    for crd in barbless_cluster::crds() {
        let text = |value: &Value| value.as_str().unwrap().to_owned();
        let spec = &crd["spec"];
        blocks.push(format!("## {}", text(&spec["names"]["kind"])));
        for version in spec["versions"].as_array().unwrap() {
            let [group, name, scope] = [&spec["group"], &version["name"], &spec["scope"]].map(text);
            blocks.push(format!("API version `{group}/{name}`, scope `{scope}`."));
            let mut rows = Vec::new();
            field_rows("", &version["schema"]["openAPIV3Schema"], &mut rows);
            blocks.push(table(["Field", "Type", "Required", "Default", "Description"], rows));
        }
    }
    check("crds.md", &blocks);
}

#[derive(Debug, Default)]
struct Metric {
    kind: String,
    labels: BTreeSet<String>,
    help: String,
}

/// Reads the text format of Prometheus, in which a metric's series follow its `HELP` and `TYPE` lines.
fn parse_metrics(page: &str) -> BTreeMap<String, Metric> {
    let mut metrics = BTreeMap::new();
    for block in page.split("# HELP ").skip(1) {
        let mut lines = block.lines();
        let (name, help) = lines.next().unwrap().split_once(' ').unwrap();
        let kind = lines.next().unwrap().rsplit(' ').next().unwrap().to_owned();
        let pairs = lines.filter_map(|line| line.split_once('{')).flat_map(|(_, labels)| labels.split("\","));
        let labels = pairs.filter_map(|pair| pair.split_once('=')).map(|(label, _)| label.to_owned());
        let labels = labels.filter(|label| label != "le").collect();
        metrics.insert(name.to_owned(), Metric { kind, labels, help: help.to_owned() });
    }
    metrics
}

/// The metrics of a run that also had a measurement dropped, which no test guest brings about.
fn metrics_of_run(record: &RunRecord) -> BTreeMap<String, Metric> {
    let labels = ["job", "exported_job"].map(|label| (label.to_owned(), String::new())).into();
    let dropped = Measurement { name: "colliding_labels".to_owned(), kind: MetricKind::Gauge, value: 1.0, labels };
    let mut metrics = Metrics::default();
    metrics.ran(&RunRecord { metrics: vec![dropped], ..record.clone() });
    let described = metrics.host().map(|(metric, mut series)| {
        let first = series.next().unwrap();
        let kind = json!(first.value.kind()).as_str().unwrap().to_owned();
        let name = format!("{}{}", metric.name(), if kind == "counter" { "_total" } else { "" });
        let labels = first.labels.iter().map(|(label, _)| (*label).to_owned()).collect();
        (name, Metric { kind, labels, help: metric.help().to_owned() })
    });
    described.collect()
}

/// A metric is exported only once it has a series, so this runs an operator with a module, a webhook and an application.
/// It waits for the released metrics and for every `barbless_` name in the source: a new metric needs a series here.
async fn exported_metrics() -> BTreeMap<String, Metric> {
    let platform = TestPlatform::new().await;
    let env = &platform.env;
    let throttled = json!({"packages": ["busy"], "asRequested": true, "limits": {"runsPerMinute": 1}});
    platform
        .grant(&json!([throttled, {"modules": ["*"], "asRequested": true}, {"packages": ["*"], "asRequested": true}]));
    let each_second = [("quiet", "schedule: [{name: often, crontab: '* * * * * *'}]")];
    env.publish(&with_guest(crate::support::plain("busy", "1.0.0", ""), "scripted", &each_second));
    env.install("busy", "busy", json!({})).await;
    let policy = module("policy", "permissions: [{apiGroups: [''], kinds: [ServiceAccount], verbs: [validate]}]");
    let webhook = "kubernetesValidating: [{name: quiet.example.com, failurePolicy: Ignore, \
        rules: [{apiGroups: [''], apiVersions: [v1], operations: [CREATE], resources: [serviceaccounts]}]}]";
    platform.put("modules/policy", &with_guest(policy, "scripted", &[("quiet", webhook)]));
    // A ConfigMap has no health check.
    let service = "{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}";
    env.publish(&witnessed("web", "1.0.0", "").with("templates/service.yaml", service));
    let operator = platform.operator(&["--listen=127.0.0.1:0", "--secure-listen=127.0.0.1:0"]).await;
    platform.ready("policy").await;
    env.install("web", "web", json!({})).await;
    env.ready("web").await;
    env.change("web", json!({"maintenance": "NoResourceReconciliation"})).await;

    let released = std::fs::read_to_string(root().join("tests/compat/0.1.0/metrics.txt")).unwrap();
    let mut expected = Vec::from_iter(released.lines().filter_map(|line| line.split(' ').next()).map(str::to_owned));
    let is_name = |it: &String| it.starts_with("barbless_") && it.chars().all(|it| it == '_' || it.is_alphanumeric());
    // Log targets are the names of crates.
    let literals = crate::reasons::literals().into_iter();
    let literals = literals.filter(|(_, places)| !places.iter().all(|it| it.starts_with("host/src/telemetry.rs")));
    expected.extend(literals.map(|(literal, _)| literal).filter(is_name));

    let services = &operator.shared.services;
    let runs = services.runs.of(&env.id("web").to_string());
    let run = runs.iter().find(|it| it.end.is_ok()).unwrap();
    let accounts = format!("/api/v1/namespaces/{}/serviceaccounts?dryRun=All", platform.namespace());
    let metrics = eventually("a series of every metric", async || {
        env.request("POST", &accounts, &json!({"metadata": {"name": "a"}})).await.map_err(|it| it.to_string())?;
        let request = axum::http::Request::get("/metrics").body(String::new()).unwrap();
        let body = services.metrics.router().oneshot(request).await.unwrap().into_body();
        let mut metrics = metrics_of_run(run);
        metrics.extend(parse_metrics(&text(&axum::body::to_bytes(body, usize::MAX).await.unwrap())));
        let has = |name: &String| metrics.contains_key(name) || metrics.contains_key(&format!("{name}_total"));
        let missing = Vec::from_iter(expected.iter().filter(|name| !has(name)));
        if missing.is_empty() { Ok(metrics) } else { Err(format!("missing {missing:?}")) }
    })
    .await;
    operator.stop().await;
    metrics
}

const METRICS_INTRODUCTION: &str = "\
# Metrics

The operator serves these metrics at `/metrics`; a metric appears once it has a series. The metrics that hooks record are at
`/metrics/hooks`. [Observability](../operating/observability.md) covers scraping, alerts and the dashboard.";

#[tokio::test(flavor = "multi_thread")]
async fn metrics() {
    let rows = exported_metrics().await.into_iter().map(|(name, Metric { kind, labels, help })| {
        [format!("`{name}`"), kind, code_spans(labels), described(&help, "")]
    });
    check("metrics.md", &[METRICS_INTRODUCTION.to_owned(), table(["Metric", "Type", "Labels", "Description"], rows)]);
}

#[test]
fn the_guide_to_controllers_shows_the_code_of_the_example() {
    let read = |path: &str| std::fs::read_to_string(crate::support::root().join(path)).unwrap();
    let files = ["package.yaml", "hooks/sites-hooks/src/lib.rs", "hooks/sites-hooks/src/tests.rs"];
    let files = files.map(|it| read(&format!("examples/sites/{it}")).replace("#[cfg(test)]\nmod tests;\n\n", ""));
    let guide = read("docs/guides/write-a-controller.md");
    let mut blocks = guide.split("```").skip(1).step_by(2).map(|it| it.split_once('\n').unwrap().1);
    for file in files {
        let block = blocks.next().unwrap();
        assert!(file.contains(block), "{block}");
    }
}
