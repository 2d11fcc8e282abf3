use std::sync::Arc;

use super::*;
use crate::attachment::{Attachment, InlineHook};
use crate::identity::ObjectRef;
use crate::package::{Package, PackageSource};
use crate::patch_collector::Action;
use crate::run::{RunEnd, RunOutcome, Usage, ValuesChange};

const FIRST: &str = "first-password";

fn script(name: &str, text: &str) -> Resolved {
    let hook = InlineHook { name: name.to_owned(), script: Some(text.to_owned()), ..InlineHook::default() };
    Resolved::new(Attachment { name: name.to_owned(), content: Content::Hook(hook) }, Vec::new(), None)
}

fn secret(content: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": {"key": content}})
}

fn set(pointer: &str, value: impl Into<Value>) -> ValuesChange {
    ValuesChange { pointer: pointer.to_owned(), value: Some(value.into()) }
}

fn restored(patches: &Patches) -> Values {
    let package = Package::load(PackageSource::new().with("Chart.yaml", "name: a\nversion: 1")).unwrap();
    let stored: Patches = serde_json::from_value(json!(patches)).unwrap();
    Values::restored(Arc::new(package), json!({}), &stored, 10_000).unwrap().0
}

/// The script `gen` has set a password, which is in a Secret, and a flag.
fn installed() -> Values {
    let changes = [set("/password", FIRST), set("/made", true)];
    let mut values = restored(&Patches::EMPTY).apply_changes("gen:make", &changes).unwrap();
    values.note_author("gen:make", &[script("gen", "one")]);
    values.mark_generated([&secret(FIRST)]);
    values
}

fn attach(values: &Values, scripts: &[Resolved]) -> Values {
    let hooks = scripts.iter().map(|it| attachment::qualified(&it.attachment.name, "make")).collect();
    restored(&values.patches().for_hooks(&hooks, scripts))
}

/// The password after a run that sets `new`, and whose repetition sets `second`.
fn password_after(values: &mut Values, hook: &str, new: &str, second: &str) -> Value {
    let outcome = RunOutcome { values: vec![set("/password", new)], ..RunOutcome::new(RunEnd::Ok, Usage::default()) };
    let undone = values.judge_overwrites(values.overwrites(hook, &outcome.values), &[set("/password", second)]);
    let kept = keep_previous(&outcome, &undone, &values.own());
    *values = values.apply_changes(hook, &kept.values).unwrap();
    values.own()["password"].clone()
}

#[test]
fn only_generated_values_outlive_the_code_that_set_them() {
    let all = json!({"password": FIRST, "made": true});
    let generated = json!({"password": FIRST});
    for (scripts, expected) in [
        (vec![script("gen", "one")], &all),
        (vec![script("renamed", "one")], &all),
        (vec![script("gen", "two")], &generated),
        (vec![script("other", "two")], &generated),
        (vec![], &generated),
    ] {
        assert_eq!(*attach(&installed(), &scripts).own(), *expected, "{scripts:?}");
    }
}

#[test]
fn a_value_is_recognized_in_the_forms_that_templates_give_it() {
    for (value, content, is_generated) in [
        (json!("pin1"), "pin1", true),
        (json!(123_456), "123456", true),
        (json!({"user": "a", "password": FIRST}), "postgres://a:first-password@db", true),
        (json!("Zmlyc3QtcGFzc3dvcmQ="), FIRST, true),
        (json!("BEGIN\n0123456789abcdef\nEND"), "key: |\n  BEGIN\n  0123456789abcdef\n  END", true),
        (json!("debug"), "level: debug", false),
        (json!("true"), "true", false),
        (json!(""), "", false),
    ] {
        let mut values = restored(&Patches::EMPTY).apply_changes("h", &[set("/a", value.clone())]).unwrap();
        values.mark_generated([&secret(content)]);
        assert_eq!(!attach(&values, &[]).patches().is_empty(), is_generated, "{value}");
    }
}

