use serde_json::json;

use super::*;
use crate::commands::test::case;

const TEXT: &str = "\
# What the hooks should do.
cases:
  # The first.
  - name: a
    hook: h   # that one
    expect:
      # What is expected.
      values: {a: 1}

      logs:
        - one
    now: 2026-01-01T00:00:00Z

  - hook: h
    name: b

  # The last.
  - expect: {}
    name: c
    hook: h
";

fn changed(text: &str, changes: &[(usize, Value)]) -> Result<String, Report> {
    let document = Document::parse("tests/a.yaml", text).unwrap();
    let cases = case::parse(&document).unwrap();
    let changes: Vec<_> = changes.iter().map(|(index, expect)| (&cases[*index], expect.clone())).collect();
    expectations(&document, text, &changes)
}

#[test]
fn only_the_expectation_of_the_case_is_rewritten() {
    let text = changed(TEXT, &[(0, json!({"values": {"a": 2}})), (1, json!({"logs": ["x"]})), (2, json!({}))]).unwrap();
    assert_eq!(
        text,
        "\
# What the hooks should do.
cases:
  # The first.
  - name: a
    hook: h   # that one
    expect:
      values:
        a: 2
    now: 2026-01-01T00:00:00Z

  - hook: h
    name: b
    expect:
      logs:
      - x

  # The last.
  - expect: {}
    name: c
    hook: h
"
    );
}

#[test]
fn text_of_many_lines_and_odd_keys_come_back_as_they_are() {
    let expect =
        json!({"values": {"a": "one\n  two\n\nthree\n", "b: c": "yes", "#": "- x", "": ["", " "], "é": "\u{7}"}});
    let text = changed(TEXT, &[(0, expect.clone()), (2, expect.clone())]).unwrap();
    let document = Document::parse("tests/a.yaml", &text).unwrap();
    assert_eq!(document.value.pointer("/cases/0/expect"), Some(&expect));
    assert_eq!(document.value.pointer("/cases/2/expect"), Some(&expect));
    assert_eq!(document.value.pointer("/cases/2/name"), Some(&json!("c")));
}

#[test]
fn what_cannot_be_changed_alone_is_left_alone() {
    for text in [
        "cases: [{name: a, hook: h, expect: {values: {a: 1}}}]\n",
        "cases:\n  - {name: a, hook: h, expect: {}}\n",
        "cases:\n  - {name: a, hook: h}\n",
        "cases:\n  - name: a\n    hook: h\n    expect: &e {values: {b: 2}}\n  - name: b\n    hook: h\n    expect: *e\n",
    ] {
        let report = changed(text, &[(0, json!({"values": {"a": 2}}))]).unwrap_err();
        assert_eq!(report.code, "CannotRewrite", "{text}");
    }
}

#[test]
fn a_case_is_added_at_the_end() {
    let case = json!({"name": "new", "hook": "h", "values": {"a": {"b": "x\ny"}}});
    for (text, line) in [("", "  - "), ("# Cases.\ncases:\n- name: a\n  hook: h\n\n", "- "), (TEXT, "  - ")] {
        let document = Document::parse("tests/a.yaml", text).unwrap();
        let changed = appended(&document, text, &case).unwrap();
        assert!(changed.starts_with(text.trim_end()), "{changed}");
        assert!(changed.lines().any(|it| it.starts_with(&format!("{line}hook: h"))), "{changed}");
        let cases = case::parse(&Document::parse("tests/a.yaml", &changed).unwrap()).unwrap();
        assert_eq!(cases.last().unwrap().name, "new");
    }
    let flow = "cases: [{name: a, hook: h}]\n";
    let document = Document::parse("tests/a.yaml", flow).unwrap();
    assert_eq!(appended(&document, flow, &case).unwrap_err().code, "MalformedYaml");
}
