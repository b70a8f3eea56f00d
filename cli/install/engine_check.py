"""The last step of an installation: whether the server can use its container engine."""

from __future__ import annotations

from raftyard.actors.problems.kinds import problem
from raftyard.actors.responses import ProblemView
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client

from ..errors import Failed

MAX_WAIT_S = 30.0
"""An engine that was just installed may still be starting."""


def wait_for_engine(client: Client, within_s: float = MAX_WAIT_S) -> None:
    """Wait until this host's server reaches its container engine. Raises Failed if it does not in time."""
    outage = None
    for outage in poll(lambda: _find_outage(client), within_s):
        if outage is None:
            return
    reason = outage["reason"] if outage else ""
    raise Failed(
        f"the server is installed and runs, but cannot use its container engine. {reason}\n"
        "Repair the engine, and the server continues by itself. To check, run: sudo raftyard status"
    )


def _find_outage(client: Client) -> ProblemView | None:
    """Find the problem of this host's engine. Other hosts' engines do not concern this installation."""
    problems: list[ProblemView] = client.ask("GET", "health")["problems"]
    outages = [found for found in problems if found["kind"] == "engine-away"]
    if not outages:
        return None
    machines = client.ask("GET", "machines")["results"]
    addresses = [machine["address"] for machine in machines if machine["is_here"]]
    # Problems only name their host if the cluster has several.
    subjects = [problem("engine-away", engine="", part="container", host=host)["about"] for host in ("", *addresses)]
    return next((outage for outage in outages if outage.get("about") in subjects), None)