#[test]
fn a_changed_script_replaces_a_password_only_on_purpose() {
    let edited = || attach(&installed(), &[script("gen", "two")]);
    assert_eq!(password_after(&mut edited(), "gen:make", "from-the-vault", "from-the-vault"), "from-the-vault");
    assert_eq!(password_after(&mut edited(), "gen:make", "1234", "5678"), FIRST);

    let mut values = edited();
    assert_eq!(password_after(&mut values, "gen:make", "random-one", "random-two"), FIRST);
    assert!(values.patches().rotated_keys([&secret(FIRST)], [&secret("older")]).is_empty());
    assert_eq!(password_after(&mut values, "gen:make", "random-one", "random-two"), "random-one");
    assert_eq!(values.patches().rotated_keys([&secret("random-one")], [&secret(FIRST)]).len(), 1);

    let mut values = edited();
    values.note_run("gen:make", &Trigger::Lifecycle(Stage::BeforeHelm), &[]);
    assert_eq!(password_after(&mut values, "gen:make", "random-one", "random-two"), "random-one");
}

#[test]
fn a_script_inherits_only_the_password_of_a_removed_one() {
    let mut replaced = attach(&installed(), &[script("other", "two")]);
    assert_eq!(password_after(&mut replaced, "other:make", "random-one", "random-two"), FIRST);
    let mut beside = attach(&installed(), &[script("gen", "two"), script("other", "three")]);
    assert_eq!(password_after(&mut beside, "other:make", "random-one", "random-two"), "random-one");
}

#[test]
fn the_operations_of_a_run_get_the_kept_password() {
    let mut object = secret("db://random-one@host");
    object["data"] = json!({"encoded": "cmFuZG9tLW9uZQ=="});
    let operation = Operation {
        target: ObjectRef::of(&object).unwrap(),
        action: Action::Apply { object },
        subresource: None,
        ignore_missing_object: false,
        on_failure: false,
    };
    let mut outcome = RunOutcome::new(RunEnd::Ok, Usage::default());
    outcome.values = vec![set("/password", "random-one")];
    outcome.operations = vec![operation];
    let mut values = attach(&installed(), &[script("gen", "two")]);
    let undone = values.judge_overwrites(values.overwrites("gen:make", &outcome.values), &[]);
    let kept = json!(keep_previous(&outcome, &undone, &values.own()).operations[0].action);
    assert_eq!(kept["object"]["stringData"]["key"], "db://first-password@host");
    assert_eq!(kept["object"]["data"]["encoded"], "Zmlyc3QtcGFzc3dvcmQ=");
}

#[test]
fn values_that_were_stored_without_digests_stay_until_their_script_changes() {
    let stored = json!({"entries": [{"hook": "gen:make", "pointer": "/mode", "value": ["debug"]}]});
    let mut patches: Patches = serde_json::from_value(stored).unwrap();
    assert_eq!(attach(&restored(&patches), &[script("gen", "one")]).own()["mode"], "debug");
    patches.attribute_to(&[script("gen", "one")]);
    assert_eq!(attach(&restored(&patches), &[script("gen", "one")]).own()["mode"], "debug");
    assert_eq!(*attach(&restored(&patches), &[script("gen", "two")]).patches(), Patches::EMPTY);
}

/// The password is stored with its parent.
fn nested() -> Values {
    let mut values = restored(&Patches::EMPTY).apply_changes("h", &[set("/db", json!({"password": FIRST}))]).unwrap();
    values.mark_generated([&secret(FIRST)]);
    values
}

#[test]
fn a_nested_password_gives_way_only_to_its_own_setting() {
    for (settings, expected) in [
        (json!({"user": "ada"}), json!({"user": "ada", "password": FIRST})),
        (json!({"password": "given"}), json!({"password": "given"})),
        (json!("off"), json!("off")),
    ] {
        let before = nested();
        let (after, _) = Values::restored(before.package, json!({"db": settings}), &before.patches, 10_000).unwrap();
        assert_eq!(after.own()["db"], expected);
    }
}

