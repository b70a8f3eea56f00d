"""Keeps ties and direct ports while the cluster's rules are too old to do so, and predicts them for plans."""

from __future__ import annotations

from collections.abc import Iterable
from functools import partial
from typing import NamedTuple, TypeVar

import msgspec
from msgspec.structs import replace

from ...leader.answers.services import SERVICE
from ...leader.answers.stacks import KNOWN_STACK, STACK
from ...responses import ServiceDetail, StackDetail
from ...scheduling.preview.plan_requests import ServicePlanRequest, StackPlanRequest
from ...state.releases.backup_choice import DEFAULT_WITHIN_S
from ...state.rules import Rules
from ...state.specs.kept_settings import in_older_notation, keep_settings, keep_stack_settings
from ...state.specs.networking import KnownStack, derive_networking
from ...state.specs.port_publishers import StackDefaults
from ...state.specs.service import ServiceSpec, is_temporary
from ...state.values.commands import PutService, PutStack
from ...system import Promise
from ..base.command_sender import CHANGE_S
from ..base.part import Part, kept
from .backup_settings import pause_databases

OfService = PutService | ServicePlanRequest
OfStack = PutStack | StackPlanRequest
Change = TypeVar("Change", PutService, ServicePlanRequest, PutStack, StackPlanRequest)


class PredictedSpecs(NamedTuple):
    """The services of a change by name, with the settings that they keep, and their stack, if they have one."""

    stack: str
    services: list[tuple[str, ServiceSpec]]


class KeptSettings(Part):
    """Carries settings over from one deployment to the next under older rules. From `Rules.TIES_ARE_KEPT` on, the state
    does that itself (`state/tables/kept_settings.py`)."""

    def lacks(self, needed: Rules) -> bool:
        """Check whether older rules are known to be in effect. A new cluster gets the newest ones at once."""
        view = self._door.view
        rules = self._directory.hosts.hosts.rules if view is None else view.rules
        return 0 < rules < needed and not self._sender.has_rules(needed)

    def choose_backup_time(self, requested_s: float | None, specs: Iterable[ServiceSpec]) -> float | None:
        """Return for how long a release may wait for backups. None while older hosts would not wait."""
        if self.lacks(Rules.RELEASES_WAIT_FOR_BACKUPS):
            return None
        # Just after a start, the rules are unknown. Only a release with backups is worth waiting for them.
        if not self._sender.has_rules(Rules.RELEASES_WAIT_FOR_BACKUPS) and not any(spec.backups for spec in specs):
            return None
        return DEFAULT_WITHIN_S if requested_s is None else float(requested_s)

    def adapt_to_rules(self, change: Change) -> Promise[Change]:
        """Adapt a change to the rules in effect. The promise resolves to the change itself or, under older rules, to a
        copy that explicitly lists the settings that its services keep."""
        if isinstance(change, OfService) and change.spec.backups:
            has_older_hosts = self.lacks(Rules.BACKUPS_ARE_USABLE)
            change = replace(change, spec=pause_databases(change.spec, has_older_hosts=has_older_hosts))
        if self.lacks(Rules.LOGS_HAVE_DRIVERS):
            change = _without_usual_log_driver(change)
        if not self.lacks(Rules.TIES_ARE_KEPT):
            return kept(change)

        def spell_out(predicted: PredictedSpecs) -> Change:
            older = tuple([(name, in_older_notation(spec)) for name, spec in predicted.services])
            return replace(change, services=older) if isinstance(change, OfStack) else replace(change, spec=older[0][1])

        return self.predict_specs(change, patience_s=CHANGE_S).then(spell_out)

    def predict_specs(self, change: OfService | OfStack, *, patience_s: float = 0.0) -> Promise[PredictedSpecs]:
        """Predict the specs after a change. If there is no leader, wait up to `patience_s` for an election."""
        if isinstance(change, OfStack):
            return self.recall_stack(change.name, patience_s).then(partial(_predict_stack, change))

        def predict(service: ServiceDetail | None) -> Promise[PredictedSpecs]:
            stack = service.get("stack", "") if service and change.spec.ports else ""
            known = self.recall_stack(stack, patience_s) if stack else kept(KnownStack())
            return known.then(partial(_predict_service, change, service))

        return self._questions.ask_any_leader(SERVICE(change.name), patience_s).then(predict)

    def recall_stack(self, name: str, patience_s: float) -> Promise[KnownStack]:
        """Ask the leader what the ports and networks of a stack's next deployment depend on."""
        ask = self._questions.ask_any_leader
        if self.lacks(Rules.STACKS_STORE_NETWORKING):
            return ask(STACK(name), patience_s).then(_recall_from_services)
        return ask(KNOWN_STACK(name), patience_s).then(lambda known: msgspec.convert(known, KnownStack))


def _without_usual_log_driver(change: Change) -> Change:
    """Omit the drivers and options that older hosts use anyway, so that such files also work during an upgrade."""

    def adapt(spec: ServiceSpec) -> ServiceSpec:
        return replace(spec, logging=spec.logging.without_driver()) if spec.logging.only_rotates else spec

    if isinstance(change, OfStack):
        return replace(change, services=tuple([(name, adapt(spec)) for name, spec in change.services]))
    return replace(change, spec=adapt(change.spec))


def _predict_service(change: OfService, service: ServiceDetail | None, known: KnownStack) -> PredictedSpecs:
    before = msgspec.convert(service["spec"], ServiceSpec) if service else None
    stack = StackDefaults(port_nodes=known.networking.nodes if known.networking and known.stores_networking else ())
    spec = keep_settings(change.spec, before, keeps_replicas=change.keeps_replicas, stack=stack)
    return PredictedSpecs(service.get("stack", "") if service else "", [(change.name, spec)])


def _predict_stack(change: OfStack, known: KnownStack) -> PredictedSpecs:
    specs = keep_stack_settings(known, dict(change.services), change.keeps_replicas)
    return PredictedSpecs(change.name, [*specs.items()])


def _recall_from_services(stack: StackDetail | None) -> KnownStack:
    """Reconstruct what is known of a stack from its services, because an older leader reports nothing else."""
    deployed = stack["services"] if stack else []
    specs = {service["name"]: msgspec.convert(service["spec"], ServiceSpec) for service in deployed}
    services = {name: spec for name, spec in specs.items() if not is_temporary(spec)}
    known = KnownStack(services=services, stores_networking=False)
    return replace(known, networking=derive_networking(known))
