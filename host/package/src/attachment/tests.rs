use serde_json::{Value, json};

use super::draft::{Draft, commit};
use super::hidden::HiddenValues;
use super::patch::Patch;
use super::policy::{AttachmentRequest, references};
use super::{AttachmentSpec, Resolved};
use crate::configuration::Configuration;
use crate::failure::Failure;
use crate::identity::{ApplicationId, ObjectRef};
use crate::manifest::Rendered;
use crate::patch_collector::{Action, Operation};

fn deployment() -> Value {
    let env = json!([{"name": "A", "value": "1"}, {"name": "B", "value": "2"}]);
    let containers = json!([{"name": "main", "image": "a", "args": ["x"], "env": env}, {"name": "side", "image": "b"}]);
    json!({
        "apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "web", "labels": {"tier": "front"}},
        "spec": {"template": {"spec": {"containers": containers}}},
    })
}

fn kite() -> Value {
    json!({"apiVersion": "example.com/v1", "kind": "Kite", "metadata": {"name": "web-kite", "namespace": "sky"},
           "spec": {"containers": [{"name": "a"}, {"name": "b"}]}})
}

/// The objects after a patch, and the descriptions of its changes.
fn patched(patch: Value) -> Result<(Vec<Value>, Vec<String>), Failure> {
    let mut objects = Vec::from([deployment(), kite()].map(|object| Rendered { object, source: String::new() }));
    let mut draft = Draft::new("shop", objects.iter().map(|it| &it.object));
    serde_json::from_value::<Patch>(patch).unwrap().apply(&mut draft)?;
    let edits = draft.into_edits();
    let changes = commit(&mut objects, edits, "p").iter().map(|it| format!("{}: {it}", it.name)).collect();
    Ok((objects.into_iter().map(|it| it.object).collect(), changes))
}

#[test]
fn targets_select_as_in_kustomize() {
    let cases = [
        (json!({}), "web web-kite"),
        (json!({"name": "web"}), "web"),
        (json!({"name": "web.*", "group": "example.com"}), "web-kite"),
        (json!({"kind": "Kite|Deployment", "namespace": "shop"}), "web"),
        (json!({"labelSelector": "tier in (front, back),!other"}), "web"),
        (json!({"labelSelector": "tier!=front"}), "web-kite"),
        (json!({"version": "v2"}), ""),
    ];
    for (target, expected) in cases {
        let patch = json!({"target": target, "optional": true, "patch": "[{op: add, path: /x, value: 1}]"});
        let changes = patched(patch).unwrap().1;
        assert_eq!(
            Vec::from_iter(changes.iter().filter_map(|it| it.split(':').next())).join(" "),
            expected,
            "{target}"
        );
    }
}

#[test]
fn a_strategic_merge_joins_the_lists_of_built_in_kinds_only() {
    let side = "{name: side, $patch: delete}";
    let main = "{name: main, args: [z], env: [{name: B, value: '3'}]}";
    let patch = format!(
        "{{metadata: {{name: any, labels: null}}, spec: {{template: {{spec: {{containers: [{side}, {main}]}}}}}}}}"
    );
    let (objects, _) = patched(json!({"target": {"kind": "Deployment"}, "patch": patch})).unwrap();
    let env = json!([{"name": "B", "value": "3"}, {"name": "A", "value": "1"}]);
    assert_eq!(
        objects[0]["spec"]["template"]["spec"]["containers"],
        json!([{"name": "main", "image": "a", "args": ["z"], "env": env}])
    );
    assert_eq!(objects[0]["metadata"], json!({"name": "web"}));

    let patch = "{apiVersion: example.com/v1, kind: Kite, metadata: {name: web-kite, namespace: sky}, spec: {containers: [{name: b}]}}";
    let (objects, changes) = patched(json!({"patch": patch})).unwrap();
    assert_eq!(objects[1]["spec"], json!({"containers": [{"name": "b"}]}));
    assert_eq!(changes, ["web-kite: p changes spec.containers"]);

    let (objects, changes) = patched(json!({"target": {"kind": "Kite"}, "patch": "{$patch: delete}"})).unwrap();
    assert_eq!((objects, changes), (vec![deployment()], vec!["web-kite: removed by p".to_owned()]));
}

#[test]
fn a_patch_that_does_not_fit_says_where_and_quotes_no_value() {
    let copies = Vec::from_iter((0..40).map(|it| format!("{{op: copy, from: /spec, path: /spec/c{it}}}"))).join(",");
    let cases = [
        (json!({"target": {"name": "db"}, "patch": "{a: hidden}"}), "PatchMatchesNothing", "db"),
        (
            json!({"target": {}, "patch": "[{op: add, path: /a/b, value: hidden}]"}),
            "EditFailed",
            "Deployment web: operation 1 at /a/b",
        ),
        (json!({"target": {}, "patch": format!("[{copies}]")}), "EditFailed", "too large"),
        (json!({"target": {}, "patch": "a: 1\nb: *hidden"}), "BadAttachment", "line 2"),
        (json!({"patch": "[{op: remove, path: /a}]"}), "BadAttachment", "needs a `target`"),
        (json!({"target": {"name": "*"}, "patch": "{a: 1}"}), "BadAttachment", "target.name"),
        (json!({"target": {}, "patch": "# hidden"}), "BadAttachment", "is empty"),
    ];
    for (patch, reason, text) in cases {
        let failure = patched(patch).unwrap_err();
        assert!(failure.reason == reason && failure.message.contains(text), "{failure:?}");
        assert!(!format!("{failure:?}").contains("hidden"), "{failure:?}");
    }
}

