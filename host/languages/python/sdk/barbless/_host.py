"""The interface of the host, which the sandbox and `barbless.testing` implement."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass
from datetime import timedelta
from typing import Any, NamedTuple, TypedDict

Object = dict[str, Any]


class Key(NamedTuple):
    api_version: str
    kind: str
    namespace: str
    name: str


class Kind(NamedTuple):
    name: str
    plural: str
    namespaced: bool


class Request(NamedTuple):
    method: str
    url: str
    headers: Sequence[tuple[str, str]]
    body: bytes
    timeout: float | None


class Response(NamedTuple):
    status: int = 200
    body: bytes = b""
    headers: Sequence[tuple[str, str]] = ()


class KeyPair(TypedDict):
    """A certificate and its private key, as PEM."""

    certificate: str
    key: str


class Certificates(TypedDict):
    """A CA, a leaf that it signed, and the certificates that clients should trust."""

    ca: KeyPair
    leaf: KeyPair
    caBundle: str


@dataclass(frozen=True)
class Spec:
    """The names of a leaf. By default it lasts 365 days and its CA 3650, and both are renewed 30 days early."""

    common_name: str
    dns_names: Sequence[str] = ()
    ip_addresses: Sequence[str] = ()
    lifetime: timedelta | None = None
    ca_lifetime: timedelta | None = None
    renew_before: timedelta | None = None

    def __post_init__(self) -> None:
        if isinstance(self.dns_names, str) or isinstance(self.ip_addresses, str):
            raise TypeError("dns_names and ip_addresses must be lists")


class Host(ABC):
    def __init__(self) -> None:
        # The writes of Kubernetes clients, in the format of the patch file.
        self.operations: list[Object] = []
        # The objects as those writes leave them. A deleted object is None.
        self.written: dict[Key, Object | None] = {}
        self.served: dict[str, list[Kind]] = {}

    @abstractmethod
    def get(self, key: Key) -> Object | None: ...

    @abstractmethod
    def select(self, key: Key, labels: str, fields: str) -> list[Object]: ...

    @abstractmethod
    def api_versions(self) -> list[str]: ...

    @abstractmethod
    def kinds(self, api_version: str) -> list[Kind]: ...

    @abstractmethod
    def send(self, request: Request) -> Response: ...

    @abstractmethod
    def ensure_certificates(self, existing: Certificates | None, spec: Spec) -> Certificates: ...

    @abstractmethod
    def ensure_leaf(self, ca: KeyPair, existing: KeyPair | None, spec: Spec) -> KeyPair: ...

    @abstractmethod
    def ensure_hash(self, existing: str | None, password: str) -> str: ...

    @abstractmethod
    def verify_hash(self, password: str, hashed: str) -> bool: ...


_current: Host | None = None


def use(host: Host | None) -> Host | None:
    """Sets the host, and returns the previous one."""
    global _current
    previous, _current = _current, host
    return previous


def current() -> Host:
    if _current is None:
        raise RuntimeError("this call needs the sandbox; in a unit test, use `with barbless.testing.FakeHost():`")
    return _current
