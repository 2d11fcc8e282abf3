//! Runs the cases of `tests/sdk-parity` natively. An integration test runs the same file with the host.

use super::*;

#[path = "../../../../tests/sdk-parity/hooks/parity-hooks/src/lib.rs"]
mod hooks;

#[test]
fn a_scenario_has_the_results_of_the_host() {
    let file = schema::parse(include_str!("../../../../tests/sdk-parity/tests/parity.yaml"));
    for case in file["cases"].as_array().unwrap() {
        let given = case["cluster"].as_array().cloned().unwrap_or_default();
        let context =
            TestContext::builder().settings(case.get("settings").cloned().unwrap_or(json!({}))).cluster(given.clone());
        let mut scenario =
            Scenario::new(context).settings_schema(include_str!("../../../../tests/sdk-parity/openapi/settings.yaml"));

        let outcome = scenario.run::<hooks::probe>(|run| run.action("probe", &case["trigger"]["action"]["parameters"]));

        let expected = &case["expect"];
        assert_eq!(outcome.result().as_ref().err().map(|it| it.code()), expected["error"]["code"].as_str(), "{case}");
        assert_eq!(scenario.values()["internal"], expected["values"]["internal"], "{case}");
        assert_eq!(scenario.output("result"), expected["outputs"]["result"].as_str(), "{case}");
        let created = scenario.cluster()[given.len()..].iter().map(|it| &it["metadata"]["name"]);
        assert!(
            created.eq(expected["operations"].as_array().unwrap().iter().map(|it| &it["object"]["metadata"]["name"])),
            "{case}"
        );
    }
}
