//! Flags of the operator's HTTPS server. `docs/reference/inspect-api.md` lists the permissions that it needs.

use std::net::SocketAddr;

use clap::Args;

/// The HTTPS server of `barbless operator`.
#[derive(Debug, Clone, Args)]
pub struct Https {
    /// Address of the HTTPS server for the admission webhook and the inspect API, such as 0.0.0.0:10250. Default:
    /// disabled.
    #[arg(long, env = "BARBLESS_SECURE_LISTEN", value_name = "ADDRESS")]
    pub secure_listen: Option<SocketAddr>,
    /// Keep the caBundle of this ValidatingWebhookConfiguration up to date.
    #[arg(long, env = "BARBLESS_WEBHOOK_CONFIGURATION", value_name = "NAME", requires = "secure_listen")]
    pub webhook_configuration: Option<String>,
    /// Service in front of the HTTPS server; the certificate is valid for NAME.NAMESPACE.svc.
    #[arg(long, env = "BARBLESS_SERVICE_NAME", value_name = "NAME", default_value = "barbless")]
    pub service_name: String,
    /// More host names or IP addresses for the certificate; localhost is always included.
    #[arg(long, value_name = "HOST", value_delimiter = ',', requires = "secure_listen")]
    pub tls_san: Vec<String>,
    /// Address at which CLI commands reach this process, if it runs neither in a Pod nor on their machine.
    #[arg(long, env = "BARBLESS_ADVERTISE_ADDRESS", value_name = "HOST:PORT", requires = "secure_listen")]
    pub advertise_address: Option<String>,
}
