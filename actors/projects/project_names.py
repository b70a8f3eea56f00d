"""Finds the name that Docker Compose gives a project, without loading the project.

Commands such as `down` and `logs` thus also work while a variable or an `env_file` is missing.
"""

import os
from pathlib import Path

lazy import yaml

from ..storage.text_files import read_text
from .dotenv_file import variables_of
from .file import WrongFile, read_yaml, with_variables
from .sources import NO_FILE, Sources, compose_files, project_folder, project_name, variable_files


def find_project_name(sources: Sources) -> str:
    """Return COMPOSE_PROJECT_NAME, the last `name` in the files, or the name of their directory. Raises WrongFile."""
    variables = variables_of(project_folder(sources), tuple(variable_files(sources)), sources.environment())
    if name := variables.get("COMPOSE_PROJECT_NAME"):
        return name
    if "-" in sources.files:
        raise WrongFile("a file from standard input needs the name of its stack; add -p NAME")
    files = compose_files(sources)
    if not files:
        raise WrongFile(NO_FILE)
    written = next(filter(None, map(_read_name, reversed(files))), "")
    folder = Path(sources.project_directory) if sources.project_directory else files[0].parent
    return project_name(with_variables(written, variables, {}) or _name_folder(folder))


def _read_name(file: Path) -> str:
    """Read the top-level `name`. No values are constructed, so tags such as `!reset` need not be known."""
    try:
        documents = list(yaml.compose_all(read_text(file), Loader=yaml.SafeLoader))
    except (OSError, ValueError, RecursionError, yaml.YAMLError) as error:
        read_yaml(file)  # Its errors say what to do.
        raise WrongFile(f"{file}: {error}") from None
    pairs = [pair for document in documents if isinstance(document, yaml.MappingNode) for pair in document.value]
    names = [value for key, value in pairs if key.value == "name" and isinstance(value, yaml.ScalarNode)]
    return next((str(name.value) for name in reversed(names) if not name.tag.endswith(":null")), "")


def _name_folder(folder: Path) -> str:
    """Name a directory as the shell does. Like Compose, this keeps a symbolic link such as `current`."""
    here = os.environ.get("PWD", "")
    if not os.path.isabs(here) or os.path.realpath(here) != os.getcwd():
        here = os.getcwd()
    if folder.is_absolute():
        return next((path for path in (Path(here), *Path(here).parents) if path.resolve() == folder), folder).name
    return os.path.basename(os.path.normpath(os.path.join(here, folder)))
