//! A confirmation holds only for the plan that was shown.

use std::process::Stdio;

use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::parity::{operator_flags, with_operator};
use super::standalone::{new_env, run};
use super::upgrade::{Mode, ReleaseFixture, in_both_modes};
use super::{chart, write};
use crate::support::{OperatorEnv, eventually, skip_without, text};

const LOGIN: (&str, &str) = (
    "templates/login.yaml",
    "{apiVersion: v1, kind: Secret, metadata: {name: '{{ .Release.Name }}'}, stringData: {password: '{{ .Values.password }}'}}",
);
const NOTE: (&str, &str) = (
    "templates/config.yaml",
    "{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Release.Name }}-config'}, data: {note: '{{ .Values.note }}'}}",
);
const CLAIM: (&str, &str) = (
    "templates/claim.yaml",
    "{{ if .Values.disk }}{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: '{{ .Release.Name }}'}, \
     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}{{ end }}",
);
const STATEFUL_SET: &str = "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {serviceName: db, replicas: 1, \
    persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}, selector: {matchLabels: {a: b}}, \
    template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: example.com/c}]}}, \
    volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]}}";
/// Runs its arguments on a terminal.
const ON_TERMINAL: &str = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))";

/// A command that waits at its question.
pub(super) struct Prompt(tokio::process::Child);

impl Prompt {
    pub(super) async fn open(env: &OperatorEnv, line: &str) -> Self {
        let program = env.program();
        let mut command = tokio::process::Command::new("python3");
        command.args(["-c", ON_TERMINAL]).arg(program.as_std().get_program()).args(line.split_whitespace());
        for (name, value) in program.as_std().get_envs() {
            match value {
                Some(value) => command.env(name, value),
                None => command.env_remove(name),
            };
        }
        command.env("NO_PROXY", "127.0.0.1").current_dir(env.path("")).kill_on_drop(true);
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
        let mut shown = Vec::new();
        while !text(&shown).contains("[y/N]") {
            let read = child.stdout.as_mut().unwrap().read_buf(&mut shown).await.unwrap();
            assert_ne!(read, 0, "{line} asked nothing: {}", text(&shown));
        }
        Self(child)
    }

    /// Says yes, checks the exit code, and returns the rest of the output.
    pub(super) async fn confirm(mut self, code: i32) -> String {
        let mut input = self.0.stdin.take().unwrap();
        input.write_all(b"y\n").await.unwrap();
        let output = self.0.wait_with_output().await.unwrap();
        assert_eq!(output.status.code(), Some(code), "{}", text(&output.stdout));
        text(&output.stdout)
    }
}

