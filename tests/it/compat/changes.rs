//! Changes that the releases since 0.1.3 had planned, requested or begun. `tests/compat/record-changes` made one release in each
//! namespace.

use super::*;
use crate::support::SECURE;

const SINGLE_USE_REQUESTS: [&str; 6] =
    ["approve-deletion", "confirmed-plan", "force-conflicts", "rollback-to", "undo-upgrade", "upgrade"];
pub(super) const APPLIED: &str = "ConfigurationApplied";
const ROLLED_BACK: &str = "RolledBack";

pub(super) async fn recorded_changes(release: Release) -> RecordedCluster {
    RecordedCluster::start_from(release, "changes.tar.gz", "changes/operator.yaml").await
}

/// The release in one namespace. It and its objects are named `db`.
pub(super) struct Database<'a> {
    cluster: &'a RecordedCluster,
    id: ApplicationId,
}

impl<'a> Database<'a> {
    pub(super) fn new(cluster: &'a RecordedCluster, namespace: &str) -> Self {
        Self { cluster, id: ApplicationId::new(namespace, "db").unwrap() }
    }

    /// Null if the object does not exist.
    pub(super) async fn live(&self, kind: &str) -> Value {
        let api_version = if kind == "Application" { "deckhouse.io/v1alpha1" } else { "v1" };
        self.cluster.find(api_version, kind, self.id.namespace(), "db").await.unwrap_or_default()
    }

    pub(super) fn recorded(&self, kind: &str, name: &str) -> Value {
        let objects = self.cluster.state.json("objects.json");
        let is_wanted = |it: &&Value| {
            it["kind"] == kind && it["metadata"]["namespace"] == self.id.namespace() && it["metadata"]["name"] == name
        };
        objects["items"].as_array().unwrap().iter().find(is_wanted).expect(name).clone()
    }

    pub(super) async fn revisions(&self) -> usize {
        self.cluster.api.release_history(&self.id).await.unwrap().len()
    }

    /// Waits until the operator has applied this word, reports this reason, and has removed all single-use requests.
    pub(super) async fn settles(&self, word: &str, reason: &str) {
        eventually(&format!("{} to have {word} and {reason}", self.id), async || {
            let application = self.live("Application").await;
            let is_settled = !SINGLE_USE_REQUESTS.iter().any(|name| has_request(&application, name))
                && application["status"]["observedGeneration"] == application["metadata"]["generation"]
                && condition(&application, "Ready")
                    == if reason == ROLLED_BACK { "False/RolledBack" } else { "True/Ready" }
                && condition(&application, "ConfigurationApplied").ends_with(reason)
                && self.live("ConfigMap").await["data"]["word"] == word;
            if is_settled { Ok(()) } else { Err(application.to_string()) }
        })
        .await;
    }

    pub(super) async fn set_word(&self, word: &str) {
        self.cluster.api.patch_application(&self.id, &json!({"settings": {"word": word}})).await.unwrap();
        self.settles(word, APPLIED).await;
    }

    /// Lets the Job succeed, whether the operator waits for the recorded one or creates another.
    pub(super) async fn finish_migration(&self) {
        let path = format!("/apis/batch/v1/namespaces/{}/jobs/migration", self.id.namespace());
        eventually("the migration", async || {
            let patch = json!({"metadata": {"annotations": {"devcluster.barbless.dev/run": null}}});
            let request = axum::http::Request::patch(&path)
                .header("content-type", "application/merge-patch+json")
                .body(patch.to_string().into_bytes());
            let job = self.cluster.api.client().request_text(request.unwrap()).await.map_err(|it| it.to_string())?;
            if self.live("ConfigMap").await["data"]["word"] == "second" { Ok(()) } else { Err(job) }
        })
        .await;
    }

    pub(super) async fn assert_data_is_kept(&self) {
        assert_eq!(self.live("Secret").await["data"], self.recorded("Secret", "db")["data"], "{}", self.id);
        let claim = "PersistentVolumeClaim";
        assert_eq!(
            self.live(claim).await["metadata"]["uid"],
            self.recorded(claim, "db")["metadata"]["uid"],
            "{}",
            self.id
        );
    }
}

fn has_request(application: &Value, name: &str) -> bool {
    application["metadata"]["annotations"][format!("packages.deckhouse.io/{name}")].is_string()
}

