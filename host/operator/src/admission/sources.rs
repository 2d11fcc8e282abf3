//! Checks that the requester may read the sources in `spec.settingsFrom` and `scriptFrom`.
//!
//! The webhook never reads them. Its callers are not authenticated, so no answer may depend on their contents.

use barbless_cluster::{Access, Cluster, User};
use barbless_package::attachment::AttachmentSpec;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use barbless_package::values::settings_from::{SETTINGS_FROM, SOURCES_MAX, SettingsSource};
use barbless_release::admission::Decision;
use serde::Deserialize as _;
use serde_json::{Value, json};

pub(crate) async fn authorize(
    cluster: &Cluster,
    user: &User,
    namespace: &str,
    application: &Value,
) -> Result<Decision, Failure> {
    let sources = Option::<Vec<SettingsSource>>::deserialize(&application["spec"]["settingsFrom"]);
    let sources = sources.ok().map(Option::unwrap_or_default).filter(|it| it.len() <= SOURCES_MAX);
    let sources = sources.ok_or_else(|| Code::BadReview.failure(format!("{SETTINGS_FROM} does not match the CRD")))?;
    let mut decision = Decision::default();
    for (index, source) in sources.iter().enumerate() {
        if let Err(failure) = check(cluster, user, namespace, source).await {
            decision.refuse(&format!("{SETTINGS_FROM}[{index}]"), failure);
        }
    }
    for script in AttachmentSpec::of(&application["spec"]).script_sources() {
        let source = SettingsSource::deserialize(json!({"kind": "ConfigMap", "name": script.name}));
        let source = source.map_err(|error| Code::BadReview.failure(error.to_string()))?;
        if let Err(failure) = check(cluster, user, namespace, &source).await {
            decision.refuse("spec.hooks", failure);
        }
    }
    Ok(decision)
}

async fn check(cluster: &Cluster, user: &User, namespace: &str, source: &SettingsSource) -> Result<(), Failure> {
    source.check()?;
    let (group, resource) = (&source.object(namespace).gvk.group, &format!("{}s", source.kind.to_lowercase()));
    let access = Access { verb: "get", group, resource, namespace, name: &source.name, ..Access::default() };
    match cluster.review_access(user, access).await {
        Ok(true) => Ok(()),
        Ok(false) => Err(source
            .failure(Code::SettingsSourceForbidden.as_str(), &format!("user '{}' may not get it", user.username))
            .hint(
                "changing the version, the settings, their sources or the attachments requires access to every source",
            )),
        Err(error) => Err(Failure {
            retry_after_ms: Some(1000),
            ..source.failure(Code::AccessReviewFailed.as_str(), &error.chain()).hint("try again")
        }),
    }
}
