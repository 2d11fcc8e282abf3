//! The files of the page, built by `host/web/build`.

use axum::Router;
use axum::http::header::CONTENT_TYPE;
use axum::routing::get;

/// Path, file, content type and contents.
const FILES: [(&str, &str, &str, &[u8]); 4] = [
    ("/", "index.html", "text/html; charset=utf-8", include_bytes!("../../../web/dist/index.html")),
    ("/app.js", "app.js", "text/javascript; charset=utf-8", include_bytes!("../../../web/dist/app.js")),
    ("/app.css", "app.css", "text/css; charset=utf-8", include_bytes!("../../../web/dist/app.css")),
    ("/icon.svg", "icon.svg", "image/svg+xml", include_bytes!("../../../web/dist/icon.svg")),
];

pub(super) fn router() -> Router {
    FILES.into_iter().fold(Router::new(), |router, (path, file, content_type, embedded)| {
        router.route(path, get(async move || ([(CONTENT_TYPE, content_type)], edited(file).unwrap_or(embedded.into()))))
    })
}

/// Debug builds prefer the files in `BARBLESS_UI_ASSETS`, so that work on the page needs no Rust build.
fn edited(file: &str) -> Option<axum::body::Bytes> {
    let folder = std::env::var_os("BARBLESS_UI_ASSETS").filter(|_| cfg!(debug_assertions))?;
    std::fs::read(std::path::Path::new(&folder).join(file)).ok().map(Into::into)
}
