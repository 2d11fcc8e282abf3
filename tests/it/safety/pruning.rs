//! Pruning the history forgets no object, and deletes only the records that a confirmed plan has shown.

use crate::charts::standalone::run;
use crate::support::chart::{chart, config_map, job};
use crate::support::{OperatorEnv, TestRelease};

#[tokio::test]
async fn an_object_of_a_pruned_failed_revision_is_still_deleted() {
    let release = TestRelease::new().await.with(|options| options.kept_revisions = 2);
    let good = chart().put("a.yaml", [config_map("x")]);
    release.install(&good).await.unwrap();
    let late = [config_map("x"), config_map("extra"), job("late").hook("post-upgrade").run("fail")];
    release.upgrade(&chart().put("a.yaml", late)).await.unwrap_err();
    let early = chart().put("a.yaml", [config_map("x"), job("early").hook("pre-upgrade").run("fail")]);
    for _ in 0..2 {
        release.upgrade(&early).await.unwrap_err();
    }
    assert_eq!(release.history().await, [(1, "deployed"), (4, "failed")]);
    assert!(release.get(&config_map("extra")).await.is_some());
    release.upgrade(&good).await.unwrap();
    assert_eq!(release.get(&config_map("extra")).await, None);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_revision_of_a_command_prunes_nothing_that_was_not_shown() {
    let env = OperatorEnv::new().await;
    let _server = env.serve(env.api.router()).await;
    let config =
        "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {a: '{{ .Values.a }} {{ .Values.b }}'}}";
    let hook = r#"import { hook } from "barbless"; hook("b", { afterHelm: 1 }, (ctx) => ctx.values.set("/b", "set"));"#;
    std::fs::create_dir_all(env.path("web/templates")).unwrap();
    std::fs::write(env.path("web/Chart.yaml"), "{apiVersion: v2, name: web, version: 1.0.0}").unwrap();
    std::fs::write(env.path("web/templates/config.yaml"), config).unwrap();
    std::fs::write(env.path("after.js"), hook).unwrap();
    let revisions = async || {
        let history = env.cluster.release_history(&env.id("web")).await.unwrap();
        Vec::from_iter(history.iter().map(|it| it.revision))
    };
    run(&env, "install web web --set a=1 --no-operator --yes", 0).await;
    let upgrade = "upgrade web web --history-max 2 --no-operator --yes";
    run(&env, &format!("{upgrade} --set a=2"), 0).await;
    let shown = run(&env, &format!("{upgrade} --set a=3 --attach after.js"), 0).await;
    assert!(shown.contains("deleted from the history\n  revision 1\n\n"), "{shown}");
    assert_eq!(revisions().await, [2, 3, 4]);
    run(&env, &format!("{upgrade} --set a=4"), 0).await;
    assert_eq!(revisions().await, [4, 5]);
}
