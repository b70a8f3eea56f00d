"""Why a service does not run as it should. The state derives these causes when it is asked, in
`state/queries/waiting_reasons.py`."""

from typing import Literal

from msgspec.structs import replace

from .kinds import Cause

FilterKind = Literal[
    "down", "broken", "draining", "paused", "runtime", "volume", "slots", "resource", "gpu", "gpu-model", "gpu-room",
    "constraint", "constraints", "tie", "platform", "port", "limit", "passed", "takeover",
]  # fmt: skip
_FILTERS: dict[FilterKind, str] = {
    "down": "down",
    "broken": "broken",
    "draining": "draining",
    "paused": "paused",
    "volume": "without its volume {}",
    "slots": "too few free slots",
    "resource": "too little {}",
    "gpu": "no GPU",
    "gpu-model": "no GPU of model {}",
    "gpu-room": "{}",
    "constraint": "constraint {} not met",
    "constraints": "constraints not met",
    "tie": "excluded by its tie to {}",
    "takeover": "without the networks or ports that Docker has for it on {}",
    "platform": "different platform",
    "port": "port {} in use",
    "limit": "maximum replicas per node reached",
    "passed": "room for the next plan",
}
_RUNTIMES = {"container": "no container engine", "process": "no processes enabled", "simulated": "no simulation"}


class Filter(Cause, frozen=True):
    """Why a node cannot take another replica. `subject` is the runtime, volume, resource, GPU, rule or port."""

    kind: FilterKind
    subject: str = ""

    def __str__(self) -> str:
        return _RUNTIMES[self.subject] if self.kind == "runtime" else _FILTERS[self.kind].format(self.subject)


class NodeCounts(Cause, frozen=True):
    """How many nodes each filter excludes: `too few free slots on 3 nodes; down on 1 node`, the most common first."""

    counts: dict[Filter, int]

    def __str__(self) -> str:
        ordered = sorted([(-count, str(failed)) for failed, count in self.counts.items()])
        told = [f"{failed} on {-count} node{'s' if count < -1 else ''}" for count, failed in ordered]
        return "; ".join(told) or "there are no nodes"


class Delay(Cause, frozen=True):
    """What keeps replicas from running."""

    def without_times(self) -> Delay:
        """Return the cause without the numbers that change every second."""
        return self

    @property
    def next_attempt_s(self) -> float | None:
        """The time until the next attempt, if one is planned."""
        return None


def _next_attempt(seconds: float | None) -> str:
    return "" if seconds is None else f"; next attempt in {seconds:g} s"


# -- members of a database with standbys


class NodeAway(Cause, frozen=True, kw_only=True):
    node: str
    state: Literal["down", "draining", "paused", "silent"]

    def __str__(self) -> str:
        return f"{self.node} does not respond" if self.state == "silent" else f"{self.node} is {self.state}"


class NodeUnsuitable(Cause, frozen=True, kw_only=True):
    node: str
    reason: str
    sentence = "{node} cannot run it ({reason})"


class NoOtherHost(Cause, frozen=True):
    sentence = "there is no other host"


class MembersWait(Delay, frozen=True):
    """Members of a database cannot start. `obstacles` has the cause for each, counted from 0."""

    obstacles: dict[int, Cause]

    def __str__(self) -> str:
        return "; ".join([f"replica {i + 1} cannot start, because {why}" for i, why in self.obstacles.items()])


class MembersMove(Delay, frozen=True, kw_only=True):
    count: int
    replicas: int
    sentence = "moving: {count} of {replicas} replicas go to other hosts, one at a time, while both standbys stream"


# -- replicas that are on no node


class Pending(Cause, frozen=True, kw_only=True):
    """How many replicas are waiting. `is_recorded` means that the text is stored in the state, so it keeps the wording
    of the first versions, which had no singular form."""

    count: int
    replicas: int
    is_recorded: bool = False

    def __str__(self) -> str:
        verb = "is waiting" if self.count == 1 and not self.is_recorded else "wait"
        return f"{self.count} of {self.replicas} replicas {verb}"


