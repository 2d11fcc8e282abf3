use serde_json::json;

use super::matches_fields;
use super::writes::keep_changes;

#[test]
fn a_field_selector_is_evaluated_as_by_the_api_server() {
    let object = json!({"metadata": {"name": "a,b"}, "type": "Opaque", "spec": {"unschedulable": true}});
    for (selector, matches) in [
        ("", true),
        ("type=Opaque,spec.unschedulable==true", true),
        ("type!=Opaque", false),
        ("type=Opaque,metadata.name=a", false),
        (r"metadata.name=a\,b", true),
        ("spec.nodeName=", true),
    ] {
        assert_eq!(matches_fields(selector, &object), matches, "{selector}");
    }
}

#[test]
fn an_apply_keeps_the_earlier_changes_of_fields_that_it_does_not_set() {
    let live = json!({"data": {"changed": "0", "removed": "0", "both": "0"}});
    let predicted = json!({"data": {"changed": "1", "added": "1", "both": "1"}});
    let body = json!({"data": {"both": "2", "applied": "2"}});
    let mut applied = json!({"data": {"changed": "0", "removed": "0", "both": "2", "applied": "2"}});
    keep_changes(&live, &predicted, &body, &mut applied);
    assert_eq!(applied, json!({"data": {"changed": "1", "added": "1", "both": "2", "applied": "2"}}));
}
