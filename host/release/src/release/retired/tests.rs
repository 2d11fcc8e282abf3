use serde_json::json;

use super::*;

#[derive(Clone)]
struct Stored {
    settings: Value,
    defaults: Map<String, Value>,
    objects: Vec<(ObjectRef, Value)>,
    is_applied: bool,
}

impl Stored {
    /// Its Secret `db` has this data, unless that is null.
    fn new(settings: Value, data: &Value) -> Self {
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "db"}, "stringData": data});
        let objects = Vec::from_iter((!data.is_null()).then(|| (ObjectRef::of(&secret).unwrap(), secret)));
        Self { settings, defaults: Map::new(), objects, is_applied: true }
    }

    fn with_default(self, password: &str) -> Self {
        Self { defaults: Map::from_iter([("password".to_owned(), password.into())]), ..self }
    }

    fn with_variable(mut self, name: &str, value: &str) -> Self {
        let spec = json!({"containers": [{"env": [{"name": name, "value": value}]}]});
        let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "app"}, "spec": spec});
        self.objects.push((ObjectRef::of(&pod).unwrap(), pod));
        self
    }

    fn unfinished(self) -> Self {
        Self { is_applied: false, ..self }
    }

    fn contents(&self) -> Contents<'_> {
        let objects = self.objects.iter().map(|(target, it)| (target, it)).collect();
        Contents { settings: &self.settings, defaults: self.defaults.clone(), objects }
    }
}

/// A revision whose setting `/source/word` comes from a Secret, and is part of a URL.
fn in_url(word: &str, host: &str) -> Stored {
    Stored::new(json!({"source": {"word": word}, "host": host}), &json!({"url": format!("db://app:{word}@{host}")}))
}

fn given(password: &str) -> Stored {
    Stored::new(json!({"password": password}), &json!({"password": password}))
}

/// What stops a rollback to the first revision. The cluster has the objects of `live`.
fn replaced(history: &[Stored], live: &Stored, requested: Option<&Value>) -> String {
    let later =
        history[1..].iter().rev().map(|it| LaterRevision { contents: it.contents(), is_applied: it.is_applied });
    let rollback = Rollback {
        revision: 1,
        target: history[0].contents(),
        later: later.collect(),
        secret_settings: ["/source".to_owned()].into(),
        kept: vec!["db/keptPassword".to_owned()],
        requested,
    };
    let uncertain = rollback.uncertain_objects();
    let live = live.objects.iter().filter(|(target, _)| uncertain.contains(target)).cloned().collect();
    let refusal = rollback.check(&live).err();
    refusal.map(|it| it.message.split_once(": ").unwrap().1.to_owned()).unwrap_or_default()
}

const BOTH: &str = "db/password, setting /password";

#[test]
fn a_replaced_password_stops_a_rollback_whatever_its_source() {
    let data = |data: Value| Stored::new(json!({}), &data);
    let settings = |settings: Value| Stored::new(settings, &Value::Null);
    let hashed = |password: &str, hash: &str| Stored::new(json!({"password": password}), &json!({"auth": hash}));
    let variable = |value: &str| settings(json!({"env": [{"name": "DB_PASS", "value": value}]}));
    let users =
        |words: &[&str]| settings(json!({"users": Value::from_iter(words.iter().map(|it| json!({"password": it})))}));
    for (old, new, expected) in [
        (given("retired"), given("current"), BOTH),
        (given("same"), given("same"), ""),
        (given(""), given("first"), ""),
        (data(json!({"password": "generated"})), given("current"), "db/password"),
        (data(json!({"DB_PWD": "of a patch"})), data(json!({"DB_PWD": "another"})), "db/DB_PWD"),
        (data(json!({"host": "first"})), data(json!({"host": "second"})), ""),
        (data(json!({"keptPassword": "first"})), data(json!({"keptPassword": "second"})), ""),
        (
            data(json!({"it": "generated"})),
            Stored::new(json!({"jwtSecret": "given"}), &json!({"it": "given"})),
            "db/it",
        ),
        (in_url("retired", "first"), in_url("current", "first"), "db/url"),
        (in_url("same", "first"), in_url("same", "second"), ""),
        (hashed("retired", "1f"), hashed("current", "2e"), "setting /password"),
        (variable("retired"), variable("current"), "setting /env/0/value"),
        (settings(json!({"pullSecret": "first"})), settings(json!({"pullSecret": "second"})), ""),
        (users(&["of ada", "of bob"]), users(&["of bob"]), ""),
        (users(&["of ada", "of bob"]), users(&["of ada", "new"]), "setting /users/1/password"),
    ] {
        assert_eq!(replaced(&[old.clone(), new.clone()], &new, None), expected, "{} {:?}", old.settings, old.objects);
    }
}