#[test]
fn the_rotation_of_a_nested_password_is_noted_however_it_is_set() {
    for change in [set("/db/password", "random-one"), set("/db", json!({"password": "random-one"}))] {
        let changes = [change];
        let mut values = nested();
        values.judge_overwrites(values.overwrites("h", &changes), &[set("/db/password", "random-two")]);
        let rotated = values.apply_changes("h", &changes).unwrap();
        assert_eq!(rotated.patches().rotated_keys([&secret("random-one")], [&secret(FIRST)]).len(), 1, "{changes:?}");
    }
}

/// The stored values in a version whose values schema has these properties.
fn with_schema(values: &Values, properties: &str) -> Values {
    let manifest = "{name: a, version: 2.0.0, type: Application, stage: Preview, descriptions: {en: A}}";
    let schema = format!("{{type: object, properties: {{{properties}}}}}");
    let source = PackageSource::new().with("package.yaml", manifest).with("openapi/values.yaml", &schema);
    let stored: Patches = serde_json::from_value(json!(values.patches())).unwrap();
    Values::restored(Arc::new(Package::load(source).unwrap()), json!({}), &stored, 10_000).unwrap().0
}

fn generated(changes: &[ValuesChange]) -> Values {
    let mut values = restored(&Patches::EMPTY).apply_changes("h", changes).unwrap();
    values.mark_generated([&secret(FIRST), &secret("second-password")]);
    values
}

/// `run` gives the changes of the hook `h` for a random text.
fn after_random_run(mut values: Values, run: impl Fn(&str) -> Vec<ValuesChange>) -> Values {
    let outcome = RunOutcome { values: run("random-one"), ..RunOutcome::new(RunEnd::Ok, Usage::default()) };
    let undone = values.judge_overwrites(values.overwrites("h", &outcome.values), &run("random-two"));
    values.apply_changes("h", &keep_previous(&outcome, &undone, &values.own()).values).unwrap()
}

#[test]
fn a_password_stays_when_its_hook_generates_it_again_with_a_refused_one() {
    let before = generated(&[set("/password", FIRST), set("/token", "second-password")]);
    let values = with_schema(&before, "password: {type: string}, token: {type: string, maxLength: 10}");
    let after = after_random_run(values, |it| vec![set("/password", format!("{it}-long")), set("/token", it)]);
    assert_eq!(*after.own(), json!({"password": FIRST, "token": "random-one"}));
}

#[test]
fn a_kept_password_that_breaks_a_rule_does_not_block_its_hook() {
    let schema = "db: {type: object, required: [user], properties: {user: {type: string}, password: {type: string, \
                  x-deckhouse-validations: [{expression: 'size(self) <= 10', message: long}]}}}";
    let values = with_schema(&generated(&[set("/db", json!({"password": FIRST}))]), schema);
    let after = after_random_run(values, |it| vec![set("/db/user", "shop"), set("/db/password", it)]);
    assert_eq!(after.own()["db"]["password"], "random-one");
    assert!(after.patches().unused_secrets().is_empty());
}

#[test]
fn a_kept_key_is_not_paired_with_a_new_certificate() {
    let pem = |kind: &str, text: &str| format!("-----BEGIN {kind}-----\n{text}");
    let before =
        generated(&[set("/tls", json!({"password": FIRST, "key": pem("KEY", "old"), "cert": pem("CERT", "old")}))]);
    let schema =
        "tls: {type: object, properties: {password: {type: string}, key: {type: string}, crt: {type: string}}}";
    let run = |it: &str| json!({"password": format!("{it}-password"), "key": pem("KEY", it), "crt": pem("CERT", it)});
    let after = after_random_run(with_schema(&before, schema), |it| vec![set("/tls", run(it))]);
    let expected = json!({"password": FIRST, "key": pem("KEY", "random-one"), "crt": pem("CERT", "random-one")});
    assert_eq!(after.own()["tls"], expected);
}

#[test]
fn an_unused_password_follows_its_renamed_script() {
    let renamed = attach(&with_schema(&installed(), "made: {type: boolean}"), &[script("renamed", "one")]);
    assert_eq!(
        renamed.patches().entries(),
        [Patch { hook: "renamed:make".to_owned(), change: set("/password", FIRST) }]
    );
}

