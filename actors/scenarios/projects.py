"""Reads the Compose projects that scenarios deploy."""

from pathlib import Path
from typing import Any, NamedTuple

from ..errors import InvalidRequest
from ..projects.simulation import read_for_simulation
from .format import Project

FIRST_NODE = "node_0"
"""The node on whose host `raftyard up` is assumed to run."""


class LoadedProject(NamedTuple):
    """A Compose document, which includes the name of its `stack`, and the notes that `raftyard up` would have
    printed."""

    document: dict[str, Any]
    notes: tuple[str, ...]


def load_project(project: Project, folder: Path) -> LoadedProject:
    """Read a project whose paths are relative to `folder`. Raises InvalidRequest."""
    paths = [folder / path for path in ([project.path] if isinstance(project.path, str) else project.path)]
    for path in paths:
        if not path.exists():
            raise InvalidRequest(f"{path} does not exist", hint="write the path relative to the scenario's file")
    document, notes = read_for_simulation(
        paths,
        name=project.name,
        variables={name: str(value) for name, value in project.variables.items()},
        profiles=project.profiles,
        env_files=[folder / file for file in project.env_files],
        node=FIRST_NODE,
    )
    return LoadedProject(document, notes)
