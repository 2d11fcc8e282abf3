"""Connects `http.client`, and so `urllib`, urllib3, `requests` and the Kubernetes client, to the host."""

from __future__ import annotations

import io
from collections.abc import Callable
from http import HTTPStatus
from typing import Any
from urllib.error import URLError
from urllib.parse import urlsplit

from . import Error, _api_server
from ._host import Request, Response, current

API_SERVER = "kubernetes.default.svc"
_API_SERVER_NAMES = {API_SERVER, "kubernetes.default", f"{API_SERVER}.cluster.local"}
# The host frames each message itself.
_CONNECTION_HEADERS = {"connection", "content-length", "host", "keep-alive", "proxy-connection", "transfer-encoding"}
_PHRASES = {it.value: it.phrase for it in HTTPStatus}

Replacements = list[tuple[object, str, object]]


class RequestFailed(URLError, ConnectionError):
    """The host denied a request, or got no response."""

    def __str__(self) -> str:
        return str(self.reason)

    __repr__ = __str__


def _unchunked(body: bytes) -> bytes:
    stream, chunks = io.BytesIO(body), []
    while size := int(stream.readline().partition(b";")[0], 16):
        chunks.append(stream.read(size))
        stream.readline()
    return b"".join(chunks)


class _Exchange:
    """Takes the place of a socket for one request, which is sent when the client starts to read."""

    def __init__(self, origin: str, timeout: object) -> None:
        self.origin, self.timeout, self.sent = origin, timeout, bytearray()

    def settimeout(self, timeout: object) -> None:
        self.timeout = timeout

    def sendall(self, data: bytes) -> None:
        self.sent += data

    def close(self) -> None:
        pass

    def _request(self) -> Request:
        head, _, body = bytes(self.sent).partition(b"\r\n\r\n")
        first, *lines = head.decode("latin-1").split("\r\n")
        method, target, _ = first.split(" ")
        headers = [(name.lower(), value.strip()) for name, _, value in (line.partition(":") for line in lines)]
        return Request(
            method,
            self.origin + target if target.startswith("/") else target,
            [it for it in headers if it[0] not in _CONNECTION_HEADERS],
            _unchunked(body) if ("transfer-encoding", "chunked") in headers else body,
            self.timeout if isinstance(self.timeout, (int, float)) else None,
        )

    def makefile(self, *_: Any, **__: Any) -> io.BytesIO:
        request = self._request()
        try:
            is_for_cluster = urlsplit(request.url).hostname in _API_SERVER_NAMES
            response: Response = _api_server.serve(request) if is_for_cluster else current().send(request)
        except Error as error:
            raise RequestFailed(error) from None
        dropped = _CONNECTION_HEADERS - ({"content-length"} if request.method == "HEAD" else set())
        headers = [it for it in response.headers if it[0].lower() not in dropped] + [("connection", "close")]
        if request.method != "HEAD":
            headers.append(("content-length", str(len(response.body))))
        lines = [f"HTTP/1.1 {response.status} {_PHRASES.get(response.status, '')}", *map(": ".join, headers), "\r\n"]
        return io.BytesIO("\r\n".join(lines).encode() + response.body)


def _connect(scheme: str) -> Callable[[Any], None]:
    def connect(connection: Any) -> None:
        host, port = connection.host, connection.port
        if connection._tunnel_host:
            host, port = connection._tunnel_host, connection._tunnel_port
        if getattr(connection, "cert_file", None) and host not in _API_SERVER_NAMES:
            raise RequestFailed("a hook cannot use a client certificate")
        host = f"[{host}]" if ":" in host and not host.startswith("[") else host
        suffix = "" if port in (None, connection.default_port) else f":{port}"
        connection.sock = _Exchange(f"{scheme}://{host}{suffix}", connection.timeout)
        # urllib3 warns otherwise. The host always verifies the server.
        connection.is_verified = True

    return connect


def _connections(module: Any) -> Replacements:
    return [
        (module.HTTPConnection, "connect", _connect("http")),
        (module.HTTPSConnection, "connect", _connect("https")),
    ]


def _in_cluster_config(module: Any) -> Replacements:
    def load(loader: Any) -> None:
        loader.host, loader.ssl_ca_cert, loader.token = f"https://{API_SERVER}", None, None
        loader._try_refresh_token = False

    return [(module.InClusterConfigLoader, "_load_config", load)]


# What to replace in each module.
ADAPTERS: dict[str, Callable[[Any], Replacements]] = {
    "http.client": _connections,
    "urllib3.connection": _connections,
    "kubernetes.config.incluster_config": _in_cluster_config,
}
