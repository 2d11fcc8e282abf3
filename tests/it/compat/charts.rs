//! The chart that releases since 0.1.2 installed with attachments, through the operator and without one.

use std::collections::BTreeMap;

use super::*;

/// The image as each release rendered it from `--set build=20261229`, after the extension has added its mirror.
const RECORDED_IMAGES: [(Release, &str); 4] = [
    (V0_1_2, "mirror.example.com/hub/library/web:2.0261229e+07"),
    (V0_1_3, "mirror.example.com/hub/library/web:20261229"),
    (V0_1_4, "mirror.example.com/hub/library/web:20261229"),
    (V0_1_5, "mirror.example.com/hub/library/web:20261229"),
];

/// A release of the chart in the recorded cluster. Its objects all have its name.
struct ChartRelease<'a> {
    cluster: &'a RecordedCluster,
    id: ApplicationId,
}

impl<'a> ChartRelease<'a> {
    fn new(cluster: &'a RecordedCluster, namespace: &str, name: &str) -> Self {
        Self { cluster, id: ApplicationId::new(namespace, name).unwrap() }
    }

    /// The objects that exist, by kind, without what the API server changes by itself.
    async fn objects(&self) -> BTreeMap<&'static str, Value> {
        let mut objects = BTreeMap::new();
        for (api_version, kind) in [("apps/v1", "Deployment"), ("v1", "ConfigMap"), ("v1", "Secret")] {
            if let Some(it) = self.cluster.find(api_version, kind, self.id.namespace(), self.id.name()).await {
                let metadata = &it["metadata"];
                let object = json!({"uid": metadata["uid"], "labels": metadata["labels"], "spec": it["spec"], "data": it["data"]});
                objects.insert(kind, object);
            }
        }
        objects
    }

    async fn image(&self) -> Value {
        self.objects().await["Deployment"]["spec"]["template"]["spec"]["containers"][0]["image"].clone()
    }

    async fn revisions(&self) -> Vec<u32> {
        self.cluster.api.release_history(&self.id).await.unwrap().iter().map(|record| record.revision).collect()
    }

    /// Asserts that both patches, both inline hooks and the extension have had their effect, and that the objects and the
    /// password are still those of `recorded`.
    async fn assert_upgraded_from(&self, recorded: &BTreeMap<&'static str, Value>) {
        let objects = self.objects().await;
        assert_eq!(objects["Deployment"]["spec"]["minReadySeconds"], 1);
        assert_eq!(objects["ConfigMap"]["data"]["patched"], "yes");
        assert_eq!(objects["Deployment"]["spec"]["replicas"], 2);
        assert_eq!(objects["Deployment"]["labels"]["team"], "shop");
        assert!(self.image().await.as_str().unwrap().starts_with("mirror.example.com/hub/library/web:"));

        assert_eq!(objects["Secret"]["data"], recorded["Secret"]["data"]);
        for (kind, object) in recorded {
            assert_eq!(objects[kind]["uid"], object["uid"], "{kind}");
        }
    }

    /// Waits until the operator has seen the Application's spec, and the Application satisfies a condition.
    async fn wait_for_application(&self, what: &str, holds: impl Fn(&Value) -> bool) -> Value {
        eventually(what, async || {
            let found = self.cluster.find("deckhouse.io/v1alpha1", "Application", self.id.namespace(), self.id.name());
            let object = found.await.unwrap();
            let is_observed = object["status"]["observedGeneration"] == object["metadata"]["generation"];
            if is_observed && holds(&object) { Ok(object) } else { Err(object["status"].to_string()) }
        })
        .await
    }

    /// Patches the spec, and returns the Application once the operator has applied it.
    async fn apply(&self, patch: &Value) -> Value {
        self.cluster.api.patch_application(&self.id, patch).await.unwrap();
        let word = &patch["settings"]["word"];
        self.wait_for_application("the changed spec", |object| {
            condition(object, "Ready") == "True/Ready"
                && (word.is_null() || object["status"]["lastAppliedConfiguration"]["word"] == *word)
                && condition(object, "ConfigurationApplied").starts_with("True/")
                && !condition(object, "Reconciling").starts_with("True/")
        })
        .await
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operator_resumes_attachments_and_outputs_without_a_revision() {
    for (version, image) in RECORDED_IMAGES {
        let cluster = RecordedCluster::start(version).await;
        let web = ChartRelease::new(&cluster, "shop", "web");
        let client = ChartRelease::new(&cluster, "shop", "client");
        let recorded_web = web.objects().await;
        let recorded_client = client.objects().await;
        assert_eq!(web.image().await, image);
        assert_eq!(recorded_client["ConfigMap"]["data"]["word"], "web.shop.svc");
        let operator = cluster.operator(&[]).await;

        // This changes no value, but shows when the operator has reconciled an application.
        let timeout = json!({"release": {"timeout": "6m"}});
        assert_eq!(web.apply(&timeout).await["status"]["outputs"], json!({"host": "web.shop.svc"}));
        client.apply(&timeout).await;
        assert_eq!(web.objects().await, recorded_web);
        assert_eq!(client.objects().await, recorded_client);
        assert_eq!(web.revisions().await, [1]);
        assert_eq!(client.revisions().await, [1]);

        let upgraded = web.apply(&json!({"settings": {"word": "second"}})).await;
        assert_eq!(upgraded["status"]["outputs"], json!({"host": "web.shop.svc"}));
        assert_eq!(web.objects().await["ConfigMap"]["data"]["word"], "second");
        assert_eq!(web.revisions().await, [1, 2]);
        web.assert_upgraded_from(&recorded_web).await;
        operator.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_approval_covers_the_recorded_attachments_and_no_others() {
    for (version, _) in RECORDED_IMAGES {
        let cluster = RecordedCluster::start(version).await;
        let web = ChartRelease::new(&cluster, "shop", "web");
        let operator = cluster.operator(&[]).await;
        let approved = web.apply(&json!({"settings": {"word": "second"}})).await;

        cluster.api.patch_application(&web.id, &json!({"patches": null})).await.unwrap();
        web.wait_for_application("the refusal", |it| condition(it, "Stalled") == "True/AwaitingApproval").await;
        assert_eq!(web.objects().await["ConfigMap"]["data"], json!({"word": "second", "patched": "yes"}));

        web.apply(&json!({"patches": approved["spec"]["patches"], "settings": {"word": "third"}})).await;
        assert_eq!(web.objects().await["ConfigMap"]["data"], json!({"word": "third", "patched": "yes"}));
        operator.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_release_without_an_operator_is_listed_upgraded_and_uninstalled() {
    for (version, image) in RECORDED_IMAGES {
        let cluster = RecordedCluster::start(version).await;
        let (_server, kubeconfig) = cluster.serve().await;
        let run = |arguments: &[&str]| stdout(&[arguments, &["-n", "tools", "--kubeconfig", &kubeconfig]].concat());
        let chart = version.fixture("chart").display().to_string();
        let release = ChartRelease::new(&cluster, "tools", "standalone");
        let recorded = release.objects().await;
        assert_eq!(release.image().await, image);

        let listed = run(&["list"]);
        assert!(listed.lines().any(|line| line.contains("standalone") && line.contains("1.0.0")), "{listed}");

        run(&["plan", "standalone", &chart]);
        run(&["upgrade", "standalone", &chart, "--yes"]);
        assert_eq!(release.objects().await, recorded);
        assert_eq!(release.revisions().await, [1, 2]);

        run(&["upgrade", "standalone", &chart, "--yes", "--set", "build=20261230"]);
        assert_eq!(release.image().await, "mirror.example.com/hub/library/web:20261230");
        assert_eq!(release.revisions().await, [1, 2, 3]);
        release.assert_upgraded_from(&recorded).await;

        run(&["uninstall", "standalone", "--yes"]);
        assert_eq!(release.objects().await, BTreeMap::new());
        assert!(release.revisions().await.is_empty());
    }
}
