"""The modules that componentize-py generates from the WIT."""

from componentize_py_types import Err
from wit_world import exports
from wit_world.exports import check_settings, process_hooks
from wit_world.imports import certificates, cluster, http, log, password_hashes, script, types

__all__ = [
    "Err",
    "certificates",
    "check_settings",
    "cluster",
    "exports",
    "http",
    "log",
    "password_hashes",
    "process_hooks",
    "script",
    "types",
]
