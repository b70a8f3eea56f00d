"""Installs the server on this machine."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import NamedTuple

import click

from raftyard.server.settings import Settings

from ..installed_paths import CURRENT, FIRST_START, USER
from .compose_program import provide_compose
from .dependencies import Consent, provide_dependencies
from .firewall import active_firewall, ports_to_open
from .first_start import accept, found_cluster
from .machine import create_user, start_service, wait_for_server, wait_until_joined
from .program import install_program, remove_unused_programs
from .settings_file import cipher_of, write_settings


class Installed(NamedTuple):
    """`has_changed`: whether the server was started or restarted."""

    url: str
    settings: Settings
    has_changed: bool


def install_here(given: dict[str, str], invitation: Path | None = None, consent: Consent = "no") -> Installed:
    """Install this version with these settings, and wait until it answers. Raises Failed."""
    settings = write_settings(given)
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
    has_changed = start_service()
    url = wait_for_server()
    FIRST_START.unlink(missing_ok=True)
    remove_unused_programs()
    if invitation is not None:
        wait_until_joined()
    return Installed(url, settings, has_changed)
