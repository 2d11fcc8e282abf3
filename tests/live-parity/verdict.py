"""Turns the recordings of one chart into findings, and into refusals that a reader has to judge."""

from collections.abc import Iterable, Iterator

from audit import Write
from control_plane import Object
from differences import RandomFields, differences
from plans import unplanned
from steps import STEPS, Step

# The name of a step, and a text.
Remark = tuple[str, str]

POD_SECURITY = "[PodSecurityNotGranted]"
DATA_LOSS = "[ApprovalRequired]"
GUARDS = (POD_SECURITY, DATA_LOSS, "[GeneratedValuesLost]")


def went_as_intended(step: Step, result: Object) -> bool:
    """A step has to fail if a workload stayed unready, and to succeed otherwise."""
    return bool(result["attempts"][-1]["error"]) == bool(step.holds_workloads and result["held"])


def passed_steps(recording: Object) -> list[Step]:
    return [step for step in STEPS if step.name in recording and went_as_intended(step, recording[step.name])]


def failures(recording: Object) -> Iterator[Remark]:
    for step in STEPS:
        if step.name in recording and not went_as_intended(step, recording[step.name]):
            yield step.name, recording[step.name]["attempts"][-1]["error"] or "it succeeded with an unready workload"


def is_guard(error: str) -> bool:
    return any(guard in error for guard in GUARDS)


def refusals(ours: Object) -> Iterator[Remark]:
    for name, result in ours.items():
        yield from ((name, attempt["error"]) for attempt in result["attempts"] if is_guard(attempt["error"]))


def compared_steps(helm: Object, ours: Object) -> list[str]:
    return [name for name in ours if "objects" in ours[name] and "objects" in helm[name]]


def findings(helm: Object, ours: Object, random: RandomFields) -> Iterator[Remark]:
    yield from ((name, error) for name, error in failures(ours) if not is_guard(error))
    for name, result in ours.items():
        for attempt in result["attempts"]:
            writes = [Write(*write) for write in attempt["writes"]]
            yield from ((name, line) for line in unplanned(attempt["output"], writes))
    for name in compared_steps(helm, ours):
        yield from ((name, line) for line in differences(helm[name]["objects"], ours[name]["objects"], random))


def lines(remarks: Iterable[Remark]) -> list[str]:
    """One line for each text, with all its steps."""
    steps: dict[str, list[str]] = {}
    for name, text in dict.fromkeys(remarks):
        steps.setdefault(text, []).append(name)
    return [f"{', '.join(names)}: {text}" for text, names in steps.items()]
