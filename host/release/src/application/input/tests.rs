use super::*;
use barbless_package::request::{ROLLBACK_TO, TAKE_OVER};

fn input(mut spec: Value, annotations: &[(&str, &str)]) -> ApplicationInput {
    spec["packageName"] = "web".into();
    spec["packageVersion"] = "v1.2.3".into();
    let annotations = annotations.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
    ApplicationInput::of_object(serde_json::from_value(spec).unwrap(), &annotations, None, 1)
}

#[test]
fn absent_fields_have_their_defaults() {
    let input = input(json!({}), &[]);
    assert_eq!(input.version(), "1.2.3");
    assert_eq!(*input.settings(), json!({}));
    assert_eq!(input.release(), ReleaseSpec::default());
    assert_eq!(input.drift(), None);
    assert_eq!(input.refused, []);
}

#[test]
fn each_field_and_annotation_without_an_effect_is_reported() {
    let spec = json!({
        "update": {"mode": "Auto"}, "release": {"timeout": "25h"}, "settingsVersion": 2, "releaseChannel": "stable",
    });
    let places = Vec::from_iter(input(spec, &[(TAKE_OVER, "yes")]).refused.into_iter().map(|it| it.place));
    assert_eq!(
        places,
        [TAKE_OVER, "spec.update", "spec.release.timeout", "spec.settingsVersion", "spec.releaseChannel"]
    );
}

#[test]
fn a_requested_rollback_takes_precedence_and_a_preview_has_none() {
    let mut input = input(json!({}), &[(ROLLBACK_TO, "2")]);
    input.observed.automatic_rollback = Some(1);
    assert_eq!(input.rollback_to(), Some(2));
    assert_eq!(input.for_preview().rollback_to(), None);
}
