"""Runs the commands of steps.py with Helm and with Barbless, and reports these findings:

* A step fails with Barbless, but not with Helm.
* The live objects differ after a step. They are compared until a step fails with either program.
* Barbless creates, changes or deletes an object, and its plan did not show that.

Refusals that protect against privileged Pods or a loss of data are listed separately. The run then allows the Pods or
the deletion, or continues with the next possible step.

Each line of LIST is: NAME OLD_ARCHIVE NEW_ARCHIVE ORIGIN [requires=NAME] [barbless:FLAG...] [FLAG...]
Archives are relative to LIST. ORIGIN is only printed. Both programs get the flags that have no prefix, to install and
upgrade. Barbless also gets its own for the rollback. `requires` names another line, whose chart Helm installs first.

Exits with 1 if there is a finding. Output, writes and snapshots are cached by archives, flags and program; delete a
chart's files in the cache to repeat it.
"""

import argparse
import signal
import sys
import time
from collections import Counter
from pathlib import Path

import control_plane
import verdict
from charts import Chart, read_list
from differences import RandomFields
from player import Player
from recordings import Recordings, digest
from steps import STEPS


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tests/live-parity/run", description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("list", type=Path, metavar="LIST")
    parser.add_argument("--barbless", type=Path, help="the program to compare; without it, only Helm is recorded")
    parser.add_argument("--operator", action="store_true", help="let an operator apply the releases of Barbless")
    parser.add_argument("--only", nargs="+", metavar="NAME", help="compare only these charts")
    parser.add_argument("--cache", type=Path, help="folder for the recordings (default: cache, next to LIST)")
    parser.add_argument(
        "--fail-after", type=int, default=10, metavar="SECONDS",
        help="timeout of the installation that has to fail; it must suffice to apply all objects (default: 10)",
    )
    return parser.parse_args()


def judge(recordings: Recordings, chart: Chart, program: Path | None, version: str) -> tuple[str, list[str], list[str]]:
    """The outcome in a word, its details, and the refusals."""
    helm = recordings.of_helm(chart)
    steps = verdict.passed_steps(helm)
    notes = [f"note: Helm fails at {line}" for line in verdict.lines(verdict.failures(helm))]
    if not any(step.name == "install" for step in steps):
        return "skipped", notes, []
    if not any(result["held"] for result in helm.values()):
        notes.append("note: no workload could be left unready")
    if not program:
        return "recorded", notes, []
    ours = recordings.of_barbless(chart, program.resolve(), version, steps)
    found = list(verdict.findings(helm, ours, RandomFields()))
    if found:
        found = list(verdict.findings(helm, ours, recordings.random_fields(chart, steps)))
    if (compared := len(verdict.compared_steps(helm, ours))) < len(STEPS):
        notes.append(f"note: {len(ours)} of {len(STEPS)} steps ran, and objects were compared after {compared}")
    refusals = verdict.lines(verdict.refusals(ours))
    return "different" if found else "guarded" if refusals else "equal", verdict.lines(found) + notes, refusals


def main() -> int:
    options = parse_options()
    charts = read_list(options.list)
    if unknown := set(options.only or []) - charts.keys():
        sys.exit(f"not in the list: {', '.join(sorted(unknown))}")
    cache = options.cache or options.list.parent / "cache"
    cache.mkdir(parents=True, exist_ok=True)
    version = digest(options.barbless) if options.barbless else ""
    # Unwinding stops the control plane.
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))

    outcomes: Counter[str] = Counter()
    all_refusals = []
    with control_plane.start() as plane:
        recordings = Recordings(Player(plane, charts, options.operator, options.fail_after), cache)
        print(f"Kubernetes {recordings.kubernetes}, Helm {recordings.helm_version}", flush=True)
        for name in options.only or charts:
            start = time.monotonic()
            outcome, details, refusals = judge(recordings, charts[name], options.barbless, version)
            outcomes[outcome] += 1
            all_refusals += [f"{name}: {line}" for line in refusals]
            title = f"{outcome:10} {name} ({charts[name].origin}), {time.monotonic() - start:.0f} s"
            print(title, *details, sep="\n    ", flush=True)
    if all_refusals:
        print("Refusals to judge", *all_refusals, sep="\n    ")
    print(", ".join(f"{count} {outcome}" for outcome, count in sorted(outcomes.items())))
    return int(outcomes["different"] > 0)


if __name__ == "__main__":
    sys.exit(main())
