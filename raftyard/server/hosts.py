"""Decides whether this process is a host of a multi-host cluster: because its data says so, or because it is creating
or joining one now."""

from importlib import import_module
from secrets import token_hex
from typing import NamedTuple

from msgspec.structs import replace

from raftyard.actors import Live, errors
from raftyard.actors.other_hosts import hosts_file
from raftyard.actors.other_hosts.hosts_file import HostsFile
from raftyard.actors.state.nodes.hosts import HostRecord, Hosts
from raftyard.actors.state.values.commands import RULES
from raftyard.actors.storage.base import StorageBroken
from raftyard.actors.storage.folder import DataFolder
from raftyard.actors.transport.interface import split
from raftyard.api.formats.addresses import in_url
from raftyard.build import build_version
lazy from raftyard.actors.other_hosts.joining import Token, ask_to_join, new_key, public_key

from .errors import CannotStart
from .host_addresses import find_peer_host
from .notices import Tell, log_notice
from .setting_values import ALL_ADDRESSES
from .settings import Settings, peer_port
lazy from .host_process import HostProcess

FOUND_S = 5.0
"""A host at a new address has to answer within this time."""


class Found(NamedTuple):
    """`raftyard init`: this host is the first one of a cluster."""


class Join(NamedTuple):
    """`raftyard join`: the host at this address admits this one."""

    address: str
    token: str


class JoinFailed(CannotStart):
    """Why this host is no part of a cluster, in one line that says what to do."""


def _found_again(file: HostsFile, order: Join, own: HostRecord, data: DataFolder, tell: Tell) -> HostsFile:
    """Handle `raftyard join` on a host that is already a member. Usually the user has just repeated the original
    command, which changes nothing. But if all hosts have new addresses, another host's join command says where that
    host is now, and this host learns the other addresses from it."""
    token = Token.read(order.token)
    known = next((host for host in file.hosts.all if host.key.encode() == token.key), None)
    if known is None:
        others = ", ".join(host.address for host in file.hosts.all if host.id != file.id)
        if file.keys and token.key.decode() not in file.keys:
            raise JoinFailed(
                f"{data.path} belongs to another cluster{others and f' with {others}'}; to join the one at "
                f"{order.address}, use an empty directory with --data; to stay in the current cluster, run raftyard "
                "serve"
            )
        tell(
            f"{data.path} belongs to a cluster with {others or 'no other host'}, and continues there; to join another "
            "one, use an empty directory"
        )
    if known is None or known.id == file.id or known.address == order.address:
        return file
    if file.detours.get(known.address) == split(order.address)[0]:
        return file
    try:
        ask_to_join(order.address, token, own, FOUND_S)
    except errors.RaftyardError as error:
        tell(f"{error}; {data.path} already belongs to the cluster, and uses the addresses that it knows")
        return file
    moved = replace(known, address=order.address)
    hosts = tuple(moved if host.id == known.id else host for host in file.hosts.all)
    return replace(file, hosts=replace(file.hosts, all=hosts))


def open_host(
    system: Live, settings: Settings, data: DataFolder | None, order: Found | Join | None, tell: Tell = log_notice
) -> HostProcess | None:
    """Open this process as a host, if its data or the order says that it is one. Raises JoinFailed."""
    try:
        file = None if data is None else hosts_file.read(data.path, data.cipher)
    except StorageBroken as error:
        raise JoinFailed(str(error)) from None
    if file is None and order is None:
        return None
    try:
        known = None if file is None else file.hosts.find(file.id)
        ip = find_peer_host(settings, known, order.address if isinstance(order, Join) else "")
    except errors.InvalidRequest as error:
        raise JoinFailed(f"{error}; {error.hint}") from None
    if ":" in ip and settings.stack_network == "unencrypted":
        raise JoinFailed("STACK_NETWORK=unencrypted needs an IPv4 address as PEER_HOST; use encrypted or local")
    if data is None:
        raise JoinFailed("a cluster on several hosts stores its data; omit --ephemeral")
    try:
        import_module("zmq")
    except ModuleNotFoundError:
        raise JoinFailed(
            "clusters on several hosts need pyzmq; install it with pip install 'raftyard[hosts]'"
        ) from None
    if file is None:
        if isinstance(order, Join) and data.clusters():
            raise JoinFailed(f"{data.path} contains clusters; to join another one, use an empty directory with --data")
        id = token_hex(4)
        file = HostsFile(id=id, key=new_key(), hosts=Hosts(founder="" if isinstance(order, Join) else id))
    if file.has_left:
        raise JoinFailed(f"{data.path} belongs to a host that has left its cluster; use another directory with --data")
    if file.hosts.rules > RULES:
        newest = max(file.hosts.all, key=lambda host: host.rules).version
        raise JoinFailed(
            f"incompatible version: {data.path} belongs to a cluster that requires a newer version than Raftyard "
            f"{build_version()}; install the version of its other hosts, {newest}"
        )
    is_member = bool(file.hosts.founder)
    if not is_member and not isinstance(order, Join):
        raise JoinFailed(
            f"{data.path} has not joined its cluster yet; run the raftyard join command again, or delete the directory"
        )
    if file.hosts.all and file.hosts.find(file.id) is None:
        tell(f"{data.path} belongs to a host that was removed from its cluster; to join again, use an empty one")
    own = HostRecord(
        id=file.id,
        address=f"{in_url(ip)}:{peer_port(settings)}",
        key=public_key(file.key),
        api=f"{in_url(ip if settings.default_host in ALL_ADDRESSES else settings.default_host)}:{settings.port}",
        version=build_version(),
        rules=RULES,
    )
    host = None
    try:
        if is_member and isinstance(order, Join):
            file = _found_again(file, order, own, data, tell)
        host = HostProcess(system, data, file, own, settings.public_host or "")
        host.table.first_port = settings.node_port or settings.port + 1
        if not is_member and isinstance(order, Join):
            host.keep()  # If the join is interrupted, the next attempt uses the same ID.
            host.join(order.address, order.token)
        host.begin()
        host.refuse_copy()
    except (errors.RaftyardError, StorageBroken) as error:
        if host is not None:
            host.close()
        hint = getattr(error, "hint", "")
        raise JoinFailed(f"{error}; {hint}" if hint else str(error)) from None
    return host
