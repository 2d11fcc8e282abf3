use base64::Engine as _;

use super::conversion::{self, Chain};
use super::registration::{Endpoint, Origin, Route};
use super::response::Response;
use super::*;
use crate::fixtures::hook;
use crate::grant::{Grant, Interception, Scope};
use crate::hook::declaration::v1::Configuration;
use crate::hook::declaration::{ComponentDeclarations, Hooks};
use crate::hook::{Binding, HookDeclaration};
use crate::identity::{ApplicationId, Gvk};
use crate::limits::CONVERSION_BATCH_BYTES;
use crate::run::{RunEnd, Usage};

const CRD: &str = "baskets.example.com";

fn converter(name: &str, steps: &[(&str, &str)]) -> HookDeclaration {
    let conversions = steps.iter().map(|&(from, to)| (from.into(), to.into())).collect();
    hook(name, vec![Binding::Conversion(ConversionBinding { name: "b".into(), crd_name: CRD.into(), conversions })])
}

#[test]
fn q3_mutating_webhooks_are_checked_like_validating_ones() {
    let good = json!({"name": "a.b.c", "timeoutSeconds": 1, "matchConditions": [], "rules": [
        {"apiGroups": [""], "apiVersions": ["*"], "resources": ["pods", "pods/*"], "operations": ["*"], "scope": "*"}]});
    for section in ["kubernetesValidating", "kubernetesMutating"] {
        let parse = |webhook: &Value| {
            Configuration::parse("a.yaml", &json!({"configVersion": "v1", section: [webhook]}).to_string())
        };
        parse(&good).unwrap();
        for (pointer, value, reason) in [
            ("/name", json!("a.b"), "BadName"),
            ("/timeoutSeconds", json!(-1), "BadValue"),
            ("/matchConditions", json!([{"name": "barbless.dev/granted", "expression": "true"}]), "BadCondition"),
            ("/rules", json!([]), "BadRule"),
            ("/rules/0/apiGroups", json!(["*"]), "BadRule"),
            ("/rules/0/apiVersions", json!(["*", "v1"]), "BadRule"),
            ("/rules/0/resources", json!(["*/status"]), "BadRule"),
            ("/rules/0/resources", json!(["pods/*", "pods/exec"]), "BadRule"),
            ("/rules/0/operations", json!(["PATCH"]), "BadRule"),
            ("/rules/0/scope", json!("All"), "BadRule"),
        ] {
            let mut bad = good.clone();
            *bad.pointer_mut(pointer).unwrap() = value;
            assert_eq!(Vec::from_iter(parse(&bad).unwrap_err().iter().map(|it| &it.reason)), [reason], "{bad}");
        }
    }
}

#[test]
fn a_step_belongs_to_one_hook_of_the_module_that_has_the_definition() {
    let check =
        |hooks| Hooks::check(vec![ComponentDeclarations { component: "a.wasm".into(), hooks, exports_filter: false }]);
    let up = converter("up", &[("v1", "v2")]);
    let twice = vec![up.clone(), converter("again", &[("example.com/v1", "v2")])];
    assert_eq!(check(twice).unwrap_err()[0].reason, "DuplicateBinding");
    assert_eq!(check(vec![converter("a", &[("other.org/v1", "v2")])]).unwrap_err()[0].reason, "BadConversion");
    assert_eq!(check(vec![up.clone()]).unwrap().refuse_webhooks().unwrap_err()[0].reason, "NotOffered");
    let definition = json!({"metadata": {"name": CRD}, "spec": {"versions": [{"name": "v1"}]}});
    assert_eq!(conversion::check([&up], &[]).unwrap_err().reason, "ForeignDefinition");
    assert_eq!(conversion::check([&up], &[&definition]).unwrap_err().reason, "BadConversion");
}

