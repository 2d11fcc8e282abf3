//! Which numbers templates see as integers.
//!
//! Helm reads each number of a values file as a float, and a whole number of `--set` as an integer. Templates can tell:
//! `20261229` prints as `2.0261229e+07` if it is a float. JSON has no such difference, so the JSON pointers of the integers
//! are kept beside the settings.

use std::collections::BTreeSet;

use serde_json::{Number, Value};

use crate::release::ReleaseIdentity;
use barbless_package::package::document::join;

/// JSON pointers of integers.
pub type Integers = BTreeSet<String>;

/// The integers of a document that also has them at the same place in `merged`.
#[must_use]
pub fn remaining(document: &Value, merged: &Value) -> Integers {
    let mut found = Integers::new();
    collect(document, String::new(), &mut found);
    found.retain(|pointer| merged.pointer(pointer) == document.pointer(pointer));
    found
}

fn collect(value: &Value, pointer: String, found: &mut Integers) {
    match value {
        Value::Object(members) => members.iter().for_each(|(key, it)| collect(it, join(&pointer, key), found)),
        Value::Array(items) => {
            items.iter().zip(0_usize..).for_each(|(it, index)| collect(it, format!("{pointer}/{index}"), found))
        }
        _ => found.extend(value.is_i64().then_some(pointer)),
    }
}

/// The integers of `settings`, which are earlier settings with `given` merged into them. A number that is given again has the
/// type that it is given with.
#[must_use]
pub fn after_merge(earlier: Integers, given: &Value, given_integers: &Integers, settings: &Value) -> Integers {
    let kept = earlier.into_iter().filter(|pointer| given.pointer(pointer).is_none());
    let all = kept.chain(given_integers.iter().cloned());
    all.filter(|pointer| settings.pointer(pointer).is_some_and(Value::is_i64)).collect()
}

/// The integers of a revision: those that its spec names, and those among the adopted values that no setting changes.
#[must_use]
pub fn of_revision(named: &[String], settings: &Value, identity: &ReleaseIdentity) -> Integers {
    let mut integers = Integers::from_iter(named.iter().cloned());
    if !identity.settings.integers.is_empty() {
        integers.extend(identity.settings.integers.intersection(&adopted_whole_numbers(settings, identity)).cloned());
    }
    integers
}

/// The whole numbers among the adopted values that the settings leave alone or repeat.
#[must_use]
pub fn adopted_whole_numbers(settings: &Value, identity: &ReleaseIdentity) -> Integers {
    let adopted = Value::Object(identity.from_helm.values.clone());
    let mut found = Integers::new();
    collect(&adopted, String::new(), &mut found);
    found.retain(|pointer| settings.pointer(pointer).is_none_or(|it| Some(it) == adopted.pointer(pointer)));
    found
}

/// The adopted integers that `given` repeats as floats. They stay whole, because their values have not changed.
#[must_use]
pub fn repeated_as_floats(given: &Value, given_integers: &Integers, identity: &ReleaseIdentity) -> Integers {
    let mut repeated = of_revision(&[], given, identity);
    repeated.retain(|pointer| given.pointer(pointer).is_some() && !given_integers.contains(pointer));
    repeated
}

/// Turns each number of a document into a float, except the integers at these pointers.
pub fn keep_only(document: &mut Value, pointers: impl IntoIterator<Item = String>) {
    let integers = pointers.into_iter().filter_map(|pointer| Some((document.pointer(&pointer)?.as_i64()?, pointer)));
    let integers = Vec::from_iter(integers);
    to_floats(document);
    for (integer, pointer) in integers {
        if let Some(place) = document.pointer_mut(&pointer) {
            *place = integer.into();
        }
    }
}

fn to_floats(value: &mut Value) {
    match value {
        Value::Object(members) => members.values_mut().for_each(to_floats),
        Value::Array(items) => items.iter_mut().for_each(to_floats),
        Value::Number(number) => {
            if let Some(float) = number.as_f64().and_then(Number::from_f64) {
                *number = float;
            }
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn pointers(all: &[&str]) -> Integers {
        all.iter().map(|it| (*it).to_owned()).collect()
    }

    #[test]
    fn an_integer_counts_unless_a_later_flag_replaces_it() {
        let assigned = json!({"a/b": 1, "list": [null, 2], "text": 3, "word": "4"});
        let merged = json!({"a/b": 1, "list": [0, 2], "text": "3", "word": "4", "file": 5});
        assert_eq!(remaining(&assigned, &merged), pointers(&["/a~1b", "/list/1"]));
    }

    #[test]
    fn reused_integers_stay_whole_until_a_file_gives_them_again() {
        let earlier = pointers(&["/kept", "/again", "/removed"]);
        let given = json!({"again": 2, "new": 3, "removed": null});
        let settings = json!({"kept": 1, "again": 2, "new": 3});
        assert_eq!(after_merge(earlier, &given, &pointers(&["/new"]), &settings), pointers(&["/kept", "/new"]));
    }

    #[test]
    fn an_adopted_integer_stays_whole_until_a_setting_changes_it() {
        let mut identity = ReleaseIdentity::new("web".to_owned());
        identity.settings.integers = pointers(&["/adopted", "/replaced", "/repeated", "/gone"]);
        identity.from_helm.values = json!({"adopted": 1, "replaced": 2, "repeated": 5}).as_object().unwrap().clone();
        let integers = of_revision(&["/own".to_owned()], &json!({"replaced": 3, "own": 4, "repeated": 5}), &identity);
        assert_eq!(integers, pointers(&["/adopted", "/own", "/repeated"]));
        let given = json!({"adopted": 1, "replaced": 3, "repeated": 5});
        assert_eq!(repeated_as_floats(&given, &pointers(&["/adopted"]), &identity), pointers(&["/repeated"]));
    }

    #[test]
    fn only_the_named_numbers_stay_integers() {
        let mut document = json!({"big": 9_007_199_254_740_993_i64, "other": [1], "half": 0.5});
        keep_only(&mut document, pointers(&["/big", "/half", "/absent"]));
        assert_eq!(document, json!({"big": 9_007_199_254_740_993_i64, "other": [1.0], "half": 0.5}));
    }
}
