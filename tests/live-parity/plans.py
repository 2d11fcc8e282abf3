"""Compares the plan that a command printed with its writes. A plan does not name the namespace of an object."""

import re
from collections.abc import Iterator

from audit import Write

OBJECT_LINE = re.compile(r"  \S+ (?P<word>[a-z ]+) (?P<target>[A-Z]\S*/\S+)(?P<hook> \([^)]* hook\))?")
ACTIONS = {"create": {"create"}, "change": {"change"}, "delete": {"delete"}, "recreate": {"delete", "create"}}


def unplanned(output: str, writes: list[Write]) -> Iterator[str]:
    # A failed installation with --atomic prints a second plan, for the uninstall.
    sections = "".join(re.findall(r"^objects\n((?:  .*\n)*)", output, re.MULTILINE))
    objects = [found for line in sections.splitlines() if (found := OBJECT_LINE.match(line))]
    created = set()
    for action, target, namespace in writes:
        lines = [line for line in objects if line["target"] == target]
        if action == "create":
            created.add((target, namespace))
        # A hook's delete policy may delete what the same command has created.
        is_temporary = (target, namespace) in created and any(line["hook"] for line in lines)
        is_shown = any(action in ACTIONS.get(line["word"], ()) for line in lines)
        if not is_shown and not (action == "delete" and is_temporary):
            shown = ", ".join(line["word"] + (" (hook)" if line["hook"] else "") for line in lines)
            yield f"unplanned {action} of {target}: the plan shows {shown or 'nothing'}"
