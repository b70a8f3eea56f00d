"""`raftyard notify`: who is notified of problems."""

import sys
from shlex import quote

import click

from raftyard.api.client import Client

from ..client.declaring import Commands, for_each, shown_as, with_client
from ..output.printing import Answer
from ..output.tables import RECEIVERS

SENDS_S = 50.0
"""The timeout for requests that contact a receiver, which may be slow to answer."""


@click.group("notify", cls=Commands)
def notify() -> None:
    """Send notifications when a problem lasts a minute, and when it is resolved."""


@notify.command("add")
@click.argument("receiver", metavar="URL")
@click.option("--name", default="", help="Name of the receiver [default: the host or service in the URL].")
@click.option("--heartbeat", is_flag=True, help="Request the URL every 30 seconds while all is well.")
@with_client
def _add(client: Client, receiver: str, name: str, heartbeat: bool) -> None:
    """Add a notification receiver.

    An http:// or https:// URL is a webhook and gets JSON. Slack, Discord, ntfy, email and more than a hundred other
    services have URLs that https://appriseit.com lists, for example ntfys://example.com/TOPIC. They need apprise on all
    hosts: pip install 'raftyard[notify]'.

    With --heartbeat, the URL belongs to an outside monitor, such as Healthchecks or Uptime Kuma, that alerts you when
    the requests stop. This also covers the loss of the last host.

    The URL usually contains secrets. With - it is read from standard input, so that the shell does not store it.
    """
    if receiver == "-":
        receiver = sys.stdin.readline().strip()
    body = {"url": receiver, "name": name, **({"is_heartbeat": True} if heartbeat else {})}
    added = client.ask_server("POST", "receivers", body, timeout_s=SENDS_S)
    what = "will get a request every 30 seconds while all is well" if heartbeat else "will be notified"
    click.echo(f"{added['name']} {what}; try it: raftyard notify test {quote(added['name'])}")


@notify.command("list")
@shown_as(RECEIVERS)
def _list(client: Client) -> Answer:
    """List notification receivers."""
    return client.ask_server("GET", "receivers")


@notify.command("test")
@for_each("receivers")
def _test(client: Client, name: str) -> str:
    """Send a test notification and report whether it was delivered."""
    client.ask_server("POST", f"receivers/{name}/test", timeout_s=SENDS_S)
    return f"message sent to {name}"


@notify.command("remove")
@for_each("receivers")
def _remove(client: Client, name: str) -> str:
    """Remove notification receivers."""
    client.ask_server("DELETE", f"receivers/{name}")
    return f"{name} removed"
