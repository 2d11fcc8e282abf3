"""Moves the standard library and the installed libraries into memory, while the interpreter is built."""

import gc
import importlib
import json
import os
import sys
import warnings
import zlib
from collections.abc import Iterator
from typing import Any

from . import files, importer, stdlib

SITE, RUNTIME = "/site-packages", "/barbless"
STANDARD = os.path.dirname(json.__path__[0])
UNUSED_FOLDERS = {"__pycache__", "ensurepip", "idlelib", "pydoc_data", "test", "tkinter", "turtledemo", "venv"}
# Imported in every interpreter. The rest of the standard library is imported from bytecode by the run that needs it.
COMMON = """
    _strptime base64 datetime deckhouse.hook encodings.ascii encodings.idna encodings.latin_1 glob hashlib hmac
    ipaddress logging pathlib pprint secrets shutil string tempfile urllib.request uuid yaml
    barbless.certificates barbless.cluster barbless.password_hashes
""".split()
# Parts of the standard library whose extension module may be missing.
WRAPPERS = ["bz2", "ctypes", "curses", "lzma", "sqlite3"]

_plan: dict[str, list[str]] = {}
# The build finds this in the memory of the interpreter.
report = b""


def _add_folder(source: str, target: str, only_modules: bool = False) -> None:
    for folder, children, names in os.walk(source):
        children[:] = [child for child in children if not only_modules or child not in UNUSED_FOLDERS]
        for name in names:
            if not only_modules or name.endswith(".py"):
                with open(f"{folder}/{name}", "rb") as file:
                    content = zlib.compress(file.read())
                files.put(f"{target}{folder.removeprefix(source)}/{name}", files.File(content, is_compressed=True))


def install(root: str) -> None:
    with open(f"{root}/plan.json") as file:
        _plan.update(json.load(file))
    _add_folder(STANDARD, STANDARD, only_modules=True)
    _add_folder(f"{root}/site-packages", SITE)
    _add_folder(f"{root}/barbless", f"{RUNTIME}/barbless")
    _add_folder(f"{root}/barbless_runtime", f"{RUNTIME}/barbless_runtime", only_modules=True)
    # The generated bindings are in a folder of the build tool.
    importlib.import_module("barbless_runtime.bindings")
    sys.modules["barbless_runtime"].__path__[:] = [f"{RUNTIME}/barbless_runtime"]
    sys.path[:] = [RUNTIME, STANDARD, SITE]
    files.install()
    importer.install()
    stdlib.install()


def _failure(name: str) -> dict[str, str] | None:
    """Imports a module, and returns why that failed."""
    try:
        importlib.import_module(name)
    except Exception as error:
        cause: BaseException | None = error
        while cause is not None:
            missing = cause.name if isinstance(cause, ImportError) else None
            if missing:
                wanted = (missing, f"{missing}.{getattr(cause, 'name_from', None)}")
                if native := [it for it in _plan["native"] if it in wanted]:
                    return {"kind": "native", "detail": native[0]}
                # `from library import member` also names members that are not modules.
                if missing == name and "." in name:
                    return None
                if isinstance(cause, ModuleNotFoundError):
                    is_standard = missing.partition(".")[0] in sys.stdlib_module_names
                    return {"kind": "standard" if is_standard else "missing", "detail": missing}
            cause = cause.__cause__ or cause.__context__
        return {"kind": "error", "detail": f"{type(error).__name__}: {error}"}
    return None


def _modules(path: str) -> Iterator[str]:
    node = files.lookup(path)
    if isinstance(node, dict):
        for name in node:
            yield from _modules(f"{path}/{name}")
    elif node and path.endswith(".py"):
        yield path


def preload() -> None:
    global report
    libraries = _plan["preloaded"]
    with warnings.catch_warnings(action="ignore"):
        failed = {name: why for name in COMMON + WRAPPERS + libraries if (why := _failure(name))}
        imported = {getattr(module, "__dict__", {}).get("__file__") for module in list(sys.modules.values())}
        for folder in [STANDARD, *(f"{SITE}/{it}" for it in {"deckhouse", *(it.split(".")[0] for it in libraries)})]:
            for path in set(_modules(folder)) - imported:
                try:
                    importer.precompile(path)
                except (SyntaxError, ValueError):
                    # Libraries ship templates and tests too. An import of the file reports the error.
                    continue
    available = [name.removesuffix(".py") for folder in sys.path for name in os.listdir(folder)]
    modules: dict[str, Any] = {
        "available": sorted({*available, *sys.builtin_module_names, *(it for it in sys.modules if "." not in it)}),
        "standard": sorted(sys.stdlib_module_names),
        "failed": failed,
    }
    report = b"barbless-modules: %b;" % json.dumps(modules).encode().hex().encode()
    # A collection in a run would otherwise write to every page of these objects, and so copy it.
    gc.collect()
    gc.freeze()
