"""The final checks. Each returns what it has found, and has a fault that must make it fail."""

from collections.abc import Callable
from dataclasses import dataclass

from . import application, node
from .application import sql
from .commands import TIMEOUT_FLAG, CommandError, barbless, create, expect, get, kubectl, wait_for
from .history import History


@dataclass
class Check:
    name: str
    verify: Callable[[History], str]
    inject_fault: Callable[[History], None]


def verify_rows(_: History) -> str:
    return expect_rows(set(application.journal("rows")))


def expect_rows(expected: set[str]) -> str:
    expect(expected, "no row was acknowledged")
    missing = sorted(expected - set(sql("SELECT id FROM entries")))
    expect(not missing, f"{len(missing)} of {len(expected)} rows are missing, such as {missing[:3]}")
    return f"all {len(expected)} rows are there"


def delete_row(_: History) -> None:
    row = application.journal("rows")[0]
    sql(f"DELETE FROM entries WHERE id = '{row}'")


def verify_migrations(history: History) -> str:
    expected = []
    for version in history.migrations:
        starts = 2 if version in history.failed_migrations else 1
        expected += [f"started {version}"] * starts + [f"finished {version}"]
    journal = application.journal("migrations")
    expect(journal == expected, f"the migrations have not run once for each request: {journal}")
    tables = set(sql("SELECT tablename FROM pg_tables WHERE tablename LIKE 'migration %'"))
    expect(tables == {f"migration {version}" for version in history.migrations}, f"the database has {tables}")
    return f"each of {len(tables)} has succeeded once"


def repeat_migration(history: History) -> None:
    spec = next(iter(history.migrations.values()))
    create({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "repeat"}, "spec": spec})
    wait_for("the second run to fail", lambda: get("pod", "repeat")["status"]["phase"] == "Failed")
    expect("already exists" in kubectl("logs", "repeat"), "the second run has failed for another reason")


def verify_backup(history: History) -> str:
    sql("TRUNCATE entries")
    barbless("run", application.NAME, "restore", TIMEOUT_FLAG)
    return expect_rows(history.backed_up_rows)


def replace_last_backup_by_first(_: History) -> None:
    dumps = node.shell(f"ls {node.VOLUMES}/backups/*.dump").split()
    node.shell(f"cat {dumps[0]} >{dumps[-1]}")


def verify_password(history: History) -> str:
    password = application.password()
    expect(logs_in(f"user=miniflux password={password}"), "the password of the Secret credentials does not log in")
    expect(logs_in(application.secret("env", "databaseUrl")), "the URL of the Secret env does not log in")
    replaced = {revision.password for revision in history.revisions} - {password}
    for earlier in replaced:
        expect(not logs_in(f"user=miniflux password={earlier}"), "a replaced password still logs in")
    return f"it logs in, and {len(replaced)} earlier ones do not"


def logs_in(connection: str) -> bool:
    try:
        sql("SELECT 1", connection)
    except CommandError as error:
        if "password authentication failed" in str(error):
            return False
        raise
    return True


def change_password(_: History) -> None:
    sql("ALTER ROLE miniflux PASSWORD 'in no Secret'")


# In this order, neither the restore nor a fault affects a later check.
CHECKS = [
    Check("rows", verify_rows, delete_row),
    Check("migrations", verify_migrations, repeat_migration),
    Check("backup", verify_backup, replace_last_backup_by_first),
    Check("password", verify_password, change_password),
]
