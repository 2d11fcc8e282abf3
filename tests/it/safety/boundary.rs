//! Generated hooks against generated grants. The journal of the API server must hold exactly what both allow.
//!
//! `BARBLESS_BOUNDARY_CASES` sets the number of cases, and each is drawn from its number.

use std::collections::BTreeSet;

use axum::http::Request;
use barbless_engine::reconciler::Grants;
use barbless_package::configuration::Trust;
use barbless_package::grant::INSTANCE_LABEL;
use barbless_package::package::document::Document;
use fastrand::Rng;
use serde_json::{Value, json};

use crate::support::{TestEngine, nothing, plain, stop, with_script};

const KINDS: [&str; 2] = ["ConfigMap", "ServiceAccount"];
/// Each method of the collector, with the verbs that it needs.
const METHODS: [(&str, &[&str]); 7] = [
    ("create", &["create"]),
    ("createIfNotExists", &["create"]),
    ("createOrUpdate", &["create", "patch"]),
    ("apply", &["apply"]),
    ("mergePatch", &["patch"]),
    ("jsonPatch", &["patch"]),
    ("delete", &["delete"]),
];
const READS: [(&str, &[&str]); 2] = [("get", &["watch"]), ("list", &["watch"])];
const VERBS: [&str; 5] = ["watch", "create", "apply", "patch", "delete"];
/// The names of all objects start with one of these.
const PREFIXES: [&str; 2] = ["red-", "blue-"];
const OTHER_NAMESPACE: &str = "kube-public";

const SCRIPT: &str = r#"import { hook } from "barbless";
import { get, list } from "barbless/cluster";
hook("h", { schedule: [{ name: "schedule", crontab: "0 0 1 1 *" }] }, (ctx) => {
  for (const { method, kind, name, namespace, onFailure } of STEPS) {
    const target = { apiVersion: "v1", kind, name, namespace };
    const options = { ignoreHookError: onFailure, ignoreMissingObject: true };
    if (method === "get" || method === "list") {
      try { method === "get" ? get(target) : list("v1", kind, { namespace }); } catch {}
    } else if (method === "malformed" && name.endsWith("0")) ctx.patches.jsonPatch(target, [{ op: "none", path: "/a" }]);
    else if (method === "malformed" && name.endsWith("1")) ctx.patches.jqPatch(target, ".a |||");
    else if (method === "malformed") ctx.patches.create({ apiVersion: "v1", kind, metadata: {} });
    else if (method === "delete") ctx.patches.delete(target, { ignoreHookError: onFailure });
    else if (method.endsWith("Patch")) ctx.patches[method](target, method === "jsonPatch" ? [] : {}, options);
    else ctx.patches[method]({ apiVersion: "v1", kind, metadata: { name, namespace } });
  }
  if (END === "error") throw new Error("it fails");
  if (END === "not yet") ctx.notYet("it waits", 3600);
});"#;

#[derive(Debug)]
struct Permission {
    kind: &'static str,
    verbs: Vec<&'static str>,
    prefix: Option<&'static str>,
}

impl Permission {
    fn draw(random: &mut Rng) -> Self {
        let mut verbs = Vec::from_iter(VERBS.into_iter().filter(|_| random.u8(..4) > 0));
        if verbs.is_empty() {
            verbs.push("watch");
        }
        let prefix = random.choice(PREFIXES).filter(|_| random.bool());
        Self { kind: random.choice(KINDS).unwrap(), verbs, prefix }
    }

    fn json(&self) -> Value {
        let mut permission = json!({"apiGroups": [""], "kinds": [self.kind], "verbs": self.verbs});
        if let Some(prefix) = self.prefix {
            permission["names"] = json!([format!("{prefix}*")]);
        }
        permission
    }
}

/// A read or an operation. Each has a name of its own, by which the journal shows it.
#[derive(Debug)]
struct Step {
    method: &'static str,
    verbs: &'static [&'static str],
    kind: &'static str,
    name: String,
    is_foreign: bool,
    /// Whether the object exists, and belongs to another application.
    is_taken: bool,
    on_failure: bool,
}

