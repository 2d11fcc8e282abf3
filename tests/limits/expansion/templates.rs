//! Templates and charts that become much larger than their files.

use std::io::Write as _;
use std::sync::LazyLock;

use serde_json::{Value, json};

use super::maps;
use crate::harness::{CHART, Folder, MIB, Outcome, RENDER_BOUND, repeat, tar};

const REFUSED: [&str; 1] = ["TemplateMemoryExceeded"];

#[track_caller]
pub(super) fn render(package: Folder) -> Outcome {
    static IDLE: LazyLock<Outcome> =
        LazyLock::new(|| Folder::chart().file("templates/a.yaml", "{{ range 50000 }}{{ end }}").render());
    package.memory_cap(2048 * MIB).render().within(RENDER_BOUND, &IDLE)
}

#[track_caller]
fn template(text: &str) -> Outcome {
    render(Folder::chart().file("templates/a.yaml", text))
}

#[test]
fn objects() {
    let objects = |count: usize| {
        let object = format!("{{apiVersion: v1, kind: A, metadata: {{name: 'a{{{{ . }}}}'}}, a: {}}}", maps(10_000));
        template(&format!("{{{{ range {count} }}}}\n---\n{object}\n{{{{ end }}}}"))
    };
    objects(19).assert_success();
    objects(20).assert_failure(&REFUSED);
    template(r#"{a: &a {{ repeat 1000000 "x" }}, b: [{{ repeat 5000 "*a," }}]}"#).assert_failure(&REFUSED);
    template(r##"{{ repeat 300000 "#\n---\n" }}"##).assert_failure(&REFUSED);
}

#[test]
fn maps_of_functions() {
    let keep = |count: usize, value: &str| {
        let text = format!(
            "{{{{ $text := `{}` }}}}{{{{ $parsed := fromJsonArray $text }}}}{{{{ $all := list }}}}",
            maps(50_000)
        );
        template(&format!("{text}{{{{ range {count} }}}}{{{{ $all = append $all ({value}) }}}}{{{{ end }}}}"))
    };
    keep(10, "fromJsonArray $text").assert_success();
    keep(100, "fromJsonArray $text").assert_failure(&REFUSED);
    keep(100, "deepCopy $parsed").assert_failure(&REFUSED);
    // A map that is dropped gives most of its memory back.
    template(&format!(
        "{{{{ $a := fromJsonArray `{}` }}}}{{{{ range 30 }}}}{{{{ $_ := deepCopy $a }}}}{{{{ end }}}}",
        maps(50_000)
    ))
    .assert_success();
}

#[test]
fn parsed_templates() {
    let files = |count| {
        Folder::chart()
            .files(count, |index| (format!("templates/_{index}.tpl"), "{{1}}".repeat(200_000) + &index.to_string()))
    };
    render(files(5)).assert_success();
    render(files(7)).assert_failure(&REFUSED);
    template(&"{{1}}".repeat(800_000)).assert_failure(&REFUSED);
}

fn with_aliases(count: usize) -> String {
    format!("{CHART}dependencies:\n{}", repeat(count, |index| format!("- {{name: demo, alias: a{index}}}\n")))
}

#[test]
fn aliases_of_subcharts() {
    let nested = |levels| {
        let parents =
            Folder::empty().files(levels, |level| ("charts/demo/".repeat(level) + "Chart.yaml", with_aliases(20)));
        render(parents.file(&("charts/demo/".repeat(levels) + "Chart.yaml"), CHART))
    };
    nested(3).assert_success();
    nested(9).assert_failure(&REFUSED);
}

#[test]
fn global_values() {
    let subcharts = |count| {
        let chart = Folder::empty().file("Chart.yaml", with_aliases(count)).file("charts/demo/Chart.yaml", CHART);
        render(chart.file("values.yaml", format!("global: {{a: {}}}", maps(2000))))
    };
    subcharts(20).assert_success();
    subcharts(3000).assert_failure(&REFUSED);
}

#[test]
fn packed_subcharts() {
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    gzip.write_all(&tar([("demo/Chart.yaml".to_owned(), CHART.into()), ("demo/zeros".to_owned(), vec![0; 60 * MIB])]))
        .unwrap();
    let archive = gzip.finish().unwrap();
    let subcharts = |count| render(Folder::chart().files(count, |index| (format!("charts/{index}.tgz"), &archive)));
    subcharts(2).assert_success();
    subcharts(40).assert_failure(&REFUSED);
}

#[test]
fn schema() {
    let schema = |text: String| render(Folder::chart().file("values.schema.json", text));
    let below = |key_bytes: usize| {
        let properties = Value::from_iter((0..1000).map(|index| (format!("p{index}"), json!({"type": "string"}))));
        schema(json!({"properties": {"k".repeat(key_bytes): {"properties": properties}}}).to_string())
    };
    below(33_000).assert_success();
    below(2 * MIB).assert_failure(&REFUSED);
    schema(format!(r#"{{"examples": {}}}"#, maps(500_000))).assert_failure(&REFUSED);
}
