//! The names by which commands find the operator and connect to it.

/// Name of the Lease, in the namespace of the operator.
pub const LEASE: &str = "barbless";

/// The namespace in which commands look for the operator by default.
pub const DEFAULT_NAMESPACE: &str = "barbless-system";

/// A name that every serving certificate has. Commands verify this one, whatever address they dial.
pub const SERVER_NAME: &str = "operator.barbless.internal";
/// Annotation of the Lease: the port of the leader's server.
pub const PORT_ANNOTATION: &str = "barbless.dev/secure-port";
/// Annotation of the Lease: `HOST:PORT` of a leader that is dialled directly; empty for one that is not.
pub const ADDRESS_ANNOTATION: &str = "barbless.dev/secure-address";
/// Path at which a connection is upgraded to carry a TLS connection of its own, see decision 17.
pub const TUNNEL_PATH: &str = "/tunnel";
/// The `Upgrade` header of such a request.
pub const TUNNEL_PROTOCOL: &str = "barbless-tls";
