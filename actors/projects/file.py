"""Reads a user's YAML file as plain values in the way Compose does, with variables."""

import functools
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import IO, Any

from ..parsing.compose import variables
from ..parsing.expansion import LARGEST_SPECS
from ..storage.text_files import decoded, with_newlines
lazy from ..parsing.yaml_document import Document, InvalidYaml


class WrongFile(ValueError):
    """The file cannot be read. The message says where and why."""


class NotYaml(WrongFile):
    """The file is not valid YAML. The message begins with its name and the line."""


class TooLarge(WrongFile):
    """The file, or what it expands to, exceeds a limit."""


def read_bytes(path: Path) -> bytes:
    """Return the content of a file. Raises TooLarge and OSError."""
    with path.open("rb") as file:
        return _read_limited(file, str(path))


def read_standard_input() -> bytes:
    """Return the content of standard input, for `-f -`. It is cached, so this can be called repeatedly. Raises
    TooLarge."""
    return _read_once(sys.stdin.buffer)


@functools.lru_cache(maxsize=1)
def _read_once(stream: IO[bytes]) -> bytes:
    return _read_limited(stream, "-")


def _read_limited(stream: IO[bytes], label: str) -> bytes:
    content = stream.read(LARGEST_SPECS + 1)
    if len(content) > LARGEST_SPECS:
        raise TooLarge(f"{label}: the file is larger than {LARGEST_SPECS >> 20} MiB; put large texts into an image")
    return content


def read_yaml(path: Path) -> Any:
    """Return the value of the file, which may also be JSON. Raises WrongFile."""
    return read_document(path).value


def read_document(path: Path) -> Document:
    """Parse a file, with the positions of its values. Raises WrongFile."""
    try:
        text = with_newlines(decoded(read_bytes(path)))
        document = Document(text, str(path), with_aliases=True)
    except (OSError, UnicodeError) as error:
        raise WrongFile(f"{path}: {error}") from None
    except InvalidYaml as error:
        raise NotYaml(str(error)) from None
    if document.mistakes:
        raise NotYaml(str(InvalidYaml(document.mistakes)))
    return document


def with_variables(value: Any, environ: Mapping[str, str], unset: dict[str, None]) -> Any:
    """Return the value with all variables replaced. Names that are not set are empty, and added to `unset`. Raises
    WrongFile."""
    try:
        return variables.with_variables(value, environ, unset)
    except variables.WrongVariable as error:
        raise WrongFile(str(error)) from None
