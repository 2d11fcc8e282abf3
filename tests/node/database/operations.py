"""The events that a user asks for. Like all events, each yields when it is under way, and then waits for its result."""

import os
import subprocess
import time
from collections.abc import Iterator

from . import application, node, replicas
from .application import JOURNAL, NAME, PREFIX
from .commands import NAMESPACE, TIMEOUT_FLAG, CommandError, barbless, expect, get, say, wait_for
from .history import History


def upgrade(history: History, version: str) -> Iterator[None]:
    """Yields while the migration's transaction is open."""
    node.shell(f"touch {JOURNAL}/hold")
    # The example takes a backup before an upgrade.
    history.backed_up_rows = set(application.journal("rows"))
    set_version(history, version)

    def has_started() -> bool:
        job = get("job", f"{PREFIX}-migrate")
        template = job["spec"]["template"]
        if application.version_of(template) != version:
            return False
        history.migrations[version] = template["spec"]
        return f"started {version}" in application.journal("migrations")

    wait_for(f"the migration of {version}", has_started)
    yield
    node.shell(f"rm {JOURNAL}/hold")


def crash(history: History, version: str) -> Iterator[None]:
    """Yields while the client of the new version keeps crashing."""
    for _ in upgrade(history, version):
        pass

    def has_crashed() -> bool:
        pods = [pod for pod in application.clients() if application.version_of(pod) == version]
        return any(status["restartCount"] for pod in pods for status in pod["status"].get("containerStatuses", []))

    wait_for(f"a crash of {version}", has_crashed)
    yield


def fail_migration(history: History, version: str) -> Iterator[None]:
    """Yields when the migration has failed. It must run again only after `barbless retry`."""
    node.shell(f"touch {JOURNAL}/fail")
    for _ in upgrade(history, version):
        pass
    history.failed_migrations.add(version)
    wait_for("the failure of the migration", lambda: get("job", f"{PREFIX}-migrate")["status"].get("failed"))
    node.shell(f"rm {JOURNAL}/fail")
    yield
    wait_for("the end of the retries", lambda: "RetriesExceeded" in str(application.status()))
    wait_for("a leader", replicas.leader)
    time.sleep(application.QUIET_SECONDS)
    starts = application.journal("migrations").count(f"started {version}")
    expect(starts == 1, f"the failed migration has started {starts} times")
    wait_for("the request of a retry", lambda: barbless("retry", NAME) or True)


def roll_back(history: History) -> Iterator[None]:
    target = next(revision for revision in reversed(history.revisions) if revision.version != history.version)
    try:
        barbless("rollback", NAME, str(target.number), "--yes")
        history.version = target.version
    except CommandError as error:
        if "RollbackUndoesRotation" not in str(error) or target.password == application.password():
            raise
        say("  the rollback would undo a rotation and is refused: setting the version, as the error advises")
        set_version(history, target.version)
    yield


def set_version(history: History, version: str) -> None:
    wait_for(f"the admission of {version}", lambda: application.edit({"packageVersion": version}))
    history.version = version


def back_up(history: History) -> Iterator[None]:
    history.backed_up_rows = set(application.journal("rows"))
    yield from run_action("backup")


def run_action(name: str) -> Iterator[None]:
    """Yields when the operator has stored the request. The command is gone by then."""
    earlier = set(application.actions())

    def stored_request() -> str | None:
        return next((key for key in application.actions() if key not in earlier), None)

    def request() -> str | None:
        command = [os.environ["BARBLESS"], "run", f"{NAMESPACE}/{NAME}", name, TIMEOUT_FLAG]
        with subprocess.Popen(command, stdout=subprocess.DEVNULL) as process:
            try:
                wait_for(f"an answer to {name}", lambda: stored_request() or process.poll() is not None)
            finally:
                process.kill()
        return wait_for(f"the status of {name}", stored_request) if process.returncode == 0 else stored_request()

    # The command fails while there is no leader.
    key = wait_for(f"the operator to accept {name}", lambda: stored_request() or request())
    yield
    wait_for(f"the end of {name}", lambda: application.actions().get(key, {}).get("phase") in ("Succeeded", "Failed"))
    result = application.actions()[key]
    expect(result["phase"] == "Succeeded", f"the action has failed: {result}")


def upgrade_operator() -> Iterator[None]:
    replicas.upgrade()
    yield
    wait_for("the new operator", lambda: replicas.both_run(os.environ["IMAGE"]))