class Preempted(Delay, frozen=True, kw_only=True):
    by: str
    delay: Delay
    sentence = "preempted by {by}; {delay}"

    def without_times(self) -> Delay:
        return replace(self, delay=self.delay.without_times())

    @property
    def next_attempt_s(self) -> float | None:
        return self.delay.next_attempt_s


class WaitsForServices(Delay, frozen=True, kw_only=True):
    """Replicas wait for other services. `circle` says if these wait for each other, and what to do about it."""

    others: tuple[str, ...]
    circle: str = ""

    def __str__(self) -> str:
        return f"not started yet: waiting for {', and for '.join(self.others)}{self.circle and f'; {self.circle}'}"


class DataAway(Delay, frozen=True, kw_only=True):
    pending: Pending
    data: Cause
    sentence = "no suitable node: {pending}; {data}"


class DataBusy(Delay, frozen=True, kw_only=True):
    """The data is being moved, restored or prepared, which ends by itself."""

    pending: Pending
    data: Cause
    sentence = "{pending}; {data}"


class Restarting(Delay, frozen=True, kw_only=True):
    """Replicas have ended, and wait to restart. `last` is how the last attempt has ended, if that is known."""

    pending: Pending
    retry_s: float | None
    attempts: int
    was_rejected: bool
    last: str

    def without_times(self) -> Delay:
        return replace(self, retry_s=None)

    @property
    def next_attempt_s(self) -> float | None:
        return self.retry_s

    def __str__(self) -> str:
        ended = "failed to start" if self.was_rejected else "exited"
        times = f"{self.attempts} times" if self.attempts > 1 else "once"
        last = self.last and f"; {self.last}"
        return f"restarting: {self.pending}{_next_attempt(self.retry_s)}; {ended} {times}{last}"


class AboutToBePlaced(Delay, frozen=True):
    sentence = "about to be placed"


class NoNodeReady(Delay, frozen=True, kw_only=True):
    pending: Pending
    known: int
    sentence = "no node is ready: {pending}; {known} nodes are known; start or add one"


class NoSuitableNode(Delay, frozen=True, kw_only=True):
    pending: Pending
    nodes: NodeCounts
    sentence = "no suitable node: {pending}; {nodes}"


class NoRoom(Delay, frozen=True, kw_only=True):
    """Replicas only wait for free slots.

    Of the free slots, `kept` are reserved for restarts. A replica needs `size` slots, and no node has more than
    `widest`."""

    pending: Pending
    free: int
    capacity: int
    ready_nodes: int
    kept: int
    size: int
    widest: int

    def __str__(self) -> str:
        where = f"on {self.ready_nodes} ready node{'s' if self.ready_nodes > 1 else ''}"
        kept = f", {self.kept} of them kept for replicas that wait for their restart" if self.kept else ""
        need = f"; each needs {self.size} slots, and no node has more than {self.widest} free" if self.size != 1 else ""
        advice = "add a node or reduce the number of replicas"
        return f"no room: {self.pending}; {self.free} of {self.capacity} slots free {where}{kept}{need}; {advice}"


# -- although no replica is pending


class Misplaced(Delay, frozen=True):
    """Replicas do not run where they should."""

    @property
    def problem(self) -> str:
        """What is wrong."""
        return super().__str__()

    @property
    def details(self) -> str:
        """Why that is so, or what to do."""
        return ""


class StaysWithData(Misplaced, frozen=True, kw_only=True):
    count: int
    replicas: int
    data: Cause
    sentence = "{count} of {replicas} replicas stay where they are: {data}"


class DataDivided(Misplaced, frozen=True, kw_only=True):
    volume: str
    where: str
    sentence = "its volume {volume} has different data {where}"


