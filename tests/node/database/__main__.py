"""Plays the events of each seed on a new installation of examples/miniflux, and checks its database."""

import argparse
import os
import sys
from pathlib import Path

from . import installation, node, plan, steps
from .checks import CHECKS, Check
from .commands import CommandError, Failure, say
from .history import History

REQUIRED_VARIABLES = {
    "API_SERVER_PID_FILE": "run this as the command of tests/node/qemu",
    "PREVIOUS_IMAGE": "set PREVIOUS_RELEASE for tests/node/qemu",
    "PREVIOUS_EXAMPLES": "set PREVIOUS_EXAMPLES to the built examples of the earlier release",
}


def main() -> int:
    parser = argparse.ArgumentParser(prog="tests/node/database/run", description=__doc__)
    parser.add_argument("seeds", metavar="SEED", type=int, nargs="+")
    parser.add_argument("--faults", action="store_true", help="after each check, inject a fault that it must find")
    parser.add_argument("--list", action="store_true", help="only print the events; needs no cluster")
    arguments = parser.parse_args()
    if arguments.list:
        for seed in arguments.seeds:
            print(f"seed {seed}", *plan.draw(seed), sep="\n  ")
        return 0
    for variable, advice in REQUIRED_VARIABLES.items():
        if variable not in os.environ:
            parser.error(advice)

    node.check_isolation()
    say("ok: the guest reaches the API server, and not a listener beside it")
    status = 0
    for seed in arguments.seeds:
        installation.remove()
        try:
            play_seed(seed, arguments.faults)
        except (Failure, CommandError) as error:
            say(f"FAILED: seed {seed}: {error}")
            status = 1
        installation.save_logs(Path(os.environ["NODE_LOGS"], f"seed-{seed}"))
    return status


def play_seed(seed: int, with_faults: bool) -> None:
    planned = plan.draw(seed)
    history = History()
    say(f"seed {seed}: installing")
    installation.install(planned)
    steps.settle(history)
    for number, step in enumerate(planned, start=1):
        say(f"step {number} of {len(planned)}: {step}")
        steps.play(step, history)
    for check in CHECKS:
        say(f"ok: {check.name}: {check.verify(history)}")
        if with_faults:
            expect_fault_is_found(check, history)
    say(f"seed {seed} passed, with {sum(1 + len(step.meanwhile) for step in planned)} events")


def expect_fault_is_found(check: Check, history: History) -> None:
    check.inject_fault(history)
    try:
        check.verify(history)
    except Failure as failure:
        say(f"ok: {check.name} fails after its fault: {failure}")
    else:
        raise Failure(f"the check {check.name} has missed its fault")


if __name__ == "__main__":
    sys.exit(main())
