//! Tables for the difference, the merge and the selector.

use serde_json::{Value, json};

use super::*;

const EVERYWHERE: TreeDiff = TreeDiff { key_order: KeyOrder::Sorted, descend: |it| it.has_maps() || it.has_lists() };

/// Each difference as `POINTER: BEFORE -> AFTER`.
fn lines(diff: TreeDiff, before: &Value, after: &Value) -> Vec<String> {
    let shown = |value: Option<&Value>| value.map_or_else(|| "absent".to_owned(), Value::to_string);
    let mut lines = Vec::new();
    diff.for_each(before, after, |it| {
        lines.push(format!("{}: {} -> {}", it.path.pointer(), shown(it.before), shown(it.after)));
    });
    lines
}

#[test]
fn a_difference_has_its_path_and_both_values() {
    let cases = [
        (json!({"a": [1]}), json!({"a": [1]}), vec![]),
        (json!(1), json!(2), vec![": 1 -> 2"]),
        (json!({"a": {"b": 1, "c": 1}}), json!({"a": {"b": 2, "c": 1}}), vec!["/a/b: 1 -> 2"]),
        (json!({"a": null}), json!({"b": null}), vec!["/a: null -> absent", "/b: absent -> null"]),
        (json!([1, 2]), json!([3]), vec!["/0: 1 -> 3", "/1: 2 -> absent"]),
        (json!([]), json!([1]), vec!["/0: absent -> 1"]),
        (json!({"a": [1]}), json!({"a": {"0": 1}}), vec![r#"/a: [1] -> {"0":1}"#]),
        (json!({}), json!({"a": {"b": 1}}), vec![r#"/a: absent -> {"b":1}"#]),
    ];
    for (before, after, expected) in cases {
        assert_eq!(lines(EVERYWHERE, &before, &after), expected, "{before} -> {after}");
    }
}

#[test]
fn the_caller_decides_how_deep_to_compare() {
    let before = json!({"grown": [1], "same": [1]});
    let after = json!({"grown": [1, 2], "new": {"a": 1}, "same": [2]});
    let cases = [
        (
            TreeDiff { descend: |it| it.has_maps(), ..EVERYWHERE },
            ["/grown: [1] -> [1,2]", r#"/new: absent -> {"a":1}"#, "/same: [1] -> [2]"],
        ),
        (
            TreeDiff { descend: |it| it.has_maps() || it.has_lists_of_equal_length(), ..EVERYWHERE },
            ["/grown: [1] -> [1,2]", r#"/new: absent -> {"a":1}"#, "/same/0: 1 -> 2"],
        ),
        (
            TreeDiff { descend: |_| true, ..EVERYWHERE },
            ["/grown/1: absent -> 2", "/new/a: absent -> 1", "/same/0: 1 -> 2"],
        ),
    ];
    for (diff, expected) in cases {
        assert_eq!(lines(diff, &before, &after), expected);
    }
}

#[test]
fn removed_keys_are_reported_in_the_chosen_order() {
    let cases = [(KeyOrder::Sorted, "/a/b/c"), (KeyOrder::RemovedFirst, "/b/a/c"), (KeyOrder::RemovedLast, "/a/c/b")];
    for (key_order, expected) in cases {
        let mut paths = String::new();
        let diff = TreeDiff { key_order, ..EVERYWHERE };
        diff.for_each(&json!({"a": 1, "b": 1}), &json!({"a": 2, "c": 1}), |it| paths.push_str(&it.path.pointer()));
        assert_eq!(paths, expected, "{key_order:?}");
    }
}

#[test]
fn a_path_has_three_notations() {
    let document = |value: u8| json!({"a/b~": [{"name": "web", "args": [value]}]});
    let mut paths = Vec::new();
    EVERYWHERE.for_each(&document(1), &document(2), |it| {
        paths.extend([it.path.pointer(), it.path.by_index(), it.path.by_name()]);
    });
    assert_eq!(paths, ["/a~1b~0/0/args/0", ".a/b~[0].args[0]", r#".a/b~[name="web"].args[0]"#]);
}

#[test]
fn a_merge_patch_leads_from_one_document_to_the_other() {
    let cases = [
        (json!({"a": 1}), json!({"a": 1}), json!({})),
        (json!({"a": {"b": 1, "c": 1, "d": 1}}), json!({"a": {"b": 2, "c": 1}}), json!({"a": {"b": 2, "d": null}})),
        (json!({"a": [1, 2]}), json!({"a": [1, 3]}), json!({"a": [1, 3]})),
        (json!({"a": 1}), json!({"a": {}, "b": {"c": 1}}), json!({"a": {}, "b": {"c": 1}})),
        (json!(1), json!(1), json!(1)),
        (json!(null), json!({"a": 1}), json!({"a": 1})),
    ];
    for (mut document, after, expected) in cases {
        let patch = merge_patch_between(&document, &after);
        assert_eq!(patch, expected);
        json_patch::merge(&mut document, &patch);
        assert_eq!(document, after);
    }
}

#[test]
fn a_merge_combines_maps_and_replaces_everything_else() {
    let cases = [
        (json!({"a": {"b": 1, "c": 1}}), json!({"a": {"b": 2}, "d": 3}), json!({"a": {"b": 2, "c": 1}, "d": 3})),
        (json!({"a": [1, 2]}), json!({"a": [3]}), json!({"a": [3]})),
        (json!({"a": {"b": 1}}), json!({"a": null, "c": {"d": null}}), json!({"a": null, "c": {"d": null}})),
        (json!({"a": 1, "b": {"c": 1}}), json!({"a": {}, "b": {}}), json!({"a": {}, "b": {"c": 1}})),
        (json!({"a": 1}), json!(null), json!(null)),
    ];
    for (mut below, above, expected) in cases {
        merge(&mut below, &above);
        assert_eq!(below, expected, "{above}");
    }
}

fn expression(key: &str, operator: &str, values: &[&str]) -> Value {
    json!({"key": key, "operator": operator, "values": values})
}

#[test]
fn each_operator_is_evaluated_as_kubernetes_does() {
    use SelectorMatch::{No, UnknownOperator, Yes};
    let labels = json!({"listed": "1", "other": "2", "number": 1});
    let cases = [
        ("In", [Yes, No, No, No]),
        ("NotIn", [No, Yes, Yes, Yes]),
        ("Exists", [Yes, Yes, Yes, No]),
        ("DoesNotExist", [No, No, No, Yes]),
        ("in", [UnknownOperator; 4]),
    ];
    for (operator, expected) in cases {
        let found = ["listed", "other", "number", "absent"].map(|key| {
            Selector::parse(&json!({"matchExpressions": [expression(key, operator, &["0", "1"])]})).evaluate(&labels)
        });
        assert_eq!(found, expected, "{operator}");
    }
}

#[test]
fn an_unknown_operator_matters_only_if_all_other_conditions_hold() {
    let unknown = expression("m", "Gt", &["1"]);
    let cases = [
        (json!({}), SelectorMatch::Yes),
        (json!({"matchLabels": {"app": "web"}}), SelectorMatch::Yes),
        (json!({"matchLabels": {"app": "web", "tier": ""}}), SelectorMatch::No),
        (json!({"matchLabels": {"app": "web"}, "matchExpressions": [unknown]}), SelectorMatch::UnknownOperator),
        (json!({"matchLabels": {"app": "db"}, "matchExpressions": [unknown]}), SelectorMatch::No),
        (json!({"matchExpressions": [unknown, expression("z", "Exists", &[])]}), SelectorMatch::No),
        (json!({"matchExpressions": [unknown, expression("z", "DoesNotExist", &[])]}), SelectorMatch::UnknownOperator),
    ];
    for (selector, expected) in cases {
        assert_eq!(Selector::parse(&selector).evaluate(&json!({"app": "web"})), expected, "{selector}");
    }
}

#[test]
fn the_text_of_a_selector_is_sorted_by_key_and_operator_name() {
    let expressions =
        [expression("t", "In", &["y", "x"]), expression("t", "Gt", &["1"]), expression("t", "Exists", &[])];
    let selector = Selector::parse(&json!({"matchLabels": {"z": "1", "a": "2"}, "matchExpressions": expressions}));
    assert_eq!(selector.to_string(), "a=2,z=1,t Exists (),t Gt (1),t In (x,y)");
}
