"""Deploys the operator, and finds its replicas."""

import os
from dataclasses import dataclass

from .commands import HERE, get, run

NAMESPACE = "barbless-system"


@dataclass
class Replica:
    name: str
    address: str
    container_id: str
    image: str


def install_previous() -> None:
    helm("install", os.environ["PREVIOUS_CHART"], os.environ["PREVIOUS_IMAGE"], f"--values={HERE}/values.yaml")


def upgrade() -> None:
    helm("upgrade", os.environ["CHART"], os.environ["IMAGE"], "--reset-then-reuse-values")


def helm(command: str, chart: str, image: str, values_flag: str) -> None:
    repository, tag = image.rsplit(":", 1)
    image_flag = f"--set-string=image.repository={repository},image.tag={tag}"
    run("helm", command, "barbless", chart, f"--namespace={NAMESPACE}", image_flag, values_flag)


def ready() -> list[Replica]:
    replicas = []
    for pod in get("pods", namespace=NAMESPACE)["items"]:
        for container in pod["status"].get("containerStatuses", []):
            if container["ready"]:
                name = pod["metadata"]["name"]
                replicas.append(Replica(name, pod["status"]["podIP"], container["containerID"], container["image"]))
    return replicas


def both_run(image: str) -> bool:
    return [replica.image for replica in ready()] == [image, image] and leader() is not None


def leader() -> Replica | None:
    holder = get("lease", "barbless", namespace=NAMESPACE)["spec"].get("holderIdentity")
    return next((replica for replica in ready() if replica.name == holder), None)
