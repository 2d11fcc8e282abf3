use proptest::prelude::*;
use proptest::sample::{select, subsequence};

use super::*;
use crate::grant::reach::{Place, Wanted};
use crate::grant::{Grant, Verb};
use crate::identity::Gvk;

fn web() -> ApplicationId {
    ApplicationId::new("shop", "web").unwrap()
}

fn permissions(yaml: &str) -> Vec<Permission> {
    serde_json::from_value(crate::package::document::Document::parse("test", yaml).unwrap().value).unwrap()
}

fn request<'a>(application: &'a ApplicationId, permissions: &'a [Permission]) -> ApprovalRequest<'a> {
    ApprovalRequest { application, repository: "main", package: "store", permissions }
}

const READ: &str = "{apiGroups: [''], kinds: [Secret], verbs: [watch]}";
const WRITE: &str = "{apiGroups: [''], kinds: [ConfigMap], verbs: [create]}";

#[test]
fn an_approval_is_bound_to_repository_package_and_namespace() {
    let (web, elsewhere) = (web(), ApplicationId::new("other", "web").unwrap());
    let asked = request(&web, &[]);
    assert_eq!(asked.check("1.0.0", &[]).unwrap_err().reason, AWAITING_APPROVAL);
    let approvals = [asked.approval()];
    assert_eq!(asked.check("2.0.0", &approvals), Ok(()));
    for other in [
        ApprovalRequest { repository: "local", ..asked },
        ApprovalRequest { package: "store2", ..asked },
        request(&elsewhere, &[]),
    ] {
        assert!(other.changes(&approvals).unwrap().is_first);
        assert_ne!(other.id(), asked.id());
    }
    assert_eq!(
        request(&elsewhere, &[]).changes(&[Approval { namespaces: vec!["o*".into()], ..asked.approval() }]),
        None
    );
}

#[test]
fn less_passes_more_waits_and_approvals_do_not_add_up() {
    let [read, write, both] = [READ, WRITE, &format!("{READ}, {WRITE}")].map(|it| permissions(&format!("[{it}]")));
    let web = web();
    let approval = |it| request(&web, it).approval();
    assert_eq!(request(&web, &read).changes(&[approval(&write), approval(&both)]), None);
    let changes = request(&web, &read).changes(&[approval(&write)]).unwrap();
    assert_eq!(
        (changes.added, changes.removed),
        (vec!["read Secrets in shop".into()], vec!["create ConfigMaps in shop".into()])
    );
    let failure = request(&web, &both).check("2.0.0", &[approval(&write), approval(&read)]).unwrap_err();
    assert_eq!(failure.message, "version 2.0.0 requests more than is approved: + read Secrets in shop");
}

#[test]
fn permissions_are_described_in_plain_words() {
    for (line, words) in [
        (
            "apiGroups: ['*'], kinds: ['*'], verbs: [watch, delete]",
            "read and delete all objects of any API group in shop",
        ),
        ("apiGroups: [''], kinds: [Node], verbs: [patch], cluster: true", "change Nodes in the whole cluster"),
        (
            "apiGroups: [rbac.authorization.k8s.io], kinds: [Role], verbs: [watch]",
            "read Roles of rbac.authorization.k8s.io in shop",
        ),
        (
            "apiGroups: [rbac.authorization.k8s.io], kinds: [Role], verbs: [create]",
            "create Roles of rbac.authorization.k8s.io in shop (can escalate privileges)",
        ),
        (
            "apiGroups: [''], kinds: [Secret], verbs: [use], names: [a, '*-tls'], namespaces: [x, '*']",
            "use Secrets named a or *-tls in shop and x",
        ),
        (
            "apiGroups: [networking.k8s.io], kinds: [Ingress, NetworkPolicy], verbs: [apply], cluster: true",
            "create or overwrite Ingresses and NetworkPolicies of networking.k8s.io in shop, or in the whole cluster if not namespaced",
        ),
    ] {
        assert_eq!(request(&web(), &permissions(&format!("[{{{line}}}]"))).changes(&[]).unwrap().added, [words]);
    }
}

