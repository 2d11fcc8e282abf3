"""Reads objects from the API server, as dictionaries. Reads do not see the writes of the run."""

from __future__ import annotations

import builtins

from ._host import Key, Object, current


def get(api_version: str, kind: str, name: str, namespace: str = "") -> Object | None:
    """An object, if it exists. The default namespace is that of the application or module."""
    return current().get(Key(api_version, kind, namespace, name))


def list(
    api_version: str, kind: str, namespace: str = "", label_selector: str = "", field_selector: str = ""
) -> builtins.list[Object]:
    """The objects that match. The default is the namespace of an application, and all namespaces for a module."""
    return current().select(Key(api_version, kind, namespace, ""), label_selector, field_selector)
