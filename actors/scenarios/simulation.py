"""The Python API of scenarios: a cluster with faults and conditions.

    with Simulation(nodes=5, seed=1) as sim:
        sim.eventually("leader is not None")
        sim.submit({"container": {"name": "web", "replicas": 10}}, within="5s")
        with sim.isolate("leader"):
            sim.wait("5s")  # The cluster needs time to notice a fault.
            sim.expect(replicas={"web": 10})
        sim.settle()

At the end of the block, all properties are checked for the last time. With `clock="live"`, this runs in real time.
"""

from .checkers.base import PromiseBroken
from .checkers.converges import why_not_converged, why_unsettled
from .quantities import ns_of
from .stage import CLUSTER
from .verbs.conditions import ConditionVerbs
from .verbs.drills import DrillVerbs
from .verbs.services import ServiceVerbs
from .verbs.volumes import VolumeVerbs

PLACEMENT_NS = 1_000_000_000
"""Replicas that still wait after this time are not just about to be placed."""


class Simulation(DrillVerbs, ServiceVerbs, VolumeVerbs, ConditionVerbs):
    """A running cluster with every verb of scenario files as a method.

    Times are texts with units, as in a file (`for_="250ms"`), or seconds (`for_=0.25`). Fractions are texts ("5%") or
    numbers from 0 to 1. Raises ValueError for invalid values.
    """

    def calm(self) -> None:
        """End all drains, and all faults of links, nodes, disks and engines, in all clusters. On an existing
        cluster, links return to their original state."""
        self.repair_engine()
        for cluster in self.clusters():
            with self.acting_in(cluster):
                self.mend()
                self._heal_nodes(self.names())

    def end(self) -> None:
        """See Stage.end. With the property `converges`, the cluster has to settle first."""
        if self.watch.is_watching("converges"):
            self.finish_timed_faults()
            self._early_checks.end_faults()  # Settling ends the faults, so its time does not count.
            self.settle()
            if self.is_live:  # Verdicts would only add real seconds of monitoring.
                self._open_changes.forget()
        super().end()

    def end_with_yard(self) -> None:
        """End the simulation like `end`, when its Yard closes. Timed faults end together with the Yard, so this only
        waits for them if a condition is still being watched."""
        if self._early_checks.has_lasting_checks or self.sometimes_held:
            self.finish_timed_faults()
        self._check_at_end()

    def settle(self, within: str | float = "60s") -> None:
        """End all faults, and wait until the cluster has reached its desired state. Raises ScenarioFailed
        ("converges"). Replicas that no node can take cause a warning."""
        self.calm()
        within_ns = ns_of(within)
        end_ns = self.now_ns + within_ns
        self._wait_until_settled(end_ns, within_ns)
        if self._list_waiting():
            self.pass_until(min(end_ns, self.now_ns + PLACEMENT_NS))
            self._wait_until_settled(end_ns, within_ns)
            for cluster, name in self._list_waiting():
                with self.acting_in(cluster):
                    reason = (self._describe_service(name) or {}).get("reason", "they wait for a node")
                where = "" if cluster == CLUSTER else f" in {cluster}"
                self.warn(f"converges: not all replicas of {name}{where} run: {reason}")

    def _wait_until_settled(self, end_ns: int, within_ns: int) -> None:
        while (why := self.why_unsettled()) is not None:
            if self.now_ns >= end_ns:
                reason = self._why_not_judged(why) or (
                    f"the cluster has not converged {within_ns / 1e9:g} s after all faults ended: {why}"
                )
                self.watch.note(PromiseBroken("converges", reason))
                self.check()
            self.wait(0.1)

    def _list_waiting(self) -> list[tuple[str, str]]:
        """List the user's services with pending replicas, as (cluster, service) pairs."""
        views = {cluster: self.environment.view(cluster) for cluster in self.clusters()}
        waiting = [
            (cluster, service.name) for cluster, view in views.items() for service in view.services if service.pending
        ]
        return [(cluster, name) for cluster, name in waiting if cluster != CLUSTER or name not in self._client_services]

    def _why_not_judged(self, why: str) -> str | None:
        """Explain that convergence cannot be judged, if others have caused faults in an existing cluster that may be
        what prevents it. Otherwise, return None."""
        if self.door is None:
            return None
        others = [f"{link} is cut" for link in self.cut_by_others()]
        others += [f"{node} is on {word}" for node, word in self.out_of_service().items()]
        if not others:
            return None
        shown = ", ".join(others[:5]) + (f", and {len(others) - 5} more" if len(others) > 5 else "")
        return f"cannot be judged: {why}, and the cause may be that {shown}; fix that, or omit converges"

    def why_unsettled(self) -> str | None:
        """Why the clusters are not in their desired state. None if they are."""
        self.look_after()
        for cluster in self.clusters():
            with self.acting_in(cluster):
                why = None if self.is_live else why_unsettled(self.inside)
                why = why or why_not_converged(self.view, self._describe_service) or self.why_drained()
            if why is not None:
                return why if cluster == CLUSTER else f"{cluster}: {why}"
        return None
