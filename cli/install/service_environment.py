"""Runs as root before each start of an installed server, and turns its settings into a file for systemd.

Systemd has a syntax of its own: it would ignore `export KEY_FILE=…`, and take a comment for a part of the value.
"""

import sys
from pathlib import Path

from raftyard.actors.installed_paths import ADDRESS, ENVIRONMENT, SETTINGS
from raftyard.actors.storage.durable_files import PUBLIC, replace_file
from raftyard.actors.storage.text_files import read_text

from ..errors import Invalid
from ..settings_text import line_of, variables_in


def write_environment(settings: Path, environment: Path, address: Path) -> None:
    """Convert the settings file into an `environment` file for systemd, and write the server's address to the public
    `address` file. Raises Invalid, OSError and UnicodeDecodeError."""
    lines = {name: line_of(name, value) for name, value in variables_in(read_text(settings)).items()}
    replace_file(environment, "".join(lines.values()).encode())
    replace_file(address, "".join(lines.get(name, "") for name in ("DEFAULT_HOST", "PORT")).encode(), mode=PUBLIC)


if __name__ == "__main__":
    try:
        write_environment(SETTINGS, ENVIRONMENT, ADDRESS)
    except Invalid as error:
        sys.exit(f"raftyard: {error}")
    except (OSError, UnicodeDecodeError) as error:
        sys.exit(f"raftyard: {SETTINGS} cannot be used ({error}); run: sudo raftyard install")
