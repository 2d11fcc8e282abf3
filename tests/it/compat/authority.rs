//! The signatures and the approval that releases since 0.1.1 wrote count as before.

use barbless_package::request::ROLLBACK_TO;

use super::*;

const SIGNING_RELEASES: [Release; 5] = [V0_1_1, V0_1_2, V0_1_3, V0_1_4, V0_1_5];

/// Whether each record of the application is authentic, and whether the suspended release is.
async fn signatures(cluster: &RecordedCluster, key_namespace: &str) -> (Vec<bool>, bool) {
    let api = Cluster::new(barbless_engine::setup::client_by(cluster.server.router(), "default"));
    api.load_record_key(key_namespace, [0; 32]).await.unwrap();
    let history = api.release_history(&application()).await.unwrap();
    let suspended = api.records().suspended_release(&ApplicationId::new("team-a", "dependent").unwrap()).await.unwrap();
    (history.iter().map(|record| record.is_authentic()).collect(), !suspended.unwrap().is_forged)
}

#[tokio::test(flavor = "multi_thread")]
async fn signatures_are_valid_with_the_recorded_key_only() {
    for release in SIGNING_RELEASES {
        let cluster = RecordedCluster::start(release).await;
        assert_eq!(signatures(&cluster, release.operator_namespace).await, (vec![true; 3], true));
        assert_eq!(signatures(&cluster, "kube-system").await, (vec![false; 3], false));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn signed_records_are_executed_by_a_rollback_and_a_deletion() {
    for release in SIGNING_RELEASES {
        let cluster = RecordedCluster::start(release).await;
        let key = async || {
            let name = barbless_package::grant::policy::RECORD_KEY_SECRET;
            cluster.find("v1", "Secret", release.operator_namespace, name).await.unwrap()["data"].take()
        };
        let before = (key().await, cluster.credentials().await);
        let operator = cluster.operator(&[]).await;

        cluster.api.annotate_application(&application(), ROLLBACK_TO, Some("1")).await.unwrap();
        cluster
            .wait_for_application("a refusal", |it| it["status"].to_string().contains("RollbackUndoesRotation"))
            .await;
        cluster.api.annotate_application(&application(), ROLLBACK_TO, Some("2")).await.unwrap();
        cluster.wait_for_application("the rollback", |it| it["metadata"]["annotations"][ROLLBACK_TO].is_null()).await;
        assert_eq!(cluster.get("v1", "ConfigMap", "default.demo-config").await["data"]["word"], "first");
        assert_eq!((key().await, cluster.credentials().await), before);
        // Resuming made no revision.
        let history = cluster.api.release_history(&application()).await.unwrap();
        assert_eq!(Vec::from_iter(history.iter().map(|it| it.rollback_of)), [None, None, None, Some(2)]);

        cluster.api.delete_application(&application()).await.unwrap();
        eventually("the deletion", async || {
            let object = cluster.find("deckhouse.io/v1alpha1", "Application", "default", "demo").await;
            object.map_or(Ok(()), |it| Err(it["status"].to_string()))
        })
        .await;
        assert!(cluster.find("v1", "ConfigMap", "default", "default.demo-farewell").await.is_some());
        operator.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_approval_lets_the_application_run_until_it_is_deleted() {
    for release in SIGNING_RELEASES {
        let cluster = RecordedCluster::start(release).await;
        let operator = cluster.operator(&[]).await;
        cluster.set_word("third").await;

        let path = "/apis/deckhouse.io/v1alpha1/applicationapprovals";
        let request = axum::http::Request::delete(path).body(Vec::new()).unwrap();
        barbless_engine::setup::client_by(cluster.server.router(), "default").request_text(request).await.unwrap();
        cluster.wait_for_application("the revocation", |it| condition(it, "Stalled") == "True/AwaitingApproval").await;
        operator.stop().await;
    }
}
