"""Turns the files of a Compose project into the document that the server receives."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import click
import msgspec

from raftyard.actors.errors import command_line
from raftyard.api.client import Client

from ..compose.build import prepare_images
from ..compose.file import WrongFile
from ..compose.loader import load
from ..compose.relative_paths import replace_relative_paths
from ..compose.sources import Sources
from ..errors import Invalid


def compose_document(
    client: Client, sources: Sources, name: str, *, build: bool = False, import_data: bool = False
) -> tuple[dict[str, Any], Mapping[str, str]]:
    """The content of the Compose files as one document for this stack, and with `import_data` the directories that its
    volumes need, by volume. With `build`, images are built if necessary. Raises Failed."""
    url = click.get_current_context().params.get("url") or ""
    sources = msgspec.structs.replace(sources, url=url)
    try:
        loaded = load(sources, name)
    except WrongFile as error:
        raise Invalid(str(error)) from None
    for warning in loaded.warnings:
        click.echo(f"raftyard: {sources.label}: {warning}", err=True)
    command = "" if import_data else _import_command(sources, name)
    try:
        replaced = replace_relative_paths(client, loaded.document, loaded.relative, name, import_command=command)
    except WrongFile as error:
        raise Invalid(f"{sources.label}: {error}") from None
    if replaced.note:
        click.echo(f"raftyard: {sources.label}: {replaced.note}", err=True)
    prepare_images(client, sources, loaded.document, name, build=build)
    return loaded.document, replaced.imports


def _import_command(sources: Sources, name: str) -> str:
    """The deployment of the same files to the same cluster, with their data."""
    cluster = click.get_current_context().params.get("cluster") or "0"
    url = ("--url", sources.url) if sources.url else ()
    return command_line("stack", "deploy", *sources.file_options(), name, *url, "--import-data", cluster=cluster)
