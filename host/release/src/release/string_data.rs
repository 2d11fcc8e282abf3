//! Makes an edit of a Secret conflict with a release that writes it through `stringData`.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde_json::Value;

use super::rendering::{overwritten_keys, secret_data};
use barbless_package::identity::Gvk;

/// What to apply in place of `wanted`. The API server records an edit as `data.KEY` and an apply as `stringData.KEY`, so it sees
/// no conflict between them. A key that would overwrite the value of another manager therefore moves to `data`. The others stay,
/// because they conflict with another apply only there.
#[must_use]
pub fn with_edited_keys_as_data(gvk: &Gvk, wanted: &Value, live: Option<&Value>, manager: &str) -> Value {
    let mut object = wanted.clone();
    let Some(live) = live.filter(|_| gvk.is_core("Secret")) else { return object };
    let entries = || live["metadata"]["managedFields"].as_array().into_iter().flatten();
    let is_of_another = |key: &str| {
        entries().any(|it| it["manager"] != manager && !it["fieldsV1"]["f:data"][format!("f:{key}")].is_null())
    };
    let values = secret_data(wanted);
    for key in overwritten_keys(wanted, live).into_iter().filter(|key| is_of_another(key)) {
        let can_move = object["data"].is_null() || object["data"].is_object();
        let texts = object.get_mut("stringData").and_then(Value::as_object_mut).filter(|_| can_move);
        if texts.is_some_and(|it| it.remove(key).is_some()) {
            object["data"][key] = BASE64_STANDARD.encode(&values[key]).into();
        }
    }
    object
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_key_that_another_manager_has_changed_moves() {
        let live = json!({
            "data": {"edited": "Yg==", "same": "YQ==", "ours": "Yg=="},
            "metadata": {"managedFields": [
                {"manager": "kubectl", "fieldsV1": {"f:data": {"f:edited": {}, "f:same": {}}}},
                {"manager": "barbless", "fieldsV1": {"f:data": {"f:ours": {}}}},
            ]},
        });
        let wanted = json!({"stringData": {"edited": "a", "same": "a", "ours": "a", "new": "a"}});
        let applied = |live| with_edited_keys_as_data(&Gvk::parse("v1", "Secret").unwrap(), &wanted, live, "barbless");
        let expected = json!({"stringData": {"same": "a", "ours": "a", "new": "a"}, "data": {"edited": "YQ=="}});
        assert_eq!(applied(Some(&live)), expected);
        assert_eq!(applied(None), wanted);
    }
}
