//! The export of spans over OTLP/HTTP, configured by the standard `OTEL_*` variables only.
//!
//! Spans wait in a bounded queue for a thread that sends them, so a collector that is slow loses spans and delays nothing.

use std::sync::atomic::{AtomicBool, Ordering};

use opentelemetry::KeyValue;
use opentelemetry_sdk::Resource;
use opentelemetry_sdk::error::OTelSdkResult;
use opentelemetry_sdk::resource::{EnvResourceDetector, TelemetryResourceDetector};
use opentelemetry_sdk::trace::{SdkTracerProvider, SpanData, SpanExporter};

/// The provider of tracers, if the environment asks for one; or why it cannot be had.
pub(super) fn provider() -> Result<Option<SdkTracerProvider>, String> {
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    if !is_wanted(variable)? {
        return Ok(None);
    }
    // The HTTP client takes the provider of the process. An error says that there is one already.
    barbless_engine::tls::install_provider();
    let exporter = opentelemetry_otlp::SpanExporter::builder().with_http().build();
    let exporter = Logged { exporter: exporter.map_err(|error| error.to_string())?, failing: AtomicBool::new(false) };
    let attribute = |(key, name): (&'static str, &str)| Some(KeyValue::new(key, variable(name)?));
    let pod =
        [("service.instance.id", "POD_NAME"), ("k8s.pod.name", "POD_NAME"), ("k8s.namespace.name", "POD_NAMESPACE")];
    // Later ones win.
    let resource = Resource::builder_empty()
        .with_service_name("barbless")
        .with_attribute(KeyValue::new("service.version", env!("CARGO_PKG_VERSION")))
        .with_attributes(pod.into_iter().filter_map(attribute))
        .with_detectors(&[Box::new(TelemetryResourceDetector), Box::new(EnvResourceDetector::new())])
        .with_attributes(attribute(("service.name", "OTEL_SERVICE_NAME")));
    Ok(Some(SdkTracerProvider::builder().with_resource(resource.build()).with_batch_exporter(exporter).build()))
}

/// Reads the variables that the library leaves to its users.
fn is_wanted(variable: impl Fn(&str) -> Option<String>) -> Result<bool, String> {
    let setting = |name: &str| {
        variable(&format!("OTEL_EXPORTER_OTLP_TRACES_{name}"))
            .or_else(|| variable(&format!("OTEL_EXPORTER_OTLP_{name}")))
    };
    if variable("OTEL_SDK_DISABLED").is_some_and(|it| it.eq_ignore_ascii_case("true")) {
        return Ok(false);
    }
    let wanted = match variable("OTEL_TRACES_EXPORTER").as_deref() {
        None => setting("ENDPOINT").is_some(),
        Some("none") => false,
        Some(list) if list.split(',').any(|it| it.trim() == "otlp") => true,
        Some(other) => return Err(format!("OTEL_TRACES_EXPORTER is {other:?}: use otlp or none")),
    };
    match setting("PROTOCOL").filter(|it| wanted && it != "http/protobuf") {
        Some(other) => {
            Err(format!("OTEL_EXPORTER_OTLP_PROTOCOL is {other:?}: use http/protobuf, usually on port 4318"))
        }
        None => Ok(wanted),
    }
}

/// Logs the first failure of each outage; the library is silent.
#[derive(Debug)]
struct Logged {
    exporter: opentelemetry_otlp::SpanExporter,
    failing: AtomicBool,
}

impl SpanExporter for Logged {
    async fn export(&self, batch: Vec<SpanData>) -> OTelSdkResult {
        let result = self.exporter.export(batch).await;
        if let (Err(error), false) = (&result, self.failing.swap(result.is_err(), Ordering::Relaxed)) {
            tracing::warn!(%error, "spans are lost until the collector accepts them again");
        }
        result
    }

    fn set_resource(&mut self, resource: &Resource) {
        self.exporter.set_resource(resource);
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn spans_are_exported_only_when_asked_for() {
        for (environment, expected) in [
            ("", Some(false)),
            ("OTEL_EXPORTER_OTLP_ENDPOINT=x", Some(true)),
            ("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT=x", Some(true)),
            ("OTEL_TRACES_EXPORTER=console,otlp", Some(true)),
            ("OTEL_EXPORTER_OTLP_ENDPOINT=x OTEL_SDK_DISABLED=TRUE", Some(false)),
            ("OTEL_EXPORTER_OTLP_ENDPOINT=x OTEL_TRACES_EXPORTER=none", Some(false)),
            ("OTEL_EXPORTER_OTLP_PROTOCOL=grpc", Some(false)),
            ("OTEL_EXPORTER_OTLP_ENDPOINT=x OTEL_EXPORTER_OTLP_PROTOCOL=grpc", None),
            ("OTEL_TRACES_EXPORTER=zipkin", None),
        ] {
            let variable = |name: &str| {
                environment.split(' ').find_map(|it| Some(it.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
            };
            assert_eq!(super::is_wanted(variable).ok(), expected, "{environment}");
        }
    }
}
