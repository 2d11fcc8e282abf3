//! Decides which HTTP requests a hook may send, and to which addresses.

use core::net::{IpAddr, Ipv4Addr, Ipv6Addr};
use std::str::FromStr;

use ipnet::IpNet;
use serde::Deserialize;

use super::HttpRequest;
use crate::package::PackageSource;

mod missing;
#[cfg(test)]
mod tests;

pub use missing::MissingGrant;

const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];
/// Headers that could reach another virtual host, or make the server read the connection differently.
const RESERVED_HEADERS: [&str; 8] =
    ["host", "connection", "content-length", "keep-alive", "te", "trailer", "transfer-encoding", "upgrade"];
/// The special-purpose ranges of IANA that are not globally reachable.
const INTERNAL_NETWORKS: [&str; 17] = [
    "0.0.0.0/8",
    "10.0.0.0/8",
    "100.64.0.0/10",
    "127.0.0.0/8",
    "169.254.0.0/16",
    "172.16.0.0/12",
    "192.0.0.0/24",
    "192.0.2.0/24",
    "192.168.0.0/16",
    "198.18.0.0/15",
    "198.51.100.0/24",
    "203.0.113.0/24",
    "224.0.0.0/3",
    // The host agent of Azure.
    "168.63.129.16/32",
    "2001::/23",
    "2001:db8::/32",
    "2002::/16",
];

/// An entry of `httpHosts`: `example.com`, `*.example.com` or an IP address, with an optional `:port`. Without a port, it
/// stands for the default port of the URL's scheme.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct HostPattern {
    host: String,
    port: Option<u16>,
}

impl std::fmt::Display for HostPattern {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.host)?;
        self.port.map_or(Ok(()), |port| write!(f, ":{port}"))
    }
}

impl FromStr for HostPattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let invalid = || format!("'{text}' is not a host such as api.example.com, *.example.com or example.com:8443");
        let (host, port) = match text.rsplit_once(':').filter(|_| !text.ends_with(']')) {
            Some((host, port)) => (host, Some(port.parse().map_err(|_| invalid())?)),
            None => (text, None),
        };
        let is_label =
            |label: &str| !label.is_empty() && label.bytes().all(|it| it.is_ascii_alphanumeric() || it == b'-');
        let address = host.strip_prefix('[').and_then(|it| it.strip_suffix(']')?.parse::<Ipv6Addr>().ok());
        match address {
            Some(address) => Ok(Self { host: format!("[{address}]"), port }),
            None if host.strip_prefix("*.").unwrap_or(host).split('.').all(is_label) => {
                Ok(Self { host: host.to_ascii_lowercase(), port })
            }
            None => Err(invalid()),
        }
    }
}

impl TryFrom<String> for HostPattern {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl HostPattern {
    fn matches(&self, destination: Destination<'_>) -> bool {
        let is_host = match self.host.strip_prefix('*') {
            Some(suffix) => destination.host.ends_with(suffix),
            None => destination.host == self.host,
        };
        is_host && self.port.map_or(destination.is_default_port, |port| port == destination.port)
    }
}

/// An entry of `httpNetworks`, in CIDR notation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct Network(IpNet);

impl TryFrom<String> for Network {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse().map(Self).map_err(|_| format!("'{text}' is not a network such as 10.96.0.0/12"))
    }
}

/// How the requests of a grant are sent.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HttpTransport {
    /// `httpCA`: trusted in addition to the system's roots.
    pub ca: Option<CaBundle>,
    /// `httpProxy`: whether the proxy of the environment is used.
    pub uses_proxy: bool,
}

/// Certificates as PEM.
#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub struct CaBundle(pub String);

impl TryFrom<String> for CaBundle {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        let [blocks, certificates] = ["-----BEGIN ", "-----END CERTIFICATE-----"].map(|it| text.matches(it).count());
        if blocks == 0 || blocks != certificates {
            return Err("must be PEM text with only certificates, not a path, base64 or a key");
        }
        Ok(Self(text))
    }
}

