"""Reads a Compose project for `Client` and `Yard` as the command line does, but without questions and output."""

from collections.abc import Mapping, Sequence
from pathlib import Path

from raftyard.actors.errors import InvalidRequest
from raftyard.actors.parsing.compose.like_compose import COMPOSE_LABELS
from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.project_names import find_project_name
from raftyard.actors.projects.sources import Sources, project_folder, select_paths
from raftyard.api.client import Client
from raftyard.server.notices import log_notice

from .document import compose_document
from .git_commit import find_commit
from .labels import find_compose_labels
from .local_engine import LocalEngine, find_local_engine
from .options import AccessOptions
from .overtaking import ProjectDeployment, find_baseline
from .server_facts import fetch_stack, index_services


def read_for_program(
    client: Client,
    paths: Sequence[str],
    *,
    name: str | None,
    variables: Mapping[str, str],
    profiles: Sequence[str],
    env_files: Sequence[str],
) -> ProjectDeployment:
    """Read a project, and build its images. A directory is read as by `up`, and files as by `stack deploy`. Raises
    InvalidRequest and Conflict."""
    sources = Sources(
        env_files=tuple(env_files), profiles=tuple(profiles), variables=tuple(variables.items()), url=client.url
    )
    try:
        sources = select_paths(sources, [Path(path) for path in paths])
        name = name or find_project_name(sources)
        access = AccessOptions(is_up=Path(paths[0]).is_dir(), tell=log_notice)
        engine = find_local_engine(client) if access.is_up else None
        if engine is not None:
            _refuse_takeover(engine, name)
        stack, folder = fetch_stack(client, name), project_folder(sources)
        baseline, commit = find_baseline(client, name, stack), find_commit(folder)
        deployed = index_services(name, stack["services"] if stack else ())
        document = compose_document(client, sources, name, access, deployed, build=True).document
        if access.is_up:
            document[COMPOSE_LABELS] = find_compose_labels(sources, name) if engine else {}
    except WrongFile as error:
        raise InvalidRequest(str(error)) from None
    except ProjectError as error:
        raise InvalidRequest(str(error), hint=error.hint, command=error.command) from None
    return ProjectDeployment(name, document, baseline, folder, commit)


def _refuse_takeover(engine: LocalEngine, name: str) -> None:
    """Raise InvalidRequest if replicas would use the project's data beside the containers of Docker Compose."""
    containers = engine.list_compose_containers(name)
    if any(container.is_running and not container.is_placeholder for container in containers):
        hint = "run `raftyard up` once in its directory, which replaces these containers and keeps their data"
        raise InvalidRequest(f"Docker Compose is running the project {name}", hint=hint)
