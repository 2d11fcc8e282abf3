"""The events that nobody wants. Like all events, each yields once it has happened, and then waits for its result."""

import os
import signal
from collections.abc import Iterator
from pathlib import Path

from . import application, node, replicas
from .commands import CommandError, Failure, get, kubectl, wait_for


def kill_leader() -> Iterator[None]:
    killed = wait_for("a leader", replicas.leader)
    node.shell(f"kill -KILL {node.process_of(killed.container_id)}")
    yield
    wait_for("another leader", lambda: replicas.leader() not in (None, killed))
    wait_for("two replicas", lambda: replicas.both_run(killed.image))


def restart_api_server() -> Iterator[None]:
    pid_file = Path(os.environ["API_SERVER_PID_FILE"])
    killed = pid_file.read_text()
    os.kill(int(killed), signal.SIGKILL)
    wait_for("another API server", lambda: pid_file.read_text() != killed and kubectl("get", "--raw=/readyz"))
    yield


def stall_leader() -> Iterator[None]:
    def stall() -> int:
        leader = wait_for("a leader", replicas.leader)
        return node.stall_connections(node.process_of(leader.container_id), leader.address)

    dropped = node.dropped_packets()
    wait_for("a connection of the leader", stall)
    yield
    wait_for("a dropped packet", lambda: node.dropped_packets() > dropped)


def delete_secret(suffix: str) -> Iterator[None]:
    name = f"{application.PREFIX}-{suffix}"
    kubectl("delete", "secret", name, "--wait=false")
    yield
    wait_for(f"the Secret {name}", lambda: get("secret", name))


def mistype_setting() -> Iterator[None]:
    def is_rejected() -> bool:
        try:
            application.edit({"settings": {"logLevle": "debug"}})
        except CommandError as error:
            if "UnknownKey" in str(error):
                return True
            raise
        raise Failure("a mistyped setting was admitted")

    wait_for("the webhook's answer", is_rejected)
    yield
