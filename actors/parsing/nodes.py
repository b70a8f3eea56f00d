"""Parses a user's settings of a node into a command. Errors contain their path."""

from collections.abc import Mapping

import msgspec

from ..state.specs.bounds import MAX_CAPACITY, Count, Seconds, Units
from ..state.tables.gpus import GPUS, MAX_DEVICES
from ..state.values.commands import Availability, UpdateNode
from .bounds import bound_faults
from .errors import InvalidCall
from .specs import LONGEST_MODEL, resource_faults
from .wrong_types import converted

EXAMPLE = '{"availability": "drain"}'
KNOWN_RESOURCES = ("cpu_milli", "memory_mib", "gpus")


class Drain(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The number of replicas of one service that move at the same time (0 = all), and the number of seconds after
    which all others follow."""

    max_parallel: Count = 0
    deadline_s: Seconds | None = None
    move_volumes: bool = False
    """Move volumes to other hosts, with the services that use them. Otherwise, these stay."""


class NodePlatform(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    os: str = ""
    arch: str = ""


class NodeBody(msgspec.Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The settings that can be changed. `labels` and `resources` replace all existing ones. Omitted settings stay
    unchanged."""

    availability: Availability | None = None
    labels: dict[str, str] | None = None
    capacity: Units | None = None
    resources: dict[str, Units] | None = None
    platform: NodePlatform | None = None
    gpu_model: str | None = None
    """The model of all GPU devices of the node."""
    drain: Drain | None = None


def read_node(name: str, body: object) -> UpdateNode:
    """Convert a decoded JSON body to the command that updates a node. Raises InvalidCall."""
    below = (*Drain.__struct_fields__, *NodePlatform.__struct_fields__)
    wanted = converted(body, NodeBody, EXAMPLE, below)
    if wanted.drain is not None and wanted.availability != "drain":
        raise InvalidCall("$.drain", "drain requires the availability drain", 'add "availability": "drain"')
    for fault in bound_faults(wanted, NodeBody):
        raise fault
    check_words(wanted.resources or {}, wanted.labels or {})
    if wanted.gpu_model is not None and len(wanted.gpu_model) > LONGEST_MODEL:
        raise InvalidCall("$.gpu_model", "the name is too long", f"use {LONGEST_MODEL} letters at most")
    drain = wanted.drain or Drain()
    platform = wanted.platform
    return UpdateNode(
        name=name,
        availability=wanted.availability,
        labels=None if wanted.labels is None else tuple(sorted(wanted.labels.items())),
        capacity=wanted.capacity,
        resources=None if wanted.resources is None else dict(sorted(wanted.resources.items())),
        platform=None if platform is None else (platform.os, platform.arch),
        drain_parallel=drain.max_parallel,
        drain_deadline_s=drain.deadline_s,
        moves_volumes=drain.move_volumes,
        gpu_model=None if wanted.gpu_model is None else wanted.gpu_model.strip(),
    )


def check_words(resources: Mapping[str, int], labels: Mapping[str, str]) -> None:
    """Raise InvalidCall for resources that no service could request, and for more GPUs than can be allocated."""
    for resource, units in resources.items():
        path = f"$.resources.{resource[:100]}"
        if resource not in KNOWN_RESOURCES:
            for fault in resource_faults(resource, path):
                raise fault
        if not 0 <= units <= MAX_CAPACITY:
            raise InvalidCall(path, f"{units} is out of range", f"use 0 to {MAX_CAPACITY}")
    for label in labels:
        if not label or any(letter.isspace() for letter in label):
            hint = 'use at least one letter, and no spaces, for example {"zone": "a"}'
            raise InvalidCall("$.labels", f"{label[:100]!r} is not a valid label", hint)
    if resources.get(GPUS, 0) > MAX_DEVICES:
        raise InvalidCall(f"$.resources.{GPUS}", f"{resources[GPUS]} is too large", f"use 0 to {MAX_DEVICES}")
