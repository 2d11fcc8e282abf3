"""Uses the protocol without the library, and the parts of the standard library that a process takes for granted."""

import glob
import hashlib
import json
import os
import shutil
import sys
import tempfile
from pathlib import Path

from lib.objects import config_map, first_word

CONFIG = "{configVersion: v1, beforeHelm: 20, kubernetes: [{name: maps, kind: ConfigMap}]}"
unclosed = []


def files():
    with tempfile.TemporaryDirectory() as folder, tempfile.NamedTemporaryFile("w+", dir=folder) as file:
        file.write("one")
        file.flush()
        copy = Path(shutil.copy(file.name, f"{folder}/copy")).rename(f"{folder}/moved")
        text = copy.read_text()
    return {
        "glob": glob.glob("**/obj*.py", recursive=True),
        "path": [it.name for it in Path(__file__).parent.glob("*.yaml")],
        "walk": [names for _, _, names in os.walk("lib")],
        "temporary": [text, os.path.exists(folder)],
    }


def library():
    import asyncio

    import yaml

    async def both():
        return await asyncio.gather(asyncio.sleep(0.001, "slept"), asyncio.to_thread(str, 1))

    key = hashlib.pbkdf2_hmac("sha1", b"password", b"salt", 2)
    return {"asyncio": asyncio.run(both()), "pbkdf2": key.hex(), "yaml": yaml.safe_load("a: [1]")}


def burst():
    # Each context has every object, although the previous one took a field out of one of them.
    contexts = json.loads(Path(os.environ["BINDING_CONTEXT_PATH"]).read_text())
    sizes = [len(it["snapshots"]["maps"][-1]["object"].pop("data")["a"]) for it in contexts]
    return {"contexts": len(sizes), "bytes": sum(sizes)}


def outputs():
    unclosed.append(open(os.environ["KUBERNETES_PATCH_PATH"], "r+"))
    json.dump({"operation": "Create", "object": config_map("a")}, unclosed[0])
    return {}


def crash():
    return first_word({})


if __name__ == "__main__":
    if "--config" in sys.argv:
        print(CONFIG)
        sys.exit()
    action = json.loads(Path(os.environ["CONFIG_VALUES_PATH"]).read_text())["action"]
    if action in ("files", "library", "burst", "outputs", "crash"):
        patch = open(os.environ["VALUES_JSON_PATCH_PATH"], "w")
        json.dump({"op": "add", "path": "/internal/result", "value": globals()[action]()}, patch)
