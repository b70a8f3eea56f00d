"""Takes a project over from Docker Compose, and gives it back if the deployment fails."""

import os
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from copy import deepcopy
from datetime import datetime
from functools import partial
from typing import Any
from urllib.parse import quote

from raftyard.actors.errors import RaftyardError
from raftyard.actors.parsing.compose.like_compose import read_docker_networks
from raftyard.actors.parsing.compose.profiles import active_services
from raftyard.actors.problems.words import counted
from raftyard.actors.projects.host_ties import constrain_service
from raftyard.actors.projects.loader import reference_loader
from raftyard.actors.projects.services import read_specs
from raftyard.actors.projects.sources import Sources, compose_files, project_folder, readable
from raftyard.actors.runtimes.containers.compose_containers import ComposeContainer
from raftyard.actors.runtimes.resource_names import names_in_cluster
from raftyard.actors.state.specs.direct_ports import is_proxied
from raftyard.actors.state.specs.directories import is_directory
from raftyard.actors.state.specs.service import has_docker_ports
from raftyard.actors.state.specs.taken_over import BEHIND_PROXY
from raftyard.actors.state.specs.volumes import name_of
from raftyard.api.calling.polling import poll, wait_until
from raftyard.api.client import Client
from raftyard.projects.docker_networks import leave_to_docker
from raftyard.projects.local_engine import LocalEngine
from raftyard.projects.server_facts import uses_docker_networks
lazy from raftyard.actors.responses import PlanView, StackDetail

from ..client.lookups import find_stack
from ..errors import Failed
from ..output.health import described
from ..stop_signals import handling_signals, signals_raise
from ..wrapping import echo_wrapped
from .comparison import compare_with_compose
from .compose_project import ComposeProject
from .copied_files import describe_copies
from .dangers import echo_dangers
from .failing_containers import describe_failing
from .file_messages import echo_warnings
from .first_starts import list_first_starts
from .host_firewall import HostFirewall
from .network_notes import describe_trusted_ranges
from .network_removal import wait_for_networks
from .notes import Notes
from .questions import require_consent
from .removal import list_stack_containers, remove_services
from .selection import list_with_commands

_MAX_NOTICE_S = 60.0
_UNCHANGED = "the containers of Docker Compose were not touched"


