//! Finds the field managers that wrote a Helm release.
//!
//! Helm's command writes as `helm`, and a program that embeds Helm under its own name. Records do not store that name, so
//! it is read from the owners of the metadata that only Helm writes.

use std::collections::BTreeSet;

use barbless_package::identity::ApplicationId;
use barbless_release::release::Plan;
use barbless_release::release::helm_marks::RELEASE_NAME;
use serde_json::Value;

use super::helm_marks;
use super::store::MANAGER;
use crate::Cluster;
use crate::error::Error;

/// The field manager of Helm's command.
pub(super) const HELM: &str = "helm";
/// These write nothing but Helm releases. The second is Flux's.
const ALWAYS_HELM: [&str; 2] = [HELM, "helm-controller"];
/// Beginnings of names that are never Helm. People add Helm's marks with kubectl, to import an object into a release.
const NEVER_HELM: [&str; 3] = [MANAGER, "kubectl", "before-first-apply"];
/// With client-side apply, the marks stay with the program that installed the release. This label changes with the chart
/// version, and so belongs to the program that upgraded it.
const CHART_LABEL: &str = "helm.sh/chart";

/// The managers that wrote a live object as part of an application's Helm release.
pub(crate) fn helm_managers<'a>(
    application: &ApplicationId,
    live: &'a Value,
) -> impl Iterator<Item = &'a str> + use<'a> {
    let is_marked = helm_marks(live).is_some_and(|marks| marks.are_of(application));
    let entries = live["metadata"]["managedFields"].as_array().filter(|_| is_marked).into_iter().flatten();
    let writers = entries.filter(|entry| {
        let owns = |member: &str, key: &str| entry["fieldsV1"]["f:metadata"][member].get(format!("f:{key}")).is_some();
        owns("f:annotations", RELEASE_NAME) || owns("f:labels", CHART_LABEL)
    });
    let names = writers.filter_map(|entry| entry["manager"].as_str());
    names.filter(|name| !NEVER_HELM.iter().any(|it| name.starts_with(it))).chain(ALWAYS_HELM)
}

impl Cluster {
    /// The managers of the Helm release that a plan takes over. Helm hooks and `crds/` have no marks, so what the other
    /// objects show counts for them too.
    pub(crate) async fn managers_of_helm(&self, plan: &Plan) -> Result<BTreeSet<String>, Error> {
        let mut managers = BTreeSet::from(ALWAYS_HELM.map(str::to_owned));
        for object in &plan.objects {
            match self.get(&object.target).await {
                Ok(Some(live)) => managers.extend(helm_managers(&plan.application, &live).map(str::to_owned)),
                Ok(None) | Err(Error::KindNotServed { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(managers)
    }
}
