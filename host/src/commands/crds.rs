//! `barbless crds`

use barbless_engine::report::{Exit, Report};

use crate::output::{print, yaml};

pub(super) fn command() -> Result<Exit, Report> {
    let mut text = String::new();
    for crd in barbless_cluster::crds() {
        text.push_str("---\n");
        text.push_str(&yaml(&crd)?);
    }
    print(&text)?;
    Ok(Exit::Ok)
}
