"""The Kubernetes client and requests."""

import requests
from deckhouse import hook
from kubernetes import client, config, dynamic


def status_of(call, *arguments):
    try:
        call(*arguments)
    except client.ApiException as error:
        return error.status


def write(ctx):
    core = client.CoreV1Api()
    core.delete_namespaced_secret("a", "default")
    secret = core.read_namespaced_secret("b", "default")
    secret.metadata.labels = {"role": "input"}
    core.replace_namespaced_secret("b", "default", secret)
    core.patch_namespaced_secret("b", "default", [{"op": "add", "path": "/data", "value": {"k": "dg=="}}])
    new = client.V1Secret(metadata=client.V1ObjectMeta(name="d", labels={"role": "input"}))
    core.create_namespaced_secret("default", new)
    ctx.kubernetes.merge_patch("Secret", "", "d", {"type": "Opaque"})
    listed = core.list_namespaced_secret("default", label_selector="role in (input, other)")
    return {
        "listed": [it.metadata.name for it in listed.items],
        "deleted": status_of(core.read_namespaced_secret, "a", "default"),
        "exists": status_of(core.create_namespaced_secret, "default", new),
        "stale": status_of(
            core.patch_namespaced_secret, "b", "default", {"metadata": {"resourceVersion": "6"}, "a": 1}
        ),
    }


def discover(ctx):
    secrets = dynamic.DynamicClient(client.ApiClient()).resources.get(api_version="v1", kind="Secret")
    return {"listed": [it.metadata.name for it in secrets.get(namespace="default").items]}


def post(ctx):
    response = requests.post(ctx.config_values["url"], params={"b": "c"}, json={"ping": 1}, timeout=5)
    return {"status": response.status_code, "body": response.json()}


def main(ctx):
    config.load_incluster_config()
    action = {"write": write, "discover": discover, "post": post}.get(ctx.config_values["action"])
    if action:
        ctx.values["internal"].update(action(ctx))


if __name__ == "__main__":
    hook.run(main, config="{configVersion: v1, beforeHelm: 10}")
