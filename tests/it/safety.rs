//! Ordinary mistakes neither destroy data nor reveal secrets.

mod crds;
mod discovery;
mod local_failures;
mod mistakes;
