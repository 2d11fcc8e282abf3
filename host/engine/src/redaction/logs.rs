//! Applies the redactors of running applications to log lines, whichever crate writes them.

use std::fmt;
use std::sync::{Arc, PoisonError, RwLock, Weak};

use tracing::field::Field;
use tracing::{Event, Subscriber};
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::{FmtContext, FormatEvent, FormatFields};
use tracing_subscriber::registry::LookupSpan;

use super::{Redactor, patterns};

static REDACTORS: RwLock<Vec<(String, Weak<Redactor>)>> = RwLock::new(Vec::new());

pub(super) fn register(application: String, redactor: &Arc<Redactor>) {
    let mut all = REDACTORS.write().unwrap_or_else(PoisonError::into_inner);
    all.retain(|(_, redactor)| redactor.strong_count() > 0);
    all.push((application, Arc::downgrade(redactor)));
}

/// Redacts the texts of one line. A line that names no application may be about any of them.
pub fn redact<'a>(application: Option<&str>, texts: impl IntoIterator<Item = &'a mut String>) {
    let all = REDACTORS.read().unwrap_or_else(PoisonError::into_inner);
    let selected = all.iter().filter(|(id, _)| application.is_none_or(|named| named == id));
    let redactors: Vec<_> = selected.filter_map(|(_, redactor)| redactor.upgrade()).collect();
    drop(all);
    for text in texts {
        *text = patterns::mask_private_keys(text);
        redactors.iter().for_each(|redactor| redactor.redact(text));
    }
}

/// A text format whose lines are redacted.
pub struct Redacted<F>(pub F);

impl<S, N, F> FormatEvent<S, N> for Redacted<F>
where
    S: Subscriber + for<'a> LookupSpan<'a>,
    N: for<'a> FormatFields<'a> + 'static,
    F: FormatEvent<S, N>,
{
    fn format_event(&self, context: &FmtContext<'_, S, N>, mut writer: Writer<'_>, event: &Event<'_>) -> fmt::Result {
        let (mut line, mut application) = (String::new(), None);
        self.0.format_event(context, Writer::new(&mut line), event)?;
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            if field.name() == "application" {
                application = Some(format!("{value:?}"));
            }
        });
        redact(application.as_deref().map(|it| it.trim_matches('"')), [&mut line]);
        writeln!(writer, "{}", line.trim_end_matches('\n'))
    }
}
