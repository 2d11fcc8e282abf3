"""Maintenance mode and a pause. Each yields when it has begun, and ends it after the other events of its step."""

import time
from collections.abc import Iterator

from . import application
from .application import PREFIX
from .commands import expect, get, kubectl, wait_for

DATABASE = f"{PREFIX}-database"
MAINTENANCE_LABEL = "maintenance.deckhouse.io/no-resource-reconciliation"


def maintain() -> Iterator[None]:
    """Stops the database by hand, and then turns maintenance mode on."""
    kubectl("scale", "statefulset", DATABASE, "--replicas=0")
    wait_for("the admission of maintenance mode", lambda: application.edit({"maintenance": "NoResourceReconciliation"}))
    wait_for("the label", lambda: MAINTENANCE_LABEL in get("statefulset", DATABASE)["metadata"]["labels"])
    yield
    time.sleep(application.QUIET_SECONDS)
    expect(get("statefulset", DATABASE)["spec"]["replicas"] == 0, "maintenance mode has started the database")
    wait_for("the end of maintenance mode", lambda: application.edit({"maintenance": None}))
    wait_for("the database", lambda: application.sql("SELECT 1"))


def pause(version: str) -> Iterator[None]:
    """Pauses during the migration of this version, which has to finish."""
    wait_for("the admission of the pause", lambda: application.edit({"paused": True}))
    wait_for("the pause", lambda: application.status()["summary"]["state"] == "Paused")
    yield
    wait_for("the end of the migration", lambda: f"finished {version}" in application.journal("migrations"))
    time.sleep(application.QUIET_SECONDS)
    running = [application.version_of(client) for client in application.clients()]
    expect(version not in running, "the upgrade has gone on during the pause")
    wait_for("the end of the pause", lambda: application.edit({"paused": None}))
