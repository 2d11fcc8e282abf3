"""Acts on the guest itself: its files, processes and network."""

import base64
import os
import select
import socket
import ssl

from .commands import TIMEOUT_SECONDS, CommandError, create, expect, get, kubectl

VOLUMES = "/volumes/database"
# In the guest: see guest/init.
SHELL_ADDRESS = "127.0.0.1:2323"
# Without `restrict`, QEMU connects this address to the loopback interface of this machine.
QEMU_HOST = "10.0.2.2"


def shell(script: str, stdin: bytes = b"") -> str:
    """Runs a script as root. This is much faster than `kubectl exec`, and needs no API server."""
    pki = os.environ["NODE_PKI"]
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.load_verify_locations(f"{pki}/ca.crt")
    tls.load_cert_chain(f"{pki}/api.crt", f"{pki}/api.key")
    # On one line, so that the shell has read all of it when it exits.
    command = f"echo {base64.b64encode(stdin).decode()} | base64 -d | (set -e; {script}); echo status=$?; exit\n"
    try:
        plain = socket.create_connection(("127.0.0.1", int(os.environ["NODE_PROXY_PORT"])), TIMEOUT_SECONDS)
        with tls.wrap_socket(plain, server_hostname="127.0.0.1") as proxy, proxy.makefile("rb") as response:
            proxy.sendall(f"CONNECT {SHELL_ADDRESS} HTTP/1.0\r\n\r\n".encode())
            while response.readline().strip():
                pass
            proxy.sendall(command.encode())
            output = response.read().decode(errors="replace")
    except OSError as error:
        raise CommandError(f"{script}: {error}") from error
    if not output.endswith("status=0\n"):
        raise CommandError(f"{script}: {output}")
    return output.removesuffix("status=0\n").strip()


def create_volume(name: str, namespace: str, claim: str) -> None:
    shell(f"mkdir -p {VOLUMES}/{name}")
    any_node = {"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]}
    spec = {
        "storageClassName": "local",
        "capacity": {"storage": "8Gi"},
        "accessModes": ["ReadWriteOnce"],
        "claimRef": {"namespace": namespace, "name": claim},
        "local": {"path": f"{VOLUMES}/{name}"},
        "nodeAffinity": {"required": {"nodeSelectorTerms": [any_node]}},
    }
    metadata = {"name": name, "labels": {"test": "database"}}
    create({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": metadata, "spec": spec})


def delete_volumes() -> None:
    kubectl("delete", "persistentvolumes", "--selector=test=database")
    shell(f"rm -rf {VOLUMES}")


def process_of(container_id: str) -> int:
    name = container_id.removeprefix("containerd://")
    return int(shell(f"cat /run/containerd/io.containerd.runtime.v2.task/k8s.io/{name}/init.pid"))


def stall_connections(process: int, address: str) -> int:
    """Drops all packets of a Pod's open connections to the API server, and returns their number. New ones work."""
    # 01BB is port 443, and the state 01 is ESTABLISHED.
    sockets = shell(f"""awk '$3 ~ /:01BB$/ && $4 == "01" {{print $2}}' /proc/{process}/net/tcp""").split()
    rules = ["*mangle"]
    for local in sockets:
        port = int(local.split(":")[1], 16)
        rules.append(f"-A FORWARD -p tcp -s {address} --sport {port} -j DROP")
        rules.append(f"-A FORWARD -p tcp -d {address} --dport {port} -j DROP")
    rules.append("COMMIT\n")
    shell("iptables-restore --noflush", stdin="\n".join(rules).encode())
    return len(sockets)


def dropped_packets() -> int:
    return int(shell("""iptables -t mangle -nvxL FORWARD | awk '$3 == "DROP" {sum += $1} END {print sum + 0}'"""))


def end_stalls() -> None:
    shell("iptables -t mangle -F FORWARD")


def check_isolation() -> None:
    """The guest reaches the API server, but not a listener of this test beside it."""
    endpoints = get("endpointslice", "kubernetes", namespace="default")
    control_plane = endpoints["endpoints"][0]["addresses"][0]
    expect(reaches(control_plane, endpoints["ports"][0]["port"]), "the probe does not reach the API server")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        for address in (QEMU_HOST, control_plane):
            has_connected = reaches(address, listener.getsockname()[1])
            pending, _, _ = select.select([listener], [], [], 0)
            expect(not has_connected and not pending, f"the guest reaches this machine through {address}")


def reaches(address: str, port: int) -> bool:
    return shell(f"if socat -u /dev/null TCP:{address}:{port},connect-timeout=5; then echo yes; fi") == "yes"
