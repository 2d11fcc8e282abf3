use barbless_sdk::testing::Scenario;

use super::*;

fn with_blog() -> Scenario {
    let mut scenario = Scenario::new(TestContext::builder());
    let spec = json!({"title": "Blog", "port": 80});
    scenario
        .cluster()
        .push(json!({"apiVersion": "example.com/v1", "kind": "Site", "metadata": {"name": "blog"}, "spec": spec}));
    scenario
}

fn add_directory(scenario: &mut Scenario) {
    scenario
        .cluster()
        .push(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "d8a-test-directory"}}));
}

fn readiness(scenario: &mut Scenario) -> Value {
    scenario.object("Site", "blog")["status"]["conditions"][0]["reason"].clone()
}

#[test]
fn a_site_is_published_and_leaves_nothing_behind() {
    let mut scenario = with_blog();
    add_directory(&mut scenario);
    scenario.reconcile::<site>("blog").expect_ok();
    assert_eq!(scenario.object("Service", "site-blog")["spec"]["ports"][0]["port"], 80);
    assert_eq!(scenario.object("ConfigMap", "d8a-test-directory")["data"], json!({"blog": "Blog"}));
    assert_eq!(readiness(&mut scenario), "Published");

    scenario.delete("Site", "blog");
    scenario.reconcile::<site>("blog").expect_ok();
    assert_eq!(scenario.object("ConfigMap", "d8a-test-directory")["data"], json!({}));
    assert_eq!(scenario.cluster().len(), 1);
}

#[test]
fn a_failure_is_in_the_status_until_it_ends() {
    let mut scenario = with_blog();
    for _ in 0..2 {
        assert_eq!(scenario.reconcile::<site>("blog").expect_error().code(), "NotFound");
    }
    assert_eq!(readiness(&mut scenario), "NotFound");
    assert_eq!(scenario.objects("Event").count(), 1);

    add_directory(&mut scenario);
    for _ in 0..2 {
        scenario.reconcile::<site>("blog").expect_ok();
    }
    assert_eq!(readiness(&mut scenario), "Published");
}