#[test]
fn a_password_stays_when_a_new_schema_refuses_another_value_of_its_hook() {
    let mut values = with_schema(&installed(), "password: {type: string}, made: {type: integer}");
    assert_eq!(*values.own(), json!({"password": FIRST}));
    assert_eq!(password_after(&mut values, "gen:make", "random-one", "random-two"), FIRST);
}

#[test]
fn a_password_that_a_schema_refuses_leaves_the_others_alone_and_returns() {
    let schema =
        "db: {type: object, properties: {password: {type: string}, tokens: {type: array, items: {type: integer}}}}";
    for changes in [
        vec![set("/db/password", FIRST), set("/db/token", "second-password")],
        vec![set("/db/password", FIRST), set("/cache/auth/token", "second-password")],
        vec![set("/db", json!({"password": FIRST, "token": "second-password"}))],
        vec![set("/db", json!({"password": FIRST, "token": "outdated"})), set("/db/token", "second-password")],
        vec![set("/db", json!({"password": FIRST, "tokens": ["second-password"]}))],
    ] {
        let before = generated(&changes);
        let older = with_schema(&before, schema);
        assert_eq!(*older.own(), json!({"db": {"password": FIRST}}), "{changes:?}");
        assert!(older.patches().unused_secrets().contains(&"second-password".to_owned()));
        let restarted = with_schema(&older, schema);
        assert_eq!(restarted.patches(), older.patches());
        assert_eq!(restored(restarted.patches()).own(), before.own());
        let set_again = restarted.apply_changes("h", &[set("/db", json!({"password": FIRST}))]).unwrap();
        assert_eq!(restored(set_again.patches()).own(), before.own());
    }
}

#[test]
fn a_password_stays_when_a_schema_requires_another_key_beside_it() {
    let schema = "db: {type: object, required: [user], properties: {user: {type: string}, password: {type: string}}}";
    for change in [set("/db/password", FIRST), set("/db", json!({"password": FIRST}))] {
        let values = with_schema(&generated(&[change]), schema);
        assert!(!values.patches().is_empty());
        let run = |password: &str| vec![set("/db", json!({"user": "shop", "password": password}))];
        let after = after_random_run(values, run);
        assert_eq!(after.own()["db"], json!({"user": "shop", "password": FIRST}));
        assert!(after.patches().unused_secrets().is_empty());
    }
}

#[test]
fn a_hook_replaces_a_password_that_is_invalid_itself() {
    let mut values = with_schema(&installed(), "password: {type: string, maxLength: 10}");
    assert_eq!(password_after(&mut values, "gen:make", "random-one", "random-two"), "random-one");
    assert_eq!(restored(values.patches()).own()["password"], "random-one");
}

#[test]
fn a_random_replacement_is_deliberate_only_if_the_hook_then_leaves_it_alone() {
    let again = || vec![set("/password", "random-two")];
    for (end, changes, is_undone) in [
        (RunEnd::Ok, Vec::new(), false),
        (RunEnd::Ok, again(), true),
        (RunEnd::Cancelled { why: String::new() }, Vec::new(), true),
    ] {
        let mut values = attach(&installed(), &[script("gen", "two")]);
        let mut overwrites = values.overwrites("gen:make", &[set("/password", "random-one"), set("/made", true)]);
        assert_eq!(with_replacements(&json!({"password": "(redacted)"}), &overwrites), None);
        let replaced = with_replacements(&values.own(), &overwrites).unwrap();
        assert_eq!(replaced, json!({"password": "random-one"}));
        let run = RunOutcome { values: changes, ..RunOutcome::new(end, Usage::default()) };
        accept_deliberate(&mut overwrites, &replaced, &run);
        assert_eq!(!values.judge_overwrites(overwrites, &again()).is_empty(), is_undone, "{run:?}");
    }
}

