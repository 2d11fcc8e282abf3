"""Prepares the Python hooks of a package. `barbless build` runs it.

Usage: build.py PACKAGE WORK TOOLS SCRIPT... [--force]

WORK holds wit/, and receives interpreter.wasm and script. TOOLS is a cache folder. The report is written to standard
output. This file and the modules beside it run on the author's Python, which can be as old as 3.9.
"""

import json
import os
import shutil
import subprocess
import sys
import zlib
from pathlib import Path

import imports
import interpreter

REQUIREMENTS = ["hooks/requirements.txt", "hooks/python/requirements.txt", "lib/python/requirements.txt"]
SETTINGS_CHECK = "hooks/check_settings.py"
SKIPPED_FOLDERS = {"__pycache__", "node_modules", "target", "venv"}


def read_sources(package: Path) -> tuple[list[str], dict[str, bytes]]:
    """The folders and files of hooks/, without links and without the sources of other languages."""
    folders, sources = [], {}
    for name, children, files in os.walk(package / "hooks"):
        folder = Path(name)
        if folder != package / "hooks" and {"Cargo.toml", "go.mod", "package.json"} & set(files):
            children.clear()
            continue
        children[:] = sorted(it for it in children if not it.startswith(".") and it not in SKIPPED_FOLDERS)
        folders.append(folder.relative_to(package).as_posix())
        for file in sorted(files):
            if not (file.startswith(".") or ".wasm" in file or (folder / file).is_symlink()):
                sources[f"{folders[-1]}/{file}"] = (folder / file).read_bytes()
    return folders, sources


def script(hooks: list[str], settings_check: list[str], folders: list[str], sources: dict[str, bytes]) -> bytes:
    """The `barbless:script` section: one line of JSON, and then the compressed files in its order."""
    packed = {name: zlib.compress(content) for name, content in sources.items()}
    sizes = {name: len(content) for name, content in packed.items()}
    index = {"hooks": hooks, "settingsCheck": settings_check, "folders": folders, "files": sizes}
    return b"".join([json.dumps(index).encode(), b"\n", *packed.values()])


def copy_sdk(package: Path) -> None:
    """Writes the `barbless` package where pytest and editors can find it."""
    source, target = Path(__file__).with_name("sdk") / "barbless", package / "hooks" / ".barbless"
    wanted = {f"barbless/{file.name}": file.read_bytes() for file in source.iterdir() if file.is_file()}
    for name, content in {**wanted, ".gitignore": b"*\n"}.items():
        file = target / name
        # A link in a package from elsewhere must not redirect the write.
        if file.resolve() == file and not (file.is_file() and file.read_bytes() == content):
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_bytes(content)


def build(package: Path, work: Path, tools: Path, scripts: list[str], force: bool) -> dict[str, object]:
    folders, sources = read_sources(package)
    settings_check = [it for it in scripts if it == SETTINGS_CHECK and b"SettingsRejected" in sources.get(it, b"")]
    hooks = [it for it in scripts if it not in settings_check]
    found = imports.find(scripts, sources)
    requirements = [name for name in REQUIREMENTS if (package / name).is_file()]
    modules = {it.module for it in found}
    cache = interpreter.Cache(tools)
    libraries = cache.libraries([package / name for name in requirements], "zoneinfo" in modules, force)
    built = cache.interpreter(libraries, modules, work / "wit")
    problems = imports.problems(
        found, json.loads((built / "modules.json").read_text()), (requirements + REQUIREMENTS)[0]
    )
    if problems:
        return {"error": "\n".join(problems)}
    shutil.copyfile(built / "interpreter.wasm", work / "interpreter.wasm")
    (work / "script").write_bytes(script(hooks, settings_check, folders, sources))
    if any(name.endswith(".py") and b"barbless" in content for name, content in sources.items()):
        copy_sdk(package)
    return {"folders": [str(package / it) for it in folders], "files": [str(package / it) for it in REQUIREMENTS]}


if __name__ == "__main__":
    root, scratch, cache_folder = (Path(it).resolve() for it in sys.argv[1:4])
    names = [it for it in sys.argv[4:] if it != "--force"]
    try:
        print(json.dumps(build(root, scratch, cache_folder, names, "--force" in sys.argv)))
    except subprocess.CalledProcessError as failure:
        sys.exit(f"{failure.stderr}pip failed: check the requirements, and that Python 3.15 or later has pip")
