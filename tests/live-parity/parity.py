"""Installs, upgrades and rolls back charts with Helm and with Barbless, and compares the live objects after each step.

Each line of LIST is: NAME OLD_ARCHIVE NEW_ARCHIVE ORIGIN [requires=NAME] [barbless:FLAG...] [FLAG...]
Archives are relative to LIST. ORIGIN is only printed. Both programs get the flags that have no prefix, except for the
rollback. `requires` names another line, whose chart Helm installs first.

Exits with 1 if a chart that Helm installs differs. Snapshots and errors are cached by archives, flags and
program; delete a chart's files in the cache to repeat it.
"""

import argparse
import functools
import gzip
import hashlib
import json
import os
import shlex
import signal
import subprocess
import sys
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

import control_plane
import inventory
import kubelet
from control_plane import Client, ControlPlane, Object
from differences import RandomFields, differences

STEPS = ("install", "upgrade", "rollback")
COMMAND_SECONDS = 300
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
        archives = {"install": (path.parent / old).resolve(), "upgrade": (path.parent / new).resolve()}
        flags = [word for word in rest if not word.startswith((REQUIRES, BARBLESS_ONLY))]
        barbless_flags = [word.removeprefix(BARBLESS_ONLY) for word in rest if word.startswith(BARBLESS_ONLY)]
        requires = [word.removeprefix(REQUIRES) for word in rest if word.startswith(REQUIRES)]
        charts[name] = Chart(name, archives, origin, flags, barbless_flags, requires)
    for chart in charts.values():
        missing = [str(archive) for archive in chart.archives.values() if not archive.is_file()]
        if missing := missing + [name for name in chart.requires if name not in charts]:
            sys.exit(f"{path}: {chart.name}: {', '.join(missing)} not found")
    return charts


def digest(*files: Path) -> str:
    return hashlib.sha256(b"".join(hashlib.sha256(file.read_bytes()).digest() for file in files)).hexdigest()


