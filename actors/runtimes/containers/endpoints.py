"""The networks that a container joins, and its names in each of them. Pure."""

from collections.abc import Collection, Mapping
from typing import Any

from msgspec.structs import replace

from ...state.specs.containers import Network
from ..interface import DesiredReplica
from ..resource_names import compose_number, network_name
from .network_names import names_for_older

NO_RESOLVERS: Mapping[str, str] = {}
_INTERFACE_NAME = "com.docker.network.endpoint.ifname"


def networks_of(wanted: DesiredReplica) -> dict[str, Network]:
    """Return the networks that a replica joins, by their names in the engine. Empty means its default network."""
    if wanted.spec.network_mode:
        return {}
    networks: Mapping[str, Network] = wanted.spec.networks
    if not networks and wanted.stack:
        networks = {"default": Network()}
    return {
        network_name(wanted, name, network): network
        for name, network in networks.items()
        if wanted.stack or name != "default"
    }


def _aliases(wanted: DesiredReplica, network: Network) -> list[str]:
    """List the name of the service, with and without its stack, and the aliases in the spec."""
    short = wanted.service.removeprefix(f"{wanted.stack}_") if wanted.stack else wanted.service
    return list(dict.fromkeys([short, wanted.service, *network.aliases]))


def _aliases_of_compose(wanted: DesiredReplica, network: Network) -> list[str]:
    """List the names of the container and of its service, and the aliases in the spec."""
    short = wanted.service.removeprefix(f"{wanted.stack}_")
    own = wanted.spec.container_name or f"{wanted.stack}-{short}-{compose_number(wanted)}"
    return list(dict.fromkeys([own, short, *network.aliases]))


def slot_names(service: str, stack: str, slot: int, number: int) -> list[str]:
    """List the names of the replica in a slot: `web-1`, `shop_web-1`, and `shop-web-1` as in Compose. After a
    start-first update, it can also have names with its container's `number`."""
    short = service.removeprefix(f"{stack}_") if stack else service
    names = (short, service, f"{stack}-{short}") if stack else (service,)
    return [f"{name}-{suffix}" for suffix in dict.fromkeys((slot, number)) for name in dict.fromkeys(names)]


def _other_aliases(wanted: DesiredReplica, network: Network) -> list[str]:
    """List the `tasks.` names, which stand for all replicas, and the names of this replica's slot. The connector
    derives these names by itself."""
    tasks = [f"tasks.{name}" for name in _aliases(wanted, network)]
    return tasks + slot_names(wanted.service, wanted.stack, wanted.slot, compose_number(wanted))


def names_of(wanted: DesiredReplica) -> dict[str, list[str]]:
    """Return the names by which others reach the replica in each of its networks."""
    own = [wanted.spec.container_name] if wanted.spec.container_name else []
    return {name: _aliases(wanted, network) + own for name, network in networks_of(wanted).items()}


def endpoints(
    wanted: DesiredReplica,
    resolvers: Mapping[str, str] = NO_RESOLVERS,
    aliased: Collection[str] = (),
    unlinked: Collection[str] = (),
) -> dict[str, dict[str, Any]]:
    """Return the settings of each network that the replica joins, by descending priority. `EngineFacts` explains the
    arguments."""
    links = [f"{full}:{short}" for short, full in links_of(wanted).items()]
    named = {"Links": links} if links else {}

    def known_names(name: str, network: Network) -> dict[str, Any]:
        own = _aliases(wanted, network)
        older = names_for_older(name, own)
        if wanted.has_docker_networks and name not in resolvers:
            return {"Aliases": _aliases_of_compose(wanted, network) + older}
        if name not in resolvers:
            return {"Aliases": own + older + _other_aliases(wanted, network)} | named
        if name in aliased:
            return {"Aliases": own + older} | named
        if wanted.like_compose is None:
            return {"Aliases": older}
        return _names_for_visitors(wanted, older, is_visible=not (wanted.spec.standbys or name in unlinked))

    joined: dict[str, dict[str, Any]] = {}
    for name, network in sorted(networks_of(wanted).items(), key=lambda item: -item[1].priority):
        if not (joined or network.mac_address):
            network = replace(network, mac_address=wanted.spec.engine_options.mac_address)
        joined[name] = known_names(name, network) | _stated_settings(network)
    return joined


def _names_for_visitors(wanted: DesiredReplica, older: list[str], *, is_visible: bool) -> dict[str, Any]:
    """Return the aliases and links that let containers of `docker run` find the service.

    Such containers only ask the engine, so it has to know the short name of the service. For replicas, links turn the
    short names into full ones, which the engine does not know and asks the connector for.
    """
    assert wanted.like_compose is not None
    prefix = f"{wanted.stack}_"
    links = [f"{name}:{name.removeprefix(prefix)}" for name in wanted.like_compose.siblings]
    own = [wanted.service.removeprefix(prefix)] if is_visible else []
    return {"Aliases": older + own, "Links": links} if links else {"Aliases": older}


def links_of(wanted: DesiredReplica) -> dict[str, str]:
    """Map the short names of the services in a replica's stack to their full names.

    In a network of several stacks, `db` could belong to another stack. Docker looks for a link first, which only
    applies to this container, and resolves to the full name. The other container need not exist yet.
    """
    prefix = f"{wanted.stack}_"
    return {name.removeprefix(prefix): name for name in wanted.siblings if name.startswith(prefix)}


def _stated_settings(network: Network) -> dict[str, Any]:
    """Return the settings with which the spec joins a network."""
    addresses = {
        "IPv4Address": network.ipv4_address,
        "IPv6Address": network.ipv6_address,
        "LinkLocalIPs": list(network.link_local_ips),
    }
    interface = {_INTERFACE_NAME: network.interface_name} if network.interface_name else {}
    settings = {
        "IPAMConfig": _without_empty(addresses),
        "MacAddress": network.mac_address,
        "GwPriority": network.gw_priority,
        "DriverOpts": network.endpoint_opts | interface,
    }
    return _without_empty(settings)


def read_endpoint(joined: Mapping[str, Any]) -> dict[str, Any]:
    """Return the settings that connect a container to a network again, from the engine's description of them."""
    settings = {name: joined.get(name) for name in ("Aliases", "Links", "IPAMConfig", "GwPriority", "DriverOpts")}
    # Docker derived MAC addresses from IP addresses until version 28. Another container may get that IP address.
    octets = [f"{int(number):02x}" for number in (joined.get("IPAddress") or "").split(".") if number]
    if joined.get("MacAddress") != ":".join(["02", "42", *octets]):
        settings["MacAddress"] = joined.get("MacAddress")
    return _without_empty(settings)


def _without_empty(settings: Mapping[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in settings.items() if value}
