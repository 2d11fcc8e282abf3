"""Runs scripts that were written for addon-operator. The top level of this module runs once, at build time."""

import contextlib
import io
import json
import os
import random
import sys
import traceback
from types import ModuleType
from typing import Any

import import_check
import memory_files
from barbless_hooks import HOOKS
from wit_world import exports
from wit_world.exports import process_hooks
from wit_world.imports.log import report_panic

# In the order of the fields of the response. The last two share one field.
OUTPUTS = [
    "KUBERNETES_PATCH_PATH",
    "VALUES_JSON_PATCH_PATH",
    "CONFIG_VALUES_JSON_PATCH_PATH",
    "METRICS_PATH",
    "VALIDATING_RESPONSE_PATH",
    "CONVERSION_RESPONSE_PATH",
]


def search_path(script: str) -> list[str]:
    return [os.path.dirname(script), "/hooks"]


def prepare() -> None:
    root, library = os.path.dirname(__file__), os.path.dirname(json.__path__[0])
    memory_files.add_folder(library, library, only_modules=True)
    memory_files.add_folder(f"{root}/site-packages", "/site-packages")
    memory_files.add_folder(f"{root}/hooks", "/hooks")
    sys.path[:] = [library, "/site-packages"]
    memory_files.install()
    # The standard library imports these on first use.
    for name in ("_strptime", "encodings.ascii", "encodings.latin_1"):
        import_check.preload(name)
    seen: set[str] = set()
    problems = [it for hook in HOOKS for it in import_check.check(f"/{hook}", search_path(f"/{hook}"), seen)]
    if problems:
        problems.append(f"To build anyway, end the import's line with {import_check.ALLOW}")
        print("".join(f"unsupported: {problem}\n" for problem in problems), file=sys.stderr, flush=True)
        raise ImportError("the hooks cannot run in the sandbox")


def execute(hook: str, arguments: list[str]) -> str | None:
    """Runs a script as the main program, and returns why it failed."""
    script = f"/{hook}"
    main = ModuleType("__main__")
    main.__file__ = script
    sys.modules["__main__"], sys.argv = main, [script, *arguments]
    sys.path[:0] = search_path(script)
    memory_files.working_folder = os.path.dirname(script)
    try:
        exec(memory_files.code_of(script), main.__dict__)
    except SystemExit as exit:
        if exit.code not in (None, 0):
            return described(exit)
    except BaseException as error:
        return described(error)
    finally:
        sys.stdout.flush()
        sys.stderr.flush()
    return None


def described(error: BaseException) -> str:
    frames = [(frame.f_code.co_filename, line) for frame, line in traceback.walk_tb(error.__traceback__)]
    own = [f"{file[1:]}:{line}: " for file, line in frames if file.startswith("/hooks/")]
    return "".join(own[-1:]) + f"{type(error).__name__}: {error}"


def binding_contexts(request: Any) -> str:
    """Joins the JSON texts, so that only the hook parses the snapshots."""
    snapshots = {}
    for snapshot in request.snapshots:
        columns = [("object", snapshot.objects), ("filterResult", snapshot.filter_results)]
        members = [[f'"{key}":{line}' for line in text.split("\n")[:-1]] for key, text in columns if text]
        rows = zip(*members, strict=True)
        snapshots[snapshot.binding] = "[" + ",".join("{" + ",".join(row) + "}" for row in rows) + "]"
    all_snapshots = ",".join(f"{json.dumps(name)}:{items}" for name, items in snapshots.items())
    contexts = []
    for context in json.loads(request.binding_context):
        objects = f'"objects":{snapshots.get(context["binding"], "[]")},' * (context.get("type") == "Synchronization")
        contexts.append(f'{{{objects}"snapshots":{{{all_snapshots}}},{json.dumps(context)[1:]}')
    return "[" + ",".join(contexts) + "]"


class ProcessHooks(exports.ProcessHooks):
    def config(self) -> list[Any]:
        configs = []
        for hook in HOOKS:
            path, modules = sys.path[:], set(sys.modules)
            with contextlib.redirect_stdout(io.StringIO()) as printed:
                error = execute(hook, ["--config"])
            if error:
                report_panic(error, hook)
                raise RuntimeError(error)
            configs.append(process_hooks.HookConfig(hook.removeprefix("hooks/")[:-3], printed.getvalue()))
            # The next script may have other modules of the same names.
            sys.path[:] = path
            for name in set(sys.modules) - modules:
                del sys.modules[name]
        return configs

    def run(self, request: Any) -> Any:
        # Its state dates from the build.
        random.seed()
        inputs = {
            "BINDING_CONTEXT_PATH": binding_contexts(request),
            "VALUES_PATH": request.values,
            "CONFIG_VALUES_PATH": request.config_values,
        }
        os.environ.update(request.environment)
        for name in [*inputs, *OUTPUTS]:
            os.environ[name] = f"/run/{name}"
            memory_files.files[f"/run/{name}"] = inputs.get(name, "").encode()
        error = execute(HOOKS[request.hook], [])
        *texts, validation, conversion = [memory_files.files[f"/run/{name}"].decode() for name in OUTPUTS]
        # The library writes a conversion response in every run.
        kind = json.loads(request.binding_context)[0].get("type") if request.binding_context != "[]" else None
        review = {"Validating": validation, "Conversion": conversion}.get(str(kind), "")
        return process_hooks.Response(error, *texts, review)


prepare()
