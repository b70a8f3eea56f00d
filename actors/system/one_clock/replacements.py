"""Replaces parts of the standard library for a system, also where the program has imported them by name."""

import sys
from types import ModuleType

from ..standard_waits import Replacement, open_simulation
from ..waits import Waits
from .busy_waits import BUSY_WAITS
from .callers import is_program
from .clock_libraries import guard_clock_libraries
from .clocks import CLOCKS, PROCESSOR_CLOCKS, RANDOM, SLEEP_BY_NAME, UUID4
from .dates import DATES
from .locks import LOCKS
from .stored_clocks import find_stored_clocks
from .threads import THREADS
from .unsimulated import FILE_TIMES, PROCESSES

_ONLY_ON_ONE_CLOCK = (*PROCESSOR_CLOCKS, *RANDOM, UUID4, *LOCKS, *BUSY_WAITS, *PROCESSES, *FILE_TIMES)
_IMPORTABLE = (*CLOCKS, *PROCESSOR_CLOCKS, *RANDOM, UUID4, *LOCKS, SLEEP_BY_NAME)
_BY_ID = {id(value): entry for entry in _IMPORTABLE for value in (entry.real, entry.simulated)}
_searched: dict[str, tuple[ModuleType, int, list[Replacement]]] = {}
"""A cache by module name: the module, its number of globals when it was searched, and the replacements for its imports.
It saves time because a test suite opens many systems."""


def replace_standard_library(waits: Waits) -> None:
    """Apply the replacements until the system is closed. Without `one_clock`, only apply the replacements that warn."""
    one_clock = waits.system.one_clock
    replacements = [*CLOCKS, *THREADS, guard_clock_libraries()]
    if one_clock is not False:
        replacements += DATES.values()
    if one_clock:
        replacements += _ONLY_ON_ONE_CLOCK
    open_simulation(waits, [*replacements, *_list_imports([*replacements, SLEEP_BY_NAME])])
    if one_clock:
        stored = find_stored_clocks()
        open_simulation(waits, stored.replacements)
        stored.warn_of_remaining(waits.notices)


def _list_imports(replacements: list[Replacement]) -> list[Replacement]:
    """List the same replacements for the program's modules that have imported the originals by name."""
    wanted = {id(replacement.simulated) for replacement in replacements}
    imports = []
    for name, module in sys.modules.copy().items():
        # Subclasses may load themselves lazily when they are examined.
        if type(module) is ModuleType and is_program(name):
            imports += [found for found in _find_imports(name, module) if id(found.simulated) in wanted]
    return imports


def _find_imports(name: str, module: ModuleType) -> list[Replacement]:
    known, size, imports = _searched.get(name, (None, 0, []))
    if known is not module or size != len(vars(module)):
        names = vars(module).copy()
        found = {alias: _BY_ID[id(value)] for alias, value in names.items() if id(value) in _BY_ID}
        imports = [replacement._replace(owner=module, name=alias) for alias, replacement in found.items()]
        _searched[name] = module, len(names), imports
    return imports
