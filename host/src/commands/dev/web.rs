//! The web UI of `barbless dev`.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use barbless_engine::reconciler::{Handle, Services};
use barbless_engine::report::Report;
use barbless_inspect::replica::Replica;
use barbless_package::identity::ApplicationId;
use barbless_package::reason::Code;
use tokio::sync::watch;

use crate::cli::Dev;
use crate::commands::{debug, web};

/// `--once` serves no UI.
pub(super) async fn listen(args: &Dev) -> Result<Option<web::Endpoint>, Report> {
    if args.once { Ok(None) } else { web::listen(args.ui_listen, "--ui-listen").await.map(Some) }
}

/// A private folder that is removed on exit.
pub(super) fn scratch() -> Result<tempfile::TempDir, Report> {
    let folder = tempfile::Builder::new().prefix("barbless-dev-").permissions(Permissions::from_mode(0o700)).tempdir();
    folder.map_err(|error| Report::of(Code::FileUnwritable.as_str(), &error))
}

/// An application that runs without an operator. A reload may replace its reconciler.
pub(super) struct Local {
    pub(super) id: ApplicationId,
    pub(super) services: Arc<Services>,
    pub(super) handle: watch::Receiver<Handle>,
    pub(super) data_dir: Option<PathBuf>,
}

impl Replica for Local {
    fn services(&self) -> &Services {
        &self.services
    }

    fn data_dir(&self) -> Option<&Path> {
        self.data_dir.as_deref()
    }

    fn applications(&self) -> Vec<ApplicationId> {
        vec![self.id.clone()]
    }

    fn application(&self, id: &ApplicationId) -> Option<Handle> {
        (*id == self.id).then(|| self.handle.borrow().clone())
    }
}

impl Local {
    /// `api` is the URL of the development cluster.
    pub(super) fn serve(self, endpoint: web::Endpoint, api: &str, kubeconfig: PathBuf) -> Result<web::Server, Report> {
        let url = api.parse().map_err(|error| Report::of(Code::InternalError.as_str(), &error))?;
        let mut config = kube::Config::new(url);
        self.id.namespace().clone_into(&mut config.default_namespace);
        Ok(web::Server::start(endpoint, debug::Session::local(Arc::new(self), config, kubeconfig)?, true))
    }
}
