"""Finds the private address ranges in the settings of a service, which it probably trusts."""

import re
from collections.abc import Iterator
from contextlib import suppress
from ipaddress import IPv4Network

from ...state.specs.service import ServiceSpec

MAX_RANGES = 100
"""The maximum number of ranges that are read from one text."""
_RANGE = re.compile(r"(?<![\d.])(?:10|172|192)(?:\.\d{1,3}){3}/\d{1,2}(?!\d)", re.ASCII)
_COMMENT = re.compile(r"^[ \t]*[#;].*", re.MULTILINE)


def find_ranges(text: str) -> list[IPv4Network]:
    """List the different ranges in a text."""
    ranges = []
    for found in [*dict.fromkeys(_RANGE.findall(text))][:MAX_RANGES]:
        with suppress(ValueError):
            ranges.append(IPv4Network(found, strict=False))
    return ranges


def without_comments(text: str) -> str:
    return _COMMENT.sub("", text)


def list_settings(spec: ServiceSpec) -> Iterator[tuple[str, str]]:
    """Yield the texts of a spec that configure its program, each with where it is."""
    yield from ((f"the variable {name}", value) for name, value in spec.env.items())
    yield "its command", " ".join((*(spec.entrypoint or ()), *spec.command))
    yield from ((f"the label {name}", value) for name, value in spec.container_labels.items())
    yield from ((file.target, without_comments(file.content)) for file in spec.configs)
