"""Reads and edits the Application, its objects, its database and the journal."""

import base64
import json
from typing import Any

from . import node
from .commands import get, kubectl

NAME = "reader"
PREFIX = f"d8a-{NAME}"
JOURNAL = f"{node.VOLUMES}/journal"
# How long the operator has to leave something alone. It would repair twice in this time, or retry.
QUIET_SECONDS = 50


def status() -> Any:
    return get("application", NAME).get("status", {})


def edit(spec: object) -> str:
    return kubectl("patch", "application", NAME, "--type=merge", "--patch", json.dumps({"spec": spec}))


def actions() -> dict[str, Any]:
    return {action["id"]: action for action in status().get("actions", [])}


def secret(suffix: str, key: str) -> str:
    return base64.b64decode(get("secret", f"{PREFIX}-{suffix}")["data"][key]).decode()


def password() -> str:
    return secret("credentials", "database")


def revisions() -> dict[int, str]:
    """The status of each release record."""
    labels = [record["metadata"]["labels"] for record in get("secrets", "--selector=owner=helm,version")["items"]]
    return {int(label["version"]): label["status"] for label in labels}


def clients() -> list[Any]:
    return list(get("pods", "--selector=app.kubernetes.io/component=web")["items"])


def version_of(client: Any) -> str:
    return str(client["spec"]["containers"][0]["command"][1])


def database_url_of(client: Any) -> str:
    return kubectl("exec", client["metadata"]["name"], "--", "sh", "-c", 'echo "$DATABASE_URL"')


def journal(name: str) -> list[str]:
    return node.shell(f"cat {JOURNAL}/{name}").splitlines()


def sql(statement: str, connection: str = "hostaddr='' user=miniflux") -> list[str]:
    """By default it uses the Unix socket, which needs no password."""
    command = ["psql", "-X", "--no-align", "--tuples-only", "--no-password", "--command", statement, connection]
    return kubectl("exec", f"{PREFIX}-database-0", "--", *command).splitlines()
