"""Moves the standard library and the installed libraries into memory, while the interpreter is built.

The build has two passes. The first only writes the bytecode of the libraries to a file. Compiling takes tens of
megabytes, which WebAssembly never gives back, so they would otherwise count against the memory limit of each run.
"""

import contextlib
import gc
import importlib
import json
import marshal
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
# Imported in every interpreter.
COMMON = """
    _strptime base64 datetime deckhouse.hook encodings.ascii encodings.idna encodings.latin_1 glob hashlib hmac
    ipaddress logging pathlib pprint secrets shutil string tempfile urllib.request uuid yaml
    barbless.certificates barbless.cluster barbless.lifecycle barbless.password_hashes
""".split()
# Imported from bytecode by the run that needs them. The rest of the standard library is imported from source.
PRECOMPILED = """
    argparse asyncio concurrent.futures configparser csv decimal difflib fractions gzip http.cookiejar
    importlib.metadata importlib.resources queue shlex statistics tarfile tomllib unittest xml.etree.ElementTree
    zipfile zoneinfo
""".split()
# Parts of the standard library whose extension module may be missing.
WRAPPERS = ["bz2", "ctypes", "curses", "lzma"]

_plan: dict[str, list[str]] = {}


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
    importer.keeps_bytecode = not os.path.exists(f"{root}/bytecode")
    if not importer.keeps_bytecode:
        with open(f"{root}/bytecode", "rb") as compiled:
            importer.bytecode = marshal.load(compiled)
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


def _write_bytecode(root: str) -> None:
    libraries = {"deckhouse", *(it.partition(".")[0] for it in _plan["preloaded"])}
    for name in PRECOMPILED:
        _failure(name)
    for library in libraries:
        for path in set(_modules(f"{SITE}/{library}")) - set(importer.bytecode):
            # Libraries ship templates and tests too. An import of such a file reports the error.
            with contextlib.suppress(SyntaxError, ValueError):
                importer.code_of(path)
    with files.real_open(f"{root}/bytecode", "wb") as file:
        marshal.dump(importer.bytecode, file)


def preload(root: str) -> None:
    with warnings.catch_warnings(action="ignore"):
        failed = {name: why for name in COMMON + WRAPPERS + _plan["preloaded"] if (why := _failure(name))}
        if importer.keeps_bytecode:
            _write_bytecode(root)
            raise SystemExit("the first pass needs no component")
    for module in sys.modules.values():
        importer.bytecode.pop(getattr(module, "__dict__", {}).get("__file__", ""), None)
    available = [name.removesuffix(".py") for folder in sys.path for name in os.listdir(folder)]
    modules: dict[str, Any] = {
        "available": sorted({*available, *sys.builtin_module_names, *(it for it in sys.modules if "." not in it)}),
        "standard": sorted(sys.stdlib_module_names),
        "failed": failed,
    }
    with files.real_open(f"{root}/modules.json", "w") as file:
        json.dump(modules, file)
    # A collection in a run would otherwise write to every page of these objects, and so copy it.
    gc.collect()
    gc.freeze()
