"""Issues and renews certificates. Keys are ECDSA P-256. Results are plain dictionaries that can be stored as values."""

from __future__ import annotations

from ._host import Certificates, KeyPair, Spec, current

__all__ = ["Certificates", "KeyPair", "Spec", "ensure", "ensure_leaf"]


def ensure(existing: Certificates | None, spec: Spec) -> Certificates:
    """Returns `existing` if it is still good, and otherwise creates or renews the CA, the leaf or both."""
    return current().ensure_certificates(existing, spec)


def ensure_leaf(ca: KeyPair, existing: KeyPair | None, spec: Spec) -> KeyPair:
    """Returns `existing` if it is still good, and otherwise a new leaf that `ca` signed. Never renews the CA."""
    return current().ensure_leaf(ca, existing, spec)
