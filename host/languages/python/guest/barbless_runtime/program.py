"""The package's own files, which the host serves as the `barbless:script` section, and how one of them is run."""

import atexit
import json
import os
import random
import sys
import traceback
from collections.abc import Callable
from types import ModuleType

from . import files, importer
from .bindings import log, script

# A file of the package cannot take the place of these modules, as in a process that has already imported them.
_IMPORTED_AT_START = frozenset(sys.modules)


class Program:
    def __init__(self) -> None:
        header, _, content = script.source().partition(b"\n")
        index = json.loads(header)
        self.hooks: list[str] = index["hooks"]
        self.settings_check: list[str] = index["settingsCheck"]
        for folder in index["folders"]:
            files.make_folders(folder)
        start = 0
        for name, size in index["files"].items():
            files.put(f"/{name}", files.File(content[start : start + size], is_compressed=True))
            start += size
        os.environ["HOME"] = "/tmp"
        # Its state dates from the build.
        random.seed()

    def execute(self, file: str, arguments: list[str], name: str = "__main__") -> ModuleType:
        """Runs a file as `python FILE ARGUMENTS` would."""
        path, folder = f"/{file}", os.path.dirname(f"/{file}")
        module = sys.modules[name] = ModuleType(name)
        module.__file__, sys.argv = path, [path, *arguments]
        sys.path[:0] = [folder, "/hooks"]
        os.chdir(folder)
        for root in {folder, "/hooks"}:
            for entry in os.listdir(root):
                own = entry.removesuffix(".py")
                is_module = own != entry or files.lookup(f"{root}/{entry}/__init__.py")
                if is_module and own not in _IMPORTED_AT_START and f"{root[1:]}/{entry}" not in self.hooks:
                    sys.modules.pop(own, None)
        exec(importer.compile_file(path), vars(module))
        return module


def attempt(action: Callable[[], object]) -> str | None:
    """Calls a function and does what the end of a process does. Returns why it failed, and logs the stack trace."""
    try:
        action()
    except BaseException as error:
        if not (isinstance(error, SystemExit) and error.code in (None, 0)):
            _flush()
            log.write(log.Level.ERROR, _stack_trace(error), [])
            return _summary(error)
    finally:
        atexit._run_exitfuncs()
        _flush()
    return None


def _flush() -> None:
    files.flush_all()
    for stream in (sys.stdout, sys.stderr, sys.__stdout__, sys.__stderr__):
        if stream and not getattr(stream, "closed", False):
            stream.flush()


def _stack_trace(error: BaseException) -> str:
    trace = traceback.TracebackException.from_exception(error)
    trace.stack[:] = [it for it in trace.stack if "/barbless_runtime/" not in it.filename]
    return _printable("".join(trace.format()).replace('File "/hooks/', 'File "hooks/').rstrip())


def _summary(error: BaseException) -> str:
    frames = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    message = str(error)
    if isinstance(error, SyntaxError) and (error.filename or "").startswith("/hooks/"):
        frames, message = [(str(error.filename), error.lineno or 1)], error.msg
    own = [f"{file[1:]}:{line}: " for file, line in frames if file.startswith("/hooks/")]
    return _printable("".join(own[-1:]) + f"{type(error).__name__}: {message}")


def _printable(text: str) -> str:
    return text.encode(errors="backslashreplace").decode()
