//! Logs and traces. Data goes to standard output, everything else, logs included, to standard error.

use std::io::IsTerminal as _;

use barbless_engine::redaction::logs::Redacted;
use barbless_engine::report::Report;
use barbless_engine::spans::SPANS;
use barbless_package::reason::Code;
use opentelemetry::trace::TracerProvider as _;
use opentelemetry_sdk::trace::SdkTracerProvider;
use tracing_subscriber::filter::filter_fn;
use tracing_subscriber::prelude::*;
use tracing_subscriber::{EnvFilter, fmt};

pub use crate::cli::LogFormat;
use crate::cli::{Cli, Command, parse_bool};

mod json;
mod otlp;

/// kube logs each failed attempt before we report the error, and each connection with `insecure-skip-tls-verify`.
const QUIET_KUBE: &str = "kube_client::client::builder=off,kube_client::client::tls=error,";
/// What the operator logs unless told otherwise.
const OPERATOR_FILTER: &str = "warn,barbless=info";
/// What other commands log. They show what happens to an application in their own output.
const COMMAND_FILTER: &str = "warn,barbless::progress=info,barbless::application=off,barbless::hook=off";
/// What `--debug` logs.
const DEBUG_FILTER: &str = "warn,barbless=debug";

/// Sends the remaining spans when it is dropped.
#[derive(Debug)]
#[must_use]
pub struct Telemetry(Option<SdkTracerProvider>);

impl Drop for Telemetry {
    fn drop(&mut self) {
        if let Some(Err(error)) = self.0.as_ref().map(SdkTracerProvider::shutdown) {
            tracing::warn!(%error, "the last spans are lost");
        }
    }
}

/// Starts logging. The operator and `dev` also export spans if the `OTEL_*` variables ask for it. Call it outside of a
/// runtime.
///
/// # Errors
/// If the filter is malformed.
pub fn start(cli: &Cli) -> Result<Telemetry, Report> {
    let (is_operator, is_terminal) = (matches!(cli.command, Command::Operator(_)), std::io::stderr().is_terminal());
    let traces = is_operator || matches!(cli.command, Command::Dev(_));
    let format = cli.log_format.unwrap_or(if is_operator && !is_terminal { LogFormat::Json } else { LogFormat::Text });
    let is_helm_debug = || std::env::var("HELM_DEBUG").is_ok_and(|it| parse_bool(&it) == Some(true));
    let filter = match cli.log_level.as_deref() {
        Some(filter) => filter,
        None if cli.debug || (!is_operator && is_helm_debug()) => DEBUG_FILTER,
        None if is_operator => OPERATOR_FILTER,
        None => COMMAND_FILTER,
    };
    let quiet = if filter.contains("kube") { "" } else { QUIET_KUBE };
    let filter = EnvFilter::try_new(format!("{quiet}{filter},{SPANS}=off")).map_err(|error| {
        Report::new(Code::BadFlag.as_str(), format!("--log-level {filter:?}: {error}"))
            .hint("for example 'info', or 'barbless=debug,warn'")
    })?;
    let lines = fmt::layer().with_writer(std::io::stderr);
    let lines = match format {
        LogFormat::Text => {
            let format = fmt::format().with_ansi(is_terminal).with_target(false);
            lines.with_ansi(is_terminal).event_format(Redacted(format)).boxed()
        }
        LogFormat::Json => lines.event_format(json::Json).boxed(),
    };
    let provider = if traces { otlp::provider() } else { Ok(None) };
    let registry = tracing_subscriber::registry();
    // A second start, as in tests, keeps the first.
    let _ = match &provider {
        Ok(Some(provider)) => {
            let spans = tracing_opentelemetry::layer()
                .with_tracer(provider.tracer("barbless"))
                .with_location(false)
                .with_threads(false)
                .with_target(false)
                .with_tracked_inactivity(false)
                .with_filter(filter_fn(|it| it.target() == SPANS));
            registry.with(lines.with_filter(filter)).with(spans).try_init()
        }
        _ => registry.with(lines).with(filter).try_init(),
    };
    // Clusters inject these variables into all Pods; one that does not suit us must not keep the operator from starting.
    Ok(Telemetry(provider.unwrap_or_else(|error| {
        tracing::warn!(error, "traces are not exported");
        None
    })))
}
