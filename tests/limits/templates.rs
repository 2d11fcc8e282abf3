//! The limits of one render.

use serde_json::json;

use crate::harness::{Folder, KIB, MIB, Outcome, assert_limit, pad, repeat};

fn render(template: &str) -> Outcome {
    Folder::chart().file("templates/a.yaml", template).render()
}

#[test]
fn steps() {
    let run = |count: usize| render(&format!("{{{{ range {count} }}}}{{{{ end }}}}"));
    run(9_999_900).assert_success();
    run(10_000_001).assert_failure(&["TemplateStepsExceeded"]);
}

#[test]
fn output() {
    assert_limit(32 * MIB, &["TemplateOutputExceeded"], |size| {
        let spaces = |count: usize| format!(r#"{{{{ repeat {count} "{}" }}}}"#, " ".repeat(KIB));
        render(&(spaces(16 * KIB) + &spaces(15 * KIB) + &" ".repeat(size - 31 * MIB)))
    });
}

#[test]
fn memory() {
    let run = |mebibytes: usize| {
        render(&format!(r#"{{{{ range {mebibytes} }}}}{{{{ $_ := repeat 1024 "{}" }}}}{{{{ end }}}}"#, "x".repeat(KIB)))
    };
    run(510).assert_success();
    run(513).assert_failure(&["TemplateMemoryExceeded"]);
}

#[test]
fn evaluation_depth() {
    // Each level is a template and a block.
    let run = |levels: usize| {
        let define = r#"{{ define "t" }}{{ if . }}{{ template "t" (sub . 1) }}{{ end }}{{ end }}"#;
        render(&format!(r#"{define}{{{{ template "t" {levels} }}}}"#))
    };
    run(4_990).assert_success();
    run(5_001).assert_failure(&["TemplateDepthExceeded"]);
}

#[test]
fn nesting() {
    assert_limit(500, &["TemplateNestingExceeded"], |depth| {
        render(&("{{ if true }}".repeat(depth) + &"{{ end }}".repeat(depth)))
    });
}

#[test]
fn list_items() {
    assert_limit(1_000_000, &["TemplateCollectionExceeded"], |count| render(&format!("{{{{ $_ := until {count} }}}}")));
}

#[test]
fn string_size() {
    assert_limit(16 * MIB, &["TemplateStringExceeded"], |size| {
        render(&format!(r#"{{{{ $_ := repeat {size} "x" }}}}"#))
    });
}

#[test]
fn template_size() {
    assert_limit(4 * MIB, &["TemplateSizeExceeded"], |size| render(&pad("", size)));
}

#[test]
fn template_count() {
    assert_limit(5_000, &["TemplateCountExceeded"], |count| {
        Folder::chart().files(count, |index| (format!("templates/{index}.yaml"), "")).render()
    });
}

#[test]
fn regular_expression_size() {
    // A compiled character takes about 32 bytes.
    let run =
        |thousands: usize| render(&format!(r#"{{{{ $_ := regexMatch "{}" "a" }}}}"#, "a{1000}".repeat(thousands)));
    run(30).assert_success();
    run(34).assert_failure(&["TemplateRegexExceeded"]);
}

#[test]
fn document_nodes() {
    // The root, and lists of 1,000 nodes each. The stored copy of the anchor counts as one of them.
    assert_limit(1_000_000, &["TemplateDocumentExceeded"], |count| {
        let (lists, rest) = ((count - 1) / 1_000, (count - 1) % 1_000);
        let document = format!("[&a [{}], {}{}]", "1,".repeat(999), "*a,".repeat(lists - 2), "1,".repeat(rest));
        render(&format!("{{{{ $_ := fromYamlArray `{document}` }}}}"))
    });
}

#[test]
fn schema_checks() {
    let run = |items: usize| {
        let schema = json!({"properties": {"list": {"items": {"allOf": vec![json!({"minimum": 0}); 1_000]}}}});
        let values = json!({"list": vec![1; items]});
        Folder::chart().file("values.schema.json", schema.to_string()).file("values.yaml", values.to_string()).render()
    };
    run(990).assert_success();
    run(1_001).assert_failure(&["SchemaChecksExceeded"]);
}

#[test]
fn lookups() {
    assert_limit(500, &["TemplateLookupsExceeded"], |count| {
        render(&repeat(count, |index| format!(r#"{{{{ $_ := lookup "v1" "ConfigMap" "default" "c{index}" }}}}"#)))
    });
}

#[test]
fn generated_values() {
    assert_limit(10_000, &["at most 10000 generated values"], |count| {
        let template = format!("{{{{ range {count} }}}}{{{{ $_ := randAlpha 8 }}}}{{{{ end }}}}");
        Folder::application().file("templates/a.yaml", template).lint()
    });
}