#[test]
fn q12b_each_hop_of_the_shortest_chain_gets_only_objects_of_its_version() {
    let hooks = [
        converter("long", &[("v0", "v1"), ("v1", "v2"), ("v2", "v3"), ("v3", "v2")]),
        converter("short", &[("v1", "v3")]),
    ];
    let hops = |versions: &[&str], bytes: usize| {
        let object =
            |(n, version)| json!({"apiVersion": format!("example.com/{version}"), "n": n, "text": "x".repeat(bytes)});
        let objects = Value::from_iter(versions.iter().enumerate().map(object));
        let request = json!({"desiredAPIVersion": "example.com/v3", "objects": objects});
        let (mut chain, mut hops) = (Chain::new(&hooks, CRD, request).map_err(|it| it.reason)?, Vec::new());
        while let Some((hook, review)) = chain.ask() {
            hops.push(format!("{hook} {}", Value::from_iter(review.objects().map(|it| it["n"].clone()))));
            let convert = |it: &Value| json!({"apiVersion": review.request["desiredAPIVersion"], "n": it["n"]});
            chain.answered(review.objects().map(convert).collect()).unwrap();
        }
        assert!(
            chain.into_objects().iter().enumerate().all(|(n, it)| it["n"] == n && it["apiVersion"] == "example.com/v3")
        );
        Ok::<_, String>(hops)
    };
    assert_eq!(hops(&["v2", "v0", "v3", "v1"], 0).unwrap(), ["long [1]", "short [1,3]", "long [0]"]);
    assert_eq!(hops(&["v1", "v1"], CONVERSION_BATCH_BYTES).unwrap(), ["short [0]", "short [1]"]);
    assert_eq!(hops(&["v1", "v9"], 0).unwrap_err(), "NoConversion");
}

#[test]
fn an_answer_has_to_fit_its_request() {
    let secret =
        json!({"apiVersion": "v1", "kind": "Secret", "type": "Opaque", "metadata": {"name": "a", "labels": {}}});
    let misfit = |kind, reply| {
        let outcome = RunOutcome { reply, ..RunOutcome::new(RunEnd::Ok, Usage::default()) };
        let request = json!({"object": secret, "desiredAPIVersion": "v2"});
        Review { kind, binding: String::new(), request }.misfit(&outcome).unwrap_or_default()
    };
    let with = |pointer: &str, value: Value| {
        let mut object = secret.clone();
        *object.pointer_mut(pointer).unwrap() = value;
        Some(Reply::Allow { warnings: Vec::new(), object: Some(object) })
    };
    let [validating, mutating, conversion] = WebhookKind::ALL;
    assert_eq!(misfit(mutating, with("/metadata/labels", json!({"a": "b"}))), "");
    for (kind, reply, why) in [
        (validating, None, "did not respond"),
        (validating, with("/metadata/labels", json!({})), "does not match"),
        (mutating, with("", json!(7)), "must return an object"),
        (mutating, with("/type", json!("kubernetes.io/service-account-token")), "/type"),
        (mutating, with("/metadata/name", json!("b")), "/metadata/name"),
        (mutating, with("/metadata/labels", json!({"packages.deckhouse.io/instance": "a"})), "the host's labels"),
        (conversion, Some(Reply::Converted(Vec::new())), "0 objects for 1"),
        (conversion, Some(Reply::Converted(vec![secret.clone()])), "apiVersion"),
    ] {
        assert!(misfit(kind, reply).contains(why), "{why}");
    }
}

#[test]
fn a_mutation_becomes_a_patch() {
    let reply =
        Reply::Allow { warnings: Vec::new(), object: Some(json!({"a": {"b/c": null}, "list": [2], "same": 1})) };
    let review = Response::of(reply, &json!({"a": {}, "gone": 1, "list": [1], "same": 1})).review("m", "u");
    let patch =
        base64::engine::general_purpose::STANDARD.decode(review["response"]["patch"].as_str().unwrap()).unwrap();
    let expected = json!([{"op": "remove", "path": "/gone"}, {"op": "add", "path": "/a/b~1c", "value": null},
        {"op": "replace", "path": "/list", "value": [2]}]);
    assert_eq!(serde_json::from_slice::<Value>(&patch).unwrap(), expected);
}

