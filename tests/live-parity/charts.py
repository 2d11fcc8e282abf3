"""Reads the list of charts."""

import shlex
import sys
from dataclasses import dataclass
from pathlib import Path

REQUIRES = "requires="
BARBLESS_ONLY = "barbless:"


@dataclass(frozen=True)
class Chart:
    name: str
    archives: dict[str, Path]
    origin: str
    flags: list[str]
    barbless_flags: list[str]
    requires: list[str]


def read_list(path: Path) -> dict[str, Chart]:
    charts = {}
    for number, line in enumerate(path.read_text().splitlines(), 1):
        words = shlex.split(line, comments=True)
        if not words:
            continue
        if len(words) < 4:
            sys.exit(f"{path}:{number}: expected a name, two archives and an origin")
        name, old, new, origin, *rest = words
        archives = {"old": (path.parent / old).resolve(), "new": (path.parent / new).resolve()}
        flags = [word for word in rest if not word.startswith((REQUIRES, BARBLESS_ONLY))]
        barbless_flags = [word.removeprefix(BARBLESS_ONLY) for word in rest if word.startswith(BARBLESS_ONLY)]
        requires = [word.removeprefix(REQUIRES) for word in rest if word.startswith(REQUIRES)]
        charts[name] = Chart(name, archives, origin, flags, barbless_flags, requires)
    for chart in charts.values():
        missing = [str(archive) for archive in chart.archives.values() if not archive.is_file()]
        if missing := missing + [name for name in chart.requires if name not in charts]:
            sys.exit(f"{path}: {chart.name}: {', '.join(missing)} not found")
    return charts