/// Declares a test of each function for each of these releases.
macro_rules! for_each_release {
    ($releases:tt, $($name:ident),+ $(,)?) => {$(for_each_release!(@one $name $releases);)+};
    (@one $name:ident [$($test:ident: $release:ident),+]) => {
        mod $name {$(
            #[tokio::test(flavor = "multi_thread")]
            async fn $test() {
                Box::pin(super::$name(super::$release)).await;
            }
        )+}
    };
}
pub(super) use for_each_release;

for_each_release!(
    [of_0_1_3: V0_1_3, of_0_1_4: V0_1_4, of_0_1_5: V0_1_5],
    pending_requests_make_one_revision_each,
    a_pending_deletion_rotation_and_uninstall_need_no_second_confirmation,
    a_rollback_holds_until_the_spec_changes,
    an_upgrade_that_was_interrupted_in_its_migration_is_finished,
    a_script_gets_its_values_from_the_record_or_from_the_secret_of_hook_values,
    a_saved_plan_applies_its_own_change_and_no_other,
);

async fn pending_requests_make_one_revision_each(release: Release) {
    let cluster = recorded_changes(release).await;
    // The upgrade step for an adoption by an operator without its webhook.
    let annotations = json!({barbless_package::grant::policy::USABLE_BY: "db"});
    let metadata = json!({"name": "sh.helm.release.v1.db.v1", "annotations": annotations});
    let consent = json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata});
    cluster.api.apply_object("administrator", "take-over", &consent).await.unwrap();
    let operator = cluster.operator(&[]).await;
    for (namespace, request, word, reason, revisions) in [
        ("upgrade", "upgrade", "first", APPLIED, 2),
        ("force-conflicts", "force-conflicts", "second", APPLIED, 2),
        ("reset-values", "reset-values", "first", APPLIED, 3),
        ("take-over", "take-over", "adopted", APPLIED, 2),
        ("rollback-to", "rollback-to", "first", ROLLED_BACK, 3),
        ("undo-objects", "undo-upgrade", "first", ROLLED_BACK, 3),
        ("undo-spec", "undo-upgrade", "first", APPLIED, 3),
    ] {
        let database = Database::new(&cluster, namespace);
        assert!(has_request(&database.recorded("Application", "db"), request), "{namespace}");
        database.settles(word, reason).await;
        assert_eq!(database.revisions().await, revisions, "{namespace}");
        database.assert_data_is_kept().await;
    }
    operator.stop().await;
}

async fn a_pending_deletion_rotation_and_uninstall_need_no_second_confirmation(release: Release) {
    let cluster = recorded_changes(release).await;
    let operator = cluster.operator(&[]).await;
    for (namespace, kind) in [("approve-deletion", "PersistentVolumeClaim"), ("uninstall", "Application")] {
        let database = Database::new(&cluster, namespace);
        assert!(database.recorded(kind, "db").is_object());
        eventually(&format!("the deletion of the {kind} in {namespace}"), async || {
            let is_gone = database.live(kind).await.is_null();
            if is_gone { Ok(()) } else { Err(database.live("Application").await.to_string()) }
        })
        .await;
    }
    Database::new(&cluster, "approve-deletion").settles("first", APPLIED).await;
    // Its request did not name the data.
    let kept = Database::new(&cluster, "uninstall").live("PersistentVolumeClaim").await;
    assert!(kept.is_object() && kept["metadata"]["deletionTimestamp"].is_null(), "{kept}");

    let database = Database::new(&cluster, "rotate-secrets");
    let old = database.recorded("Secret", "db")["data"]["password"].take();
    let password = async || database.live("Secret").await["data"]["password"].take();
    let rotated = eventually("the rotation", async || {
        Some(password().await).filter(|it| it.is_string() && *it != old).ok_or_else(String::new)
    })
    .await;
    database.set_word("second").await;
    assert_eq!(password().await, rotated);
    operator.stop().await;
}

