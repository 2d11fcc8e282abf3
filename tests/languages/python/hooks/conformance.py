import base64
import json
import os
import random
import secrets
import time
import urllib.request

from barbless import Forbidden, certificates, cluster, password_hashes
from deckhouse import hook
from lib.objects import config_map

DRAWN_AT_START = random.random()


def main(ctx):
    module = os.getenv("MODULE_NAME")
    settings, values = (it[module] if module else it for it in (ctx.config_values, ctx.values))
    internal, patches = values["internal"], ctx.kubernetes
    match settings["action"]:
        case "values":
            internal["words"] = [item["filterResult"] for item in ctx.snapshots["inputs"]]
            internal["copy"] = internal.get("kept")
            internal.pop("old", None)
            print("collected")
            ctx.metrics.collect({"name": "conformance_runs", "action": "add", "value": 1, "labels": {"a": "b"}})
            ctx.metrics.collect({"name": "conformance_words", "set": len(internal["words"])})
        case "count":
            internal["count"] = len(ctx.snapshots["inputs"])
        case "operations":
            patches.create(config_map("a"))
            patches.create_if_not_exists(config_map("b"))
            patches.create_or_update(config_map("c"))
            patches.merge_patch("ConfigMap", "", "a", {"data": {"k": "v"}}, ignoreMissingObject=True)
            patches.json_patch("cm", "", "a", [{"op": "remove", "path": "/data/k"}])
            patches.collect({"operation": "JQPatch", "kind": "ConfigMap", "name": "b", "jqFilter": '.data.k = "v"'})
            patches.delete_in_backgroud("ConfigMap", "", "c", "v1")
        case "groups":
            ctx.metrics.collect({"name": "conformance_seen", "group": "nodes", "add": 1})
            ctx.metrics.expire("nodes")
            ctx.metrics.collect({"name": "conformance_seen", "group": "nodes", "add": 2})
        case "evict":
            patches.create({"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "web-0"}})
        case "validate":
            replicas = ctx.binding_context["review"]["request"]["object"]["spec"]["replicas"]
            if replicas > 10:
                ctx.output.validations.deny("too many replicas")
            else:
                ctx.output.validations.allow("prefer 3 replicas")
        case "mutate":
            patch = json.dumps([{"op": "replace", "path": "/spec/replicas", "value": 3}])
            ctx.output.validations.collect({"allowed": True, "patch": base64.b64encode(patch.encode()).decode()})
        case "error":
            patches.create(config_map("a"))
            raise RuntimeError("the database is not ready")
        case "crash":
            raise IndexError("out of range" + settings["token"] + settings["text"])
        case "clock":
            from datetime import datetime

            # No analysis of the source finds these imports.
            year = next(__import__("cs" + "v").reader(["1970"]))[0]
            internal["now"] = int(time.time()) + datetime.strptime(year, "%Y").year - 1970
        case "random":
            internal["random"] = [str(random.random()), secrets.token_hex(), str(DRAWN_AT_START)]
        case "cluster":
            listed = cluster.list("v1", "Secret", label_selector="role=input")
            internal["listed"] = [it["metadata"]["name"] for it in listed]
            internal["found"] = cluster.get("v1", "Secret", "b") is not None
            internal["missing"] = cluster.get("v1", "Secret", "c") is None
            try:
                cluster.get("v1", "Secret", "c", namespace="other")
            except Forbidden:
                internal["foreignIsForbidden"] = True
        case "http":
            with urllib.request.urlopen(urllib.request.Request(settings["url"], method=settings["method"])) as response:
                internal.update(status=response.status, body=response.read().decode())
        case "certificates":
            spec = certificates.Spec("web", dns_names=[internal["dnsName"]], ip_addresses=["10.0.0.1"])
            tls = internal["tls"] = certificates.ensure(internal.get("tls"), spec)
            internal["client"] = certificates.ensure_leaf(
                tls["ca"], internal.get("client"), certificates.Spec("client")
            )
        case "password":
            hashed = internal.get("hash")
            internal["matched"] = bool(hashed) and password_hashes.verify(internal["password"], hashed)
            internal["hash"] = password_hashes.ensure(hashed, internal["password"])


if __name__ == "__main__":
    hook.run(main, configpath="conformance.yaml")
