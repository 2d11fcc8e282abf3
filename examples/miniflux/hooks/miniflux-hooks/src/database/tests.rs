use barbless_sdk::testing::Scenario;

use super::*;
use crate::credentials;

fn installed() -> Scenario {
    let mut scenario =
        Scenario::new(TestContext::builder()).settings_schema(include_str!("../../../../openapi/settings.yaml"));
    scenario.run::<credentials>(|run| run).expect_ok();
    scenario
}

fn upgrade_of(kind: &str, change: &str) -> impl FnOnce(TestContext) -> TestContext {
    move |run| {
        run.task(change).plan(ReleaseAction::Upgrade, &[(ChangeType::Update, ObjectRef::new("apps/v1", kind, "any"))])
    }
}

fn variable(scenario: &mut Scenario, job: &str, name: &str) -> Value {
    let all = scenario.object("Job", job)["spec"]["template"]["spec"]["containers"][0]["env"].as_array().unwrap();
    all.iter().find(|it| it["name"] == name).unwrap()["value"].clone()
}

#[test]
fn each_upgrade_of_the_database_waits_for_a_backup_of_its_own() {
    let mut scenario = installed();
    scenario.run::<dump>(upgrade_of("Deployment", "web")).expect_ok();
    assert!(scenario.run::<dump>(upgrade_of("StatefulSet", "first")).is_waiting());
    assert!(scenario.run::<dump>(upgrade_of("StatefulSet", "first")).is_waiting());
    assert_eq!(scenario.objects("Job").count(), 1);
    assert_eq!(variable(&mut scenario, "d8a-test-dump-first", "BACKUP"), "20250101T000000Z-first");

    scenario.complete_job("d8a-test-dump-first");
    scenario.run::<dump>(upgrade_of("StatefulSet", "first")).expect_ok();

    assert!(scenario.run::<dump>(upgrade_of("StatefulSet", "second")).is_waiting());
    scenario.fail_job("d8a-test-dump-second");
    assert_eq!(scenario.run::<dump>(upgrade_of("StatefulSet", "second")).expect_error().code(), "JobFailed");
}

#[test]
fn a_restore_takes_the_latest_backup_by_default() {
    let mut scenario = installed();
    assert!(scenario.run::<restore>(|run| run.action("restore", &json!({}))).is_waiting());
    assert_eq!(variable(&mut scenario, "d8a-test-restore-test", "BACKUP"), "latest");
}

#[test]
fn the_next_rotation_completes_one_that_was_cancelled() {
    let mut scenario = installed();
    let request = |id| move |run: TestContext| run.action("rotate-password", &json!({})).task(id);
    let password = |scenario: &mut Scenario, secret| scenario.object("Secret", secret)["data"]["database"].clone();
    let old = password(&mut scenario, "d8a-test-credentials");
    assert!(scenario.run::<rotate>(request("cancelled")).is_waiting());
    let new = password(&mut scenario, "d8a-test-next-password");
    assert_ne!(new, old);

    assert!(scenario.run::<rotate>(request("again")).is_waiting());
    assert_eq!(password(&mut scenario, "d8a-test-credentials"), old);
    scenario.cluster().push(json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "d8a-test-env"}}));
    scenario.complete_job("d8a-test-rotate-again");
    scenario.run::<rotate>(request("again")).expect_ok();
    assert_eq!(scenario.object("Secret", "d8a-test-env")["data"]["databasePassword"], new);

    scenario.run::<credentials>(|run| run).expect_ok();
    assert_eq!(object::base64_encode(scenario.values()["internal"]["credentials"]["database"].as_str().unwrap()), new);
    assert_eq!(scenario.objects("Secret").count(), 2);
}
