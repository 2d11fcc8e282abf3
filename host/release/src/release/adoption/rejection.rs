//! Says why the API server rejected an object, without the values that its message quotes.

/// What follows a field path and a colon in the messages of server-side apply and of validation, and our words for it.
const FIELD_ERRORS: [(&str, &str); 10] = [
    ("duplicate entries for key", "has duplicate entries"),
    ("field not declared in schema", "is not a field of this kind"),
    ("expected ", "has the wrong type"),
    ("Duplicate value", "is a duplicate"),
    ("Forbidden", "is forbidden"),
    ("Invalid value", "is invalid"),
    ("Required value", "is required"),
    ("Unsupported value", "has an unsupported value"),
    ("Not found", "refers to something that does not exist"),
    ("Too long", "is too long"),
];
/// What precedes the quoted name of an admission controller.
const CONTROLLERS: [&str; 2] = ["admission webhook", "ValidatingAdmissionPolicy"];
const CAUSES_MAX: usize = 5;

/// The fields and admission controllers that a message blames.
pub(super) fn causes(message: &str) -> Vec<String> {
    let mut causes = Vec::new();
    for (at, separator) in message.match_indices(": ") {
        let (before, after) = (&message[..at], &message[at + separator.len()..]);
        let path = before.rsplit(char::is_whitespace).next().unwrap_or_default().trim_start_matches('[');
        let error = FIELD_ERRORS.iter().find(|(start, _)| after.starts_with(start));
        causes.extend(error.filter(|_| path.contains('.')).map(|(_, words)| format!("{path} {words}")));
    }
    for controller in CONTROLLERS {
        let name = message.split_once(controller).and_then(|(_, rest)| rest.split_whitespace().next());
        causes.extend(name.map(|name| format!("{controller} {} denies it", name.trim_end_matches(':'))));
    }
    causes.dedup();
    causes.truncate(CAUSES_MAX);
    causes
}

#[cfg(test)]
mod tests {
    use super::causes;

    #[test]
    fn causes_have_paths_and_no_values() {
        for (message, expected) in [
            (
                "failed to create typed patch object (a/b; apps/v1, Kind=Deployment): errors:\n  .spec.x: field not declared \
                 in schema\n  .spec.containers[name=\"c\"].env: duplicate entries for key [name=\"A\"]",
                ".spec.x is not a field of this kind; .spec.containers[name=\"c\"].env has duplicate entries",
            ),
            (
                "Service \"s\" is invalid: [spec.type: Unsupported value: \"secret\", spec.ports: Required value]",
                "spec.type has an unsupported value; spec.ports is required",
            ),
            ("admission webhook \"a.b\" denied the request: secret", "admission webhook \"a.b\" denies it"),
            ("secret: Forbidden", ""),
        ] {
            assert_eq!(causes(message).join("; "), expected);
        }
    }
}
