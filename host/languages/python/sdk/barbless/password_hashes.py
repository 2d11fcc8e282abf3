"""bcrypt password hashes."""

from __future__ import annotations

from ._host import current


def ensure(existing: str | None, password: str) -> str:
    """Returns `existing` if it is a hash of `password`, and otherwise a new hash."""
    return current().ensure_hash(existing, password)


def verify(password: str, hashed: str) -> bool:
    """Whether `hashed` is a hash of `password`."""
    return current().verify_hash(password, hashed)
