"""Decides whether other machines may send requests without encryption. By default, only installations from before
Raftyard had HTTPS allow that, because their clients may not support it."""

from pathlib import Path
from typing import NamedTuple

from raftyard.actors.storage.durable_files import PUBLIC, replace_file
from raftyard.actors.storage.folder import DataFolder

FILE = ".https-only"
TEXT = "This installation accepts only HTTPS from other machines, unless PLAIN_HTTP is set.\n"


class PlainHttp(NamedTuple):
    """Whether plain HTTP from other machines `is_accepted`, and whether somebody has chosen that (`is_decided`)."""

    is_accepted: bool
    is_decided: bool


def is_https_only(data: Path) -> bool:
    """Whether this data directory was created by a version with HTTPS, or restored from such a directory."""
    return (data / FILE).exists()


def mark(data: Path) -> None:
    """Mark a data directory as one that only accepts HTTPS. Raises OSError."""
    replace_file(data / FILE, TEXT.encode(), mode=PUBLIC)


def plain_http(setting: bool | None, data: DataFolder | None) -> PlainHttp:
    """Decide whether this server accepts plain HTTP. A new data directory is marked as HTTPS only, even while only this
    machine reaches the server. Raises OSError."""
    if data is not None and not is_https_only(data.path) and not data.clusters():
        mark(data.path)
    if setting is not None:
        return PlainHttp(setting, is_decided=True)
    return PlainHttp(data is not None and not is_https_only(data.path), is_decided=False)
