"""The requests of a Kubernetes client for objects. Writes become operations, and later reads of the run see them."""

from __future__ import annotations

import json
import random
import time
from typing import Any

from . import Forbidden, _patches
from ._host import Key, Object, Request, current

# Metadata that the API server sets, and that no operation may change.
_SERVER_FIELDS = {
    *("creationTimestamp", "deletionGracePeriodSeconds", "deletionTimestamp", "generation", "managedFields"),
    *("resourceVersion", "selfLink", "uid"),
}
_DELETIONS = {"Foreground": "Delete", "Background": "DeleteInBackground", "Orphan": "DeleteNonCascading"}


class Failure(Exception):
    def __init__(self, code: int, reason: str, message: str) -> None:
        super().__init__(message)
        self.code, self.reason = code, reason


def unsupported(message: str) -> Failure:
    return Failure(405, "MethodNotAllowed", message)


def _metadata(item: Object | None) -> Object:
    return (item or {}).get("metadata") or {}


def _without_server_fields(item: Object) -> Object:
    metadata = {name: value for name, value in _metadata(item).items() if name not in _SERVER_FIELDS}
    rest = {name: value for name, value in item.items() if name != "metadata"}
    return {**rest, "metadata": metadata} if metadata else rest


def _needs_schema(patch: Any, target: Any) -> bool:
    """Whether a strategic merge patch could differ from a merge patch: it has a directive, or meets a list."""
    if isinstance(patch, list):
        return bool(target) or any(_needs_schema(it, None) for it in patch)
    members = target if isinstance(target, dict) else {}
    return isinstance(patch, dict) and any(
        name.startswith("$") or _needs_schema(value, members.get(name)) for name, value in patch.items()
    )


