//! Reads objects during a run. The grant must name the interface `cluster`, and the verb `watch` for the kind.
//!
//! A kubernetes binding is cheaper, and runs the hook when an object changes. Read here what a binding cannot select.
//!
//! ```
//! # use barbless_sdk::{prelude::*, testing::TestContext};
//! let ca = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "default", "name": "ca"}});
//! let outcome = TestContext::builder().cluster(vec![ca]).run(|ctx| {
//!     let found: Option<Value> = ctx.cluster().get(&ObjectRef::new("v1", "Secret", "ca"))?;
//!     let all: Vec<Value> = ctx.cluster().list("v1", "ConfigMap", "", "")?;
//!     assert!(found.is_some() && all.is_empty());
//!     Ok(())
//! });
//! outcome.expect_ok();
//! ```

use serde::de::DeserializeOwned;

use crate::bindings::external::barbless::hooks::cluster::ReadError;
use crate::patch_collector::ObjectRef;
use crate::{Error, Result, host};

/// The cluster as it is now, without the operations of this run.
///
/// Errors have the codes `ClusterReadForbidden`, `KindNotServed` and `ClusterReadFailed`.
#[derive(Debug, Clone, Copy)]
pub struct Cluster {
    pub(crate) _private: (),
}

impl Cluster {
    /// An object, if it exists.
    ///
    /// # Errors
    /// If it cannot be read, or is not a `T`.
    pub fn get<T: DeserializeOwned>(&self, target: &ObjectRef) -> Result<Option<T>> {
        let wit = &target.wit;
        let text = host::cluster_get(&wit.api_version, &wit.kind, &wit.namespace, &wit.name)?;
        Ok(text.map(|text| serde_json::from_str(&text)).transpose()?)
    }

    /// The objects that match a label selector such as `app=web`, which can be empty. An empty namespace is that of an
    /// application, and all namespaces for a module.
    ///
    /// # Errors
    /// If they cannot be read, or one is not a `T`.
    pub fn list<T: DeserializeOwned>(
        &self,
        api_version: &str,
        kind: &str,
        namespace: &str,
        labels: &str,
    ) -> Result<Vec<T>> {
        let texts = host::cluster_list(api_version, kind, namespace, labels, "")?;
        texts.iter().map(|text| Ok(serde_json::from_str(text)?)).collect()
    }
}

impl From<ReadError> for Error {
    fn from(error: ReadError) -> Self {
        match error {
            ReadError::Forbidden(why) => Self::new("ClusterReadForbidden", why),
            ReadError::KindNotServed(why) => Self::new("KindNotServed", why),
            ReadError::Failed(why) => Self::new("ClusterReadFailed", why),
        }
    }
}
