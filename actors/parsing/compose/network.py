"""The network settings of a Compose service: ports, networks, links, and names of hosts."""

from collections.abc import Callable, Iterator, Mapping
from typing import Any

from ..errors import InvalidCall
from .mounts import Shared
from .notes import Draft, Notes
from .values import is_off, items, kind_of, mac_address, pairs, plain, port_range, signed, sorted_pairs, text, texts
lazy from .networking import NetworkingReader

KEYS = ("ports", "networks", "network_mode", "container_name", "extra_hosts", "dns")
_PORT = ("target", "published", "protocol", "mode", "host_ip")
_JOINED: dict[str, tuple[str, Callable[[object, str], Any]]] = {
    "ipv4_address": ("ipv4_address", text),
    "ipv6_address": ("ipv6_address", text),
    "mac_address": ("mac_address", mac_address),
    "link_local_ips": ("link_local_ips", texts),
    "interface_name": ("interface_name", text),
    "priority": ("priority", signed),
    "gw_priority": ("gw_priority", signed),
    "driver_opts": ("endpoint_opts", sorted_pairs),
}
"""The keys with which a service joins a network, each with its field and its reader."""
_NETWORK = ("name", "external", "internal", "driver", "driver_opts", "ipam", "enable_ipv4", "enable_ipv6", "labels")
_EVERYWHERE = ("", "0.0.0.0", "::")


def read_network(
    service: dict[str, Any],
    draft: Draft,
    notes: Notes,
    shared: Shared,
    aliases: tuple[str, ...],
    networking: NetworkingReader,
) -> None:
    """Read all `KEYS` of a service. `aliases` are the names by which other services of the stack link to it."""
    path = draft.path
    name = draft.name.removeprefix(f"{draft.stack}_")
    if service.get("container_name"):
        draft.put("container_name", "container_name", text(service["container_name"], f"{path}.container_name"))
    if service.get("ports"):
        is_kept = networking.keeps_pairs(name)
        draft.put("ports", "ports", list(_ports(service["ports"], f"{path}.ports", draft, notes, is_kept=is_kept)))
    if service.get("extra_hosts"):
        draft.put("extra_hosts", "extra_hosts", _hosts(service["extra_hosts"], f"{path}.extra_hosts"))
    if service.get("dns"):
        draft.put("dns", "dns", texts(service["dns"], f"{path}.dns"))
    mode = text(service.get("network_mode") or "", f"{path}.network_mode")
    if mode in ("none", "host"):
        draft.put("network_mode", "network_mode", mode)
        return
    if mode.startswith("service:"):
        # The service exists, because relations were checked before.
        other = mode.removeprefix("service:")
        draft.put("network_mode", "network_mode", f"service:{draft.stack}_{other}")
        return
    if mode not in ("", "bridge", "default"):
        hint = "give both services a common network, or run them as one service"
        message = f"the network of {mode[:100]} cannot be used: it is not in this file"
        raise InvalidCall(f"{path}.network_mode", message, hint)
    if mode == "bridge":
        if networking.keeps_bridge(name):
            draft.put("network_mode", "network_mode", mode)
            return
        notes.ignore(f"{path}.network_mode", "the service joins the network of its stack, not the engine's bridge")
    if service.get("container_name"):
        aliases = (text(service["container_name"], f"{path}.container_name"), *aliases)
    networks = dict(_networks(service.get("networks"), f"{path}.networks", notes, shared, aliases))
    if networks != {"default": {}}:
        draft.put("networks", "networks", networks)


def _networks(
    given: object, path: str, notes: Notes, shared: Shared, aliases: tuple[str, ...]
) -> Iterator[tuple[str, dict[str, Any]]]:
    if not given:
        given = {"default": None}
    if not isinstance(given, Mapping):
        given = dict.fromkeys(texts(given, path))
    for name, joined in given.items():
        at = f"{path}.{name}"
        wanted = notes.keys(joined, at, ("aliases", *_JOINED))
        definition = shared.definition("networks", str(name))
        declared = notes.keys(definition, f"$.networks.{name}", _NETWORK, {"attachable": ""})
        exact = shared.exact_name("networks", str(name), declared)
        network: dict[str, Any] = {}
        names = dict.fromkeys((*texts(wanted.get("aliases"), f"{at}.aliases"), *aliases))
        if names:
            network["aliases"] = list(names)
        if declared.get("external"):
            network["external"] = True
        elif exact:
            network["exact_name"] = True
        for key, (field, read) in _JOINED.items():
            if wanted.get(key):
                network[field] = read(wanted[key], f"{at}.{key}")
        if not declared.get("external"):
            network |= _created(declared, f"$.networks.{name}", notes)
        yield exact or str(name), network


