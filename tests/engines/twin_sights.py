"""What the user of a twin sequence can see of a project: its running programs, whom they reach, and its data.

It asks neither Compose nor Raftyard. It reads Docker's API and the containers' files, which is cheaper than `exec`.
"""

import re
import subprocess
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from pathlib import Path

import docker
from twin_shop import REPORT

_LABEL = "com.docker.compose."
_ASK = (
    r"""for name; do echo $name $(printf 'GET / HTTP/1.0\r\n\r\n' | timeout 1 nc $name 80 | tail -n 1) & done; wait"""
)
_SECRETS = "/run/secrets"
"""Raftyard keeps its copies of secrets in a volume. The report shows their content."""
OWN_FILES = "/tmp"
"""A place outside of all volumes, which lasts as long as its container."""


class UnsettledError(Exception):
    """A program is starting, stopping or migrating, so it is too early to compare."""


@dataclass(frozen=True)
class SeenMount:
    source: str
    """The name of the volume without the project's, or `anonymous`, `directory` or `container`."""
    files: frozenset[str]

    def __repr__(self) -> str:
        return f"{self.source}({' '.join(sorted(self.files))})"


@dataclass(frozen=True)
class SeenReplica:
    service: str
    pid: int
    report: str
    """Its role, followed by its command, image, variable, settings and schema at the time of its start."""
    mounts: dict[str, SeenMount]
    """The places that it can write to."""

    @property
    def role(self) -> str:
        return self.report.split()[0]

    @property
    def version(self) -> list[str]:
        """Its command, image and variable."""
        return self.report.split()[1:4]

    def has_older_settings(self, settings: int) -> bool:
        return "settings=" in self.report and f"settings={settings}" not in self.report.split()

    @property
    def root(self) -> Path:
        return Path(f"/proc/{self.pid}/root")


@dataclass(frozen=True)
class Sight:
    replicas: dict[str, SeenReplica]
    """The running containers, by names such as `web-1`."""
    volumes: dict[str, frozenset[str]]
    """The files in each named volume, and in `./uploads`."""
    anonymous: frozenset[str]
    """The replicas that have an anonymous volume of Raftyard, by names such as `web.1`."""
    page: str | None
    """What a visitor of the published port gets."""


def take_sight(engine: docker.APIClient, folder: Path, port: int) -> Sight:
    """Look at the project in a folder, or raise `UnsettledError`."""
    project = folder.name
    replicas: dict[str, SeenReplica] = {}
    try:
        for container in engine.containers(filters={"label": f"{_LABEL}project={project}"}):
            labels = container["Labels"]
            name = f"{labels[f'{_LABEL}service']}-{labels[f'{_LABEL}container-number']}"
            if name in replicas:
                raise UnsettledError(f"{name} runs twice")
            replicas[name] = _read_replica(engine.inspect_container(container["Id"]), project)
        listed = engine.volumes()["Volumes"] or []
    except (OSError, docker.errors.NotFound) as error:
        raise UnsettledError(f"{project} is changing: {error}") from error
    return Sight(replicas, _read_volumes(listed, folder), _find_anonymous(listed, project), _visit(port))


def ask_by_name(replica: SeenReplica, services: list[str]) -> dict[str, str]:
    """Ask services from a container, and return the role that answers for each name that works."""
    command = ["nsenter", f"--target={replica.pid}", "--mount", "--net", "/bin/sh", "-c", _ASK, "sh", *services]
    output = subprocess.run(command, env={"PATH": "/bin:/usr/bin"}, capture_output=True, text=True).stdout
    answers = [line.split() for line in output.splitlines()]
    return {words[0]: words[1] for words in answers if len(words) > 1}


def _read_replica(container: dict, project: str) -> SeenReplica:
    pid = container["State"]["Pid"]
    root = Path(f"/proc/{pid}/root")
    report = Path(f"{root}{REPORT}").read_text().strip()  # A job never writes one.
    sources = {OWN_FILES: "container"}
    for mount in container["Mounts"]:
        if mount["RW"] and mount["Type"] != "tmpfs" and mount["Destination"] != _SECRETS:
            sources[mount["Destination"]] = _name_source(mount, project)
    mounts = {place: SeenMount(source, _list_files(Path(f"{root}{place}"))) for place, source in sources.items()}
    return SeenReplica(container["Config"]["Labels"][f"{_LABEL}service"], pid, report, mounts)


def _name_source(mount: dict, project: str) -> str:
    if mount["Type"] == "bind":
        return "directory"
    return _shorten_volume_name(mount["Name"], project) or "anonymous"


def _read_volumes(listed: list[dict], folder: Path) -> dict[str, frozenset[str]]:
    volumes = {"./uploads": _list_files(folder / "uploads")}
    for volume in listed:
        if name := _shorten_volume_name(volume["Name"], folder.name):
            volumes[name] = _list_files(Path(volume["Mountpoint"]))
    return volumes


def _find_anonymous(listed: list[dict], project: str) -> frozenset[str]:
    """They have names such as `shop_db.1.85d69dd4e152`."""
    matches = [re.match(rf"{project}_(\w+\.\d+)\.", volume["Name"]) for volume in listed]
    return frozenset(match[1] for match in matches if match)


def _shorten_volume_name(name: str, project: str) -> str | None:
    """Return `data` for `shop_data`. Anonymous volumes and other projects' volumes have no such name."""
    named = re.fullmatch(rf"{project}_(\w+)", name)
    return named and named[1]


def _list_files(folder: Path) -> frozenset[str]:
    return frozenset(name for _, _, names in folder.walk() for name in names)


def _visit(port: int) -> str | None:
    connection = HTTPConnection("127.0.0.1", port, timeout=2)
    try:
        connection.request("GET", "/")
        return connection.getresponse().read().decode().strip()
    except OSError, HTTPException:
        return None
    finally:
        connection.close()