class Comparison:
    def __init__(self, plane: ControlPlane, charts: dict[str, Chart], cache: Path) -> None:
        self.plane, self.charts, self.cache = plane, charts, cache
        self.client = Client(plane)
        self.builtin = frozenset(inventory.snapshot(self.client))
        self.kubernetes = self.client.request("GET", "/version")["gitVersion"]
        self.helm_version = self.run(["helm", "version", "--short"]).strip()

    def run(self, command: list[str]) -> str:
        environment = {**os.environ, "KUBECONFIG": str(self.plane.kubeconfig)}
        return subprocess.run(
            command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=True,
            timeout=COMMAND_SECONDS,
        ).stdout

    def cached(self, chart: Chart, what: str, version: str, compute: Callable[[], Object]) -> Object:
        inputs = [digest(*chart.archives.values()), chart.flags, chart.requires, self.kubernetes, version, STEPS]
        file = self.cache / f"{chart.name}.{what}.{hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]}.json.gz"
        if not file.exists():
            file.write_bytes(gzip.compress(json.dumps(compute()).encode(), compresslevel=1))
        result: Object = json.loads(gzip.decompress(file.read_bytes()))
        return result

    def record(self, chart: Chart, program: list[str], flags: list[str]) -> Object:
        """The live objects after each step, and the error that ended the steps early. Each step gets `flags`."""
        result: Object = {}
        try:
            for name in chart.requires:
                other = self.charts[name]
                archive = str(other.archives["upgrade"])
                self.run(["helm", "install", name, archive, "-n", name, "--create-namespace", *other.flags])
            known = frozenset(inventory.snapshot(self.client)) if chart.requires else self.builtin
            arguments = {
                "install": [str(chart.archives["install"]), "--create-namespace", *chart.flags],
                "upgrade": [str(chart.archives["upgrade"]), *chart.flags],
                "rollback": ["1"],
            }
            for step in STEPS:
                self.run([*program, step, chart.name, *arguments[step], "-n", chart.name, *flags])
                result[step] = inventory.snapshot(self.client, known)
        except subprocess.CalledProcessError as error:
            result["error"] = f"{STEPS[len(result)]} failed: {' '.join((error.stderr or error.stdout).split())[-700:]}"
        except subprocess.TimeoutExpired:
            result["error"] = f"{STEPS[len(result)]} did not end within {COMMAND_SECONDS} s"
        inventory.remove_all(self.client, self.builtin)
        return result

    def by_helm(self, chart: Chart) -> Object:
        return self.cached(chart, "helm", self.helm_version, lambda: self.record(chart, ["nice", "helm"], []))

    def by_barbless(self, chart: Chart, program: Path, version: str) -> Object:
        flags = ["--yes", "--wait=false", *chart.barbless_flags]
        version = " ".join([version, *chart.barbless_flags])
        return self.cached(chart, "barbless", version, lambda: self.record(chart, [str(program)], flags))

    def render_twice(self, chart: Chart, step: str) -> Object:
        command = ["nice", "helm", "template", chart.name, str(chart.archives[step]), "-n", chart.name, *chart.flags]
        command += ["--kube-version", self.kubernetes]
        first = self.run(command)
        # Timestamps have to differ too.
        time.sleep(1)
        return {"first": first, "second": self.run(command)}

    def random_fields(self, chart: Chart) -> RandomFields:
        """Of both versions, because an object of the first one can outlive the upgrade."""
        fields = RandomFields()
        for step in chart.archives:
            render = functools.partial(self.render_twice, chart, step)
            renders = self.cached(chart, f"{step}-renders", self.helm_version, render)
            fields.learn(renders["first"], renders["second"])
        return fields

    def compare(self, chart: Chart, helm: Object, ours: Object) -> list[str]:
        def lines(random: RandomFields) -> list[str]:
            steps = [step for step in STEPS if step in ours]
            return [f"{step}: {line}" for step in steps for line in differences(helm[step], ours[step], random)]

        found = lines(RandomFields()) and lines(self.random_fields(chart))
        return [*found, ours["error"]] if "error" in ours else found


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="tests/live-parity/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("list", type=Path, metavar="LIST")
    parser.add_argument("--barbless", type=Path, help="the program to compare; without it, only Helm is recorded")
    parser.add_argument("--only", nargs="+", metavar="NAME", help="compare only these charts")
    parser.add_argument("--cache", type=Path, help="folder for the snapshots (default: cache, next to LIST)")
    options = parser.parse_args()
    charts = read_list(options.list)
    if unknown := set(options.only or []) - charts.keys():
        parser.error(f"not in the list: {', '.join(sorted(unknown))}")
    cache = options.cache or options.list.parent / "cache"
    cache.mkdir(parents=True, exist_ok=True)
    version = digest(options.barbless) if options.barbless else ""
    # Unwinding stops the control plane.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))

    selected = [charts[name] for name in options.only or charts]
    installable, equal = 0, 0
    with control_plane.start() as plane:
        kubelet.start(plane)
        comparison = Comparison(plane, charts, cache)
        print(f"Kubernetes {comparison.kubernetes}, Helm {comparison.helm_version}", flush=True)
        for chart in selected:
            helm = comparison.by_helm(chart)
            if "error" in helm:
                print(f"skipped    {chart.name}: Helm's {helm['error']}", flush=True)
                continue
            installable += 1
            verdict, lines = "recorded", []
            if options.barbless:
                ours = comparison.by_barbless(chart, options.barbless.resolve(), version)
                lines = comparison.compare(chart, helm, ours)
                verdict = "different" if lines else "equal"
                equal += not lines
            print(f"{verdict:10} {chart.name} ({chart.origin})", *lines, sep="\n    ", flush=True)
    print(f"Helm installs, upgrades and rolls back {installable} of {len(selected)} charts")
    if options.barbless:
        print(f"{equal} of {installable} have equal live objects after each step")
    return int(bool(options.barbless) and equal < installable)


if __name__ == "__main__":
    sys.exit(main())
