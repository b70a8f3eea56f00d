"""Anonymous volumes that change hands between Docker Compose and a slot, without being copied.

A stopped container of Compose offers its volumes if its name ends with OFFER. Only a user of the engine can arrange
that, which `raftyard up` does. Volumes cannot be renamed or relabelled, so the slot gets a pointer: an empty volume
whose label names the adopted one. Moving or deleting the pointer moves or deletes the adopted volume.

In the other direction, `raftyard down` leaves a placeholder: a container that never runs, from which Compose inherits
the volumes. It is an offer, too, in case the stack returns first.
"""

import posixpath
from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

from ....state.specs.containers import Mount
from ...interface import DesiredReplica, EngineRefused
from ...resource_names import name_on_engine
from ..client.api import EngineApi
from ..compose_containers import ADOPTS, ComposeContainer, project_filter, read_compose_containers

_POINTER = ".adopted"


def find_predecessors(api: EngineApi, wanted: DesiredReplica) -> list[ComposeContainer]:
    """List the containers that Compose has for this replica, oldest first."""
    if not wanted.stack or name_on_engine("", wanted.key.cluster):
        return []
    with api.client() as client:
        containers = read_compose_containers(client.containers(all=True, filters=project_filter(wanted.stack)))
    slot = wanted.service.removeprefix(f"{wanted.stack}_"), wanted.slot
    return [container for container in containers if (container.service, container.number) == slot]


def find_hostname(api: EngineApi, wanted: DesiredReplica) -> str:
    """Return the host name of the container that a replica takes over from Compose. Empty if there is none."""
    offers = [found for found in find_predecessors(api, wanted) if found.is_offer and not found.is_placeholder]
    with api.client() as client:
        return str(client.inspect_container(offers[-1].id)["Config"]["Hostname"]) if offers else ""


def provide_volume(
    client: Any, mount: Mount, labels: dict[str, str], predecessors: list[ComposeContainer]
) -> tuple[Mount, ...]:
    """Create or adopt the volume of a slot, and return the mounts that its container needs. Raises EngineRefused."""
    own, pointer = mount.source, mount.source + _POINTER
    pointers = client.volumes(filters={"label": [ADOPTS]})["Volumes"] or ()
    current = next((volume["Labels"][ADOPTS] for volume in pointers if volume["Name"] == pointer), own)
    path = posixpath.normpath(mount.target)
    offers = [container.anonymous_volumes.get(path) for container in predecessors if container.is_offer]
    source = next(filter(None, reversed(offers)), current)
    for container in predecessors:
        if container.is_running and source in container.anonymous_volumes.values():
            raise EngineRefused(
                f"the container {container.name} of Docker Compose uses the data in {path}: "
                "take the project over with `raftyard up`, or stop that container"
            )
    if current not in (source, own):
        client.remove_volume(pointer)
    if source == own:
        client.create_volume(own, labels=labels)
        return (mount,)
    client.create_volume(pointer, labels=labels | {ADOPTS: source})
    # `docker volume prune` would delete a pointer that no container mounts.
    anchor = Mount(source=pointer, target=f"/dev/.{pointer}", read_only=True, exact_name=True)
    return msgspec.structs.replace(mount, source=source), anchor


def remove_placeholders(client: Any, predecessors: Iterable[ComposeContainer]) -> None:
    """Remove the placeholders of a slot that has got its volumes back."""
    for container in predecessors:
        if container.is_placeholder:
            client.remove_container(container.id)


def volumes_in_effect(volumes: list[Mapping[str, Any]]) -> list[Mapping[str, Any]]:
    """Omit the slot volumes that a pointer has replaced, or has adopted for another slot."""
    pointers = [volume for volume in volumes if ADOPTS in volume["Labels"]]
    hidden = {pointer["Name"].removesuffix(_POINTER) for pointer in pointers}
    hidden |= {pointer["Labels"][ADOPTS] for pointer in pointers}
    return [volume for volume in volumes if volume["Name"] not in hidden]
