"""The settings of an installed server. Users edit the file, and `service_environment.py` passes it on."""

from collections.abc import Callable, Mapping
from importlib.resources import files
from pathlib import Path
from tempfile import TemporaryDirectory

import click

from raftyard.actors.installed_paths import DATA, ENVIRONMENT, HOME, SETTINGS, UNIT
from raftyard.actors.storage.durable_files import make_folder, replace_file
from raftyard.actors.storage.text_files import read_text
from raftyard.server.encryption_key import open_cipher
from raftyard.server.errors import KeyUnusable
from raftyard.server.setting_values import SettingError
from raftyard.server.settings import Settings, load
lazy from raftyard.actors.storage.encryption import Cipher

from ..errors import Invalid
from ..settings_text import variables_in, with_setting
from .earlier_settings import with_values_kept

KEPT = HOME / SETTINGS.name
"""Where `raftyard uninstall` leaves the settings, next to the data."""


def write_settings(given: Mapping[str, str], check: Callable[[Settings], None] = lambda settings: None) -> Settings:
    """Change these settings in the file, which is created if it is missing. If the settings are invalid, or `check`
    rejects them, Invalid is raised before anything changes."""
    text, notes = edited_settings(given)
    settings = checked(text)
    check(settings)
    for note in notes:
        click.echo(f"raftyard: {SETTINGS}: {note}", err=True)
    if not SETTINGS.exists() or text != read_text(SETTINGS):
        make_folder(SETTINGS.parent)
        replace_file(SETTINGS, text.encode())
        KEPT.unlink(missing_ok=True)
    return settings


def edited_settings(given: Mapping[str, str]) -> tuple[str, list[str]]:
    """Return the text that the file would have with these settings, and notes for the user."""
    text = (read_text(SETTINGS) if SETTINGS.exists() else "") or (read_text(KEPT) if KEPT.exists() else _template())
    notes: list[str] = []
    if _is_read_by_systemd():
        text, notes = with_values_kept(text)
    for name, value in given.items():
        text = with_setting(text, name, value)
    return text, notes


def running_variables() -> dict[str, str] | None:
    """Return the settings with which the server was last started, if they are known."""
    return variables_in(read_text(ENVIRONMENT)) if ENVIRONMENT.exists() and not _is_read_by_systemd() else None


def _is_read_by_systemd() -> bool:
    return UNIT.exists() and f"EnvironmentFile={SETTINGS}" in read_text(UNIT).splitlines()


def cipher_of(settings: Settings) -> Cipher | None:
    """Return the cipher for the settings. A missing KEY_FILE is created here, because the server may not write beside
    its settings. Raises Invalid."""
    try:
        return open_cipher(settings.key_file, DATA, click.echo)
    except KeyUnusable as error:
        raise Invalid(str(error)) from None


def _template() -> str:
    return files(__package__).joinpath(SETTINGS.name).read_text(encoding="utf-8")


def checked(text: str) -> Settings:
    """The settings in this text. Prints warnings, and raises Invalid."""
    variables_in(text)
    with TemporaryDirectory(prefix="raftyard-") as folder:
        file = Path(folder, SETTINGS.name)
        replace_file(file, text.encode())
        try:
            settings = load(file, {})
        except SettingError as error:
            raise Invalid(error.describe(str(SETTINGS)).replace(str(file), str(SETTINGS))) from None
    if settings.data_dir != Settings().data_dir:
        raise Invalid(f"{SETTINGS}: omit DATA_DIR; to use another disk, mount it at {HOME}")
    for warning in settings.warnings:
        click.echo(f"raftyard: {warning.replace(str(file), str(SETTINGS))}", err=True)
    return settings
