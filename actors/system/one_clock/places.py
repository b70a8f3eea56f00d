"""Places that `setattr` cannot change. Each has the attribute `value`, so that it can own a `Replacement`."""

import gc
from collections.abc import Callable
from functools import partial
from typing import Any
lazy import ctypes

from ..standard_waits import Replacement


class _Place:
    def __init__(self, read: Callable[[], object], write: Callable[[Any], object]) -> None:
        self._read, self._write = read, write

    @property
    def value(self) -> object:
        try:
            return self._read()
        except LookupError, ValueError:  # The program has deleted the item or the variable.
            return None

    @value.setter
    def value(self, value: object) -> None:
        self._write(value)


def replace_with(read: Callable[[], object], write: Callable[[Any], object], simulated: object) -> Replacement:
    """Replace the value that `read` returns now."""
    place = _Place(read, write)
    return Replacement(place, "value", place.value, simulated)


def replace_item(container: Any, key: object, simulated: object) -> Replacement:
    """Replace an item of a dictionary or a list."""
    return replace_with(partial(container.__getitem__, key), partial(container.__setitem__, key), simulated)


def replace_in_class(cls: type, name: str, simulated: object) -> Replacement:
    """Replace an attribute of any class, even of one that is written in C and refuses assignments."""
    (attributes,) = gc.get_referents(vars(cls))  # the dictionary behind the read-only view

    def write(value: object) -> None:
        attributes[name] = value
        # Python caches the attributes of classes, and requires this call after such a change.
        ctypes.pythonapi.PyType_Modified(ctypes.py_object(cls))

    return replace_with(partial(attributes.get, name), write, simulated)
