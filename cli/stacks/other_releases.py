"""Warns if a deployment replaces a release that its user may not know of, or undoes a rollback."""

from __future__ import annotations

from contextlib import suppress
from typing import TYPE_CHECKING

from raftyard.actors.errors import RaftyardError, command_line
from raftyard.api.client import Client

from ..wrapping import echo_wrapped

if TYPE_CHECKING:
    from raftyard.actors.responses import StackDetail


def find_newest_release(client: Client, name: str, stack: StackDetail | None) -> int:
    """Return the number of a stack's newest release, or 0. A stack that was removed still has its releases."""
    if stack is not None:
        return stack.get("release", 0)
    with suppress(RaftyardError):  # It is new, or the server records no releases.
        return client.releases(name)[0]["number"]
    return 0


def warn_of_other_releases(client: Client, deployed: StackDetail, newest_before: int) -> None:
    """Print the warnings. `newest_before` is the number that the newest release had when the command began."""
    name, newest = deployed["name"], deployed.get("release", 0)
    # Older servers do not say who has made the newest release.
    is_own = "release_index" not in deployed or deployed["release_index"] == deployed.get("log_index")
    other = newest - 1 if is_own else newest
    if other > newest_before:
        listing = command_line("releases", "-p", name, cluster=client.cluster)
        what = f"release {other} of {name} has appeared since this command began"
        echo_wrapped(f"warning: {what}, and may be newer than what it deploys; see `{listing}`", err=True)
    if is_own and "rolled_back_in" in deployed:
        what = f"this deploys a commit that was rolled back in release {deployed['rolled_back_in']}"
        echo_wrapped(f"warning: {what}; if that is a mistake, revert the commit, and deploy again", err=True)
