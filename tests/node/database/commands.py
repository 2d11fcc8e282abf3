"""Runs programs, waits for conditions, and reports progress."""

import json
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
NAMESPACE = "news"
TIMEOUT_SECONDS = int(os.environ.get("NODE_TIMEOUT", "600"))
TIMEOUT_FLAG = f"--timeout={TIMEOUT_SECONDS}s"
START = time.monotonic()


class Failure(Exception):
    """An expectation is not met."""


class CommandError(Exception):
    """A program has failed. A check that ends with this has no result."""


def say(message: str) -> None:
    print(f"database: [{time.monotonic() - START:4.0f}s] {message}", flush=True)


def expect(condition: object, otherwise: str) -> None:
    if not condition:
        raise Failure(otherwise)


def wait_for[T](what: str, probe: Callable[[], T | None]) -> T:
    """Repeats the probe until its result is true, also if its command fails."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while True:
        detail = ""
        try:
            if result := probe():
                return result
        except CommandError as error:
            detail = f": {error}"
        expect(time.monotonic() < deadline, f"timed out waiting for {what}{detail}")
        time.sleep(3)


def run(*command: str, stdin: bytes = b"") -> str:
    try:
        # Later than the program's own timeout, which has the better message.
        result = subprocess.run(command, input=stdin, capture_output=True, timeout=TIMEOUT_SECONDS + 60)
    except subprocess.TimeoutExpired as error:
        raise CommandError(str(error)) from error
    if result.returncode != 0:
        raise CommandError(f"{' '.join(command)}: {result.stdout.decode()}{result.stderr.decode()}")
    return result.stdout.decode().strip()


def kubectl(*arguments: str, namespace: str = NAMESPACE, stdin: bytes = b"") -> str:
    return run("kubectl", f"--namespace={namespace}", *arguments, stdin=stdin)


def get(*arguments: str, namespace: str = NAMESPACE) -> Any:
    return json.loads(kubectl("get", "--output=json", *arguments, namespace=namespace))


def create(manifest: object) -> str:
    return kubectl("create", "--filename=-", stdin=json.dumps(manifest).encode())


def barbless(*arguments: str) -> str:
    return run(os.environ["BARBLESS"], *arguments, f"--namespace={NAMESPACE}")
