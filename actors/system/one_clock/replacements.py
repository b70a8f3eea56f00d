"""Lists what a system replaces, both in the standard library and where the program has imported it by name."""

from __future__ import annotations

import sys
from types import ModuleType

from ..standard_waits import Replacement
from .callers import is_program
from .clocks import CLOCKS, RANDOM, SLEEP_BY_NAME
from .locks import LOCKS
from .threads import THREADS
from .unsimulated import PROCESSES

_IMPORTED = {id(value): one for one in (*CLOCKS, *RANDOM, *LOCKS, SLEEP_BY_NAME) for value in (one.real, one.simulated)}
_searched: dict[str, tuple[ModuleType, int, list[Replacement]]] = {}
"""By name: a module, its number of globals at the time, and what it had imported. A test suite opens many systems."""


def list_replacements(*, one_clock: bool) -> list[Replacement]:
    """Without `one_clock`, only list what warns."""
    replacements = [*CLOCKS, *THREADS, *([*RANDOM, *LOCKS, *PROCESSES] if one_clock else [])]
    wanted = [one.simulated for one in (*replacements, SLEEP_BY_NAME)]
    for name, module in sys.modules.copy().items():
        # Subclasses may load themselves lazily when they are examined.
        if type(module) is ModuleType and is_program(name):
            replacements += [one for one in _find_imports(name, module) if one.simulated in wanted]
    return replacements


def _find_imports(name: str, module: ModuleType) -> list[Replacement]:
    known, size, imports = _searched.get(name, (None, 0, []))
    if known is not module or size != len(vars(module)):
        names = vars(module).copy()
        found = {alias: _IMPORTED[id(value)] for alias, value in names.items() if id(value) in _IMPORTED}
        imports = [one._replace(owner=module, name=alias) for alias, one in found.items()]
        _searched[name] = module, len(names), imports
    return imports
