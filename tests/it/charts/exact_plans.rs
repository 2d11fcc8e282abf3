//! A plan permits no more than it shows, and refuses nothing that works.

use serde_json::Value;
use serde_json::json;

use super::chart;
use super::standalone::run;
use super::upgrade::{MIGRATION, in_both_modes};
use super::upgrade::{Mode, ReleaseFixture};
use crate::support::eventually;

#[tokio::test(flavor = "multi_thread")]
async fn derived_permissions_name_the_objects_that_are_used_or_looked_up() {
    let template = r#"{{ $_ := lookup "v1" "Secret" .Release.Namespace "login" }}
{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {replicas: 0, selector: {matchLabels: {a: b}},
 template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: c, envFrom: [{secretRef: {name: web}}]}]}}}}"#;
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/web.yaml", template)]).await;
    let env = &fixture.env;
    fixture.upgrade("", 0).await;
    let record = env.cluster.latest_release(&env.id("web")).await.unwrap().unwrap();
    let permissions = record.identity().unwrap().authority.requested_permissions.unwrap();
    let granted = Vec::from_iter(permissions.iter().map(|it| json!([it.verbs, it.names])));
    assert_eq!(granted, [json!([["watch"], ["login"]]), json!([["use"], ["web"]])]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_template_is_a_loss_of_data_only_if_its_object_holds_some() {
    let note = "{apiVersion: v1, kind: ConfigMap, metadata: {name: note}}";
    let claim = "{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
                 spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}";
    let fixture =
        ReleaseFixture::start(Mode::Standalone, &[("templates/note.yaml", note), ("templates/claim.yaml", claim)])
            .await;
    let remove = |name| std::fs::remove_file(fixture.env.path("packages/web/templates").join(name)).unwrap();
    fixture.upgrade("", 0).await;
    remove("note.yaml");
    fixture.upgrade("", 0).await;
    assert!(fixture.env.config_map("note").await.is_null());
    remove("claim.yaml");
    assert!(fixture.upgrade("", 1).await.contains("--allow-data-loss"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_field_of_the_releases_own_crd_is_untried() {
    let template = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, \
        metadata: {name: 'things.{{ .Release.Namespace }}.test'}, spec: {group: '{{ .Release.Namespace }}.test', scope: Namespaced, \
        names: {kind: Odd-Thing, plural: things}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: \
        {type: object, properties: {size: {type: string}, {{ if .Values.new }}colour: {type: string}{{ end }} }}}}]}}\n---\n\
        {apiVersion: '{{ .Release.Namespace }}.test/v1', kind: Odd-Thing, metadata: {name: one}, {{ if .Values.new }}colour: red{{ end }} }";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/thing.yaml", template)]).await;
    fixture.upgrade("", 0).await;

    let plan = run(&fixture.env, "plan web packages/web --set new=1 --out plan.json", 3).await;
    assert!(
        plan.contains("untried: it may depend on CustomResourceDefinition") && plan.contains("+colour: red"),
        "{plan}"
    );
    fixture.upgrade("--set new=1 --plan plan.json", 0).await;
}

const DATABASE: (&str, &str) = (
    "templates/database.yaml",
    "{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: db}, spec: {replicas: 1, serviceName: db, \
     persistentVolumeClaimRetentionPolicy: {whenDeleted: Delete}, selector: {matchLabels: {a: b}}, \
     template: {metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: '{{ .Values.image | default `db` }}'}]}}, \
     volumeClaimTemplates: [{metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], \
     resources: {requests: {storage: '{{ .Values.size | default `2Gi` }}'}}}}]}}",
);

in_both_modes!(a_refused_object_stops_the_change_before_its_first_write);

async fn a_refused_object_stops_the_change_before_its_first_write(mode: Mode) {
    let fixture = ReleaseFixture::with_inspect_api(mode, &[DATABASE, MIGRATION]).await;
    let env = &fixture.env;
    fixture.upgrade("--set word=first", 0).await;

    assert!(fixture.upgrade("--set size=1Gi", 1).await.contains("ImmutableField"));
    if mode == Mode::Operator {
        assert_eq!(env.ready("web").await["spec"]["settings"], json!({"word": "first"}));
        env.change("web", json!({"settings": {"size": "1Gi"}})).await;
        env.wait_for_application("web", "refused", |it| it["status"]["change"]["reason"] == "ImmutableField").await;
    }
    assert!(env.config_map("migration").await.is_null());
    assert_eq!(fixture.values().await, json!({"word": "first"}));
}

