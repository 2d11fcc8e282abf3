"""Adapts an installed Kubernetes client to the sandbox, and to the default memory limit of a hook."""

import re
import shutil
from pathlib import Path

# Later versions need pydantic, which has native code.
CONSTRAINT = "kubernetes<37"
CLASS_IMPORT = re.compile(r"^from (kubernetes\.client\.(?:api|models)\.\w+) import (\w+)\n", re.MULTILINE)
DOCSTRING = re.compile(r'^ +""".*?"""[^\n]*\n', re.MULTILINE | re.DOTALL)
LAZY_IMPORTS = """
import importlib as _importlib

__all__ = [*(_name for _name in dir() if not _name.startswith("_")), *_CLASSES]


def __getattr__(name):
    if name in _CLASSES:
        return globals().setdefault(name, getattr(_importlib.import_module(_CLASSES[name]), name))
    if (name in ("api", "models") and __name__ == "kubernetes.client") or f"{__name__}.{name}" in _CLASSES.values():
        return _importlib.import_module(f"{__name__}.{name}")
    raise AttributeError(f"module {__name__!r} has no attribute {name!r}")


def __dir__():
    return sorted({*globals(), *_CLASSES})
"""


def adapt(site: Path) -> None:
    """Imports each of the 800 generated classes on first use, and removes their docstrings, which are most of them."""
    # The asynchronous client needs sockets.
    shutil.rmtree(site / "kubernetes" / "aio", ignore_errors=True)
    for file in (site / "kubernetes" / "client").rglob("*.py"):
        text = file.read_text("utf-8")
        classes = {name: module for module, name in CLASS_IMPORT.findall(text)}
        if file.name == "__init__.py" and classes:
            file.write_text(f"{CLASS_IMPORT.sub('', text)}\n_CLASSES = {classes!r}\n{LAZY_IMPORTS}", "utf-8")
        elif file.parent.name in ("api", "models") and "pydantic" not in text:
            file.write_text(DOCSTRING.sub("", text), "utf-8")
    # Older versions always import google-auth, which has native code and is used only for the kubeconfigs of GKE.
    loader = site / "kubernetes" / "config" / "kube_config.py"
    if loader.is_file():
        loader.write_text(re.sub(r"(?m)^import google\.auth.*$", "", loader.read_text("utf-8")), "utf-8")
