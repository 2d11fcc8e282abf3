"""Installs libraries and builds interpreters, and keeps both in the user's cache.

An interpreter is CPython with a set of libraries, initialised at build time. It has nothing of a package's own code.
"""

import contextlib
import fcntl
import hashlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterable
from pathlib import Path

import kubernetes_client

COMPONENTIZE = "componentize-py==0.25.1"
# Installed unless the requirements have installed the folder.
DEFAULTS = {"deckhouse": "deckhouse==0.4.13", "yaml": "PyYAML==6.0.5"}
UNUSED_SECONDS = 30 * 24 * 3600
WORLD = """
package barbless:python;
world python {
    include barbless:hooks/process-component@VERSION;
    include barbless:hooks/interpreter@VERSION;
    include barbless:hooks/external@VERSION;
    include barbless:hooks/credentials@VERSION;
    export barbless:hooks/check-settings@VERSION;
}
"""
HERE = Path(__file__).parent


def install(target: Path, arguments: list[str]) -> None:
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile"]
    command = [*pip, "--no-warn-conflicts", "--target", str(target), *arguments]
    environment = {**os.environ, "PIP_ROOT_USER_ACTION": "ignore"}
    subprocess.run(command, check=True, capture_output=True, text=True, env=environment)


def digest(parts: Iterable[object]) -> str:
    return hashlib.sha256(repr(list(parts)).encode()).hexdigest()[:32]


def digest_of_folder(folder: Path) -> str:
    files = sorted(it for it in folder.rglob("*") if it.is_file() and "__pycache__" not in it.parts)
    return digest((it.relative_to(folder).as_posix(), hashlib.sha256(it.read_bytes()).digest()) for it in files)


def created(folder: Path, fill: Callable[[Path], None]) -> Path:
    """Creates a folder in one step, unless it exists, and marks it as used."""
    folder.parent.mkdir(parents=True, exist_ok=True)
    with open(f"{folder}.lock", "w") as lock:
        # Concurrent builds wait for the first one, so that all of them get the same bytes.
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.is_dir():
            with tempfile.TemporaryDirectory(dir=folder.parent) as scratch:
                Path(scratch, "new").mkdir()
                fill(Path(scratch, "new"))
                Path(scratch, "new").rename(folder)
    os.utime(folder)
    return folder


def install_libraries(folder: Path, requirements: list[Path], time_zones: bool) -> None:
    """Fills site-packages/, and lists the extension modules that were removed from it in native.json."""
    site = folder / "site-packages"
    listed = [argument for file in requirements for argument in ("-r", str(file))]
    if listed:
        (folder / "constraints.txt").write_text(kubernetes_client.CONSTRAINT)
        try:
            install(site, [*listed, "-c", str(folder / "constraints.txt")])
        except subprocess.CalledProcessError:
            # The requirements may ask for a later client, which is a problem only if a hook imports it.
            install(site, listed)
        (folder / "constraints.txt").unlink()
    defaults = {**DEFAULTS, **({"tzdata": "tzdata"} if time_zones else {})}
    missing = [requirement for name, requirement in defaults.items() if not (site / name).is_dir()]
    if missing:
        install(site, missing)
    # Libraries such as PyYAML fall back to Python code without their extension.
    native = []
    for file in sorted(site.rglob("*")):
        if file.suffix in (".so", ".pyd", ".dylib") or ".so." in file.name:
            native.append(".".join(file.relative_to(site).with_name(file.name.split(".")[0]).parts))
            file.unlink()
        elif file.parent.suffix == ".dist-info" and file.name in ("RECORD", "REQUESTED", "direct_url.json"):
            # They depend on how the library was requested.
            file.unlink()
    shutil.rmtree(site / "bin", ignore_errors=True)
    kubernetes_client.adapt(site)
    (folder / "native.json").write_text(json.dumps(native))