async fn scale_database(fixture: &ReleaseFixture) {
    let patch = json!({"spec": {"replicas": 3}});
    fixture.env.send("PATCH", "apis/apps/v1", "statefulsets/db?fieldManager=on-call", &patch).await.unwrap();
}

async fn replicas(fixture: &ReleaseFixture) -> Value {
    fixture.env.object("apps/v1", "StatefulSet", "db").await["spec"]["replicas"].take()
}

in_both_modes!(a_saved_plan_changes_only_the_fields_that_it_shows);

async fn a_saved_plan_changes_only_the_fields_that_it_shows(mode: Mode) {
    let fixture = ReleaseFixture::with_inspect_api(mode, &[DATABASE]).await;
    fixture.upgrade("", 0).await;
    fixture.plan("--set image=new --force-conflicts --out plan.json", 3).await;
    scale_database(&fixture).await;

    let refusal = fixture.upgrade("--set image=new --force-conflicts --plan plan.json", 1).await;
    assert!(refusal.contains("PlanOutdated") && refusal.contains("fields of StatefulSet"), "{refusal}");
    assert_eq!(replicas(&fixture).await, 3);

    fixture.plan("--set image=new --force-conflicts --out plan.json", 3).await;
    fixture.upgrade("--set image=new --force-conflicts --plan plan.json", 0).await;
    assert_eq!(replicas(&fixture).await, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_changes_only_the_shown_fields_after_a_wait() {
    let fixture = ReleaseFixture::with_inspect_api(Mode::Operator, &[DATABASE]).await;
    let env = &fixture.env;
    chart(&env.path("packages"), "base", &[]);
    fixture.upgrade("", 0).await;

    let meanwhile = async {
        env.wait_for_application("web", "changed", |it| it["spec"]["dependsOn"].is_array()).await;
        scale_database(&fixture).await;
        env.install("base", "base", json!({})).await;
    };
    let (refusal, ()) =
        tokio::join!(fixture.upgrade("--set image=new --force-conflicts --depends-on base", 1), meanwhile);
    assert!(refusal.contains("PlanOutdated"), "{refusal}");
    assert_eq!(replicas(&fixture).await, 3);
}

in_both_modes!(a_plan_succeeds_if_only_the_revision_would_advance);

async fn a_plan_succeeds_if_only_the_revision_would_advance(mode: Mode) {
    let template = "{{ if .Release.IsInstall }}{apiVersion: v1, kind: ConfigMap, metadata: {name: bootstrap}}{{ end }}";
    let fixture = ReleaseFixture::with_inspect_api(mode, &[("templates/bootstrap.yaml", template)]).await;
    fixture.upgrade("--set word=first", 0).await;
    assert!(fixture.plan("", 3).await.contains("delete ConfigMap/bootstrap"));

    fixture.upgrade("", 0).await;
    assert!(fixture.plan("", 0).await.contains("only the revision would advance"));
    assert!(fixture.plan("--reset-values", 3).await.contains("-word: first"));
}

const CLAIM: (&str, &str) = (
    "templates/claim.yaml",
    "{{ if .Values.claim }}{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: data}, \
     spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}{{ end }}",
);
const PASSWORD: (&str, &str) = (
    "templates/password.yaml",
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: { \
     login: '{{ .Values.given | default (randAlphaNum (.Values.length | default 16 | int)) }}', \
     file: 'word={{ .Values.word }} token={{ randAlphaNum 20 }}'}}",
);

async fn password(fixture: &ReleaseFixture) -> String {
    fixture.env.object("v1", "Secret", "db").await["data"]["login"].as_str().unwrap().to_owned()
}

async fn create_claim(fixture: &ReleaseFixture) -> Value {
    let spec = json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "2Gi"}}});
    let claim = json!({"metadata": {"name": "data-db-0", "labels": {"a": "b"}}, "spec": spec});
    fixture.env.send("POST", "api/v1", "persistentvolumeclaims", &claim).await.unwrap()
}

