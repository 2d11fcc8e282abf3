"""The `barbless` package's connection to the host."""

import json
from collections.abc import Callable
from typing import Any

from barbless import Error, Forbidden, KindNotServed, _host

from .bindings import Err, certificates, cluster, http, password_hashes

_ERRORS: dict[type, tuple[type[Error], str]] = {
    cluster.ReadError_Forbidden: (Forbidden, "ClusterReadForbidden"),
    cluster.ReadError_KindNotServed: (KindNotServed, "KindNotServed"),
    cluster.ReadError_Failed: (Error, "ClusterReadFailed"),
    http.HttpError_Denied: (Forbidden, "HttpDenied"),
    http.HttpError_Failed: (Error, "HttpFailed"),
}


def _call(function: Callable[..., Any], *arguments: Any) -> Any:
    try:
        return function(*arguments)
    except Err as error:
        why = error.value
    if type(why) in _ERRORS:
        kind, code = _ERRORS[type(why)]
        raise kind(code, why.value)
    raise Error(why.code, "; ".join(filter(None, [why.message, why.hint])))


def _lower(pair: _host.KeyPair) -> Any:
    return certificates.KeyPair(_text(pair["certificate"]), _text(pair["key"]))


def _lift(pair: Any) -> _host.KeyPair:
    return {"certificate": pair.certificate, "key": pair.key}


def _text(value: object) -> str:
    """A value of another type would make the bindings trap, without a stack trace."""
    if not isinstance(value, str):
        raise TypeError(f"expected a string, not {type(value).__name__}")
    return value


def _spec(spec: _host.Spec) -> Any:
    periods = [spec.lifetime, spec.ca_lifetime, spec.renew_before]
    seconds = [None if it is None else max(0, int(it.total_seconds())) for it in periods]
    names, addresses = [_text(it) for it in spec.dns_names], [str(it) for it in spec.ip_addresses]
    return certificates.Spec(_text(spec.common_name), names, addresses, *seconds)


class SandboxHost(_host.Host):
    def get(self, key: _host.Key) -> _host.Object | None:
        text = _call(cluster.get, *map(_text, key))
        return None if text is None else dict(json.loads(text))

    def select(self, key: _host.Key, labels: str, fields: str) -> list[_host.Object]:
        return [json.loads(it) for it in _call(cluster.list, *map(_text, (*key[:3], labels, fields)))]

    def api_versions(self) -> list[str]:
        return list(_call(cluster.api_versions))

    def kinds(self, api_version: str) -> list[_host.Kind]:
        return [_host.Kind(it.name, it.plural, it.namespaced) for it in _call(cluster.kinds, api_version)]

    def send(self, request: _host.Request) -> _host.Response:
        milliseconds = min(max(1, int(request.timeout * 1000)), 2**32 - 1) if request.timeout else 0
        lowered = http.Request(request.method, request.url, list(request.headers), request.body, milliseconds)
        response = _call(http.send, lowered)
        return _host.Response(response.status, response.body, response.headers)

    def ensure_certificates(self, existing: _host.Certificates | None, spec: _host.Spec) -> _host.Certificates:
        before = None
        if existing:
            bundle = _text(existing.get("caBundle", ""))
            before = certificates.Issued(_lower(existing["ca"]), _lower(existing["leaf"]), bundle)
        issued = _call(certificates.ensure, before, _spec(spec))
        return {"ca": _lift(issued.ca), "leaf": _lift(issued.leaf), "caBundle": issued.ca_bundle}

    def ensure_leaf(self, ca: _host.KeyPair, existing: _host.KeyPair | None, spec: _host.Spec) -> _host.KeyPair:
        return _lift(_call(certificates.ensure_leaf, _lower(ca), _lower(existing) if existing else None, _spec(spec)))

    def ensure_hash(self, existing: str | None, password: str) -> str:
        return str(_call(password_hashes.ensure, _text(existing) if existing else None, _text(password)))

    def verify_hash(self, password: str, hashed: str) -> bool:
        return bool(_call(password_hashes.verify, _text(password), _text(hashed)))
