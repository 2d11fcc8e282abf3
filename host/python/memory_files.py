"""A file system in memory. The component has no files once it is built, but imports and hooks need some."""

import builtins
import errno
import io
import os
import sys
import zlib
from collections.abc import Iterable, Sequence
from importlib.machinery import ModuleSpec
from types import CodeType, ModuleType
from typing import IO, Any

files: dict[str, bytes] = {}
compressed: dict[str, bytes] = {}
folders: set[str] = set()
compiled: dict[str, CodeType] = {}
working_folder = "/"

_UNUSED_FOLDERS = {"__pycache__", "ensurepip", "idlelib", "pydoc_data", "test", "tkinter", "turtledemo"}


def add_folder(source: str, target: str, only_modules: bool = False) -> None:
    """Keeps the files of a folder that is mounted at build time."""
    for folder, children, names in os.walk(source):
        children[:] = [child for child in children if not only_modules or child not in _UNUSED_FOLDERS]
        inner = target + folder.removeprefix(source)
        folders.add(inner)
        for name in names:
            if not only_modules or name.endswith(".py"):
                with open(f"{folder}/{name}", "rb") as file:
                    compressed[f"{inner}/{name}"] = zlib.compress(file.read())


def absolute(path: Any) -> str:
    return os.path.normpath(os.path.join(working_folder, os.fsdecode(path)))


def is_file(path: Any) -> bool:
    return absolute(path) in files or absolute(path) in compressed


def is_folder(path: Any) -> bool:
    return absolute(path) in folders


def read(path: str) -> bytes:
    if path in files:
        return files[path]
    if path in compressed:
        return zlib.decompress(compressed[path])
    raise FileNotFoundError(errno.ENOENT, os.strerror(errno.ENOENT), path)


def code_of(path: str) -> CodeType:
    if path not in compiled:
        compiled[path] = compile(read(path), path, "exec", dont_inherit=True)
    return compiled[path]


class _WrittenFile(io.BytesIO):
    def __init__(self, path: str) -> None:
        super().__init__()
        self.path = path

    def flush(self) -> None:
        files[self.path] = self.getvalue()

    def close(self) -> None:
        if not self.closed:
            self.flush()
        super().close()


def _open(file: Any, mode: str = "r", buffering: int = -1, encoding: Any = None, *more: Any, **named: Any) -> IO[Any]:
    path = absolute(file)
    stream: io.BytesIO
    if "r" in mode:
        stream = io.BytesIO(read(path))
    else:
        stream = _WrittenFile(path)
        stream.write(read(path) if "a" in mode and is_file(path) else b"")
    if "b" in mode:
        return stream
    return io.TextIOWrapper(stream, encoding or "utf-8", named.get("errors"), named.get("newline"))


class Importer:
    """Finds and loads modules in memory."""

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: object = None) -> ModuleSpec | None:
        return find(name, sys.path if path is None else path)

    def create_module(self, spec: ModuleSpec) -> None:
        return None

    def exec_module(self, module: ModuleType) -> None:
        if module.__spec__ and module.__spec__.origin:
            exec(code_of(module.__spec__.origin), module.__dict__)


def find(name: str, path: Iterable[str]) -> ModuleSpec | None:
    bases = [absolute(f"{entry or '.'}/{name.rpartition('.')[2]}") for entry in path]
    loader: Any = Importer()
    for base in bases:
        for origin, children in ((f"{base}/__init__.py", [base]), (f"{base}.py", None)):
            if is_file(origin):
                spec = ModuleSpec(name, loader, origin=origin)
                spec.submodule_search_locations, spec.has_location = children, True
                return spec
    namespace = ModuleSpec(name, loader)
    namespace.submodule_search_locations = [base for base in bases if base in folders]
    return namespace if namespace.submodule_search_locations else None


def install() -> None:
    """Makes `open`, the usual checks of `os.path`, and imports use the files in memory."""
    # In place of PathFinder, after the finders of built-in modules.
    sys.meta_path[:] = [Importer() if getattr(it, "__name__", "") == "PathFinder" else it for it in sys.meta_path]
    replacements: list[tuple[object, str, object]] = [
        (builtins, "open", _open),
        (io, "open", _open),
        (os, "getcwd", lambda: working_folder),
        (os.path, "isfile", is_file),
        (os.path, "isdir", is_folder),
        (os.path, "exists", lambda path: is_file(path) or is_folder(path)),
    ]
    for owner, name, function in replacements:
        setattr(owner, name, function)
