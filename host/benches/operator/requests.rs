//! The requests that a real API server has answered.

use std::collections::BTreeMap;

use barbless_cluster::Cluster;

pub(crate) fn print_requests(before: &BTreeMap<String, f64>, after: &BTreeMap<String, f64>, count: usize) {
    let each =
        Vec::from_iter(after.iter().map(|(key, all)| (key, (all - before.get(key).unwrap_or(&0.0)) / count as f64)));
    let frequent = Vec::from_iter(each.iter().filter(|it| it.1 >= 0.1).map(|(key, each)| format!("{key} {each:.1}")));
    println!("  {:.1} requests per installation: {}", each.iter().map(|it| it.1).sum::<f64>(), frequent.join(", "));
}

/// All requests but watches that the API server has answered, to anybody: also to itself and to the controllers. By verb
/// and resource.
pub(crate) async fn requests(cluster: &Cluster) -> BTreeMap<String, f64> {
    let page =
        cluster.client().request_text(axum::http::Request::get("/metrics").body(Vec::new()).unwrap()).await.unwrap();
    let mut counts = BTreeMap::new();
    for line in page.lines().filter(|line| line.starts_with("apiserver_request_total{") && !line.contains("\"WATCH\""))
    {
        let label = |name: &str| line.split_once(&format!(",{name}=\"")).and_then(|it| it.1.split('"').next()).unwrap();
        let key = format!("{} {}/{}", label("verb"), label("resource"), label("subresource"));
        *counts.entry(key.trim_end_matches('/').to_owned()).or_default() +=
            line.rsplit(' ').next().unwrap().parse::<f64>().unwrap();
    }
    counts
}
