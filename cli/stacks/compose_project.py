"""Stops the containers that Docker Compose has for a project, and then either removes them or starts them again."""

from collections.abc import Callable, Collection, Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import suppress
from typing import Any

from raftyard.actors.projects.errors import ProjectError
from raftyard.actors.runtimes.containers.compose_containers import (
    ADOPTS,
    OFFER,
    ComposeContainer,
    project_filter,
)
from raftyard.actors.runtimes.containers.endpoints import read_endpoint
from raftyard.api.calling.polling import wait_until
from raftyard.projects.local_engine import LocalEngine
from raftyard.projects.ordering import WaitingLine, find_dependents

MAX_AT_ONCE = 32
MAX_HEALTH_WAIT_S = 60.0
_DEFAULT_GRACE_S = 10


class ComposeProject:
    """The containers and networks of a Compose project, remembered as they were before the takeover. All methods raise
    ProjectError."""

    def __init__(self, engine: LocalEngine, name: str, containers: Sequence[ComposeContainer]) -> None:
        self._engine = engine
        self._name = name
        self._containers = {container.id: container for container in containers}
        self._running = [container for container in containers if container.is_running]
        with engine.docker() as docker:
            self._details = {id: docker.inspect_container(id) for id in self._containers}
        self._removed_networks: list[dict[str, Any]] = []

    def release(self) -> None:
        """Stop the containers and rename them, which frees their names and marks their anonymous volumes as available
        to the replicas."""
        _run_in_order(find_dependents(self._list_dependencies()), self._stop_container)
        with self._engine.docker() as docker:
            for container in self._containers.values():
                if not container.is_offer:
                    docker.rename(container.id, container.name + OFFER)

    def release_networks(self) -> None:
        """Remove the networks that no other containers have joined, so that ours can have their names."""
        with self._engine.docker() as docker:
            networks = docker.networks(filters=project_filter(self._name))
            others = [row for row in docker.containers(all=True) if row["Id"] not in self._containers]
        shared = {name for row in others for name in row["NetworkSettings"]["Networks"]}
        # In Podman, a removed network could not be restored. The stack also works with the networks of Compose.
        if self._engine.is_podman():
            networks = []
        for network in networks:
            if network["Name"] not in shared:
                with suppress(ProjectError), self._engine.docker() as docker:
                    docker.remove_network(network["Id"])
                    self._removed_networks.append(network)
                    # Otherwise, they would count as members of the stack's network, which has the same name.
                    for id in self._find_endpoints(network["Name"]):
                        docker.disconnect_container_from_network(id, network["Name"], force=True)

    def restore(self) -> None:
        """Undo whatever `release` and `release_networks` have done. The same containers run again, whatever the files
        now say."""
        with self._engine.docker() as docker:
            for network in self._removed_networks:
                self._restore_network(docker, network)
            for container in self._engine.list_compose_containers(self._name):
                if container.id in self._containers and container.is_offer:
                    docker.rename(container.id, container.name.removesuffix(OFFER))
        _run_in_order(self._list_dependencies(), self._start_container)

    def remove(self) -> None:
        """Remove the containers, but not their volumes. Containers with `restart: always` would otherwise start again
        after a reboot."""
        _run_in_order(dict.fromkeys(self._containers, ()), self._remove_container)

    def list_unadopted_volumes(self) -> list[tuple[str, str, str]]:
        """List the anonymous volumes that no replica continues with, as (service, path, volume)."""
        with self._engine.docker() as docker:
            volumes = docker.volumes(filters={"label": ["raftyard.home"]})["Volumes"] or ()
        adopted = {volume["Labels"].get(ADOPTS, volume["Name"]) for volume in volumes}
        return [
            (container.service, path, volume)
            for container in self._containers.values()
            for path, volume in container.anonymous_volumes.items()
            if volume not in adopted
        ]

    def _list_dependencies(self) -> dict[str, list[str]]:
        return {
            container.id: [other.id for other in self._running if other.service in container.depends_on]
            for container in self._running
        }

    def _stop_container(self, id: str) -> None:
        grace_s = self._details[id]["Config"].get("StopTimeout")
        with self._engine.docker() as docker:
            # The SDK only extends its own time limit by an explicit grace period.
            docker.stop(id, timeout=_DEFAULT_GRACE_S if grace_s is None else grace_s)

    def _start_container(self, id: str) -> None:
        service = self._containers[id].service
        with self._engine.docker() as docker:

            def has_started() -> bool:
                return bool((docker.inspect_container(id)["State"].get("Health") or {}).get("Status") != "starting")

            docker.start(id)
            if any(other.depends_on.get(service) == "service_healthy" for other in self._running):
                wait_until(has_started, MAX_HEALTH_WAIT_S)

    def _remove_container(self, id: str) -> None:
        with self._engine.docker() as docker:
            docker.remove_container(id)

    def _restore_network(self, docker: Any, network: dict[str, Any]) -> None:
        """Create a network again, and reconnect its containers."""
        name = network["Name"]
        docker.create_network(
            name,
            driver=network["Driver"],
            options=network["Options"],
            ipam=network["IPAM"],
            internal=network["Internal"],
            labels=network["Labels"],
            enable_ipv6=network["EnableIPv6"],
            attachable=network["Attachable"],
            check_duplicate=True,
        )
        for id, endpoint in self._find_endpoints(name).items():
            docker.connect_endpoint(id, name, read_endpoint(endpoint))

    def _find_endpoints(self, network: str) -> dict[str, Any]:
        """Return the settings that containers had in a network, by their IDs."""
        joined = {id: details["NetworkSettings"]["Networks"] for id, details in self._details.items()}
        return {id: endpoints[network] for id, endpoints in joined.items() if network in endpoints}


def _run_in_order(waits_for: Mapping[str, Collection[str]], act: Callable[[str], None]) -> None:
    """Call `act` for each key of `waits_for`, once the calls for all keys that it waits for have returned."""
    line = WaitingLine(waits_for)
    running: dict[Future[None], str] = {}
    with ThreadPoolExecutor(MAX_AT_ONCE) as pool:
        while line:
            running |= {pool.submit(act, name): name for name in line.take_ready()}
            for future in wait(running, return_when=FIRST_COMPLETED).done:
                future.result()
                line.finish(running.pop(future))
