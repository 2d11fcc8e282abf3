//! Describes all that a grant lacks for the requests of a package, so that one edit is enough.

use core::net::{IpAddr, Ipv4Addr};
use std::fmt;

use ipnet::IpNet;

use super::{Destination, HostPattern, HttpGrant, without_translation};
use crate::grant::Interface;

/// Endings of names that resolve inside a cluster or a private network.
const INTERNAL_SUFFIXES: [&str; 3] = [".svc", ".local", ".internal"];

/// The fields to add to a grant. It is displayed as a remedy.
#[derive(Debug, Default)]
pub struct MissingGrant {
    /// Set if there is no grant yet, so that the text is a complete one.
    pub as_requested: bool,
    /// For `extraInterfaces`.
    pub interfaces: Vec<Interface>,
    hosts: Vec<String>,
    networks: Vec<String>,
    /// A host that probably needs `httpNetworks`. It is not resolved: a DNS query for a name that is not granted could
    /// carry data out of the cluster.
    internal_host: Option<String>,
}

impl MissingGrant {
    /// The hosts and networks that `grant` lacks for the requested hosts and for the destination of a request.
    #[must_use]
    pub fn of_hosts(grant: &HttpGrant, requested: &[HostPattern], destination: Option<Destination<'_>>) -> Self {
        let unrequested = destination.filter(|it| !requested.iter().any(|pattern| pattern.matches(*it)));
        let requested = requested.iter().map(|pattern| Destination {
            host: &pattern.host,
            port: pattern.port.unwrap_or(443),
            is_default_port: pattern.port.is_none(),
        });
        let mut missing = Self::default();
        for wanted in requested.chain(unrequested) {
            if !grant.hosts.iter().any(|it| it.matches(wanted)) {
                missing.hosts.push(wanted.to_string());
            }
            let address = match wanted.host {
                "localhost" => Some(Ipv4Addr::LOCALHOST.into()),
                host => host.trim_matches(['[', ']']).parse::<IpAddr>().ok(),
            };
            let is_internal =
                !wanted.host.contains('.') || INTERNAL_SUFFIXES.iter().any(|it| wanted.host.ends_with(it));
            match address {
                Some(address) if grant.check_address(address).is_err() => {
                    missing.networks.push(IpNet::from(without_translation(address)).to_string());
                }
                None if is_internal && grant.networks.is_empty() => {
                    missing.internal_host = Some(wanted.host.to_owned())
                }
                _ => {}
            }
        }
        missing.networks.sort();
        missing.networks.dedup();
        missing
    }

    /// Whether the grant has all interfaces and hosts, and the networks that are known.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.interfaces.is_empty() && self.hosts.is_empty() && self.networks.is_empty()
    }
}

impl fmt::Display for MissingGrant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |texts: &[String]| Vec::from_iter(texts.iter().map(|it| format!("'{it}'"))).join(", ");
        let interfaces = Vec::from_iter(self.interfaces.iter().map(|it| it.as_str())).join(", ");
        let lists = [
            ("extraInterfaces", interfaces),
            ("httpHosts", quoted(&self.hosts)),
            ("httpNetworks", quoted(&self.networks)),
        ];
        let lists =
            lists.into_iter().filter(|(_, list)| !list.is_empty()).map(|(key, list)| format!("{key}: [{list}]"));
        let fields = Vec::from_iter(self.as_requested.then(|| "asRequested: true".to_owned()).into_iter().chain(lists));
        write!(f, "add `{{{}}}` to the package's grant: in the operator's configuration, ", fields.join(", "))?;
        f.write_str(match self.hosts.is_empty() {
            true => "or in the file of --grants",
            false => "in the file of --grants, or as `grant` in dev.yaml",
        })?;
        match &self.internal_host {
            Some(host) => write!(f, "; if {host} has an internal address, also add its network to httpNetworks"),
            None => Ok(()),
        }
    }
}
