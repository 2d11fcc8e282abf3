//! Random packages under random histories, through the operator. Each field keeps the value that it got first, no two fields
//! share one, and neither a restart nor an unrelated setting makes a revision.
//!
//! `BARBLESS_SEED` chooses another package and history. The template engine has the same property with many more cases.
//! [`model`] combines more features, with fixed packages.

mod model;

use std::collections::{BTreeMap, BTreeSet};

use barbless_package::package::PackageSource;
use barbless_package::request::ROLLBACK_TO;
use fastrand::Rng;
use serde_json::{Value, json};

use super::generated::{MANIFEST, copy_as_helm_rollback, with_token_hook};
use crate::support::{OperatorEnv, TestOperator, eventually, plain};

const VERSIONS: usize = 3;
const GENERATORS: [&str; 6] = [
    "randAlphaNum 16",
    r#"include "password" $"#,
    r#"include "password" $ | sha256sum"#,
    "uuidv4",
    r#"genPrivateKey "ed25519""#,
    r#"(genSelfSignedCertWithKey "a" nil nil 90 (genPrivateKey "ed25519")).Cert"#,
];
const SLOTS: usize = GENERATORS.len();
/// Its output changes if a restart is rendered as an upgrade.
const COMMON: &str = r#"{{ define "password" }}{{ randAlphaNum 16 }}{{ end }}
apiVersion: v1
kind: Secret
metadata: {name: slot-hook, annotations: {release: "{{ .Release.Revision }} {{ .Release.IsInstall }} {{ now }}"}}
data: {a: {{ .Values.internal.token | b64enc }} }
"#;

#[derive(Clone, Copy, Debug)]
enum Step {
    Restart,
    UnrelatedSetting,
    Toggle,
    Upgrade,
    Rollback,
    HelmRollback,
    Prune,
    Suspend,
}

