"""Serves a chart's archives on loopback, because an operator installs only from a repository."""

import contextlib
import functools
import shutil
import tempfile
import threading
from collections.abc import Iterator
from http.server import SimpleHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import yaml
from charts import Chart
from control_plane import ControlPlane
from programs import helm


class QuietHandler(SimpleHTTPRequestHandler):
    def log_message(self, format: str, *arguments: object) -> None:
        pass


@contextlib.contextmanager
def serve(plane: ControlPlane, chart: Chart) -> Iterator[dict[str, list[str]]]:
    """Yields the arguments that name each version."""
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir=plane.folder))
        for archive in chart.archives.values():
            shutil.copy(archive, folder)
        helm(plane, "repo", "index", folder)
        index = yaml.safe_load(Path(folder, "index.yaml").read_text())
        handler = functools.partial(QuietHandler, directory=folder)
        server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)
        by_file = {
            entry["urls"][0]: [name, f"--version={entry['version']}", f"--repo=http://127.0.0.1:{server.server_port}"]
            for name, entries in index["entries"].items() for entry in entries
        }
        yield {version: by_file[archive.name] for version, archive in chart.archives.items()}
