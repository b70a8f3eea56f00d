"""Puts the containers of a trial into networks that the firewall can close, and protects network storage. Pure."""

from msgspec.structs import replace

from ....state.specs.containers import Network
from ....state.specs.volumes import is_in_network
from ...interface import DesiredReplica, EngineRefused
from ..endpoints import networks_of

_OWN_BRIDGE = {"raftyard-trial": Network(exact_name=True)}
"""Takes the place of the engine's default network, which has to stay open for builds."""


def confine_replica(wanted: DesiredReplica) -> DesiredReplica:
    """Return a replica of a trial as it has to run. Raises EngineRefused if it would use a network that is not ours to
    close."""
    # The host mounts these volumes, so the firewall does not keep their data from the containers.
    mounts = [replace(mount, read_only=True) if is_in_network(mount) else mount for mount in wanted.spec.volumes]
    wanted = replace(wanted, spec=replace(wanted.spec, volumes=tuple(mounts)))
    mode = wanted.spec.network_mode
    if mode == "none" or mode.startswith("service:") or networks_of(wanted):
        return wanted
    if mode not in ("", "bridge"):
        raise refuse_open_network(f"`network_mode: {mode}`")
    return replace(wanted, spec=replace(wanted.spec, network_mode="", networks=_OWN_BRIDGE))


def refuse_open_network(network: str) -> EngineRefused:
    return EngineRefused(
        f"a trial must not reach the outside, which cannot be prevented with {network}; to try this service, deploy it "
        "with an ordinary network"
    )
