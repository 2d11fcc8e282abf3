"""Caches the recordings and renders of charts."""

import gzip
import hashlib
import json
import time
from collections.abc import Callable
from pathlib import Path

from charts import Chart
from control_plane import Object
from differences import RandomFields
from player import Player
from programs import helm
from steps import STEPS, Step


def digest(*files: Path) -> str:
    return hashlib.sha256(b"".join(hashlib.sha256(file.read_bytes()).digest() for file in files)).hexdigest()


class Recordings:
    def __init__(self, player: Player, folder: Path) -> None:
        self.player, self.folder = player, folder
        self.kubernetes = player.client.request("GET", "/version")["gitVersion"]
        self.helm_version = helm(player.plane, "version", "--short").strip()

    def cached(self, chart: Chart, what: str, version: str, compute: Callable[[], Object]) -> Object:
        inputs = [digest(*chart.archives.values()), chart.flags, chart.requires, self.kubernetes, version, STEPS]
        file = self.folder / f"{chart.name}.{what}.{hashlib.sha256(repr(inputs).encode()).hexdigest()[:12]}.json.gz"
        if not file.exists():
            file.write_bytes(gzip.compress(json.dumps(compute()).encode(), compresslevel=1))
        result: Object = json.loads(gzip.decompress(file.read_bytes()))
        return result

    def of_helm(self, chart: Chart) -> Object:
        return self.cached(chart, "helm", self.helm_version, lambda: self.player.with_helm(chart))

    def of_barbless(self, chart: Chart, program: Path, version: str, steps: list[Step]) -> Object:
        what = "operator" if self.player.has_operator else "barbless"
        version = repr([version, chart.barbless_flags, steps, self.player.fail_seconds])
        log = self.folder / f"{chart.name}.operator.log"
        return self.cached(chart, what, version, lambda: self.player.with_barbless(chart, program, steps, log))

    def random_fields(self, chart: Chart, steps: list[Step]) -> RandomFields:
        releases = sorted({(chart.name + step.release_suffix, step.version) for step in steps if step.version})

        def render(release: str, version: str) -> str:
            flags = ["-n", chart.name, "--kube-version", self.kubernetes, *chart.flags]
            return helm(self.player.plane, "template", release, str(chart.archives[version]), *flags)

        def render_twice() -> Object:
            first = [render(*release) for release in releases]
            # Timestamps have to differ too.
            time.sleep(1)
            return {"first": first, "second": [render(*release) for release in releases]}

        renders = self.cached(chart, "renders", repr([self.helm_version, releases]), render_twice)
        fields = RandomFields()
        for first, second in zip(renders["first"], renders["second"], strict=True):
            fields.learn(first, second)
        return fields
