"""Applies `up SERVICE`, `--no-deps` and `--scale` to a project."""

from collections.abc import Mapping
from typing import Any, NamedTuple

from raftyard.actors.parsing.compose.profiles import INACTIVE
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.loader import Loaded, load
from raftyard.actors.projects.sources import Sources

from .ordering import add_dependencies


class ServiceChoice(NamedTuple):
    """Which services `up` deploys.

    Without `names`, all enabled services are deployed. `replicas` overrides the numbers in the files.
    `removes_orphans`: services that have left the files are removed even if there are `names`."""

    names: tuple[str, ...] = ()
    with_dependencies: bool = True
    replicas: Mapping[str, int] = {}
    removes_orphans: bool = False


ALL_SERVICES = ServiceChoice()


def load_chosen(sources: Sources, stack: str, choice: ServiceChoice) -> Loaded:
    """Load the files, and mark the services that stay as they are. Raises WrongFile."""
    loaded = load(sources, stack)
    if any(name in loaded.document.get(INACTIVE, ()) for name in choice.names):
        loaded = load(sources._replace(profiles=("*",)), stack)  # A named service needs no --profile.
    document = loaded.document
    services = loaded.document["services"]
    for name in (*choice.names, *choice.replicas):
        if not isinstance(services.get(name), dict):
            raise WrongFile(f"{sources.label}: there is no service {name}; there are: {', '.join(map(str, services))}")
    for name, count in choice.replicas.items():
        deploy = services[name].get("deploy") or {}
        if isinstance(deploy, dict):  # Otherwise, the server explains the mistake.
            services[name] = services[name] | {"deploy": deploy | {"replicas": count}}
            services[name].pop("scale", None)
    if chosen := list(choice.names):
        if choice.with_dependencies:
            chosen = add_dependencies(chosen, lambda name: _list_dependencies(services.get(name)))
        document[INACTIVE] = [*document.get(INACTIVE, ()), *[name for name in services if name not in chosen]]
    return loaded


def keep_orphans(document: dict[str, Any], choice: ServiceChoice, deployed: Mapping[str, Any]) -> None:
    """If the user has named services, mark the deployed services that are no longer in the files as inactive, so that
    they are not removed. A `pre_start` step goes with its service, so it is no orphan."""
    if choice.names and not choice.removes_orphans:
        described = {*document["services"], *document[INACTIVE]}
        others = [name for name in deployed if name not in described]
        document[INACTIVE] += [name for name in others if "pre_start_of" not in deployed[name]["spec"]]


def _list_dependencies(service: Any) -> list[str]:
    match service:
        case {"depends_on": list() | dict() as names}:
            return [str(name) for name in names]
    return []
