"""The exports of the interpreter. The top level of this module runs once, when the interpreter is built."""

import os

from barbless_runtime import libraries

# First, so that the modules which are imported later see the file system in memory.
libraries.install(os.path.dirname(__file__))

from barbless_runtime.exports import CheckSettings, ProcessHooks  # noqa: E402

__all__ = ["CheckSettings", "ProcessHooks"]

libraries.preload(os.path.dirname(__file__))
