"""Finds the clocks that a program has stored before the simulation began, as in `default_factory=time.time`.

Such references can be anywhere: in default arguments, closures, classes or instances. So this asks the garbage
collector who holds them. It does not matter whose object that is, because a replacement only simulates the program's
calls.
"""

import gc
import sys
from collections.abc import Iterable, Iterator
from contextlib import suppress
from datetime import date, datetime
from functools import partial
from types import BuiltinMethodType, CellType, FrameType, FunctionType, MemberDescriptorType
from typing import Any, ClassVar

from ..standard_waits import Replacement
from .callers import is_program, module_of
from .clocks import CLOCKS, SLEEP_BY_NAME, UUID4
from .dates import DATES
from .notices import Notices
from .places import replace_in_class, replace_item, replace_with


class _Frozen:
    """Caches what a search has found among the objects that `gc.freeze` hides from later searches."""

    count = 0
    findings: ClassVar[list[Any]] = []


def find_stored_clocks() -> StoredClocks:
    """Search all objects of the process. Frozen ones are only searched again if there are more of them."""
    if gc.get_freeze_count() > _Frozen.count:
        gc.collect()  # Otherwise, the garbage would be frozen, too.
        gc.unfreeze()
        try:
            _Frozen.findings = StoredClocks([]).findings
        finally:
            gc.freeze()
        _Frozen.count = gc.get_freeze_count()
    return StoredClocks(_Frozen.findings)


