//! Go templates, the functions of Helm, packages and charts: text and values in, manifests out.
//!
//! The crate is pure. It reads no disk, network, clock or environment: files, values, the time, a seed for randomness and
//! the answers of `lookup` are passed in, so that the same [`Input`] always gives the same [`Rendered`]. It knows nothing
//! about clusters or packages beyond their files.
//!
//! Templates are not trusted. Every render has a budget ([`Limits`]); exceeding it is an [`Error`] with a code, never a
//! panic, an abort or an endless loop. Where Helm and this crate differ, it is written at the place that differs.

#![allow(clippy::mutable_key_type, reason = "the cache in `ByteString` affects neither its order nor its hash")]

mod cache;
mod chart;
mod error;
mod exec;
mod funcs;
mod generated;
mod gofmt;
mod json;
mod limits;
mod manifest;
mod object;
mod options;
mod parse;
mod render;
mod set;
pub mod stream;
mod string;
mod template_output;
#[cfg(test)]
mod tests;
mod value;
mod yaml;

pub use chart::{IgnoreRules, read_values, unpack};
pub use error::{Error, Frame, Kind};
pub use generated::Password;
pub use generated::{
    GeneratedValues, LookupMask, ReleaseRender, ReleaseState, render_detecting_secrets, render_release,
};
pub use limits::{Limit, Limits};
pub use manifest::{
    Manifest, install_order, install_rank, sort_for_install, sort_for_uninstall, uninstall_order, uninstall_rank,
};
pub use options::{CertificateKeys, Options};
pub use render::subchart_values;
pub use render::{
    Capabilities, Files, Input, Lookup, NoLookup, Release, Rendered, RenderedFile, check_values, default_values,
    is_release_name, kube_version, render, render_files, render_with, unknown_kind,
};
pub use set::{Assigned, assign, merge};
pub use template_output::Shown;
