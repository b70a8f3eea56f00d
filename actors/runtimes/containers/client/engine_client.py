"""The SDK's client, which keeps Docker's rules for volumes and networks on Podman, too.

When Docker removes a container with its volumes, it keeps all that were mounted by name. Podman deletes those, too, if
they began as anonymous volumes, such as the ones that a slot has adopted from Compose (`removeContainer` in
libpod/runtime_ctr.go, versions 4 and 5). It does not show how a volume was mounted, so a label records that.
"""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import Any

from docker import APIClient
from docker.errors import APIError

from ..labels import KEPT_VOLUMES
from .hanging_calls import HangingCalls

_RANDOM_NAME = re.compile(r"[0-9a-f]{64}")
_INSPECT_S = 2.0


class EngineClient(APIClient):  # type: ignore[misc]
    """The SDK's client with workarounds for Docker and Podman. Overridden methods keep the SDK's signatures."""

    is_podman = False

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self.hanging_tails = HangingCalls(rest_s=300.0)
        self._hanging_inspections = HangingCalls(rest_s=10.0)

    def containers(self, *arguments: Any, **options: Any) -> list[dict[str, Any]]:
        return [_with_networks(row) for row in super().containers(*arguments, **options)]

    def inspect_container(self, container: str) -> dict[str, Any]:
        return _with_networks(super().inspect_container(container))

    def inspect_briefly(self, container: str) -> dict[str, Any]:
        """Inspect a container with a short timeout, for callers that must not hold up others. Raises CallHangs."""
        with self._hanging_inspections.attempt(container):
            response = self._get(self._url("/containers/{0}/json", container), timeout=_INSPECT_S)
        return _with_networks(self._result(response, True))

    def create_container_from_config(self, config: Mapping[str, Any], *arguments: Any, **options: Any) -> Any:
        if self.is_podman:
            kept = " ".join(filter(_RANDOM_NAME.fullmatch, _mount_sources(config)))
            config = {**config, "Labels": {**(config.get("Labels") or {}), KEPT_VOLUMES: kept}}
        return super().create_container_from_config(config, *arguments, **options)

    def connect_endpoint(self, container: str, network: str, endpoint: Mapping[str, Any]) -> None:
        """Connect a container to a network with settings in the API's format, of which the SDK only knows some."""
        body = {"Container": container, "EndpointConfig": endpoint}
        self._raise_for_status(self._post_json(self._url("/networks/{0}/connect", network), data=body))

    def remove_container(self, container: str, v: bool = False, link: bool = False, force: bool = False) -> None:
        volumes = self._find_own_volumes(container) if v and self.is_podman else []
        super().remove_container(container, v=v and not self.is_podman, link=link, force=force)
        for name in volumes:
            with suppress(APIError):  # As in Docker, one that another container has inherited stays.
                self.remove_volume(name)

    def _find_own_volumes(self, container: str) -> list[str]:
        """List the volumes to delete together with a container. The list is empty if they are unknown, because the
        container is half removed or was created by a version before 0.5.0."""
        try:
            details = self.inspect_container(container)
        except APIError:
            return []
        kept = (details["Config"].get("Labels") or {}).get(KEPT_VOLUMES)
        if kept is None:
            return []
        names = [mount.get("Name") or "" for mount in details.get("Mounts") or ()]
        return [name for name in names if _RANDOM_NAME.fullmatch(name) and name not in kept.split()]


def _mount_sources(config: Mapping[str, Any]) -> list[str]:
    host = config.get("HostConfig") or {}
    binds = [bind.partition(":")[0] for bind in host.get("Binds") or ()]
    return binds + [mount.get("Source") or "" for mount in host.get("Mounts") or ()]


def _with_networks(container: dict[str, Any]) -> dict[str, Any]:
    """Make sure that a container's description has `Networks`. Podman returns null, or omits it, if the container has
    no network."""
    settings = container.get("NetworkSettings") or {}
    return container | {"NetworkSettings": settings | {"Networks": settings.get("Networks") or {}}}
