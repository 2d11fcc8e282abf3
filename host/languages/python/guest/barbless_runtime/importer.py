"""Imports modules from the file system in memory."""

import marshal
import sys
import zlib
from collections.abc import Callable, Sequence
from importlib.machinery import ModuleSpec, PathFinder, SourceFileLoader
from types import CodeType, ModuleType
from typing import Any

from . import files

# Compressed, by the path of the source.
bytecode: dict[str, bytes] = {}
keeps_bytecode = False
# Adapts a module to the sandbox after its import.
adapters: dict[str, Callable[[Any], None]] = {}


def compile_file(path: str) -> CodeType:
    return compile(files.read(path), path, "exec", dont_inherit=True)


def code_of(path: str) -> CodeType:
    if path in bytecode:
        stored: CodeType = marshal.loads(zlib.decompress(bytecode[path]))
        return stored
    code = compile_file(path)
    if keeps_bytecode:
        bytecode[path] = zlib.compress(marshal.dumps(code))
    return code


class Loader(SourceFileLoader):
    def get_data(self, path: str) -> bytes:
        return files.read(path)

    def get_code(self, fullname: str | None) -> CodeType:
        return code_of(self.path)

    def exec_module(self, module: ModuleType) -> None:
        super().exec_module(module)
        if self.name in adapters and not self.path.startswith("/hooks/"):
            adapters[self.name](module)


class Finder(PathFinder):
    """Inherits the search for distributions, which `importlib.metadata` uses."""

    @classmethod
    def find_spec(cls, fullname: str, path: Sequence[str] | None = None, target: object = None) -> ModuleSpec | None:
        name = fullname.rpartition(".")[2]
        bases = [files.absolute(f"{entry or '.'}/{name}") for entry in (sys.path if path is None else path)]
        for base in bases:
            for origin, children in ((f"{base}/__init__.py", [base]), (f"{base}.py", None)):
                if isinstance(files.lookup(origin), files.File):
                    spec = ModuleSpec(fullname, Loader(fullname, origin), origin=origin)
                    spec.submodule_search_locations, spec.has_location = children, True
                    return spec
        namespace = ModuleSpec(fullname, None)
        namespace.submodule_search_locations = [base for base in bases if isinstance(files.lookup(base), dict)]
        return namespace if namespace.submodule_search_locations else None


def install() -> None:
    sys.meta_path[:] = [Finder if it is PathFinder else it for it in sys.meta_path]
