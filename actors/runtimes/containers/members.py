"""Makes a container a member of a database with standbys: the driver starts the program of the image."""

from collections.abc import Mapping
from importlib.resources import files
from typing import Any

from msgspec.structs import replace

from ... import standbys
from ...standbys.driver import DRIVER, VOLUME_VARIABLE, volume_target
from ...state.specs.containers import Healthcheck, MountedFile
from ..interface import DesiredReplica
from .client.inspection import read_words
from .networks.local_replicas import MEMBER

STOP_S = 30.0
"""The shortest time that a member gets to stop. A primary that is killed needs a new copy of the data."""


def as_member(wanted: DesiredReplica, image: Mapping[str, Any]) -> DesiredReplica:
    """Return the replica with the driver as its entrypoint, which makes it a member of its database.

    `image` is the configuration of its image. As for any container, an entrypoint in the spec also replaces the command
    of the image."""
    spec = wanted.spec
    entrypoint = read_words(image.get("Entrypoint")) if spec.entrypoint is None else spec.entrypoint
    command = spec.command or (read_words(image.get("Cmd")) if spec.entrypoint is None else ())
    driver = MountedFile(target=DRIVER, content=driver_script())
    member = replace(
        spec,
        entrypoint=("sh", DRIVER, "run", *entrypoint),
        command=command,
        env={**spec.env, VOLUME_VARIABLE: volume_target(spec)},
        configs=(*spec.configs, driver),
        container_labels={**spec.container_labels, MEMBER: "1"},
        healthcheck=Healthcheck(disable=True),
        stop_signal="SIGTERM",
        stop_grace_period_s=max(spec.stop_grace_period_s, STOP_S),
    )
    return replace(wanted, spec=member)


def driver_script() -> str:
    """Join the parts of the driver."""
    parts = [part for part in files(standbys).joinpath("postgres").iterdir() if part.name.endswith(".sh")]
    return "\n".join([part.read_text("utf-8") for part in sorted(parts, key=lambda part: part.name)])


def member_address(row: Mapping[str, Any]) -> str:
    """Return the address at which the other members, which share its networks, reach this container."""
    networks = row["NetworkSettings"]["Networks"]
    return next((networks[name]["IPAddress"] for name in sorted(networks) if networks[name]["IPAddress"]), "")
