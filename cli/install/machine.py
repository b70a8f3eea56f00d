"""What an installation changes on this machine besides its files: a user, its access to the engine, and the service."""

import os
import re
import shutil
import time
from contextlib import suppress
from importlib.resources import files
from pathlib import Path
from string import Template
lazy from grp import getgrnam  # Windows lacks it.
lazy from pwd import getpwnam  # Windows lacks it.

from raftyard.actors.errors import RaftyardError
from raftyard.actors.installed_paths import CURRENT, HOME, PODMAN, SETTINGS, UNIT, USER
from raftyard.actors.portable.machine import IS_LINUX
from raftyard.actors.problems.kinds import problem
from raftyard.actors.responses import ProblemView
from raftyard.actors.runtimes.updated_code import find_replaced_code
from raftyard.actors.storage.durable_files import PUBLIC, make_folder, replace_file
from raftyard.api.calling.polling import poll, wait_until
from raftyard.api.client import Client

from ..client.installed_server import installed_client
from ..errors import Failed
from ..system_command import run, succeeds
from .dependencies import has_docker, has_podman

SYSTEMD = Path("/run/systemd/system")
"""This folder exists if systemd has started the machine."""
START_S = 600.0
"""How long to wait for the server to start: long enough for a very slow machine. A server that fails is noticed at
once."""
JOINED_S = 120.0
ENGINE_S = 30.0
"""How long to wait for the container engine, which may still be starting if it was just installed."""
ANSWER_S = 30.0
MAX_ERROR_LINES = 12
_SERVICE = UNIT.name
_PODMAN = f"""# Written by `raftyard install`: its server may use Podman.
[Socket]
SocketGroup={USER}
ExecStartPost=/bin/chmod 0711 /run/podman
"""


class StartFailed(Failed):
    """The service was started, but its server does not answer."""


def check_machine(command: str) -> None:
    """Raises Failed if this machine cannot have a service, or only another user may install it."""
    if not IS_LINUX:
        raise Failed(f"`raftyard {command}` needs Linux; run it on your server")
    if not SYSTEMD.is_dir():
        raise Failed(
            "this machine does not use systemd, which starts an installed server; have another program start "
            "`raftyard serve`"
        )
    if os.geteuid() != 0:
        raise Failed(f"this changes the system, so it needs root: sudo $(command -v raftyard) {command}")


def create_user() -> None:
    """Create the server's user if it does not exist, and give it access to the container engine."""
    try:
        getpwnam(USER)
    except KeyError:
        shell = shutil.which("nologin") or "/usr/sbin/nologin"
        run(
            "useradd",
            "--system",
            "--user-group",
            "--home-dir",
            HOME,
            "--no-create-home",
            "--shell",
            shell,
            USER,
        )
    with suppress(KeyError):
        if USER not in getgrnam("docker").gr_mem:
            run("usermod", "--append", "--groups", "docker", USER)
    if has_podman() and not PODMAN.exists():
        make_folder(PODMAN.parent)
        replace_file(PODMAN, _PODMAN.encode(), mode=PUBLIC)
        run("systemctl", "daemon-reload")
        run("systemctl", "enable", "podman.socket")
        run("systemctl", "restart", "podman.socket")


def has_engine() -> bool:
    """Whether this machine can run containers."""
    return has_docker() or has_podman()


def start_service() -> bool:
    """Start the server with systemd, now and at each boot, and wait until it answers. Returns whether it was
    started or restarted. Raises Failed."""
    template = files(__package__).joinpath(_SERVICE).read_text(encoding="utf-8")
    text = Template(template).substitute(
        runtime="container,process" if has_engine() else "process",
        # A program that was repaired has the same name.
        program=f"{CURRENT.resolve().name} {(CURRENT / 'pyvenv.cfg').stat().st_mtime_ns}",
        settings=SETTINGS.stat().st_mtime_ns,
    )
    is_changed = not UNIT.exists() or UNIT.read_bytes() != text.encode()
    if is_changed:
        replace_file(UNIT, text.encode(), mode=PUBLIC)
        run("systemctl", "daemon-reload")
    run("systemctl", "enable", "--quiet", _SERVICE)
    run("sync", "--file-system", UNIT.parent)  # systemd does not sync its links.
    if is_changed or not is_service_active() or find_replaced_code(_read_property("MainPID")):
        restart_service()
        return True
    _wait_for_server(time.time())
    return False


