"""Returns to the settings and the program of a working server when an installation fails."""

import os
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress

from raftyard.actors.installed_paths import COMMAND, CURRENT, FIRST_START, REJECTED, SETTINGS, UNIT
from raftyard.actors.storage.durable_files import PUBLIC, replace_file
from raftyard.actors.storage.text_files import read_text

from ..errors import Failed
from ..settings_text import variables_in, with_lines, with_setting
from ..system_command import run
from .machine import StartFailed, is_service_active, restart_service
from .program import replace_link
from .settings_file import running_variables


@contextmanager
def rollback_on_failure() -> Iterator[None]:
    """Undo what the block has changed if it fails or is interrupted, provided that a server ran before."""
    if not (is_service_active() and SETTINGS.exists() and UNIT.exists()):
        yield
        return
    previous = _Installation()
    try:
        yield
    except StartFailed as error:
        raise Failed(f"{error.message}\n{previous.start_again()}") from None
    except BaseException:
        if not previous.is_replaced():
            previous.restore_files()
        raise
    REJECTED.unlink(missing_ok=True)


def with_variables(text: str, variables: Mapping[str, str]) -> str:
    """Change settings to exactly these variables, and keep the comments."""
    present = variables_in(text)
    text = with_lines(text, lambda line: "" if line.key is not None and line.key not in variables else None)
    for name, value in variables.items():
        if present.get(name) != value:
            text = with_setting(text, name, value)
    return text


class _Installation:
    """A snapshot of the running server's files, from which it can be restored."""

    def __init__(self) -> None:
        self._text, self._changed_ns = read_text(SETTINGS), SETTINGS.stat().st_mtime_ns
        self._running = running_variables()
        self._unit = UNIT.read_bytes()
        self._links = {link: link.readlink() for link in (CURRENT, COMMAND) if link.is_symlink()}

    def is_replaced(self) -> bool:
        """Check whether systemd is now configured to start another program, or to use other settings."""
        return UNIT.read_bytes() != self._unit

    def restore_files(self) -> None:
        if read_text(SETTINGS) != self._text:
            replace_file(SETTINGS, self._text.encode())
            os.utime(SETTINGS, ns=(self._changed_ns, self._changed_ns))  # The unit records this time.
        FIRST_START.unlink(missing_ok=True)
        for link, target in self._links.items():
            replace_link(link, target)
        if self.is_replaced():
            replace_file(UNIT, self._unit, mode=PUBLIC)
            run("systemctl", "daemon-reload")

    def start_again(self) -> str:
        """Restore and start this server. Returns the result as a sentence."""
        rejected = read_text(SETTINGS)
        self.restore_files()
        working = self._text if self._running is None else with_variables(self._text, self._running)
        edits = ""
        if working != self._text:
            replace_file(REJECTED, rejected.encode())
            edits = f" Your edited settings are in {REJECTED}."
        attempts = {working: "settings"}
        if key_file := variables_in(rejected).get("KEY_FILE"):  # The failed start may have encrypted some data.
            attempts.setdefault(with_setting(working, "KEY_FILE", key_file), "settings, but with the new KEY_FILE")
        for text, description in attempts.items():
            if text != read_text(SETTINGS):
                replace_file(SETTINGS, text.encode())
            with suppress(StartFailed):
                restart_service()
                return f"The server runs again with its previous version and {description}.{edits}"
        return f"The previous version and settings were restored, but the server still does not start.{edits}"
