//! The change, the action and the schedules that the releases since 0.1.4 had stored when their operator was killed.

use super::changes::{APPLIED, Database, for_each_release, recorded_changes};
use super::*;

for_each_release!(
    [of_0_1_4: V0_1_4, of_0_1_5: V0_1_5],
    a_change_keeps_its_id_and_starts_no_job_again,
    a_waiting_action_finishes_once_with_its_id_and_parameters,
    a_schedule_that_is_due_or_unfinished_runs_once,
);

/// The data of the ConfigMaps that `tasks.js` writes at the end of each task.
async fn finished_tasks(cluster: &RecordedCluster, namespace: &str) -> Vec<Value> {
    let objects = cluster.api.list(&Gvk::parse("v1", "ConfigMap").unwrap(), Some(namespace), "done").await.unwrap();
    objects.iter().map(|it| it["data"].clone()).collect()
}

/// Lets the tasks in a namespace finish, and waits until the status satisfies a condition. Returns the finished tasks.
async fn finish_tasks(cluster: &RecordedCluster, namespace: &str, holds: impl Fn(&Value) -> bool) -> Vec<Value> {
    assert_eq!(finished_tasks(cluster, namespace).await, Vec::<Value>::new());
    let operator = cluster.operator(&[]).await;
    let proceed = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "proceed"}});
    cluster.api.apply_object("test", namespace, &proceed).await.unwrap();

    let database = Database::new(cluster, namespace);
    eventually("the end of the task", async || {
        let status = database.live("Application").await["status"].take();
        let has_ended = holds(&status) && !finished_tasks(cluster, namespace).await.is_empty();
        has_ended.then_some(()).ok_or(status.to_string())
    })
    .await;
    // A repetition of the task would start before this change ends.
    database.set_word("second").await;
    operator.stop().await;
    finished_tasks(cluster, namespace).await
}

async fn a_change_keeps_its_id_and_starts_no_job_again(release: Release) {
    let cluster = recorded_changes(release).await;
    let database = Database::new(&cluster, "interrupted");
    let change = database.recorded("Application", "db")["status"]["change"].take();
    assert_eq!(change["phase"], "Progressing");
    assert_eq!(database.recorded("Job", "backup")["status"]["succeeded"], 1);
    assert_eq!(database.recorded("Job", "migration")["status"]["active"], 1);

    let operator = cluster.operator(&[]).await;
    database.finish_migration().await;
    database.settles("second", APPLIED).await;
    let finished = database.live("Application").await["status"]["change"].take();
    assert_eq!(finished["id"], change["id"]);
    assert_eq!(finished["phase"], "Succeeded");
    for name in ["backup", "migration"] {
        let job = cluster.find("batch/v1", "Job", "interrupted", name).await.unwrap();
        assert_eq!(job["metadata"]["uid"], database.recorded("Job", name)["metadata"]["uid"], "{name}");
    }
    operator.stop().await;
}

async fn a_waiting_action_finishes_once_with_its_id_and_parameters(release: Release) {
    let cluster = recorded_changes(release).await;
    let action = Database::new(&cluster, "action").recorded("Application", "db")["status"]["actions"][0].take();
    assert_eq!(action["phase"], "Running");

    let tasks = finish_tasks(&cluster, "action", |status| status["actions"][0]["phase"] == "Succeeded").await;
    assert_eq!(tasks, [json!({"id": action["id"], "note": "recorded"})]);
}

async fn a_schedule_that_is_due_or_unfinished_runs_once(release: Release) {
    for (namespace, is_unfinished) in [("schedule-due", false), ("schedule-waiting", true)] {
        let cluster = recorded_changes(release).await;
        let recorded =
            Database::new(&cluster, namespace).recorded("Application", "db")["status"]["schedules"][0].take();
        assert_eq!(recorded["unfinishedTime"].is_string(), is_unfinished, "{recorded}");

        let is_handled = |status: &Value| {
            let schedule = &status["schedules"][0];
            *schedule != recorded && schedule["unfinishedTime"].is_null()
        };
        let tasks = finish_tasks(&cluster, namespace, is_handled).await;
        let first = cluster.find("v1", "ConfigMap", namespace, "first-task").await.unwrap();
        assert_eq!(tasks, [json!({"id": first["data"]["id"], "note": ""})], "{namespace}");
    }
}
