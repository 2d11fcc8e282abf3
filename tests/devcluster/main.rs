//! The development cluster through its public API, with a kube client in the process.
//!
//! These tests are not in its crate, because that is optimised and they would take minutes to compile.
#![expect(clippy::unwrap_used, clippy::panic, reason = "a test that meets something unexpected ends")]
#![expect(clippy::needless_pass_by_value, reason = "tables of literals read better by value")]
#![expect(clippy::print_stdout, reason = "a child process reports its writes")]

use std::time::Duration;

use barbless_devcluster::{Config, DevCluster};
use k8s_openapi::api::core::v1::{ConfigMap, Namespace};
use kube::{
    Api, Client, ResourceExt,
    api::{DeleteParams, ListParams, Patch, PatchParams, PostParams, WatchEvent, WatchParams},
};
use serde_json::{Value, json};
use tower::ServiceBuilder;

mod admission;
mod client;
mod controller;
mod controllers;
mod http;
mod journal;
mod kill;
mod kubectl;
mod rights;
mod rules;
#[path = "../it/support/skip.rs"]
mod skip;

pub(crate) async fn cluster() -> (DevCluster, Client) {
    let cluster = DevCluster::start(Config::default()).await.expect("starts");
    let client = client_of(&cluster);
    (cluster, client)
}

pub(crate) fn client_of(cluster: &DevCluster) -> Client {
    client_through(cluster.router())
}

pub(crate) fn client_through(router: axum::Router) -> Client {
    let service = ServiceBuilder::new()
        .map_request(|r: ::http::Request<kube::client::Body>| r.map(axum::body::Body::new))
        .service(router);
    Client::new(service, "default")
}
