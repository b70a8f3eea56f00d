"""`raftyard install`, `raftyard upgrade` and `raftyard uninstall`."""

import sys
from collections.abc import Iterator, Mapping
from pathlib import Path

import click

from raftyard.actors.installed_paths import DATA, HOME, SETTINGS, UNIT
from raftyard.actors.problems.words import counted
from raftyard.actors.state.specs.domains import url_of
from raftyard.actors.state.values.certificates import is_private
from raftyard.api.client import Client
from raftyard.server.settings import Settings

from ..client.declaring import pairs, with_client
from ..errors import Failed, Invalid
from ..settings_text import variables_in
from .dependencies import Consent, look_for_dependencies, missing_packages
from .here import install_here
from .listening import check_dashboard_domain, with_translated_addresses
from .machine import check_machine, has_engine
from .new_host import add_host
from .remote import MISSING
from .removal import other_hosts, remove_installation
from .settings_file import checked, edited_settings
from .shared_settings import unpack_shared_settings
from .upgrade import upgrade_hosts

_TERMS = "its terms of service (https://letsencrypt.org/repository/)"


@click.command("install")
@click.option(
    "--set",
    "settings",
    multiple=True,
    metavar="NAME=VALUE",
    help=f"Change this setting in {SETTINGS}, such as DEFAULT_HOST=10.0.0.1; repeatable.",
)
@click.option("-y", "--yes", "is_sure", is_flag=True, help="Install missing programs, and ask no questions.")
@click.option("--worker", "is_worker", is_flag=True, help="Add USER@HOST as a host that only runs replicas.")
@click.option("--list-missing", "lists_missing", is_flag=True, hidden=True)
@click.option("--invitation", type=click.Path(exists=True, path_type=Path), hidden=True)
@click.argument("machine", required=False, metavar="[USER@HOST]")
def install(
    machine: str | None,
    settings: tuple[str, ...],
    is_sure: bool,
    is_worker: bool,
    lists_missing: bool,
    invitation: Path | None,
) -> None:
    """Install the server as a systemd service that starts at boot.

    Run this as root. Run it again to apply changed settings, to install another version, or to repair the
    installation. It offers to install missing programs, such as Docker and HAProxy, and lists the ports to open.

    It also asks whether to get certificates from Let's Encrypt. --yes does not accept its terms of service;
    --set CERTIFICATES=letsencrypt does.

    With USER@HOST, install it on that machine over SSH, as another host of this cluster. The user there has to be root,
    or be allowed to use sudo without a password. Settings that should be equal on all hosts are copied.
    """
    given = pairs(settings)
    if "TOKEN" in given:
        raise Invalid(f"other users can see options; write TOKEN to {SETTINGS}, and run raftyard install there")
    consent: Consent = "yes"
    if not is_sure:
        consent = "ask" if _has_terminal() else "no"
    if machine is not None:
        add_host(machine, [f"--set={setting}" for setting in settings], consent, is_worker=is_worker)
        return
    if is_worker:
        raise Invalid("--worker adds another machine; run this on a server: sudo raftyard install USER@HOST --worker")
    check_machine("install")
    if invitation is not None:
        given |= unpack_shared_settings(invitation.parent, variables_in(edited_settings(given)[0]))
    if lists_missing:
        found = look_for_dependencies(checked(edited_settings(given)[0]))
        click.echo(f"{MISSING}{', '.join(missing_packages(found))}")
        return
    check_dashboard_domain(given)
    if consent == "ask":
        given |= _ask_about_certificates(given)
    done = install_here(with_translated_addresses(given), invitation, consent)
    click.echo(f"Raftyard {'runs' if done.has_changed else 'already runs'} at {done.url}, and starts with this machine")
    if invitation is not None:
        return
    click.echo(f"its token: sudo {f'grep TOKEN {SETTINGS}' if done.settings.token else f'cat {DATA}/.token'}")
    click.echo(f"its settings: {SETTINGS}; to apply changes, run: sudo raftyard install")
    for line in _describe_https(done.settings):
        click.echo(line)
    if not has_engine():
        click.echo("services run as processes; for containers, install Docker or Podman, then run this command again")
    click.echo("next, in the directory of your Compose file: sudo raftyard up")