def _created(declared: dict[str, Any], path: str, notes: Notes) -> dict[str, Any]:
    """Read the settings with which a network is created if it does not exist yet."""
    found: dict[str, Any] = {key: True for key in ("internal", "enable_ipv6") if declared.get(key)}
    # Swarm's overlay networks connect machines, but here all containers of a network are on the same one.
    if declared.get("driver") not in (None, "", "default", "bridge", "overlay"):
        found["driver"] = text(declared["driver"], f"{path}.driver")
    if declared.get("driver_opts"):
        found["driver_opts"] = pairs(declared["driver_opts"], f"{path}.driver_opts", "parent=eth0")
    if is_off(declared.get("enable_ipv4")):
        notes.ignore(f"{path}.enable_ipv4", "networks always have IPv4 addresses")
    if declared.get("labels"):
        found["labels"] = sorted_pairs(declared["labels"], f"{path}.labels")
    addresses = notes.keys(declared.get("ipam"), f"{path}.ipam", ("config", "driver", "options"))
    if addresses.get("driver") not in (None, "", "default"):
        found["ipam_driver"] = text(addresses["driver"], f"{path}.ipam.driver")
    if addresses.get("options"):
        found["ipam_options"] = sorted_pairs(addresses["options"], f"{path}.ipam.options")
    pools = []
    for i, pool in enumerate(items(addresses.get("config") or [], f"{path}.ipam.config")):
        at = f"{path}.ipam.config[{i}]"
        given = notes.keys(pool, at, ("subnet", "gateway", "ip_range", "aux_addresses"))
        others = given.pop("aux_addresses", None)
        stated: dict[str, Any] = {key: text(value, f"{at}.{key}") for key, value in given.items() if value}
        if others:
            stated["aux_addresses"] = pairs(others, f"{at}.aux_addresses", "router=10.5.0.1")
        if "subnet" in stated:
            pools.append(stated)
        elif stated:
            raise InvalidCall(at, "the subnet is missing", "add for example subnet: 10.5.0.0/24")
    return found | ({"subnets": pools} if pools else {})


def _hosts(given: object, path: str) -> list[str]:
    """Convert `["db:10.0.0.1"]`, `["db=10.0.0.1"]` or `{db: 10.0.0.1}` to a list of `name=address`."""
    if isinstance(given, Mapping):
        return [
            f"{name}={address}" for name, addresses in given.items() for address in texts(addresses, f"{path}.{name}")
        ]
    found = []
    for i, host in enumerate(texts(given, path)):
        name, separator, address = host.partition("=") if "=" in host else host.partition(":")
        if not (name and separator and address):
            raise InvalidCall(f"{path}[{i}]", f"{host[:100]!r} is not a valid host", 'write "NAME:ADDRESS"')
        found.append(f"{name}={address.removeprefix('[').removesuffix(']')}")
    return found


def read_ports(given: object) -> list[dict[str, Any]]:
    """Read the `ports` of a service with one replica, in either syntax. Raises InvalidCall."""
    return list(_ports(given, "ports", Draft("", "", ""), Notes(), is_kept=False))


def _ports(given: object, path: str, draft: Draft, notes: Notes, *, is_kept: bool) -> Iterator[dict[str, Any]]:
    """Yield all ports without duplicates. Ports that only differ in the address are duplicates if one of them listens
    on all addresses. `is_kept` means that Docker publishes the ports. Unlike Raftyard, Docker binds each address for
    either IPv4 or IPv6 only, so ports with different explicit addresses are all kept."""
    found: dict[tuple[str, int, int], list[dict[str, Any]]] = {}
    for i, port in enumerate(items(given, path)):
        at = f"{path}[{i}]"
        if isinstance(port, Mapping):
            ports = _long_port(port, at, draft, notes)
        elif isinstance(port, int | str) and not isinstance(port, bool):
            ports = _short_port(str(port), at, draft)
        else:
            raise InvalidCall(at, f"expected a port, got {kind_of(port)}", 'write "8080:80"')
        for entry in ports:
            found.setdefault((entry["protocol"], entry["published"], entry["target"]), []).append(entry)
    for same in found.values():
        by_address = {port.get("host_ip", ""): port for port in same}
        if is_kept and "" not in by_address:
            yield from by_address.values()
            continue
        everywhere = [port for address, port in by_address.items() if address in _EVERYWHERE]
        if "127.0.0.1" in by_address:
            by_address.pop("::1", None)  # The proxy listens on both.
        yield from [port for port in everywhere if "host_ip" in port][:1] or everywhere or by_address.values()


def _short_port(given: str, path: str, draft: Draft) -> Iterator[dict[str, Any]]:
    """Read the short form of a port: `80`, `8080:80`, `127.0.0.1:8080:80/udp` or `8000-8010:80`."""
    numbers, _, protocol = given.partition("/")
    *outside, inside = numbers.rsplit(":", 2)
    published = outside.pop() if outside else ""
    address = "".join(outside).removeprefix("[").removesuffix("]")
    yield from _each(published, inside, protocol or "tcp", "ingress", address, path, draft)


def _long_port(port: Mapping[Any, Any], path: str, draft: Draft, notes: Notes) -> Iterator[dict[str, Any]]:
    wanted = notes.keys(port, path, _PORT, {"name": "", "app_protocol": ""})
    published = plain(wanted.get("published"), f"{path}.published")
    target = plain(wanted.get("target") or published, f"{path}.target")
    protocol, mode = (wanted.get(key) or "" for key in ("protocol", "mode"))
    address = text(wanted.get("host_ip") or "", f"{path}.host_ip")
    yield from _each(published, target, protocol or "tcp", mode or "ingress", address, path, draft)


def _each(
    published: str, target: str, protocol: str, mode: str, address: str, path: str, draft: Draft
) -> Iterator[dict[str, Any]]:
    outside: range | list[int] = port_range(published, path) if published not in ("", "0") else []
    inside = port_range(target, path)
    outside = outside or [0] * len(inside)
    if len(inside) == 1 and len(outside) > 1:
        # Compose gives each replica one port of the range. Here, each of them leads to all replicas.
        outside = outside[: max(1, draft.get("replicas") or 1)]
    elif len(outside) != len(inside):
        raise InvalidCall(path, "the port ranges differ in length", "publish as many ports as the container has")
    for i, number in enumerate(outside):
        port = {
            "published": number,
            "target": inside[min(i, len(inside) - 1)],
            "protocol": protocol,
            # A port of a node needs a number.
            "mode": mode if number else "ingress",
        }
        # Without an address, the port uses the server's. Only an explicit one opens it to other machines.
        yield port | ({"host_ip": address} if address else {})
