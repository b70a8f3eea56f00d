"""Gives a container the host name, labels, exposed ports and health check that Docker Compose's would have. Pure."""

import re
from collections.abc import Iterable, Iterator, Mapping
from itertools import islice
from typing import Any

from msgspec.structs import replace

from ...state.specs.containers import CheckTimes, Healthcheck
from ...state.specs.service import ServiceSpec
from ...state.specs.volumes import written_mounts
from ..interface import DesiredReplica
from ..resource_names import compose_name, compose_number
from .client.api import version_numbers
from .compose_containers import COMPOSE
from .images.identity import ImageIdentity
from .labels import LABEL

HOSTNAME = f"{LABEL}hostname"
"""The label that stores the host name, which the engine's container list omits. Without the label, the host name is the
beginning of the ID."""
LINKED = f"{LABEL}linked"
"""The label with the services to which a container has links, which the engine's list also lacks."""
MAX_EXPOSED = 65_535
_NANO = 1_000_000_000
_EXPOSED = re.compile(r"([0-9]{1,5})(?:-([0-9]{1,5}))?(?:/(tcp|udp|sctp))?")


def needs_lasting_hostname(wanted: DesiredReplica) -> bool:
    """Check whether a replica needs a stable host name, because it may store data under that name in its slot's
    volumes. Programs that talk to the engine are excluded: they rely on Docker's default host name to find their own
    container."""
    spec = wanted.spec
    has_own = spec.hostname or spec.engine_options.uts or spec.network_mode not in ("", "none", "bridge")
    knows_engine = "DOCKER_HOST" in spec.env or any(mount.source.endswith("docker.sock") for mount in spec.volumes)
    return wanted.is_kept and bool(written_mounts(spec)) and not (has_own or knows_engine)


def with_hostname(wanted: DesiredReplica, inherited: str) -> DesiredReplica:
    """Give a replica the host name of the container that it takes over, or else the one that its slot had."""
    assert wanted.like_compose is not None
    first = re.sub("[^a-zA-Z0-9]", "-", f"{wanted.service}-{wanted.slot}")[-63:].lstrip("-")
    hostname = inherited or wanted.like_compose.hostnames.get(wanted.slot, first)
    return replace(wanted, spec=replace(wanted.spec, hostname=hostname))


def like_compose(
    body: dict[str, Any], wanted: DesiredReplica, image: ImageIdentity, *, runs_checks: bool
) -> dict[str, Any]:
    """Complete the body of a container. `runs_checks`: whether the engine can run health checks.

    Members of a database with standbys only get Compose's name, which keeps Compose from starting its own container.
    """
    likeness, spec = wanted.like_compose, wanted.spec
    if likeness is None:
        return body
    body = body | {"Labels": body["Labels"] | {LINKED: " ".join(likeness.siblings)}}
    if spec.standbys:
        return body
    if compose_name(wanted):
        labels = {
            "config-hash": "unknown",
            "project.config_files": "",
            "project.working_dir": "",
            **likeness.labels,
            "project": wanted.stack,
            "service": wanted.service.removeprefix(f"{wanted.stack}_"),
            "container-number": str(compose_number(wanted)),
            "oneoff": "False",
            "image": _image_label(image, likeness.labels.get("version", "")),
        }
        body["Labels"] = body["Labels"] | {COMPOSE + name: value for name, value in labels.items()}
    if not spec.network_mode.startswith("container:"):
        exposed = islice(_list_exposed(likeness.expose), MAX_EXPOSED)
        body["ExposedPorts"] = body.get("ExposedPorts", {}) | {port: {} for port in exposed}
    # `docker stop` has to wait as long as under Compose.
    body["StopTimeout"] = round(spec.stop_grace_period_s)
    if runs_checks:
        body["Healthcheck"] = _engine_check(spec)
    return body


def _image_label(image: ImageIdentity, compose_version: str) -> str:
    """Return what this version of Compose compares to notice a new image. Builds without a number count as recent."""
    compares_manifests = compose_version and not () < version_numbers(compose_version) < (5, 4)
    return image.manifest if compares_manifests and image.manifest else image.id


def find_unlinked_networks(rows: Iterable[Mapping[str, Any]], wanted: DesiredReplica) -> frozenset[str]:
    """Find the networks with a replica that has no link to this service, usually because that replica is older.

    If the engine knew the service's name in such a network, the replica would resolve it to a container's address,
    which does not survive an update. For a service with data, that risk is accepted and the result is empty, because
    backup scripts have to find the service.
    """
    if not wanted.like_compose or written_mounts(wanted.spec):
        return frozenset()
    found: set[str] = set()
    for row in rows:
        labels = row["Labels"]
        if wanted.service not in (labels.get(f"{LABEL}service", wanted.service), *labels.get(LINKED, "").split()):
            found.update(row["NetworkSettings"]["Networks"])
    return frozenset(found)


def network_labels(wanted: DesiredReplica, network: str) -> dict[str, str]:
    """Return the labels without which Compose refuses to use a network that has this name in the engine."""
    keys = [key for key in wanted.spec.networks or ("default",) if network in (key, f"{wanted.stack}_{key}")]
    return {f"{COMPOSE}project": wanted.stack, f"{COMPOSE}network": keys[0]} if keys and compose_name(wanted) else {}


def _list_exposed(expose: Iterable[str]) -> Iterator[str]:
    """Expand `expose` into single ports, because engines do not accept ranges. Entries that are not ports are skipped;
    they never had an effect."""
    for found in filter(None, map(_EXPOSED.fullmatch, expose)):
        first, last = int(found[1]), int(found[2] or found[1])
        yield from (f"{port}/{found[3] or 'tcp'}" for port in range(max(first, 1), min(last, 65_535) + 1))


def _engine_check(spec: ServiceSpec) -> dict[str, Any] | None:
    """Build the engine's own health check, whose result is only there for other tools to read. None means the image's
    check."""
    check = spec.healthcheck
    if check is None:
        times = spec.engine_options.check_times
        return None if times is None else _engine_times(times)
    if not check.test:
        return {"Test": ["NONE"]}
    return {"Test": list(check.test)} | _engine_times(check)


def _engine_times(check: Healthcheck | CheckTimes) -> dict[str, int]:
    """Convert the times of a check. With 0, the engine uses the image's value or its own default."""
    times = {"Interval": check.interval_s, "Timeout": check.timeout_s, "StartPeriod": check.start_period_s}
    if isinstance(check, CheckTimes) or check.start_interval_s != Healthcheck().start_interval_s:
        times["StartInterval"] = check.start_interval_s
    return {"Retries": check.retries} | {name: round(s * _NANO) for name, s in times.items()}