#[test]
fn a_password_returns_when_its_setting_is_removed_with_or_without_a_restart() {
    let before = installed();
    let settings = json!({"password": "given"});
    let running = before.with_settings(settings.clone()).unwrap();
    let (restarted, _) = Values::restored(Arc::clone(&before.package), settings, &before.patches, 10_000).unwrap();
    for overridden in [running, restarted] {
        assert_eq!(overridden.own()["password"], "given");
        assert_eq!(overridden.with_settings(json!({})).unwrap().own(), before.own());
        assert_eq!(restored(overridden.patches()).own(), before.own());
    }
}

#[test]
fn a_member_of_a_generated_object_stays_removed_without_the_hook_that_removed_it() {
    let both = set("/auth", json!({"one": FIRST, "two": "second-password"}));
    let mut values = restored(&Patches::EMPTY).apply_changes("gen:make", &[both]).unwrap();
    values.mark_generated([&secret(FIRST)]);
    let removal = ValuesChange { pointer: "/auth/two".to_owned(), value: None };
    let values = values.apply_changes("clean:make", &[removal]).unwrap();
    for scripts in [vec![script("gen", "one")], vec![]] {
        assert_eq!(*attach(&values, &scripts).own(), json!({"auth": {"one": FIRST}}), "{scripts:?}");
    }
}

#[test]
fn a_password_is_displaced_by_a_value_at_another_path_and_not_by_its_rotation() {
    let is_displaced = |before: &Values, after: &Values, content: &str| {
        !after.patches().displaced_keys([&secret(content)], before.patches(), [&secret(FIRST)]).is_empty()
    };
    let before = generated(&[set("/password", FIRST)]);
    let moved = before.apply_changes("h", &[set("/dbPassword", "random-one")]).unwrap();
    assert!(is_displaced(&before, &moved, "random-one"));
    assert!(!is_displaced(&before, &moved, FIRST));
    assert!(!is_displaced(&before, &moved, "given-by-a-user"));
    let rotated = after_random_run(before.clone(), |text| vec![set("/password", text)]);
    assert!(!is_displaced(&before, &rotated, "random-one"));
    assert!(!is_displaced(&generated(&[set("/host", FIRST)]), &moved, "random-one"));
}

#[test]
fn a_run_displaces_a_password_only_while_that_stays_stored() {
    const NEW: &str = "second-password";
    let removal = ValuesChange { pointer: "/password".to_owned(), value: None };
    let stored = generated(&[set("/password", FIRST)]).patches().clone();
    let nested = generated(&[set("/auth", json!({"password": FIRST}))]).patches().clone();
    let hidden = stored.with_hook_set_aside("h");
    for (case, patches, changes, expected) in [
        ("another path", &stored, vec![set("/dbPassword", NEW)], true),
        ("another path in its object", &nested, vec![set("/auth", json!({"dbPassword": NEW}))], true),
        ("hidden by a schema", &hidden, vec![set("/password", NEW)], true),
        ("a rotation", &stored, vec![set("/password", NEW), set("/previousPassword", FIRST)], false),
        ("a rotation in its object", &nested, vec![set("/auth", json!({"password": NEW}))], false),
        ("a removal", &stored, vec![removal, set("/dbPassword", NEW)], false),
        ("no value of a hook", &stored, vec![set("/host", "db.example.com")], false),
    ] {
        let keys = patches.displacement_by_run(&changes).map(|it| it.keys(&secret(FIRST), &secret(NEW)));
        assert_eq!(keys.is_some_and(|it| it == ["key"]), expected, "{case}");
    }
}

#[test]
fn a_generated_key_is_added_only_to_a_secret_that_has_had_no_value_for_it() {
    let values = installed();
    let without_key = json!({"kind": "Secret", "metadata": {"name": "db"}});
    let other = json!({"kind": "Secret", "metadata": {"name": "other"}});
    for (earlier, expected) in [(without_key, 1), (secret(""), 1), (secret("older"), 0), (other, 0)] {
        assert_eq!(values.patches().added_keys([&secret(FIRST)], [&earlier]).len(), expected, "{earlier}");
    }
}
