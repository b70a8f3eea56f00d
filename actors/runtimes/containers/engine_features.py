"""The settings that only some engines know. All others skip them without an error. Pure.

A replica is refused if it would otherwise get the wrong files or interfaces. Without any other setting, it runs as it
would under Compose, and the status says what it lacks.
"""

from collections.abc import Iterator
from typing import NamedTuple

from ...state.specs.service import ServiceSpec
from ..interface import EngineRefused

NEWEST = (1, 51)
ENDPOINT_SETTINGS_API = (1, 44)
"""From this version of the API on, a new container can have several networks, each with a MAC address."""
_DOCKER_VERSIONS = {(1, 41): "20.10", (1, 43): "24", (1, 44): "25", (1, 45): "26", (1, 48): "28", (1, 49): "28.1"}


class _Feature(NamedTuple):
    """A key of a Compose file, and the first version of Docker's API that has it."""

    key: str
    api: tuple[int, int]
    is_essential: bool = False
    podman_api: tuple[int, int] | None = None
    """The version that the first Podman with this key offers. None if no Podman applies it."""


def needs_features(spec: ServiceSpec) -> bool:
    """Check whether some engines have to refuse a spec."""
    return any(feature.is_essential for feature in _list_features(spec))


def check_features(spec: ServiceSpec, api: tuple[int, ...], *, is_podman: bool) -> None:
    """Raise EngineRefused if the engine lacks a setting without which the replica must not run."""
    for feature in _list_missing(spec, api, is_podman=is_podman):
        if feature.is_essential:
            raise EngineRefused(f"{_describe_need(feature)}: use such an engine, or remove that key")


def describe_lost_settings(spec: ServiceSpec, api: tuple[int, ...], *, is_podman: bool) -> str:
    """Say which settings of a spec the engine does not apply. Empty if it applies all."""
    missing = _list_missing(spec, api, is_podman=is_podman)
    sentences = [f"{_describe_need(feature)}, so it has no effect." for feature in missing]
    if is_podman and not spec.logging.only_rotates:
        sentences.append("On Podman, only max-size and max-file of `logging` apply.")
    return " ".join(sentences)


def _describe_need(feature: _Feature) -> str:
    return f"`{feature.key}` needs Docker {_DOCKER_VERSIONS[feature.api]} or later"


def _list_missing(spec: ServiceSpec, api: tuple[int, ...], *, is_podman: bool) -> list[_Feature]:
    missing = []
    for feature in dict.fromkeys(_list_features(spec)):
        needed = feature.podman_api if is_podman else feature.api
        if needed is None or api < needed:
            missing.append(feature)
    return missing


def _list_features(spec: ServiceSpec) -> Iterator[_Feature]:
    if spec.engine_options.annotations:
        yield _Feature("annotations", (1, 43), podman_api=(1, 44))
    for mount in spec.volumes:
        if mount.subpath:
            yield _Feature("volumes.volume.subpath", (1, 45), is_essential=True)
        if mount.recursive == "readonly":
            yield _Feature("volumes.bind.recursive", (1, 44), is_essential=True)
    by_priority = sorted(spec.networks.values(), key=lambda network: -network.priority)
    if any(network.mac_address for network in by_priority[1:]):
        yield _Feature("networks.mac_address", ENDPOINT_SETTINGS_API, podman_api=(1, 41))
    for network in by_priority:
        if network.link_local_ips:
            yield _Feature("networks.link_local_ips", (1, 41))
        if network.gw_priority:
            yield _Feature("networks.gw_priority", (1, 48))
        if network.interface_name:
            yield _Feature("networks.interface_name", (1, 49), is_essential=True)
