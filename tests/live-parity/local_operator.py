"""Runs the Barbless operator as a local process on loopback."""

import contextlib
import json
import os
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import yaml
from control_plane import Client, ControlPlane
from programs import helm

NAMESPACE = "barbless-system"
CHART = Path(__file__).resolve().parents[2] / "deploy/chart"
START_SECONDS = 120


def install(plane: ControlPlane) -> None:
    values = "image.repository=none,grantApproved=true,webhook.enabled=false,rbac.clusterAddons=true"
    helm(plane, "install", "barbless", str(CHART), "-n", NAMESPACE, "--create-namespace", "--set", values)


def has_started(client: Client) -> bool:
    leases = client.request("GET", f"/apis/coordination.k8s.io/v1/namespaces/{NAMESPACE}/leases")["items"]
    secrets = client.request("GET", f"/api/v1/namespaces/{NAMESPACE}/secrets")["items"]
    is_leading = any("barbless.dev/secure-port" in lease["metadata"].get("annotations", {}) for lease in leases)
    return is_leading and any(secret["metadata"]["name"] == "barbless-record-key" for secret in secrets)


@contextlib.contextmanager
def start(plane: ControlPlane, program: Path, is_privileged: bool, log: Path) -> Iterator[None]:
    client = Client(plane)
    config_map = client.request("GET", f"/api/v1/namespaces/{NAMESPACE}/configmaps/barbless")
    configuration = yaml.safe_load(config_map["data"]["config.yaml"])
    if is_privileged:
        configuration["grants"][0]["podSecurity"] = "privileged"
    with contextlib.ExitStack() as stack:
        folder = Path(stack.enter_context(tempfile.TemporaryDirectory(dir=plane.folder)))
        (folder / "config.yaml").write_text(json.dumps(configuration))
        command = [str(program), "operator", "-n", NAMESPACE, "--secure-listen=127.0.0.1:0"]
        command += [f"--config={folder / 'config.yaml'}", f"--data-dir={folder / 'data'}"]
        environment = {**os.environ, "KUBECONFIG": str(plane.barbless_kubeconfig)}
        output = stack.enter_context(log.open("w"))
        process = stack.enter_context(subprocess.Popen(command, env=environment, stdout=output, stderr=output))
        stack.callback(process.kill)
        deadline = time.monotonic() + START_SECONDS
        while not has_started(client):
            if process.poll() is not None or time.monotonic() > deadline:
                raise RuntimeError("the operator did not start:\n" + log.read_text()[-2000:])
            time.sleep(0.5)
        yield
