"""Makes the versions of the package from copies of examples/miniflux."""

import io
import os
import re
import shutil
import tarfile
import tempfile
from pathlib import Path

from .commands import HERE, expect
from .plan import FIRST_VERSION, PREVIOUS_VERSIONS, Event, Step

EXAMPLE = Path(os.environ.get("BUILT_EXAMPLES", HERE.parents[2] / "examples")) / "miniflux"


def archive(steps: list[Step]) -> bytes:
    """Returns a .tar.xz archive of a package directory with each version of the plan."""
    output = io.BytesIO()
    with tempfile.TemporaryDirectory() as work, tarfile.open(fileobj=output, mode="w:xz") as tar:
        folder = Path(work, "miniflux")
        write_version(folder, FIRST_VERSION, "write-rows")
        for step in steps:
            if step.version:
                write_version(folder, step.version, "false" if step.event is Event.CRASH else "write-rows")
        tar.add(folder, folder.name)
    return output.getvalue()


def write_version(folder: Path, version: str, client: str) -> None:
    source = Path(os.environ["PREVIOUS_EXAMPLES"], "miniflux") if version in PREVIOUS_VERSIONS else EXAMPLE
    expect(any(source.glob("hooks/*.wasm")), f"the hooks are missing: run barbless build {source}")
    package = folder / version
    templates = package / "templates"
    shutil.copytree(source, package, ignore=shutil.ignore_patterns("miniflux-hooks", "tests", ".*"))
    shutil.copytree(HERE / "overlay", templates, dirs_exist_ok=True)
    replace(package / "package.yaml", r"(?m)^version: .*", f"version: {version}")
    containers = f'{{{{- include "test.client" (dict "root" $ "script" "{client}") | nindent 6 }}}}\n'
    replace(templates / "web.yaml", r"(?s)containers:.*", containers)
    # An emulated node cannot start a program within the second that a probe has.
    probe = "tcpSocket: {port: postgres}\n            timeoutSeconds: 10"
    replace(templates / "database.yaml", r"exec:\s+command: \[pg_isready.*", probe)


def replace(file: Path, pattern: str, replacement: str) -> None:
    text, count = re.subn(pattern, replacement, file.read_text())
    expect(count == 1, f"the example's {file.name} has {count} matches of {pattern}")
    file.write_text(text)