def _ask_about_certificates(given: Mapping[str, str]) -> dict[str, str]:
    """Ask whether to use Let's Encrypt, and return the resulting setting. Nothing is asked if an issuer has already
    been chosen."""
    if _has_chosen_issuer(given):
        return {}
    click.echo("Browsers warn about your domains unless their certificates come from a public authority.")
    question = f"Get certificates from Let's Encrypt, and accept {_TERMS}? [y/n, or Enter to decide later]"
    issuer = click.prompt(question, default="", show_default=False, value_proc=_parse_issuer)
    return {"CERTIFICATES": issuer} if issuer else {}


def _parse_issuer(answer: str) -> str:
    """Return the issuer that an answer selects. It is empty if the user has not decided."""
    issuers = {"y": "letsencrypt", "yes": "letsencrypt", "n": "local", "no": "local", "": ""}
    try:
        return issuers[answer.strip().lower()]
    except KeyError:
        raise click.UsageError("type y or n, or press Enter to decide later") from None


def _describe_https(settings: Settings) -> Iterator[str]:
    """Say where the dashboard answers, and how to get trusted certificates if the user has not set that up yet."""
    domain = settings.dashboard_domain
    if domain:
        url = url_of(domain, settings.web_ports[1])
        yield f"its dashboard: {url}; if that does not answer within a minute, run: sudo raftyard status"
    if not _has_chosen_issuer({}) or (domain and not settings.certificates and not is_private(domain)):
        yield f"browsers warn about the certificates of your domains; to use Let's Encrypt and accept {_TERMS}, run:"
        yield "  sudo raftyard install --set CERTIFICATES=letsencrypt"


def _has_chosen_issuer(given: Mapping[str, str]) -> bool:
    return bool(variables_in(edited_settings(given)[0]).get("CERTIFICATES", "").strip())


def _has_terminal() -> bool:
    return sys.stdin.isatty() and sys.stdout.isatty()


@click.command("upgrade")
@click.option("--user", metavar="NAME", help="SSH user [default: from your SSH configuration].")
@with_client
def upgrade(client: Client, user: str | None) -> None:
    """Upgrade all hosts to this version of Raftyard, one at a time.

    Replicas keep running. If a host is unhealthy after its upgrade, the remaining hosts are not upgraded. Other
    hosts are reached over SSH, as with `raftyard install USER@HOST`.
    """
    upgrade_hosts(client, user)


@click.command("uninstall")
@click.option("--delete-data", is_flag=True, help=f"Also delete all services, settings and data in {HOME}.")
@click.option("--yes", "is_sure", is_flag=True, help="Do not ask for confirmation.")
def uninstall(delete_data: bool, is_sure: bool) -> None:
    """Uninstall the server and remove its replicas.

    Data and settings are kept for the next installation, unless you add --delete-data. Named volumes of containers
    are always kept, and `docker compose up -d` continues with a project's data, as after `raftyard down`. If the
    cluster has other hosts, run `raftyard leave` first.
    """
    check_machine("uninstall")
    if not UNIT.exists() and not (delete_data and HOME.exists()):
        raise Failed("no server is installed here")
    if others := other_hosts():
        first = "sudo raftyard leave && sudo systemctl stop raftyard"
        warning = f"{counted(others, 'other host')} would still count on this one; first run: {first}"
        if delete_data:
            raise Failed(warning)
        click.echo(f"raftyard: {warning}", err=True)
    if not is_sure:
        lost = f", and delete their own anonymous volumes and all data in {HOME}" if delete_data else ""
        click.confirm(f"Stop the server and all of its replicas on this machine{lost}?", abort=True)
    remove_installation(delete_data=delete_data)
    click.echo("Raftyard is no longer installed")
    if HOME.exists():
        click.echo(f"its data and settings are in {HOME}; the next installation will use them")
    if SETTINGS.parent.exists():
        click.echo(f"other files in {SETTINGS.parent}, such as keys, stay there")
