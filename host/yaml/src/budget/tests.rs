use proptest::prelude::*;

use super::*;

fn document() -> impl Strategy<Value = Value> {
    let scalar = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        any::<u64>().prop_map(Value::from),
        any::<i16>().prop_map(|it| Value::from(f64::from(it) / 4.0)),
        ".{0,9}".prop_map(Value::from),
    ];
    scalar.prop_recursive(3, 100, 20, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..20).prop_map(Value::from),
            prop::collection::btree_map(".{0,4}", inner, 0..20).prop_map(Value::from_iter),
        ]
    })
}

proptest! {
    #[test]
    fn the_meter_bounds_the_largest_document_from_above(value in document(), piece in 1..50_usize) {
        let object = serde_json::json!({"a": value, "b": "\"}\\"});
        let text = object.to_string();
        let mut meter = JsonMeter::default();
        format!("{{}}\n{text}\n").repeat(3).as_bytes().chunks(piece).for_each(|it| meter.read(it));
        let actual = text.len() + memory_of(&object);
        prop_assert!((actual..2 * actual).contains(&meter.largest()), "{} for {actual}", meter.largest());
    }

    #[test]
    fn json_is_parsed_exactly_if_its_memory_is_left(value in document()) {
        let text = value.to_string();
        let memory = memory_of(&value);
        let mut budget = DocumentBudget::new(memory);
        prop_assert_eq!(budget.parse_json(&text).unwrap(), value);
        prop_assert_eq!(budget.left(), 0);
        if let Some(less) = memory.checked_sub(1) {
            let result = DocumentBudget::new(less).parse_json_bytes(text.as_bytes());
            prop_assert!(matches!(result, Err(JsonError::Exceeded(_))));
        }
    }
}

#[test]
fn a_small_map_costs_a_hundred_times_its_text() {
    assert_eq!(memory_of(&serde_json::json!([{"": 0}])), 688);
}

#[test]
fn a_key_counts_in_the_path_of_each_node_below_it() {
    assert_eq!(memory_of_paths(&serde_json::json!({"key": [1, {"b": 2}]})), "/key/key/0/key/1/key/1/b".len());
}

#[test]
fn parsing_stops_when_the_budget_is_used_up() {
    let error = DocumentBudget::new(1000).parse_json(r#"[{"":0},{"":0}, this is never read"#).unwrap_err();
    assert!(matches!(error, JsonError::Exceeded(BudgetExceeded { limit: 1000 })), "{error}");
}

#[test]
fn invalid_json_has_the_message_of_serde_json() {
    for text in ["", "{", "1 2", "[1,]", "{1: 2}", &"[".repeat(200)] {
        let expected = serde_json::from_str::<Value>(text).unwrap_err().to_string();
        assert_eq!(DocumentBudget::new(1 << 20).parse_json(text).unwrap_err().to_string(), expected);
    }
}

#[test]
fn json_cannot_hide_a_document_in_a_string() {
    let text = r#"{"$serde_json::private::RawValue": "[{}]"}"#;
    assert!(serde_json::from_str::<Value>(text).unwrap().is_array());
    assert!(matches!(DocumentBudget::new(1 << 20).parse_json(text), Err(JsonError::Invalid(_))));
}

#[test]
fn the_text_of_a_yaml_alias_counts_each_time() {
    let text = format!("a: &a {}\nb: &b [*a, *a, *a]\nc: [*b, *b]", "x".repeat(1000));
    for (limit, fits) in [(11_000, true), (9_000, false)] {
        let mut budget = DocumentBudget::new(limit);
        let mut options = serde_saphyr::Options::default();
        budget.restrict(&mut options);
        match crate::from_str::<Value>(&text, options) {
            Ok(_) => assert!(fits),
            Err(error) => assert!(!fits && budget.check_yaml_error(&error).is_err(), "{error:?}"),
        }
    }
}
