"""Finds the problems of a database with standbys: it has no primary, or would not survive another failure."""

from collections.abc import Iterator, Sequence
from shlex import quote
from typing import Any

from ..causes.delays import NodeAway
from ..responses import ProblemView
from ..standbys.sentences import causes
from ..standbys.view import Condition, Member
from ..state.values.major_upgrades import Upgrade
from .kinds import problem


def standby_problems(database: Condition, *, has_clients: bool = False) -> Iterator[ProblemView]:
    """Yield the problems of a database with standbys, the worst first. `has_clients` says whether it has published
    ports."""
    if not database.is_known:
        return
    if not database.is_served and (found := _no_primary(database)) is not None:
        yield found | {"stops": "clients" if has_clients else "service"}
    if database.data_mount:
        yield problem("data-outside-volume", service=database.service, volume=database.volume, path=database.data_mount)
    if any(member.strays for member in database.members):
        yield problem("tablespace-outside-volume", service=database.service, volume=database.volume)
    if (found := _missing_standbys(database)) is not None:
        yield found
    elif (primary := database.primary) is not None and primary.activity in ("unreachable", "hanging"):
        yield problem("primary-unheard", service=database.service, nodes=_nodes([primary]), causes=causes([primary]))
    if cramped := _nodes([member for member in database.members if member.cramped and member.activity != "blocked"]):
        yield problem("standby-room", service=database.service, nodes=cramped, where=" and ".join(cramped))
    if any(member.trouble == "limits" for member in database.members):
        yield problem("standby-limits", service=database.service)


def upgrade_problem(upgrade: Upgrade) -> ProblemView:
    if upgrade.refuses_clients:
        return problem("upgrade-copying", service=upgrade.service, image=upgrade.target.image) | {"stops": "service"}
    return problem("upgrade-checking", service=upgrade.service, image=upgrade.target.image)


def _no_primary(database: Condition) -> ProblemView | None:
    """Report a database without a primary, unless it is still starting."""
    members, name = database.members, database.service
    away = [member for member in members if member.activity in ("unreachable", "waiting")]
    founder = None if database.founder is None else members[database.founder]
    left = [member for member in members if member not in away and not member.is_empty]
    has_no_majority = founder is None and len(left) < 2 and not any(member.is_primary for member in left)
    if founder in away or len(away) > 1 or (away and has_no_majority):
        lacking = away + [member for member in members if member not in away and member.is_empty and founder is None]
        reason = _what_helps(database, away, left)
        return problem("no-primary", service=name, nodes=_nodes(lacking), causes=causes(lacking), reason=reason)
    if database.is_starting:
        return None
    busy = [member for member in members if member.activity not in ("electing", "connecting", "serving", "streaming")]
    return problem("primary-pending", service=name, nodes=_nodes(busy), causes=f": {causes(busy)}" if busy else "")


def _what_helps(database: Condition, away: Sequence[Member], left: Sequence[Member]) -> str:
    """Advise on a missing primary. Hosts usually return with their data, so steps that discard data come last."""
    volume = quote(database.volume)
    founder = None if database.founder is None else database.members[database.founder]
    if founder is not None and founder not in away:
        return "It needs at least one standby to accept writes. Make another host available."
    if founder is None and left and left[0].node is not None:
        command = f"raftyard volume use {quote(volume)} {quote(left[0].node)} --accept-loss"
        last = f"run `{command}`, which may lose the newest commits"
    elif database.has_backups:
        last = f"run `raftyard volume restore {quote(volume)} --to NODE`, which continues without the newest data"
    else:
        last = f"choose the data to continue with: `raftyard volume use {quote(volume)} NODE --accept-loss`"
    needed = [member for member in away if member.node is not None] if founder is None else [founder]
    if not needed:
        return f"Its other hosts have left the cluster. To continue, {last}."
    if len(needed) == 1:
        who, lost = needed[0].node, "its data is"
    else:
        who = "one of these hosts" if left else "a majority of these hosts"
        lost = "their data is"
    return f"It continues with all commits as soon as {who} is available. Only if {lost} permanently lost, {last}."


def _missing_standbys(database: Condition) -> ProblemView | None:
    """Report missing standbys. If the primary is missing too, only causes that will not pass by themselves are worth a
    second problem."""
    name, missing = database.service, database.missing_standbys
    blocked = [member for member in missing if member.trouble in ("foreign", "copy")]
    homeless = [member for member in missing if member.activity == "waiting" and member.node is None]
    if not database.is_served:
        missing = [*blocked, *(homeless if len(homeless) == 1 else ())]
    if not missing:
        return None
    if database.is_served:
        has = "has one of two standbys" if len(missing) == 1 else "has no standby"
        risk = "Another failure would stop it." if len(missing) == 1 else "A failure of its host would stop it."
    else:
        has = "lacks a standby" if len(missing) == 1 else "lacks its standbys"
        risk = ""
    facts: dict[str, Any] = {"has": has, "causes": causes(missing), "risk": risk, "volume": database.volume}
    nodes = _nodes(missing)
    if foreign := [member for member in blocked if member.trouble == "foreign"]:
        return problem("standby-foreign", service=name, nodes=nodes, node=foreign[0].node, **facts)
    if blocked:
        facts |= {"replica": f"{name}.{blocked[0].slot}", "node": blocked[0].node}
        return problem("standby-cannot-copy", service=name, nodes=nodes, **facts)
    if homeless:
        return problem("standby-without-host", service=name, nodes=nodes, **facts)
    is_down = any(member.why == NodeAway(node=member.node or "", state="down") for member in missing)
    more = "If a host is permanently lost, remove it, so that another one can replace it." if is_down else ""
    return problem("standby-missing", service=name, nodes=nodes, more=more, **facts)


def _nodes(members: Sequence[Member]) -> tuple[str, ...]:
    return tuple([member.node for member in members if member.node is not None])
