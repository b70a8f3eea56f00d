"""Finds the starts that a failed takeover must not interrupt (`docs/decisions/interruptions.md`).

An image that has run under Compose has already imported or migrated its data, so it never delays the return to Compose.
"""

from collections import Counter
from collections.abc import Mapping
from typing import Any

from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.runtimes.containers.compose_containers import COMPOSE, project_filter
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.actors.state.specs.service_data import describe_data
from raftyard.actors.state.specs.volumes import Owner
from raftyard.api.client import Client
from raftyard.projects.local_engine import LocalEngine

from ..client.lookups import find_stack
from .removal import list_stack_containers


def list_first_starts(client: Client, engine: LocalEngine, name: str, specs: Mapping[str, ServiceSpec]) -> list[str]:
    """List the services of a stack that may be importing or migrating on this host. Raises RaftyardError."""
    stack = find_stack(client, name)
    if stack is None:
        return []
    healthy = Counter({service["name"]: service["running"] for service in stack["services"]})
    desired = Counter({service["name"]: service["replicas"] for service in stack["services"]})
    known_images = {
        (row["Labels"].get(COMPOSE + "service"), _identify_image(engine, row))
        for row in engine.list_containers(project_filter(name))
        if "raftyard.service" not in row["Labels"]
    }
    starting = set()
    for row in list_stack_containers(engine, name):
        full_name = row["Labels"]["raftyard.service"]
        service = full_name.removeprefix(f"{name}_")
        if row["State"] != "running" or service not in specs:
            continue
        has_data = describe_data(specs[service], Owner(full_name)).is_written_to_disk or _has_writable_volume(row)
        is_unfinished = specs[service].is_job or (has_data and healthy[full_name] < desired[full_name])
        if is_unfinished and (service, _identify_image(engine, row)) not in known_images:
            starting.add(service)
    return sorted(starting)


def _has_writable_volume(container: Mapping[str, Any]) -> bool:
    return any(mount.get("Type") == "volume" and mount.get("RW") for mount in container.get("Mounts") or ())


def _identify_image(engine: LocalEngine, container: Mapping[str, Any]) -> tuple[str, ...]:
    """Identify a container's image by its layers. Another build of the same files has the same layers, but a different
    ID."""
    try:
        with engine.docker() as docker:
            return tuple(docker.inspect_image(container["ImageID"])["RootFS"].get("Layers") or ())
    except ProjectError:
        return (container["ImageID"],)