in_both_modes!(a_new_password_for_existing_data_needs_a_decision);

async fn a_new_password_for_existing_data_needs_a_decision(mode: Mode) {
    let fixture = ReleaseFixture::with_inspect_api(mode, &[CLAIM, PASSWORD]).await;
    fixture.upgrade("--set length=12", 0).await;
    fixture.upgrade("--set claim=1", 0).await;
    fixture.upgrade("--set claim=1,word=other", 0).await;
    assert!(fixture.upgrade("--set claim=1,length=32", 1).await.contains("Secret/db: login gets a generated value"));

    fixture.upgrade("--set claim=1,given=correct-horse", 0).await;
    let given = password(&fixture).await;
    assert!(fixture.upgrade("--set claim=1", 1).await.contains("--allow-data-loss"));
    if mode == Mode::Operator {
        fixture.env.change("web", json!({"settings": {"given": null}})).await;
        let waiting =
            fixture.env.wait_for_application("web", "waiting", |it| it["status"]["pendingDeletion"].is_object()).await;
        assert!(waiting["status"].to_string().contains("generate a new login in Secret"), "{waiting}");
    }
    assert_eq!(password(&fixture).await, given);

    fixture.upgrade("--set claim=1 --allow-data-loss", 0).await;
    assert_ne!(password(&fixture).await, given);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_database_that_is_switched_on_gets_no_new_password_for_its_old_volume() {
    let template = ["{{ if .Values.database }}", DATABASE.1, "\n---\n", PASSWORD.1, "{{ end }}"].concat();
    let fixture = ReleaseFixture::start(Mode::Standalone, &[(DATABASE.0, &template)]).await;
    fixture.upgrade("", 0).await;
    create_claim(&fixture).await;
    assert!(fixture.upgrade("--set database=1", 1).await.contains("Secret/db: login gets a generated value"));
}

const FAILING_HOOK: (&str, &str) = (
    "templates/check.yaml",
    "{{ if .Values.fails }}{apiVersion: v1, kind: Pod, metadata: {name: check, annotations: {helm.sh/hook: post-install, \
     devcluster.barbless.dev/run: fail}}, spec: {restartPolicy: Never, containers: [{name: c, image: c}]}}{{ end }}",
);

in_both_modes!(
    the_leftovers_of_a_failed_installation_do_not_block_the_next,
    a_failed_installation_deletes_no_earlier_volume
);

async fn the_leftovers_of_a_failed_installation_do_not_block_the_next(mode: Mode) {
    let secret = PASSWORD.1.replace("name: db", "name: db, annotations: {helm.sh/hook: pre-install}");
    let claim = CLAIM.1.replace(
        "name: data",
        "name: data, annotations: {helm.sh/resource-policy: keep, werf.io/track-termination-mode: NonBlocking}",
    );
    let fixture =
        ReleaseFixture::with_inspect_api(mode, &[(PASSWORD.0, &secret), (CLAIM.0, &claim), FAILING_HOOK]).await;
    assert!(fixture.upgrade("--set claim=1,fails=1 --atomic", 1).await.contains("was uninstalled"));
    let first = password(&fixture).await;

    fixture.upgrade("--set claim=1 --atomic", 0).await;
    assert_eq!(password(&fixture).await, first);
}

async fn a_failed_installation_deletes_no_earlier_volume(mode: Mode) {
    let fixture = ReleaseFixture::with_inspect_api(mode, &[DATABASE, FAILING_HOOK]).await;
    let restored = create_claim(&fixture).await;

    let said = fixture.upgrade("--set fails=1 --atomic", 1).await;
    assert!(said.contains("was uninstalled"), "{said}");
    let claim = fixture.env.object("v1", "PersistentVolumeClaim", "data-db-0").await;
    assert!(
        claim["metadata"]["uid"] == restored["metadata"]["uid"] && claim["metadata"]["deletionTimestamp"].is_null()
    );
}

in_both_modes!(the_value_of_a_variable_with_a_secret_name_is_redacted);

async fn the_value_of_a_variable_with_a_secret_name_is_redacted(mode: Mode) {
    let variables = "name: c, env: [{name: API_TOKEN, value: canary-fixed}, {name: MODE, value: visible}, {{ toJson .Values.env }}],";
    let fixture =
        ReleaseFixture::with_inspect_api(mode, &[(DATABASE.0, &DATABASE.1.replace("name: c,", variables))]).await;
    let env = &fixture.env;
    let mut shown = fixture.upgrade("--set env.name=DB_PASSWORD,env.value=canary-first", 0).await;
    shown += &fixture.plan("--set env.name=DB_PASSWORD,env.value=canary-second --out plan.json", 3).await;
    shown += &std::fs::read_to_string(env.path("plan.json")).unwrap();
    for command in ["get values web", "get manifest web"] {
        shown += &run(env, command, 0).await;
    }
    assert!(!shown.contains("canary") && shown.contains("visible") && shown.contains("(redacted: after)"), "{shown}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_plan_shows_the_namespace_that_its_command_creates() {
    let fixture = ReleaseFixture::start(Mode::Standalone, &[]).await;
    assert!(fixture.upgrade("--create-namespace --dry-run -n absent", 0).await.contains("+ create Namespace/absent"));
    assert!(!fixture.upgrade("--create-namespace --dry-run", 0).await.contains("Namespace/"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_kept_helm_hook_is_shown_as_changed_in_place() {
    let hook = MIGRATION.1.replace("pre-upgrade", "'pre-install,pre-upgrade', helm.sh/resource-policy: keep");
    let fixture = ReleaseFixture::start(Mode::Standalone, &[(MIGRATION.0, &hook)]).await;
    fixture.upgrade("", 0).await;
    assert!(fixture.upgrade("", 0).await.contains("~ change ConfigMap/migration"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_given_password_is_guarded_across_its_absence_and_a_reinstallation() {
    let secret = ["{{ if not .Values.external }}", PASSWORD.1, "{{ end }}"].concat();
    let variable = "name: c, env: [{name: LOGIN, valueFrom: {secretKeyRef: {name: '{{ .Values.external | default `db` }}', key: login}}}],";
    let database = DATABASE.1.replace("name: c,", variable).replace("whenDeleted: Delete", "whenDeleted: Retain");
    let claim = CLAIM
        .1
        .replace(".Values.claim", "true")
        .replace("name: data", "name: data, annotations: {helm.sh/resource-policy: keep}");
    let fixture =
        ReleaseFixture::start(Mode::Standalone, &[(PASSWORD.0, &secret), (DATABASE.0, &database), (CLAIM.0, &claim)])
            .await;
    let is_guarded =
        async || fixture.upgrade("--reset-values", 1).await.contains("Secret/db: login gets a generated value");

    fixture.upgrade("--set external=own", 0).await;
    assert!(is_guarded().await);
    fixture.upgrade("--set given=correct-horse", 0).await;
    run(&fixture.env, "uninstall web --yes", 0).await;
    assert!(is_guarded().await);
    fixture.upgrade("--set given=correct-horse", 0).await;
}

in_both_modes!(a_failed_upgrade_deletes_only_what_it_has_created);

async fn a_failed_upgrade_deletes_only_what_it_has_created(mode: Mode) {
    let notes = "{{ range .Values.notes }}\n---\n{apiVersion: v1, kind: ConfigMap, metadata: {name: {{ . }}, \
        annotations: { {{ if $.Release.IsInstall }}helm.sh/resource-policy: keep{{ end }} }}}{{ end }}";
    let hook = FAILING_HOOK.1.replace("post-install", "post-upgrade");
    let fixture = ReleaseFixture::start(mode, &[("templates/notes.yaml", notes), (FAILING_HOOK.0, &hook)]).await;
    fixture.upgrade("--set notes={old}", 0).await;
    fixture.upgrade("--reset-values", 0).await;

    assert!(fixture.upgrade("--set notes={old,new},fails=1 --atomic", 1).await.contains("was rolled back"));
    assert!(fixture.env.config_map("old").await.is_object());
    assert!(fixture.env.config_map("new").await.is_null());
}

#[tokio::test(flavor = "multi_thread")]
async fn neither_an_upgrade_nor_a_rollback_recreates_a_job_that_is_at_work() {
    let job = "{apiVersion: batch/v1, kind: Job, metadata: {name: work}, spec: {template: {metadata: {annotations: \
        {devcluster.barbless.dev/after: {{ .Values.after | default \"1h\" }} }}, spec: {restartPolicy: Never, containers: [{name: c, image: '{{ .Values.image }}'}]}}}}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/job.yaml", job)]).await;
    fixture.upgrade("--set image=earlier,after=1s --wait", 0).await;
    fixture.upgrade("--set image=first", 0).await;
    eventually("a ready Pod", async || {
        let status = fixture.env.object("batch/v1", "Job", "work").await["status"].take();
        if status["ready"] == 1 { Ok(()) } else { Err(status.to_string()) }
    })
    .await;

    let uid = async || fixture.env.object("batch/v1", "Job", "work").await["metadata"]["uid"].take();
    let first = uid().await;
    let said = fixture.upgrade("--set image=second --timeout 15s", 4).await;
    assert!(said.contains("of an earlier revision still runs"), "{said}");
    assert_eq!(uid().await, first);
    let said = run(&fixture.env, "rollback web 1 --yes --timeout 15s", 4).await;
    assert!(said.contains("of an earlier revision still runs"), "{said}");
    assert_eq!(uid().await, first);
}

in_both_modes!(a_password_in_a_variable_is_guarded);

async fn a_password_in_a_variable_is_guarded(mode: Mode) {
    let variable = "name: c, env: [{name: LOGIN, value: '{{ .Values.given | default (randAlphaNum 16) }}'}],";
    let fixture = ReleaseFixture::start(mode, &[(DATABASE.0, &DATABASE.1.replace("name: c,", variable)), CLAIM]).await;
    fixture.upgrade("--set claim=1,given=correct-horse", 0).await;

    assert!(fixture.upgrade("--set claim=1", 1).await.contains("StatefulSet/db: LOGIN gets a generated value"));
    fixture.upgrade("--set claim=1 --allow-data-loss", 0).await;
    fixture.upgrade("--set claim=1,image=new", 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_failed_reinstallation_does_not_pass_on_its_permission_to_replace_a_password() {
    let claim = CLAIM.1.replace("name: data", "name: data, annotations: {helm.sh/resource-policy: keep}");
    let hook = FAILING_HOOK.1.replace("post-install", "pre-install");
    let fixture =
        ReleaseFixture::start(Mode::Standalone, &[PASSWORD, (CLAIM.0, &claim), (FAILING_HOOK.0, &hook)]).await;
    fixture.upgrade("--set claim=1,given=correct-horse", 0).await;
    run(&fixture.env, "uninstall web --yes", 0).await;

    for flag in ["--atomic", ""] {
        assert!(
            fixture
                .upgrade(&format!("--set claim=1,fails=1 --allow-data-loss {flag}"), 1)
                .await
                .contains("HelmHookFailed")
        );
        assert!(fixture.upgrade("--set claim=1", 1).await.contains("Secret/db: login gets a generated value"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_restores_an_immutable_secret_that_has_become_a_helm_hook() {
    let secret = "{apiVersion: v1, kind: Secret, immutable: true, stringData: {login: '{{ .Release.Revision }}'}, \
        metadata: {name: db, annotations: { {{ if .Release.IsUpgrade }}helm.sh/hook: pre-upgrade{{ end }} }}}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[(PASSWORD.0, secret)]).await;
    fixture.upgrade("", 0).await;
    let first = password(&fixture).await;
    fixture.upgrade("", 0).await;
    assert_ne!(password(&fixture).await, first);

    run(&fixture.env, "rollback web 1 --yes", 0).await;
    assert_eq!(password(&fixture).await, first);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_port_can_pass_to_the_next_service() {
    let services = "{{ range until 4 }}\n---\n{apiVersion: v1, kind: Service, metadata: {name: s{{ . }} }, \
        spec: {type: NodePort, ports: [{port: 80, nodePort: {{ sub (add 30050 .) $.Release.Revision }} }]}}{{ end }}";
    let fixture = ReleaseFixture::start(Mode::Standalone, &[("templates/services.yaml", services)]).await;
    fixture.upgrade("", 0).await;
    fixture.upgrade("", 0).await;
    assert_eq!(fixture.env.object("v1", "Service", "s1").await["spec"]["ports"][0]["nodePort"], 30049);
}
