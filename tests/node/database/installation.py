"""Sets up what a seed starts from, keeps its logs, and removes it."""

import os
from pathlib import Path

from . import application, node, packages, replicas
from .application import PREFIX
from .commands import HERE, NAMESPACE, TIMEOUT_FLAG, create, kubectl, run, wait_for
from .plan import FIRST_VERSION, Step


def install(steps: list[Step]) -> None:
    node.create_volume("packages", replicas.NAMESPACE, "packages")
    node.create_volume("data", NAMESPACE, f"data-{PREFIX}-database-0")
    node.create_volume("backups", NAMESPACE, f"{PREFIX}-backups")
    node.create_volume("journal", NAMESPACE, f"{PREFIX}-journal")
    node.shell(f"cd {node.VOLUMES}/packages; xz -d | tar -x; chmod -R a+rX .", stdin=packages.archive(steps))
    run("kubectl", "create", f"--filename={HERE}/objects.yaml")
    replicas.install_previous()
    wait_for("the earlier operator", lambda: replicas.both_run(os.environ["PREVIOUS_IMAGE"]))
    manifest = {
        "apiVersion": "deckhouse.io/v1alpha1",
        "kind": "Application",
        "metadata": {"name": application.NAME},
        "spec": {"packageName": "miniflux", "packageVersion": FIRST_VERSION, "release": {"historyLimit": 0}},
    }
    wait_for("the admission of the Application", lambda: create(manifest))


def save_logs(folder: Path) -> None:
    folder.mkdir(exist_ok=True)
    (folder / "objects.yaml").write_text(kubectl("get", "applications,jobs,pods", "--all-namespaces", "--output=yaml"))
    (folder / "events.log").write_text(kubectl("events", "--all-namespaces"))
    (folder / "pods.log").write_text(node.shell("tail -n 5000 /var/log/pods/*/*/*.log || true"))


def remove() -> None:
    """Removes the operator first, so that this also works after a failure."""
    run("helm", "uninstall", "barbless", f"--namespace={replicas.NAMESPACE}", "--ignore-not-found")
    kubectl("delete", "namespace", replicas.NAMESPACE, "--ignore-not-found", TIMEOUT_FLAG)
    crds = kubectl("get", "crds", "--output=jsonpath={.items[*].metadata.name}").split()
    for crd in (name for name in crds if name.endswith(".deckhouse.io")):
        for name in kubectl("get", crd, "--output=name").split():
            kubectl("patch", name, "--type=merge", '--patch={"metadata": {"finalizers": null}}')
        kubectl("delete", "crd", crd, "--ignore-not-found", TIMEOUT_FLAG)
    kubectl("delete", "namespace", NAMESPACE, "--ignore-not-found", TIMEOUT_FLAG)
    node.delete_volumes()
    node.end_stalls()
