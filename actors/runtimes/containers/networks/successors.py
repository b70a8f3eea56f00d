"""Successors of networks that were created before they could span hosts.

An engine cannot change the addresses of a network. It therefore gets a successor, which exists beside it until the
last replica there has been replaced. New replicas only join the successor. Running replicas are connected to it,
too, without a restart: others find them on all hosts, and they find new replicas on their own host.
"""

from collections.abc import Mapping
from typing import Any, NamedTuple

from ..client.api import EngineApi
from ..network_names import ON_THIS_HOST, original_name
from .connector_request import LABEL as CONNECTOR
from .shared_addresses import NetworkPlace


def successor_name(network: str, place: NetworkPlace) -> str:
    """Name the successor. It sorts after the network, which therefore stays the default route of containers in both."""
    return f"{network}--{place.subnet.network_address}"


class _Endpoint(NamedTuple):
    """The names of a container in a network, and the names that only it resolves there."""

    names: list[str]
    links: list[str]


class OlderReplicas:
    """The containers that were created before the successors of their networks."""

    def __init__(self, api: EngineApi) -> None:
        self._api = api
        self._endpoints: dict[tuple[str, str], _Endpoint] = {}
        """By the ID of the container and the network."""

    def connect(self, network: str, successor: str, *, with_names: bool) -> None:
        """Connect all containers of a network to its successor. `with_names`: the engine has to know their names there,
        because there is no connector."""
        with self._api.client() as client:
            rows = [
                row
                for row in client.containers(filters={"network": [network]})
                if network in row["NetworkSettings"]["Networks"] and CONNECTOR not in row["Labels"]
            ]
            endpoints = [self._endpoint(row["Id"], network) for row in rows]
            known = {name for endpoint in endpoints for name in (*endpoint.names, *endpoint.links)}
            links = [(f"{name}{ON_THIS_HOST}", name) for name in sorted(known)]
            for row, endpoint in zip(rows, endpoints, strict=True):
                if successor not in row["NetworkSettings"]["Networks"]:
                    aliases = endpoint.names if with_names else None
                    client.connect_container_to_network(row["Id"], successor, aliases=aliases, links=links)

    def names(self, row: Mapping[str, Any]) -> dict[str, list[str]]:
        """The names of a container in the successors of its networks."""
        joined = row["NetworkSettings"]["Networks"]
        return {
            name: self._endpoint(row["Id"], original).names
            for name in joined
            if (original := original_name(name)) != name and original in joined
        }

    def _endpoint(self, id: str, network: str) -> _Endpoint:
        if (id, network) not in self._endpoints:
            with self._api.client() as client:
                endpoint = client.inspect_container(id)["NetworkSettings"]["Networks"][network]
            self._endpoints[id, network] = _Endpoint(
                # The engine also calls each container by the beginning of its ID.
                names=[name for name in endpoint["Aliases"] or () if not id.startswith(name)],
                links=[link.rpartition(":")[2] for link in endpoint["Links"] or ()],
            )
        return self._endpoints[id, network]
