"""Takes the major upgrades of databases from one phase to the next, or ends them with a reason."""

from shlex import quote

from ...standbys.sentences import causes
from ...standbys.upgrading import UpgradeWatch
from ...standbys.view import Member, condition_of
from ...state.values.commands import AdvanceUpgrade, Command
from ...state.values.task_states import TaskState
from ..controller import Controller
from ..term import Term
from .standbys import Standbys

MAX_OBSTACLE_MS = 30_000
"""How long an upgrade waits for a member or a host."""
MAX_IDLE_MS = 180_000
"""How long an upgrade waits while nothing is pulled, restored or copied."""


class MajorUpgrades(Controller):
    """Drives major upgrades of databases. It needs no deadline, because `Standbys` wakes the leader while there are
    databases."""

    def __init__(self, term: Term, standbys: Standbys) -> None:
        super().__init__(term)
        self._standbys = standbys
        self._waiting_since_ms: dict[tuple[int, str, int], int] = {}
        """By the number of the upgrade, its phase, and the time limit that applies."""

    def due_commands(self) -> list[Command]:
        commands: list[Command] = []
        before, self._waiting_since_ms = self._waiting_since_ms, {}
        for watch in self._standbys.upgrades:
            upgrade, now_ms, state = watch.upgrade, self.term.now_ms(), self.leader.state
            members = condition_of(state, watch.new, now_ms, state.clock_ms(), ()).members
            failure = self._find_failure(watch, members)
            for limit_ms, reason in self._list_delays(watch, members).items():
                key = upgrade.number, upgrade.phase, limit_ms
                self._waiting_since_ms[key] = before.get(key, now_ms)
                if now_ms - self._waiting_since_ms[key] >= limit_ms:
                    failure = failure or reason
            if failure or self._is_phase_over(watch):
                commands.append(
                    AdvanceUpgrade(
                        service=upgrade.service,
                        number=upgrade.number,
                        term=self.term.number,
                        phase=upgrade.phase,
                        failure=failure,
                        at_ms=self.term.wall_ms(),
                    )
                )
        return commands

    def _is_phase_over(self, watch: UpgradeWatch) -> bool:
        if watch.upgrade.phase == "checking":
            return watch.is_rehearsed()
        if watch.upgrade.phase == "copying":
            return watch.new.is_complete(self.term.now_ms())
        return not self.leader.state.tasks_of_service(watch.upgrade.successor)

    def _find_failure(self, watch: UpgradeWatch, members: tuple[Member, ...]) -> str:
        for member, report in watch.reports.items():
            if report.upgrade == "failed":
                return f"on {members[member].node}, {report.error}"
        for ended in self.leader.state.service_table().known(watch.upgrade.successor).exits:
            return f"on {members[ended.slot - 1].node}, the new version could not run: {ended.reason}"
        return ""

    def _list_delays(self, watch: UpgradeWatch, members: tuple[Member, ...]) -> dict[int, str]:
        """Return the reasons to give up, by the time for which each has to last."""
        upgrade, delays = watch.upgrade, {}
        error = next((f": {member.error}" for member in members if member.error), "")
        if stuck := [member for member in members if member.activity in ("unreachable", "waiting", "blocked")]:
            delays[MAX_OBSTACLE_MS] = causes(stuck) + error
        elif notice := self.leader.state.notice_about(upgrade.successor):
            delays[MAX_OBSTACLE_MS] = f"the new version is still {notice}"
        elif upgrade.phase == "checking" and not watch.is_readable():
            why = "its primary does not admit the new version, perhaps because an older Raftyard has started it"
            delays[MAX_OBSTACLE_MS] = f"{why}; run `raftyard service restart {quote(upgrade.service)} --wait` first"
        is_pulling = self.leader.state.desired_tasks(upgrade.successor).before(TaskState.READY)
        if not watch.is_working() and (upgrade.refuses_clients or not is_pulling):
            delays[MAX_IDLE_MS] = f"it has made no progress for {MAX_IDLE_MS // 1_000} s while {upgrade.phase}{error}"
        return delays