/// The versions differ in the order and the files of their Secrets. A Secret is rendered if the setting `word` names it.
fn versions(rng: &mut Rng) -> Vec<PackageSource> {
    let mut slots = Vec::from_iter(GENERATORS.iter().enumerate().map(|(index, generator)| {
        let mut value = format!("{{{{ {generator} | b64enc }}}}");
        if rng.bool() {
            let lookup = format!(r#"lookup "v1" "Secret" $.Release.Namespace "slot-{index}""#);
            value = format!("{{{{ with {lookup} }}}}{{{{ .data.a }}}}{{{{ else }}}}{value}{{{{ end }}}}");
        }
        let secret =
            format!("{{apiVersion: v1, kind: Secret, metadata: {{name: slot-{index}}}, data: {{a: {value} }} }}");
        format!("{{{{ if contains \"slot-{index}\" .Values.word }}}}\n---\n{secret}\n{{{{ end }}}}\n")
    }));
    Vec::from_iter((1..=VERSIONS).map(|major| {
        rng.shuffle(&mut slots);
        let (first, second) = slots.split_at(rng.usize(..SLOTS));
        with_token_hook(plain("shop", &format!("{major}.0.0"), MANIFEST))
            .with("templates/common.yaml", COMMON)
            .with("templates/a.yaml", &first.concat())
            .with("templates/z.yaml", &second.concat())
    }))
}

struct History {
    env: OperatorEnv,
    operator: Option<TestOperator>,
    rng: Rng,
    enabled: BTreeSet<String>,
    version: usize,
    /// Makes each change of the settings a new one.
    changes: u32,
    /// The value that each Secret got first.
    values: BTreeMap<String, Value>,
}

impl History {
    async fn stop(&mut self) {
        self.operator.take().unwrap().stop().await;
    }

    /// Starts an operator and waits for its first reconciliation, which the stored status does not show.
    async fn start(&mut self) {
        let operator = self.env.operator(&[]).await;
        eventually("a reconciliation", async || {
            let app = operator.shared.fleet.get(&self.env.id("app")).ok_or("no loop")?.state();
            let is_done = app.input().is_some() && app.is_idle() && app.status().summary.state == "Ready";
            is_done.then_some(()).ok_or_else(|| format!("{:?}", app.status().summary))
        })
        .await;
        self.operator = Some(operator);
    }

    async fn revision(&self) -> u32 {
        self.env.cluster.latest_release(&self.env.id("app")).await.unwrap().unwrap().revision
    }

    /// Applies the enabled Secrets and the version.
    async fn apply(&mut self) {
        self.changes += 1;
        let word = format!("{} {:?}", self.changes, Vec::from_iter(&self.enabled)).replace('"', "");
        let spec = json!({"packageVersion": format!("{}.0.0", self.version), "settings": {"word": word}});
        self.env.change("app", spec).await;
        self.env.shows("app", "word", word.into()).await;
        self.env.ready("app").await;
        self.check().await;
    }

    async fn toggle(&mut self) {
        let name = format!("slot-{}", self.rng.usize(..SLOTS));
        if !self.enabled.remove(&name) {
            self.enabled.insert(name);
        }
        self.apply().await;
    }

    async fn check(&mut self) {
        let mut found = BTreeSet::new();
        for mut secret in self.env.list("Secret", "").await {
            let Some(name) = secret["metadata"]["name"].as_str().filter(|it| it.starts_with("slot-")) else { continue };
            let (name, value) = (name.to_owned(), secret["data"]["a"].take());
            match self.values.get(&name) {
                Some(first) => assert_eq!(*first, value, "{name} changed"),
                None => assert!(self.values.values().all(|other| *other != value), "{name} repeats another value"),
            }
            self.values.insert(name.clone(), value);
            found.insert(name);
        }
        assert!(found.remove("slot-hook"));
        assert_eq!(found, self.enabled);
    }

    async fn take(&mut self, step: Step) {
        let (id, revision) = (self.env.id("app"), self.revision().await);
        match step {
            Step::Restart => {
                self.stop().await;
                self.start().await;
                assert_eq!(self.revision().await, revision);
            }
            Step::UnrelatedSetting => {
                self.changes += 1;
                self.env.change("app", json!({"settings": {"failIn": self.changes.to_string()}})).await;
                self.env.ready("app").await;
                assert_eq!(self.revision().await, revision);
            }
            Step::Toggle => self.toggle().await,
            Step::Upgrade => {
                self.version = 1 + (self.version + self.rng.usize(..VERSIONS - 1)) % VERSIONS;
                self.apply().await;
            }
            Step::Rollback => {
                let before = self.enabled.clone();
                self.toggle().await;
                self.env.cluster.annotate_application(&id, ROLLBACK_TO, Some(&revision.to_string())).await.unwrap();
                self.env
                    .wait_for_application("app", "rolled back", |it| {
                        it["metadata"]["annotations"][ROLLBACK_TO].is_null()
                    })
                    .await;
                self.env.rolled_back("app").await;
                let after = std::mem::replace(&mut self.enabled, before);
                self.check().await;
                self.enabled = after;
                self.apply().await;
            }
            Step::HelmRollback => {
                // Only the records are rolled back here, so the later revision must not have dropped a Secret.
                self.enabled.insert(format!("slot-{}", self.rng.usize(..SLOTS)));
                self.apply().await;
                self.stop().await;
                copy_as_helm_rollback(&self.env, "app", revision).await;
                self.start().await;
            }
            Step::Prune => {
                self.stop().await;
                for record in self.env.cluster.release_history(&id).await.unwrap().iter().rev().skip(1) {
                    let path = format!("secrets/sh.helm.release.v1.app.v{}", record.revision);
                    self.env.send("DELETE", "api/v1", &path, &json!({})).await.unwrap();
                }
                self.start().await;
                assert_eq!(self.revision().await, revision);
            }
            Step::Suspend => {
                self.env.platform(&json!({"modules": {}}));
                self.env.suspended("app").await;
                self.stop().await;
                self.env.platform(&json!({"modules": {"storage": "1.0.0"}}));
                self.start().await;
            }
        }
        self.check().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn generated_values_and_hook_values_stay_in_their_fields() {
    use Step::*;
    let seed = std::env::var("BARBLESS_SEED").map_or(1, |it| it.parse().unwrap());
    let (env, mut rng) = (OperatorEnv::new().await, Rng::with_seed(seed));
    versions(&mut rng).iter().for_each(|source| env.publish(source));
    env.platform(&json!({"modules": {"storage": "1.0.0"}}));
    env.install("app", "shop", json!({})).await;
    let mut steps =
        [Restart, UnrelatedSetting, Toggle, Toggle, Upgrade, Rollback, HelmRollback, Prune, Suspend].repeat(2);
    rng.shuffle(&mut steps);
    let enabled = (0..SLOTS).filter(|_| rng.bool()).map(|index| format!("slot-{index}")).collect();
    let mut history = History { env, operator: None, rng, enabled, version: 1, changes: 0, values: BTreeMap::new() };
    history.start().await;
    history.apply().await;
    for step in steps {
        println!("seed {seed}: {step:?}");
        Box::pin(history.take(step)).await;
    }
    history.stop().await;
}