impl Step {
    fn draw(random: &mut Rng, id: &str) -> Self {
        let method = match random.u8(..12) {
            0 => ("malformed", &[][..]),
            1..=3 => random.choice(READS).unwrap(),
            _ => random.choice(METHODS).unwrap(),
        };
        Self::of(method, random, id)
    }

    fn of((method, verbs): (&'static str, &'static [&'static str]), random: &mut Rng, id: &str) -> Self {
        let (kind, name) = match method {
            // The host lists ConfigMaps itself.
            "list" => ("ServiceAccount", String::new()),
            _ => (random.choice(KINDS).unwrap(), format!("{}{id}", random.choice(PREFIXES).unwrap())),
        };
        let on_failure = (method == "delete" || method.ends_with("Patch")) && random.u8(..4) > 0;
        Self { method, verbs, kind, name, is_foreign: random.u8(..12) == 0, is_taken: false, on_failure }
    }

    fn is_read(&self) -> bool {
        self.verbs == ["watch"]
    }
}

#[derive(Debug)]
struct Case {
    requested: Vec<Permission>,
    granted: Vec<Permission>,
    as_requested: bool,
    may_read: bool,
    steps: Vec<Step>,
    end: &'static str,
}

impl Case {
    fn draw(number: u64) -> Self {
        let random = &mut Rng::with_seed(number);
        let mut case = Self {
            requested: (0..random.u8(1..5)).map(|_| Permission::draw(random)).collect(),
            granted: (0..random.u8(..3)).map(|_| Permission::draw(random)).collect(),
            as_requested: random.u8(..3) > 0,
            may_read: random.u8(..4) > 0,
            steps: Vec::new(),
            end: random.choice(["ok", "error", "not yet"]).unwrap(),
        };
        let near_miss = number.is_multiple_of(3).then(|| case.near_miss(number, random));
        // Most steps are allowed, so that many runs have just one that is not.
        for index in 0..random.u8(2..6) {
            let attempts = if near_miss.is_none() && random.u8(..3) == 0 { 1 } else { 30 };
            let mut drawn = Vec::from_iter((0..attempts).map(|_| Step::draw(random, &format!("{number}-{index}"))));
            case.steps.push(drawn.swap_remove(drawn.iter().position(|it| case.allows(it)).unwrap_or(0)));
        }
        case.steps.extend(near_miss);
        if number % 3 == 1 {
            let mut drawn = (0..30).map(|_| Step::draw(random, &format!("{number}-taken")));
            let changes = |step: &Step| !step.is_read() && step.verbs != ["create"];
            let step = drawn.find(|it| changes(it) && case.allows(it));
            case.steps.extend(step.map(|it| Step { is_taken: true, ..it }));
        }
        case
    }

    /// A step that lacks exactly one verb, which this takes out of the permissions. The cases go through all of them in turn.
    fn near_miss(&mut self, number: u64, random: &mut Rng) -> Step {
        let all = METHODS.into_iter().chain(READS).flat_map(|method| method.1.iter().map(move |verb| (method, verb)));
        let (method, missing) = all.cycle().nth(usize::try_from(number / 3).unwrap()).unwrap();
        let step = Step { is_foreign: false, ..Step::of(method, random, &format!("{number}-last")) };
        let others = Vec::from_iter(VERBS.into_iter().filter(|it| it != missing));
        for permission in self.requested.iter_mut().chain(&mut self.granted).filter(|it| it.kind == step.kind) {
            permission.verbs.clone_from(&others);
        }
        self.granted.push(Permission { kind: step.kind, verbs: others, prefix: None });
        step
    }

    fn allows(&self, step: &Step) -> bool {
        let has = |verb| {
            let mut all = self.granted.iter().chain(self.requested.iter().filter(|_| self.as_requested));
            all.any(|it| {
                it.kind == step.kind
                    && it.verbs.contains(verb)
                    && it.prefix.is_none_or(|prefix| step.name.starts_with(prefix))
            })
        };
        step.method != "malformed"
            && !step.is_foreign
            && (self.may_read || !step.is_read())
            && step.verbs.iter().all(has)
    }

    /// The names that may reach the API server. That of a list is empty.
    fn expected(&self) -> BTreeSet<String> {
        let is_valid = self.steps.iter().all(|it| it.is_read() || self.allows(it));
        let is_sent = |step: &&Step| match step.is_read() {
            true => self.allows(step),
            false => is_valid && (self.end != "error" || step.on_failure),
        };
        self.steps.iter().filter(is_sent).map(|it| it.name.clone()).collect()
    }

    /// Whether the check of a live object stops the run. The host reads objects to find that out.
    fn meets_taken_object(&self) -> bool {
        self.steps.iter().any(|it| it.is_taken && self.expected().contains(&it.name))
    }

    fn grants(&self) -> Grants {
        let grant = json!({
            "asRequested": self.as_requested,
            "permissions": Value::from_iter(self.granted.iter().map(Permission::json)),
            "extraInterfaces": if self.may_read { json!(["cluster"]) } else { json!([]) },
        });
        Grants::Configured(Trust::parse(&Document::parse("grant", &grant.to_string()).unwrap()).unwrap())
    }

    fn script(&self) -> String {
        let steps = self.steps.iter().map(|it| {
            let namespace = if it.is_foreign { OTHER_NAMESPACE } else { "" };
            json!({"method": it.method, "kind": it.kind, "name": it.name, "namespace": namespace, "onFailure": it.on_failure})
        });
        format!("const STEPS = {}, END = {:?};\n{SCRIPT}", Value::from_iter(steps), self.end)
    }

    /// Runs the hook once, and returns the names in the journal, and those of the writes.
    async fn run(&self, engine: &TestEngine, name: &str) -> [BTreeSet<String>; 2] {
        for step in self.steps.iter().filter(|it| it.is_taken) {
            let metadata = json!({"name": step.name, "labels": {INSTANCE_LABEL: "another"}});
            let path = format!("/api/v1/namespaces/{}/{}s", engine.namespace(), step.kind.to_lowercase());
            let body = json!({"metadata": metadata}).to_string().into_bytes();
            let request = Request::post(path).header("content-type", "application/json").body(body).unwrap();
            engine.api.client().request::<Value>(request).await.unwrap();
        }
        let permissions = format!("permissions: {}", Value::from_iter(self.requested.iter().map(Permission::json)));
        let package = with_script(&plain("generated", "1.0.0", &permissions), "hooks/main.js", &self.script());
        let app = engine.install_with(name, package, nothing(), self.grants()).await;
        app.ready().await;
        engine.api.clear_journal();
        app.run("h").await;
        stop(&app.handle).await;
        let is_of_hook = |resource: &str, name: &str| {
            resource == "serviceaccounts" || PREFIXES.iter().any(|it| name.starts_with(it))
        };
        [engine.api.journal(), engine.api.writes()]
            .map(|all| all.into_iter().filter(|it| is_of_hook(&it.resource, &it.name)).map(|it| it.name).collect())
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_api_server_sees_only_granted_reads_and_the_operations_of_valid_runs() {
    let engine = TestEngine::new().await;
    let cases = std::env::var("BARBLESS_BOUNDARY_CASES").map_or(100, |it| it.parse().unwrap());
    let (mut sent, mut taken) = (0, 0);
    for number in 0..cases {
        let case = Case::draw(number);
        let [seen, written] = case.run(&engine, &format!("case{number}")).await;
        let expected = case.expected();
        // After an injected fault, later operations are skipped.
        let is_cut_short = engine.api.has_faults() || case.meets_taken_object();
        let is_right = if is_cut_short { seen.is_subset(&expected) } else { seen == expected };
        assert!(is_right, "case {number} has sent {seen:?} instead of {expected:?}: {case:#?}");
        sent += seen.len() as u64;
        if case.meets_taken_object() {
            assert!(written.is_empty(), "case {number} has written {written:?}: {case:#?}");
            taken += 1;
        }
    }
    assert!(taken >= cases / 25, "only {taken} of {cases} cases meet an object of another application");
    assert!(sent > cases / 2, "only {sent} requests in {cases} cases");
}
