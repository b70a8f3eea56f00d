"""Raftyard, a container orchestrator built as an actor system. To embed it in a program, see `raftyard.Yard`."""

import os
import sys

# This is the only check of Python's version: setup.py runs this module, and everything else imports it first, even in a
# clone that was updated after its installation. The module's syntax must therefore remain valid in Python 3.6.
if sys.version_info < (3, 15):  # noqa: UP036
    raise SystemExit(
        f"Raftyard needs Python 3.15 or later, not {sys.version_info[0]}.{sys.version_info[1]}; create an environment "
        "with `pipx run uv venv --clear --seed --python 3.15`, and install Raftyard with `.venv/bin/pip`."
    )

__all__ = ["CannotStart", "Yard"]

# In a clone, this folder hides an installed Raftyard, and actors/, api/ and cli/ are beside it instead of in it.
_folder = os.path.dirname(__file__)
if not os.path.isdir(os.path.join(_folder, "actors")):
    __path__ = [_folder, os.path.dirname(_folder)]

# `lazy import` would be a syntax error for the older Pythons above.
__lazy_modules__ = ["importlib.metadata", "raftyard.embedded.yard", "raftyard.server.errors"]
from importlib.metadata import version as _read_version  # noqa: E402

from raftyard.embedded.yard import Yard  # noqa: E402
from raftyard.server.errors import CannotStart  # noqa: E402


def __getattr__(name: str) -> str:
    """Provide `__version__`, which takes time to read."""
    if name != "__version__":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    return _read_version("raftyard")
