"""Compares the services before and after a change, and lists what it would destroy or expose."""

from collections.abc import Iterator

from ...responses import Danger
from ...state.machine import ClusterState
from ...state.releases.differences import list_differences
from ...state.specs.service_data import describe_data
from ..second_writers import list_second_writers
from .access import Routes, compare_domains, compare_networking
from .consent import needs_confirm
from .credentials import compare_credentials, list_default_credentials
from .data import DataComparison
from .programs import list_program_dangers
from .proposals import Proposal
from .sides import Former, Sides

MAX_DANGERS = 100


def list_dangers(state: ClusterState, proposal: Proposal) -> list[Danger]:
    """List the dangers of a change. This is their only definition: plans, answers and refusals all come from it. The
    list is empty for an ordinary release."""
    sides = Sides(state, proposal)
    dangers = list({danger["sentence"]: danger for danger in _compare_sides(sides)}.values())
    if proposal.action == "numbered-rollback":
        refused = {danger["service"] for danger in dangers if needs_confirm(proposal, danger)}
        for old in sides.list_changed():
            if old.name not in refused:
                dangers += _compare_with_old_release(sides, old)
    for danger in dangers:
        if needs_confirm(proposal, danger):
            danger["needs_confirm"] = True
    return _shorten(_merge_alike(dangers))


def _compare_sides(sides: Sides) -> Iterator[Danger]:
    yield from list_default_credentials(sides)  # They come first, so that a shortened list still has them.
    routes = Routes(sides.after.values())
    for old in sides.list_changed():
        if old.spec.pre_start_of:
            continue  # It has nothing of its own to lose.
        # Removals and rollbacks name the services that they remove anyway.
        if old.name in sides.proposal.removes and sides.proposal.action == "deployment":
            yield old.danger("service-removed", f"The service {old.name} is removed.")
        successor = sides.find_successor(old)
        yield from DataComparison(sides, old, successor).list_dangers()
        if old.spec.domains:
            yield from compare_domains(old, sides.after[successor].domains if successor else (), routes)
        if successor:
            yield from compare_credentials(sides, old, successor)
    yield from list_program_dangers(sides)
    yield from list_second_writers(sides.stack, {name: old.spec for name, old in sides.before.items()}, sides.after)
    yield from compare_networking(sides)


def _compare_with_old_release(sides: Sides, old: Former) -> Iterator[Danger]:
    """List the additional dangers of rolling a service with data back to a numbered release. The data may have outgrown
    that release in ways that we cannot see, so any change to the image, volumes or backups counts."""
    owner, restored = sides.owner_of(old), sides.after.get(old.name)
    specs = [old.spec] if restored is None else [old.spec, restored]
    if not any(spec.backups or describe_data(spec, owner).outlives_replica for spec in specs):
        return
    if restored is None:
        yield old.danger("service-removed", f"{old.name} has data, and is removed.")
        return
    versions = sides.past.list_versions(old.name)
    images = (versions[-1].image if versions else "", sides.proposal.images.get(old.name, ""))
    differences = list_differences(old.spec, restored, images)
    if fields := " and ".join(field for field in ("image", "volumes", "backups") if field in differences):
        sentence = f"{old.name} has data, which is not rolled back, and returns to its earlier {fields}."
        yield old.danger("earlier-settings", sentence)


def _merge_alike(dangers: list[Danger]) -> list[Danger]:
    """Merge the dangers that only differ in the name of their service."""
    groups: dict[tuple[object, ...], list[Danger]] = {}
    for danger in dangers:
        other_words = [word for word in danger["sentence"].split() if word.rstrip(".,:") != danger["service"]]
        groups.setdefault((danger["kind"], danger.get("is_deleted"), *other_words), []).append(danger)
    merged = []
    for first, *alike in groups.values():
        if others := [danger["service"] for danger in alike]:
            first["services"] = [first["service"], *others]
            first["sentence"] += f" The same applies to {', '.join(others)}."
        merged.append(first)
    return merged


def _shorten(dangers: list[Danger]) -> list[Danger]:
    """List at most MAX_DANGERS, and count the others. Dangers that need `confirm` are left out last."""
    if len(dangers) <= MAX_DANGERS:
        return dangers
    ordered = sorted(dangers, key=lambda danger: not danger.get("needs_confirm"))
    more = Danger(kind="more", service="", sentence=f"And {len(dangers) - MAX_DANGERS:,} more.")
    return [*ordered[:MAX_DANGERS], more]
