//! With the feature `jq`, a scenario evaluates filters and patches as the host does.

use barbless_sdk::prelude::*;
use barbless_sdk::testing::Scenario;

#[hook(kubernetes(name = "locked", api_version = "v1", kind = "ConfigMap", jq = ".metadata.name"))]
fn unlock(ctx: &mut Context) -> Result<()> {
    for name in ctx.snapshot("locked")?.to_vec::<String>()? {
        let program = ctx.values().get::<String>("/program")?.unwrap_or_default();
        ctx.patches().jq_patch(&ObjectRef::new("v1", "ConfigMap", name), &program);
    }
    Ok(())
}

#[test]
fn jq_filters_and_patches_are_evaluated() {
    let finalizers_after = |program: &str| {
        let mut scenario = Scenario::new(TestContext::builder().values(json!({"program": program})));
        let metadata = json!({"name": "a", "finalizers": ["example.com/lock", "example.com/other"]});
        scenario.cluster().push(json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}));
        let result = scenario.run::<unlock>(|run| run).result().clone().map_err(|it| it.message().to_owned());
        result.map(|()| scenario.object("ConfigMap", "a")["metadata"]["finalizers"].take())
    };
    let recipe = r#"del(.metadata.finalizers[]? | select(. == "example.com/lock"))"#;
    assert_eq!(finalizers_after(recipe), Ok(json!(["example.com/other"])));
    assert!(finalizers_after("., .").unwrap_err().contains("exactly one object"));
    assert!(finalizers_after("now").unwrap_err().contains("`now/0` is not defined"));
}
