"""Plays the steps of one chart with one program, and records what happens."""

import contextlib
from pathlib import Path

import inventory
import local_operator
import repository
from audit import AuditLog
from bookkeeping import MARKER_PREFIX, OPERATOR_GROUP
from charts import Chart
from control_plane import Client, ControlPlane, Object
from kubelet import Kubelet
from programs import Program, helm
from steps import STEPS, Step
from verdict import DATA_LOSS, POD_SECURITY, went_as_intended

WAIT_SECONDS = 90


def archives(chart: Chart) -> dict[str, list[str]]:
    return {version: [str(archive)] for version, archive in chart.archives.items()}


def is_compared(path: str, item: Object) -> bool:
    is_for_operator = path.startswith(f"/apis/{OPERATOR_GROUP}/") or f"/controllerrevisions/{MARKER_PREFIX}" in path
    return not is_for_operator and "deletionTimestamp" not in item["metadata"]


class Player:
    """A recording has, by name of the step, its `attempts`, whether it `held` a workload, and the live `objects`."""

    def __init__(self, plane: ControlPlane, charts: dict[str, Chart], has_operator: bool, fail_seconds: int) -> None:
        self.plane, self.charts, self.has_operator, self.fail_seconds = plane, charts, has_operator, fail_seconds
        self.client, self.kubelet = Client(plane), Kubelet(plane)
        if has_operator:
            local_operator.install(plane)
        self.builtin = frozenset(inventory.snapshot(self.client))

    def with_helm(self, chart: Chart) -> Object:
        recording = self.play(chart, Program("helm", self.plane.kubeconfig, archives(chart)), list(STEPS))
        inventory.remove_all(self.client, self.builtin)
        return recording

    def with_barbless(self, chart: Chart, path: Path, steps: list[Step], log: Path) -> Object:
        """Starts again with privileged Pods allowed if those are refused, and keeps the refusal."""
        first = self.at_level(chart, path, steps, log, is_privileged=False)
        refused = {name: it["attempts"] for name, it in first.items() if POD_SECURITY in it["attempts"][-1]["error"]}
        if not refused:
            return first
        second = self.at_level(chart, path, steps, log, is_privileged=True)
        for name in refused.keys() & second.keys():
            second[name]["attempts"][:0] = refused[name]
        return second

    def at_level(self, chart: Chart, path: Path, steps: list[Step], log: Path, is_privileged: bool) -> Object:
        sources, flags = archives(chart), ["--yes", *chart.barbless_flags]
        # The operator stops before the cleanup, which it would otherwise undo.
        with contextlib.ExitStack() as stack:
            if self.has_operator:
                stack.enter_context(local_operator.start(self.plane, path, is_privileged, log))
                sources = stack.enter_context(repository.serve(self.plane, chart))
            elif is_privileged:
                flags.append("--pod-security=privileged")
            program = Program(str(path), self.plane.barbless_kubeconfig, sources, flags, ["--yes", "--allow-data-loss"])
            recording = self.play(chart, program, steps)
        inventory.remove_all(self.client, self.builtin)
        return recording

    def play(self, chart: Chart, program: Program, steps: list[Step]) -> Object:
        for name in chart.requires:
            other = self.charts[name]
            archive = str(other.archives["new"])
            helm(self.plane, "install", name, archive, "-n", name, "--create-namespace", *other.flags)
        existing = inventory.snapshot(self.client)
        audit = AuditLog(self.plane.audit_log, existing)
        recording: Object = {}
        passed: set[str] = set()
        for step in steps:
            if step.needs and step.needs not in passed:
                continue
            result = recording[step.name] = self.play_step(chart, program, step, audit)
            if went_as_intended(step, result):
                passed.add(step.name)
            # After a step that failed or was skipped, the objects of the two programs are no longer comparable.
            if len(passed) == STEPS.index(step) + 1:
                live = inventory.snapshot(self.client, frozenset(existing), audit.resources)
                result["objects"] = {path: item for path, item in live.items() if is_compared(path, item)}
            # A write after the end of a command counts for that command.
            result["attempts"][-1]["writes"] += audit.take_writes()
        return recording

    def play_step(self, chart: Chart, program: Program, step: Step, audit: AuditLog) -> Object:
        def attempt(*flags: str) -> Object:
            timeout = f"--timeout={self.fail_seconds if step.holds_workloads else WAIT_SECONDS}s"
            return {**program.attempt(chart, step, [timeout, *flags]), "writes": audit.take_writes()}

        self.kubelet.hold_workloads(step.holds_workloads)
        attempts = [attempt()]
        if DATA_LOSS in attempts[0]["error"] and step.verb != "uninstall":
            attempts.append(attempt("--allow-data-loss"))
        return {"attempts": attempts, "held": self.kubelet.has_held}
