"""Keeps the memory of a server small. These settings concern the whole process, so the library leaves them alone."""

import ctypes
import mimetypes
import os
import sys
import warnings
from collections.abc import Callable
from importlib import import_module
from typing import Any, cast

from raftyard.actors.portable.machine import IS_LINUX

RELEASE_S = 10.0
_M_ARENA_MAX = -8
_BLAS_THREADS = "OPENBLAS_NUM_THREADS"


def prepare() -> None:
    """Configure this process to use little memory. Must be called before the server's modules are imported, and before
    its threads start."""
    # Only one thread runs Python at a time, so further heaps would only hold more free memory.
    if "MALLOC_ARENA_MAX" not in os.environ:
        _of_libc("mallopt")(_M_ARENA_MAX, 1)
    # The docker SDK uses requests, which would load tables to guess encodings. Engines always answer in UTF-8.
    for name in ("chardet", "charset_normalizer"):
        sys.modules.setdefault(name, cast("Any", None))
    warnings.filterwarnings("ignore", "Unable to find acceptable character detection")
    mimetypes.knownfiles.clear()  # Falcon would read the system's tables, for static routes that are not used.
    _load_numpy_without_threads()


def _load_numpy_without_threads() -> None:
    """Import NumPy with OpenBLAS limited to one thread. It would otherwise start a thread per processor, each of which
    spins for a tenth of a second, and our matrices are too small to benefit. The variable is removed afterwards,
    because programs that the server starts must not inherit it."""
    if _BLAS_THREADS not in os.environ:
        os.environ[_BLAS_THREADS] = "1"
        import_module("numpy")
        del os.environ[_BLAS_THREADS]


def release() -> None:
    """Return free memory to the system. The C library only does that for the end of its heap."""
    _of_libc("malloc_trim")(0)


def _of_libc(name: str) -> Callable[..., object]:
    """Return a function of the GNU C library, or a function that does nothing if the system has another library."""
    return getattr(ctypes.CDLL(None) if IS_LINUX else None, name, lambda *_: None)
