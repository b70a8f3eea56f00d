"""Where an installed server has its files."""

from pathlib import Path

PROGRAMS = Path("/opt/raftyard")
"""A virtual environment for each version that runs here, and a Python for them if the machine has none."""
CURRENT = PROGRAMS / "current"
"""A link to the environment that the service starts."""
SCRIPTS = PROGRAMS / "bin"
"""Shell scripts that start the current version, and rebuild it for another Python."""
COMMAND = Path("/usr/local/bin/raftyard")
SUDO_COMMAND = Path("/usr/bin/raftyard")
"""A second place for the command, because sudo does not search /usr/local/bin on some distributions."""
UNIT = Path("/etc/systemd/system/raftyard.service")
PODMAN = Path("/etc/systemd/system/podman.socket.d/raftyard.conf")
SETTINGS = Path("/etc/raftyard/raftyard.env")
REJECTED = Path("/etc/raftyard/raftyard.env.rejected")
"""Edited settings with which the server did not start."""
ENVIRONMENT = Path("/run/raftyard.env")
"""The settings in the form that systemd reads, written before each start."""
ADDRESS = Path("/run/raftyard.address")
"""The settings that say where the server answers. Everybody may read this file."""
SYSTEM_STATE = Path("/run/raftyard.system-state")
"""Whether the machine is shutting down, written before each stop."""
FIRST_START = Path("/etc/raftyard/first-start.env")
"""How the server becomes a host of a cluster. The file is removed once it has become one."""
HOME = Path("/var/lib/raftyard")
DATA = HOME / "data"
USER = "raftyard"
