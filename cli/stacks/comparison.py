"""Refuses a takeover that would leave data behind or lose a value, and lists what else would change."""

from collections import Counter
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any

from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.projects.services import read_specs
from raftyard.actors.projects.sources import Sources
from raftyard.actors.runtimes.containers.compose_containers import ComposeContainer
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.projects.local_engine import LocalEngine
from raftyard.projects.unset_variables import MAX_SHOWN, find_lost_variables

from ..errors import Failed
from .container_differences import Comparison, Difference, Inspected

Differences = list[tuple[ComposeContainer, Difference]]


def compare_with_compose(
    engine: LocalEngine, sources: Sources, stack: str, document: dict[str, Any], containers: Sequence[ComposeContainer]
) -> list[str]:
    """Return a line for each difference between the containers and the document. Raises Failed if one is a loss."""
    differences = _blame_variables(_list_differences(engine, stack, document, containers), sources, stack, document)
    losses = [(container, difference) for container, difference in differences if difference.is_loss]
    if not losses:
        return _describe_differences(differences)
    names = " ".join(dict.fromkeys(container.name for container, _ in losses))
    raise Failed(
        "\n  ".join(
            (
                f"{stack} would lose data or values, so the containers of Docker Compose were not touched:",
                *[f"  {line}" for line in _describe_differences(losses)],
                "to keep them, write them into the files; sudo drops exported variables, so put those into .env",
                "if you intend these changes, apply them first with `docker compose up -d`",
                f"to do without these containers and their anonymous volumes, run: docker rm -f {names}",
            )
        )
    )


def _list_differences(
    engine: LocalEngine, stack: str, document: dict[str, Any], containers: Sequence[ComposeContainer]
) -> Differences:
    specs, services = read_specs(stack, document), active_services(document)
    differences = _compare_counts(specs, containers)
    for container in [container for container in containers if container.service in specs]:
        spec, details = specs[container.service], _inspect_container(engine, container.id)
        comparison = Comparison(
            stack=stack,
            spec=spec,
            slot=container.number,
            container=details,
            image=engine.find_image(details["Image"]),
            next_image=engine.find_image(spec.image),
            is_built=bool(services[container.service].get("build")),
            is_podman=engine.is_podman(),
        )
        differences += [(container, difference) for difference in comparison.list_differences()]
    return differences


def _compare_counts(specs: Mapping[str, ServiceSpec], containers: Sequence[ComposeContainer]) -> Differences:
    """Find the services that were scaled by hand."""
    counts = Counter(container.service for container in containers)
    differences: Differences = []
    for name, container in {container.service: container for container in containers}.items():
        spec, count = specs.get(name), counts[name]
        if spec is not None and spec.mode == "replicated" and spec.replicas != count:
            text = f"the number of replicas would be {spec.replicas} instead of {count}; `scale: {count}` keeps it"
            differences.append((container, Difference(text)))
    return differences


def _inspect_container(engine: LocalEngine, id: str) -> Inspected:
    """Inspect a container. Each volume mount gets an additional `Device` field, which names the host directory if the
    volume stands for one."""
    with engine.docker() as docker:
        details: Inspected = docker.inspect_container(id)
    for mount in details.get("Mounts") or ():
        if mount.get("Type") == "volume":
            with suppress(ProjectError), engine.docker() as docker:
                options = docker.inspect_volume(mount["Name"]).get("Options") or {}
                mount["Device"] = options.get("device")
                flags = options.get("o", "").split(",")
                if "ro" in flags and ("bind" in flags or "rbind" in flags):
                    mount["RW"] = False  # The engine only reports the options of the mount.
    return details


def _blame_variables(differences: Differences, sources: Sources, stack: str, document: dict[str, Any]) -> Differences:
    """Mark differences as losses if they are caused by a variable that had a value under Compose, but has none here.
    Any other changed text counts as an intended edit."""
    texts = [(f"{stack}_{container.service}", found.field, found.before) for container, found in differences]
    lost = find_lost_variables(sources, stack, document, [text for text in texts if all(text)])
    blamed: Differences = []
    for (container, difference), text in zip(differences, texts, strict=True):
        if names := lost.get(text):
            verb = "has" if len(names) == 1 else "have"
            difference = Difference(f"{difference.text}, because {', '.join(names)} {verb} no value here", is_loss=True)
        blamed.append((container, difference))
    return blamed


def _describe_differences(differences: Differences) -> list[str]:
    lines = [*dict.fromkeys(printable(f"{container.service}: {found.text}") for container, found in differences)]
    return lines if len(lines) <= MAX_SHOWN else [*lines[:MAX_SHOWN], f"and {len(lines) - MAX_SHOWN} more"]
