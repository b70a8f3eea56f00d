"""What the parts of the Compose reader share: known, ignored and invalid keys, and the resulting spec.

`Notes` collects the parts of a document that have no effect. `Draft` is the spec of a service while it is being read.
It knows the key from which each field came, so that errors contain the position in the document.
"""

from collections.abc import Mapping
from typing import Any

from ...state.specs.service import ServiceSpec
from ..errors import InvalidCall, unknown
from .extensions import explain_extension
from .values import BOOLEANS, kind_of
lazy from ..specs import read_spec

_FLAGS = ("disable", "enable_ipv4", "enable_ipv6", "external", "internal", "read_only", "required")
"""The boolean keys. A variable gives them a string, and "false" must not count as set."""


class Notes:
    """(path, reason) of the ignored parts of a document, in order."""

    def __init__(self) -> None:
        self.ignored: list[tuple[str, str]] = []

    def ignore(self, path: str, why: str) -> None:
        """Record that something has no effect."""
        self.add(path, f"ignored: {why}")

    def add(self, path: str, outcome: str) -> None:
        """Record what becomes of a part that is not applied in full. `outcome` follows the path and the word "is"."""
        self.ignored.append((path, outcome))

    def keys(
        self,
        given: object,
        path: str,
        known: tuple[str, ...],
        ignored: Mapping[str, str] | None = None,
    ) -> dict[str, Any]:
        """Return the known keys of an object that have a value. Keys in `ignored` with an empty reason are not
        reported. Any other key is an error. Raises InvalidCall."""
        if given is None:
            given = {}
        if not isinstance(given, Mapping):
            raise InvalidCall(path, f"expected an object, got {kind_of(given)}", "write key: value pairs")
        ignored = ignored or {}
        found: dict[str, Any] = {}
        for key, value in given.items():
            name = str(key)[:100]
            if name in known:
                is_flag = name in _FLAGS and isinstance(value, str)
                found[name] = BOOLEANS.get(value.lower(), value) if is_flag else value
            elif name in ignored:
                if ignored[name] and value not in (None, False, "", [], {}):
                    self.ignore(f"{path}.{name}", ignored[name])
            elif not name.startswith("x-"):
                raise unknown("key", name, known, path, ignored)
            else:
                self._check_extension(name, path)
        return found

    def check_extensions(self, given: object, path: str, known: tuple[str, ...] = ()) -> None:
        """Record what was meant as `x-raftyard` in an object whose other keys are not checked."""
        if not isinstance(given, Mapping):
            return
        for key in given:
            if key not in known:
                self._check_extension(str(key)[:100], path)

    def _check_extension(self, key: str, path: str) -> None:
        if why := explain_extension(key, is_top_level=path == "$"):
            self.ignore(f"{path}.{key}", why)


class Draft:
    """The fields of a service's spec, each with the key from which it came."""

    def __init__(self, stack: str, name: str, path: str) -> None:
        self.stack = stack
        self.name = name
        self.path = path
        self.fields: dict[str, Any] = {}
        self._places: dict[str, str] = {}

    def put(self, field: str, key: str, value: Any) -> None:
        """Set a field such as `limits.memory_mib` because of a key such as `mem_limit`."""
        self._places[f"$.{field}"] = f"{self.path}.{key}"
        *above, last = field.split(".")
        part = self.fields
        for name in above:
            part = part.setdefault(name, {})
        part[last] = value

    def place(self, found: str, path: str) -> None:
        """Report errors at the path `found` of the spec as errors at `path` in the document."""
        self._places[found] = path

    def get(self, field: str) -> Any:
        part: Any = self.fields
        for name in field.split("."):
            part = part.get(name) if isinstance(part, dict) else None
        return part

    def merge(self, more: Mapping[str, Any], key: str) -> None:
        """Merge fields of the spec, given under `key`, into the draft. They override the fields that are already
        set."""
        _merge(self.fields, more)
        self._places["$"] = f"{self.path}.{key}"

    def spec(self) -> ServiceSpec:
        """Return the complete spec. Raises InvalidCall with the path in the document."""
        try:
            return read_spec(self.fields, name=self.name)
        except InvalidCall as error:
            raise InvalidCall(self._place(error.path), error.message, error.hint, key=error.key) from None

    def _place(self, found: str) -> str:
        """Find the key of the document from which a field of the spec came, as specific as possible."""
        for field in sorted(self._places, key=len, reverse=True):
            if found == field or found.startswith((f"{field}.", f"{field}[")):
                return self._places[field] + found.removeprefix(field)
        return self.path + found.removeprefix("$")


def _merge(body: dict[str, Any], more: Mapping[str, Any]) -> None:
    for key, value in more.items():
        known = body.get(key)
        if isinstance(value, Mapping) and isinstance(known, dict):
            _merge(known, value)
        else:
            body[key] = value
