"""Tells the server which defaults of a project's files are in effect, because it only gets the resolved document."""

from contextlib import suppress
from typing import Any

from raftyard.actors.parsing.compose.like_compose import FINDINGS
from raftyard.actors.parsing.compose.variables import find_defaults
from raftyard.actors.projects.dotenv_file import variables_of
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.included_variables import list_included_files
from raftyard.actors.projects.sources import Sources, compose_files, project_folder, variable_files


def note_defaults(sources: Sources, document: dict[str, Any]) -> None:
    """Add the defaults of unset variables to a document, so that no credential can fall back to one."""
    with suppress(OSError, WrongFile):
        env_files = tuple(variable_files(sources))
        files = (*compose_files(sources), *list_included_files(sources), *env_files)
        text = "\n".join(file.read_text("utf-8", "replace") for file in files if file.is_file())
        if not find_defaults(text, {}):
            return
        if defaults := find_defaults(text, variables_of(project_folder(sources), env_files, sources.environment())):
            document.setdefault(FINDINGS, {})["defaults"] = [list(default) for default in defaults]
