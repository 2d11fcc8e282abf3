//! Stops an adoption while Flux would take the release back, and would uninstall it with its HelmRelease.

use serde_json::Value;

use barbless_package::catalogue::text;
use barbless_package::failure::Failure;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;

/// Fails if one of these HelmReleases is for the release and is not suspended.
///
/// # Errors
/// `AdoptionBlocked`.
pub fn check_helm_releases(id: &ApplicationId, helm_releases: &[Value]) -> Result<(), Failure> {
    let Some(active) = helm_releases.iter().find(|it| it["spec"]["suspend"] != true && is_for(id, it)) else {
        return Ok(());
    };
    let name = format!("{}/{}", text(active, "/metadata/namespace"), text(active, "/metadata/name"));
    let message = format!("Flux still reconciles the release through HelmRelease {name}");
    let hint = "set its spec.suspend to true, in Git if it comes from there; do not delete it, which would \
                uninstall the release";
    Err(Code::AdoptionBlocked.failure(message).hint(hint))
}

fn is_for(id: &ApplicationId, helm_release: &Value) -> bool {
    let spec = &helm_release["spec"];
    let own_name = text(helm_release, "/metadata/name");
    let target = spec["targetNamespace"].as_str();
    let default = target.map_or_else(|| own_name.to_owned(), |it| format!("{it}-{own_name}"));
    // Flux shortens a long name, which only the status shows.
    let names = [spec["releaseName"].as_str().unwrap_or(&default), text(helm_release, "/status/history/0/name")];
    spec["kubeConfig"].is_null()
        && target.unwrap_or(text(helm_release, "/metadata/namespace")) == id.namespace()
        && names.contains(&id.release_name())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_active_helm_release_of_this_release_blocks() {
        let id = ApplicationId::new("shop", "shop-web").unwrap();
        for (namespace, name, spec, blocks) in [
            ("shop", "shop-web", json!({}), true),
            ("shop", "other", json!({"releaseName": "shop-web"}), true),
            ("flux", "web", json!({"targetNamespace": "shop"}), true),
            ("flux", "shop-web", json!({}), false),
            ("shop", "shop-web", json!({"suspend": true}), false),
            ("shop", "shop-web", json!({"kubeConfig": {}}), false),
        ] {
            let object = json!({"metadata": {"namespace": namespace, "name": name}, "spec": spec});
            assert_eq!(check_helm_releases(&id, std::slice::from_ref(&object)).is_err(), blocks, "{object}");
        }
    }
}