#[test]
fn no_grant_lets_a_webhook_at_the_host() {
    let lines = json!([
        {"apiGroups": ["*"], "kinds": ["*"], "verbs": ["validate", "patch"], "namespaces": ["*", "host"], "cluster": true},
        {"apiGroups": [""], "kinds": ["Pod"], "verbs": ["mutate"], "names": ["web-*", "')||('"]},
    ]);
    let grant =
        Grant { operator_namespace: Some("host".into()), ..Grant::with(serde_json::from_value(lines).unwrap()) };
    let of = |webhook, api_version, kind| {
        let scope = if kind == "Namespace" { Scope::Cluster } else { Scope::Namespaced };
        let (module, gvk) = (ApplicationId::module("shared", "m").unwrap(), Gvk::parse(api_version, kind).unwrap());
        Interception::of(&module, &grant, webhook, &gvk, "things", scope).map_err(|it| it.reason)
    };
    let [validating, mutating, _] = WebhookKind::ALL;
    for (webhook, api_version, kind, reason) in [
        (validating, "deckhouse.io/v1alpha1", "ModuleConfig", "HostObject"),
        (validating, "deckhouse.io/v1alpha1", "Module", "HostObject"),
        (validating, "coordination.k8s.io/v1", "Lease", "HostObject"),
        (validating, "rbac.authorization.k8s.io/v1", "Role", "NotGranted"),
        (mutating, "v1", "Secret", "NotGranted"),
    ] {
        assert_eq!(of(webhook, api_version, kind).unwrap_err(), reason, "{kind}");
    }
    for (webhook, kind, namespace, name, covered) in [
        (validating, "Secret", "shop", "a", true),
        (validating, "Secret", "host", "a", false),
        (validating, "Secret", "shop", "sh.helm.release.v1.a.v1", false),
        (validating, "Namespace", "", "shop", true),
        (validating, "Namespace", "", "shared", false),
        (mutating, "Pod", "shared", "web-1", true),
        (mutating, "Pod", "shared", "db-1", false),
        (mutating, "Pod", "shop", "web-1", false),
    ] {
        let of_collection = json!({"namespace": namespace, "oldObject": {"metadata": {"name": name}}});
        for request in [json!({"namespace": namespace, "name": name}), of_collection] {
            assert_eq!(of(webhook, "v1", kind).unwrap().covers(&request), covered, "{request}");
        }
    }
    assert!(of(mutating, "v1", "Pod").unwrap().condition().contains(r"'^(web-.*|\\x{27}\\x{29}"));
}

#[test]
fn a_token_opens_one_webhook_and_only_the_leader_moves_the_address() {
    let old = Endpoint {
        namespace: "host".into(),
        origin: Origin::Service("barbless".into()),
        bundle: "a".into(),
        key: "k".into(),
    };
    let (live, kind) = (old.conversion("m", CRD), WebhookKind::Conversion);
    let path = live.pointer("/spec/conversion/webhook/clientConfig/service/path").unwrap().as_str().unwrap();
    let admits = |it: &Endpoint, module: &str| {
        it.admits(&Route { module: module.into(), kind, name: CRD.into() }, path.rsplit('/').next().unwrap())
    };
    let rotated = Endpoint { bundle: "ab".into(), key: "l".into(), ..old.clone() };
    assert!(admits(&old, "m") && !admits(&old, "n") && !admits(&rotated, "m"));
    let moved = Endpoint { origin: Origin::Url("https://127.0.0.1:1".into()), ..rotated.clone() };
    assert_eq!(moved.refreshed(kind, &live, false), rotated.conversion("m", CRD));
    assert_eq!(moved.refreshed(kind, &live, true), moved.conversion("m", CRD));
}

#[test]
fn a_mutation_neither_mounts_a_release_record_nor_makes_an_object_the_hosts() {
    let mounting = |name: &str| json!({"spec": {"volumes": [{"secret": {"secretName": name}}]}});
    let (record, of_host) =
        (mounting("sh.helm.release.v1.a.v1"), json!({"metadata": {"labels": {"app.kubernetes.io/name": "barbless"}}}));
    for (before, after, refused) in [
        (&json!({}), &record, true),
        (&mounting("sh.helm.release.v1.b.v1"), &record, true),
        (&record, &record, false),
        (&json!({}), &mounting("own"), false),
        (&json!({}), &of_host, true),
        (&of_host, &json!({}), true),
    ] {
        assert_eq!(crate::grant::tampered(before, after).is_some(), refused, "{before} {after}");
    }
}
