"""Keeps the packages time-machine and freezegun from taking our replaced clocks for the real ones.

The C extension of time-machine looks up the functions of `time` and `datetime`, takes them for C functions, and
overwrites their pointers. Depending on its version, it looks them up when it is imported, or when a travel begins. At
these moments, it has to find the originals, or Python crashes.

freezegun stores the clocks when it is imported, and puts them back after each freeze, even once the system has closed.
"""

import sys
from collections.abc import Callable, Sequence
from functools import wraps
from importlib.machinery import ExtensionFileLoader, ModuleSpec, PathFinder, SourceFileLoader
from types import ModuleType

from ..standard_waits import Replacement, list_own_systems, real_library, replace_aliases
from .places import replace_with

_EXTENSION = "_time_machine"
_FREEZEGUN = "freezegun.api"
_PATCHING = ("patch", "patch_if_needed")


def guard_clock_libraries() -> Replacement:
    """Guard the extension if it has been imported. The result guards both packages if they are imported later."""
    if _EXTENSION in sys.modules:
        _guard_extension(sys.modules[_EXTENSION])
    return _WATCH_IMPORTS


def _guard_extension(extension: ModuleType) -> None:
    for name in (*_PATCHING, "unpatch"):
        function = getattr(extension, name, None)
        if function is not None and not hasattr(function, "__wrapped__"):
            setattr(extension, name, _guard_function(function))


def _guard_function(function: Callable[[], object]) -> Callable[[], object]:
    @wraps(function)
    def call() -> object:
        for waits in list_own_systems():
            if waits.system.one_clock and function.__name__ in _PATCHING:
                advice = "let virtual time pass instead, or choose the date at which it begins"
                waits.notices.warn(f"time-machine has no effect with one_clock=True; {advice}", sys._getframe(2))
        with real_library():
            return function()

    return call


class _ExtensionLoader(ExtensionFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        with real_library():
            super().exec_module(module)
        _guard_extension(module)


class _FreezegunLoader(SourceFileLoader):
    def exec_module(self, module: ModuleType) -> None:
        with real_library():
            super().exec_module(module)
        replace_aliases(module)  # Otherwise, the end of a freeze would leave the open system with real clocks.


class _Finder:
    """Finds the extension and freezegun where Python would, and no other module."""

    def find_spec(self, name: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        spec = PathFinder.find_spec(name, path) if name in (_EXTENSION, _FREEZEGUN) else None
        if spec is not None and isinstance(spec.loader, ExtensionFileLoader):
            spec.loader = _ExtensionLoader(name, spec.loader.path)
        elif spec is not None and isinstance(spec.loader, SourceFileLoader):
            spec.loader = _FreezegunLoader(name, spec.loader.path)
        return spec


_FINDER = _Finder()


def _set_watching(is_watching: object) -> None:
    others = [finder for finder in sys.meta_path if finder is not _FINDER]
    sys.meta_path[:] = [_FINDER, *others] if is_watching else others


_WATCH_IMPORTS = replace_with(lambda: _FINDER in sys.meta_path, _set_watching, True)
