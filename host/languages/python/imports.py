"""Finds the libraries that hooks import, and explains the imports that cannot work."""

from __future__ import annotations

import ast
import posixpath
import re
import warnings
from collections.abc import Iterator
from typing import Any, NamedTuple

ALLOW = "# barbless:allow"
_CERTIFICATES = "use barbless.certificates"
# What replaces a library that has native code.
ALTERNATIVES = {
    "OpenSSL": _CERTIFICATES,
    "cryptography": _CERTIFICATES,
    "bcrypt": "use barbless.password_hashes",
    "pydantic": "require pydantic<2, which works without it",
    "kubernetes": "require kubernetes<37, which works without it",
}
ALWAYS_NATIVE = {"OpenSSL", "cryptography", "bcrypt"}


class Import(NamedTuple):
    file: str
    line: int
    module: str
    # An import inside a function or a `try` may never run, or may be expected to fail.
    is_required: bool


def statements(source: bytes) -> Iterator[tuple[int, ast.Import | ast.ImportFrom, bool]]:
    """Each import statement, with its line and whether it is at the top level."""
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")
            tree = ast.parse(source)
    except (SyntaxError, ValueError):
        # The syntax may be newer than this Python. The interpreter reports a real error when the hooks are loaded.
        for found in re.finditer(rb"(?m)^[ \t]*((?:from +\S+ +)?import +(?:\([^)]*\)|.*))", source):
            if found[1] != source:
                line = source.count(b"\n", 0, found.start()) + 1
                yield from ((line, node, False) for _, node, _ in statements(found[1]))
        return
    for node in ast.walk(tree):
        if isinstance(node, (ast.Import, ast.ImportFrom)):
            yield node.lineno, node, node in tree.body


def own_files(module: str, roots: list[str], sources: dict[str, bytes]) -> list[str] | None:
    """The files that importing a module of the package runs, or None for any other module."""
    found: list[str] | None = None
    for part in module.split("."):
        bases = [f"{root}/{part}" for root in roots]
        files = [it for base in bases for it in (f"{base}/__init__.py", f"{base}.py") if it in sources]
        roots = [base for base in bases if any(it.startswith(f"{base}/") and it.endswith(".py") for it in sources)]
        if not files and not roots:
            break
        found = (found or []) + files[:1]
    return found


def find(scripts: list[str], sources: dict[str, bytes]) -> list[Import]:
    """The imports of libraries in the scripts, and in the package's files that they import."""
    found, seen = [], set()
    pending = [(it, [posixpath.dirname(it), "hooks"]) for it in scripts if it in sources]
    while pending:
        file, search_path = pending.pop()
        if file in seen:
            continue
        seen.add(file)
        lines = sources[file].splitlines()
        for line, node, is_top_level in statements(sources[file]):
            is_required = is_top_level and ALLOW.encode() not in lines[line - 1]
            roots, modules, members = search_path, [alias.name for alias in node.names], []
            if isinstance(node, ast.ImportFrom):
                members = [".".join(filter(None, [node.module, name])) for name in modules]
                modules = [node.module] if node.module else []
                if node.level:
                    roots = [posixpath.normpath(file + "/.." * node.level)]
            for module in modules + members:
                files = own_files(module, roots, sources)
                pending += [(it, search_path) for it in files or []]
                if files is None and roots is search_path:
                    found.append(Import(file, line, module, is_required))
    return sorted(found)


def reason(module: str, modules: dict[str, Any], requirements: str) -> str | None:
    """Why a module cannot be imported, according to the report of the interpreter."""
    top = module.partition(".")[0]
    if top == "subprocess":
        return "hooks cannot start programs; use the kubernetes client or ctx.kubernetes, or render a Job"
    failure = modules["failed"].get(module) or modules["failed"].get(top)
    if failure is None and top not in modules["available"]:
        failure = {"kind": "standard" if top in modules["standard"] else "missing", "detail": top}
    if failure is None:
        return None
    kind, detail = failure["kind"], failure["detail"]
    if kind == "native" or top in ALWAYS_NATIVE:
        remedy = ALTERNATIVES.get(top, "use a library in pure Python, or write the hook in Go")
        return f"it needs native code{f' ({detail})' * (kind == 'native')}, which cannot run in the sandbox; {remedy}"
    if kind == "standard":
        return f"the standard library in the sandbox has no module {detail}"
    if kind == "missing":
        return f"the module {detail} is not installed; add the library that provides it to {requirements}"
    return f"importing it raises {detail}"


def problems(found: list[Import], modules: dict[str, Any], requirements: str) -> list[str]:
    by_line: dict[tuple[str, int, str], str] = {}
    for it in found:
        why = reason(it.module, modules, requirements) if it.is_required else None
        if why:
            by_line.setdefault((it.file, it.line, why), f"{it.file}:{it.line}: import {it.module}: {why}")
    return [*by_line.values(), f"To skip this check, end the import's line with {ALLOW}"] if by_line else []
