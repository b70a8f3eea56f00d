"""Reads the containers that Docker Compose has in an engine. `volumes/adopted.py` explains offers and placeholders."""

import posixpath
import re
from collections.abc import Iterable, Mapping
from typing import Any

import msgspec

COMPOSE = "com.docker.compose."
"""The prefix of the labels of Compose."""
OFFER = ".handover"
PLACEHOLDER = "raftyard.placeholder"
ADOPTS = "raftyard.adopts"
"""The label of a pointer, with the name of the adopted volume."""
_ANONYMOUS = re.compile(r"[0-9a-f]{64}|[\w.-]{1,255}\.\d{1,9}\.[0-9a-f]{12}")
"""The names that engines give anonymous volumes, and the names of slot volumes."""


class ComposeContainer(msgspec.Struct, frozen=True, kw_only=True):
    """A container of a Compose service. `number` counts its replicas from 1."""

    id: str
    name: str
    project: str
    service: str
    number: int
    created_s: int
    is_running: bool
    is_placeholder: bool
    folder: str
    files: tuple[str, ...]
    depends_on: dict[str, str]
    """The conditions by service, such as `service_healthy`."""
    anonymous_volumes: dict[str, str]
    """The names of its anonymous volumes, by their paths in the container."""
    named_volumes: tuple[str, ...] = ()

    @property
    def full_service(self) -> str:
        """The name that its service has in a cluster."""
        return f"{self.project}_{self.service}"

    @property
    def is_offer(self) -> bool:
        return self.name.endswith(OFFER)


def is_anonymous_name(volume: str) -> bool:
    """Check whether a volume's name was generated, either by an engine or for a slot."""
    return _ANONYMOUS.fullmatch(volume) is not None


def project_filter(project: str = "") -> dict[str, list[str]]:
    """Return the engine's filter for what belongs to a project, or to any project."""
    return {"label": [f"{COMPOSE}project" + (f"={project}" if project else "")]}


def read_compose_containers(rows: Iterable[Mapping[str, Any]]) -> list[ComposeContainer]:
    """Read the engine's list of containers, and sort it with the oldest first."""
    containers = [_read_container(row) for row in rows if _is_of_service(row["Labels"])]
    return sorted(containers, key=lambda container: (container.created_s, container.name))


def _is_of_service(labels: Mapping[str, str]) -> bool:
    """Check whether labels belong to the container of a Compose service. This excludes `compose run`, and containers
    that only inherit the labels from their image or their spec."""
    return labels.get(f"{COMPOSE}oneoff") == "False" and "raftyard.task" not in labels


def _read_container(row: Mapping[str, Any]) -> ComposeContainer:
    labels = {name.removeprefix(COMPOSE): value for name, value in row["Labels"].items() if name.startswith(COMPOSE)}
    number = labels.get("container-number", "")
    dependencies = [f"{text}:".split(":") for text in labels.get("depends_on", "").split(",") if text]
    volumes = [mount["Name"] for mount in row.get("Mounts") or () if mount.get("Name")]
    return ComposeContainer(
        id=row["Id"],
        # Each legacy link adds a name, such as /web/db.
        name=min(row["Names"] or [row["Id"]], key=lambda name: name.count("/")).lstrip("/"),
        project=labels["project"],
        service=labels.get("service", ""),
        number=int(number) if number.isdecimal() else 1,
        created_s=row["Created"],
        is_running=row["State"] in ("running", "paused", "restarting", "stopping"),
        is_placeholder=PLACEHOLDER in row["Labels"],
        folder=labels.get("project.working_dir", ""),
        files=tuple(filter(None, labels.get("project.config_files", "").split(","))),
        depends_on={parts[0]: parts[1] for parts in dependencies},
        anonymous_volumes={
            posixpath.normpath(mount["Destination"]): mount["Name"]
            for mount in row.get("Mounts") or ()
            if is_anonymous_name(mount.get("Name") or "")
        },
        named_volumes=tuple([name for name in volumes if not is_anonymous_name(name)]),
    )
