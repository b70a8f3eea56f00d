"""`raftyard dns`: have the cluster keep the DNS records of its domains."""

import sys
import time
from contextlib import suppress
from typing import BinaryIO

import click

from raftyard.actors.dns.providers import PROVIDERS, read_zone_name
from raftyard.actors.errors import Unavailable
from raftyard.actors.parsing.errors import InvalidCall
from raftyard.actors.parsing.printable import printable
from raftyard.actors.storage.text_files import decoded
from raftyard.api.calling.polling import poll
from raftyard.api.client import Client

from ..client.declaring import Commands, shown_as, with_client
from ..errors import Failed, Invalid
from ..output.printing import Answer, Column, Rows, Table
from ..settings_text import variables_in

CHECK_S = 310.0
"""The timeout for adding a zone. The server may first have to install the provider's packages."""
WRITTEN_S = 120.0


def _describe_state(record: Answer) -> str:
    if not record["is_managed"]:
        return f"left alone: {record['note']}" if record["note"] else "not managed"
    if record["wanted"] != record["addresses"]:
        return f"will be {'changed to' if record['addresses'] else 'created with'} {', '.join(record['wanted'])}"
    return str(record["note"]) or "up to date"


def _describe_addresses(host: Answer) -> str:
    return ", ".join([f"{at} ({host['states'][at]})" if at in host["states"] else at for at in host["addresses"]])


_ZONES: Table[Answer] = Table(
    Column("Zone", "name"), Column("Provider", "provider"), Column("Problem", "problem", is_note=True, is_rare=True)
)
_RECORDS: Table[Answer] = Table(
    Column("Name", "name"),
    Column("Type", "type"),
    Column("TTL", "ttl_s", is_rare=True),
    Column("Addresses", lambda record: ", ".join(record["addresses"])),
    Column("State", _describe_state, is_note=True),
)
_HOSTS: Table[Answer] = Table(
    Column("Host of", lambda host: ", ".join(host["nodes"])), Column("Addresses", _describe_addresses)
)


def _lay_out(answer: Answer) -> list[Rows | str]:
    parts: list[Rows | str] = [Rows(_ZONES, answer["zones"]) if answer["zones"] else "No DNS zone is managed."]
    for rows in (Rows(_RECORDS, answer["results"]), Rows(_HOSTS, answer["hosts"])):
        parts += ["", rows] if rows.rows else []
    return parts


def _check_zone(_: click.Context, __: click.Parameter, text: str) -> str:
    try:
        return read_zone_name(text)
    except InvalidCall as error:
        raise Invalid(f"{error.message}; {error.hint}") from None


@click.group("dns", cls=Commands)
def dns() -> None:
    """Keep the DNS records of domains pointed at healthy hosts."""


@dns.command("add")
@click.argument("zone", callback=_check_zone)
@click.option("--provider", required=True, type=click.Choice(list(PROVIDERS)), help="The zone's DNS provider.")
@click.option(
    "--settings-file",
    required=True,
    type=click.File("rb"),
    help="File with the provider's credentials as NAME=VALUE lines, or - for standard input.",
)
@click.option("--private", is_flag=True, help="Use the private addresses of the hosts instead of the public ones.")
@click.option("--dry-run", is_flag=True, help="Only show what would change.")
@click.option("-y", "--yes", is_flag=True, help="Do not ask for confirmation.")
@with_client
def _add(client: Client, zone: str, provider: str, settings_file: BinaryIO, **flags: bool) -> None:
    """Manage the records of all domains in a zone, or replace its settings.

    Missing records are created. Existing A and AAAA records are only changed if they point at this cluster.
    """
    settings = _read_settings(settings_file)
    body = {"zone": zone, "provider": provider, "settings": settings, "is_private": flags["private"]}
    click.echo(f"Reading {zone}. The first time, the server installs octoDNS, which can take a minute.", err=True)
    planned = client.ask_server("POST", "dns", body | {"dry_run": True}, timeout_s=CHECK_S)
    records = Rows(_RECORDS, planned["results"]).lines(None) if planned["results"] else []
    click.echo("\n".join(records) or f"No service has a domain in {zone} yet.")
    if flags["dry_run"]:
        return
    if not flags["yes"] and sys.stdin.isatty() and not click.confirm(f"Manage the records of {zone}?", err=True):
        raise Failed("nothing was changed")
    client.ask_server("POST", "dns", body, timeout_s=CHECK_S)
    _wait_for_records(client, zone)
    click.echo(f"the records of {zone} are managed")


def _read_settings(file: BinaryIO) -> dict[str, str]:
    try:
        return variables_in(decoded(file.read()), file.name)
    except UnicodeDecodeError:
        raise Invalid(f"{file.name} is not a text file; save it as UTF-8") from None


def _wait_for_records(client: Client, name: str) -> None:
    """Wait until the records of a zone are written. Raises Failed if the leader cannot write them."""
    time.sleep(0.5)  # At first, the server may still report what it found with the earlier settings.
    problem = ""
    with suppress(Unavailable):
        for found in poll(lambda: client.ask_server("GET", "dns"), WRITTEN_S, max_pause_s=0.5):
            zone: Answer = next((zone for zone in found["zones"] if zone["name"] == name), {})
            records = [record for record in found["results"] if record["zone"] == name]
            if problem := printable(zone.get("problem", "")):
                break
            if zone.get("is_read") and all(record["wanted"] == record["addresses"] for record in records):
                return
    why = problem or f"this takes more than {WRITTEN_S:g} s"
    raise Failed(f"{name} was added, but its records are not written yet: {why}; see `raftyard dns list`")


@dns.command("list")
@shown_as(_lay_out)
def _list(client: Client) -> Answer:
    """List managed zones, the records of all domains, and the addresses of the hosts."""
    return client.ask_server("GET", "dns")


@dns.command("remove")
@click.argument("zone", callback=_check_zone)
@with_client
def _remove(client: Client, zone: str) -> None:
    """Stop managing a zone. Its records stay as they are."""
    client.ask_server("DELETE", f"dns/{zone}")
    click.echo(f"{zone} is no longer managed; its records stay as they are")
