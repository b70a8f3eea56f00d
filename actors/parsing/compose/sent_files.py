"""Reads Compose files that arrive without their folder and environment. Errors name the line."""

import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from ..errors import InvalidCall, refuse_unknown, within
from ..expansion import SizeLimit
from .environment import resolve_environments
from .merging import merge_files
from .profiles import INACTIVE, NONE_ENABLED, apply_profiles
from .values import kind_of, pairs, texts
from .variables import Replacer, WrongVariable, find_defaults
lazy from ..yaml_document import Document, InvalidYaml, find_place
lazy from ..yaml_limits import YamlLimits

LOCAL = "deploy the file with: raftyard stack deploy"
MAX_CHARACTERS = 1 << 16
"""The maximum total length of all files. Reading that much takes a tenth of a second, during which the cluster does
nothing else."""
MAX_FILES = 20
_JOINED_LINES = re.compile(r"services:[ \t]+[^\s{\[]")
"""A block of services that continues on the line of its key."""
_REFERENCE = re.compile(r"\$\{?(\w+)", re.ASCII)
_ELSEWHERE = ("extends", "env_file", "label_file")
"""Keys of services that name other files."""


class SentProject(NamedTuple):
    """The parts of a request, as `read_stack` takes them."""

    document: object
    variables: Mapping[str, str] | None = None
    profiles: Sequence[str] | None = None

    def referenced_variables(self) -> dict[str, str]:
        """Return the variables that the document refers to with a dollar sign. The result is empty unless the document
        is a single text."""
        names = set(_REFERENCE.findall(self.document)) if isinstance(self.document, str) else ()
        return {name: value for name, value in (self.variables or {}).items() if name in names}

    def find_defaults(self) -> tuple[tuple[str, str], ...]:
        """List the variables that fall back to their default, each with that default. A finished document has none,
        because its sender has already replaced them."""
        if isinstance(self.document, Mapping) and self.variables is None and self.profiles is None:
            return ()
        return find_defaults(str(self.document), self.variables or {})


def read_body(body: object) -> SentProject:
    """Split a ComposeFile, such as `{"document": TEXT, "profiles": ["tools"]}`. Any other body is the document itself.
    Raises InvalidCall."""
    if not isinstance(body, Mapping):
        return SentProject(body)
    if "document" not in body:
        for key in ("variables", "profiles"):
            if key in body:
                hint = f'send {{"document": {{"services": …}}, "{key}": …}}'
                raise InvalidCall(f"$.{key}", f"{key} belongs beside document, not inside it", hint)
        return SentProject(body)
    refuse_unknown(body, SentProject._fields, "$")
    if not isinstance(body["document"], str | Mapping | list | tuple):
        message = f"expected a Compose file, got {kind_of(body['document'])}"
        raise InvalidCall("$.document", message, "send its text, its decoded value, or a list of files")
    return read_project({"profiles": (), **body}, "$")


def read_project(given: Mapping[str, Any], path: str) -> SentProject:
    """Read the `document`, `variables` and `profiles` of the object at this path. Raises InvalidCall."""
    with within(path):
        variables = pairs(given["variables"], "$.variables", "TAG=2") if "variables" in given else None
        profiles = texts(given["profiles"], "$.profiles") if "profiles" in given else None
    return SentProject(given.get("document"), variables, profiles)


