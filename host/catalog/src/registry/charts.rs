//! The requests to a Helm chart repository: its `index.yaml`, and the archives that the index points to.

use std::collections::BTreeSet;

use barbless_engine::process::blocking;
use barbless_package::catalogue::chart_index::{Entry, Index};
use barbless_package::catalogue::repository::Access;
use barbless_package::failure::Failure;
use barbless_package::reason::Code;
use reqwest::{Response, Url};
use tokio::sync::mpsc;

use super::{Login, NOT_FOUND, Registry, Request, body, next_chunk, patience, shown, successful, within};
use crate::image::{IMAGE_BYTES, digest};
use crate::pull;

/// Bytes of an index. It is never in memory as a whole.
const INDEX_BYTES: u64 = 128 * 1024 * 1024;
/// What Helm accepts for an archive. The API of GitHub answers with JSON otherwise.
const ARCHIVE_TYPES: &str = "application/gzip,application/octet-stream";
/// Chunks that wait for the parser.
const CHUNKS: usize = 4;

impl Registry {
    /// The charts with these package names, from a repository at [`Access::url`].
    pub async fn chart_index(&self, packages: BTreeSet<String>) -> Result<Index, Failure> {
        let url = self.index_url()?;
        let bad = |why: &str| Code::BadChartIndex.failure(format!("{}: {why}", shown(&url)));
        let exchange = async {
            let mut answer = successful(self.get_file(Request::get(&url)).await?).map_err(|failure| {
                match failure.reason == NOT_FOUND {
                    true => bad("there is no such file").hint(
                        "use the URL that `helm repo add` takes; the address of an OCI registry starts with oci://",
                    ),
                    false => failure,
                }
            })?;
            let (sender, mut receiver) = mpsc::channel(CHUNKS);
            let download = async {
                // The end of this block is the end of the parser's input.
                let (sender, mut bytes) = (sender, 0);
                while let Some(chunk) = next_chunk(&mut answer).await? {
                    bytes += chunk.len() as u64;
                    if bytes > INDEX_BYTES {
                        return Err(bad(&format!("the index exceeds {INDEX_BYTES} bytes")).hint("prune the index"));
                    }
                    if sender.send(chunk).await.is_err() {
                        break;
                    }
                }
                Ok(())
            };
            let parse = blocking(move || Index::read(&mut std::iter::from_fn(|| receiver.blocking_recv()), &packages));
            let (downloaded, index) = tokio::join!(download, parse);
            // The beginning of an index is valid YAML too, and would make versions look removed.
            downloaded?;
            index.map_err(|failure| Failure { hint: failure.hint, ..bad(&failure.message) })
        };
        within(patience(INDEX_BYTES), &url, exchange).await
    }

    /// The archive of an entry. It matches the entry's digest, if there is one.
    pub async fn chart_archive(&self, version: &str, entry: &Entry) -> Result<Vec<u8>, Failure> {
        let mut url = self.index_url()?.join(&entry.url).map_err(|_| bad_url())?;
        if let Some(query) =
            self.query().filter(|_| Url::parse(&entry.url).is_err() && url.origin() == self.base.origin())
        {
            url.set_query(Some(query));
        }
        let archive = match url.scheme() {
            "oci" => Box::pin(self.linked_chart(&url, version)).await?,
            _ => {
                let allows_http = self.typed.is_some() && entry.digest.is_some();
                self.download(Request { accept: Some(ARCHIVE_TYPES), allows_http, ..Request::get(&url) }, IMAGE_BYTES)
                    .await?
            }
        };
        let found = digest(&archive);
        match &entry.digest {
            Some(listed) if *listed != found => Err(Code::DigestMismatch
                .failure(format!("{} has the digest {found}, but the index lists {listed}", shown(&url)))
                .hint(match self.typed {
                    Some(_) => "use another version, or ask the publisher to regenerate index.yaml; to trust the archive as it is, pass its URL as the chart",
                    None => "use another version, or ask the publisher to regenerate index.yaml",
                })),
            _ => Ok(archive),
        }
    }

    /// A file of at most so many bytes, such as one with values.
    pub async fn file(&self, url: &Url, most: u64) -> Result<Vec<u8>, Failure> {
        self.download(Request { accept: Some("*/*"), ..Request::get(url) }, most).await
    }

    async fn download(&self, request: Request<'_>, most: u64) -> Result<Vec<u8>, Failure> {
        within(patience(most), request.url, async { body(self.get_file(request).await?, most).await }).await
    }

    /// Reads a chart from the registry that an entry points to: anonymously, and within the reach of the repository.
    async fn linked_chart(&self, url: &Url, version: &str) -> Result<Vec<u8>, Failure> {
        let (address, last) = url.as_str().rsplit_once('/').ok_or_else(bad_url)?;
        let (name, tag) = last.split_once(':').unwrap_or((last, version));
        let access = Access::to(address).map_err(|_| bad_url())?;
        let plain_http = self.access.plain_http && access.host == self.access.host;
        let registry = Self::sharing(self.client.clone(), self.reach.clone(), Access { plain_http, ..access }, "pull")?;
        let (image, _) = pull::by_tag(&registry, name, tag).await?;
        image.chart_archive().map(<[u8]>::to_vec).ok_or_else(bad_url)
    }

    /// Sends the credentials at once, as Helm does: many servers answer 404 without them. A challenge is never answered,
    /// because it can name another host.
    async fn get_file(&self, request: Request<'_>) -> Result<Response, Failure> {
        let is_own = request.url.origin() == self.base.origin();
        let login = self.access.credentials.clone().filter(|_| is_own).map(Login::Basic);
        self.retrying(&request, login.as_ref()).await
    }

    fn query(&self) -> Option<&str> {
        self.typed.as_ref()?.query.as_deref()
    }

    fn index_url(&self) -> Result<Url, Failure> {
        let url = Url::parse(&format!("{}/index.yaml", self.access.url()));
        let mut url =
            url.map_err(|error| Code::BadAddress.failure(format!("the URL of the chart repository: {error}")))?;
        url.set_query(self.query());
        Ok(url)
    }
}

fn bad_url() -> Failure {
    Code::BadChartIndex.failure("the index has a URL that is not that of a chart").hint("ask the publisher to fix it")
}
