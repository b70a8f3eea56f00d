"""Reads JSON files whose loss is no reason to stop a server, because no data or identity depends on them."""

import logging
from contextlib import suppress
from pathlib import Path

import msgspec

_logger = logging.getLogger("raftyard")


def read_expendable[T](file: Path, kind: type[T], *, if_lost: str) -> T | None:
    """Read a file, or return None if it is missing or damaged. A damaged file is set aside, and reported with the
    consequence `if_lost`. Raises OSError."""
    try:
        return msgspec.json.decode(file.read_bytes(), type=kind)
    except FileNotFoundError:
        return None
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        aside = file.with_name(f"{file.name}.damaged")
        _logger.error("%s is damaged (%s), and is now %s; %s", file, error, aside.name, if_lost)
        with suppress(FileNotFoundError):  # Another thread has set it aside already.
            file.rename(aside)
        return None
