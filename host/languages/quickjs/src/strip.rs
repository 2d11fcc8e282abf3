//! Turns TypeScript into JavaScript. As with tsc, enums work and an import that names only types is dropped.

use std::sync::mpsc::{Sender, channel};

use swc_common::errors::{DiagnosticBuilder, Emitter, HANDLER, Handler};
use swc_common::sync::Lrc;
use swc_common::{GLOBALS, Globals, SourceMap, Span};
use swc_ts_fast_strip::{Mode, Options, TransformConfig, operate};

struct Errors(Sender<(Option<Span>, String)>);

impl Emitter for Errors {
    fn emit(&mut self, diagnostic: &mut DiagnosticBuilder<'_>) {
        let _ = self.0.send((diagnostic.span.primary_span(), diagnostic.message()));
    }
}

/// Returns the code and its source map. The error is `LINE:COLUMN` and a message.
pub(crate) fn types(source: String) -> Result<(String, String), (String, String)> {
    let (sources, (sender, errors)) = (Lrc::<SourceMap>::default(), channel());
    let handler = Handler::with_emitter(false, false, Box::new(Errors(sender)));
    let mut transform = TransformConfig::default();
    transform.typescript.native_class_properties = true;
    let options = Options {
        module: Some(true),
        mode: Mode::Transform,
        transform: Some(transform),
        source_map: true,
        ..Options::default()
    };
    let run = || HANDLER.set(&handler, || operate(&sources, &handler, source, options));
    match (GLOBALS.set(&Globals::new(), run), errors.try_recv()) {
        (_, Ok((span, message))) => {
            let place = span.and_then(|it| sources.try_lookup_char_pos(it.lo).ok());
            Err((place.map_or_else(|| "1:1".to_owned(), |it| format!("{}:{}", it.line, it.col.0 + 1)), message))
        }
        (Err(error), _) => Err(("1:1".to_owned(), error.message)),
        (Ok(output), _) => Ok((output.code, output.map.unwrap_or_default())),
    }
}