class Takeover:
    """The move of one project. `containers` is empty if Compose has nothing that the deployment would replace."""

    def __init__(
        self, client: Client, engine: LocalEngine, sources: Sources, name: str, document: dict[str, Any]
    ) -> None:
        self._client, self.engine = client, engine
        self._sources, self._name, self._document = sources, name, document
        self._services = active_services(document)
        containers = [container for container in engine.list_compose_containers(name) if not container.is_placeholder]
        self._running = [container for container in containers if container.is_running]
        self._stack = find_stack(client, name) if containers else None
        if self._running:
            self._check_running_containers()
        else:
            # A deployed service has newer data than a stopped container, unless its takeover was interrupted.
            deployed = self._list_unreplaced(self._stack) if self._stack else []
            containers = [
                container
                for container in containers
                if (container.is_offer or f"{name}_{container.service}" not in deployed)
                and not self._is_from_elsewhere(container)
            ]
        self._keeps_networks = False
        self.containers = [container for container in containers if container.service in self._services]

    def keep_ports_and_networks(self) -> None:
        """Change the document so that Docker keeps publishing the ports, and on a single server also keeps the
        networks. A stack that was deployed here before, and is only taken back from Compose, keeps its earlier
        settings."""
        services = self._stack["services"] if self._stack else []
        if any(service.get("like_compose") for service in services):
            self._keeps_networks = uses_docker_networks(services) and read_docker_networks(self._document) is not False
        else:
            if why := leave_to_docker(self.engine.host, self._name, self._document):
                _echo(f"{self._name} gets Raftyard's networks, with other addresses, because {why}")
            self._keeps_networks = not why and read_docker_networks(self._document) is not False

    def pin_to_this_host(self) -> dict[str, Any]:
        """Return a copy of the document in which services with anonymous volumes are constrained to this host, because
        the cluster cannot know that their data is here."""
        document = deepcopy(self._document)
        if self.engine.host.is_alone:
            return document
        for name in {container.service for container in self.containers if container.anonymous_volumes}:
            constrain_service(document["services"][name], self.engine.host.nodes)
        return document

    def compare(self) -> None:
        """Print how the containers differ from the files. Raises Failed if the containers are already failing, or if
        something would be lost."""
        # An offer was compared before its takeover was interrupted.
        compared = [container for container in self.containers if not container.is_offer]
        if lines := compare_with_compose(self.engine, self._sources, self._name, self._document, compared):
            _echo("\n  ".join(("the files differ from the containers of Docker Compose:", *lines)))
        with_files = [name for name, keys in self._services.items() if keys.get("secrets") or keys.get("configs")]
        if with_files and (copies := describe_copies(self._sources, self._name, with_files)):
            _echo(copies)
        if failing := [*describe_failing(self.engine, read_specs(self._name, self._document), self._running)]:
            raise Failed("\n  ".join((f"{self._name} would not start, so {_UNCHANGED}:", *failing)))

    def prepare(self, plan: PlanView, notes: Notes, *, is_agreed: bool) -> None:
        """Do all that is possible while Compose still serves: compare, check the plan, ask, pull. Raises Failed."""
        self.compare()
        self._wait_for_volumes()
        if not self._running:
            return
        obstacles = [line for note in plan.get("notes", ()) if note["severity"] == "error" for line in described(note)]
        if self._stack is None:
            waiting = [service for service in plan.get("services", ()) if service["waits"] and "waiting" in service]
            obstacles += [f"{service['name']}: {service.get('reason', '')}" for service in waiting]
        if obstacles:
            raise Failed("\n  ".join((f"{self._name} would not start, so {_UNCHANGED}:", *obstacles)))
        self._tell_changes(plan, notes)
        _echo(f"Docker Compose is running {self._name} in {counted(len(self._running), 'container')}")
        require_consent("Stop these containers, and continue with their data?", is_agreed=is_agreed)
        self._pull_missing_images()

    def _wait_for_volumes(self) -> None:
        """Wait until the cluster knows that this host has Compose's volumes. The cluster takes a few seconds to notice
        a new volume, and would meanwhile start the service without its data on another host. Raises Failed."""
        host = self.engine.host
        names = [name for container in self.containers for name in container.named_volumes]
        volumes = names_in_cluster(names, host.cluster)
        if host.is_alone or not volumes:
            return

        def list_unknown() -> list[str]:
            here = [
                volume["name"]
                for volume in self._client.all("volumes")["results"]
                if any(node in host.nodes for copy in volume["copies"] for node in copy["nodes"])
            ]
            return [name for name in dict.fromkeys(volumes) if name not in here]

        for unknown in poll(list_unknown, _MAX_NOTICE_S):
            if not unknown:
                return
        raise Failed(
            f"the cluster has not noticed {', '.join(unknown)} on this host, so {_UNCHANGED}\n"
            "  check this host with `raftyard status`, and repeat this command"
        )

    def _tell_changes(self, plan: PlanView, notes: Notes) -> None:
        """Print what would be ignored, and what our addresses and our proxy would change."""
        echo_warnings(plan.get("warnings", []), self._sources.label, notes.tell)
        if self._stack is None:
            echo_dangers(plan.get("dangers", ()))
            specs = read_specs(self._name, self._document)
            unkept = {name: spec for name, spec in specs.items() if not has_docker_ports(spec)}
            if proxied := [name for name, spec in unkept.items() if any(map(is_proxied, spec.ports))]:
                _echo(f"the ports of {', '.join(proxied)} move from Docker to Raftyard's proxy: {BEHIND_PROXY}")
            warnings = HostFirewall(self.engine.host.published_at).describe_ports(unkept)
            for note in (*warnings, *describe_trusted_ranges(specs, reads_files=True)):
                notes.tell(note)

    @contextmanager
    def replace_compose(self, timeout_s: float) -> Iterator[None]:
        """Stop Compose's containers for the deployment in this block, and remove them if it succeeds. After any
        failure, including Ctrl-C, they are started again, unless an import or a migration is still running after
        `timeout_s`."""
        deadline_s = time.monotonic() + timeout_s
        project = ComposeProject(self.engine, self._name, self.containers)
        # It continues if the SSH connection is lost, so that the project does not stay stopped.
        with signals_raise(), handling_signals([signal.SIGHUP], signal.SIG_IGN):
            try:
                if self._running:
                    self._remove_stack()  # It was deployed beside Compose, and has started without its data.
                    _echo("stopping the containers of Docker Compose")
                project.release()
                if not self._keeps_networks:
                    project.release_networks()
                yield
                self._check_exits()
            except BaseException as error:
                self._give_back(project, deadline_s, is_requested=isinstance(error, KeyboardInterrupt))
                raise
            project.remove()
        for service, path, volume in project.list_unadopted_volumes():
            _echo(f"{service} does not use the data that it had in {path}; it remains in the Docker volume {volume}")
        _echo(f"took {self._name} over from Docker Compose; to go back, run `raftyard down` and `docker compose up -d`")

    def choose_data(self) -> None:
        """Tell the cluster to use Compose's data for the volumes and directories that have backups. Their services
        would otherwise wait for the user to choose between that data and a backup."""
        host = self.engine.host
        volumes = [name for container in self.containers for name in container.named_volumes]
        named = names_in_cluster(volumes, host.cluster)
        for spec in read_specs(self._name, self._document).values():
            backed_up = [backup.volume for backup in spec.backups]
            for name in [name_of(mount, self._name) for mount in spec.volumes if mount.source in backed_up]:
                if name in named or is_directory(name):
                    with suppress(RaftyardError):  # If it waits, the deployment says so.
                        self._client.ask("POST", f"volumes/{quote(name, safe='')}", {"node": host.nodes[0]})

    def _check_exits(self) -> None:
        """Raise Failed if a service that ran under Compose has exited here. Without a restart policy, an exit would not
        fail the deployment by itself."""
        names = {f"{self._name}_{container.service}" for container in self._running}
        for service in self._client.ask("GET", f"stacks/{self._name}")["services"]:
            if service["name"] in names and service["given_up"]:
                raise Failed(f"{service['name']} ran under Docker Compose, but has exited here")

    def _give_back(self, project: ComposeProject, deadline_s: float, *, is_requested: bool) -> None:
        if self._stack is not None and not self._running:
            return  # The stack was serving before, and the next `up` continues from here.
        if not is_requested and (starting := self._await_first_starts(deadline_s)):
            _echo(
                f"the takeover is unfinished: {', '.join(starting)} may still be importing or migrating data, so "
                f"{self._name} is left running, and the containers of Docker Compose stay stopped\n"
                "  to continue, repeat this command\n"
                f"  to interrupt it and go back, run `raftyard down -p {shlex.quote(self._name)}`, "
                "then `docker compose up -d`"
            )
            return
        _echo(f"the takeover has failed; returning {self._name} to Docker Compose")
        try:
            self._remove_stack()
            project.restore()
        except (Failed, RaftyardError) as error:
            _echo(f"that has failed, too: {error}")
            _echo(f"no data was deleted; run `raftyard down -p {shlex.quote(self._name)}`, then `docker compose up -d`")
            return
        if self._running:
            _echo("the containers of Docker Compose are running again")

    def _await_first_starts(self, deadline_s: float) -> list[str]:
        """Wait for imports and migrations, and return the services that have not finished theirs in time."""
        try:
            specs = read_specs(self._name, self._document)
            list_starting = partial(list_first_starts, self._client, self.engine, self._name, specs)
            starting, left_s = list_starting(), deadline_s - time.monotonic()
            if not starting or left_s <= 0:
                return starting
            _echo(f"waiting for {', '.join(starting)}, which may be importing or migrating data; Ctrl-C interrupts it")
            return [] if wait_until(lambda: not list_starting(), left_s) else list_starting()
        except KeyboardInterrupt, Failed, RaftyardError:
            return []  # Without its server or engine, the way back fails, too, and says what to do.

    def _remove_stack(self) -> None:
        if stack := find_stack(self._client, self._name):
            remove_services(self._client, self.engine, stack, list_with_commands(stack), is_quiet=True)
            with suppress(Failed):  # The way back to Compose must not end here.
                wait_for_networks(self.engine, self._name)

    def _check_running_containers(self) -> None:
        """Refuse to replace containers that are not what the user is about to deploy."""
        name, running = self._name, self._running
        if folder := next((container.folder for container in running if self._is_from_elsewhere(container)), ""):
            raise Failed(
                f"Docker Compose is running another project called {name}, from {folder}\n"
                "  run `raftyard up` there to take it over, or give this stack another name with -p NAME"
            )
        if self._stack is not None and self._was_stack_first(self._stack):
            raise Failed(
                f"Docker Compose was started beside the stack {name}, so their data may differ\n"
                f"  to keep the stack, run: docker rm -f {_names_of(running)}\n"
                f"  to continue with the data of Compose, run `raftyard down -p {shlex.quote(name)}`; "
                "then repeat this command"
            )
        files = running[-1].files
        known = [os.path.realpath(file) for file in compose_files(self._sources)]
        is_forgotten = any(os.path.isfile(file) and os.path.realpath(file) not in known for file in files)
        if is_forgotten and not self._sources.files:
            options = shlex.join([word for file in files for word in ("-f", file)])
            raise Failed(f"Docker Compose is running {name} from other files\n  repeat the command with: {options}")
        if others := [container for container in running if container.service not in self._services]:
            services = ", ".join(dict.fromkeys(container.service for container in others))
            raise Failed(
                f"Docker Compose is also running {services}, which this deployment does not include\n"
                f"  deploy all running services, with their --profile, or first run: docker stop {_names_of(others)}"
            )

    def _is_from_elsewhere(self, container: ComposeContainer) -> bool:
        """Check whether a container belongs to a project in another directory. If its directory no longer exists, it
        was probably renamed, so the container counts as this project's."""
        return os.path.isdir(container.folder) and not os.path.samefile(container.folder, project_folder(self._sources))

    def _list_unreplaced(self, stack: StackDetail) -> list[str]:
        """List the services of the stack, unless `docker compose up` may have replaced their containers."""
        present = {row["Labels"]["raftyard.service"] for row in list_stack_containers(self.engine, self._name)}
        return [
            service["name"]
            for service in stack["services"]
            if service["name"] in present
            or not service.get("like_compose")
            or not (service.get("stopped_replicas") or (self._running and service["replicas"] > service["running"]))
        ]

    def _was_stack_first(self, stack: StackDetail) -> bool:
        """Tell whether the stack may have newer data, because it ran before Compose's containers were started."""
        unreplaced = self._list_unreplaced(stack)
        if not any(f"{self._name}_{container.service}" in unreplaced for container in self._running):
            return False
        replicas = list_stack_containers(self.engine, self._name)
        if not replicas:
            return any(service.get("is_stopped") or service["running"] for service in stack["services"])
        with self.engine.docker() as docker:
            started = min(docker.inspect_container(container.id)["State"]["StartedAt"] for container in self._running)
        return any(row["Created"] < int(datetime.fromisoformat(started).timestamp()) for row in replicas)

    def _pull_missing_images(self) -> None:
        """Pull with Compose, which has the user's logins."""
        services, find_image = self._services, self.engine.find_image
        missing = [name for name in services if (image := services[name].get("image")) and not find_image(image)]
        command = reference_loader()
        if not missing or command is None:
            return
        environment = self._sources.environment() | {"DOCKER_HOST": self.engine.url}
        with readable(self._sources) as sources:
            words = [*command, *sources.options(self._name), "pull", *missing]
            subprocess.run(words, env=environment, stdout=2, check=False)
        if failed := [services[name]["image"] for name in missing if not find_image(services[name]["image"])]:
            raise Failed(f"{', '.join(failed)} cannot be pulled, so {_UNCHANGED}\n  check the name, or `docker login`")


def _names_of(containers: Sequence[ComposeContainer]) -> str:
    return " ".join(container.name for container in containers)


def _echo(text: str) -> None:
    with suppress(OSError):  # The terminal may be gone.
        echo_wrapped(f"raftyard: {text}", err=True)
