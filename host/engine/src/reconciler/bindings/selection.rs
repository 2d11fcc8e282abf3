//! The objects of a kubernetes binding: what it selects, as far as its package may see them.

use std::sync::Arc;

use barbless_cluster::{Observation, WatchSpec};
use barbless_package::failure::Failure;
use barbless_package::grant::{self, Scope};
use barbless_package::hook::{HookDeclaration, KubernetesBinding, LabelSelector};
use barbless_package::identity::Gvk;
use barbless_package::reason::Code;
use futures::StreamExt as _;
use futures::stream::BoxStream;
use serde_json::Value;

use super::{Trouble, not_synchronised};
use crate::reconciler::environment::Environment;
use crate::reconciler::gate::permissions;
use crate::reconciler::package::{LoadedPackage, watch_permissions};

/// What a binding watches. The grant has allowed it.
pub(crate) struct Selection {
    package: Arc<LoadedPackage>,
    spec: WatchSpec,
    /// Empty for all.
    namespaces: Vec<String>,
    namespace_labels: Option<Box<LabelSelector>>,
}

/// Whether others who select the same may use the same watch.
#[derive(Clone, Copy)]
pub(crate) enum Sharing {
    Shared,
    Alone,
}

impl Selection {
    pub(crate) async fn of(
        env: &Arc<Environment>,
        package: &Arc<LoadedPackage>,
        hook: &HookDeclaration,
        binding: &KubernetesBinding,
    ) -> Result<Self, Failure> {
        let (id, env) = (&env.id, package.environment(env));
        let gvk = Gvk::parse(&binding.api_version, &binding.kind)
            .map_err(|error| Code::BadBinding.failure(error.to_string()))?;
        let scope = match env.cluster.resolve(&gvk).await {
            Ok(resource) => resource.scope,
            // A watch of all namespaces would take a cluster-scoped kind as well, so nothing is guessed.
            Err(error) if id.is_module() => {
                let trouble = Trouble::Watch(format!("{}: {}", error.reason(), error.chain()));
                return Err(not_synchronised(&format!("{}/{}", hook.name, binding.name), &trouble));
            }
            // The watch looks the kind up again; until then it counts as namespaced, which only narrows what is seen.
            Err(_) => Scope::Namespaced,
        };
        // When the package was loaded the kind may not have been served yet, so the grant is asked again.
        let missing = watch_permissions::missing(env, package, &hook.name, binding, &gvk, scope)?;
        permissions::require(env, &package.requested, &missing)?;
        let namespaces = match scope {
            Scope::Cluster => Vec::new(),
            Scope::Namespaced if id.is_module() => binding.namespace_names.clone(),
            Scope::Namespaced => vec![id.namespace().to_owned()],
        };
        let spec = WatchSpec {
            gvk,
            // One namespace is the work of the API server, several are ours.
            namespace: namespaces.first().filter(|_| namespaces.len() == 1).cloned(),
            names: binding.name_selector.clone(),
            labels: binding.label_selector.clone(),
            fields: binding.field_selector.clone(),
        };
        Ok(Self { package: Arc::clone(package), spec, namespaces, namespace_labels: binding.namespace_labels.clone() })
    }

    /// Watches it. The stream has no end.
    pub(crate) fn observe<'a>(&'a self, env: &'a Environment, sharing: Sharing) -> BoxStream<'a, Observation> {
        let (cluster, spec) = (&env.cluster, self.spec.clone());
        let all = match (&self.namespace_labels, sharing) {
            (Some(labels), _) => cluster.observe_in_namespaces(spec, &self.namespaces, labels).boxed(),
            (None, Sharing::Shared) => cluster.observe(spec).boxed(),
            (None, Sharing::Alone) => cluster.observe_alone(spec).boxed(),
        };
        // Whether the namespace of a predicted object has the labels is not known here.
        let all = match cluster.predicted_writes().filter(|_| self.namespace_labels.is_none()) {
            Some(writes) => writes.over_list(&self.spec, all),
            None => all,
        };
        let selected = all.filter_map(move |seen| {
            std::future::ready(match seen {
                Observation::Listed(object) if !self.has(env, &object) => None,
                // It may have been in sight before this change.
                Observation::Applied(object) if !self.has(env, &object) => Some(Observation::Deleted(object)),
                seen => Some(seen),
            })
        });
        selected.boxed()
    }

    fn has(&self, env: &Environment, object: &Value) -> bool {
        let namespace = &object["metadata"]["namespace"];
        let env = self.package.attached.as_ref().map_or(env, |it| &*it.env);
        (self.namespaces.is_empty() || self.namespaces.iter().any(|name| namespace == name))
            && grant::sees(&env.id, &permissions::with_granted(env, &self.package.grant), &self.spec.gvk, object)
    }
}
