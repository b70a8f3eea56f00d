"""Reads whether a document asks for containers and networks like Docker Compose's, and what its client adds."""

from collections.abc import Mapping
from typing import Annotated

import msgspec

from ...state.specs.backups import MAX_PROJECT_PATH
from .values import boolean
from .variables import MAX_DEFAULTS

COMPOSE_LABELS = "x-compose-labels"
"""The top-level key with which `raftyard up` says which labels Compose would give the containers of each service."""
FINDINGS = "x-client-findings"
"""The top-level key with which the client says what else it has found out about a project."""
MAX_LABEL_CHARACTERS = 4_096
MAX_BUILDS = 1_000
MAX_DIRECTORY = 500
MAX_INPUTS = 2_000
"""How many files and directories of a mount are read. That many add a twentieth to an unchanged `up`."""
_Digest = Annotated[str, msgspec.Meta(pattern=r"^[0-9a-f]{12}\Z")]
_Digests = Annotated[dict[_Digest, int | None], msgspec.Meta(max_length=MAX_INPUTS)]
_ExactImage = Annotated[str, msgspec.Meta(pattern=r"^([\w.:/-]{1,255}@)?sha256:[0-9a-f]{1,64}\Z")]
_LABELS = ("config-hash", "project.config_files", "project.working_dir", "version")
"""The labels that a client may set. The others say which project and service a container belongs to."""


def read_likeness(document: Mapping[str, object], *, by_default: bool = False) -> bool | None:
    """Read `x-raftyard: {like_compose: true}`, which is the default for `raftyard up`. None if it is not given."""
    stated = _read_switch(document, "like_compose")
    return True if stated is None and (by_default or COMPOSE_LABELS in document) else stated


def read_docker_networks(document: Mapping[str, object]) -> bool | None:
    """Read `x-raftyard: {docker_networks: false}`. None if it is not given."""
    return _read_switch(document, "docker_networks")


def _read_switch(document: Mapping[str, object], key: str) -> bool | None:
    ours = document.get("x-raftyard")
    given = ours.get(key) if isinstance(ours, Mapping) else None
    return None if given is None else boolean(given, f"$.x-raftyard.{key}")


def read_compose_labels(stack: str, document: Mapping[str, object]) -> dict[str, dict[str, str]]:
    """Read the labels that `raftyard up` has determined, by the full names of their services. Others are ignored."""
    given = document.get(COMPOSE_LABELS)
    return {
        f"{stack}_{service}": {
            name: value
            for name in _LABELS
            if isinstance(value := labels.get(name), str) and len(value) <= MAX_LABEL_CHARACTERS
        }
        for service, labels in (given.items() if isinstance(given, Mapping) else ())
        if isinstance(labels, Mapping)
    }


class JobMount(msgspec.Struct, frozen=True, kw_only=True):
    """The files of one mount of a job. All times are in milliseconds since 1970."""

    key: _Digest
    """Changes if other files of the mount count, so that its digests cannot be compared with earlier ones."""
    digests: _Digests
    """Where a job may have written the file, the digest has the time of its last change."""
    modified_ms: int = 0
    """The time of the newest file."""
    is_plain: bool = False
    """Whether the previous release has recorded the same digests."""

    @property
    def is_written(self) -> bool:
        """Whether a job can write to it."""
        return None not in self.digests.values()


class JobFiles(msgspec.Struct, frozen=True, kw_only=True):
    """What a job mounts from its project, and when its last run has ended, if the engine knows that."""

    mounts: Annotated[tuple[JobMount, ...], msgspec.Meta(max_length=MAX_INPUTS)] = ()
    ended_ms: int | None = None


class Findings(msgspec.Struct, frozen=True, kw_only=True):
    """What the client has found out about a project. Services have the names that they have in the file."""

    proxies: frozenset[str] = frozenset()
    """The services for which the previous release's `up` has guessed `direct_ports`. The guess is ignored."""
    ranges: tuple[tuple[str, str, str], ...] = ()
    """(service, path, range) for the private address ranges in mounted files, which the server does not read."""
    project_paths: dict[str, Annotated[str, msgspec.Meta(max_length=MAX_PROJECT_PATH)]] = {}
    """By `source`, the relative paths of the mounts that have backups."""
    builds: Annotated[dict[str, _ExactImage], msgspec.Meta(max_length=MAX_BUILDS)] = {}
    directory: Annotated[str, msgspec.Meta(max_length=MAX_DIRECTORY)] = ""
    """For these two fields, see `PutStack`."""
    defaults: Annotated[tuple[tuple[str, str], ...], msgspec.Meta(max_length=MAX_DEFAULTS)] = ()
    """(variable, default) for the unset variables that have a default in the files."""
    job_files: dict[str, JobFiles] = {}
    job_inputs: dict[str, _Digests] = {}
    """By job: the digests of its plain mounts, which is all that the previous release sends and reads."""
    unread_inputs: tuple[str, ...] = ()
    """The jobs that also mount files which the client has not read."""
    named: tuple[str, ...] = ()
    """The services that the command names."""
    outdated: tuple[str, ...] | None = None
    """The services whose mounted settings were edited after their replicas had started. None if the client has not
    looked, which it only does if a service has left the file."""


def read_findings(document: Mapping[str, object]) -> Findings:
    """Read the client's findings. As with any extension, a value that we do not understand is ignored."""
    try:
        return msgspec.convert(document[FINDINGS], Findings) if FINDINGS in document else Findings()
    except msgspec.ValidationError:
        return Findings()