#[test]
fn the_password_that_was_written_last_counts() {
    let (old, new) = (given("retired"), given("current"));
    let without_secret = Stored::new(json!({}), &Value::Null);
    for (later, live, expected) in [
        (vec![new.clone().unfinished()], &old, ""),
        (vec![new.clone().unfinished()], &new, BOTH),
        (vec![new.clone().unfinished(), given("third").unfinished()], &new, BOTH),
        (vec![new.clone(), without_secret.clone()], &without_secret, BOTH),
        (vec![new.clone(), old.clone()], &old, ""),
        (vec![new.clone(), old.clone().unfinished()], &old, ""),
        (vec![new.clone(), old.clone().unfinished()], &new, BOTH),
    ] {
        let shape = Vec::from_iter(later.iter().map(|it| (it.settings.to_string(), it.is_applied)));
        assert_eq!(replaced(&[vec![old.clone()], later].concat(), live, None), expected, "{shape:?} {}", live.settings);
    }
}

#[test]
fn a_password_that_is_requested_again_is_not_retired() {
    let history = [given("retired"), given("current")];
    assert_eq!(replaced(&history, &history[1], Some(&history[0].settings)), "");
    assert_eq!(replaced(&history, &history[1], Some(&json!({"password": "current", "earlier": "retired"}))), BOTH);
}

#[test]
fn a_source_that_changes_while_no_object_has_its_value_retires_it() {
    let target = in_url("retired", "first");
    let without_secret = Stored { objects: Vec::new(), ..target.clone() };
    let verdict =
        |last: &Stored, word| replaced(&[target.clone(), last.clone()], last, Some(&in_url(word, "first").settings));
    assert_eq!(verdict(&without_secret, "current"), "db/url");
    assert_eq!(verdict(&without_secret, "retired"), "");
    // The new value has not reached the Secret.
    assert_eq!(verdict(&target, "current"), "");
}

#[test]
fn a_default_counts_only_if_the_rollback_would_use_it_in_place_of_another_password() {
    let url = |settings: Value, word: &str| Stored::new(settings, &json!({"url": format!("db://admin:{word}@db")}));
    let of_chart = |word: &str| url(json!({}), word).with_default(word);
    let of_user = |word: &str| url(json!({"password": word}), word).with_default("admin");
    let unused = |word: &str| Stored::new(json!({}), &json!({"user": "admin"})).with_default(word);
    let of_hook = |word: &str| Stored::new(json!({}), &json!({"keptPassword": word})).with_default(word);
    let hashed = Stored::new(json!({"password": "current"}), &json!({"auth": "2e"})).with_default("admin");
    let switched_on = Stored::new(json!({"password": "current"}), &json!({"user": "admin", "url": "current"}));
    for (old, new, is_refused) in [
        (of_chart("admin"), of_user("current"), true),
        (of_chart("retired"), of_chart("current"), true),
        (of_user("retired"), of_chart("admin"), true),
        (unused("admin"), hashed, true),
        (of_chart("admin"), of_user("admin"), false),
        (of_hook("retired"), of_hook("current"), false),
        (unused("retired"), unused("current"), false),
        (unused("admin"), switched_on.with_default("admin"), false),
        (of_user("given"), unused("placeholder"), false),
    ] {
        let expected = if is_refused { "setting /password" } else { "" };
        assert_eq!(replaced(&[old.clone(), new.clone()], &new, None), expected, "{:?} {:?}", old.objects, new.objects);
    }
    let failed = [of_chart("retired"), of_chart("current").unfinished()];
    assert_eq!(failed.each_ref().map(|live| replaced(&failed, live, None)), ["", "setting /password"]);
}

#[test]
fn a_variable_counts_even_if_no_setting_has_its_value() {
    let pod = |name, value| Stored::new(json!({}), &Value::Null).with_variable(name, value);
    for (name, old, new, expected) in [
        ("DB_PASSWORD", "retired", "current", "variable app/DB_PASSWORD"),
        ("DB_PASSWORD", "same", "same", ""),
        ("DB_HOST", "first", "second", ""),
        ("TLS_SECRET", "first", "second", ""),
        ("ALLOW_EMPTY_PASSWORD", "yes", "no", ""),
    ] {
        assert_eq!(replaced(&[pod(name, old), pod(name, new)], &pod(name, new), None), expected, "{name}");
    }
    let failed = [pod("DB_PASS", "retired"), pod("DB_PASS", "current").unfinished()];
    assert_eq!(failed.each_ref().map(|live| replaced(&failed, live, None)), ["", "variable app/DB_PASS"]);
}

#[test]
fn a_new_render_of_the_earlier_version_puts_back_only_what_that_version_had() {
    let data = |user: &str| Stored::new(json!({}), &json!({"rootPassword": "of the chart", "password": user}));
    let (recorded, rendered) = (data("retired"), data("rotated"));
    let rollback = Rollback {
        revision: 1,
        target: rendered.contents(),
        later: Vec::new(),
        secret_settings: BTreeSet::new(),
        kept: Vec::new(),
        requested: None,
    };
    assert_eq!(rollback.entries_newer_than(&recorded.contents()), ["db/password"]);
}
