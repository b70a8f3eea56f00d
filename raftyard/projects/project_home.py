"""Keeps `~` in a project's files pointing at the home directory that has its data, whichever account deploys it."""

import re
from collections.abc import Callable, Iterator

from raftyard.actors.projects.binds import Bind, binds_in
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.sources import Sources
from raftyard.actors.runtimes.containers.compose_containers import COMPOSE, project_filter
from raftyard.api.client import Client

from .local_engine import find_local_engine
from .server_facts import DeployedServices
from .service_choice import ServiceChoice, load_chosen

_HOME = re.compile(r"/root|/home/[^/]+")


def load_with_project_home(
    client: Client,
    sources: Sources,
    stack: str,
    deployed: DeployedServices,
    choice: ServiceChoice,
    tell: Callable[[str], None],
) -> tuple[Sources, Loaded]:
    """Load the project's files. If its existing mounts show that `~` has meant another home directory so far, keep that
    meaning. Raises WrongFile."""
    loaded = load_chosen(sources, stack, choice)
    home = sources.environment().get("HOME", "").rstrip("/")
    below_home = {
        (bind.service, bind.target): bind.source.removeprefix(home)
        for bind in binds_in(loaded.document)
        if home and f"{bind.source}/".startswith(f"{home}/") and bind.source not in loaded.relative
    }
    if not below_home:
        return sources, loaded
    homes = [
        bind.source.removesuffix(rest)
        for bind in _list_binds_in_use(client, stack, deployed)
        if (rest := below_home.get((bind.service, bind.target))) is not None and bind.source.endswith(rest)
    ]
    earlier = next(filter(_HOME.fullmatch, homes), "")
    if not earlier or home in homes:
        return sources, loaded
    at_earlier = sources._replace(home=earlier)
    reloaded = load_chosen(at_earlier, stack, choice)
    if binds_in(reloaded.document) == binds_in(loaded.document):
        return sources, loaded  # The files have the whole path.
    tell(f"{sources.label}: ~ stays {earlier}, where the project has its files; to change that, write the whole path")
    return at_earlier, reloaded


def _list_binds_in_use(client: Client, stack: str, deployed: DeployedServices) -> Iterator[Bind]:
    """Yield the mounts of the deployed stack, or else the mounts of Compose's containers."""
    for name, service in deployed.items():
        for mount in service["spec"].get("volumes", ()):
            if mount.get("type") == "bind":
                yield Bind(name, mount["source"], mount["target"], mount.get("read_only", False))
    if not deployed and (engine := find_local_engine(client)):
        for row in engine.list_containers(project_filter(stack)):
            name = row["Labels"].get(f"{COMPOSE}service", "")
            for mount in row.get("Mounts") or ():
                if mount.get("Type") == "bind":
                    yield Bind(name, mount["Source"], mount["Destination"], not mount.get("RW"))
