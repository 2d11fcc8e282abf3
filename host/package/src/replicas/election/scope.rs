//! Which operator manages which namespaces.
//!
//! An operator claims its namespaces in a Lease that has no holder and never expires, so the claim also stands while the
//! operator is down. Otherwise a second operator could sign the release records of the first during a restart.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde_json::{Value, json};

use crate::catalogue::text;
use crate::failure::Failure;
use crate::reason::Code;

/// Name of the Lease with the claim, in the operator's namespace.
pub const SCOPE_LEASE: &str = "barbless-scope";
/// The watched namespace, or [`ALL`].
const WATCHED: &str = "barbless.dev/watch-namespace";
/// Set once no other claim was found after this one had been written.
const CONFIRMED: &str = "barbless.dev/confirmed";
const ALL: &str = "*";

/// An operator and the namespaces that it wants to manage.
#[derive(Debug, Clone, Copy)]
pub struct Scope<'a> {
    /// The operator's own namespace.
    pub namespace: &'a str,
    /// The namespace of its Applications; all if absent.
    pub watched: Option<&'a str>,
}

/// What the cluster shows of its operators.
#[derive(Debug, Clone, Default)]
pub struct Operators {
    /// All Leases named [`SCOPE_LEASE`].
    pub claims: Vec<Value>,
    /// The leader election Leases of all operators.
    pub leaders: Vec<Value>,
}

/// Whether a Lease has a confirmed claim.
#[must_use]
pub fn is_confirmed(lease: &Value) -> bool {
    lease["metadata"]["annotations"][CONFIRMED] == "true"
}

fn watched_by(lease: &Value) -> Option<&str> {
    lease["metadata"]["annotations"][WATCHED].as_str()
}

fn namespace_of(lease: &Value) -> &str {
    text(lease, "/metadata/namespace")
}

/// The holder of a Lease that has not expired. Clock skew only shifts the moment from which a dead holder stops counting.
fn live_holder(lease: &Value, now: Timestamp) -> Option<&str> {
    let renewed: Timestamp = text(lease, "/spec/renewTime").parse().ok()?;
    let is_live = now.duration_since(renewed).as_secs() < lease["spec"]["leaseDurationSeconds"].as_i64()?;
    Some(text(lease, "/spec/holderIdentity")).filter(|holder| is_live && !holder.is_empty())
}

impl Scope<'_> {
    /// The annotations of its claim.
    #[must_use]
    pub fn annotations(self, is_confirmed: bool) -> Value {
        json!({WATCHED: self.watched.unwrap_or(ALL), CONFIRMED: is_confirmed.to_string()})
    }

    /// Whether a Lease claims exactly these namespaces.
    #[must_use]
    pub fn is_claimed_in(self, lease: &Value) -> bool {
        watched_by(lease) == Some(self.watched.unwrap_or(ALL))
    }

    /// Checks that no other operator manages any of these namespaces.
    ///
    /// # Errors
    /// `OperatorConflict`, with the other operator and the remedy.
    pub fn check(self, operators: &Operators, now: Timestamp) -> Result<(), Failure> {
        let claims: BTreeMap<&str, &str> =
            operators.claims.iter().filter_map(|it| Some((namespace_of(it), watched_by(it)?))).collect();
        let running: BTreeMap<&str, &str> =
            operators.leaders.iter().filter_map(|it| Some((namespace_of(it), live_holder(it, now)?))).collect();
        let describe = |namespace: &str| {
            let state = running.get(namespace).map_or_else(|| "not running".to_owned(), |it| format!("leader {it}"));
            format!("the operator in namespace '{namespace}' ({state})")
        };
        let overlaps = |watched: &str| watched == ALL || self.watched.is_none_or(|ours| ours == watched);
        if let Some((other, watched)) = claims.iter().find(|(other, it)| **other != self.namespace && overlaps(it)) {
            let watched = if *watched == ALL { "all namespaces".to_owned() } else { format!("namespace '{watched}'") };
            let hint = format!(
                "keep one operator, or give each a different --watch-namespace. To move the operator, uninstall the old \
                 one and run `kubectl delete lease {SCOPE_LEASE} -n {other}`"
            );
            let message = format!("{} already manages the Applications in {watched}", describe(other));
            return Err(Code::OperatorConflict.failure(message).hint(hint));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim(namespace: &str, watched: Option<&str>) -> Value {
        json!({"metadata": {"namespace": namespace, "annotations": Scope { namespace, watched }.annotations(true)}})
    }

    fn leader(namespace: &str, holder: &str, renewed_second: i64) -> Value {
        let renewed = Timestamp::from_second(renewed_second).unwrap().to_string();
        json!({
            "metadata": {"namespace": namespace},
            "spec": {"holderIdentity": holder, "renewTime": renewed, "leaseDurationSeconds": 12},
        })
    }

    fn check(watched: Option<&str>, operators: &Operators) -> Result<(), Failure> {
        Scope { namespace: "ours", watched }.check(operators, Timestamp::from_second(100).unwrap())
    }

    #[test]
    fn a_claim_excludes_operators_of_other_namespaces_whose_scope_overlaps() {
        for (namespace, theirs, ours, is_allowed) in [
            ("first", None, None, false),
            ("first", None, Some("shop"), false),
            ("first", Some("shop"), None, false),
            ("first", Some("shop"), Some("shop"), false),
            ("first", Some("blog"), Some("shop"), true),
            ("ours", None, None, true),
            ("ours", Some("shop"), None, true),
        ] {
            for leaders in [vec![], vec![leader(namespace, "pod-1", 99)]] {
                let claims = vec![claim(namespace, theirs)];
                let outcome = check(ours, &Operators { claims, leaders });
                assert_eq!(outcome.is_ok(), is_allowed, "{namespace} {theirs:?} {ours:?}");
            }
        }
    }
}
