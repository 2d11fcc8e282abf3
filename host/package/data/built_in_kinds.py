#!/usr/bin/env python3
"""Extracts the scope of each kind and the merge keys of its lists from OpenAPI v3 documents of Kubernetes.

    built_in_kinds.py KUBERNETES/api/openapi-spec/v3 > built-in-kinds.json

The committed file is from Kubernetes 1.37.2 (Copyright The Kubernetes Authors, Apache-2.0).
"""

import json
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Schema = dict[str, Any]


def resolved(schema: Schema, types: Schema) -> Schema:
    reference = schema.get("allOf", [schema])[0].get("$ref")
    return types[reference.rsplit("/", 1)[1]] if reference else schema


def merged_lists(schema: Schema, types: Schema, prefix: str) -> Iterator[tuple[str, list[Any]]]:
    """The path of each list that a patch merges, with its keys and their defaults. A set has no keys."""
    for name, field in resolved(schema, types).get("properties", {}).items():
        path = f"{prefix}/{name}"
        if field.get("type") != "array":
            yield from merged_lists(field, types, path)
        elif "merge" in field.get("x-kubernetes-patch-strategy", ""):
            first = field.get("x-kubernetes-patch-merge-key")
            keys = dict.fromkeys([first, *field.get("x-kubernetes-list-map-keys", [])] if first else [])
            members = resolved(field["items"], types).get("properties", {})
            yield path, [[key, members[key].get("default") or None] for key in keys]
            yield from merged_lists(field["items"], types, path)


def main(folder: Path) -> None:
    kinds: dict[str, Schema] = {}
    for file in sorted(folder.glob("*.json")):
        document = json.loads(file.read_text())
        for url, methods in document["paths"].items():
            if methods.get("post", {}).get("x-kubernetes-action") != "post" or "{name}" in url:
                continue
            gvk = methods["post"]["x-kubernetes-group-version-kind"]
            body = next(iter(methods["post"]["requestBody"]["content"].values()))["schema"]
            kind = kinds.setdefault(f"{gvk['group']}/{gvk['kind']}", {"namespaced": "{namespace}" in url, "lists": {}})
            kind["lists"].update(merged_lists(body, document["components"]["schemas"], ""))
    lines = (f"{json.dumps(name)}: {json.dumps(kind, sort_keys=True)}" for name, kind in sorted(kinds.items()))
    print("{\n" + ",\n".join(lines) + "\n}")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
