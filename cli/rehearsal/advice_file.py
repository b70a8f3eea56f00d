"""The override file with the advice of a rehearsal: its text, and how it is saved and used."""

import json
from collections.abc import Sequence
from math import inf
from pathlib import Path
from typing import Any

import yaml

from raftyard.actors.errors import command_line
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.sources import Sources, compose_files, project_folder
from raftyard.actors.rehearsal.overrides import REQUIRED
from raftyard.actors.rehearsal.project import Document
from raftyard.actors.rehearsal.proposals import KEEP
from raftyard.actors.storage.text_files import read_text

from ..errors import Invalid

_HEADER = "# Advice of `raftyard rehearse`. It overrides the project's Compose files."


class _Dumper(yaml.SafeDumper):
    def generate_anchor(self, node: Any) -> str:
        self.last_anchor_id += 1
        return "backup" if self.last_anchor_id == 1 else f"backup-{self.last_anchor_id}"

    def represent_mapping(self, tag: str, mapping: Any, flow_style: bool | None = None) -> Any:
        return super().represent_mapping(tag, mapping, flow_style=True if mapping == KEEP else flow_style)


def write_override(change: Document) -> str:
    """Format a change as a Compose file. Identical backup settings are written once, and then referenced by a YAML
    anchor."""
    backups: list[Document] = []

    def share_backup(mapping: Document) -> Document:
        if "password" not in mapping or "schedule" not in mapping:
            return mapping
        backups.append(mapping)
        return backups[backups.index(mapping)]

    document = json.loads(json.dumps(change), object_hook=share_backup)
    return yaml.dump(document, Dumper=_Dumper, sort_keys=False, default_flow_style=False, width=inf)


def list_variables(change: Document) -> list[str]:
    """List the variables that a change requires."""
    text = json.dumps(change)
    return [name for name, reference in REQUIRED.items() if reference in text]


def add_override(sources: Sources, file: Path) -> Sources:
    """Return the sources with `file` added as an override. Once one file is named, Compose finds none by itself, so all
    others are named too, including the default override file."""
    files = sources.files or tuple([_shorten_path(path) for path in compose_files(sources)])
    folder = sources.project_directory or (str(project_folder(sources)) if files[0] == "-" else "")
    return sources._replace(files=(*files, str(file)), project_directory=folder)


def check_destination(file: Path, sources: Sources) -> None:
    """Check that the advice can be saved to `file` without overwriting one of the user's own files. Raises Invalid."""
    if not file.parent.is_dir():
        raise Invalid(f"--save-advice: the directory {file.parent} does not exist")
    if any(file.resolve() == other.resolve() for other in compose_files(sources)):
        raise Invalid(f"--save-advice: the advice builds on {file}, so it cannot replace it; choose another name")
    try:
        is_replaceable = not file.exists() or not file.stat().st_size or read_text(file).startswith(_HEADER)
    except OSError, ValueError:
        is_replaceable = False
    if not is_replaceable:
        raise Invalid(f"--save-advice: {file} exists, and is not earlier advice; remove it, or choose another name")


def save_advice(file: Path, change: Document, comments: Sequence[str], sources: Sources, stack: str) -> str:
    """Write the file, and return how to deploy it. Raises Invalid."""
    lines = [_HEADER, *[f"# {printable(line)}" for line in comments], write_override(change or {"services": {}})]
    try:
        file.write_text("\n".join(lines), encoding="utf-8")
    except OSError as error:
        raise Invalid(f"--save-advice: {file} cannot be written: {error.strerror}") from None
    if not change:
        return f"nothing has helped, so {file} changes nothing"
    command = command_line("up", *add_override(sources, file).file_options(), "-p", stack)
    variables = " and ".join(list_variables(change))
    return f"saved in {file}; to deploy it, {f'set {variables} in .env, and ' if variables else ''}run: {command}"


def _shorten_path(path: Path) -> str:
    return str(path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path)
