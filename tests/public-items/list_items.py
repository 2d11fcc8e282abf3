"""Prints the public Rust items of the crates whose rustdoc JSON files are the arguments.

Each line states something that a program can rely on. An item is described under its shortest path, and each of its
other paths is a line `use PATH = SHORTEST`. tests/compat/README.md explains the other lines.
"""

from __future__ import annotations

import gc
import re
import sys
from collections import defaultdict
from collections.abc import Iterable, Iterator
from pathlib import Path

from crates import Item, Json, ListError, Workspace, namespace, tagged
from signatures import UNNAMED, SignaturePrinter, enclose, external_name

# The structs in these modules gain a field with each new flag or CRD field.
GROWING_MODULES = ("barbless::cli::", "barbless_cluster::crd::")
# The compiler implements these, and programs cannot name them or hardly depend on them.
IGNORED_TRAITS = {
    "Freeze",
    "RefUnwindSafe",
    "StructuralPartialEq",
    "TrivialClone",
    "Unpin",
    "UnsafeUnpin",
    "UnwindSafe",
}
NO_GENERICS: Json = {"params": [], "where_predicates": []}

# The path by which a line is sorted, and the line.
Entry = tuple[str, str]


def list_items(files: Iterable[Path]) -> list[str]:
    workspace = Workspace(files)
    entries = set(trait_impls(workspace))
    for item, paths in workspace.public_paths.items():
        if isinstance(item, str):
            entries.update((path, f"use {path} = {external_name(item)}") for path in paths)
        elif item.kind == "module":
            entries.update((path, f"mod {path}") for path in paths)
        elif namespace(item.kind) == "macro":
            entries.update((path, f"macro {path}") for path in paths)
        else:
            entries.update((path, f"use {path} = {paths[0]}") for path in paths[1:])
            can_grow = any(path.startswith(GROWING_MODULES) for path in paths)
            entries.update(describe(SignaturePrinter(workspace, item.crate), item, paths[0], can_grow))
    return [line for _, line in sorted(entries)]


def describe(printer: SignaturePrinter, item: Item, path: str, can_grow: bool) -> Iterator[Entry]:
    content = item.content
    if item.kind == "variant":
        suffix = {"plain": "", "tuple": "(..)", "struct": " { .. }"}[tagged(content["kind"])[0]]
        yield path, f"variant {path}{suffix}"
        yield from fields(printer, item, path, can_grow)
        return
    if item.kind not in ("struct", "enum", "trait"):
        yield from member(printer, item, path, NO_GENERICS)
        return

    generics = content["generics"]
    supertraits = enclose(": ", [printer.bounds(content.get("bounds", []))])
    yield path, f"{item.kind} {path}{printer.parameters(generics)}{supertraits}{printer.where_clause(generics)}"
    if item.kind == "trait":
        yield from trait_members(printer, item, path)
        return
    printer = SignaturePrinter(printer.workspace, item.crate, path)
    if item.kind == "struct":
        yield from fields(printer, item, path, can_grow)
    for variant in item.crate.items(content.get("variants", [])):
        yield from describe(printer, variant, f"{path}::{variant.name}", can_grow)
    for impl in item.crate.items(content["impls"]):
        if impl.content["trait"] is None:
            impl_printer = SignaturePrinter(printer.workspace, item.crate, printer.type(impl.content["for"]))
            for it in item.crate.items(impl.content["items"]):
                yield from member(impl_printer, it, f"{impl_printer.self_type}::{it.name}", impl.content["generics"])


def fields(printer: SignaturePrinter, item: Item, path: str, can_grow: bool) -> Iterator[Entry]:
    """The fields of a struct or variant, and its literal if programs can write one."""
    shape, content = tagged(item.content["kind"])
    is_named = isinstance(content, dict)
    ids = content["fields"] if is_named else content or []
    visible = item.crate.items(ids)
    for field in visible:
        yield f"{path}::{field.name}", f"field {path}::{field.name}: {printer.type(field.content)}"

    has_private_fields = len(visible) < len(ids) or (is_named and content["has_stripped_fields"])
    if has_private_fields or item.is_non_exhaustive or can_grow:
        return
    if is_named:
        yield path, f"literal {path} {{ {', '.join(sorted(field.name for field in visible))} }}"
    elif shape == "tuple":
        yield path, f"literal {path}({', '.join('_' for _ in visible)})"
    elif shape == "unit":
        yield path, f"literal {path}"


