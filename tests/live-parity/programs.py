"""Builds and runs the command lines of Helm and Barbless."""

import os
import re
import subprocess
from dataclasses import dataclass, field
from pathlib import Path

from charts import Chart
from control_plane import ControlPlane, Object
from steps import Step

COMMAND_SECONDS = 300
ERROR_CHARACTERS = 700


def run(command: list[str], kubeconfig: Path) -> str:
    return subprocess.run(
        command, env={**os.environ, "KUBECONFIG": str(kubeconfig)}, stdin=subprocess.DEVNULL, capture_output=True,
        text=True, check=True, timeout=COMMAND_SECONDS,
    ).stdout


def helm(plane: ControlPlane, *arguments: str) -> str:
    return run(["helm", *arguments], plane.kubeconfig)


@dataclass(frozen=True)
class Program:
    path: str
    kubeconfig: Path
    # The arguments that name each version of the chart.
    sources: dict[str, list[str]]
    flags: list[str] = field(default_factory=list)
    uninstall_flags: list[str] = field(default_factory=list)

    def attempt(self, chart: Chart, step: Step, flags: list[str]) -> Object:
        """The output of a step, and its error or an empty string."""
        command = [self.path, step.verb, chart.name + step.release_suffix]
        if step.version:
            command += [*self.sources[step.version], *chart.flags]
        command += [*step.arguments, "-n", chart.name, *flags]
        command += self.uninstall_flags if step.verb == "uninstall" else self.flags
        try:
            return {"output": run(command, self.kubeconfig), "error": ""}
        except subprocess.CalledProcessError as error:
            found = re.search(r"^[Ee]rror\b.*", error.stderr, re.MULTILINE | re.DOTALL)
            message = found[0] if found else f"exit code {error.returncode}: {error.stderr}"
            return {"output": error.stdout, "error": " ".join(message.split())[:ERROR_CHARACTERS]}
        except subprocess.TimeoutExpired as error:
            return {"output": (error.stdout or b"").decode(), "error": f"it did not end within {COMMAND_SECONDS} s"}
