use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

fn read(text: &str) -> Value {
    from_str(text, Options::default()).expect(text)
}

/// The expected values are the output of `YAMLToJSON` in sigs.k8s.io/yaml 1.6.0, which Helm uses.
#[test]
fn go_yaml_syntax_gives_the_same_values() {
    let cases: Vec<(String, Value)> = serde_json::from_str(include_str!("go-yaml.json")).unwrap();
    for (text, expected) in cases {
        assert_eq!(read(&text), expected, "{text}");
        let standard = normalize(&text).expect(&text);
        let strict = serde_saphyr::options! { strict_indentation: true };
        assert_eq!(serde_saphyr::from_str_with_options::<Value>(&standard, strict).expect(&standard), expected);
        assert_eq!(standard.lines().count(), text.lines().count(), "{text}");
    }
}

#[test]
fn many_comments_and_aliases_are_accepted() {
    assert_eq!(read(&format!("a:\n{}b: 1\n", "  # comment\n".repeat(5000))), json!({"a": null, "b": 1}));
    assert_eq!(read(&format!("- &a x\n{}", "- *a\n".repeat(299))), json!(vec!["x"; 300]));
}

#[test]
fn an_integer_of_more_than_64_bits_is_what_go_yaml_makes_of_it() {
    let text = "a: [18446744073709551621, -9223372036854775809, 18446744073709551615]\n\
        b: 0x123456789abcdef01\nc: !!str 18446744073709551621\n";
    let numbers = json!([2_f64.powi(64), -(2_f64.powi(63)), u64::MAX]);
    assert_eq!(read(text), json!({"a": numbers, "b": "0x123456789abcdef01", "c": "18446744073709551621"}));
}

#[test]
fn a_typed_field_accepts_a_quoted_number_or_boolean() {
    assert_eq!(from_str::<(u16, bool)>("['8080', \"true\"]", Options::default()).unwrap(), (8080, true));
    assert_eq!(read("['8080', \"true\"]"), json!(["8080", "true"]));
}

#[test]
fn an_error_points_at_the_mistake_and_not_at_accepted_syntax() {
    let error = from_str::<Value>("a: [-]\n# comment\nb: c: d\n", Options::default()).unwrap_err();
    assert_eq!(error.location().unwrap().line(), 3);
}

#[test]
fn added_indentation_is_bounded() {
    assert_eq!(normalize(&format!("{}a: [{}]", " ".repeat(10_000), "\nb,".repeat(10_000))), None);
}

#[test]
fn the_bom_selects_the_encoding() {
    let text = "\u{feff}a: 1\nb: é🐟";
    assert_eq!(decode(text.as_bytes()).unwrap(), "a: 1\nb: é🐟");
    for (name, byte_order) in [("UTF-16LE", u16::to_le_bytes as fn(u16) -> [u8; 2]), ("UTF-16BE", u16::to_be_bytes)] {
        let bytes: Vec<u8> = text.encode_utf16().flat_map(byte_order).collect();
        assert_eq!(decode(&bytes).unwrap(), "a: 1\nb: é🐟");
        for cut in 1..=3 {
            let error = decode(&bytes[..bytes.len() - cut]).unwrap_err().to_string();
            assert!(error.contains(&format!("not {name} text: line 2 has an invalid byte")), "{error}");
        }
    }
    assert!(decode(b"a\n\xe9").unwrap_err().to_string().contains("not UTF-8 text: line 2 has"));
}

proptest! {
    #[test]
    fn line_numbers_are_preserved_for_any_input(text in "[aé2 \n\t:\\-\\[\\]{}&*!|>'\"#,?%\\\\]{0,40}") {
        if let Some(standard) = normalize(&text) {
            prop_assert_eq!(standard.matches('\n').count(), text.matches('\n').count());
        }
    }
}
