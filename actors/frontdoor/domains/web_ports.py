"""Adapts a deployment to the owner of the web ports. If another proxy has them, Traefik labels are left to that
proxy. Until a first proxy has come, so are the labels that expect one, because it may add a login to them."""

from collections.abc import Callable, Sequence
from functools import partial

from msgspec.structs import replace

from ...errors import NotPermitted
from ...ingress.domains.messages import FindPortOwner
from ...ingress.domains.taken_ports import PortOwner
from ...messages import DOMAIN_PUBLISHER, Author
from ...parsing.compose.document import StackSpec
from ...problems.domains import ClosedDomain, domain_problems
from ...problems.kinds import in_cluster
from ...responses import PlanView
from ...scheduling.preview.plan_requests import StackPlanRequest
from ...state.specs.domains import Site, claims_of, sites_of
from ...state.specs.service import ServiceSpec
from ...system import Promise
from ..base.part import Part, kept

ANSWER_S = 2.0
"""How long to wait for the DomainPublisher. It only takes longer while its own web server has the ports."""


class WebPorts(Part):
    """Asks this host's DomainPublisher whether another program owns the web ports."""

    def settle(
        self,
        stack: str,
        read: StackSpec,
        read_without_labels: Callable[[], StackSpec],
        read_before_traefik: Callable[[], StackSpec],
        by: Author,
    ) -> Promise[tuple[StackSpec, PortOwner | None]]:
        """Return a promise of the deployment as it applies on this host, and of the other owner of the web ports, if
        there is one. The promise fails with NotPermitted if a token for single stacks adds a domain that would need
        that owner's ports."""
        if not self._offer.https_port or not any(spec.domains for _, spec in read.services):
            return kept((read, None))
        claims = claims_of([(name, stack, spec) for name, spec in read.services])
        question = partial(FindPortOwner, cluster=self._offer.cluster, stack=stack, claims=claims, keeps=read.inactive)

        def answered(answer: tuple[PortOwner | None, bool]) -> tuple[StackSpec, PortOwner | None]:
            owner, had_owner = answer
            if owner is None:
                if read.networking.beside_traefik and not had_owner:
                    return read_before_traefik(), None
                return read, None
            settled = read_without_labels()
            if stack in (by.stacks or ()):
                self._refuse_new_domains(settled.services, owner)
            if owner.is_away and settled.services != read.services:
                why = f"read without the domains in its Traefik labels, because {owner.problem}"
                settled = replace(settled, ignored=(*settled.ignored, ("$.services", why)))
            return settled, owner

        return self._questions.ask_one(DOMAIN_PUBLISHER, question, ANSWER_S, late=(None, False)).then(answered)

    def add_to_plan(self, plan: PlanView, read: StackPlanRequest, owner: PortOwner | None) -> PlanView:
        """If another program owns the web ports, replace the plan's notes about where domains answer with notes that
        they will not be served."""
        if owner is None or not (sites := sites_of(read.services)):
            return plan
        closed = [ClosedDomain(service=site.service, domain=_name_of(site), problem=owner.problem) for site in sites]
        notes = [note for note in plan.get("notes", ()) if note["kind"] not in ("answers-here", "answers-others")]
        return plan | {"notes": notes + [in_cluster(note, self._door.id) for note in domain_problems(closed)]}

    def _refuse_new_domains(self, services: Sequence[tuple[str, ServiceSpec]], owner: PortOwner) -> None:
        view = self._door.view
        known = set() if view is None else {_name_of(site) for site in view.sites}
        if new := [name for name in map(_name_of, sites_of(services)) if name not in known]:
            why = f"this token may not add the domain {new[0]}, because another proxy owns port {owner.port}"
            raise NotPermitted(why, hint="have that proxy route the domain, or ask an administrator")


def _name_of(site: Site) -> str:
    return f"{site.domain}{site.path}"