/// The host and port of a parsed URL.
#[derive(Debug, Clone, Copy)]
pub struct Destination<'a> {
    /// In lower case; an IPv6 address in brackets.
    pub host: &'a str,
    /// The port.
    pub port: u16,
    /// Whether the port is the default of the scheme.
    pub is_default_port: bool,
}

impl std::fmt::Display for Destination<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(self.host)?;
        if self.is_default_port { Ok(()) } else { write!(f, ":{}", self.port) }
    }
}

/// What an administrator allows. The default allows nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct HttpGrant {
    /// The hosts.
    pub hosts: Vec<HostPattern>,
    /// The internal networks that these hosts may resolve to.
    pub networks: Vec<Network>,
}

impl HttpGrant {
    /// Checks a destination against the package's request and this grant.
    ///
    /// # Errors
    /// A message that says where to add the host.
    pub fn check_host(&self, requested: &[HostPattern], destination: Destination<'_>) -> Result<(), String> {
        let lacks = |patterns: &[HostPattern]| !patterns.iter().any(|it| it.matches(destination));
        if lacks(requested) {
            Err(format!("the package does not request {destination}: add it to httpHosts in package.yaml"))
        } else if lacks(&self.hosts) {
            Err(format!(
                "{destination} is not granted: add it to httpHosts in the operator's grant or in the file of --grants"
            ))
        } else {
            Ok(())
        }
    }

    /// Checks an address that a granted host resolves to.
    ///
    /// # Errors
    /// A message that says how to allow it.
    pub fn check_address(&self, address: IpAddr) -> Result<(), String> {
        let address = without_translation(address);
        if is_public(address) || self.networks.iter().any(|it| it.0.contains(&address)) {
            return Ok(());
        }
        let network = IpNet::from(address);
        Err(format!("{address} is not a public address: add '{network}', or its network, to httpNetworks in the grant"))
    }

    /// Whether no address needs to be checked.
    #[must_use]
    pub fn allows_every_address(&self) -> bool {
        let all = || self.networks.iter().filter(|it| it.0.prefix_len() == 0);
        all().any(|it| it.0.addr().is_ipv4()) && all().any(|it| it.0.addr().is_ipv6())
    }
}

/// The IPv4 address that a mapped or NAT64 address leads to.
fn without_translation(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(v6) if matches!(v6.segments(), [0x64, 0xff9b, 0, 0, 0, 0, ..]) => {
            let [.., a, b, c, d] = v6.octets();
            Ipv4Addr::new(a, b, c, d).into()
        }
        other => other,
    }
}

fn is_public(address: IpAddr) -> bool {
    let within = |network: &str| network.parse::<IpNet>().is_ok_and(|it| it.contains(&address));
    (address.is_ipv4() || within("2000::/3")) && !INTERNAL_NETWORKS.into_iter().any(within)
}

/// Checks the method and the headers.
///
/// # Errors
/// A message without header values.
pub fn check_request(request: &HttpRequest, dry_run: bool) -> Result<(), String> {
    let method = request.method.as_str();
    if !METHODS.contains(&method) {
        return Err(format!("the method must be one of {}", METHODS.join(", ")));
    }
    if dry_run && !matches!(method, "GET" | "HEAD") {
        return Err(format!("a dry run sends only GET and HEAD, not {method}"));
    }
    let is_set = |reserved: &&str| request.headers.iter().any(|(name, _)| name.eq_ignore_ascii_case(reserved));
    RESERVED_HEADERS.into_iter().find(is_set).map_or(Ok(()), |name| Err(format!("the header {name} cannot be set")))
}

/// The `httpHosts` of a package whose manifest is valid.
#[must_use]
pub fn requested_hosts(source: &PackageSource) -> Vec<HostPattern> {
    let document = crate::package::deckhouse::ignored::manifest_document(source);
    document.and_then(|it| Vec::deserialize(it.value.get("httpHosts")?).ok()).unwrap_or_default()
}
