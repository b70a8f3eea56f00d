"""`raftyard service switchover`, `rebuild-standby`, `upgrade` and `revert-upgrade`, for databases with standbys."""

from collections.abc import Callable
from datetime import UTC, datetime
from functools import cache
from shlex import quote

import click

from raftyard.actors.errors import Unavailable
from raftyard.api.calling.polling import wait_until
from raftyard.api.client import Client

from ..client.declaring import name_of, with_client
from ..errors import Failed
from ..output.printing import Answer
from ..output.rollout import LATE, wait_options
from ..output.standbys import UPGRADE_PHASES, standbys_of
from ..wrapping import echo_wrapped

MAX_START_S = 300


@click.command("switchover")
@name_of("services")
@name_of("nodes", "node", required=False)
@wait_options("Wait until the new primary serves, and both standbys follow it.")
@with_client
def switchover(client: Client, name: str, node: str | None, is_waiting: bool, timeout_s: float) -> None:
    """Make a standby the primary of a database. Its clients have to reconnect."""
    former, wanted = client.service(name).get("standbys", {}).get("primary"), node and client.node(node)["id"]
    client.ask("POST", f"services/{name}/switchover", {"node": wanted or ""})
    click.echo(f"{name} is changing its primary")
    if is_waiting:
        _follow(client, name, timeout_s, lambda now: now["primary"] == wanted if wanted else now["primary"] != former)


@click.command("rebuild-standby")
@name_of("services")
@name_of("nodes", "node")
@wait_options("Wait until the standby follows the primary again.")
@with_client
def rebuild_standby(client: Client, name: str, node: str, is_waiting: bool, timeout_s: float) -> None:
    """Replace the data of a node's standby with the primary's. Clients have to reconnect once."""
    client.ask("POST", f"services/{name}/rebuild", {"node": node})
    click.echo(f"the standby of {name} on {node} is being rebuilt")
    if is_waiting:
        _follow(client, name, timeout_s, lambda _: True)


@click.command("upgrade")
@name_of("services")
@click.argument("image", required=False)
@click.option("--mount", metavar="PATH", default="", help="Where the new image expects its volume.")
@click.option("--detach", "-d", is_flag=True, help="Do not wait for the upgrade.")
@click.option("--cancel", is_flag=True, help="Cancel the upgrade, and keep the old version.")
@with_client
def upgrade(client: Client, name: str, image: str | None, mount: str, detach: bool, cancel: bool) -> None:
    """Upgrade a database with standbys to a new major version of PostgreSQL.

    Clients cannot connect while the data is copied to a new volume. The old volume is kept for `revert-upgrade`.

    \b
    raftyard service upgrade shop_db postgres:18
    """
    if not (image or cancel):
        raise click.UsageError("name the new image, such as postgres:18")
    if cancel:
        kept = client.ask("DELETE", f"services/{name}/upgrade")["spec"]["image"]
        click.echo(f"the upgrade is cancelled; {name} continues with {kept}")
        return
    last = client.service(name).get("upgrade", {})
    if last.get("phase") not in UPGRADE_PHASES or last["image"] != image:
        client.ask("POST", f"services/{name}/upgrade", {"image": image, "mount": mount})
    click.echo(f"upgrading {name} to {image}; this continues after Ctrl-C, until you run the command with --cancel")
    if detach:
        return
    service = _follow_phases(client, name)
    result = service["upgrade"]
    if result["phase"] == "failed":
        raise Failed(f"the upgrade has failed, and {name} keeps {service['spec']['image']}: {result['reason']}")
    click.echo(f"{name} now has {image}. In your Compose file, {result['edits']}.")
    if service["spec"].get("backups"):
        click.echo(f"Back up the new volume:  raftyard volume backup {quote(result['volume'])}")
    click.echo(f"Return to the old data:  raftyard service revert-upgrade {quote(name)}")
    click.echo(
        f"Or delete the old data:  raftyard volume remove {quote(result['former_volume'])} --all-copies --accept-loss"
    )
    _follow(client, name, MAX_START_S, lambda _: True)


@click.command("revert-upgrade")
@name_of("services")
@click.option("--accept-loss", is_flag=True, help="Discard all writes since the upgrade.")
@with_client
def revert_upgrade(client: Client, name: str, accept_loss: bool) -> None:
    """Undo the upgrade of a database, and return to its earlier data."""
    last = client.service(name).get("upgrade", {})
    if last.get("phase") == "completed":
        time = datetime.fromtimestamp((last["switched_ms"] or 0) // 1_000, UTC)
        click.echo(f"{last['former_volume']} has the data of {name} as of its upgrade, at {time:%Y-%m-%d %H:%M:%S} UTC")
    service = client.ask("POST", f"services/{name}/upgrade/revert", {"accept_loss": accept_loss})
    result = service["upgrade"]
    click.echo(f"{name} returns to {service['spec']['image']}. In your Compose file, {result['edits']}.")
    click.echo(f"The writes since the upgrade are only in {result['former_volume']}, which stays until you remove it.")
    _follow(client, name, MAX_START_S, lambda _: True)


def _follow_phases(client: Client, name: str) -> Answer:
    """Print each phase, and return the service when its upgrade has ended."""
    service: Answer = {}
    show = cache(click.echo)  # Each line only once.

    def has_ended() -> bool:
        try:
            service.update(client.service(name))
        except Unavailable as error:
            show(f"waiting for the cluster: {error}")
            raise  # It is asked again, because the next leader continues the upgrade.
        phase = service["upgrade"]["phase"]
        if phase in UPGRADE_PHASES:
            show(UPGRADE_PHASES[phase])
        return phase not in UPGRADE_PHASES

    wait_until(has_ended)
    return service


def _follow(client: Client, name: str, timeout_s: float, has_changed: Callable[[Answer], bool]) -> None:
    """Wait until the change has taken effect and the database would survive a failure again, and print its members."""
    standbys: Answer = {}

    def is_done() -> bool:
        standbys.update(client.service(name).get("standbys", {}))
        return bool(standbys.get("survives_failure")) and has_changed(standbys)

    is_in_time = wait_until(is_done, timeout_s)
    if standbys:
        for line in standbys_of(standbys):
            click.echo(line)
    if not is_in_time:
        echo_wrapped(f"raftyard: not finished after {timeout_s:g} s; see why with `raftyard status`", err=True)
        raise click.exceptions.Exit(LATE)