class StoredClocks:
    """One search, whose result is `replacements`. It also examines the findings of an earlier search."""

    def __init__(self, earlier: list[Any]) -> None:
        self._substitutes: dict[int, object] = {}
        """The substitutes, by the ID of the object that each replaces."""
        self._names: dict[int, str] = {}
        """The names of the real clocks, by their IDs."""
        self._unchangeable: list[object] = []
        self.replacements: list[Replacement] = []

        clocks = self._find_clocks(earlier)
        holders = _merge(earlier, gc.get_referrers(*clocks))
        # Tuples and the dictionaries of classes can only be changed through the objects that own them.
        parts = [holder for holder in holders if type(holder) is tuple or _is_class_dictionary(holder)]
        for part in parts:
            if type(part) is tuple:
                self._substitutes[id(part)] = tuple(self._substitutes.get(id(item), item) for item in part)
        holders = _merge(holders, gc.get_referrers(*parts))
        for holder in holders:
            self._replace_in(holder)
        self.findings = [*clocks, *holders]
        """The clocks and their holders. Keeping them alive also keeps their IDs valid."""

    def _find_clocks(self, earlier: list[Any]) -> list[object]:
        clocks = []
        for clock in (*CLOCKS, SLEEP_BY_NAME, UUID4):
            clocks.append(clock.real)
            self._substitutes[id(clock.real)] = clock.simulated
            if clock is not UUID4:
                self._names[id(clock.real)] = f"time.{clock.name}"
        # Each evaluation of `datetime.now` has created another object.
        for method in [*earlier, *gc.get_referrers(date, *date.__subclasses__(), *datetime.__subclasses__())]:
            if type(method) is BuiltinMethodType and method.__name__ in DATES:
                clocks.append(method)
                self._substitutes[id(method)] = DATES[method.__name__].simulated.__get__(None, method.__self__)
                self._names[id(method)] = method.__qualname__
        return clocks

    # -- replacing

    def _replace_in(self, holder: Any) -> None:
        kind = type(holder)  # `isinstance` would make lazy proxies load their objects.
        if kind is tuple or _is_class_dictionary(holder):
            return
        if kind is dict:
            found = self._replace_in_dictionary(holder)
        elif kind is list:
            found = self._replace_items(holder, enumerate(holder))
        elif issubclass(kind, type):
            found = [replace_in_class(holder, name, new) for name, new in self._match(vars(holder).items())]
        else:
            found = [*self._replace_in_callable(holder), *self._replace_in_instance(holder)]
            if not found and is_program(str(kind.__module__)):
                self._unchangeable.append(holder)
        self.replacements += found

    def _match(self, items: Iterable[tuple[Any, object]]) -> list[tuple[Any, object]]:
        """Return the keys whose values have a substitute, each with that substitute."""
        return [(key, self._substitutes[id(value)]) for key, value in list(items) if id(value) in self._substitutes]

    def _replace_items(self, container: object, items: Iterable[tuple[Any, object]]) -> list[Replacement]:
        return [replace_item(container, key, substitute) for key, substitute in self._match(items)]

    def _replace_in_dictionary(self, dictionary: dict[Any, Any]) -> list[Replacement]:
        is_foreign_module = "__spec__" in dictionary and not is_program(str(dictionary.get("__name__")))
        wraps_clock = id(dictionary.get("__wrapped__")) in self._substitutes
        if is_foreign_module or wraps_clock:  # Our own modules and replacements need the real clocks.
            return []
        return self._replace_items(dictionary, dictionary.items())

    def _replace_in_callable(self, holder: Any) -> Iterator[Replacement]:
        """Replace default arguments, a variable of a closure, or the function inside of a wrapper."""
        kind = type(holder)
        if kind is FunctionType:
            name, write = "__defaults__", partial(setattr, holder, "__defaults__")
        elif kind is CellType:
            name, write = "cell_contents", partial(setattr, holder, "cell_contents")
        elif kind is staticmethod:
            name, write = "__func__", holder.__init__
        elif kind is partial:
            name, write = "func", partial(_set_function, holder)
        else:
            return
        read = partial(getattr, holder, name)
        if (substitute := self._substitutes.get(id(read()))) is not None:
            yield replace_with(read, write, substitute)

    def _replace_in_instance(self, holder: Any) -> Iterator[Replacement]:
        """Replace attributes directly, because frozen classes refuse assignments."""
        kind = type(holder)
        if issubclass(kind, dict):
            yield from self._replace_items(holder, dict.items(holder))
        with suppress(AttributeError):
            yield from self._replace_in_dictionary(object.__getattribute__(holder, "__dict__"))
        for slot in _list_slots(kind):
            with suppress(AttributeError):  # The slot is empty or read-only.
                if (substitute := self._substitutes.get(id(slot.__get__(holder)))) is not None:
                    slot.__set__(holder, slot.__get__(holder))  # This fails now, not while the system opens.
                    yield replace_with(partial(slot.__get__, holder), partial(slot.__set__, holder), substitute)

    # -- what stays real

    def warn_of_remaining(self, notices: Notices) -> None:
        """Warn about the clocks that cannot be replaced. Call this after the other clocks have been replaced."""
        for holder in self._unchangeable:
            for name in self._name_clocks(gc.get_referents(holder)):
                _warn_of_stored(notices, name, _name_owner(holder))
        frame: FrameType | None = sys._getframe()
        while frame is not None:
            if is_program(module_of(frame)):
                for variable, value in list(frame.f_locals.items()):
                    for name in self._name_clocks([value]):
                        _warn_of_stored(notices, name, f"the variable {variable} of {frame.f_code.co_name}")
            frame = frame.f_back

    def _name_clocks(self, values: list[object]) -> list[str]:
        return [self._names[id(value)] for value in values if id(value) in self._names]


def _merge(first: list[Any], second: list[Any]) -> list[Any]:
    """List each object once, without comparing any."""
    return list({id(item): item for item in first + second}.values())


def _is_class_dictionary(holder: Any) -> bool:
    return type(holder) is dict and "__module__" in holder


def _list_slots(cls: type) -> list[MemberDescriptorType]:
    return [member for base in cls.__mro__ for member in vars(base).values() if type(member) is MemberDescriptorType]


def _set_function(holder: Any, function: object) -> None:
    holder.__setstate__((function, holder.args, holder.keywords, vars(holder)))


def _name_owner(holder: object) -> str:
    """Name the class to which an object belongs, such as the model of a validator, or otherwise its own class."""
    for owner in gc.get_referrers(*gc.get_referrers(holder)):
        if issubclass(type(owner), type):
            return str(owner.__qualname__)
    return f"a {type(holder).__qualname__}"


def _warn_of_stored(notices: Notices, clock: str, place: str) -> None:
    advice = "store a function that calls it, such as a lambda"
    notices.warn(
        f"{clock} in {place} does not follow virtual time, even with one_clock=True; {advice}", sys._getframe()
    )
