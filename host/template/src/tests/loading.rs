//! Irregular charts that Helm accepts.

use serde_json::json;

use super::package;

const CHART: (&str, &str) = ("Chart.yaml", "name: p\nversion: 1\n");
const SUBCHART: (&str, &str) = ("charts/s/Chart.yaml", "name: s\nversion: 2.0.0\n");

#[test]
fn metadata_is_defaulted_case_folded_and_sanitized() {
    let chart = ("Chart.yaml", "Name: p\nversion: 1\nappversion: 2.5\ndescription: |\n  a\n  b\n");
    let template =
        ("templates/a.txt", "{{ with .Chart }}{{ .APIVersion }} {{ .AppVersion }} {{ .Description }}{{ end }}");
    assert_eq!(package(&[chart, template]).text().unwrap(), "v1 2.5 a b ");
}

#[test]
fn a_subchart_of_another_version_is_used_and_obeys_its_condition() {
    let files = [
        CHART,
        ("requirements.yaml", "dependencies: [{name: s, version: 1.x, condition: s.enabled}]"),
        SUBCHART,
        ("charts/s/requirements.yaml", "dependencies: [{name: absent, version: 1.x}]"),
        ("charts/s/templates/a.txt", "{{ .Chart.Version }}"),
    ];
    assert_eq!(package(&files).text().unwrap(), "2.0.0");
    assert_eq!(package(&files).values(json!({"s": {"enabled": false}})).texts().unwrap(), []);
}

#[test]
fn a_package_without_chart_yaml_has_subcharts() {
    let files = [
        SUBCHART,
        ("charts/s/values.yaml", "k: 1"),
        ("charts/s/templates/_lib.tpl", "{{ define `lib` }}{{ .Values.s.k }}{{ end }}"),
        ("charts/s/templates/a.txt", "{{ .Chart.Name }} {{ .Values.AsMap.global.g }}"),
        ("charts/images/load.svg", "not a chart"),
        ("templates/a.txt", "{{ include `lib` . }}"),
    ];
    let texts =
        package(&files).root("Chart", json!({"Name": "p"})).values(json!({"global": {"g": 2}})).texts().unwrap();
    assert_eq!(texts.iter().map(|file| &file.text).collect::<Vec<_>>(), ["s 2", "1"]);
}

#[test]
fn values_may_be_indented_or_utf16() {
    let values = "\u{feff}  a: 1\r\n  b: 2\r\n--- # more\r\nc: |\r\n  x";
    for bytes in [values.into(), values.encode_utf16().flat_map(u16::to_le_bytes).collect()] {
        let mut case = package(&[CHART, ("templates/a.txt", "{{ toJson .Values }}")]);
        case.files.0.insert("values.yaml".into(), bytes);
        assert_eq!(case.text().unwrap(), r#"{"a":1,"b":2,"c":"x\n"}"#);
    }
}

#[test]
fn values_are_checked_against_a_schema_with_nested_ids() {
    let schema = ("values.schema.json", r#"{"properties": {"a": {"$id": "/properties/a", "type": "string"}}}"#);
    let files = [CHART, schema, ("templates/a.txt", "{{ fail `evaluated` }}")];
    let check = |values| package(&files).values(values).with_input(crate::check_values);
    check(json!({"a": "x"})).unwrap();
    assert!(check(json!({"a": 1})).unwrap_err().helm().contains("want string"));
}

#[test]
fn invalid_utf8_never_reaches_an_object() {
    let render = |text: &[u8]| {
        let mut case = package(&[CHART]);
        case.files.0.insert("templates/a.yaml".into(), text.into());
        case.render()
    };
    let error = render(b"kind: Secret\nstringData: {a: \xff}\n").unwrap_err();
    assert_eq!(error.line, 2);
    assert!(error.helm().ends_with("invalid leading UTF-8 octet"));
    assert_eq!(render(b"kind: Secret # \xff\n").unwrap().manifests[0].object, json!({"kind": "Secret"}));
}

#[test]
fn crds_are_printed_without_being_parsed() {
    let options = crate::Options { skip_crd_parsing: true, ..Default::default() };
    let rendered = package(&[CHART, ("crds/a.yaml", "a: [")]).with_input(|input| crate::render_with(input, &options));
    assert!(
        rendered.unwrap().helm_template(&crate::Shown { crds: true, ..Default::default() }).unwrap().contains("a: [")
    );
}

#[test]
fn identical_partials_keep_their_own_file_names() {
    let partial = "{{ define `d` }}{{ index nil 1 }}{{ end }}own";
    let render = |text| {
        package(&[
            CHART,
            SUBCHART,
            ("charts/s/templates/_p", partial),
            ("templates/_p", partial),
            ("templates/a.txt", text),
        ])
        .text()
    };
    assert_eq!(render("{{ include `p/templates/_p` . }}{{ include `p/charts/s/templates/_p` . }}").unwrap(), "ownown");
    assert!(render("{{ include `d` . }}").unwrap_err().helm().contains("p/templates/_p:1"));
}

#[test]
fn subcharts_that_are_left_out_draw_no_random_values() {
    let secret = "apiVersion: v1\nkind: Secret\nmetadata: {name: a{{ randNumeric 9 }}}";
    let all = [
        ("templates/a.yaml", secret),
        ("charts/db/Chart.yaml", "name: db\nversion: 1.0.0"),
        ("charts/db/templates/a.yaml", secret),
    ];
    let output = |files: &[(&str, &str)], only_library_subcharts| {
        let files = crate::Files(files.iter().map(|(path, text)| ((*path).into(), (*text).into())).collect());
        let options = crate::Options { only_library_subcharts, ..Default::default() };
        crate::render_with(&crate::Input::first(&files, "a", "b"), &options).unwrap().output
    };
    assert_eq!(output(&all, true), output(&all[..1], false));
    assert_ne!(output(&all, true), output(&all, false));
}
