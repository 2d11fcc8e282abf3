"""Compares two snapshots, apart from ownership metadata, fields that the API server sets, and random values."""

import copy
import json
import os
import re
from collections.abc import Iterator
from typing import Any

import yaml
from bookkeeping import RECORD_PREFIX
from control_plane import Object

FieldPath = tuple[str | int, ...]

ABSENT = object()
VALUE_CHARACTERS = 100
SERVER_METADATA = ("creationTimestamp", "generation", "managedFields", "resourceVersion", "uid")
# See docs/reference/annotations.md.
BARBLESS_METADATA = {
    "labels": ("heritage", "packages.deckhouse.io/instance", "packages.deckhouse.io/package"),
    "annotations": (
        "argocd.argoproj.io/compare-options",
        "argocd.argoproj.io/sync-options",
        "packages.deckhouse.io/application",
        "packages.deckhouse.io/crd-policy",
    ),
}
JOB_UID_LABELS = ("controller-uid", "batch.kubernetes.io/controller-uid")


def changed(left: Any, right: Any, path: FieldPath = ()) -> Iterator[tuple[FieldPath, Any, Any]]:
    if isinstance(left, dict) and isinstance(right, dict):
        for key in sorted(left.keys() | right.keys(), key=str):
            yield from changed(left.get(key, ABSENT), right.get(key, ABSENT), (*path, key))
    elif isinstance(left, list) and isinstance(right, list) and len(left) == len(right):
        for index, pair in enumerate(zip(left, right, strict=True)):
            yield from changed(pair[0], pair[1], (*path, index))
    elif left != right:
        yield path, left, right


def documents(text: str) -> list[Object]:
    # This loader keeps all scalars as strings, so it accepts tags and values that only Go's parser knows.
    loader = getattr(yaml, "CBaseLoader", yaml.BaseLoader)
    return [item for item in yaml.load_all(text, loader) if isinstance(item, dict) and "metadata" in item]


class RandomFields:
    """The fields and names that differ between two renders of the same input."""

    def __init__(self) -> None:
        self.paths: set[tuple[str, str, FieldPath]] = set()
        self.name_patterns: set[tuple[str, str]] = set()

    def learn(self, first: str, second: str) -> None:
        if first == second:
            return
        for left, right in zip(documents(first), documents(second), strict=True):
            kind, name, other_name = left["kind"], left["metadata"].get("name", ""), right["metadata"].get("name", "")
            if name != other_name:
                stem = os.path.commonprefix([name, other_name]).rpartition("-")[0]
                self.name_patterns.add((kind, f"{re.escape(stem)}.{{{len(name) - len(stem)}}}"))
            for path, _, _ in changed(left, right):
                live_path = ("data", *path[1:]) if path[0] == "stringData" else path
                self.paths.add((kind, self.stable_name(kind, name), live_path))

    def stable_name(self, kind: str, name: str) -> str:
        patterns = (pattern for of, pattern in sorted(self.name_patterns) if of == kind)
        return next((pattern for pattern in patterns if re.fullmatch(pattern, name)), name)


def is_release_record(item: Object) -> bool:
    return bool(item["kind"] == "Secret" and item["metadata"]["name"].startswith(RECORD_PREFIX))


def history(snapshot: Object) -> list[tuple[str, str]]:
    """The name and status of each release record. tests/helm-records compares their contents."""
    records = [item["metadata"] for item in snapshot.values() if is_release_record(item)]
    # This record is no revision. It keeps generated values: see docs/operating/deletion.md.
    revisions = [record for record in records if not record["name"].endswith(".suspended")]
    return sorted((record["name"], record["labels"]["status"]) for record in revisions)


def without_server_fields(item: Object) -> Object:
    item = copy.deepcopy(item)
    metadata, spec = item["metadata"], item.get("spec", {})
    written = json.dumps(metadata.get("managedFields"))
    item.pop("status", None)
    for key in SERVER_METADATA:
        metadata.pop(key, None)
    if item["kind"] == "Service":
        for holder in (spec, *spec.get("ports", [])):
            for key in ("clusterIP", "healthCheckNodePort", "nodePort"):
                if key in holder and f'"f:{key}"' not in written:
                    holder[key] = "allocated"
        spec.pop("clusterIPs", None)
    elif item["kind"] == "Job":
        template = spec["template"]["metadata"]
        for labels in (metadata.get("labels", {}), spec["selector"]["matchLabels"], template["labels"]):
            for key in JOB_UID_LABELS:
                labels.pop(key, None)
    elif item["kind"] == "Pod":
        item["spec"] = json.loads(re.sub(r"kube-api-access-\w{5}", "kube-api-access", json.dumps(spec)))
    elif item["kind"] == "DaemonSet":
        metadata.get("annotations", {}).pop("deprecated.daemonset.template.generation", None)
    return item


def comparable(snapshot: Object, random: RandomFields) -> dict[tuple[str, str, str], list[Object]]:
    """Objects by kind, namespace and name. Several objects with random names can share a key."""
    objects: dict[tuple[str, str, str], list[Object]] = {}
    for live in sorted(snapshot.values(), key=lambda item: int(item["metadata"]["resourceVersion"])):
        if not is_release_record(live):
            item = without_server_fields(live)
            metadata = item["metadata"]
            name = random.stable_name(item["kind"], metadata.get("generateName") or metadata["name"])
            metadata["name"] = name
            for section in BARBLESS_METADATA:
                metadata.setdefault(section, {})
            objects.setdefault((item["kind"], metadata.get("namespace", ""), name), []).append(item)
    return objects


def is_barbless_metadata(path: FieldPath) -> bool:
    return len(path) == 3 and path[0] == "metadata" and path[2] in BARBLESS_METADATA.get(str(path[1]), ())


def shown(value: Any, is_secret: bool) -> str:
    if value is ABSENT:
        return "nothing"
    return "a value" if is_secret else json.dumps(value)[:VALUE_CHARACTERS]


def differences(helm_snapshot: Object, barbless_snapshot: Object, random: RandomFields) -> Iterator[str]:
    if history(helm_snapshot) != history(barbless_snapshot):
        yield f"history: Helm has {history(helm_snapshot)}, Barbless has {history(barbless_snapshot)}"
    helm, barbless = comparable(helm_snapshot, random), comparable(barbless_snapshot, random)
    for key in sorted(helm.keys() | barbless.keys()):
        kind, namespace, name = key
        title = f"{kind} {namespace}/{name}" if namespace else f"{kind} {name}"
        theirs, ours = helm.get(key, []), barbless.get(key, [])
        if len(theirs) != len(ours):
            yield f"{title}: Helm has {len(theirs)}, Barbless has {len(ours)}"
            continue
        for (_, *path_parts), left, right in changed(theirs, ours):
            path = tuple(path_parts)
            is_random = (kind, name, path) in random.paths and left is not ABSENT and right is not ABSENT
            if is_random or (left is ABSENT and is_barbless_metadata(path)):
                continue
            is_secret = kind == "Secret" and path[0] == "data"
            field = ".".join(map(str, path))
            yield f"{title} {field}: Helm has {shown(left, is_secret)}, Barbless has {shown(right, is_secret)}"
