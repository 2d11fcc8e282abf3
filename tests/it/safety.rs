//! Ordinary mistakes neither destroy data nor reveal secrets.
