"""What a scenario does differently on the cluster of another program: its faults end even if the scenario is killed,
and it takes real hosts off the network."""

from secrets import token_hex
from typing import Any

from ...errors import RaftyardError, Unavailable
from ...messages import cluster_actor
from ...messages.drills import LinkBefore
from ...requests import RenewDrill, StartOutage
from ...system import ActorError
from ...units import NS_PER_S
from ..quantities import ns_of
from ..stage import ANSWER_S, CLUSTER, Fault, StepFailed
from .hosts import HostVerbs
from .links import Links
from .members import Target

MAX_LEASE_S = 10.0
"""The faults of a scenario that was killed end after this time, unless they were to end earlier."""
RENEW_NS = 3 * NS_PER_S
MAX_RENEWAL_S = 2.0
_MARGIN_S = 1.0
"""Extra time on the lease, in which the runner can end a fault itself before the server does."""


class DrillVerbs(HostVerbs):
    """The verbs that differ on the cluster of another program. The `door` that connects to such a cluster has two
    attributes: its `url`, and `hosts`, which maps hostnames to nodes."""

    def __init__(self, *arguments: Any, **options: Any) -> None:
        super().__init__(*arguments, **options)
        self._is_drill = hasattr(self.door, "url")
        self._has_leases = self._is_drill
        self._drill = token_hex(8) if self._is_drill else ""
        self._leased: tuple[object, ...] = ((), {}, 0)
        """The links, the nodes and the number of faults at the last renewal."""
        self._renew_ns = 0
        self.outages_ns: dict[str, int] = {}
        """When the outage of each node's host ends."""

    # -- leases

    def ask(self, message: Any, what: str, within: str | float = ANSWER_S) -> Any:
        """See Stage.ask. Renews the lease first, so that the server knows how to undo a fault before the fault
        begins."""
        self._renew_lease()
        return super().ask(message, what, within)

    def look_after(self) -> bool:
        is_complete = super().look_after()
        self._renew_lease()
        return is_complete

    def _renew_lease(self) -> None:
        """Renew the lease on this scenario's faults, if it is due or they have changed. The call blocks, so that no
        other request overtakes it."""
        if not self._has_leases:
            return
        links, nodes = self._list_links_before(), dict(self._was_for)
        is_needed = bool(links or nodes)
        leased = links, nodes, len(self._faults) if is_needed else 0
        if leased == self._leased and not (is_needed and self.now_ns >= self._renew_ns):
            return
        self._leased, self._renew_ns = leased, self.now_ns + RENEW_NS
        request = RenewDrill(drill=self._drill, for_s=self._measure_lease_s(), links=links, nodes=nodes)
        try:
            self.system.ask(cluster_actor(CLUSTER), request, MAX_RENEWAL_S)
        except ActorError, Unavailable:
            pass  # The next renewal may succeed. Otherwise, the faults end early.
        except RaftyardError as error:
            self._has_leases = False
            self.emit("scenario-log", text=f"the server will not end faults by itself: {error}")

    def _list_links_before(self) -> tuple[LinkBefore, ...]:
        pairs = dict.fromkeys([*[pair for pair, was_cut in self._was_cut.items() if not was_cut], *self._was_like])
        return tuple(
            LinkBefore(source=a, target=b, was_connected=self._was_cut.get((a, b)) is False, policy=policy)
            for a, b in pairs
            for policy in [self._was_like.get((a, b))]
        )

    def _measure_lease_s(self) -> float:
        ends_ns = [fault.ends_ns for fault in self._faults if not fault.is_mended]
        if not ends_ns or None in ends_ns:
            return MAX_LEASE_S
        left_s = max(0, *[end_ns - self.now_ns for end_ns in ends_ns if end_ns is not None]) / NS_PER_S
        return min(MAX_LEASE_S, left_s + _MARGIN_S)

    # -- outages

    def lose(self, target: Target, *, for_: str | float | None = None) -> Fault:
        """See HostVerbs.lose. A real host is taken off the network instead, and keeps running."""
        return self._take_out("lose", target, for_) if self._is_drill else super().lose(target, for_=for_)

    def isolate(self, target: Links, *, for_: str | float | None = None) -> Fault:
        """See HostVerbs.isolate. In a scenario about separate hosts, a real one is taken off the network."""
        if self._is_drill and self.shape.hosts is not None:
            return self._take_out("isolate", target, for_)
        return super().isolate(target, for_=for_)

    def _take_out(self, verb: str, target: Target, for_: str | float | None) -> Fault:
        """Take real hosts off the network for `for_`. Nobody can reach them meanwhile, so the outage cannot be ended
        early."""
        if for_ is None:
            raise StepFailed(f"{verb}: a real host can only be taken out for a limited time; add `for`")
        absent = [node for node, end_ns in self.outages_ns.items() if end_ns > self.now_ns]
        nodes, for_ns = self._select_unaffected(verb, target, absent), ns_of(for_)

        def begin() -> None:
            for node in nodes:
                self.ask(StartOutage(host=node, for_s=for_ns / NS_PER_S), f"{verb} {node}")
                self.outages_ns[node] = self.now_ns + for_ns

        self.prepare_fault()
        return self.fault(verb, nodes, lambda: None, for_, begin)

    def list_outages(self) -> list[str]:
        """Say which hosts are still off the network, and for how long."""
        left_s = {node: (end_ns - self.now_ns) / NS_PER_S for node, end_ns in self.outages_ns.items()}
        return [f"{node} returns by itself in {time_s:.0f} s" for node, time_s in left_s.items() if time_s >= 1]

    def _resolve_name(self, name: str) -> str:
        return super()._resolve_name(getattr(self.door, "hosts", {}).get(name, name))
