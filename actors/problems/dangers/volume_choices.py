"""Lists what is lost if the user chooses another copy of a volume."""

from ...responses import Danger, VolumeSummary
from ...state.specs.directories import is_directory
from ..words import some, span


def list_choice_dangers(volume: VolumeSummary, node: str) -> list[Danger]:
    """List what is lost if replicas continue with the data that a node has of a volume. The list is empty if that is
    the current data, or if nobody knows which copy is."""
    kind, sentence = _describe_choice(volume, node)
    return [Danger(kind=kind, service=next(iter(volume["services"]), ""), sentence=sentence)] if kind else []


def _describe_choice(volume: VolumeSummary, node: str) -> tuple[str, str]:
    """Return the kind of the danger and its sentence, or two empty strings."""
    name, pool = volume["name"], volume.get("pool")
    targets = {} if pool is None else {copy["node"]: copy["age_s"] for copy in pool["copies"] if copy["exists"]}
    if pool is not None and node in targets:
        age = "" if (age_s := targets[node]) is None else f" is {span(age_s)} old, and"
        return "other-data", f"The copy of {pool['stack']} on {node}{age} may lack the last writes to all its volumes."
    chosen = next((copy for copy in volume["copies"] if node in copy["nodes"] and not copy.get("is_missing")), None)
    now = f"The data of {name} is {volume['where']}"
    copied = f" Its stack is copied to {some([*targets])}." if targets else ""
    if chosen is None and is_directory(name):
        return "starts-empty", f"{now}, and {node} has none that Raftyard knows of, so it may start empty.{copied}"
    if chosen is None:
        return "starts-empty", f"{now}, and {node} has none of it, so it starts empty.{copied}"
    if chosen["data"] in ("other", "old") and not chosen.get("is_standby"):
        return "other-data", f"{now}, and {node} has other data, which may be older.{copied}"
    if volume.get("has_standbys"):
        advice = "If you can, wait until one of them is back."
        return "other-data", f"The other hosts with {name} may have commits that {node} lacks. {advice}"
    return "", ""