async fn note(env: &OperatorEnv, release: &str) -> Value {
    env.config_map(&format!("{release}-config")).await["data"]["note"].take()
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Python, for a terminal"]
async fn an_open_prompt_does_not_undo_or_remove_a_later_upgrade() {
    if skip_without("python3") {
        return;
    }
    let (env, _running) = with_operator(&[LOGIN, NOTE, CLAIM]).await;
    for (release, own) in [("alone", "--no-operator".to_owned()), ("managed", operator_flags(&env))] {
        let upgrade = |flags: &str| format!("upgrade {release} packages/web --install --reuse-values {flags} {own}");
        run(&env, &upgrade("--set password=the-first-one,note=a --yes"), 0).await;
        Prompt::open(&env, &upgrade("--set note=b")).await.confirm(0).await;
        assert_eq!(note(&env, release).await, "b");

        let before_edit = Prompt::open(&env, &upgrade("--set note=c --force-conflicts")).await;
        let edit = json!({"stringData": {"password": "an-edited-one"}});
        env.send("PATCH", "api/v1", &format!("secrets/{release}"), &edit).await.unwrap();
        let refused = before_edit.confirm(1).await;
        assert!(refused.contains("would also change the key password"), "{refused}");

        let slow = Prompt::open(&env, &upgrade("--set note=c --force-conflicts")).await;
        let uninstall = format!("uninstall {release} --allow-data-loss --operator-namespace {}", env.api.namespace());
        let removal = Prompt::open(&env, &uninstall).await;
        let later = run(&env, &upgrade("--set password=the-second-one,disk=true --force-conflicts --yes"), 0).await;
        assert!(later.contains(&format!("Secret keys that change\n  Secret/{release}: password\n")), "{later}");
        let secret = env.object("v1", "Secret", release).await;

        let refused = slow.confirm(1).await;
        assert!(
            refused.contains("PlanOutdated")
                && refused.contains("starts from revision 2, and the release has revision 3"),
            "{refused}"
        );
        let refused = removal.confirm(1).await;
        assert!(refused.contains("would also delete the data of PersistentVolumeClaim"), "{refused}");
        assert_eq!(env.object("v1", "Secret", release).await, secret);
        assert_eq!(note(&env, release).await, "b");
        let claim = env.object("v1", "PersistentVolumeClaim", release).await;
        assert!(claim.is_object() && claim["metadata"]["deletionTimestamp"].is_null(), "{claim}");
    }
}

/// The same values give other digests with another key.
#[tokio::test(flavor = "multi_thread")]
async fn a_saved_plan_confirms_no_guess_at_a_setting_that_goes_into_a_secret() {
    let hashed =
        "{apiVersion: v1, kind: Secret, metadata: {name: web}, stringData: {auth: '{{ sha256sum .Values.pin }}'}}";
    let (env, flags) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path(""), "web", &[("templates/login.yaml", hashed)]);
    let saved = async |namespace: &str| {
        run(&env, &format!("plan web ./web -n {namespace} --set pin=x42 --out plan.json {flags}"), 3).await;
        serde_json::from_slice::<Value>(&std::fs::read(env.path("plan.json")).unwrap()).unwrap()
    };
    let missing = format!("{}-new", env.api.namespace());
    let (existing, first) = (saved(env.api.namespace()).await, saved(&missing).await);
    assert_eq!(first["digestKey"]["object"]["name"], "kube-system");
    for digest in ["values", "attachments"] {
        assert_ne!(existing["scope"]["inputs"][digest], first["scope"]["inputs"][digest], "{digest}");
    }

    let upgrade = |pin: &str| {
        format!("upgrade web ./web -n {missing} --install --create-namespace --set pin={pin} --plan plan.json {flags}")
    };
    assert!(run(&env, &upgrade("x43"), 1).await.contains("the values differ"));
    let mut elsewhere = first.clone();
    elsewhere["digestKey"]["fingerprint"] = existing["digestKey"]["fingerprint"].clone();
    write(&env.path("plan.json"), elsewhere.to_string().as_bytes());
    assert!(run(&env, &upgrade("x42"), 1).await.contains("another cluster"));
    write(&env.path("plan.json"), first.to_string().as_bytes());
    run(&env, &upgrade("x42"), 0).await;

    let shows_uid = "{apiVersion: v1, kind: ConfigMap, metadata: {name: id}, \
                     data: {id: '{{ (lookup \"v1\" \"Namespace\" \"\" .Release.Namespace).metadata.uid }}'}}";
    write(&env.path("web/templates/id.yaml"), shows_uid.as_bytes());
    let revealing = saved(env.api.namespace()).await;
    assert_eq!(revealing["digestKey"]["object"]["name"], "kube-system");
    assert_ne!(revealing["scope"]["inputs"]["secrets"], existing["scope"]["inputs"]["secrets"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_saved_plan_applies_once_and_only_with_its_inputs() {
    let (env, _running) = with_operator(&[LOGIN, NOTE]).await;
    for (release, own) in [("alone", "--no-operator".to_owned()), ("managed", operator_flags(&env))] {
        run(&env, &format!("install {release} packages/web --set password=the-first-one,note=a --yes {own}"), 0).await;
        let values = "--set password=the-second-one,note=b";
        run(&env, &format!("plan packages/web --name {release} {values} --out plan.json"), 3).await;
        let saved = std::fs::read_to_string(env.path("plan.json")).unwrap();
        for secret in ["the-first-one", "the-second-one", "dGhlLWZpcnN0LW9uZQ", "dGhlLXNlY29uZC1vbmU"] {
            assert!(!saved.contains(secret), "{saved}");
        }

        let upgrade = |flags: &str| format!("upgrade {release} packages/web --plan plan.json {flags} {own}");
        for (flags, difference) in [
            ("--set password=the-second-one,note=c".to_owned(), "the values differ"),
            ("--set password=the-third-one,note=b".to_owned(), "a secret value differs"),
            (format!("{values} --attach patch.yaml"), "the attachments differ"),
            (format!("{values} --history-max 5"), "the history limit differ"),
        ] {
            let refused = run(&env, &upgrade(&flags), 1).await;
            assert!(refused.contains("PlanOutdated") && refused.contains(difference), "{refused}");
        }
        write(&env.path("packages/web/extra.txt"), b"new");
        assert!(run(&env, &upgrade(values), 1).await.contains("the files of the package differ"));
        std::fs::remove_file(env.path("packages/web/extra.txt")).unwrap();
        assert_eq!(note(&env, release).await, "a");

        run(&env, &upgrade(values), 0).await;
        assert_eq!(note(&env, release).await, "b");
        assert!(run(&env, &upgrade(values), 1).await.contains("starts from revision 1"));
    }
    run(&env, "plan packages/web --name alone --set note=c --no-hooks --out plan.json", 3).await;
    let with_hooks = "upgrade alone packages/web --set note=c --plan plan.json";
    assert!(run(&env, with_hooks, 1).await.contains("--no-hooks, --force-conflicts"));
    run(&env, &format!("{with_hooks} --no-hooks"), 0).await;

    run(&env, "plan packages/web --name alone --set checked=no --out plan.json", 1).await;
    assert!(!env.path("plan.json").exists());
    run(&env, "upgrade typo packages/web --take-ownership --yes --no-operator", 5).await;
    assert!(run(&env, "upgrade alone packages/web --plan values.yaml", 2).await.contains("not a saved plan"));
    assert!(run(&env, "plan packages/web --name alone --out values.yaml", 2).await.contains("the file exists"));
}

#[tokio::test(flavor = "multi_thread")]
async fn of_overlapping_upgrades_each_one_that_succeeds_keeps_its_value() {
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path(""), "web", &[]);
    run(&env, &format!("install web web --yes {own}"), 0).await;
    for round in 0..3 {
        let upgrade = async |key: &str| {
            let line = format!("upgrade web web --reuse-values --set {key}={round} --yes");
            let mut program = env.program();
            program.args(line.split_whitespace()).current_dir(env.path("")).output().await.unwrap()
        };
        let outputs = futures::future::join_all(["a", "b"].map(upgrade)).await;
        let config = env.config_map("web-config").await;
        let values: Value = serde_json::from_str(config["data"]["values"].as_str().unwrap()).unwrap();
        assert!(outputs.iter().any(|it| it.status.success()), "{outputs:?}");
        for (key, output) in ["a", "b"].into_iter().zip(outputs) {
            assert_eq!(output.status.success(), values[key] == round, "{key} in {values}: {output:?}");
        }
    }
}

in_both_modes!(an_uninstall_deletes_claims_only_with_the_flag);

async fn an_uninstall_deletes_claims_only_with_the_flag(mode: Mode) {
    let fixture = ReleaseFixture::start(mode, &[("templates/set.yaml", STATEFUL_SET), CLAIM]).await;
    let env = &fixture.env;
    fixture.upgrade("--set disk=true", 0).await;
    let claims = async || {
        let all = env.list("PersistentVolumeClaim", "").await;
        Vec::from_iter(all.iter().map(|it| json!([it["metadata"]["uid"], it["metadata"]["deletionTimestamp"]])))
    };
    let before =
        eventually("the claims", async || Some(claims().await).filter(|it| it.len() == 2).ok_or_else(String::new))
            .await;
    let names = format!("PersistentVolumeClaim {0}/data-db-0, PersistentVolumeClaim {0}/web", env.api.namespace());

    let said = run(env, "uninstall web --yes", 0).await;
    assert!(said.contains(&format!("data is kept for a reinstallation: {names}")), "{said}");
    assert!(said.contains("/db gets whenDeleted: Retain"), "{said}");
    assert_eq!(env.object("apps/v1", "StatefulSet", "db").await, json!(null));
    let of_set = env.object("v1", "PersistentVolumeClaim", "data-db-0").await;
    assert!(of_set.is_object() && of_set["metadata"]["ownerReferences"][0].is_null(), "{of_set}");
    fixture.upgrade("--set disk=true", 0).await;
    assert_eq!(claims().await, before);

    let said = run(env, "uninstall web --yes --allow-data-loss", 0).await;
    assert!(said.contains(&format!("DATA IS DELETED\n  {}\n", names.replace(", ", "\n  "))), "{said}");
    eventually("the deletion", async || claims().await.is_empty().then_some(()).ok_or_else(String::new)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_deletes_only_what_the_plan_has_shown() {
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path(""), "web", &[]);
    let old = json!({"metadata": {"name": "old"}});
    env.send("POST", "api/v1", "configmaps", &old).await.unwrap();
    // A preview always draws the same number, and the run another.
    let attach = |spared: &str| {
        let script = format!(
            r#"import {{ hook }} from "barbless";
hook("clean", {{ beforeHelm: 1 }}, (ctx) => {{
  const drawn = crypto.randomUUID();
  console.log("drawn=" + drawn);
  if (drawn !== "{spared}") ctx.patches.delete({{ apiVersion: "v1", kind: "ConfigMap", name: "old" }});
}});"#
        );
        let permissions = json!([{"apiGroups": [""], "kinds": ["ConfigMap"], "names": ["old"], "verbs": ["delete"]}]);
        let hooks = json!({"hooks": [{"name": "clean", "script": script, "permissions": permissions}]});
        write(&env.path("hooks.yaml"), hooks.to_string().as_bytes());
    };
    let install = format!("upgrade web web --install --attach hooks.yaml --yes {own}");

    attach("");
    let preview = run(&env, &format!("{install} --dry-run"), 0).await;
    attach(&preview.split_once("drawn=").unwrap().1[..36]);
    let refused = run(&env, &install, 1).await;
    assert!(refused.contains("PlanOutdated") && refused.contains("delete ConfigMap"), "{refused}");
    assert!(env.config_map("old").await.is_object());
    attach("");
    run(&env, &install, 0).await;
    assert_eq!(env.config_map("old").await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rotation_is_done_when_the_command_succeeds() {
    let generated =
        "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: '{{ randAlphaNum 24 }}'}}";
    let (env, _running) = with_operator(&[("templates/db.yaml", generated)]).await;
    let upgrade = format!("upgrade web packages/web --install --yes {}", operator_flags(&env));
    run(&env, &upgrade, 0).await;
    let password = async || env.object("v1", "Secret", "db").await["data"]["password"].take();
    let first = password().await;

    let shown = run(&env, &format!("{upgrade} --annotation packages.deckhouse.io/rotate-secrets=db"), 0).await;
    assert!(shown.contains("Secret/db: password") && !shown.contains("deployed as revision 1"), "{shown}");
    assert_ne!(password().await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_uninstall_says_that_a_release_stays_if_its_application_has_not_adopted_it() {
    let (env, _running) = with_operator(&[NOTE]).await;
    run(&env, "install web packages/web --set note=a --yes --no-operator", 0).await;
    let spec = json!({"packageName": "web", "packageVersion": "1.0.0", "deletionPolicy": "Delete"});
    let application = json!({"apiVersion": "deckhouse.io/v1alpha1", "kind": "Application", "metadata": {"name": "web"}, "spec": spec});
    env.send("POST", "apis/deckhouse.io/v1alpha1", "applications", &application).await.unwrap();
    env.wait_for_application("web", "refused", |it| it["status"].to_string().contains("ReleaseNotAdopted")).await;

    let shown = run(&env, &format!("uninstall web --yes --operator-namespace {}", env.api.namespace()), 0).await;
    assert!(shown.contains("has not adopted the release, which stays") && !shown.contains("ConfigMap"), "{shown}");
    assert_eq!(note(&env, "web").await, "a");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_hook_scales_away_no_claim_that_the_plan_has_not_shown() {
    let (env, own) = new_env().await;
    let _server = env.serve(env.api.router()).await;
    chart(&env.path(""), "db", &[("templates/set.yaml", &STATEFUL_SET.replace("whenDeleted", "whenScaled"))]);
    run(&env, &format!("install db db --yes {own}"), 0).await;
    let claim = async || env.object("v1", "PersistentVolumeClaim", "data-db-0").await;
    eventually("the claim", async || claim().await.is_object().then_some(()).ok_or_else(String::new)).await;
    // A preview always draws the same number, and the run another.
    let attach = |condition: &str| {
        let script = format!(
            r#"import {{ hook }} from "barbless";
hook("stop", {{ beforeHelm: 1 }}, (ctx) => {{
  const drawn = crypto.randomUUID();
  console.log("drawn=" + drawn);
  if ({condition}) ctx.patches.mergePatch({{ apiVersion: "apps/v1", kind: "StatefulSet", name: "db" }}, {{ spec: {{ replicas: 0 }} }});
}});"#
        );
        let permissions = json!([{"apiGroups": ["apps"], "kinds": ["StatefulSet"], "verbs": ["patch"]}]);
        let hooks = json!({"hooks": [{"name": "stop", "script": script, "permissions": permissions}]});
        write(&env.path("hooks.yaml"), hooks.to_string().as_bytes());
    };
    let upgrade = format!("upgrade db db --attach hooks.yaml --yes --allow-data-loss {own}");

    attach("false");
    let preview = run(&env, &format!("{upgrade} --dry-run"), 0).await;
    attach(&format!("drawn !== {:?}", &preview.split_once("drawn=").unwrap().1[..36]));
    let refused = run(&env, &upgrade, 1).await;
    assert!(refused.contains("would also delete the data of PersistentVolumeClaim"), "{refused}");
    assert_eq!(env.object("apps/v1", "StatefulSet", "db").await["spec"]["replicas"], 1);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "programs: needs Python, for a terminal"]
async fn in_a_terminal_approve_asks_before_it_deletes_data() {
    if skip_without("python3") {
        return;
    }
    let fixture = ReleaseFixture::start(Mode::Operator, &[CLAIM]).await;
    let env = &fixture.env;
    fixture.upgrade("--set disk=true", 0).await;
    env.change("web", json!({"settings": {"disk": false}})).await;
    env.wait_for_application("web", "waiting", |it| it["status"]["pendingDeletion"].is_object()).await;
    let prompt = Prompt::open(env, "approve web").await;
    let claim = async || env.object("v1", "PersistentVolumeClaim", "web").await;
    assert!(claim().await.is_object());
    prompt.confirm(0).await;
    eventually("the deletion", async || claim().await.is_null().then_some(()).ok_or_else(String::new)).await;
}
