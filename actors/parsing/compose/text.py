"""Reads the text of a Compose file that arrives without its folder and environment. Errors name the line."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any

from ..errors import InvalidCall, within
from .values import kind_of, pairs
from .variables import WrongVariable, with_variables

_ELSEWHERE = ("extends", "env_file", "label_file")
"""Keys of services that name other files."""
INACTIVE = "x-raftyard-inactive"
"""The top-level key that lists services which a deployment leaves as they are: their profile is not enabled, or the
user has named other services. The document may still describe them, for their relations to the others."""
NOT_FOR_FILES = ("template_driver", "driver", "driver_opts")
"""Keys of secrets and configs that have no effect."""
LOCAL = "deploy the file with: raftyard stack deploy"
LONGEST = 1 << 16
"""Reading that many characters takes a tenth of a second, during which the cluster does nothing else."""


def text_and_variables(body: object) -> tuple[object, dict[str, str]]:
    """The parts of a ComposeFile, such as `{"document": TEXT, "variables": {"TAG": "2"}}`. Any other body has no
    variables. Raises InvalidCall."""
    if not isinstance(body, Mapping) or "document" not in body:
        return body, {}
    if not isinstance(body["document"], str):
        message = f"expected the text of a Compose file, got {kind_of(body['document'])}"
        raise InvalidCall("$.document", message, "or send the document itself as the body")
    return body["document"], read_variables(body.get("variables"), "$.variables")


def read_variables(given: object, path: str) -> dict[str, str]:
    """The values of variables. Raises InvalidCall."""
    with within(path):
        return pairs(given, "$", "TAG=2")


class ComposeText:
    """A Compose file. `document` is its value, in which variables have these values, or their defaults. Raises
    InvalidCall."""

    def __init__(self, text: str, variables: Mapping[str, str]) -> None:
        # Imported here, because the command line sends JSON, and so most servers never need YAML.
        from ..yaml_document import Document, InvalidYaml

        if len(text) > LONGEST:
            raise InvalidCall("$", f"the file has {len(text):,} characters, more than {LONGEST:,}", LOCAL)
        try:
            self._yaml = Document(text, "", with_aliases=True)
            mistakes = self._yaml.mistakes
        except InvalidYaml as error:
            mistakes = list(error.mistakes)
        if mistakes:
            first = min(mistakes)
            raise InvalidCall("$", f"line {first.line}: {first.message}", "")
        unset: dict[str, None] = {}
        try:
            self.document = with_variables(self._yaml.value, variables, unset)
        except WrongVariable as error:
            raise self.located(InvalidCall(error.path, error.message, "")) from None
        for name in unset:
            line = next(
                (i for i, row in enumerate(text.splitlines(), 1) if re.search(rf"\$\{{?{name}\b", row)), 1
            )
            raise InvalidCall("$", f"line {line}: {name} has no value here", f"write ${{{name}:-VALUE}}, or {LOCAL}")
        self._resolve()

    def located(self, error: InvalidCall) -> InvalidCall:
        """The error with its line."""
        line, _ = self._yaml.place(self._yaml.find(error.path), key=True)
        return InvalidCall(error.path, f"line {line}: {error.message}", error.hint)

    def _resolve(self) -> None:
        """Leave out services with a profile, and refuse what is in other files."""
        if isinstance(self.document, dict) and "include" in self.document:
            raise self.located(InvalidCall("$.include", "include names a file that is not here", LOCAL))
        services = self.document.get("services") if isinstance(self.document, dict) else None
        if not isinstance(services, dict):
            return
        names = list(services)
        for name, service in list(services.items()):
            if not isinstance(service, dict):
                continue
            if service.get("profiles"):
                del services[name]
            for key in _ELSEWHERE:
                if key in service:
                    wrong = InvalidCall(f"$.services.{name}.{key}", f"{key} names a file that is not here", LOCAL)
                    raise self.located(wrong)
        note_inactive(self.document, names)


def active_services(document: Mapping[str, Any]) -> dict[str, Any]:
    """Return the services that a document deploys."""
    return {name: service for name, service in document["services"].items() if name not in document.get(INACTIVE, ())}


def note_inactive(document: dict[str, Any], all_services: Iterable[object]) -> None:
    """Record in a document which services of its files it leaves out."""
    inactive = [str(name) for name in all_services if name not in document["services"]]
    if inactive:
        document[INACTIVE] = sorted(inactive)
