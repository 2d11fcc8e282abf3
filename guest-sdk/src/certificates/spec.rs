//! The names and lifetimes that a hook asks for, and their validation.

use std::net::IpAddr;
use std::time::Duration;

use super::parse::Certificate;
use super::time::Time;
use super::x509::Names;
use crate::clock::Timestamp;
use crate::{Error, Result};

const DAY_SECONDS: u64 = 86_400;

/// Lets a client whose clock is slightly behind accept a new certificate.
const BACKDATE_SECONDS: u64 = 300;

/// RFC 5280 allows 64 characters, and the name of the CA has a suffix of three.
const COMMON_NAME_CHARS_MAX: usize = 61;

/// The names and lifetimes of certificates. A changed lifetime takes effect at the next renewal.
///
/// ```
/// use std::net::Ipv4Addr;
/// use std::time::Duration;
/// use barbless_sdk::certificates::Spec;
///
/// let spec = Spec::new("webhook")
///     .dns_names(["webhook.shop.svc", "webhook.shop.svc.cluster.local"])
///     .ip_addresses([Ipv4Addr::LOCALHOST])
///     .lifetime(Duration::from_hours(90 * 24));
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Spec {
    names: Names,
    lifetime: Duration,
    ca_lifetime: Duration,
    renew_before: Duration,
}

/// A validated [`Spec`], with its durations applied to the time of the run.
pub(super) struct Request {
    pub(super) names: Names,
    pub(super) now: Time,
    pub(super) not_before: Time,
    pub(super) leaf_not_after: Time,
    pub(super) ca_not_after: Time,
    renewal_horizon: Time,
}

impl Spec {
    /// A leaf with this common name, of 1 to 61 characters. A new CA is named `<common name> CA`.
    ///
    /// TLS clients ignore the common name of a server, so a server also needs DNS names or IP addresses.
    pub fn new(common_name: impl Into<String>) -> Self {
        Self {
            names: Names { common_name: common_name.into(), ..Names::default() },
            lifetime: Duration::from_secs(365 * DAY_SECONDS),
            ca_lifetime: Duration::from_secs(3650 * DAY_SECONDS),
            renew_before: Duration::from_secs(30 * DAY_SECONDS),
        }
    }

    /// Adds DNS names, which may start with `*.`. Order, case and duplicates do not matter.
    pub fn dns_names(mut self, names: impl IntoIterator<Item = impl AsRef<str>>) -> Self {
        self.names.dns_names.extend(names.into_iter().map(|name| name.as_ref().to_ascii_lowercase()));
        self
    }

    /// Adds IP addresses.
    pub fn ip_addresses(mut self, addresses: impl IntoIterator<Item = impl Into<IpAddr>>) -> Self {
        self.names.ip_addresses.extend(addresses.into_iter().map(Into::into));
        self
    }

    /// How long a new leaf is valid, unless its CA expires earlier. Default: 365 days.
    pub fn lifetime(mut self, lifetime: Duration) -> Self {
        self.lifetime = lifetime;
        self
    }

    /// How long a new CA is valid. Default: 3,650 days.
    pub fn ca_lifetime(mut self, lifetime: Duration) -> Self {
        self.ca_lifetime = lifetime;
        self
    }

    /// How long before its expiry a leaf or a CA is renewed. Must be shorter than both lifetimes. Default: 30 days.
    pub fn renew_before(mut self, period: Duration) -> Self {
        self.renew_before = period;
        self
    }

    pub(super) fn resolve(&self, now: Timestamp) -> Result<Request> {
        self.validate()?;
        let now = now.unix_ms() / 1000;
        let after = |duration: Duration| Time::from_unix_seconds(now.saturating_add(duration.as_secs()));
        Ok(Request {
            names: self.names.clone(),
            now: Time::from_unix_seconds(now),
            not_before: Time::from_unix_seconds(now.saturating_sub(BACKDATE_SECONDS)),
            leaf_not_after: after(self.lifetime),
            ca_not_after: after(self.ca_lifetime),
            renewal_horizon: after(self.renew_before),
        })
    }

    fn validate(&self) -> Result<()> {
        let invalid = |message: String, hint: &str| Err(Error::new("CertificateSpecInvalid", message).hint(hint));
        let Names { common_name, dns_names, ip_addresses: _ } = &self.names;
        if !(1..=COMMON_NAME_CHARS_MAX).contains(&common_name.chars().count()) {
            return invalid(
                format!("the common name `{common_name}` must have 1 to {COMMON_NAME_CHARS_MAX} characters"),
                "use a short common name, and pass host names to `dns_names`",
            );
        }
        if let Some(name) = dns_names.iter().find(|name| !is_dns_name(name)) {
            return invalid(
                format!("`{name}` is not a valid DNS name"),
                "use an ASCII host name without a port or a final dot, and pass addresses to `ip_addresses`",
            );
        }
        let (renew_before, lifetime) = (self.renew_before.as_secs(), self.lifetime.min(self.ca_lifetime).as_secs());
        if renew_before >= lifetime {
            return invalid(
                format!("`renew_before` is {renew_before}s, so a certificate valid for {lifetime}s is always due"),
                "make `renew_before` shorter than `lifetime` and `ca_lifetime`",
            );
        }
        Ok(())
    }
}

impl Request {
    /// Whether a certificate is near expiry, expired or not valid yet.
    pub(super) fn is_due(&self, certificate: &Certificate) -> bool {
        certificate.not_after <= self.renewal_horizon || certificate.not_before > self.now
    }
}

fn is_dns_name(name: &str) -> bool {
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && !label.starts_with('-')
            && !label.ends_with('-')
            && label.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_'))
    };
    let host = name.strip_prefix("*.").unwrap_or(name);
    name.len() <= 253 && host.split('.').all(is_label) && host.parse::<IpAddr>().is_err()
}
