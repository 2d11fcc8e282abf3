"""Stands in for the kubelet and the controllers: Pods and Jobs succeed, and the rest is ready. No container runs."""

import contextlib
import http.client
import threading
import time
from collections.abc import Callable

from control_plane import ApiError, Client, ControlPlane, Object

StatusOf = Callable[[Object], Object | None]


class Kubelet:
    def __init__(self, plane: ControlPlane) -> None:
        self.is_holding = False
        self.has_held = False
        collections: list[tuple[str, str, StatusOf]] = [
            ("/api/v1", "pods", pod_status),
            ("/api/v1", "persistentvolumeclaims", claim_status),
            ("/api/v1", "services", service_status),
            ("/apis/batch/v1", "jobs", job_status),
            *(("/apis/apps/v1", name, self.workload_status) for name in ("daemonsets", "deployments", "statefulsets")),
        ]
        for collection in collections:
            threading.Thread(target=finish_all, args=(plane, *collection), daemon=True).start()

    def hold_workloads(self, is_holding: bool) -> None:
        """Leaves new workloads unready. `has_held` then says whether there was one."""
        self.is_holding, self.has_held = is_holding, False

    def workload_status(self, workload: Object) -> Object | None:
        generation = workload["metadata"]["generation"]
        if workload["status"].get("observedGeneration") == generation:
            return None
        if self.is_holding:
            self.has_held = True
            return None
        return {"observedGeneration": generation, **ready_status(workload["kind"], workload["spec"].get("replicas", 1))}


def ready_status(kind: str, replicas: int) -> Object:
    if kind == "DaemonSet":
        scheduled = ("currentNumberScheduled", "desiredNumberScheduled", "updatedNumberScheduled")
        return dict.fromkeys((*scheduled, "numberAvailable", "numberReady"), 1)
    counts = dict.fromkeys(("replicas", "availableReplicas", "readyReplicas", "updatedReplicas"), replicas)
    if kind == "StatefulSet":
        return {**counts, "currentReplicas": replicas, "currentRevision": "current", "updateRevision": "current"}
    progressing = {"type": "Progressing", "status": "True", "reason": "NewReplicaSetAvailable"}
    return {**counts, "conditions": [{"type": "Available", "status": "True"}, progressing]}


def claim_status(claim: Object) -> Object | None:
    return {"phase": "Bound"} if claim["status"]["phase"] == "Pending" else None


def service_status(service: Object) -> Object | None:
    is_pending = service["spec"]["type"] == "LoadBalancer" and not service["status"].get("loadBalancer")
    return {"loadBalancer": {"ingress": [{"hostname": "balancer.invalid"}]}} if is_pending else None


def pod_status(pod: Object) -> Object | None:
    return {"phase": "Succeeded"} if pod["status"]["phase"] == "Pending" else None


def job_status(job: Object) -> Object | None:
    if job["status"].get("completionTime") or job["spec"].get("suspend"):
        return None
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    conditions = [{"type": kind, "status": "True"} for kind in ("SuccessCriteriaMet", "Complete")]
    return {"startTime": now, "completionTime": now, "succeeded": 1, "conditions": conditions}


def finish_all(plane: ControlPlane, api: str, resource: str, status_of: StatusOf) -> None:
    while plane.folder.exists():
        # A new watch lists the objects again, so a failed write is retried.
        with contextlib.suppress(OSError, ValueError, ApiError, http.client.HTTPException):
            writer = Client(plane)
            for item in Client(plane).watch(f"{api}/{resource}"):
                if status := status_of(item):
                    namespace, name = item["metadata"]["namespace"], item["metadata"]["name"]
                    path = f"{api}/namespaces/{namespace}/{resource}/{name}/status"
                    writer.request("PATCH", path, {"status": status})
        time.sleep(0.2)
