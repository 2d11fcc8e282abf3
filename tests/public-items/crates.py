"""Reads rustdoc's JSON, and finds the paths under which users can name each item.

The format is that of https://docs.rs/rustdoc-types, in the version that the toolchain of rust-toolchain.toml writes.
"""

from __future__ import annotations

import json
from collections import defaultdict
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = Any

FORMAT_VERSION = 61
# Their items are stable only where another crate re-exports them.
INTERNAL_CRATES = {f"barbless_{name}" for name in ("api", "catalog", "compat", "engine", "inspect", "operator")}


class ListError(Exception):
    """The documents cannot be listed."""


def tagged(value: Json) -> tuple[str, Json]:
    """Splits a serialized Rust enum into its variant and its content."""
    if isinstance(value, str):
        return value, None
    [(tag, content)] = value.items()
    return tag, content


def namespace(kind: str) -> str:
    """Items of one name can coexist in a module if their namespaces differ."""
    if kind in ("macro", "proc_macro", "proc_attribute", "proc_derive"):
        return "macro"
    return "value" if kind in ("function", "constant", "static") else "type"


def definition_key(summary: Json) -> tuple[str, ...]:
    """Identifies an item in the documents of all crates."""
    return (namespace(summary["kind"]), *summary["path"])


class Crate:
    """The document of one crate. Its IDs mean nothing in another document."""

    def __init__(self, file: Path) -> None:
        document = json.loads(file.read_bytes())
        if document["format_version"] != FORMAT_VERSION:
            raise ListError(
                f"{file} has format {document['format_version']}, not {FORMAT_VERSION}: "
                "adapt tests/public-items to the new toolchain, so that its lines stay the same"
            )
        self.index: dict[str, Json] = document["index"]
        self.paths: dict[str, Json] = document["paths"]
        self.root = Item(self, str(document["root"]))

    def items(self, ids: Iterable[int | None]) -> list[Item]:
        """Leaves out the items that are private or hidden."""
        items = [Item(self, str(id_)) for id_ in ids if str(id_) in self.index]
        return [item for item in items if not item.is_hidden]


@dataclass(frozen=True)
class Item:
    """An item in the crate that defines it."""

    crate: Crate
    id: str

    @property
    def name(self) -> str:
        return str(self.crate.index[self.id]["name"])

    @property
    def kind(self) -> str:
        return tagged(self.crate.index[self.id]["inner"])[0]

    @property
    def content(self) -> Json:
        return tagged(self.crate.index[self.id]["inner"])[1]

    @property
    def is_hidden(self) -> bool:
        return {"other": "#[doc(hidden)]"} in self.crate.index[self.id]["attrs"]

    @property
    def is_non_exhaustive(self) -> bool:
        return "non_exhaustive" in self.crate.index[self.id]["attrs"]


class Workspace:
    """The crates, with re-exports resolved across them."""

    def __init__(self, files: Iterable[Path]) -> None:
        self.crates = {crate.root.name: crate for crate in map(Crate, files)}
        self.definitions: dict[tuple[str, ...], Item] = {}
        for crate in self.crates.values():
            for id_, summary in crate.paths.items():
                if summary["crate_id"] == 0 and id_ in crate.index:
                    self.definitions[definition_key(summary)] = Item(crate, id_)

        # The public paths of each item, shortest first. An item of a dependency is a string: its path there.
        self.public_paths: dict[Item | str, list[str]] = defaultdict(list)
        for name, crate in self.crates.items():
            if name not in INTERNAL_CRATES:
                self._visit(crate.root, name, ())
        for paths in self.public_paths.values():
            paths.sort(key=lambda path: (path.count("::"), path))

    def resolve(self, crate: Crate, reference: Json) -> Item | str:
        """Finds the definition for a path or a `use` in `crate`. A plain type alias counts as a re-export."""
        id_ = str(reference["id"])
        if id_ in crate.index and crate.index[id_]["crate_id"] == 0:
            return self._follow_alias(Item(crate, id_))
        summary = crate.paths.get(id_)
        if summary is None:
            # rustdoc has left it out, because it is private.
            return f"{crate.root.name}::{reference.get('path') or reference['source']}"
        item = self.definitions.get(definition_key(summary))
        return self._follow_alias(item) if item else "::".join(summary["path"])

    def is_ours(self, path: str) -> bool:
        return path.split("::")[0] in self.crates

    def _follow_alias(self, item: Item) -> Item:
        if item.kind != "type_alias" or item.content["generics"]["params"]:
            return item
        tag, path = tagged(item.content["type"])
        if tag != "resolved_path" or path["args"]:
            return item
        target = self.resolve(item.crate, path)
        return target if isinstance(target, Item) else item

    def _visit(self, item: Item | str, path: str, parents: tuple[Item, ...]) -> None:
        if isinstance(item, str) and self.is_ours(item):
            raise ListError(f"{path} re-exports {item}, which no document has: document hidden items too")
        self.public_paths[item].append(path)
        if isinstance(item, Item) and item.kind == "module" and item not in parents:
            for name, member in self._members(item, ()):
                self._visit(member, f"{path}::{name}", (*parents, item))

    def _members(self, module: Item, importers: tuple[Item, ...]) -> Iterator[tuple[str, Item | str]]:
        named: list[tuple[str, Item | str]] = []
        globbed: list[tuple[str, Item | str]] = []
        for item in module.crate.items(module.content["items" if module.kind == "module" else "variants"]):
            if item.kind in ("impl", "extern_crate"):
                continue
            if item.kind != "use":
                named.append((item.name, self._follow_alias(item)))
                continue
            target = self.resolve(item.crate, item.content)
            if not item.content["is_glob"]:
                is_hidden_here = isinstance(target, Item) and target.is_hidden and target.crate is item.crate
                if not is_hidden_here and item.content["name"] != "_":
                    named.append((item.content["name"], target))
            elif isinstance(target, str):
                globbed.append(("*", target))
            elif target not in importers:
                globbed.extend(self._members(target, (*importers, module)))

        def key(name: str, member: Item | str) -> tuple[str, str]:
            return name, namespace(member.kind) if isinstance(member, Item) else member

        # A named item shadows one that a glob imports.
        members = {key(name, member): member for name, member in globbed + named}
        return ((name, member) for (name, _), member in members.items())