def member(printer: SignaturePrinter, item: Item, path: str, outer_generics: Json) -> Iterator[Entry]:
    """A function, constant or type alias of a module, an impl or a trait."""
    content = item.content
    generics = content.get("generics", NO_GENERICS)
    name = path + printer.parameters(generics)
    where_clause = printer.where_clause(outer_generics, generics)
    if item.kind == "function":
        qualifiers = "".join(f"{word} " for word in ("async", "unsafe") if content["header"][f"is_{word}"])
        yield path, f"{qualifiers}fn {name}{printer.signature(content['sig'])}{where_clause}"
        # A line of its own, because a function can become const.
        if content["header"]["is_const"]:
            yield path, f"const fn {path}"
    elif item.kind in ("constant", "assoc_const", "static"):
        # A table such as `ALL` grows with its enum.
        type_ = re.sub(r"^(\[.*; )[^;]*\]$", r"\1_]", printer.type(content["type"]))
        yield path, f"{'static' if item.kind == 'static' else 'const'} {path}: {type_}"
    elif item.kind in ("type_alias", "assoc_type"):
        bounds = enclose(": ", [printer.bounds(content.get("bounds", []))])
        value = f" = {printer.type(content['type'])}" if content["type"] else ""
        yield path, f"type {name}{bounds}{value}{where_clause}"
    else:
        raise ListError(f"cannot list {path}: add the kind {item.kind} to list_items.py")


def trait_members(printer: SignaturePrinter, trait: Item, path: str) -> Iterator[Entry]:
    for item in trait.crate.items(trait.content["items"]):
        yield from member(printer, item, f"{path}::{item.name}", NO_GENERICS)
    default_fields = {"function": "has_body", "assoc_const": "value", "assoc_type": "type"}
    # An implementation must have the hidden ones too.
    members = [Item(trait.crate, str(id_)) for id_ in trait.content["items"]]
    required = sorted(item.name for item in members if not item.content[default_fields[item.kind]])
    yield path, f"required {path} {{ {', '.join(required)} }}"


def trait_impls(workspace: Workspace) -> Iterator[Entry]:
    """The impls of all crates, because one can be in the crate of its type, of its trait or of the trait's argument."""
    simple_traits: dict[str, set[str]] = defaultdict(set)
    for crate in workspace.crates.values():
        ids = (item["id"] for item in crate.index.values() if item["crate_id"] == 0 and "impl" in item["inner"])
        for impl in (item.content for item in crate.items(ids)):
            if impl["trait"] is None or impl["blanket_impl"] or impl["is_negative"]:
                continue
            type_ = SignaturePrinter(workspace, crate).type(impl["for"])
            printer = SignaturePrinter(workspace, crate, type_)
            trait = printer.path(impl["trait"])
            if trait in IGNORED_TRAITS or UNNAMED in trait or UNNAMED in type_:
                continue
            types = [item for item in crate.items(impl["items"]) if item.kind == "assoc_type"]
            bindings = sorted(f"type {item.name} = {printer.type(item.content['type'])}" for item in types)
            details = printer.where_clause(impl["generics"]) + enclose(" { ", bindings, " }")
            if details or "<" in trait:
                yield type_, f"impl {trait} for {type_}{details}"
            else:
                simple_traits[type_].add(trait)
    for type_, traits in simple_traits.items():
        yield type_, f"traits {type_}: {' + '.join(sorted(traits))}"


if __name__ == "__main__":
    # The documents are millions of objects without cycles, which the collector would visit again and again.
    gc.disable()
    try:
        print("\n".join(list_items(map(Path, sys.argv[1:]))))
    except (ListError, OSError) as error:
        sys.exit(f"error: {error}")
