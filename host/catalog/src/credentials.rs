//! The Secrets of `spec.registry.secretRef`. Only those in the operator's namespace are read: a repository sends its
//! credentials to an address of its author's choice.

use std::collections::BTreeSet;

use barbless_cluster::{WatchEvent, WatchSpec};
use barbless_package::catalogue::repository::Repository;
use barbless_package::failure::Failure;
use barbless_package::identity::{Gvk, ObjectRef};
use barbless_package::reason::Code;
use futures::StreamExt as _;
use futures::stream::{BoxStream, SelectAll};

use super::{Catalogue, Remote, api_failure};

fn secret_kind() -> Gvk {
    Gvk { group: String::new(), version: "v1".to_owned(), kind: "Secret".to_owned() }
}

impl Catalogue {
    /// Names the operator's namespace. Without it, a repository with `secretRef` has no credentials.
    pub fn read_secrets_in(&self, namespace: &str) {
        self.0.namespace.get_or_init(|| namespace.to_owned());
    }

    pub(super) async fn with_credentials(&self, repository: Repository) -> Repository {
        let Some(name) = repository.credentials_from.clone() else { return repository };
        let Some(namespace) = self.0.namespace.get().cloned() else { return repository.with_secret(Ok(None)) };
        let secret = self.0.cluster.get(&ObjectRef { gvk: secret_kind(), namespace, name }).await;
        repository.with_secret(secret.map_err(|error| api_failure(&error)))
    }

    /// Yields whenever one of these Secrets may have changed.
    pub(super) fn secret_changes(&self, names: &BTreeSet<String>) -> SelectAll<BoxStream<'static, ()>> {
        let specs = self.0.namespace.get().into_iter().flat_map(|namespace| {
            names.iter().map(|name| WatchSpec {
                names: vec![name.clone()],
                ..WatchSpec::all(secret_kind(), Some(namespace.clone()))
            })
        });
        let is_news = |event| std::future::ready((!matches!(event, WatchEvent::Failed { .. })).then_some(()));
        specs.map(|spec| self.0.cluster.watch(spec).filter_map(is_news).boxed()).collect()
    }
}

impl Remote {
    /// Says where a rejected login is stored.
    pub(super) fn name_login(&self, failure: Failure) -> Failure {
        if failure.reason != Code::RegistryUnauthorized {
            return failure;
        }
        let place = match &self.repository.credentials_from {
            Some(secret) => format!("renew the login in Secret '{secret}' of the operator's namespace"),
            None => format!("check the login in spec.registry of PackageRepository '{}'", self.repository.meta.name),
        };
        Failure { message: format!("{}; {place}", failure.message), ..failure }
    }
}
