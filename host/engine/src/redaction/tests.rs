use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;

use super::*;

fn redacted(redactor: &Redactor, text: &str) -> String {
    redactor.secrets().mask_text(text)
}

#[test]
fn base64_is_masked_at_every_alignment() {
    let redactor = Redactor::default();
    redactor.add_texts(["pässw0rd"]);
    for (inner, outer) in (0..3).flat_map(|inner| (0..4).map(move |outer| ("u".repeat(inner), "x".repeat(outer)))) {
        let text = format!("a {outer}{} b", STANDARD.encode(format!("{inner}pässw0rd")));
        assert_eq!(redacted(&redactor, &text), "a (redacted) b");
    }
    let other = STANDARD.encode("nothing to hide");
    assert_eq!(redacted(&redactor, &other), other);
}

#[test]
fn private_keys_are_masked_without_registration_and_certificates_are_not() {
    let pem = |label| format!("-----BEGIN {label}-----\nTm90QUtleQ\n-----END {label}-----");
    let (redactor, key, certificate) = (Redactor::default(), pem("EC PRIVATE KEY"), pem("CERTIFICATE"));
    assert_eq!(redacted(&redactor, &format!("{certificate} {key:?}.")), format!("{certificate} \"(redacted)\"."));
    assert_eq!(redacted(&redactor, &key[..36]), REDACTED);
    assert_eq!(redacted(&redactor, &STANDARD.encode(key)), REDACTED);
}

#[test]
fn short_passwords_are_masked_as_words_and_names_stay_readable() {
    let redactor = Redactor::default();
    redactor.add_settings(&json!({"password": "cont", "existingSecret": "my-credentials"}), None);
    redactor.add_objects(&[
        json!({"kind": "Secret", "stringData": {"user": "postgres", "port": "5432", "pin": 4711}}),
        json!({"kind": "Service", "metadata": {"name": "postgres-0"}}),
    ]);
    let public = "container postgres-0:5432 my-credentials";
    assert_eq!(redacted(&redactor, &format!("{public} cont 4711")), format!("{public} (redacted) (redacted)"));
}

#[test]
fn a_password_is_masked_after_a_parser_or_an_encoder_has_changed_its_punctuation() {
    for (password, text, expected) in [
        ("*lowercase", "unknown anchor 'lowercase' referenced", "unknown anchor '(redacted)' referenced"),
        ("{Canary0009: x}", "got &{map[Canary0009:x]}", "got &{map[(redacted):x]}"),
        ("xx{{ZebraCanary}}yy", r#"function "ZebraCanary" not defined"#, r#"function "(redacted)" not defined"#),
        ("!it's-mine", "a: '!it''s-mine'", "a: '(redacted)'"),
        ("one two three four", "one: one two\n  three four\nb: one two", "one: (redacted)\nb: one two"),
        ("postgres://u:p@database.internal", "postgres database internal", "postgres database internal"),
    ] {
        let redactor = Redactor::default();
        redactor.add_settings(&json!({"password": password}), None);
        assert_eq!(redacted(&redactor, text), expected);
    }
}

#[test]
fn a_numeric_password_is_masked_as_a_number() {
    let redactor = Redactor::default();
    redactor.add_settings(&json!({"password": "9876543210", "token": "8080"}), None);
    let (_, shown) = redactor.secrets().mask_objects(None, Some(&json!({"value": 9_876_543_210_u64, "port": 8080})));
    assert_eq!(shown.unwrap(), json!({"value": REDACTED, "port": 8080}));
}

#[test]
fn a_flood_of_secrets_is_bounded_and_displaces_no_setting() {
    let redactor = Redactor::default();
    redactor.add_settings(&json!({"password": "the-setting"}), None);
    for number in 0..TEXTS_MAX + 5 {
        redactor.add_objects(&[json!({"kind": "Secret", "stringData": {"k": format!("token-{number:08}")}})]);
    }
    assert!(redactor.secrets().texts().len() <= TEXTS_MAX);
    assert_eq!(redacted(&redactor, &format!("the-setting token-{TEXTS_MAX:08}")), "(redacted) (redacted)");
}

#[test]
fn a_log_line_is_redacted_by_its_application_or_else_by_all() {
    let id = ApplicationId::new("logs", "one").unwrap();
    let redactor = Redactor::of(&id);
    redactor.add_texts(["only-in-one"]);
    for (application, expected) in
        [(Some(&*id.to_string()), REDACTED), (None, REDACTED), (Some("other"), "only-in-one")]
    {
        let mut line = "only-in-one".to_owned();
        logs::redact(application, [&mut line]);
        assert_eq!(line, expected);
    }
}

#[test]
fn registry_credentials_are_found_by_their_form_and_in_parts() {
    let login = STANDARD.encode("robot:made-up-password");
    let config = json!({"auths": {"registry.example": {"auth": login}}}).to_string();
    let redactor = Redactor::default();
    assert_eq!(redacted(&redactor, &config), r#"{"auths":{"registry.example":{"auth":"(redacted)"}}}"#);
    assert_eq!(redacted(&redactor, &STANDARD.encode(&config)), "(redacted)");
    let anonymous = STANDARD.encode(r#"{"auths":{}}"#);
    assert_eq!(redacted(&redactor, &anonymous), anonymous);
    redactor.add_texts([STANDARD.encode(&config)]);
    assert_eq!(redacted(&redactor, &format!("{login} robot:made-up-password")), "(redacted) robot:(redacted)");
}

#[test]
fn the_login_of_a_url_in_the_settings_is_masked() {
    let redactor = Redactor::default();
    let public = "https://host:8443/a@b db://$(USER):$(PASSWORD)@db ssh://deployment@host";
    redactor.add_settings(&json!({"url": "postgres://app:made-up@db/shop", "others": [public]}), None);
    assert_eq!(redacted(&redactor, "bad postgres://app:made-up@db/shop"), "bad postgres://(redacted)@db/shop");
    assert_eq!(redacted(&redactor, public), public);
    redactor.add_settings(&json!({"url": "jdbc:postgresql://db/m?user=reporting&password=first-word&ssl=true"}), None);
    redactor.add_objects([&json!({"kind": "Secret", "stringData": {"url": "amqp://app:second-word@mq"}})]);
    assert_eq!(redacted(&redactor, "reporting first-word second-word"), "reporting (redacted) (redacted)");
}

#[test]
fn the_next_value_of_a_setting_that_is_in_a_secret_is_masked_before_its_render() {
    let redactor = Redactor::default();
    let secret = json!({"kind": "Secret", "data": {"a": STANDARD.encode("first-licence")}});
    redactor.add_revision(&json!({"a/b": {"licence": "first-licence"}, "greeting": "good morning"}), [&secret]);
    redactor.add_settings(&json!({"a/b": {"licence": "second-licence"}, "greeting": "good evening"}), None);
    assert_eq!(redacted(&redactor, "second-licence, good evening"), "(redacted), good evening");
    assert!(redactor.paths().is_empty());
}
