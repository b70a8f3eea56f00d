"""Shows a database with standbys: its primary, how far each standby is behind, and whether it would survive a
failure."""

from collections.abc import Iterator

from raftyard.actors.problems.words import format_size

from .printing import Answer

UPGRADE_PHASES = {
    "checking": "checking the image, the space and the schema, while the old version serves",
    "copying": "copying the data to the new version and its standbys; clients are refused",
    "switching": "switching to the new version",
}


def standbys_of(standbys: Answer) -> Iterator[str]:
    """Yield a line for each member, the primary first, and a line that says whether the database would survive a
    failure."""
    for member in sorted(standbys["members"], key=lambda listed: listed["role"] != "primary"):
        where = "without a host" if member["node"] is None else f"on {member['node']}"
        lag = "" if member["lag_bytes"] is None else f", {format_size(member['lag_bytes'], 'B')} behind"
        yield f"{member['role']} {where} (replica {member['slot']}): {member['state']}{lag}"
        if member["error"]:
            yield f"  last error: {member['error']}"
    if standbys["survives_failure"]:
        yield "it survives the failure of any one host"
    elif standbys["primary"] is not None:
        yield "another failure would stop it"
    elif any(member["state"] not in ("stopped", "unknown") for member in standbys["members"]):
        yield "it has no primary that accepts writes"


def describe_upgrade(upgrade: Answer) -> str:
    phase = upgrade["phase"]
    detail = f": {upgrade['reason']}" if phase == "failed" else f"; in older Compose files, {upgrade['edits']}"
    return f"upgrade to {upgrade['image']}: {UPGRADE_PHASES.get(phase, phase + detail)}"
