//! The lists that commands ask the API server for. Their cost grows with the objects of others.

use std::sync::{Arc, Mutex};

use axum::extract::Request;
use axum::middleware::map_request;

use super::chart;
use super::standalone::{new_env, run};

const DEFINITION: &str = "{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: counters.GROUP}, \
     spec: {group: GROUP, scope: Namespaced, names: {kind: Counter, plural: counters}, \
     versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}";

#[tokio::test(flavor = "multi_thread")]
async fn an_upgrade_lists_no_crds_and_an_uninstall_makes_five_lists() {
    let (env, flags) = new_env().await;
    env.api.alone().await;

    let lists = Arc::new(Mutex::new(Vec::new()));
    let recorded = Arc::clone(&lists);
    let record = move |request: Request| {
        let resource = request.uri().path().rsplit('/').next().unwrap();
        if request.uri().query().is_some_and(|it| it.contains("limit=")) && resource != "applications" {
            recorded.lock().unwrap().push(resource.to_owned());
        }
        std::future::ready(request)
    };
    let _server = env.serve(env.api.router().layer(map_request(record))).await;
    let lists_of = async |command: &str| {
        run(&env, &format!("{command} --yes {flags}"), 0).await;
        std::mem::take(&mut *lists.lock().unwrap()).join(" ")
    };
    let definition = DEFINITION.replace("GROUP", &format!("{}.example.com", env.api.namespace()));
    chart(&env.path(""), "web", &[("crds/counter.yaml", &definition)]);
    lists_of("install web ./web").await;

    let upgrade = lists_of("upgrade web ./web --set replicas=2").await;
    assert!(!upgrade.contains("customresourcedefinitions"), "{upgrade}");
    let uninstall = lists_of("uninstall web").await;
    assert_eq!(uninstall, "secrets persistentvolumeclaims secrets persistentvolumeclaims secrets");
}
