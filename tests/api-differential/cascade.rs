//! Cascading deletion: the root of a random tree of owned objects is deleted, and what is left is compared.
//!
//! A garbage collector works in no fixed order, so only states at rest are compared, and the trees are those whose state
//! at rest does not depend on that order:
//!
//! * All objects are of one kind. The real collector has a watch per kind, and could otherwise see the deletion of an
//!   owner before it knows the dependents.
//! * An object that owns others blocks the deletion of its own owner. Otherwise it is deleted in the foreground or in the
//!   background, depending on whether that owner is still there.
//! * So does an object whose owner has a finalizer. Otherwise it survives if the owner stops waiting before it is looked at.

use std::time::{Duration, Instant};

use kube::Client;
use serde_json::{Value, json};

use crate::objects::{Draw, KINDS, Kind, pick};
use crate::side::{Answer, Request, Side};

const JSON: &str = "application/json";
const HOLD: &str = "example.com/hold";
/// An object outside the tree that owns some of it, too, and is never deleted.
const KEEPER: &str = "keeper";
/// How long the collectors may take to agree.
const PATIENCE: Duration = Duration::from_secs(60);
/// Equal looks in a row that count as rest.
const LOOKS: u32 = 5;

/// A request with our answer and that of the real server.
pub(crate) type Compared = (Request, Answer, Answer);

/// Plays one deletion on both servers, in a namespace of its own.
pub(crate) async fn play(seed: u64, episode: u64, clients: &(Client, Client)) -> Vec<Compared> {
    let rng = Draw::new(seed.wrapping_mul(7_000_003).wrapping_add(episode));
    let kind = pick(&rng, &KINDS[..2]);
    let namespace = format!("cascade-{seed}-{episode}");
    let collection = kind.collection(&namespace);
    let post =
        |path: &str, body| Request { method: "POST", path: format!("{path}?fieldManager=alpha"), kind: JSON, body };
    let mut requests = vec![post("/api/v1/namespaces", json!({"metadata": {"name": namespace}}))];
    requests.extend(tree(&rng, kind).into_iter().map(|metadata| post(&collection, json!({"metadata": metadata}))));
    let body = match episode % 6 {
        0..=2 => json!({"propagationPolicy": "Foreground"}),
        3 => json!({"propagationPolicy": "Background"}),
        4 => json!({"propagationPolicy": "Orphan"}),
        _ => json!({"orphanDependents": true}),
    };
    requests.push(Request { method: "DELETE", path: format!("{collection}/n0"), kind: JSON, body });

    let mut sides = (Side::new(clients.0.clone()), Side::new(clients.1.clone()));
    let mut compared = Vec::new();
    for request in requests {
        let (ours, theirs) = futures::join!(sides.0.ask(&request), sides.1.ask(&request));
        assert!(theirs.code < 300, "{request:?}: {theirs:?}");
        compared.push((request, ours, theirs));
    }
    // Objects are let go one at a time; each may let its owners go.
    loop {
        let (ours, theirs) = at_rest(&sides, &collection).await;
        let mut objects = theirs.body.as_object().unwrap().iter();
        let held = objects.find(|(_, it)| it["terminating"] == true && it["finalizers"] == json!([HOLD]));
        let held = held.filter(|_| ours == theirs).map(|(name, _)| format!("{collection}/{name}"));
        compared.push((Request::get(collection.clone()), ours, theirs));
        let Some(path) = held else { return compared };
        let body = json!({"metadata": {"finalizers": null}});
        let release = Request { method: "PATCH", path, kind: "application/merge-patch+json", body };
        let (_, theirs) = futures::join!(sides.0.ask(&release), sides.1.ask(&release));
        assert_eq!(theirs.code, 200, "{release:?}: {theirs:?}");
    }
}

/// Metadata of the keeper and of `n0`, `n1`, …, owners first.
fn tree(rng: &Draw, kind: Kind) -> Vec<Value> {
    let parents: Vec<_> = (0..rng.usize(4..8)).map(|node| (node > 0).then(|| rng.usize(0..node))).collect();
    let held: Vec<_> = parents.iter().map(|_| rng.chance(30)).collect();
    let reference = |name: &str, blocks: bool| {
        json!({"apiVersion": kind.api_version, "kind": kind.kind, "name": name,
            "uid": format!("$uid:{}/{name}", kind.resource), "blockOwnerDeletion": blocks})
    };
    let nodes = parents.iter().enumerate().map(|(node, parent)| {
        let mut metadata = json!({"name": format!("n{node}"), "labels": {"tree": "yes"}});
        if let Some(parent) = parent {
            let blocks = parents.contains(&Some(node)) || held[*parent] || rng.chance(50);
            let mut owners = vec![reference(&format!("n{parent}"), blocks)];
            owners.extend(rng.chance(15).then(|| reference(KEEPER, false)));
            metadata["ownerReferences"] = json!(owners);
        }
        if held[node] {
            metadata["finalizers"] = json!([HOLD]);
        }
        metadata
    });
    std::iter::once(json!({"name": KEEPER, "labels": {"tree": "yes"}})).chain(nodes).collect()
}

/// What is left on both sides once they agree and no longer change, or when patience ends.
async fn at_rest(sides: &(Side, Side), collection: &str) -> (Answer, Answer) {
    let (begun, mut last, mut looks) = (Instant::now(), Value::Null, 0);
    loop {
        let (ours, theirs) = futures::join!(left(&sides.0, collection), left(&sides.1, collection));
        looks = if ours == theirs && ours.body == last { looks + 1 } else { 0 };
        if looks == LOOKS || begun.elapsed() > PATIENCE {
            return (ours, theirs);
        }
        last = ours.body;
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
}

/// What a collector changes of each object, by name.
async fn left(side: &Side, collection: &str) -> Answer {
    let list: Value = serde_json::from_str(&side.text(format!("{collection}?labelSelector=tree")).await).unwrap();
    let objects = list["items"].as_array().unwrap().iter().map(|item| {
        let about = &item["metadata"];
        let owners: Vec<_> = about["ownerReferences"].as_array().into_iter().flatten().map(|it| &it["name"]).collect();
        let state = json!({"owners": owners, "finalizers": about["finalizers"],
            "terminating": about["deletionTimestamp"].is_string()});
        (about["name"].as_str().unwrap().to_owned(), state)
    });
    Answer { code: 200, warnings: Value::Null, body: Value::Object(objects.collect()) }
}
