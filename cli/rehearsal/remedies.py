"""The remedies of a rehearsal in words: what to do, what that costs, and what it has changed."""

from collections.abc import Iterator, Sequence
from math import inf

from raftyard.actors.rehearsal.advice import Advice, Harm
from raftyard.actors.rehearsal.proposals import KEEP, list_anonymous_data
from raftyard.actors.rehearsal.rehearsal import Report

from .words import list_names, wrap_item, write_loss, write_time

_EVENTS = {"lose": "A lost host", "crash": "A crash", "good-release": "A good release", "bad-release": "A bad release"}
_STARTS_FIRST = "Start new replicas of {names} first, if both versions can run at once, also after a migration."
_ROLLS_BACK = "A rollback starts the previous version, but does not undo migrations."
_REMEDIES = {
    "replicas": "Run a second replica of {names}, if two can run at once and keep no data.",
    "standbys": "Give {names} standbys (experimental). They do not replace backups.",
    "copies": (
        "Keep copies of the data of {names} (experimental). Commits become slower, and a host that is only cut off "
        "loses its latest writes."
    ),
    "cache": "Let {names} start with an empty volume on another host, if its content can be rebuilt.",
    "restart": "Restart {names} after a crash.",
}


def write_credits(report: Report) -> Iterator[str]:
    """Yield lines that describe each remedy and its effect. Services with the same remedy and effect share an entry."""
    entries: dict[tuple[str, str], list[Advice]] = {}
    lasting = [advice for advice in report.advice if report.project.is_lasting(advice.service)]
    for advice in report.advice:
        if advice not in lasting and any(other.proposal == advice.proposal for other in lasting):
            continue  # A job that only shares the data of these services.
        entries.setdefault((write_remedy(advice, ["NAME"]), _write_effects(advice)), []).append(advice)
    for step in list_manual_steps(report):
        yield from wrap_item(step)
    for (_, effects), same in entries.items():
        yield from wrap_item(write_remedy(same[0], [report.project.shorten(advice.service) for advice in same]))
        if effects:
            yield from wrap_item(effects, bullet=" ")


def list_manual_steps(report: Report) -> Iterator[str]:
    """Yield the advice for surviving a lost host that the user has to apply by hand, because it is unsafe in an
    override file."""
    if not any(row.event.kind == "lose" for row in report.rows):
        return
    for data in list_anonymous_data(report.project):
        name = report.project.shorten(data.service)
        yield (
            f"{name} keeps {data.mount.target} in an anonymous volume, which cannot be backed up. Copy its data to a "
            "named volume before you mount that there, and rehearse again. The override file leaves this out, because "
            f"{name} would start empty. See docs/backups.md#anonymous-volumes."
        )


def write_remedy(advice: Advice, services: Sequence[str]) -> str:
    """Say what to do for these services, and what that costs."""
    *others, last = services
    names, them = (f"{', '.join(others)} and {last}", "them") if others else (last, "it")
    return " ".join(_list_sentences(advice, names, them))


def _list_sentences(advice: Advice, names: str, them: str) -> Iterator[str]:
    proposal = advice.proposal
    if proposal.remedy == "backup" or not proposal.costs.isdisjoint(("destination", "hourly")):
        yield from _describe_backups(advice, names, them)
    if proposal.remedy == "update":
        is_overlapping = "start-first" in proposal.costs
        yield (_STARTS_FIRST if is_overlapping else "Roll back failed updates of {names}.").format(names=names)
    elif proposal.remedy in _REMEDIES:
        yield _REMEDIES[proposal.remedy].format(names=names)
    if "rollback" in proposal.costs:
        yield _ROLLS_BACK
    if proposal.read_only:
        yield f"Mount {list_names(proposal.read_only)} with :ro in {names}, if nothing writes there."
    if proposal.new_volumes:
        yield f"The data of an anonymous volume is not moved to the new {list_names(proposal.new_volumes)}."


def _describe_backups(advice: Advice, names: str, them: str) -> Iterator[str]:
    costs = advice.proposal.costs
    restore = f", and restore {them} automatically" if "restore" in costs else ""
    yield f"Back up {names} {'hourly' if 'hourly' in costs else 'to another machine'}{restore}."
    if advice.service in advice.proposal.paused:
        yield f"Each backup pauses {them} briefly."
    if "keep" in costs:
        *others, last = [f"{count} {period}" for period, count in KEEP.items()]
        earlier = ", also of the existing ones" if "pruning" in costs else ""
        yield f"Only {', '.join(others)} and {last} backups are kept{earlier}."
    if "restore" in costs:
        yield "A host that is only cut off for ten minutes also loses its writes since the last backup."
    if "cache" in costs:
        yield "If this is only a cache, give its volume `anywhere: true` instead, so that it starts empty elsewhere."


def _write_effects(advice: Advice) -> str:
    is_cache = advice.proposal.remedy == "cache"
    effects = {_EVENTS[kind]: _write_effect(*harms, is_cache=is_cache) for kind, harms in advice.effects.items()}
    return " ".join(f"{event}: {effect}." for event, effect in effects.items())


def _write_effect(old: Harm, new: Harm, *, is_cache: bool) -> str:
    """Describe the whole harm that remains, and not only the part that has improved."""
    if new.down_s == inf:
        down = "still down"
    else:
        down = f"down for {write_time(new.down_s)}" if new.down_s else "stays up"
    return f"{down}, {write_loss(new.lost_s)}" if (old.lost_s or new.lost_s) and not is_cache else down
