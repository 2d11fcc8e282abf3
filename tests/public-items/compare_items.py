"""Compares a list of public Rust items with the checked-in one, and with those of the releases.

Usage: compare_items.py LISTED CURRENT RELEASED...
"""

from __future__ import annotations

import difflib
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from signatures import UNNAMED

PATH = re.compile(r"\w+(?:::\w+)+")


class PublicItems:
    """A list, against which lines of an older list are checked."""

    def __init__(self, lines: list[str]) -> None:
        uses = (line.removeprefix("use ").split(" = ") for line in lines if line.startswith("use "))
        self.shortest_paths = {path: shortest for path, shortest in uses}
        self.lines = {part for line in lines for part in split_traits(line)}
        self.shortened_lines = {self._shorten(line) for line in self.lines}
        self.described_paths = {path for line in lines for path in PATH.findall(line)[:1]}

    def missing(self, released: list[str]) -> list[str]:
        """The released lines that no longer hold."""
        return [part for line in released for part in split_traits(line) if not self._holds(part)]

    def _holds(self, released: str) -> bool:
        if released in self.lines:
            return True
        if released.startswith(("mod ", "macro ")):
            return False
        line = self._shorten(released)
        if line in self.shortened_lines:
            return True
        if line.startswith("use "):
            path, shortest = line.removeprefix("use ").split(" = ")
            return path == shortest and path in self.described_paths
        if line.startswith("required "):
            # A required item can get a default.
            start = line[: line.index("{")]
            return any(braced(it) <= braced(line) for it in self.lines if it.startswith(start))
        if UNNAMED in line:
            # A type without a public path can get one.
            pattern = re.compile(r"(?:\w+::)+".join(map(re.escape, line.split(UNNAMED))))
            return any(pattern.fullmatch(it) for it in self.lines)
        return False

    def _shorten(self, line: str) -> str:
        """Replaces each path by the one under which this list describes the item."""

        def shorten(match: re.Match[str]) -> str:
            if match[0] in self.shortest_paths:
                return self.shortest_paths[match[0]]
            # It can also be a member of a type, or a field of a variant.
            segments = match[0].split("::")
            for length in range(len(segments) - 1, 1, -1):
                if parent := self.shortest_paths.get("::".join(segments[:length])):
                    return "::".join([parent, *segments[length:]])
            return match[0]

        return PATH.sub(shorten, line)


def split_traits(line: str) -> Iterator[str]:
    if line.startswith("traits "):
        type_, traits = line.removeprefix("traits ").rsplit(": ", 1)
        yield from (f"impl {trait} for {type_}" for trait in traits.split(" + "))
    else:
        yield line


def braced(line: str) -> set[str]:
    return set(re.findall(r"\w+", line[line.index("{") :]))


def problems(listed: list[str], current: Path, releases: list[Path]) -> Iterator[str]:
    items = PublicItems(listed)
    for release in releases:
        if missing := items.missing(release.read_text().splitlines()):
            yield "\n  ".join([f"these items of {release} are gone or changed; restore and deprecate them:", *missing])
    checked_in = current.read_text().splitlines()
    if checked_in != listed:
        changes = list(difflib.unified_diff(checked_in, listed, n=0, lineterm=""))[2:]
        heading = f"{current} is stale; run `tests/public-items/run --update` and commit it:"
        yield "\n  ".join([heading, *(line for line in changes if not line.startswith("@@"))])


def main(arguments: list[str]) -> int:
    listed, current, *releases = map(Path, arguments)
    found = list(problems(listed.read_text().splitlines(), current, releases))
    for problem in found:
        print(f"error: {problem}", file=sys.stderr)
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
