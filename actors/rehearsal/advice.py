"""Determines what each part of an override file has improved for the services and the data that it concerns."""

from collections.abc import Sequence
from typing import Literal

import msgspec

from .events import Kind
from .project import Document, Project
from .verdicts import Verdicts

MAX_REMAINING_SHARE = 0.5
"""Advice helps if at most this share of a downtime or a loss remains, and nothing gets worse."""

Remedy = Literal["read-only", "replicas", "standbys", "copies", "cache", "backup", "update", "restart"]
Cost = Literal["start-first", "rollback", "destination", "hourly", "keep", "pruning", "restore", "cache"]
"""A cost that a simulation cannot weigh, and that is left for the user to judge. `pruning` means that `keep` also
applies to existing backups, and `cache` that the data may not be worth a backup."""
_RELEASES: tuple[Kind, ...] = ("good-release", "bad-release")


class Harm(msgspec.Struct, frozen=True, kw_only=True):
    """The worst that one kind of event does to a service itself. Infinite if there is no limit."""

    down_s: float = 0.0
    lost_s: float = 0.0


class Proposal(msgspec.Struct, frozen=True, kw_only=True):
    """The lines of an override file that apply one remedy to these services. No other proposal for the same kinds of
    events concerns these services or their data, so any change for them is due to these lines."""

    services: tuple[str, ...]
    remedy: Remedy
    change: Document
    moves: bool = True
    """Whether it is meant to shorten a downtime, and not only a loss."""
    read_only: tuple[str, ...] = ()
    """The paths that it mounts read-only."""
    new_volumes: tuple[str, ...] = ()
    """The named volumes that take the place of anonymous ones, whose data is dispensable."""
    costs: frozenset[Cost] = frozenset()
    paused: tuple[str, ...] = ()
    """The services that its backups pause."""
    is_precaution: bool = False
    """Whether it backs up data that standbys or copies protect, or that no event has touched."""

    @property
    def kinds(self) -> tuple[Kind, ...]:
        """The events that it affects."""
        if self.is_precaution:
            return ()
        if self.remedy == "update":
            return _RELEASES
        if self.remedy == "restart":
            return ("crash",)
        return ("lose", *_RELEASES) if self.remedy in ("replicas", "standbys") else ("lose",)


class Advice(msgspec.Struct, frozen=True, kw_only=True):
    """The effect of a proposal on one of its services, for the kinds of events that it improves."""

    service: str
    proposal: Proposal
    effects: dict[Kind, tuple[Harm, Harm]]
    """For each kind of event, the harm without the change and the harm with it."""


def select_independent(proposals: Sequence[Proposal]) -> list[Proposal]:
    """Select proposals that do not overlap, by keeping only the first for each service and kind of event. For example,
    a second replica also helps during releases, and a careful update would otherwise get the credit for that."""
    selected, taken = [], set[tuple[str, Kind]]()
    for proposal in proposals:
        concerned = {(service, kind) for service in proposal.services for kind in proposal.kinds}
        if taken.isdisjoint(concerned):
            selected.append(proposal)
            taken |= concerned
    return selected


def confirm_proposal(
    proposal: Proposal, project: Project, before: Sequence[Verdicts], changed: Project, after: Sequence[Verdicts]
) -> list[Advice]:
    """List the services that a proposal has helped. Empty if it has harmed any, or has missed its purpose."""
    # A plain backup needs no proof: no event shows what only a backup can repair, such as a dropped table.
    is_needed = proposal.remedy == "backup" and not proposal.moves
    advice = []
    for service in proposal.services:
        harms = {
            kind: (measure_harm(project, service, old), measure_harm(changed, service, new))
            for kind in proposal.kinds
            if (old := [row for row in before if row.event.kind == kind])
            for new in ([row for row in after if row.event.kind == kind],)
        }
        if not is_needed and any(_is_much_better(new, old) for old, new in harms.values()):
            return []
        effects = {kind: pair for kind, pair in harms.items() if _is_much_better(*pair)}
        if effects or is_needed:
            advice.append(Advice(service=service, proposal=proposal, effects=effects))
    has_moved = any(_is_much_less(new.down_s, old.down_s) for item in advice for old, new in item.effects.values())
    return advice if has_moved or not proposal.moves else []


def measure_harm(project: Project, service: str, rows: Sequence[Verdicts]) -> Harm:
    """Find the worst that these events do to a service, apart from what it depends on."""
    sources = {mount.source for mount in project.specs[service].volumes if mount.source}
    data = [
        loss for row in rows for loss in row.data.values() if loss.service == service or loss.mount.source in sources
    ]
    return Harm(
        down_s=max((row.downtimes[service].own_s for row in rows if service in row.downtimes), default=0.0),
        lost_s=max((loss.lost_s for loss in data), default=0.0),
    )


def _is_much_better(old: Harm, new: Harm) -> bool:
    return _is_much_less(new.down_s, old.down_s) or _is_much_less(new.lost_s, old.lost_s)


def _is_much_less(now_s: float, was_s: float) -> bool:
    return now_s < was_s and now_s <= was_s * MAX_REMAINING_SHARE
