"""Finds the writes of Barbless that had an effect in the API server's audit log."""

import json
from pathlib import Path
from typing import NamedTuple
from urllib.parse import parse_qs, urlsplit

from bookkeeping import is_bookkeeping
from control_plane import BARBLESS_USER, Object


class Write(NamedTuple):
    action: str
    # As a plan names it, such as Deployment.apps/web.
    target: str
    namespace: str


def content(item: Object) -> Object:
    """What an apply can change. The resource version also advances when a controller writes the status."""
    metadata = {**item["metadata"], "resourceVersion": None, "managedFields": None}
    return {**item, "apiVersion": None, "metadata": metadata, "status": None}


def is_real(event: Object) -> bool:
    # A deletion can have its options in the body.
    options = event.get("requestObject", {}) if event["verb"].startswith("delete") else {}
    is_dry_run = "dryRun" in parse_qs(urlsplit(event["requestURI"]).query) or options.get("dryRun")
    return "objectRef" in event and event["responseStatus"]["code"] < 300 and not is_dry_run


class AuditLog:
    """Follows the log from its current end. `existing` is a snapshot of that moment."""

    def __init__(self, file: Path, existing: Object) -> None:
        self.file, self.offset = file, file.stat().st_size
        self.contents = {item["metadata"]["uid"]: content(item) for item in existing.values()}
        self.writes: list[Write] = []
        # Those that any user has written.
        self.resources: set[str] = set()

    def read(self) -> None:
        with self.file.open("rb") as log:
            log.seek(self.offset)
            for line in log:
                if not line.endswith(b"\n"):
                    break
                self.offset += len(line)
                if is_real(event := json.loads(line)):
                    self.resources.add(event["objectRef"]["resource"])
                    if event["user"].get("username") == BARBLESS_USER and (write := self.effect(event)):
                        self.writes.append(write)

    def take_writes(self) -> list[Write]:
        self.read()
        writes, self.writes = self.writes, []
        return writes

    def effect(self, event: Object) -> Write | None:
        reference, item = event["objectRef"], event.get("responseObject", {})
        group, resource = reference.get("apiGroup", ""), reference["resource"]
        if is_bookkeeping(group, resource, reference.get("name", "")):
            return None
        if event["verb"].startswith("delete"):
            action = "delete"
            if item.get("kind") == "Status":
                item = self.contents.get(item.get("details", {}).get("uid"), {})
        else:
            action = "create" if event["responseStatus"]["code"] == 201 else "change"
            if "subresource" not in reference and (uid := item.get("metadata", {}).get("uid")):
                if self.contents.get(uid) == content(item):
                    return None
                self.contents[uid] = content(item)
        kind = ".".join(filter(None, [item.get("kind", resource), group]))
        name = item.get("metadata", {}).get("generateName") or reference.get("name", "*")
        return Write(action, f"{kind}/{name}", reference.get("namespace", ""))