def is_service_active() -> bool:
    return succeeds("systemctl", "is-active", "--quiet", _SERVICE)


def restart_service() -> None:
    """Restart the server, and wait until it answers. Raises StartFailed."""
    since_s = time.time()
    succeeds("systemctl", "restart", _SERVICE)  # If this fails, systemd tries again, and the journal has the reason.
    _wait_for_server(since_s)


def _wait_for_server(since_s: float) -> None:
    """Wait until the server answers. Otherwise, raise StartFailed with the error that it has logged since `since_s`, a
    Unix time."""
    restarts = _read_property("NRestarts")
    for is_answering in poll(_is_server_answering, START_S):
        if is_answering:
            return
        if _read_property("NRestarts") > restarts + 1 or succeeds("systemctl", "is-failed", "--quiet", _SERVICE):
            break
    journal = ("journalctl", f"--since=@{since_s:.6f}", "--output=cat", "--quiet")
    error = last_error_in(run(*journal, "--identifier=raftyard")) or last_error_in(run(*journal, "--unit", _SERVICE))
    raise StartFailed(f"the server does not start: {error}\nMore: journalctl -u raftyard")


def _is_server_answering() -> bool:
    with suppress(RaftyardError):
        installed_client(ANSWER_S).ask("GET", "stats")
        return True
    return False


def last_error_in(log: str) -> str:
    """Return the last error message in the server's log, or else its last lines, such as the end of a traceback."""
    messages = re.findall(r"^raftyard: (.*(?:\n  .*)*)", log, re.MULTILINE)
    return str(messages[-1]) if messages else "".join(f"\n  {line}" for line in log.splitlines()[-MAX_ERROR_LINES:])


def _read_property(name: str) -> int:
    return int(run("systemctl", "show", f"--property={name}", "--value", _SERVICE))


def wait_until_joined() -> None:
    """Wait until this host has a node, which requires that the other hosts reach it. Raises Failed."""
    if not wait_until(_has_joined, JOINED_S):
        raise Failed(
            "this host was admitted, but does not hear from the others; open the ports above, and it joins "
            "automatically"
        )


def _has_joined() -> bool:
    with suppress(RaftyardError):
        hosts = installed_client(ANSWER_S).ask("GET", "hosts")["results"]
        return any(host["is_here"] and host["nodes"] for host in hosts)
    return False


def wait_for_engine(client: Client, within_s: float = ENGINE_S) -> None:
    """Wait until this host's server reaches its container engine. Raises Failed if it does not in time."""
    outage = None
    for outage in poll(lambda: _find_outage(client), within_s):
        if outage is None:
            return
    reason = outage["reason"] if outage else ""
    raise Failed(
        f"the server is installed and runs, but cannot use its container engine. {reason}\n"
        "Repair the engine, and the server continues by itself. To check, run: sudo raftyard status"
    )


def _find_outage(client: Client) -> ProblemView | None:
    """Find the problem of this host's engine. Other hosts' engines do not concern this installation."""
    problems: list[ProblemView] = client.ask("GET", "health")["problems"]
    outages = [found for found in problems if found["kind"] == "engine-away"]
    if not outages:
        return None
    machines = client.ask("GET", "machines")["results"]
    addresses = [machine["address"] for machine in machines if machine["is_here"]]
    # Problems only name their host if the cluster has several.
    subjects = [problem("engine-away", engine="", part="container", host=host)["about"] for host in ("", *addresses)]
    return next((outage for outage in outages if outage.get("about") in subjects), None)
