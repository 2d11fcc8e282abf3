//! Ordinary mistakes neither destroy data nor reveal secrets.

mod crds;
mod discovery;
mod generated;
mod local_failures;
mod mistakes;
