//! Where a registry may send the operator, by a redirect or as the address of its token service.
//!
//! Registries do redirect, to object stores. So the rule is by network: never to a link-local address (the metadata service
//! of a cloud), and never further inward than the registry itself is.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::{Arc, Mutex};

use reqwest::Url;
use reqwest::dns::{Addrs, Name, Resolve, Resolving};

use super::locked;

/// From the outside inward.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Zone {
    Public,
    Private,
    Loopback,
    Forbidden,
}

impl Zone {
    fn of(address: IpAddr) -> Self {
        let is_carrier_grade = |v4: Ipv4Addr| matches!(v4.octets(), [100, 64..=127, ..]);
        match address.to_canonical() {
            any if any.is_unspecified() || any.is_multicast() => Self::Forbidden,
            any if any.is_loopback() => Self::Loopback,
            IpAddr::V4(v4) if v4.is_link_local() => Self::Forbidden,
            IpAddr::V6(v6) if v6.is_unicast_link_local() => Self::Forbidden,
            IpAddr::V4(v4) if v4.is_private() || is_carrier_grade(v4) => Self::Private,
            IpAddr::V6(v6) if v6.is_unique_local() => Self::Private,
            _ => Self::Public,
        }
    }
}

/// The rule for one registry. It is also the resolver of its client: a name is judged by the addresses that are dialled.
#[derive(Debug, Clone)]
pub(super) struct Reach {
    registry: Url,
    /// The outermost zone in which the registry was found, so that a change of its DNS records gains it nothing.
    zone: Arc<Mutex<Option<Zone>>>,
}

impl Reach {
    pub(super) fn new(registry: Url) -> Self {
        Self { zone: Arc::new(Mutex::new(literal(&registry).map(Zone::of))), registry }
    }

    /// Why a URL is not followed, as far as it shows without DNS.
    pub(super) fn objection(&self, url: &Url, allows_http: bool) -> Option<&'static str> {
        if url.origin() == self.registry.origin() {
            None
        } else if url.scheme() != "https"
            && url.scheme() != self.registry.scheme()
            && !(allows_http && url.scheme() == "http")
        {
            Some("it is not HTTPS")
        } else {
            literal(url).filter(|address| !self.allows(*address)).map(|_| "it is an internal address")
        }
    }

    fn allows(&self, address: IpAddr) -> bool {
        Zone::of(address) <= locked(&self.zone).unwrap_or(Zone::Public).min(Zone::Loopback)
    }
}

impl Resolve for Reach {
    fn resolve(&self, name: Name) -> Resolving {
        let reach = self.clone();
        Box::pin(async move {
            let name = name.as_str();
            let mut found: Vec<SocketAddr> = tokio::net::lookup_host((name, 0)).await?.collect();
            if reach.registry.host_str() == Some(name) {
                let mut zone = locked(&reach.zone);
                *zone = found.iter().map(|it| Zone::of(it.ip())).chain(*zone).min();
            }
            found.retain(|it| reach.allows(it.ip()) || is_proxy(name));
            if found.is_empty() {
                return Err(format!("{name} is an internal address, to which this registry may not redirect").into());
            }
            Ok(Box::new(found.into_iter()) as Addrs)
        })
    }
}

pub(super) fn literal(url: &Url) -> Option<IpAddr> {
    url.host_str()?.trim_matches(['[', ']']).parse().ok()
}

/// A proxy of the environment is internal, and the administrator's choice.
fn is_proxy(name: &str) -> bool {
    let variables = ["HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy", "ALL_PROXY", "all_proxy"];
    variables.into_iter().filter_map(|it| std::env::var(it).ok()).any(|proxy| {
        let url = Url::parse(&if proxy.contains("://") { proxy } else { format!("http://{proxy}") });
        url.is_ok_and(|url| url.host_str() == Some(name))
    })
}
