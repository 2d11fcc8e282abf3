"""The commands that both programs run for each chart."""

from dataclasses import dataclass


@dataclass(frozen=True)
class Step:
    name: str
    verb: str
    # The key of the chart's archive.
    version: str = ""
    arguments: tuple[str, ...] = ()
    # The step is skipped unless that one has succeeded.
    needs: str = ""
    release_suffix: str = ""
    holds_workloads: bool = False


ATOMIC = ("--install", "--atomic", "--create-namespace")
STEPS = (
    Step("failed install", "upgrade", "old", ATOMIC, holds_workloads=True),
    Step("install", "upgrade", "old", ATOMIC),
    Step("unchanged upgrade", "upgrade", "old", needs="install"),
    Step("upgrade", "upgrade", "new", needs="install"),
    # Without --wait, Barbless only asks the operator for the rollback.
    Step("rollback", "rollback", arguments=("1", "--wait"), needs="upgrade"),
    Step("uninstall", "uninstall", needs="install"),
    Step("reinstall", "install", "new", needs="uninstall"),
    Step("second release", "install", "new", needs="install", release_suffix="-two"),
)
