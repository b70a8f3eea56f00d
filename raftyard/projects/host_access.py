"""Settles what a stack uses of its host before it is deployed: relative paths, permissions, and where services run."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

import click

from raftyard.actors.errors import command_line
from raftyard.actors.parsing.compose.document import read_stack
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.host_ties import services_elsewhere, tie_service
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.needs import Need, echo_needs, find_needs, is_in_project, missing_needs
from raftyard.actors.projects.path_decisions import PathOptions, tied_nodes
from raftyard.actors.projects.relative_paths import deployed_services, replace_relative_paths
from raftyard.actors.projects.server_host import ServerHost, describe_host
from raftyard.actors.projects.sources import Sources, project_folder
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.api.client import Client
from raftyard.cli.errors import Invalid
from raftyard.cli.stacks.questions import require_consent

from .build import name_images


class AccessOptions(NamedTuple):
    """The options of a command that concern paths and permissions. A preview asks nothing and grants nothing."""

    is_up: bool = False
    is_agreed: bool = False
    is_preview: bool = False
    may_ask: bool = True
    """False inside a program, whose terminal is not ours."""
    import_data: bool = False
    send: tuple[str, ...] = ()
    tell: Callable[[str], None] = lambda note: click.echo(f"raftyard: {note}", err=True)


def prepare_access(
    client: Client, sources: Sources, stack: str, loaded: Loaded, options: AccessOptions
) -> Mapping[str, str]:
    """Change the loaded document, and return the directories that have to be imported, by volume. Raises Failed."""
    document, folder = loaded.document, project_folder(sources)
    if not (options.send or loaded.relative or find_needs(ServerHost(), stack, read_specs(stack, document), {})):
        return {}  # Even a host that allows nothing can run it.
    host = describe_host(client) if options.is_up or loaded.relative else ServerHost()
    deployed, is_on_server = deployed_services(client, stack), options.is_up and host.is_here
    elsewhere = services_elsewhere(client, host, stack, document, deployed) if is_on_server else frozenset()
    paths = PathOptions(
        folder=folder,
        is_in_place=is_on_server and not options.import_data,
        is_alone=host.is_alone,
        elsewhere=elsewhere,
        send=frozenset([os.path.normpath(folder / path) for path in options.send]),
        import_data=options.import_data,
        command=_repeated_command(sources, stack, options),
        in_place_command="" if is_on_server else _command("up", *sources.file_options(), "-p", stack),
        used_in_place={item.written: item.name for item in host.permissions_of(stack) if not item.read_only},
    )
    try:
        replaced = replace_relative_paths(client, document, loaded.relative, stack, deployed, paths)
    except WrongFile as error:
        raise Invalid(f"{sources.label}: {error}") from None
    if replaced.note:
        options.tell(f"{sources.label}: {replaced.note}")
    if is_on_server:
        ties = _settle_on_host(host, stack, read_specs(stack, document), loaded.relative, paths, options)
        for name, nodes in ties.items():
            if nodes or (name in deployed and tied_nodes(deployed[name])):
                tie_service(document["services"][name], nodes)
    return replaced.imports


def read_specs(stack: str, document: dict[str, Any]) -> dict[str, ServiceSpec]:
    """Parse the services, by their names in the file. Empty if the file is invalid, which the server will explain."""
    name_images(document, stack)
    try:
        return {name.removeprefix(f"{stack}_"): spec for name, spec in read_stack(stack, document).services}
    except InvalidCall:
        return {}


def _settle_on_host(
    host: ServerHost,
    stack: str,
    specs: Mapping[str, ServiceSpec],
    relative: Mapping[str, str],
    paths: PathOptions,
    options: AccessOptions,
) -> dict[str, list[str]]:
    """Grant what the stack needs on this machine, and return the nodes of the services that have to stay here. Those
    that need permissions, but choose their nodes with constraints, get none."""
    specs = {
        name: spec
        for name, spec in specs.items()
        if spec.is_global or spec.standbys or name not in paths.elsewhere
    }
    needs = find_needs(host, stack, specs, relative)
    missing = missing_needs(host, stack, needs)
    if questions := [need for need in missing if not is_in_project(need, paths.folder, host)]:
        if not options.may_ask:
            wanted = printable("; ".join(f"{need.text} ({', '.join(need.services)})" for need in questions))
            raise Invalid(f"stack {stack} needs permission for {wanted}; to allow this, run: {paths.command}")
        echo_needs(stack, questions)
        require_consent(f"Allow this for stack {stack}?", is_agreed=options.is_agreed or options.is_preview)
    if missing and not options.is_preview:
        host.grant_permissions([need.permission for need in missing])
    tied = find_tied_services(specs, needs, relative)
    if tied and not host.is_alone:
        text = (
            "is tied to this host, because it uses"
            if len(tied) == 1
            else "are tied to this host, because they use"
        )
        options.tell(f"{', '.join(tied)} {text} the host's files or permissions")
    placements = {name: specs[name].placement for need in needs for name in need.services}
    untied = [name for name, placement in placements.items() if placement.constraints and placement.tied_to is None]
    return {name: [] for name in untied} | {name: [*host.nodes] for name in tied}


def find_tied_services(specs: Mapping[str, ServiceSpec], needs: list[Need], relative: Mapping[str, str]) -> list[str]:
    """List the services that have to stay on the host where they were deployed."""
    permitted = {name for need in needs for name in need.services}
    return [name for name, spec in specs.items() if _must_stay(spec, relative, needs_permission=name in permitted)]


def _must_stay(spec: ServiceSpec, relative: Mapping[str, str], *, needs_permission: bool) -> bool:
    """Check whether a service needs a tie. Writable directories that the settings allow keep their replicas anyway, and
    can move. Where the user has chosen the nodes, absolute paths mean theirs."""
    if spec.is_global or spec.standbys or spec.placement.tied_to is not None:
        return False
    mounts = [mount for mount in spec.volumes if mount.source in relative and not mount.anywhere]
    if needs_permission:
        return bool(mounts) or not spec.placement.constraints
    return any(mount.read_only for mount in mounts)


def _repeated_command(sources: Sources, stack: str, options: AccessOptions) -> str:
    """Write the command that deploys the same files to the same cluster."""
    files = sources.file_options()
    words = ["up", *files, "-p", stack] if options.is_up else ["stack", "deploy", *files, stack]
    words += ["--url", sources.url] if sources.url else []
    return _command(*words, *[word for path in options.send for word in ("--send", path)])


def _command(*words: str) -> str:
    context = click.get_current_context(silent=True)  # A Yard has none.
    return command_line(*words, cluster=(context and context.params.get("cluster")) or "0")
