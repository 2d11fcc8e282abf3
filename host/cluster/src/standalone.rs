//! Stands in for the Application of a release that the command line reconciles without an operator.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use barbless_package::identity::ApplicationId;
use serde_json::Value;

use crate::application::{ApplicationBinding, reference};
use crate::seen::parse;
use crate::{Cluster, Error, MalformedApplication, SeenApplication};

/// The annotations of an Application that exists only in this process.
#[derive(Debug, Clone)]
pub(crate) struct LocalAnnotations(Arc<Mutex<BTreeMap<String, String>>>);

impl LocalAnnotations {
    pub(crate) fn lock(&self) -> MutexGuard<'_, BTreeMap<String, String>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// See [`Cluster::replace_annotation`].
    pub(crate) fn replace(&self, name: &str, old: &str, new: Option<&str>) -> bool {
        let mut annotations = self.lock();
        let is_same = annotations.get(name).is_some_and(|it| it == old);
        if is_same {
            annotations.remove(name);
            annotations.extend(new.map(|new| (name.to_owned(), new.to_owned())));
        }
        is_same
    }
}

impl SeenApplication {
    /// Reads an Application that need not be in a cluster.
    ///
    /// # Errors
    /// If its name or a field is invalid.
    pub fn parse(object: &Value) -> Result<Self, MalformedApplication> {
        parse(object)
    }
}

impl Cluster {
    /// The same connection, on which this Application is neither read from the cluster nor written to it.
    #[must_use]
    pub fn for_local_application(&self, application: &SeenApplication) -> Self {
        let annotations = application.application.metadata.annotations.clone().unwrap_or_default();
        Self {
            application: ApplicationBinding::Local(LocalAnnotations(Arc::new(Mutex::new(annotations)))),
            ..self.clone()
        }
    }

    /// The same connection, for a reconciler that has no Application.
    #[must_use]
    pub fn without_application(&self) -> Self {
        Self { application: ApplicationBinding::Local(LocalAnnotations(Arc::default())), ..self.clone() }
    }

    /// The live Application or Module, if the cluster has one.
    pub(crate) async fn application_object(&self, id: &ApplicationId) -> Result<Option<Value>, Error> {
        if self.application.local().is_some() {
            return Ok(None);
        }
        self.get(&reference(id)).await
    }
}
