"""Plays a step, and waits until the application works again."""

from collections.abc import Iterator

from . import accidents, application, modes, operations
from .commands import expect, say, wait_for
from .history import History, Revision
from .plan import Event, Step


def play(step: Step, history: History) -> None:
    events = [step.event, *step.meanwhile]
    started = []
    for event in events:
        progress = prepare(event, step.version, history)
        next(progress)
        say(f"  started: {event.value}")
        started.append(progress)
    for progress in started:
        next(progress, None)
    settle(history)

    before, after = history.revisions[-2:]
    if Event.ROTATION in events:
        expect(after.password != before.password, "the rotation has not changed the password")
    else:
        expect(after.password == before.password, "the password has changed without a rotation")


def prepare(event: Event, version: str, history: History) -> Iterator[None]:
    match event:
        case Event.UPGRADE:
            return operations.upgrade(history, version)
        case Event.CRASH:
            return operations.crash(history, version)
        case Event.FAILED_MIGRATION:
            return operations.fail_migration(history, version)
        case Event.MAINTENANCE:
            return modes.maintain()
        case Event.PAUSE:
            return modes.pause(version)
        case Event.ROLLBACK:
            return operations.roll_back(history)
        case Event.ROTATION:
            return operations.run_action("rotate-password")
        case Event.BACKUP:
            return operations.back_up(history)
        case Event.OPERATOR_UPGRADE:
            return operations.upgrade_operator()
        case Event.KILL:
            return accidents.kill_leader()
        case Event.RESTART:
            return accidents.restart_api_server()
        case Event.STALL:
            return accidents.stall_leader()
        case Event.DELETE_ENV:
            return accidents.delete_secret("env")
        case Event.DELETE_CREDENTIALS:
            return accidents.delete_secret("credentials")
        case Event.TYPO:
            return accidents.mistype_setting()


def settle(history: History) -> None:
    revision = wait_for(f"{history.version} to run with the current password", lambda: running(history.version))
    history.revisions.append(revision)
    rows = len(application.journal("rows"))
    wait_for("another row", lambda: len(application.journal("rows")) > rows)
    say(f"  {revision.version} runs as revision {revision.number}; {rows} rows")


def running(version: str) -> Revision | None:
    """Judges by the objects, not by the Application's status."""
    clients = application.clients()
    if [application.version_of(client) for client in clients] != [version]:
        return None
    number, status = max(application.revisions().items())
    if status != "deployed":
        return None
    password = application.password()
    if password not in application.database_url_of(clients[0]):
        return None
    return Revision(number, version, password)
