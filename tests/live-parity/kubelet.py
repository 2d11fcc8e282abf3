"""Stands in for the kubelet and the Job controller: every Pod and Job succeeds at once. No container runs."""

import contextlib
import http.client
import threading
import time
from collections.abc import Callable

from control_plane import ApiError, Client, ControlPlane, Object


def start(plane: ControlPlane) -> None:
    for arguments in (("/api/v1", "pods", pod_status), ("/apis/batch/v1", "jobs", job_status)):
        threading.Thread(target=finish_all, args=(plane, *arguments), daemon=True).start()


def pod_status(pod: Object) -> Object | None:
    return {"phase": "Succeeded"} if pod["status"]["phase"] == "Pending" else None


def job_status(job: Object) -> Object | None:
    if job["status"].get("completionTime") or job["spec"].get("suspend"):
        return None
    now = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())
    conditions = [{"type": kind, "status": "True"} for kind in ("SuccessCriteriaMet", "Complete")]
    return {"startTime": now, "completionTime": now, "succeeded": 1, "conditions": conditions}


def finish_all(plane: ControlPlane, api: str, resource: str, status_of: Callable[[Object], Object | None]) -> None:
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
