"""Decides what a stack uses of its host before it is deployed: relative paths, permissions, and where services run."""

import os
from collections.abc import Mapping
from functools import partial

from raftyard.actors.errors import InvalidRequest, command_line
from raftyard.actors.parsing.printable import printable
from raftyard.actors.projects.file import WrongFile
from raftyard.actors.projects.host_ties import find_tied_services, tie_service
from raftyard.actors.projects.loader import Loaded
from raftyard.actors.projects.needs import find_needs, is_in_project, missing_needs
from raftyard.actors.projects.path_decisions import PathOptions, tied_nodes
from raftyard.actors.projects.relative_paths import replace_relative_paths
from raftyard.actors.projects.server_host import ServerHost
from raftyard.actors.projects.services import read_specs
from raftyard.actors.projects.sources import Sources, project_folder
from raftyard.actors.state.specs.service import ServiceSpec
from raftyard.api.client import Client

from .options import AccessOptions
from .server_facts import DeployedServices, ask_about_mounts, describe_host, services_elsewhere


def prepare_access(
    client: Client, sources: Sources, stack: str, deployed: DeployedServices, loaded: Loaded, options: AccessOptions
) -> Mapping[str, str]:
    """Resolve the relative paths of the loaded document, grant the permissions that it needs, and tie services to this
    host where necessary. Returns the directories to import, by volume. Raises RaftyardError."""
    document, folder = loaded.document, project_folder(sources)
    read_all = partial(read_specs, stack, document, with_steps=True)
    if not (options.send or loaded.relative or find_needs(ServerHost(), stack, read_all(), {})):
        return {}  # Even a host that allows nothing can run it.
    host = describe_host(client) if options.is_up or loaded.relative else ServerHost()
    is_on_server = options.is_up and host.is_here
    elsewhere = services_elsewhere(client, host, stack, document, deployed) if is_on_server else frozenset()
    up_command = command_line("up", *sources.file_options(), "-p", stack, cluster=options.cluster)
    paths = PathOptions(
        folder=folder,
        is_in_place=is_on_server and not options.import_data,
        is_alone=host.is_alone,
        elsewhere=elsewhere,
        send=frozenset([os.path.normpath(folder / path) for path in options.send]),
        import_data=options.import_data,
        command=_repeated_command(sources, stack, options),
        in_place_command="" if is_on_server else up_command,
        used_in_place={item.written: item.name for item in host.permissions_of(stack) if not item.read_only},
    )
    ask_server = partial(ask_about_mounts, client, stack)
    try:
        replaced = replace_relative_paths(ask_server, document, loaded.relative, stack, deployed, paths)
    except WrongFile as error:
        raise InvalidRequest(f"{sources.label}: {error}") from None
    if replaced.note:
        options.tell(f"{sources.label}: {replaced.note}")
    if is_on_server:
        ties = _settle_on_host(host, stack, read_all(), loaded.relative, paths, options)
        for name, nodes in ties.items():
            if nodes or (name in deployed and tied_nodes(deployed[name])):
                tie_service(document["services"][name], nodes)
    return replaced.imports


def _settle_on_host(
    host: ServerHost,
    stack: str,
    specs: Mapping[str, ServiceSpec],
    relative: Mapping[str, str],
    paths: PathOptions,
    options: AccessOptions,
) -> dict[str, list[str]]:
    """Grant what the stack needs on this machine, and return the nodes that each service is tied to. Services that have
    to stay here get this host's nodes. Services that need permissions, but choose their nodes with constraints, get an
    empty list."""
    # A pre_start step has the placement of its service.
    in_file = {name: spec.pre_start_of.removeprefix(f"{stack}_") or name for name, spec in specs.items()}
    specs = {
        name: spec
        for name, spec in specs.items()
        if spec.is_global or spec.standbys or in_file[name] not in paths.elsewhere
    }
    needs = find_needs(host, stack, specs, relative)
    missing = missing_needs(host, stack, needs)
    if questions := [need for need in missing if not is_in_project(need, paths.folder, host)]:
        if options.terminal is None:
            wanted = printable("; ".join(f"{need.text} ({', '.join(need.services)})" for need in questions))
            raise InvalidRequest(f"stack {stack} needs permission for {wanted}; to allow this, run: {paths.command}")
        options.terminal.allow_needs(stack, questions)
    if missing and not options.is_preview:
        host.grant_permissions([need.permission for need in missing])
    tied = [*dict.fromkeys([in_file[name] for name in find_tied_services(specs, needs, relative)])]
    if tied and not host.is_alone:
        text = "is tied to this host, because it uses" if len(tied) == 1 else "are tied to this host, because they use"
        options.tell(f"{', '.join(tied)} {text} the host's files or permissions")
    placements = {in_file[name]: specs[name].placement for need in needs for name in need.services}
    untied = [name for name, placement in placements.items() if placement.constraints and placement.tied_to is None]
    return {name: [] for name in untied} | {name: [*host.nodes] for name in tied}


def _repeated_command(sources: Sources, stack: str, options: AccessOptions) -> str:
    """Write the command that deploys the same files to the same cluster."""
    files = sources.file_options()
    words = ["up", *files, "-p", stack] if options.is_up else ["stack", "deploy", *files, stack]
    words += ["--url", sources.url] if sources.url else []
    words += [word for path in options.send for word in ("--send", path)]
    return command_line(*words, cluster=options.cluster)
