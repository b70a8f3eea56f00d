"""What the author of a deployment should know: refusals, where ports answer, simulated replicas."""

from collections.abc import Mapping, Sequence
from functools import partial
from typing import Any

import msgspec
from msgspec.structs import replace

from ...problems.deployments import notes_on, untrusted_notes
from ...problems.kinds import in_cluster
from ...problems.networking.unmovable_services import unmovable_problems
from ...problems.single_hosts import single_host_note
from ...replicas.engine_messages import CheckAccess, engine_actor
from ...responses import PlanView, ProblemView
from ...state.specs.service import HostPort, Placement, ServiceSpec, runtime_of, wanted_runtime
from ...state.values.certificates import CertificateRecord, is_private, lacks_trust
from ...system import Promise
from ...units import NS_PER_MS
from ..base.part import Part, PartContext, kept, or_else
from ..domains.certificates import Certificates

CHECK_S = 0.5
"""How long to wait for the engine's check, so that a busy engine does not delay a deployment. The engine also reports
its refusals later."""

Notes = list[ProblemView]
Services = Sequence[tuple[str, ServiceSpec]]
Refusals = tuple[tuple[str, str], ...]
"""Services, each with the reason why the engine refuses it."""


class DeploymentNotes(Part):
    """Writes the notes. Only cluster 0 has `certificates`."""

    def __init__(self, shared: PartContext, certificates: Certificates | None) -> None:
        super().__init__(shared)
        self._certificates = certificates

    def find_notes(self, stack: str, services: Services, views: Sequence[Mapping[str, Any]]) -> Promise[Notes]:
        """Find the notes on a deployment of these services. `views` describe them after the deployment."""
        offer = self._offer
        services = _with_kept_settings(services, views)
        containers = tuple([(name, spec) for name, spec in services if wanted_runtime(spec) == "container"])
        refused = self._ask_engine_for_refusals(containers, stack)
        untrusted = or_else(self._find_untrusted_domains(services), [])
        stopping_first = {view["name"] for view in views if view.get("replacement", {}).get("order") == "stop-first"}

        def write_notes(refusals: Refusals) -> Notes:
            domains_at = offer.domains_at, offer.https_port
            notes = notes_on(services, offer.kinds, offer.published_at, refusals, domains_at, stopping_first)
            notes += untrusted_notes(untrusted.result())
            if self._directory.hosts.others and (note := single_host_note(views)):
                notes.append(note)
            if self._directory.hosts.others:
                notes += unmovable_problems(services)
            return [in_cluster(note, self._door.id) for note in notes]

        return untrusted.then(lambda _: refused).then(write_notes)

    def add_to_plan(self, plan: PlanView, stack: str, services: Services) -> Promise[PlanView]:
        """Add the notes that the deployment of these services will have."""
        counts = {service["name"]: service["replicas"]["after"] for service in plan.get("services", ())}
        replacements = {service["name"]: service.get("replacement", {}) for service in plan.get("services", ())}
        views = [
            {
                "name": name,
                "stack": stack,
                "mode": spec.mode,
                "replicas": counts.get(name, spec.replicas),
                "runtime": runtime_of(spec, self._offer.kinds),
                "spec": msgspec.to_builtins(spec),
                "replacement": replacements.get(name, {}),
            }
            for name, spec in services
        ]

        def add(notes: Notes) -> PlanView:
            return plan | {"notes": notes} if notes else plan

        return self.find_notes(stack, services, views).then(add)

    def _find_untrusted_domains(self, services: Services) -> Promise[list[str]]:
        """Find the public domains that get their certificates from the cluster's own authority."""
        real = [spec for _, spec in services if wanted_runtime(spec) != "simulated"]
        public = dict.fromkeys([domain.name for spec in real for domain in spec.domains if not is_private(domain.name)])
        if not public or not self._offer.has_own_authority:
            return kept([])
        if self._certificates is None or self._directory.hosts.is_worker:
            return kept([])  # The user may have supplied certificates.
        now_ms = self._door.context.wall_ns() // NS_PER_MS

        def select_untrusted(certificates: Sequence[CertificateRecord]) -> list[str]:
            supplied = [certificate for certificate in certificates if certificate.source == "own"]
            return [name for name in public if lacks_trust(name, supplied, now_ms)]

        return self._certificates.records().then(select_untrusted)

    def _ask_engine_for_refusals(
        self, containers: tuple[tuple[str, ServiceSpec], ...], stack: str
    ) -> Promise[Refusals]:
        """Ask the engine of this host which of these services it would refuse."""
        if not containers or "container" not in self._offer.kinds:
            return kept(())
        engine = engine_actor("container")
        question = partial(CheckAccess, engine=engine, services=containers, cluster=self._offer.cluster, stack=stack)
        return self._questions.ask_one(engine, question, CHECK_S, late=())


def _with_kept_settings(services: Services, views: Sequence[Mapping[str, Any]]) -> Services:
    """Take the ports and the placement from the views, because a service keeps settings that the request omits."""
    stored = {view["name"]: view["spec"] for view in views}
    completed = dict(services)
    for name, spec in services:
        if name in stored:
            ports = msgspec.convert(stored[name].get("ports", ()), tuple[HostPort, ...])
            placement = msgspec.convert(stored[name].get("placement", {}), Placement)
            completed[name] = replace(spec, ports=ports, placement=placement)
    return [*completed.items()]
