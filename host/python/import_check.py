"""Imports at build time what the hooks will import, so that runs need not, and finds what cannot work."""

import ast
import importlib
import os
import sys

import memory_files

ALLOW = "# barbless:allow"
_NO_NETWORK = "Python hooks have no network access; use a kubernetes binding and ctx.kubernetes"
RESTRICTED = {
    "subprocess": "hooks cannot start programs; use ctx.kubernetes, or render a Job",
    "kubernetes": _NO_NETWORK,
    "requests": _NO_NETWORK,
    "urllib.request": _NO_NETWORK,
}
_NO_EXTENSIONS = "add it to hooks/requirements.txt; a library with native code cannot be used, so replace it or use Go"


def own_files(name: str, search_path: list[str]) -> list[str] | None:
    """The files that importing a module of the package runs, or None for any other module."""
    found: list[str] | None = None
    for part in name.split("."):
        spec = memory_files.find(part, search_path)
        if spec is None:
            break
        found = (found or []) + ([spec.origin] if spec.origin else [])
        search_path = list(spec.submodule_search_locations or [])
    return found


def check(path: str, search_path: list[str], seen: set[str]) -> list[str]:
    """Returns the problems of a file, and of the package's files that it imports."""
    if path in seen:
        return []
    seen.add(path)
    try:
        source = memory_files.read(path)
        tree = ast.parse(source, path)
        memory_files.code_of(path)
    except SyntaxError as error:
        return [f"{path[1:]}:{error.lineno}: {error.msg}"]
    problems = []
    for node in ast.walk(tree):
        if not isinstance(node, ast.Import | ast.ImportFrom):
            continue
        # An import inside a function or a `try` may never run, or may fail.
        is_required = node in tree.body and ALLOW.encode() not in source.splitlines()[node.lineno - 1]
        roots, required, optional = search_path, [alias.name for alias in node.names], []
        if isinstance(node, ast.ImportFrom):
            optional = [".".join(filter(None, [node.module, name])) for name in required]
            required = [node.module] if node.module else []
            if node.level:
                roots = [os.path.normpath(path + "/.." * node.level)]
        for name in required + optional:
            files = own_files(name, roots)
            for file in files or []:
                problems += check(file, search_path, seen)
            why = preload(name) if files is None else None
            if why and is_required and name in required:
                problems.append(f"{path[1:]}:{node.lineno}: import {name}: {why}")
    return problems


def preload(name: str) -> str | None:
    """Imports a library. Returns why it cannot be used, if so."""
    for restricted, why in RESTRICTED.items():
        if f"{name}.".startswith(f"{restricted}."):
            return why
    try:
        importlib.import_module(name)
    except Exception as error:
        is_standard = name.partition(".")[0] in sys.stdlib_module_names
        return f"{error}; " + ("the sandbox lacks this part of the standard library" if is_standard else _NO_EXTENSIONS)
    return None
