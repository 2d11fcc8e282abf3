"""Lists and deletes the objects that were added to a cluster."""

import contextlib
import time
from collections.abc import Iterator

from control_plane import ApiError, Client, Object

DISCOVERY = "application/json;g=apidiscovery.k8s.io;v=v2;as=APIGroupDiscoveryList"
# Only the control plane writes these.
SKIPPED_KINDS = {"ComponentStatus", "Event", "IPAddress", "ServiceCIDR"}
# These could reject the deletion of other objects.
ADMISSION = "/apis/admissionregistration.k8s.io/"
REMOVAL_SECONDS = 300


def collections(client: Client) -> Iterator[tuple[str, str, str]]:
    """The API path, resource and kind of everything that can be listed, in its preferred version."""
    for root in ("/api", "/apis"):
        for group in client.request("GET", root, accept=DISCOVERY)["items"]:
            seen = set()
            for version in group["versions"]:
                api = "/".join(filter(None, [root, group["metadata"].get("name"), version["version"]]))
                for resource in version.get("resources", []):
                    kind = resource["responseKind"]["kind"]
                    if "list" in resource["verbs"] and kind not in SKIPPED_KINDS and kind not in seen:
                        seen.add(kind)
                        yield api, resource["resource"], kind


def is_automatic(item: Object) -> bool:
    metadata = item["metadata"]
    is_default_account = (item["kind"], metadata["name"]) == ("ServiceAccount", "default")
    return is_default_account or "kube-aggregator.kubernetes.io/automanaged" in metadata.get("labels", {})


def snapshot(client: Client, known: frozenset[str] = frozenset(), only: set[str] | None = None) -> dict[str, Object]:
    """All objects by API path, except those whose path is known. `only` limits the resources to list."""
    objects = {}
    for api, resource, kind in list(collections(client)):
        if only is not None and resource not in only:
            continue
        try:
            items = client.request("GET", f"{api}/{resource}")["items"]
        except ApiError as error:
            # Discovery lags behind the deletion of a CRD.
            if error.status != 404:
                raise
            continue
        for item in items:
            metadata = item["metadata"]
            scope = f"namespaces/{metadata['namespace']}/" if "namespace" in metadata else ""
            path = f"{api}/{scope}{resource}/{metadata['name']}"
            item["kind"] = kind
            if path not in known and not is_automatic(item):
                objects[path] = item
    return objects


def remove_all(client: Client, known: frozenset[str]) -> None:
    """Deletes all other objects without running delete hooks or waiting for finalizers."""
    deadline = time.monotonic() + REMOVAL_SECONDS
    while objects := snapshot(client, known):
        if time.monotonic() > deadline:
            raise RuntimeError(f"cannot delete {', '.join(objects)}")
        # No namespace controller runs, so a namespace must be empty before it is finalized.
        has_contents = any("namespace" in item["metadata"] for item in objects.values())
        for path in sorted(objects, key=lambda path: (not path.startswith(ADMISSION), "/namespaces/" not in path)):
            item = objects[path]
            with contextlib.suppress(ApiError):
                if item["metadata"].get("finalizers") and item["kind"] != "CustomResourceDefinition":
                    client.request("PATCH", path, {"metadata": {"finalizers": None}})
                if item["kind"] != "Namespace":
                    client.request("DELETE", path, {"propagationPolicy": "Background"})
                elif not has_contents:
                    namespace = client.request("DELETE", path)
                    client.request("PUT", f"{path}/finalize", {**namespace, "spec": {"finalizers": []}})
        time.sleep(0.1)
