"""Stands in for the host in unit tests, which run on an ordinary Python."""

from __future__ import annotations

import contextlib
import copy
import hashlib
import importlib
from collections.abc import Iterable, Mapping
from unittest import mock

from . import Error, _host, _network, _patches
from ._host import Certificates, Key, KeyPair, Kind, Object, Request, Response, Spec

__all__ = ["FakeHost", "Kind", "Request", "Response"]

_CORE_KINDS = "ConfigMap PersistentVolumeClaim Pod Secret Service ServiceAccount".split()


def _kind(name: str, namespaced: bool) -> Kind:
    word = name.lower()
    if word.endswith("y") and not word.endswith(("ay", "ey")):
        return Kind(name, f"{word[:-1]}ies", namespaced)
    return Kind(
        name, word + ("es" if word.endswith(("ss", "x", "ch")) else "" if word.endswith("s") else "s"), namespaced
    )


def _placeholder(name: str) -> KeyPair:
    return {"certificate": f"certificate of {name}", "key": f"key of {name}"}


class FakeHost(_host.Host):
    """Inside `with FakeHost(...) as host:`, the `barbless` package and the HTTP clients use what is given here.

    `cluster` holds the objects that can be read. Their kinds are served, as are the common kinds of `v1` and those in
    `kinds`, by API version. `http` maps `URL` or `METHOD URL` to a response; other requests fail. `certificates` is the
    result of `certificates.ensure`; without it, existing certificates are kept, and new ones are placeholders.
    Password hashes are placeholders too. Nothing is checked against permissions.

    Afterwards, `host.operations` has the writes of Kubernetes clients, `host.requests` the HTTP requests, and
    `host.specs` what was asked of certificates.
    """

    def __init__(
        self,
        cluster: Iterable[Object] = (),
        http: Mapping[str, Response] | None = None,
        certificates: Certificates | None = None,
        kinds: Mapping[str, Iterable[Kind]] | None = None,
        namespace: str = "default",
    ) -> None:
        super().__init__()
        self.objects, self.responses, self.certificates = list(cluster), dict(http or {}), certificates
        self.namespace = namespace
        self.requests: list[Request] = []
        self.specs: list[Spec] = []
        self._kinds = {"v1": {it: _kind(it, it in _CORE_KINDS) for it in [*_CORE_KINDS, "Namespace", "Node"]}}
        for item in self.objects:
            kind = _kind(item["kind"], "namespace" in item["metadata"])
            self._kinds.setdefault(item["apiVersion"], {}).setdefault(kind.name, kind)
        for api_version, listed in (kinds or {}).items():
            self._kinds.setdefault(api_version, {}).update({it.name: it for it in listed})
        self._undo = contextlib.ExitStack()

    def __enter__(self) -> FakeHost:
        for name, adapter in _network.ADAPTERS.items():
            with contextlib.suppress(ImportError):
                for owner, attribute, replacement in adapter(importlib.import_module(name)):
                    self._undo.enter_context(mock.patch.object(owner, attribute, replacement))
        self._undo.callback(_host.use, _host.use(self))
        return self

    def __exit__(self, *_: object) -> None:
        self._undo.close()

    def get(self, key: Key) -> Object | None:
        key = key._replace(namespace=key.namespace or self.namespace)
        return next(iter(self.select(key, "", f"metadata.name={key.name}")), None)

    def select(self, key: Key, labels: str, fields: str) -> list[Object]:
        items = [copy.deepcopy(it) for it in self.objects if (it["apiVersion"], it["kind"]) == key[:2]]
        if items and self._kinds[key.api_version][key.kind].namespaced:
            items = [
                it for it in items if key.namespace in ("", it["metadata"].setdefault("namespace", self.namespace))
            ]
        return [it for it in items if _patches.matches(it, labels, fields)]

    def api_versions(self) -> list[str]:
        return list(self._kinds)

    def kinds(self, api_version: str) -> list[Kind]:
        return list(self._kinds.get(api_version, {}).values())

    def send(self, request: Request) -> Response:
        self.requests.append(request)
        response = self.responses.get(f"{request.method} {request.url}") or self.responses.get(request.url)
        if response is None:
            raise Error("HttpFailed", f"the test has no response for {request.method} {request.url}")
        return response

    def ensure_certificates(self, existing: Certificates | None, spec: Spec) -> Certificates:
        self.specs.append(spec)
        ca = _placeholder(f"{spec.common_name} CA")
        new: Certificates = {"ca": ca, "leaf": _placeholder(spec.common_name), "caBundle": ca["certificate"]}
        return copy.deepcopy(self.certificates or existing or new)

    def ensure_leaf(self, ca: KeyPair, existing: KeyPair | None, spec: Spec) -> KeyPair:
        self.specs.append(spec)
        return existing or _placeholder(spec.common_name)

    def ensure_hash(self, existing: str | None, password: str) -> str:
        return f"$fake${hashlib.sha256(password.encode()).hexdigest()}"

    def verify_hash(self, password: str, hashed: str) -> bool:
        return hashed == self.ensure_hash(None, password)
