"""Finds a machine by any of its names: its hostname, its address, its ID as a host, or one of its nodes."""

from contextlib import suppress
from ipaddress import ip_address

from ...errors import InvalidRequest, UnknownNode, command_line
from ...problems.hostnames import Hostnames, distinct
from ...problems.words import some
from .directory import Directory

_MOST_SHOWN = 20


def node_on(directory: Directory, text: str) -> str | None:
    """The node on the machine with this name, if there is one. Raises InvalidRequest if there are several."""
    hosts = _hosts_called(directory, text)
    nodes = [spec.name for spec in directory.nodes.values() if directory.hosts.host_of(spec) in hosts]
    if len(nodes) > 1:
        hint = f"name one of them: {', '.join(nodes[:_MOST_SHOWN])}"
        raise InvalidRequest(f"{text} is ambiguous: it is the machine of {some(nodes)}", hint=hint)
    return next(iter(nodes), None)


def resolve_host(directory: Directory, text: str) -> str:
    """The ID of the host with this name. Raises UnknownNode, and InvalidRequest if there are several."""
    table = directory.hosts
    if table.hosts.find(text) is not None:
        return text
    of_nodes = [table.host_of(spec) for spec in directory.nodes.values() if text in (spec.name, spec.address)]
    hosts = [host for host in dict.fromkeys([*of_nodes, *_hosts_called(directory, text)]) if table.hosts.find(host)]
    if not hosts:
        hint, command = "GET /clusters/0/hosts lists them", command_line("host", "list")
        raise UnknownNode(f"there is no host {text!r}", hint=hint, command=command)
    if len(hosts) > 1:
        hint = f"use one of their IDs: {', '.join(hosts[:_MOST_SHOWN])}"
        raise InvalidRequest(f"{text} is ambiguous: {len(hosts)} hosts have this name", hint=hint)
    return hosts[0]


def names_of_machine(directory: Directory, text: str) -> tuple[str, ...]:
    """List what events may call a machine or node. An unknown name is kept, because the machine may have left."""
    table, specs = directory.hosts, directory.nodes.values()
    named = [spec for spec in specs if text in (spec.name, spec.address)]
    hosts = [table.host_of(spec) for spec in named] or _hosts_called(directory, text)
    nodes = [spec.name for spec in named or specs if table.host_of(spec) in hosts]
    records = [host for host in table.hosts.all if host.id in hosts]
    return tuple(dict.fromkeys([text, *nodes, *[name for host in records for name in (host.id, _ip_of(host.address))]]))


def hostnames_in(directory: Directory) -> Hostnames:
    """Collect the names by which sentences about this cluster call its hosts."""
    table = directory.hosts
    names = distinct({host.id: directory.hostname_of(host.id) for host in table.hosts.all})
    if not names:
        return Hostnames({}, {})
    nodes = {spec.name: names.get(table.host_of(spec), "") for spec in directory.nodes.values()}
    addresses: dict[str, str] = {}
    for host in table.hosts.all:
        address = _ip_of(host.address)
        addresses[address] = "" if address in addresses else names.get(host.id, "")
    return Hostnames(nodes, addresses)


def _hosts_called(directory: Directory, text: str) -> list[str]:
    """The IDs of hosts. `db1` also stands for `db1.example.com`, unless another machine is called just that."""
    table, wanted = directory.hosts, _one_spelling(text)
    names = {host.id: [host.id, host.address, host.api, _ip_of(host.address)] for host in table.hosts.all}
    if not names:  # The cluster runs in a single process.
        names = {table.hosts.founder: list(dict.fromkeys([spec.host for spec in directory.nodes.values()]))}
    hostnames = {host: directory.hostname_of(host).lower() for host in names}
    exact = [host for host, known in names.items() if wanted in (hostnames[host], *map(_one_spelling, known))]
    short = [host for host, name in hostnames.items() if wanted == name.partition(".")[0]]
    return (exact or short) if wanted else []


def _ip_of(address: str) -> str:
    return address.rpartition(":")[0].strip("[]")


def _one_spelling(name: str) -> str:
    with suppress(ValueError):
        return str(ip_address(name.strip("[]")))
    return name.lower()