#[test]
fn a_hidden_value_returns_only_to_its_own_field() {
    let object = json!({"env": [{"value": "user:s3cret@db"}, {"value": "other"}], "note": "(redacted:0)"});
    let mut shown = json!({"env": [{"value": "user:(redacted)@db"}, {"value": "other"}], "note": "(redacted:0)"});
    let hidden = HiddenValues::hide(&object, &mut shown);
    let restored = |mut edited: Value| hidden.restore(&mut edited).map(|()| edited);
    assert_eq!(restored(shown.clone()), Ok(object));

    let text = shown["env"][0]["value"].as_str().unwrap();
    let moved = json!({"env": [{"value": "first"}, {"value": format!("{text}:5432")}]});
    assert_eq!(restored(moved).unwrap()["env"][1]["value"], "user:s3cret@db:5432");
    for stolen in [json!({"note": text}), json!({"env": [{text: "a"}]}), json!({"env": [{"value": "(redacted:7)"}]})] {
        assert_eq!(restored(stolen).unwrap_err().reason, "HiddenValueWritten");
    }
}

fn resolved(spec: &Value) -> Vec<Resolved> {
    let all = AttachmentSpec::of(spec).parse().unwrap().into_iter();
    let permissions = || serde_json::from_value(spec["hooks"][0]["permissions"].clone()).unwrap_or_default();
    all.map(|it| Resolved::new(it, permissions(), None)).collect()
}

#[test]
fn attachments_need_an_approval_wherever_the_package_is_guarded() {
    let id = ApplicationId::new("shop", "web").unwrap();
    let read = json!([{"apiGroups": [""], "kinds": ["Secret"], "verbs": ["watch"]}]);
    let (plain, reading) =
        (json!({"name": "a", "script": ""}), json!({"name": "a", "script": "", "permissions": read}));
    let listed = json!([{"namespaces": ["shop"], "packages": ["db"]}]);
    let cases = [
        (json!({"asRequested": true}), json!([]), false, &plain, None),
        (json!({"attachments": "Allowed"}), json!([]), false, &plain, Some(false)),
        (json!({"attachments": "Allowed", "asRequested": true}), json!([]), false, &reading, None),
        (json!({"attachments": "Allowed", "attachmentPermissions": read}), json!([]), false, &reading, Some(false)),
        (json!({"attachments": "Approved"}), json!([]), false, &reading, Some(true)),
        (json!({"attachments": "Allowed", "asApproved": true}), json!([]), false, &plain, Some(true)),
        (json!({"attachments": "Allowed"}), listed, false, &plain, Some(true)),
        (json!({"attachments": "Allowed"}), json!([]), true, &plain, Some(true)),
    ];
    for (mut grant, allowed, is_signed, hook, needs_approval) in cases {
        grant["packages"] = json!(["*"]);
        let text = json!({"kind": "OperatorConfiguration", "grants": [grant], "allowedPackages": allowed}).to_string();
        let trust = Configuration::parse("config.yaml", &text).unwrap().trust("local", "db", "shop");
        assert_eq!(
            trust.attachments().check(&id, &resolved(&json!({"hooks": [hook]})), is_signed).ok(),
            needs_approval,
            "{text}"
        );
        assert_eq!(trust.attachments().check(&id, &[], is_signed), Ok(false));
    }
}

#[test]
fn an_approval_covers_one_list_of_attachments() {
    let id = ApplicationId::new("shop", "web").unwrap();
    let hook = |name: &str, script: &str| json!({"name": name, "script": script});
    let request = |hooks: Value| {
        let references = references(&resolved(&json!({"hooks": hooks})));
        AttachmentRequest { application: &id, repository: "local", package: "db", references }
    };
    let approved = request(json!([hook("a", "1"), hook("b", "2")]));
    assert_eq!(approved.check(&[approved.approval()]), Ok(()));
    let others = [
        request(json!([hook("a", "1")])),
        request(json!([hook("b", "2"), hook("a", "1")])),
        request(json!([hook("a", "1"), hook("b", "3")])),
        AttachmentRequest { package: "other", ..approved.clone() },
    ];
    for other in others {
        assert!(other.check(&[approved.approval()]).is_err(), "{other:?}");
    }
}

