"""What a version can wait for, and the helpers that all rules of `gate.py` share."""

from collections.abc import Iterable, Iterator
from itertools import islice
from typing import NamedTuple

from ..services.dependencies import describe_condition
from ..tables.cluster_tables import ClusterTables
from ..tables.services import Service

BACKUPS = "the backup before the release"
IMAGE_CHECK = "the check for newer images"

Met = dict[tuple[str, str, bool], bool]
"""Caches which conditions are met within one state, because hundreds of services can depend on the same ones."""


class Prerequisite(NamedTuple):
    """Something to wait for, in words that follow "waiting for". If that is the condition of a dependency, `service`
    and `condition` name it."""

    text: str
    service: str = ""
    condition: str = ""


def await_condition(tables: ClusterTables, name: str, condition: str) -> Prerequisite:
    return Prerequisite(describe_condition(name, condition, tables), name, condition)


def describe_waits(waits: Iterable[Prerequisite], most: int | None = None) -> tuple[str, ...]:
    """Return the words of these waits, each once. Beyond `most`, they are summed up as "others"."""
    texts = tuple(dict.fromkeys([wait.text for wait in islice(waits, None if most is None else most + 1)]))
    return texts if most is None or len(texts) <= most else (*texts[:most], "others")


def take_first_stage(*stages: Iterator[Prerequisite]) -> Iterator[Prerequisite]:
    """Yield the waits of the first stage that has any."""
    for stage in stages:
        if first := next(stage, None):
            yield first
            yield from stage
            return


def is_admitted(service: Service) -> bool:
    return service.admitted == service.next_template
