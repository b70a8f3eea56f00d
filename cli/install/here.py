"""Installs the server on this machine."""

import shutil
from pathlib import Path
from typing import NamedTuple

import click

from raftyard.actors.installed_paths import CURRENT, FIRST_START, USER
from raftyard.server.settings import Settings

from ..client.installed_server import installed_client
from .compose_program import provide_compose
from .dependencies import Consent, provide_dependencies
from .firewall import active_firewall, ports_to_open
from .first_start import accept, found_cluster
from .interpreter import provide_python
from .listening import check_listening
from .machine import ANSWER_S, create_user, start_service, wait_for_engine, wait_until_joined
from .program import install_program, remove_unused_programs
from .rollback import rollback_on_failure
from .settings_file import cipher_of, write_settings


class Installed(NamedTuple):
    """The result of an installation. `has_changed` is true if the server was started or restarted."""

    url: str
    settings: Settings
    has_changed: bool


def install_here(given: dict[str, str], invitation: Path | None = None, consent: Consent = "no") -> Installed:
    """Install this version with these settings, and wait until it answers. Raises Failed."""
    provide_python()  # First, so that a machine which cannot get one stays as it is.
    with rollback_on_failure():
        settings = _prepare_machine(given, invitation, consent)
        has_changed = start_service()
    FIRST_START.unlink(missing_ok=True)
    remove_unused_programs()
    if invitation is not None:
        wait_until_joined()
    client = installed_client(ANSWER_S)
    wait_for_engine(client)  # Outside the rollback: the previous version would not reach the engine either.
    return Installed(client.url, settings, has_changed)


def _prepare_machine(given: dict[str, str], invitation: Path | None, consent: Consent) -> Settings:
    """Provide all that the next start of the service needs."""
    settings = write_settings(given, check_listening)
    is_agreed = provide_dependencies(settings, consent)
    if invitation is None:
        found_cluster(settings)
    else:
        settings = accept(invitation, settings)
    for line in ports_to_open(settings, active_firewall()):  # First, because a closed port can make the rest fail.
        click.echo(line)
    create_user()
    if settings.key_file is not None:
        cipher_of(settings)
        if settings.key_file.stat().st_uid == 0:
            shutil.chown(settings.key_file, USER, USER)
    install_program()
    provide_compose(CURRENT, may_install_packages=is_agreed)
    return settings