class Cache:
    def __init__(self, tools: Path) -> None:
        self.tools, self.folder = tools, tools / "python"
        self.folder.mkdir(parents=True, exist_ok=True)
        self.installer = digest((HERE / it).read_bytes() for it in ("interpreter.py", "kubernetes_client.py"))
        self.version = digest([self.installer, *(digest_of_folder(HERE / it) for it in ("guest", "sdk"))])

    def libraries(self, requirements: list[Path], time_zones: bool, force: bool) -> Path:
        """The installed libraries. Requirements that install the same files get the same folder."""
        texts = [file.read_bytes() for file in requirements]
        link = self.folder / f"requirements-{digest([self.installer, sys.version, time_zones, *texts])}"
        # What another file or a local project holds can change while the text stays the same.
        refers_to_files = any(re.search(rb"(?m)^\s*(-[rce]|--(req|con|edit)|[./])|file:", it) for it in texts)
        if link.is_file() and not force and not refers_to_files and (self.folder / link.read_text()).is_dir():
            folder = self.folder / link.read_text()
            for used in (link, folder):
                os.utime(used)
            return folder
        with tempfile.TemporaryDirectory(dir=self.folder) as scratch:
            new = Path(scratch, "libraries")
            new.mkdir()
            install_libraries(new, requirements, time_zones)
            folder = created(self.folder / f"libraries-{digest_of_folder(new)}", lambda it: os.replace(new, it))
            Path(scratch, "link").write_text(folder.name)
            Path(scratch, "link").replace(link)
        return folder

    def interpreter(self, libraries: Path, modules: set[str], wit: Path) -> Path:
        """A folder with interpreter.wasm and modules.json. The libraries among `modules` are already imported in it."""
        native = json.loads((libraries / "native.json").read_text())
        installed = {it.name.removesuffix(".py") for it in (libraries / "site-packages").iterdir()} - set(DEFAULTS)
        partly_native = {it.partition(".")[0] for it in native}
        # Importing another part of a library needs no new interpreter, unless that part could have native code.
        tops = {name: name.partition(".")[0] for name in modules}
        preloaded = sorted({it if top in partly_native else top for it, top in tops.items() if top in installed})
        key = digest([self.version, digest_of_folder(wit), libraries.name, preloaded])
        plan: dict[str, object] = {"preloaded": preloaded, "native": native}
        folder = created(self.folder / f"interpreter-{key}", lambda it: self.componentize(it, libraries, plan, wit))
        self.prune()
        return folder

    def componentize(self, folder: Path, libraries: Path, plan: dict[str, object], wit: Path) -> None:
        tool = created(self.tools / COMPONENTIZE.replace("==", "-"), lambda it: install(it, [COMPONENTIZE]))
        with tempfile.TemporaryDirectory() as scratch:
            work, root = Path(scratch), Path(scratch, "root")
            for source in (HERE / "guest", HERE / "sdk", libraries):
                shutil.copytree(source, root, dirs_exist_ok=True, ignore=shutil.ignore_patterns("__pycache__"))
            (root / "plan.json").write_text(json.dumps(plan))
            shutil.copytree(wit, work / "wit" / "deps" / "hooks", ignore=shutil.ignore_patterns("released"))
            version = re.findall(r"package barbless:hooks@(.+);", (wit / "world.wit").read_text())[0]
            (work / "wit" / "python.wit").write_text(WORLD.replace("VERSION", version))
            command = [sys.executable, "-c", "import componentize_py; componentize_py.script()", "--quiet"]
            command += ["-d", str(work / "wit"), "-w", "python", "componentize", "barbless_main"]
            command += ["-p", str(root), "-o", str(folder / "interpreter.wasm")]
            # Without a virtual environment, the tool would add this machine's packages.
            (work / "empty" / "lib" / "python" / "site-packages").mkdir(parents=True)
            environment = {**os.environ, "PYTHONPATH": str(tool), "VIRTUAL_ENV": str(work / "empty")}
            # barbless_runtime/libraries.py explains the two passes. The first ends with an error by design.
            for result in (root / "bytecode", folder / "interpreter.wasm"):
                done = subprocess.run(command, env=environment, cwd=work, capture_output=True, text=True)
                if not result.is_file() or (done.returncode != 0 and result.suffix == ".wasm"):
                    sys.exit(done.stdout + done.stderr)
            shutil.copyfile(root / "modules.json", folder / "modules.json")

    def prune(self) -> None:
        for entry in self.folder.iterdir():
            with contextlib.suppress(OSError):
                if time.time() - entry.stat().st_mtime <= UNUSED_SECONDS:
                    continue
                if entry.is_dir():
                    shutil.rmtree(entry)
                else:
                    entry.unlink()
