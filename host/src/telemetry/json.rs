//! A log line as one flat JSON object, with the keys that controllers of Kubernetes use: `ts`, `level`, `msg`.

use std::fmt;

use opentelemetry::trace::TraceContextExt as _;
use serde_json::{Map, Value};
use tracing::field::{Field, Visit};
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

/// The format. That of the library has fixed keys and no trace id.
pub(super) struct Json;

impl<S, N> FormatEvent<S, N> for Json
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
{
    fn format_event(&self, _: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let mut line = Line::default();
        event.record(&mut line);
        let application = line.0.get("application").and_then(Value::as_str).map(str::to_owned);
        let texts =
            line.0.values_mut().filter_map(|value| if let Value::String(text) = value { Some(text) } else { None });
        barbless_engine::redaction::logs::redact(application.as_deref(), texts);
        line.set("ts", format!("{:.3}", jiff::Timestamp::now()));
        line.set("level", event.metadata().level().as_str().to_ascii_lowercase());
        line.set("target", event.metadata().target());
        let span = opentelemetry::Context::map_current(|context| context.span().span_context().clone());
        if span.is_sampled() {
            line.set("trace_id", span.trace_id().to_string());
            line.set("span_id", span.span_id().to_string());
        }
        writeln!(writer, "{}", Value::Object(line.0))
    }
}

#[derive(Default)]
struct Line(Map<String, Value>);

impl Line {
    fn set(&mut self, key: &str, value: impl Into<Value>) {
        // The text of an event comes first, as `message`; a field of that name may follow.
        let key = if key == "message" && !self.0.contains_key("msg") { "msg" } else { key };
        self.0.insert(key.to_owned(), value.into());
    }
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        self.set(field.name(), format!("{value:?}"));
    }

    fn record_str(&mut self, field: &Field, value: &str) {
        self.set(field.name(), value);
    }

    fn record_bool(&mut self, field: &Field, value: bool) {
        self.set(field.name(), value);
    }

    fn record_i64(&mut self, field: &Field, value: i64) {
        self.set(field.name(), value);
    }

    fn record_u64(&mut self, field: &Field, value: u64) {
        self.set(field.name(), value);
    }

    fn record_f64(&mut self, field: &Field, value: f64) {
        self.set(field.name(), value);
    }
}
