//! Checks the kubernetes bindings of a package against its grant.

use std::sync::Arc;

use barbless_package::failure::Failure;
use barbless_package::grant::needs::MissingPermission;
use barbless_package::grant::{self, Grant, Request, Scope};
use barbless_package::hook::KubernetesBinding;
use barbless_package::identity::Gvk;
use barbless_package::reason::Code;
use barbless_release::release::{Rendered, assumed_scope};

use super::LoadedPackage;
use crate::reconciler::environment::auto_grant::Purpose;
use crate::reconciler::environment::{Environment, denied};
use crate::reconciler::gate::permissions;
use crate::reconciler::templates::read_crds;

/// Checks all bindings when the package is loaded, and returns the grant under which they run.
pub(super) async fn check_all(env: &Environment, package: &LoadedPackage) -> Result<Grant, Failure> {
    let (mut all, mut definitions) = (Vec::new(), None);
    for hook in &package.hooks {
        for binding in hook.declaration.kubernetes() {
            let gvk = Gvk::parse(&binding.api_version, &binding.kind)
                .map_err(|error| Code::BadBinding.failure(error.to_string()))?;
            let is_allowed =
                |scope| grant::allows_binding(&env.id, &package.grant, binding, &gvk, scope).into_result().is_ok();
            let scope = match env.cluster.resolve(&gvk).await {
                Ok(resource) => Some(resource.scope),
                Err(_) if !env.id.is_module() => Some(Scope::Namespaced),
                // A module's CRDs are installed later. The grant is checked again when the watch starts.
                Err(_) if is_allowed(Scope::Cluster) => Some(Scope::Cluster),
                Err(_) if is_allowed(Scope::Namespaced) => Some(Scope::Namespaced),
                Err(_) => {
                    if definitions.is_none() {
                        let files = Arc::clone(&package.package);
                        // Files that cannot be read are reported when the CRDs are applied.
                        let read = move || read_crds(&files).map(|(all, _)| all).unwrap_or_default();
                        definitions = tokio::task::spawn_blocking(read).await.ok();
                    }
                    defined_scope(definitions.as_deref().unwrap_or_default(), &gvk)
                }
            };
            let has_selector = !binding.namespace_names.is_empty() || binding.namespace_labels.is_some();
            let guess = if has_selector { Scope::Namespaced } else { assumed_scope(&gvk) };
            let lacking = missing(env, package, hook.name(), binding, &gvk, scope.unwrap_or(guess))?;
            // A guess is not written to the manifest. The watch asks again once the kind is served.
            if scope.is_some() || env.purpose() != Some(Purpose::Develop) {
                all.extend(lacking);
            }
        }
    }
    permissions::require(env, &package.requested, &all)?;
    Ok(package.grant.extended(&all))
}

/// The permissions that a binding lacks. Fails if it would be denied even with them.
pub(crate) fn missing(
    env: &Environment,
    package: &LoadedPackage,
    hook: &str,
    binding: &KubernetesBinding,
    gvk: &Gvk,
    scope: Scope,
) -> Result<Vec<MissingPermission>, Failure> {
    let source = format!("hook '{hook}', binding '{}'", binding.name);
    let request = Request::Watch { gvk, names: &binding.name_selector, namespaces: &binding.namespace_names, scope };
    let missing = MissingPermission::of_request(&env.id, &package.grant, request, &format!("{source}: watch of {gvk}"));
    grant::allows_binding(&env.id, &package.grant.extended(&missing), binding, gvk, scope)
        .into_result()
        .map_err(|denial| Failure { message: format!("{source}: {denial}"), ..denied(denial) })?;
    Ok(missing)
}

fn defined_scope(definitions: &[Rendered], gvk: &Gvk) -> Option<Scope> {
    let mut specs = definitions.iter().map(|it| &it.object["spec"]);
    let spec = specs.find(|spec| spec["group"] == gvk.group && spec["names"]["kind"] == gvk.kind)?;
    serde_json::from_value(spec["scope"].clone()).ok()
}