#[test]
fn a_misspelt_kind_in_an_approval_is_named() {
    let of_kind = |kind: &str| permissions(&format!("[{{apiGroups: [''], kinds: [{kind}], verbs: [watch]}}]"));
    for (written, is_named) in [("Secrets", true), ("secret", true), ("Service", false)] {
        let approval = request(&web(), &of_kind(written)).approval();
        let hint = request(&web(), &of_kind("Secret")).check("1.0.0", &[approval]).unwrap_err().hint.unwrap();
        assert_eq!(hint.contains(&format!("the kind '{written}' for 'Secret'")), is_named, "{hint}");
    }
}

#[test]
fn a_request_too_large_to_review_is_refused() {
    let line = permissions(&format!("[{READ}]")).remove(0);
    let product = |groups, kinds| Permission {
        api_groups: vec!["g".into(); groups],
        kinds: vec!["K".into(); kinds],
        ..line.clone()
    };
    let reason = |lines: &[Permission]| request(&web(), lines).check("1.0.0", &[]).unwrap_err().reason;
    assert_eq!(reason(&[product(64, 64)]), AWAITING_APPROVAL);
    assert_eq!(reason(&[product(64, 64), line.clone()]), "TooManyPermissions");
    assert_eq!(
        reason(&[Permission { names: Some(vec!["n".repeat(32 * 1024)]), ..line.clone() }]),
        "TooManyPermissions"
    );
}

#[test]
fn only_what_as_requested_grants_counts_as_widening() {
    let (read, abroad) = (
        permissions(&format!("[{READ}]")),
        permissions("[{apiGroups: [''], kinds: [Pod], verbs: [watch], namespaces: [x]}]"),
    );
    assert!(widened(&web(), "2", &read, &[]).unwrap().message.ends_with(": + read Secrets in shop"));
    assert_eq!([widened(&web(), "2", &[], &read), widened(&web(), "2", &abroad, &[])], [None, None]);
}

const GROUPS: [&str; 4] = ["", "rbac.authorization.k8s.io", "apiextensions.k8s.io", "*"];

fn lines() -> impl Strategy<Value = Vec<Permission>> {
    let some = |words: &[&str]| subsequence(Vec::from_iter(words.iter().map(ToString::to_string)), 1..=2);
    let line = (
        (some(&GROUPS), some(&["Role", "Secret", "*"]), select(vec![Verb::Watch, Verb::Apply])),
        prop::option::of(some(&["ab", "a*", "*b", "*"])),
        prop::option::of(some(&["shop", "system", "s*", "*"])),
        any::<bool>(),
    );
    let line = line.prop_map(|((api_groups, kinds, verb), names, namespaces, cluster)| Permission {
        api_groups,
        kinds,
        verbs: vec![verb],
        names,
        namespaces,
        cluster,
    });
    prop::collection::vec(line, 1..4)
}

proptest! {
    #[test]
    fn whatever_a_request_newly_allows_is_shown_as_added(new in lines(), old in lines()) {
        let application = &web();
        prop_assert_eq!(added(application, &new, &new), []);
        let [more, new, old] = [added(application, &new, &old), new, old].map(Grant::with);
        let places = [Place::Cluster, Place::AllNamespaces, Place::Namespace("shop"), Place::Namespace("system"), Place::Namespace("stage")];
        for (group, kind) in GROUPS[..3].iter().flat_map(|group| ["Role", "Secret", "Pod"].map(|kind| (group, kind))) {
            let gvk = &Gvk { group: (*group).into(), version: "v1".into(), kind: kind.into() };
            for (verb, place) in places.into_iter().flat_map(|it| [(Verb::Watch, it), (Verb::Apply, it)]) {
                for name in [None, Some("ab"), Some("ac"), Some("cb"), Some("c")] {
                    let wanted = Wanted { application, verb, gvk, name, place };
                    prop_assert!(!wanted.is_in(&new) || wanted.is_in(&old) || wanted.is_in(&more), "{wanted}");
                }
            }
        }
    }
}
