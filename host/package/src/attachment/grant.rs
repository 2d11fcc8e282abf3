//! `attachmentGrants`: what an administrator lets one attachment reach outside its namespace.

use serde::Deserialize;

use super::Resolved;
use crate::grant::{Permission, Verb};
use crate::identity::Gvk;
use crate::run::external::http::{CaBundle, HostPattern, HttpGrant, HttpTransport, Network};

/// One entry. The default grants nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
pub struct AttachmentGrant {
    name: String,
    /// Limits the entry to one version of the attachment.
    digest: Option<String>,
    #[serde(default)]
    pub(crate) http_hosts: Vec<HostPattern>,
    #[serde(default)]
    http_networks: Vec<Network>,
    #[serde(rename = "httpCA")]
    http_ca: Option<CaBundle>,
    #[serde(default)]
    http_proxy: bool,
    #[serde(default)]
    reads: Vec<NamedObject>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields, expecting = "an object")]
struct NamedObject {
    #[serde(default)]
    api_group: String,
    kind: ExactName,
    namespace: ExactName,
    name: ExactName,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
struct ExactName(String);

impl TryFrom<String> for ExactName {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        if name.is_empty() || name.contains('*') {
            return Err(format!("'{name}' is not an exact name: each entry of reads names one object"));
        }
        Ok(Self(name))
    }
}

impl AttachmentGrant {
    pub(crate) fn is_for(&self, attachment: &Resolved) -> bool {
        self.name == attachment.attachment.name && self.digest.as_ref().is_none_or(|it| *it == attachment.digest)
    }

    /// The same with hosts that a person has reviewed.
    #[must_use]
    pub fn with_hosts(mut self, hosts: Vec<HostPattern>) -> Self {
        self.http_hosts.extend(hosts);
        self
    }

    /// Where and how the attachment may send HTTP requests.
    #[must_use]
    pub fn http(&self) -> (HttpGrant, HttpTransport) {
        let grant = HttpGrant { hosts: self.http_hosts.clone(), networks: self.http_networks.clone() };
        (grant, HttpTransport { ca: self.http_ca.clone(), uses_proxy: self.http_proxy })
    }

    /// The permission to read this object, if the entry lists it.
    #[must_use]
    pub fn read_permission(&self, gvk: &Gvk, namespace: &str, name: &str) -> Option<Permission> {
        let is_it = |it: &NamedObject| {
            it.api_group == gvk.group && it.kind.0 == gvk.kind && it.namespace.0 == namespace && it.name.0 == name
        };
        self.reads.iter().any(is_it).then(|| Permission {
            api_groups: vec![gvk.group.clone()],
            kinds: vec![gvk.kind.clone()],
            verbs: vec![Verb::Watch],
            names: Some(vec![name.to_owned()]),
            namespaces: Some(vec![namespace.to_owned()]),
            cluster: false,
        })
    }
}