class Call:
    def __init__(self, request: Request, key: Key, subresource: str, query: dict[str, str]) -> None:
        self.request, self.key, self.subresource, self.query = request, key, subresource, query
        self.host, self.is_dry_run = current(), "dryRun" in query

    def serve(self) -> Object:
        method = self.request.method
        if (method, self.key.kind, self.subresource) == ("POST", "Pod", "eviction"):
            return self.evict()
        if self.subresource not in ("", "status"):
            raise unsupported(f"the Kubernetes client of a hook does not support the subresource {self.subresource}")
        if self.query.get("watch", "").lower() in ("true", "1"):
            raise unsupported("a hook cannot watch; add a kubernetes binding")
        if method == "GET" and not self.key.name:
            kind = f"{self.key.kind}List"
            return {"apiVersion": self.key.api_version, "kind": kind, "metadata": {}, "items": self.select()}
        handlers = dict(GET=self.existing, POST=self.create, PUT=self.update, PATCH=self.patch, DELETE=self.delete)
        if method not in handlers:
            raise unsupported(f"the method {method} is not supported")
        return handlers[method]()

    def get(self) -> Object | None:
        return self.host.written[self.key] if self.key in self.host.written else self.host.get(self.key)

    def get_if_allowed(self) -> Object | None:
        """Without permission to read, a conflict is found when the operation is applied."""
        try:
            return self.get()
        except Forbidden:
            return None

    def existing(self) -> Object:
        found = self.get()
        if found is None:
            raise Failure(404, "NotFound", f'{self.key.kind} "{self.key.name}" not found')
        return found

    def key_of(self, item: Object) -> Key:
        return self.key._replace(namespace=_metadata(item).get("namespace", ""), name=_metadata(item)["name"])

    def select(self) -> list[Object]:
        labels, fields = self.query.get("labelSelector", ""), self.query.get("fieldSelector", "")
        items = [it for it in self.host.select(self.key, labels, fields) if self.key_of(it) not in self.host.written]
        for key, item in self.host.written.items():
            is_in_scope = key[:2] == self.key[:2] and self.key.namespace in ("", key.namespace)
            if item and is_in_scope and _patches.matches(item, labels, fields):
                items.append(item)
        return sorted(items, key=self.key_of)

    def collect(self, operation: str, **fields: Any) -> None:
        """Adds an operation. As in a process, it takes effect even if the hook then fails."""
        if not self.is_dry_run:
            target = dict(zip(("apiVersion", "kind", "namespace", "name"), self.key))  # noqa: B905
            common = {"operation": operation, "subresource": self.subresource, "ignoreHookError": True}
            self.host.operations.append({**common, **target, **fields})

    def store(self, item: Object) -> Object:
        """Makes later reads see an object. One that is being deleted is gone with its last finalizer."""
        if not self.is_dry_run:
            is_gone = _metadata(item).get("deletionTimestamp") and not _metadata(item).get("finalizers")
            self.host.written[self.key] = None if is_gone else item
        return item

    def body(self) -> Object:
        body = json.loads(self.request.body)
        if not isinstance(body, dict):
            raise ValueError("the body of the request is not an object")
        return body

    def whole_object(self) -> Object:
        item = self.body()
        metadata = {"name": self.key.name, **_metadata(item), "namespace": self.key.namespace}
        if self.key.name not in ("", metadata["name"]):
            raise ValueError("the name of the object differs from the name in the URL")
        metadata = {name: value for name, value in metadata.items() if value not in ("", None)}
        return {**item, "apiVersion": self.key.api_version, "kind": self.key.kind, "metadata": metadata}

    def require(self, found: Object, field: str, wanted: str | None) -> None:
        """Checks a field of the metadata now, and again when the operations are applied."""
        if wanted and _metadata(found).get(field) != wanted:
            raise Failure(409, "Conflict", f'{self.key.kind} "{self.key.name}" has been modified: its {field} differs')
        # The run's own first write changes the version.
        if wanted and self.key not in self.host.written:
            test = {"op": "test", "path": f"/metadata/{field}", "value": wanted}
            self.collect("JSONPatch", jsonPatch=[test], subresource="")

    def create(self) -> Object:
        if self.key.kind.endswith("Review"):
            raise unsupported(f"a hook gets no response to what it creates, so it cannot use a {self.key.kind}")
        item = _without_server_fields(self.whole_object())
        metadata = _metadata(item)
        if "name" not in metadata:
            if "generateName" not in metadata:
                raise Failure(422, "Invalid", "the object needs a name or a generateName")
            metadata["name"] = metadata["generateName"] + "".join(random.choices("bcdfghjklmnpqrstvwxz2456789", k=5))
        self.key = self.key_of(item)
        if self.get_if_allowed() is not None:
            raise Failure(409, "AlreadyExists", f'{self.key.kind} "{self.key.name}" already exists')
        self.collect("Create", object=item)
        return self.store(item)

    def evict(self) -> Object:
        """A PodDisruptionBudget can still refuse the eviction, so later reads see the Pod as it was."""
        self.key, self.subresource = self.key._replace(api_version="policy/v1", kind="Eviction"), ""
        item = self.whole_object()
        self.collect("Create", object=item)
        return item

    def update(self) -> Object:
        wanted, found = self.whole_object(), self.existing()
        return self.merge(found, _patches.difference(found, wanted), _metadata(wanted).get("resourceVersion"))

    def patch(self) -> Object:
        patch_type = dict(self.request.headers).get("content-type", "").partition(";")[0].removeprefix("application/")
        if patch_type == "apply-patch+yaml":
            # The result is predicted as that of a merge patch.
            item = _without_server_fields(self.whole_object())
            changed = _patches.merge(self.get_if_allowed(), item)
            self.collect("Apply", object=item)
            return self.store(changed)
        found = self.existing()
        if patch_type == "json-patch+json":
            steps = json.loads(self.request.body)
            try:
                changed = _patches.json_patch(found, steps)
            except ValueError as error:
                raise Failure(422, "Invalid", str(error)) from None
            return self.change(found, changed, "JSONPatch", jsonPatch=steps)
        if patch_type not in ("merge-patch+json", "strategic-merge-patch+json"):
            raise unsupported(f"the patch type {patch_type} is not supported")
        patch = self.body()
        if patch_type.startswith("strategic") and _needs_schema(patch, found):
            raise unsupported(
                "a hook cannot send a strategic merge patch with directives or for a list that has items; "
                "pass a list of JSON patch steps, or replace the object"
            )
        return self.merge(found, patch, _metadata(patch).get("resourceVersion"))

    def merge(self, found: Object, patch: Object, resource_version: str | None) -> Object:
        if self.subresource == "status":
            patch = {name: value for name, value in patch.items() if name == "status"}
        patch = _without_server_fields(patch)
        if not patch:
            return found
        self.require(found, "resourceVersion", resource_version)
        return self.change(found, _patches.merge(found, patch), "MergePatch", mergePatch=patch)

    def change(self, found: Object, changed: Object, operation: str, **fields: Any) -> Object:
        # An object that is being deleted may be gone by the time that the patch is applied.
        self.collect(operation, ignoreMissingObject="deletionTimestamp" in _metadata(found), **fields)
        return self.store(changed)

    def delete(self) -> Object:
        options = {**self.query, **(self.body() if self.request.body else {})}
        self.is_dry_run = bool(options.get("dryRun"))
        if not self.key.name:
            for item in self.select():
                self.key = self.key_of(item)
                self.delete_one(item, options)
        else:
            try:
                found = self.existing()
            except Forbidden:
                if options.get("preconditions"):
                    raise
                found = {}
            self.delete_one(found, options)
        return {"apiVersion": "v1", "kind": "Status", "status": "Success"}

    def delete_one(self, found: Object, options: Object) -> None:
        for field in ("uid", "resourceVersion"):
            self.require(found, field, (options.get("preconditions") or {}).get(field))
        # The API server's default for these two kinds keeps their Pods.
        keeps_pods = self.key[:2] in (("batch/v1", "Job"), ("v1", "ReplicationController"))
        orphans = str(options.get("orphanDependents", keeps_pods)).lower() == "true"
        policy = options.get("propagationPolicy") or ("Orphan" if orphans else "Background")
        if policy not in _DELETIONS:
            raise ValueError("the propagation policy must be Foreground, Background or Orphan")
        self.collect(_DELETIONS[policy])
        now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
        self.store(_patches.merge(found, {"metadata": {"deletionTimestamp": now}}))