class Unsuitable(Misplaced, frozen=True, kw_only=True):
    """`count` replicas stay on nodes that are no longer suitable. A `count` of 0 means that a global service runs
    nowhere. `nodes` is None for the members of a database, which each need a host of their own."""

    count: int
    replicas: int
    nodes: NodeCounts | None

    @property
    def problem(self) -> str:
        if not self.count:
            return "it runs on every suitable node, and there is none"
        return f"{self.count} of {self.replicas} replicas are on nodes that are no longer suitable, and stay there"

    @property
    def details(self) -> str:
        return "add a suitable host" if self.nodes is None else str(self.nodes)

    def __str__(self) -> str:
        return f"no suitable node: {self.problem}; {self.details}"


class GivenUp(Delay, frozen=True, kw_only=True):
    count: int
    replicas: int
    last: str
    is_cron: bool

    def __str__(self) -> str:
        ended = f"given up: {self.count} of {self.replicas} replicas ended, and will not be restarted"
        advice = "" if self.is_cron else "to start them again, restart the service"
        return "; ".join(filter(None, (ended, self.last, advice)))


MAX_NOTICE = 1_000
"""The number of characters that are shown."""


class Noticed(Delay, frozen=True, kw_only=True):
    """What a node reports about a replica that has not ended."""

    notice: Cause
    retry_s: float | None = None

    def without_times(self) -> Delay:
        return replace(self, retry_s=None)

    @property
    def next_attempt_s(self) -> float | None:
        return self.retry_s

    def __str__(self) -> str:
        return str(self.notice)[-MAX_NOTICE:] + _next_attempt(self.retry_s)


class SlowStart(Delay, frozen=True, kw_only=True):
    count: int
    replicas: int
    longest_s: int | None
    last: str

    def without_times(self) -> Delay:
        return replace(self, longest_s=None)

    def __str__(self) -> str:
        late = "" if self.longest_s is None else f", for up to {self.longest_s} s"
        last = self.last and f"; {self.last}"
        return f"starting: {self.count} of {self.replicas} replicas are not running{late}{last}"


# -- updates


class UpdateWaitsForJobs(Delay, frozen=True):
    jobs: tuple[str, ...]

    def __str__(self) -> str:
        return f"waiting for {', and for '.join(self.jobs)}"


class UpdateWaitsForStandbys(Delay, frozen=True):
    standbys: str
    sentence = "the update continues once both standbys stream: {standbys}"


class SlowUpdate(Delay, frozen=True, kw_only=True):
    count: int
    longest_s: int | None

    def without_times(self) -> Delay:
        return replace(self, longest_s=None)

    def __str__(self) -> str:
        many = f"{self.count} new replicas are" if self.count > 1 else "1 new replica is"
        return f"{many} not running" + ("" if self.longest_s is None else f" after {self.longest_s} s")


class Monitoring(Delay, frozen=True, kw_only=True):
    """The first new replica runs, and old ones stay until its `monitor` time is over."""

    left_s: int | None

    def without_times(self) -> Delay:
        return replace(self, left_s=None)

    def __str__(self) -> str:
        return "monitoring the new replica" + ("" if self.left_s is None else f" for another {self.left_s} s")


class NoRoomForUpdate(Delay, frozen=True, kw_only=True):
    """No node has room for the replicas of an update. `summary` says what excludes the nodes."""

    summary: str
    starts_first: bool

    def __str__(self) -> str:
        if not self.starts_first:
            return f"no room for new replicas: {self.summary}"
        return f"start-first needs room for an additional replica: {self.summary}; free some room, or use stop-first"


class NoMemoryForUpdate(Delay, frozen=True, kw_only=True):
    """No host has as much free memory as an old replica uses."""

    needed_mib: int
    free_mib: int
    starts_first: bool

    def __str__(self) -> str:
        lack = f"needs {self.needed_mib:,} MiB of memory, and {self.free_mib:,} MiB are free"
        if self.starts_first:
            return f"start-first {lack}; free some memory, or use stop-first"
        return f"stops first, because an additional replica {lack}"