class SentFiles:
    """Reads Compose files that were sent as text or as decoded values. `document` is the result of merging them, with
    variables and profiles applied. Raises InvalidCall."""

    def __init__(self, files: Sequence[object], variables: Mapping[str, str], profiles: Sequence[str]) -> None:
        _check_size(files)
        self._files = files
        self._yaml = self._parse_texts()
        self.document: Any = None
        unset: dict[str, None] = {}
        replacer = Replacer(variables, unset)
        for number, file in enumerate(files):
            parsed = self._yaml.get(number)
            try:
                value = replacer.replace_variables(parsed.value if parsed else file)
            except WrongVariable as error:
                raise self._in_file(number, InvalidCall(error.path, error.message, "")) from None
            for name in unset:
                raise self._without_value(number, name)
            if len(files) > 1 and not isinstance(value, dict) and not (parsed and value is None):
                message = f"expected a Compose file, got {kind_of(value)}"
                raise self._in_file(number, InvalidCall("$", message, "send its content, not its name"))
            self.document = merge_files(self.document, value, parsed.replaced if parsed else ())
        try:
            _resolve_document(self.document, variables, profiles)
        except InvalidCall as error:
            raise self.locate_error(error) from None

    def locate_error(self, error: InvalidCall) -> InvalidCall:
        """Add the line number to an error. If there are several files, the error names the last one that contains the
        key."""
        if len(self._files) == 1:
            return self._in_file(0, error)
        values = [self._yaml[n].value if n in self._yaml else file for n, file in enumerate(self._files)]
        number, path = find_place(values, error.path)
        return self._in_file(number, error, self._yaml[number].place(path, key=True)[0] if number in self._yaml else 0)

    def _parse_texts(self) -> dict[int, Document]:
        written = {number: file for number, file in enumerate(self._files) if isinstance(file, str)}
        if not written:
            return {}
        parsed = {}
        limits = YamlLimits()
        for number, text in written.items():
            try:
                parsed[number] = Document(text, "", with_aliases=True, limits=limits)
                mistakes = parsed[number].mistakes
            except InvalidYaml as error:
                mistakes = list(error.mistakes)
            is_readable = not mistakes and parsed[number].value is not None
            if not is_readable and "\n" not in text and _JOINED_LINES.search(text):
                hint = "curl -d removes them; send the file with --data-binary"
                raise self._in_file(number, InvalidCall("$", "the file has no line ends", hint), 1)
            if mistakes:
                raise self._in_file(number, InvalidCall("$", min(mistakes).message, ""), min(mistakes).line)
        return parsed

    def _without_value(self, number: int, name: str) -> InvalidCall:
        hint = f"send it in variables, write ${{{name}:-VALUE}}, or {LOCAL}"
        rows = text.splitlines() if isinstance(text := self._files[number], str) else ()
        line = next((i for i, row in enumerate(rows, 1) if name in _REFERENCE.findall(row)), 0)
        return self._in_file(number, InvalidCall("$", f"{name} has no value here", hint), line)

    def _in_file(self, number: int, error: InvalidCall, line: int = 0) -> InvalidCall:
        if not line and (parsed := self._yaml.get(number)):
            line, _ = parsed.place(parsed.find(error.path), key=True)
        place = [f"file {number + 1}"] * (len(self._files) > 1) + [f"line {line}"] * bool(line)
        return InvalidCall(error.path, f"{', '.join(place)}: {error.message}", error.hint) if place else error


def _check_size(files: Sequence[object]) -> None:
    if not 1 <= len(files) <= MAX_FILES:
        raise InvalidCall("$", f"there are {len(files):,} files", f"send 1 to {MAX_FILES}")
    length = sum(len(file) for file in files if isinstance(file, str))
    if length > MAX_CHARACTERS:
        what = "the file has" if len(files) == 1 else "the files have"
        raise InvalidCall("$", f"{what} {length:,} characters, more than {MAX_CHARACTERS:,}", LOCAL)
    SizeLimit().add(files, "$")


def _resolve_document(document: Any, variables: Mapping[str, str], profiles: Sequence[str]) -> None:
    """Apply profiles, pass variables on to `environment`, secrets and configs, and refuse keys that refer to other
    files."""
    if isinstance(document, dict) and "include" in document:
        raise InvalidCall("$.include", "include names a file that is not here", LOCAL)
    if not isinstance(document, dict) or not isinstance(document.get("services"), dict):
        return
    apply_profiles(document, profiles, variables)
    if not document["services"] and document.get(INACTIVE):
        raise InvalidCall("$.services", NONE_ENABLED, "name one in profiles")
    for name, service in document["services"].items():
        for key in _ELSEWHERE:
            if isinstance(service, dict) and key in service:
                raise InvalidCall(f"$.services.{name}.{key}", f"{key} names a file that is not here", LOCAL)
    resolve_environments(document, variables)
    for defined in (document.get("secrets"), document.get("configs")):
        if not isinstance(defined, dict):
            continue
        for definition in defined.values():
            if isinstance(definition, dict) and str(definition.get("environment")) in variables:
                definition["content"] = variables[str(definition.pop("environment"))]
