"""Which services can have standbys."""

from collections.abc import Iterator

from ..state.specs.service import ServiceSpec, wanted_runtime
from ..state.specs.volumes import SLOT, staying_mounts
from ..state.values.standbys import MEMBERS
from .errors import InvalidCall

_OMIT = "remove either this setting or `standbys`"


def standby_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    if not spec.standbys:
        return
    if spec.standbys != MEMBERS - 1:
        too_few = "with only one standby, the loss of a host would stop the database or lose commits"
        why = too_few if spec.standbys == 1 else f"{spec.standbys} standbys are not supported"
        yield InvalidCall("$.standbys", why, "set `standbys: 2`")
    if wanted_runtime(spec) != "container":
        yield InvalidCall("$.standbys", "only containers have standbys", "use an image such as postgres:17")
    if spec.mode != "replicated":
        yield InvalidCall("$.mode", f"a database with standbys cannot be {spec.mode}", _OMIT)
    if spec.replicas > 1:
        yield InvalidCall("$.replicas", "a database with standbys has one primary", "use 1, or 0 to stop it")
    for field in ("autoscale", "network_mode"):
        if getattr(spec, field):
            yield InvalidCall(f"$.{field}", f"a database with standbys has no {field}", _OMIT)
    if spec.engine_options.endpoint_mode == "dnsrr":
        why = "with dnsrr, clients would not notice that the primary has changed"
        yield InvalidCall("$.engine_options.endpoint_mode", why, _OMIT)
    for name, network in spec.networks.items():
        if network.ipv4_address or network.ipv6_address:
            yield InvalidCall(f"$.networks.{name}", "a primary and its standbys cannot share an address", _OMIT)
    if spec.env.get("POSTGRES_INITDB_WALDIR"):
        yield InvalidCall("$.env.POSTGRES_INITDB_WALDIR", "standbys need the WAL in the data directory", _OMIT)
    yield from _volume_faults(spec)


def _volume_faults(spec: ServiceSpec) -> Iterator[InvalidCall]:
    """Yield the errors in the volumes of a database with standbys. Anything that it wrote outside of its one volume
    would differ between its hosts."""
    mounts = staying_mounts(spec.volumes)
    example = "such as data:/var/lib/postgresql/data"
    for mount in mounts:
        if mount.type == "bind":
            why = f"standbys cannot use {mount.source}, a directory of one host"
            yield InvalidCall("$.volumes", why, f"keep the data in a named volume, {example}, or mount it read-only")
        if mount.subpath:
            yield InvalidCall("$.volumes", "standbys copy a whole volume, so it cannot have a subpath", "remove that")
    if not mounts:
        yield InvalidCall("$.volumes", "standbys need a local named volume for the data", f"add one, {example}")
    elif len(mounts) > 1:
        why = f"standbys copy one volume, not {' and '.join([mount.source for mount in mounts])}"
        yield InvalidCall("$.volumes", why, "keep the one with the data, and remove the others or mark them `anywhere`")
    elif SLOT in mounts[0].source or mounts[0].read_only:
        yield InvalidCall("$.volumes", "standbys need a writable volume with a fixed name", f"use one {example}")
