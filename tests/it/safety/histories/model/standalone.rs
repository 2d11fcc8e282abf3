//! Installs the release as `barbless install` does without an operator.

use std::sync::Arc;

use barbless_cluster::{Cluster, SeenApplication};
use barbless_engine::reconciler::{ApprovalSource, DeletionApproval, InstallRole, Role};
use barbless_engine::reconciler::{Grants, Instance, Services};
use barbless_lifecycle::install::outcome;
use barbless_package::configuration::Configuration;
use barbless_package::grant::approval::ApprovalRequest;
use barbless_package::package::requirement::Platform;
use barbless_sandbox::Sandbox;
use serde_json::json;

use super::checks::GrantRule;
use super::cluster::ModelCluster;
use super::history::configuration;
use super::package::version_name;
use super::plan::Version;

/// Installs version 1 with the PVC `data`.
pub(super) async fn install(cluster: &ModelCluster, sandbox: Sandbox) {
    let application = json!({
        "apiVersion": "deckhouse.io/v1alpha1", "kind": "Application",
        "metadata": {"name": "app", "namespace": "default", "generation": 1},
        "spec": {"packageName": "shop", "packageVersion": version_name(1), "settings": {"word": "0", "data": true}},
    });
    let seen = SeenApplication::parse(&application).unwrap();
    let configuration = configuration(GrantRule::Wide, false).to_string();
    let trust = Configuration::parse("config.yaml", &configuration).unwrap().trust("local", "shop", "default");
    let (_platform, facts) = tokio::sync::watch::channel(Platform::default());
    let client = Cluster::new(cluster.client()).for_local_application(&seen);
    let request = ApprovalRequest { application: &seen.id, repository: "local", package: "shop", permissions: &[] };
    let role = Role::Standalone(InstallRole {
        approvals: ApprovalSource::only(&request),
        deletion: DeletionApproval::Unattended,
        unowned_objects: barbless_cluster::UnownedObjects::Refuse,
        repositories: Arc::new(barbless_catalog::Catalogue::new(client.clone(), Vec::new(), None)),
        skips_helm_hooks: false,
        auto_grant: None,
    });
    let instance = Instance::launch(role, seen.id.clone(), Arc::new(Version(1)), Grants::Configured(trust));
    let services = Services::temporary(client, sandbox, "barbless", facts);
    let handle = barbless_engine::reconciler::start(services, instance);
    handle.send(barbless_lifecycle::event::Event::Input(Box::new(seen.input()))).await;
    let app = handle.wait_for(|app| outcome(app).is_some()).await.unwrap();
    assert_eq!(outcome(&app), Some(Ok(())));
    handle.stop();
    handle.ended().await;
}
