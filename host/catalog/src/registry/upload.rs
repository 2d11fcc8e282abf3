//! Uploads an image. Each blob goes in one request, since some registries refuse chunks.

use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use reqwest::{Method, Response, Url, header};

use super::{Registry, Request, SILENCE, odd, shown, text};
use crate::image::{Image, digest};

/// The slowest upload that is waited for.
const BYTES_PER_SECOND_MIN: u64 = 8 * 1024;

impl Registry {
    /// `name` is a tag or a digest.
    pub(crate) async fn upload(&self, path: &str, name: &str, image: &Image) -> Result<(), Failure> {
        for blob in &image.blobs {
            let digest = digest(blob);
            let url = self.url(path, &format!("blobs/{digest}"));
            if self.write(path, Method::HEAD, &url, None).await.is_ok() {
                continue;
            }
            let started = self.write(path, Method::POST, &self.url(path, "blobs/uploads/"), None).await?;
            let location = Some(text(&started, header::LOCATION)).filter(|it| !it.is_empty());
            let location = location.and_then(|it| started.url().join(&it).ok());
            let mut location = location.ok_or_else(|| odd(started.url(), "the response has no upload location"))?;
            location.query_pairs_mut().append_pair("digest", &digest);
            self.write(path, Method::PUT, &location, Some(("application/octet-stream", blob))).await?;
        }
        let url = self.url(path, &format!("manifests/{name}"));
        self.write(path, Method::PUT, &url, Some((&image.media_type, &image.manifest))).await.map(drop)
    }

    async fn write(
        &self,
        path: &str,
        method: Method,
        url: &Url,
        content: Option<(&str, &[u8])>,
    ) -> Result<Response, Failure> {
        let bytes = content.map_or(0, |(_, bytes)| bytes.len() as u64);
        let patience = SILENCE * 10 + std::time::Duration::from_secs(bytes / BYTES_PER_SECOND_MIN);
        let request = Request { method, content, ..Request::get(url) };
        super::within(patience, url, async {
            let answer = self.send(path, &request).await?;
            if answer.status().is_success() { Ok(answer) } else { Err(refusal(&request.method, answer).await) }
        })
        .await
    }
}

/// Only the command line uploads, so the registry's own explanation reaches nobody else.
async fn refusal(method: &Method, mut answer: Response) -> Failure {
    let (place, status) = (shown(answer.url()), answer.status());
    let body = answer.chunk().await.ok().flatten().unwrap_or_default();
    let body: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
    let said = body["errors"][0]["message"].as_str().map(|it| format!(": {it:.300}")).unwrap_or_default();
    Code::PushFailed.failure(format!("{method} {place}: {status}{said}")).hint(match status.as_u16() {
        401 | 403 => "check that the credentials may push to this path and below it",
        400 | 404 => {
            "check the path: some registries need an existing repository, or two segments as in HOST/PROJECT/PATH"
        }
        413 => "the registry, or a proxy in front of it, limits the size of an upload",
        _ => "check the registry's log, and push again",
    })
}
