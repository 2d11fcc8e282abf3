"""JSON merge patches (RFC 7386), JSON patches (RFC 6902), and the selectors of Kubernetes."""

from __future__ import annotations

import copy
import re
from collections.abc import Callable
from typing import Any


def merge(target: Any, patch: Any) -> Any:
    if not isinstance(patch, dict):
        return patch
    merged = dict(target) if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            merged.pop(name, None)
        else:
            merged[name] = merge(merged.get(name), value)
    return merged


def difference(before: dict[str, Any], after: dict[str, Any]) -> dict[str, Any]:
    """The merge patch that turns `before` into `after`."""
    patch: dict[str, Any] = {name: None for name in before if name not in after}
    for name, value in after.items():
        old = before.get(name)
        if old != value:
            patch[name] = difference(old, value) if isinstance(old, dict) and isinstance(value, dict) else value
    return patch


def _locate(root: dict[str, Any], pointer: str) -> tuple[Any, Any]:
    """The container of a JSON pointer's value, and its key or index there. The document is `root[""]`."""
    parent: Any = None
    key: Any = None
    for token in pointer.split("/"):
        parent = root if parent is None else parent[key]
        key = token.replace("~1", "/").replace("~0", "~")
        if isinstance(parent, list):
            if key != "-" and not (key.isdigit() and int(key) <= len(parent)):
                raise IndexError(key)
            key = len(parent) if key == "-" else int(key)
        elif not isinstance(parent, dict):
            raise KeyError(key)
    return parent, key


def _apply(root: dict[str, Any], step: dict[str, Any]) -> None:
    operation = step["op"]
    if operation in ("move", "copy"):
        parent, key = _locate(root, step["from"])
        value = parent.pop(key) if operation == "move" else parent[key]
    else:
        value = None if operation == "remove" else step["value"]
    parent, key = _locate(root, step["path"])
    if operation == "test":
        if parent[key] != value:
            raise ValueError
    elif operation not in ("add", "remove", "replace", "move", "copy") or (parent is root and key):
        raise ValueError
    if operation in ("remove", "replace"):
        del parent[key]
    if operation not in ("remove", "test"):
        (parent.insert if isinstance(parent, list) else parent.__setitem__)(key, copy.deepcopy(value))


def json_patch(target: Any, steps: list[dict[str, Any]]) -> Any:
    root = {"": copy.deepcopy(target)}
    for number, step in enumerate(steps, 1):
        try:
            _apply(root, step)
        except (LookupError, TypeError, ValueError):
            raise ValueError(f"step {number} of the JSON patch cannot be applied") from None
    return root.get("")


_REQUIREMENT = r"\s*(!?)\s*([^\s!=(),]+)\s*(?:(==?|!=)\s*([^\s,]*)|\s(in|notin)\s*\(([^)]*)\))?\s*"


def _satisfies(selector: str, value_of: Callable[[str], str | None]) -> bool:
    for requirement in re.findall(r"(?:[^,(]|\([^)]*\))+", selector.strip()):
        parts = re.fullmatch(_REQUIREMENT, requirement)
        if parts is None:
            raise ValueError(f"the selector {selector!r} is not valid")
        negation, name, comparison, wanted, membership, members = parts.groups()
        value = value_of(name)
        if comparison:
            holds = (value == wanted) != (comparison == "!=")
        elif membership:
            holds = (value in [it.strip() for it in members.split(",")]) == (membership == "in")
        else:
            holds = (value is None) == bool(negation)
        if not holds:
            return False
    return True


def matches(item: dict[str, Any], labels: str, fields: str) -> bool:
    def field(path: str) -> str:
        value: Any = item
        for name in path.split("."):
            value = value.get(name) if isinstance(value, dict) else None
        return "" if value is None else str(value).lower() if isinstance(value, bool) else str(value)

    return _satisfies(labels, (item["metadata"].get("labels") or {}).get) and _satisfies(fields, field)
