"""Changes the primary of a database, rebuilds a standby or begins an upgrade, if the members are ready for that."""

import re
from collections.abc import Callable

from ...errors import Conflict, InvalidRequest, command_line
from ...leader.answers.services import SERVICE
from ...requests import RebuildStandby, SwitchPrimary, UpgradeDatabase
from ...responses import MemberView, ServiceDetail, StandbysView
from ...state.values import commands
from ...system import Promise
from ..base.addresses import resolve
from ..base.part import Part, handles
from ..base.refusals import unknown_service


class Standbys(Part):
    """What users can do with the members of a database."""

    @handles(SwitchPrimary)
    def switch_primary(self, request: SwitchPrimary) -> Promise[ServiceDetail]:
        def command(database: StandbysView) -> commands.Command:
            chosen = self._find_standbys(database, request)
            if not database["survives_failure"]:
                raise self._not_now(request.service, "can only change its primary while both standbys stream")
            members = tuple([member["slot"] - 1 for member in chosen])
            return commands.SwitchPrimary(name=request.service, members=members)

        return self._send_command(request, command)

    @handles(RebuildStandby)
    def rebuild_standby(self, request: RebuildStandby) -> Promise[ServiceDetail]:
        def command(database: StandbysView) -> commands.Command:
            [chosen] = self._find_standbys(database, request)
            other_states = [member["state"] for member in database["members"] if member is not chosen]
            if sorted(other_states) != ["serving", "streaming"]:
                raise self._not_now(request.service, "needs that data, unless the other two replicas serve and stream")
            if chosen["state"] in ("unreachable", "waiting"):
                raise self._not_now(request.service, f"cannot run its standby on {chosen['node']} at the moment")
            return commands.RebuildStandby(name=request.service, member=chosen["slot"] - 1)

        if not request.node:
            raise InvalidRequest("the node is missing", path="$.node", hint="name the node of a standby")
        return self._send_command(request, command)

    @handles(UpgradeDatabase)
    def upgrade_database(self, request: UpgradeDatabase) -> Promise[ServiceDetail]:
        def command(database: StandbysView) -> commands.Command:
            if not database["survives_failure"]:
                raise self._not_now(request.service, "can only be upgraded while both standbys stream")
            return commands.UpgradeDatabase(name=request.service, image=request.image, mount=request.mount)

        if not re.fullmatch(r"\w[\w.:/@-]{0,500}", request.image, re.ASCII) or request.image.isdigit():
            raise InvalidRequest("the image is missing or invalid", path="$.image", hint="name one such as postgres:18")
        if request.mount and not re.fullmatch(r"/\w[\w./-]{0,500}", request.mount):
            raise InvalidRequest("the mount is invalid", path="$.mount", hint="name a path such as /var/lib/postgresql")
        return self._send_command(request, command)

    def _send_command(
        self,
        request: SwitchPrimary | RebuildStandby | UpgradeDatabase,
        command: Callable[[StandbysView], commands.Command],
    ) -> Promise[ServiceDetail]:
        name = request.service

        def send(service: ServiceDetail) -> Promise[ServiceDetail]:
            if "standbys" not in service:
                raise Conflict(f"{name} has no standbys", hint="name a database that has `standbys: 2`")
            return self._sender.change(command(service["standbys"]), request.by, about=SERVICE(name))

        return self._questions.ask_leader(SERVICE(name), unknown_service(name, self._door.id)).then(send)

    def _find_standbys(self, database: StandbysView, request: SwitchPrimary | RebuildStandby) -> list[MemberView]:
        """Return the standby on the node of the request, or all if it names none."""
        node = request.node and resolve(self._directory, request.node)
        standbys = [member for member in database["members"] if member["role"] == "standby"]
        chosen = [standby for standby in standbys if node in ("", standby["node"])]
        if not chosen:
            has = "its primary" if node == database["primary"] else "no standby"
            raise self._not_now(request.service, f"has {has} on {node}")
        return chosen

    def _not_now(self, service: str, why: str) -> Conflict:
        command = command_line("service", "inspect", service, cluster=self._door.id)
        hint = f"GET /clusters/{self._door.id}/services/{service} shows its standbys"
        return Conflict(f"{service} {why}", hint=hint, command=command)