#[test]
fn a_malformed_entry_is_named() {
    let cases = [
        (json!({"hooks": [{"name": "a"}]}), "hooks[0]: it needs either"),
        (json!({"hooks": [{"name": "required.a", "script": ""}]}), "hooks[0]"),
        (
            json!({"hooks": [{"name": "a", "script": ""}], "extensions": [{"packageName": "a", "packageVersion": "1"}]}),
            "extensions[0]: another",
        ),
        (json!({"patches": [{"patch": "{}", "targets": {}}]}), "patches[0]: unknown field `targets`"),
        (json!({"patches": {"patch": "{}"}}), "patches: it must be a list"),
        (json!({"hooks": [{"name": "a", "script": "a".repeat(super::BYTES_MAX)}]}), "the limit is"),
    ];
    for (spec, text) in cases {
        let failure = AttachmentSpec::of(&spec).parse().unwrap_err();
        assert!(failure.message.contains(text), "{failure:?}");
    }
}

#[test]
fn a_json_patch_adds_the_first_annotation_but_no_other_missing_map() {
    let add = |path: &str| {
        patched(json!({"target": {"kind": "Kite"}, "patch": format!("[{{op: add, path: {path}, value: b}}]")}))
    };
    assert_eq!(add("/metadata/annotations/a").unwrap().0[1]["metadata"]["annotations"], json!({"a": "b"}));
    assert!(add("/metadata/labels/a").unwrap_err().message.contains("its parent does not exist"));
}

#[test]
fn an_operation_finds_an_object_by_the_name_that_earlier_operations_gave_it() {
    let objects = [deployment(), kite()];
    let mut draft = Draft::new("shop", &objects);
    let rename = |from: &str, to: &str| -> Operation {
        let target = ObjectRef { name: from.to_owned(), ..ObjectRef::of(&objects[0]).unwrap() };
        let action = Action::MergePatch { patch: json!({"metadata": {"name": to}}) };
        Operation { target, action, subresource: None, ignore_missing_object: false, on_failure: false }
    };
    draft.apply(&rename("web", "site")).unwrap();
    assert!(draft.apply(&rename("web", "other")).is_err());
    draft.apply(&rename("site", "shop")).unwrap();
    assert_eq!(draft.into_edits()[&0].as_ref().unwrap()["metadata"]["name"], "shop");
}

#[test]
fn a_replacement_names_what_it_removes() {
    let current = AttachmentSpec::of(&json!({
        "patches": [{}, {}, {}],
        "hooks": [{"name": "team"}, {"name": "backup"}],
        "extensions": [{"packageName": "image-mirror"}],
    }));
    let next = AttachmentSpec::of(&json!({"patches": [{}], "hooks": [{"name": "team", "script": "changed"}]}));
    assert_eq!(current.removed_in(&next), ["the script 'backup'", "the extension 'image-mirror'", "2 patches"]);
    assert_eq!(next.removed_in(&current), [""; 0]);
}

#[test]
fn a_patch_is_removed_if_none_follows_it_for_the_same_objects() {
    let targeted = |kind: &str, value: u32| json!({"target": {"kind": kind}, "patch": format!("spec: {{a: {value}}}")});
    let named = |name: &str, value: u32| {
        let document = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": {"a": value}});
        json!({"patch": document.to_string()})
    };
    let spec = |patches: [Value; 2]| AttachmentSpec::of(&json!({"patches": patches}));
    let current = spec([targeted("Deployment", 1), named("web", 1)]);
    assert_eq!(current.removed_in(&spec([named("web", 2), targeted("Deployment", 2)])), [""; 0]);
    assert_eq!(current.removed_in(&spec([targeted("Job", 1), named("web", 1)])), ["a patch"]);
    assert_eq!(current.removed_in(&spec([targeted("Job", 1), named("db", 1)])), ["2 patches"]);
}

#[test]
fn edits_are_bounded_by_the_memory_that_they_add() {
    let object = |name: usize| json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": format!("c{name}")}, "a": [{"": 0}]});
    let objects = Vec::from_iter((0..3).map(object));
    let double = |object: &Value, times| Operation {
        target: ObjectRef::of(object).unwrap(),
        action: Action::JsonPatch { patch: vec![json!({"op": "copy", "from": "/a", "path": "/a/-"}); times].into() },
        subresource: None,
        ignore_missing_object: false,
        on_failure: false,
    };
    let mut draft = Draft::new("sky", &objects);
    assert!(draft.apply(&double(&objects[0], 16)).unwrap_err().message.contains("more than 32 MiB of memory"));
    draft.apply(&double(&objects[0], 15)).unwrap();
    draft.apply(&double(&objects[1], 15)).unwrap();
    assert!(draft.apply(&double(&objects[2], 15)).unwrap_err().message.contains("add more than 64 MiB"));

    let edits = draft.into_edits();
    let mut growth = super::draft::Growth::default();
    growth.add(&[], &edits, "the first").unwrap();
    assert!(growth.add(&[], &edits, "the second").unwrap_err().message.starts_with("the second: the edits add"));
}
