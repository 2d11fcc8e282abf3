"""A disposable Kubernetes control plane on loopback, and a client for it."""

import contextlib
import http.client
import json
import secrets
import socket
import ssl
import subprocess
import tempfile
import time
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Object = dict[str, Any]

START_SECONDS = 600
BARBLESS_USER = "barbless"
# No workload controller runs, so the only Pods and Jobs are those of the charts.
CONTROLLERS = "garbage-collector-controller,persistentvolumeclaim-protection-controller,serviceaccount-controller"


class ApiError(Exception):
    def __init__(self, status: int, message: str) -> None:
        super().__init__(message)
        self.status = status


@dataclass(frozen=True)
class ControlPlane:
    folder: Path
    port: int
    token: str

    @property
    def kubeconfig(self) -> Path:
        return self.folder / "kubeconfig"

    @property
    def barbless_kubeconfig(self) -> Path:
        return self.folder / "barbless-kubeconfig"

    @property
    def audit_log(self) -> Path:
        return self.folder / "audit.log"


class Client:
    """One connection to the API server. Each thread needs its own."""

    def __init__(self, plane: ControlPlane) -> None:
        tls = ssl.create_default_context(cafile=plane.folder / "server.crt")
        self.connection = http.client.HTTPSConnection("127.0.0.1", plane.port, context=tls, timeout=120)
        self.token = plane.token

    def send(self, method: str, path: str, body: Object | None, accept: str) -> http.client.HTTPResponse:
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {self.token}", "Accept": accept, "Content-Type": kind}
        data = None if body is None else json.dumps(body)
        try:
            self.connection.request(method, path, data, headers)
            response = self.connection.getresponse()
        except (OSError, http.client.HTTPException):
            # The server closes idle connections.
            self.connection.close()
            self.connection.request(method, path, data, headers)
            response = self.connection.getresponse()
        if response.status >= 300:
            raise ApiError(response.status, f"{method} {path}: {response.read().decode()[:300]}")
        return response

    def request(self, method: str, path: str, body: Object | None = None, accept: str = "application/json") -> Object:
        answer: Object = json.load(self.send(method, path, body, accept))
        return answer

    def watch(self, path: str) -> Iterator[Object]:
        """The current objects of a collection, then each new version, for one minute."""
        for line in self.send("GET", f"{path}?watch=true&timeoutSeconds=60", None, "application/json"):
            event = json.loads(line)
            if event["type"] in ("ADDED", "MODIFIED"):
                yield event["object"]


@contextlib.contextmanager
def start() -> Iterator[ControlPlane]:
    """Runs etcd, kube-apiserver and kube-controller-manager from PATH."""
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="live-parity-")))
        port, etcd_port, peer_port = free_ports(3)
        plane = ControlPlane(folder, port, secrets.token_hex(16))
        write_configuration(plane)

        def launch(program: str, flags: dict[str, object]) -> subprocess.Popen[bytes]:
            log = stack.enter_context((folder / f"{program}.log").open("w"))
            command = [program, *(f"--{name}={value}" for name, value in flags.items())]
            process = stack.enter_context(subprocess.Popen(command, cwd=folder, stdout=log, stderr=log))
            stack.callback(process.kill)
            return process

        etcd, peer = f"http://127.0.0.1:{etcd_port}", f"http://127.0.0.1:{peer_port}"
        launch("etcd", {
            "data-dir": "etcd", "unsafe-no-fsync": "true", "listen-client-urls": etcd, "advertise-client-urls": etcd,
            "listen-peer-urls": peer, "initial-advertise-peer-urls": peer, "initial-cluster": f"default={peer}",
        })
        server = launch("kube-apiserver", {
            "etcd-servers": etcd, "bind-address": "127.0.0.1", "advertise-address": "127.0.0.1", "secure-port": port,
            "endpoint-reconciler-type": "none", "service-cluster-ip-range": "10.96.0.0/16", "allow-privileged": "true",
            "tls-cert-file": "server.crt", "tls-private-key-file": "server.key", "token-auth-file": "tokens.csv",
            "authorization-mode": "RBAC", "service-account-issuer": f"https://127.0.0.1:{port}",
            "service-account-key-file": "server.key", "service-account-signing-key-file": "server.key",
            "egress-selector-config-file": "egress.json",
            "audit-policy-file": "audit.json", "audit-log-path": plane.audit_log, "audit-log-maxsize": 0,
        })
        wait_until_ready(plane, server)
        launch("kube-controller-manager", {
            "kubeconfig": plane.kubeconfig, "secure-port": 0, "leader-elect": "false", "controllers": CONTROLLERS,
        })
        yield plane


def free_ports(count: int) -> list[int]:
    with contextlib.ExitStack() as stack:
        return [stack.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in range(count)]


def add_administrator(plane: ControlPlane, user: str, token: str, kubeconfig: Path) -> None:
    with (plane.folder / "tokens.csv").open("a") as tokens:
        tokens.write(f"{token},{user},{user},system:masters\n")
    cluster = {"server": f"https://127.0.0.1:{plane.port}", "certificate-authority": str(plane.folder / "server.crt")}
    kubeconfig.touch(0o600)
    kubeconfig.write_text(json.dumps({
        "apiVersion": "v1", "kind": "Config", "current-context": "parity",
        "clusters": [{"name": "parity", "cluster": cluster}],
        "users": [{"name": user, "user": {"token": token}}],
        "contexts": [{"name": "parity", "context": {"cluster": "parity", "user": user}}],
    }))


def write_configuration(plane: ControlPlane) -> None:
    certificate = "req -x509 -newkey rsa:2048 -nodes -subj /CN=server -keyout server.key -out server.crt"
    extensions = ["-addext", "subjectAltName=IP:127.0.0.1", "-addext", "basicConstraints=critical,CA:FALSE"]
    subprocess.run(["openssl", *certificate.split(), *extensions], cwd=plane.folder, check=True, capture_output=True)
    add_administrator(plane, "admin", plane.token, plane.kubeconfig)
    add_administrator(plane, BARBLESS_USER, secrets.token_hex(16), plane.barbless_kubeconfig)
    verbs = ["create", "update", "patch", "delete", "deletecollection"]
    (plane.folder / "audit.json").write_text(json.dumps({
        "apiVersion": "audit.k8s.io/v1", "kind": "Policy", "omitStages": ["RequestReceived"],
        "rules": [
            {"level": "RequestResponse", "verbs": verbs, "users": [BARBLESS_USER]},
            {"level": "Metadata", "verbs": verbs},
        ],
    }))
    # Calls to webhooks and APIServices go to a socket that nothing listens on, so they never leave this machine.
    proxy = {"proxyProtocol": "HTTPConnect", "transport": {"uds": {"udsName": str(plane.folder / "egress.sock")}}}
    (plane.folder / "egress.json").write_text(json.dumps({
        "apiVersion": "apiserver.k8s.io/v1beta1", "kind": "EgressSelectorConfiguration",
        "egressSelections": [{"name": "cluster", "connection": proxy}],
    }))


def wait_until_ready(plane: ControlPlane, server: subprocess.Popen[bytes]) -> None:
    deadline = time.monotonic() + START_SECONDS
    while server.poll() is None and time.monotonic() < deadline:
        with contextlib.suppress(OSError, ApiError):
            Client(plane).send("GET", "/readyz", None, "*/*").read()
            return
        time.sleep(0.5)
    raise RuntimeError("the API server did not start:\n" + (plane.folder / "kube-apiserver.log").read_text()[-2000:])
