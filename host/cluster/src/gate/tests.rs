use std::sync::Mutex;
use std::time::Duration;

use super::*;

/// A cluster that notes what it is asked and by whom, and never answers `/hang`.
fn noting() -> (Cluster, Arc<Mutex<Vec<String>>>) {
    let notes = Arc::new(Mutex::new(Vec::new()));
    let noted = Arc::clone(&notes);
    let service = tower::service_fn(move |request: Request<Body>| {
        let user = request.headers().get("impersonate-user").map_or("host", |it| it.to_str().unwrap());
        noted.lock().unwrap().push(format!("{} {user}", request.method()));
        async move {
            if request.uri().path() == "/hang" {
                std::future::pending::<()>().await;
            }
            Ok::<_, BoxError>(Response::new(Body::empty()))
        }
    });
    (Cluster::new(kube::Client::new(service, "default")), notes)
}

async fn ask(cluster: &Cluster, method: &str, path: &str) -> u16 {
    let request = Request::builder().method(method).uri(path).body(Body::empty()).unwrap();
    cluster.client().send(request).await.unwrap().status().as_u16()
}

#[tokio::test(start_paused = true)]
async fn writes_pass_only_while_the_fence_is_open_and_reads_always() {
    let ((cluster, notes), fence) = (noting(), Fence::default());
    let cluster = cluster.fenced(&fence);
    assert_eq!([ask(&cluster, "POST", "/").await, ask(&cluster, "GET", "/").await], [403, 200]);
    fence.open_until(Instant::now() + Duration::from_secs(8));
    assert_eq!(ask(&cluster, "PUT", "/").await, 200);
    assert_eq!(ask(&cluster, "PATCH", "/hang").await, 403, "it is broken off when the time is up");
    assert_eq!(ask(&cluster, "DELETE", "/").await, 403);
    assert_eq!(*notes.lock().unwrap(), ["GET host", "PUT host", "PATCH host"]);
}

#[tokio::test(start_paused = true)]
async fn requests_are_sent_a_few_at_once_and_those_that_hang_give_way() {
    let (cluster, notes) = noting();
    let cluster = cluster.fenced(&Fence::default());
    for cluster in std::iter::repeat_n(cluster.clone(), 2 * IN_FLIGHT) {
        tokio::spawn(async move { ask(&cluster, "GET", "/hang").await });
    }
    tokio::time::sleep(IN_FLIGHT_COUNTS / 2).await;
    assert_eq!(notes.lock().unwrap().len(), IN_FLIGHT);
    assert_eq!(tokio::time::timeout(2 * IN_FLIGHT_COUNTS, ask(&cluster, "GET", "/")).await, Ok(200));
}

#[tokio::test]
async fn an_application_acts_as_its_account_and_is_reported_on_by_the_host() {
    let (cluster, notes) = noting();
    let cluster = cluster.as_service_account("shop", "deployer");
    cluster
        .event(&crate::tests::app(), "uid", crate::EventType::Normal, "Ready", "", jiff::Timestamp::UNIX_EPOCH)
        .await;
    ask(&cluster, "POST", "/api/v1/namespaces/shop/events").await;
    ask(&cluster, "PATCH", "/apis/deckhouse.io/v1alpha1/namespaces/shop/applications/web/status").await;
    assert_eq!(*notes.lock().unwrap(), ["GET host", "POST system:serviceaccount:shop:deployer", "PATCH host"]);
}