async fn a_rollback_holds_until_the_spec_changes(release: Release) {
    let cluster = recorded_changes(release).await;
    let database = Database::new(&cluster, "held");
    assert_eq!(database.live("Application").await["spec"]["settings"]["word"], "second");
    let operator = cluster.operator(&[]).await;
    // The recorded status already reports the rollback, so ask the new reconciler.
    eventually("the reconciliation", async || {
        let state = operator.shared.fleet.get(&database.id).ok_or("it has no reconciler")?.state();
        let status = format!("{:?}", state.status());
        if state.is_idle() && status.contains(ROLLED_BACK) { Ok(()) } else { Err(status) }
    })
    .await;
    database.settles("first", ROLLED_BACK).await;

    database.set_word("third").await;
    assert_eq!(database.revisions().await, 4);
    database.assert_data_is_kept().await;
    operator.stop().await;
}

async fn an_upgrade_that_was_interrupted_in_its_migration_is_finished(release: Release) {
    let cluster = recorded_changes(release).await;
    let database = Database::new(&cluster, "interrupted");
    assert_eq!(
        database.recorded("Secret", "sh.helm.release.v1.db.v2")["metadata"]["labels"]["status"],
        "pending-upgrade"
    );
    let operator = cluster.operator(&[]).await;
    database.finish_migration().await;
    database.settles("second", APPLIED).await;
    database.assert_data_is_kept().await;
    operator.stop().await;
}

async fn a_script_gets_its_values_from_the_record_or_from_the_secret_of_hook_values(release: Release) {
    let cluster = recorded_changes(release).await;
    assert_eq!(Database::new(&cluster, "script-waiting").revisions().await, 0);
    let proceed = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "proceed"}});
    cluster.api.apply_object("test", "script-waiting", &proceed).await.unwrap();
    let operator = cluster.operator(&[]).await;
    for namespace in ["script", "script-waiting"] {
        let database = Database::new(&cluster, namespace);
        database.settles("first", APPLIED).await;
        database.set_word("second").await;
        let token = database.recorded("Secret", "first-token")["data"]["token"].take();
        assert_eq!(database.live("Secret").await["data"]["token"], token.as_str().unwrap(), "{namespace}");
    }
    operator.stop().await;
}

async fn a_saved_plan_applies_its_own_change_and_no_other(release: Release) {
    let cluster = recorded_changes(release).await;
    let (_server, kubeconfig) = cluster.serve().await;
    let operator = cluster.operator(&[SECURE]).await;
    Database::new(&cluster, "upgrade").settles("first", APPLIED).await;
    let chart = release.fixture("changes/database").display().to_string();
    let format = match release.version {
        "0.1.3" => 1,
        "0.1.4" => 2,
        _ => 3,
    };
    for (namespace, flag) in [("planned", "--repository=local"), ("planned-standalone", "--no-operator")] {
        let database = Database::new(&cluster, namespace);
        let plan = cluster.state.path(&format!("{namespace}.json"));
        assert_eq!(cluster.state.json(&format!("{namespace}.json"))["formatVersion"], format);
        let upgrade =
            |set| ["upgrade", "db", &chart, "-n", namespace, flag, "--plan", &plan, "--kubeconfig", &kubeconfig, set];
        let refusal = text(&barbless(&upgrade("--set=word=other")).stderr);
        assert!(refusal.contains("PlanOutdated"), "{refusal}");

        stdout(&upgrade("--set=word=second"));
        assert_eq!(database.live("ConfigMap").await["data"]["word"], "second");
        assert_eq!(database.revisions().await, 2);
        database.assert_data_is_kept().await;
    }
    operator.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_pause_holds_its_change_until_it_ends() {
    let cluster = recorded_changes(V0_1_5).await;
    let database = Database::new(&cluster, "paused");
    let operator = cluster.operator(&[]).await;
    eventually("the pause", async || {
        let state = operator.shared.fleet.get(&database.id).ok_or("it has no reconciler")?.state();
        let summary = &state.status().summary;
        if summary.state == "Paused" { Ok(()) } else { Err(format!("{summary:?}")) }
    })
    .await;
    Database::new(&cluster, "upgrade").settles("first", APPLIED).await;
    assert_eq!(database.live("ConfigMap").await["data"]["word"], "first");

    cluster.api.patch_application(&database.id, &json!({"paused": null})).await.unwrap();
    database.settles("second", APPLIED).await;
    assert_eq!(database.revisions().await, 2);
    database.assert_data_is_kept().await;
    operator.stop().await;
}
