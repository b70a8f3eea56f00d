"""Finds the services that `stop`, `start`, `restart`, `logs` and `ps` are meant for."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple, cast

from raftyard.api.client import Client

from ..client.lookups import find_service, find_stack, read_stack
from ..client.replica_names import service_and_slot
from ..client.short_names import name_in_project
from ..errors import Invalid

if TYPE_CHECKING:
    from raftyard.actors.projects.sources import Sources
    from raftyard.actors.responses import ServiceSummary


class Selected(NamedTuple):
    """A selected service, or its replica in `slot`. `is_named` is true if the user has named it, and false if it was
    selected as part of its stack."""

    service: ServiceSummary
    slot: int | None = None
    is_named: bool = False


class Selection(NamedTuple):
    """The names of services, replicas or stacks on the command line, and the project if an option names one."""

    names: tuple[str, ...]
    project: str
    sources: Sources | None = None
    """The files of the project, if options select them."""

    def resolve(self, client: Client) -> list[Selected]:
        """Look up all names, or the whole project if there are none. An unknown service is returned with only its name,
        because the logs of a removed service can still be read. Raises Failed and NotFound."""
        if not self.names:
            stack = read_stack(client, self.project or require_project_name())
            return [Selected(service) for service in stack["services"]]
        matches = [match for name in self.names for match in self._resolve_name(client, name)]
        return list({(match.service["name"], match.slot): match for match in matches}.values())

    def resolve_services(self, client: Client, *, allows_replicas: bool = False) -> list[Selected]:
        """Look up the names for a command that needs existing services. Single replicas are refused, unless
        `allows_replicas` is set."""
        matches = self.resolve(client)
        for service, slot, _ in matches:
            if service.keys() == {"name"}:
                service.update(client.service(service["name"]))  # The server's error says what to do.
            if slot is not None and not allows_replicas:
                raise Invalid(f"{service['name']}.{slot} is a single replica; name its service, {service['name']}")
        return matches

    def resolve_enabled(self, client: Client, *, allows_replicas: bool = False) -> list[Selected]:
        """Like `resolve_services`, for a command that stops or starts them. If the project's files select the services,
        disabled profiles are left out, as in Compose."""
        matches = self.resolve_services(client, allows_replicas=allows_replicas)
        is_only_named = self.project and self.sources is None
        if self.names or is_only_named:
            return matches
        # Imported here, because they load YAML.
        from raftyard.actors.projects.sources import Sources

        from .disabled_services import list_disabled_services

        disabled = list_disabled_services(self.sources or Sources(), self.project or require_project_name())
        return [match for match in matches if _name_owner(match.service) not in disabled]

    def list_changed_files(self, client: Client, services: Sequence[ServiceSummary]) -> list[str]:
        """Name the secrets and configs of these services whose files in the current project have changed."""
        specs = {service["name"]: service["spec"] for service in services}
        names = [name for name, spec in specs.items() if spec.get("secrets") or spec.get("configs")]
        if not names:
            return []
        from .copied_files import describe_changed_files  # Imported here, because it loads YAML.

        return describe_changed_files(client, self.project, names)

    def _resolve_name(self, client: Client, given: str) -> list[Selected]:
        if self.project:
            given = name_in_project(self.project, given)
        name, slot = service_and_slot(client, given)
        service = find_service(client, name)
        if service is None and (stack := find_stack(client, given)):
            return [Selected(member) for member in stack["services"]]
        return [Selected(service or cast("ServiceSummary", {"name": name}), slot, is_named=True)]


def _name_owner(service: ServiceSummary) -> str:
    """Return the name of a service or, for a `pre_start` step, of the service that has the step."""
    return str(service["spec"].get("pre_start_of") or service["name"])


def require_project_name(sources: Sources | None = None) -> str:
    """Return the name of the project, by default the one in this directory. Raises Failed."""
    # Imported here, because YAML and msgspec would slow down every `ps`.
    from raftyard.actors.projects.file import WrongFile
    from raftyard.actors.projects.project_names import find_project_name
    from raftyard.actors.projects.sources import Sources

    try:
        return find_project_name(sources or Sources())
    except WrongFile as error:
        raise Invalid(str(error)) from None
