"""Compiles the Python hooks of a package to a component. `barbless build` runs it.

Usage: build.py PACKAGE WORK TOOLS HOOK...

WORK holds wit/ and receives component.wasm. TOOLS is a cache folder. The report is written to standard output.
"""

import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

COMPONENTIZE = "componentize-py==0.25.1"
# Used if the package's requirements do not name the library.
LIBRARY = "deckhouse==0.4.12"
REQUIREMENTS = ["hooks/requirements.txt", "hooks/python/requirements.txt", "lib/python/requirements.txt"]
SKIPPED_FOLDERS = {"__pycache__", "node_modules", "target", "venv"}
UNSUPPORTED = "unsupported: "


def install(target: Path, arguments: list[str]) -> None:
    pip = [sys.executable, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", "--no-compile"]
    environment = {**os.environ, "PIP_ROOT_USER_ACTION": "ignore"}
    subprocess.run([*pip, "--target", str(target), *arguments], check=True, stdout=sys.stderr, env=environment)


def componentizer(tools: Path) -> Path:
    folder = tools / COMPONENTIZE.replace("==", "-")
    if not folder.is_dir():
        tools.mkdir(parents=True, exist_ok=True)
        with tempfile.TemporaryDirectory(dir=tools) as scratch:
            install(Path(scratch, "new"), [COMPONENTIZE])
            try:
                Path(scratch, "new").rename(folder)
            except OSError:
                # Another build may have installed it meanwhile.
                if not folder.is_dir():
                    raise
    return folder


def copy_sources(package: Path, target: Path) -> list[Path]:
    """Copies hooks/ without links and without the sources of other languages. Returns the folders that were read."""
    folders = []
    for name, children, files in os.walk(package / "hooks"):
        folder = Path(name)
        if folder != package / "hooks" and {"Cargo.toml", "go.mod", "package.json"} & set(files):
            children.clear()
            continue
        children[:] = [child for child in children if not child.startswith(".") and child not in SKIPPED_FOLDERS]
        folders.append(folder)
        copy = target / folder.relative_to(package)
        copy.mkdir(parents=True)
        for file in files:
            if not (file.startswith(".") or ".wasm" in file or (folder / file).is_symlink()):
                shutil.copyfile(folder / file, copy / file)
    return folders


def build(package: Path, work: Path, tools: Path, hooks: list[str]) -> dict[str, object]:
    requirements = [package / name for name in REQUIREMENTS]
    listed = [argument for file in requirements if file.is_file() for argument in ("-r", str(file))]
    site = work / "root" / "site-packages"
    if listed:
        install(site, listed)
    if not (site / "deckhouse").is_dir():
        install(site, [LIBRARY])
    # Libraries such as PyYAML fall back to Python code without their extension.
    for extension in site.rglob("*.so"):
        extension.unlink()
    folders = copy_sources(package, work / "root")
    (work / "root" / "barbless_hooks.py").write_text(f"HOOKS = {hooks!r}\n")
    for name in ("runner.py", "memory_files.py", "import_check.py"):
        shutil.copyfile(Path(__file__).with_name(name), work / "root" / name.replace("runner", "barbless_runner"))
    command = [sys.executable, "-c", "import componentize_py; componentize_py.script()", "--quiet"]
    command += ["-d", str(work / "wit"), "-w", "process-component", "componentize", "barbless_runner"]
    command += ["-p", str(work / "root"), "-o", str(work / "component.wasm")]
    # Without a virtual environment, the tool would add this machine's packages.
    (work / "empty" / "lib" / "python" / "site-packages").mkdir(parents=True)
    environment = {**os.environ, "PYTHONPATH": str(componentizer(tools)), "VIRTUAL_ENV": str(work / "empty")}
    done = subprocess.run(command, env=environment, cwd=work, stdout=sys.stderr, stderr=subprocess.PIPE, text=True)
    problems = [line.split(UNSUPPORTED, 1)[1] for line in done.stderr.splitlines() if UNSUPPORTED in line]
    if problems:
        return {"error": "\n".join(problems)}
    if done.returncode != 0:
        sys.exit(done.stderr)
    return {"folders": [str(folder) for folder in folders], "files": [str(file) for file in requirements]}


if __name__ == "__main__":
    try:
        print(json.dumps(build(Path(sys.argv[1]), Path(sys.argv[2]), Path(sys.argv[3]), sys.argv[4:])))
    except subprocess.CalledProcessError:
        sys.exit("pip failed; Python 3.9 or later with pip is required")
