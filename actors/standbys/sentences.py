"""What the members of a database are doing, and what a drain or a loss would mean for it, in words for users."""

from collections.abc import Collection, Sequence

from ..causes.delays import NodeAway, UpdateWaitsForStandbys
from .view import Condition, Member

_DOINGS = {
    "copying": ("is copying the data", "are copying the data"),
    "connecting": ("is connecting to the primary", "are connecting to the primary"),
    "electing": ("is waiting for a primary", "are waiting for a primary"),
    "starting": ("is starting its replica", "are starting their replicas"),
    "stopping": ("is stopping its replica", "are stopping their replicas"),
    "serving": ("is being replaced as the primary", "are being replaced as primaries"),
    "hanging": ("has a replica that hangs", "have replicas that hang"),
    "stalled": ("cannot write to its disk", "cannot write to their disks"),
    "unknown": ("has not reported yet", "have not reported yet"),
    "foreign": ("has the data of another database", "have the data of another database"),
    "copy": ("cannot copy the data", "cannot copy the data"),
    "down": ("is down", "are down"),
    "silent": ("does not respond", "do not respond"),
}
"""For each activity or trouble, the wording for one node and for several."""


def causes(members: Sequence[Member]) -> str:
    """Say what these members are doing: `node_1 and node_2 are down`, or `node_1 is down, and node_2 is copying the
    data`."""
    nodes: dict[str, list[str]] = {}
    others: dict[str, None] = {}
    for member in members:
        doing = _doing_of(member)
        if member.node is not None and doing in _DOINGS:
            nodes.setdefault(doing, []).append(member.node)
        else:
            others[str(member.why or "a host is being chosen")] = None
    together = [f"{' and '.join(sorted(names))} {_DOINGS[doing][len(names) > 1]}" for doing, names in nodes.items()]
    return ", and ".join([*together, *others])


def _doing_of(member: Member) -> str:
    """Return the key in `_DOINGS`, if there is one for the member."""
    if member.why is None:
        return member.trouble if member.trouble in _DOINGS else member.activity
    return member.why.state if isinstance(member.why, NodeAway) and member.why.node == member.node else ""


def find_update_delay(database: Condition) -> UpdateWaitsForStandbys | None:
    """Find the standbys that hold up an update, so that no further member is replaced."""
    why = causes(database.missing_standbys)
    return UpdateWaitsForStandbys(why) if why and database.is_served else None


def why_drain_waits(database: Condition, node: str, drained: Collection[str]) -> str:
    """Say why the machine of a member cannot be rebooted yet. Empty if it can, or if that would never change, because
    all hosts of the database are among the `drained` nodes."""
    name = database.service
    primary = database.primary
    if database.is_confined_to(drained):
        return ""
    if primary is None:
        return f"{name} is waiting for a primary"
    why = causes(database.missing_standbys)
    if primary.node == node:
        once = f"{name} hands its primary over once both standbys stream: {why}"
        return once if why else f"{name} is handing its primary over"
    return "" if database.survives([node]) else f"{name} needs its standby here: {why or 'it has only just begun'}"


def after_drain(database: Condition, nodes: Collection[str]) -> str:
    """Say what draining these nodes would mean for the database. Empty if no member is on them."""
    primary = database.primary
    if not database.on(nodes):
        return ""
    if database.is_confined_to(nodes):
        return "its primary and both standbys stay, because all of their hosts would be drained"
    if primary is None or primary.node not in nodes:
        return "its standby stays with its data"
    why = causes(database.missing_standbys)
    return "its primary is handed over, and stays as a standby" + (f", once both standbys stream: {why}" if why else "")


def after_loss(database: Condition, nodes: Collection[str]) -> str:
    primary = database.primary
    if not database.survives(nodes):
        why = causes([member for member in database.missing_standbys if member.node not in nodes])
        return "it stops, because it needs two of its three hosts" + (f": {why}" if why else "")
    if primary is not None and primary.node in nodes:
        return "it continues: a standby becomes the primary within seconds, and clients reconnect"
    return "it continues without that standby"
