//! The requests to a Helm chart repository: its `index.yaml`, and the archives that the index points to.

use std::collections::BTreeSet;

use barbless_domain::catalogue::chart_index::{Entry, Index};
use barbless_domain::catalogue::repository::Access;
use barbless_domain::event::Failure;
use barbless_domain::reason::Code;
use barbless_engine::process::blocking;
use reqwest::{Response, Url};
use tokio::sync::mpsc;

use super::{Login, NOT_FOUND, Registry, Request, body, next_chunk, patience, shown, successful, within};
use crate::image::{IMAGE_BYTES, digest};
use crate::pull;

/// Bytes of an index. It is never in memory as a whole.
const INDEX_BYTES: u64 = 128 * 1024 * 1024;
/// Chunks that wait for the parser.
const CHUNKS: usize = 4;

impl Registry {
    /// The charts with these package names, from a repository at [`Access::url`].
    pub async fn chart_index(&self, packages: BTreeSet<String>) -> Result<Index, Failure> {
        let url = self.index_url()?;
        let bad = |why: &str| Code::BadChartIndex.failure(format!("{}: {why}", shown(&url)));
        let exchange = async {
            let mut answer =
                successful(self.get_file(&url).await?).map_err(|failure| match failure.reason == NOT_FOUND {
                    true => bad("there is no such file").hint(
                        "use the URL that `helm repo add` takes; the address of an OCI registry starts with oci://",
                    ),
                    false => failure,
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
        let url = self.index_url()?.join(&entry.url).map_err(|_| bad_url())?;
        let archive = match url.scheme() {
            "oci" => Box::pin(self.linked_chart(&url, version)).await?,
            _ => {
                within(patience(IMAGE_BYTES), &url, async { body(self.get_file(&url).await?, IMAGE_BYTES).await })
                    .await?
            }
        };
        let found = digest(&archive);
        match &entry.digest {
            Some(listed) if *listed != found => Err(Code::DigestMismatch
                .failure(format!("{} has the digest {found}, but the index lists {listed}", shown(&url)))
                .hint("use another version, or ask the publisher to regenerate index.yaml")),
            _ => Ok(archive),
        }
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
    async fn get_file(&self, url: &Url) -> Result<Response, Failure> {
        let login = self.access.credentials.clone().filter(|_| url.origin() == self.base.origin()).map(Login::Basic);
        self.retrying(&Request::get(url), login.as_ref()).await
    }

    fn index_url(&self) -> Result<Url, Failure> {
        let url = Url::parse(&format!("{}/index.yaml", self.access.url()));
        url.map_err(|error| Code::BadAddress.failure(format!("the URL of the chart repository: {error}")))
    }
}

fn bad_url() -> Failure {
    Code::BadChartIndex.failure("the index has a URL that is not that of a chart").hint("ask the publisher to fix it")
}
